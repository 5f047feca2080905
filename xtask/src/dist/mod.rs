//! Builds the release artifacts without a container engine or Helm.

mod archive;
mod image;
mod install;
mod plugin;
mod target;

use std::path::{Path, PathBuf};

use testbed::host::{HostError, cargo_command, create_folder, project_root, sha256, write};
use testbed::image::{BuildProfile, ImageError, binary_dir_for, host_tuple, run_build, strip};

use image::ImageName;
use target::Target;

const VERSION: &str = env!("CARGO_PKG_VERSION");
const SERVER: &str = "katazuke";
const PLUGIN: &str = "kubectl-katazuke";

/// Arguments of `cargo xtask dist`.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// The name under which you will push the image, as REGISTRY/REPOSITORY:TAG.
    #[arg(long, default_value_t = ImageName::local())]
    image: ImageName,
    /// A Rust target; repeatable. Linux targets yield an image and a plugin, macOS targets only a
    /// plugin. Defaults to this machine.
    #[arg(long = "target", value_name = "TUPLE")]
    targets: Vec<Target>,
    /// The URL of the directory from which krew will download the plugin archives.
    #[arg(
        long,
        value_name = "URL",
        default_value = "https://example.com/katazuke"
    )]
    download_url: String,
    /// The output directory. Defaults to target/dist.
    #[arg(long, value_name = "DIRECTORY")]
    output: Option<PathBuf>,
    /// Use the debug profile, for tests.
    #[arg(long)]
    debug: bool,
}

/// The artifacts could not be built.
#[derive(Debug, thiserror::Error)]
pub enum DistError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error("failed to compile the binaries")]
    Build(#[from] ImageError),
    #[error("failed to write an archive")]
    Archive(#[from] std::io::Error),
    #[error("failed to serialize an object as JSON")]
    Json(#[from] serde_json::Error),
    #[error("failed to write an object as YAML")]
    Yaml(#[from] serde_yaml_ng::Error),
    #[error("{0}")]
    UnsupportedHost(String),
    #[error("more than one --target is for {0}; select one of them")]
    DuplicatePlatform(String),
    #[error(
        "{0} is dynamically linked and cannot run in the image; unset RUSTFLAGS, which overrides \
         .cargo/config.toml"
    )]
    DynamicallyLinked(PathBuf),
    #[error("the chart's values.yaml has no line that starts with `{0}`")]
    MissingValue(&'static str),
}

/// Builds all artifacts and returns their paths.
pub fn build(options: &Options) -> Result<Vec<PathBuf>, DistError> {
    let targets = target::distinct(&options.targets)?;
    let default_output = || project_root().join("target/dist");
    let output = options.output.clone().unwrap_or_else(default_output);
    create_folder(&output)?;
    let scratch = tempfile::tempdir_in(&output)?;

    let mut servers = Vec::new();
    let mut plugins = Vec::new();
    for target in &targets {
        let folder = compile(target, options, scratch.path())?;
        if target.is_linux() {
            servers.push((target.architecture, folder.join(SERVER)));
        }
        plugins.push((
            target,
            plugin::write_archive(target, &folder.join(PLUGIN), &output)?,
        ));
    }
    let mut files = vec![plugin::write_krew_manifest(
        &plugins,
        &options.download_url,
        &output,
    )?];
    files.extend(plugins.into_iter().map(|(_, archive)| archive));
    if !servers.is_empty() {
        let architectures: Vec<&str> = servers.iter().map(|(name, _)| *name).collect();
        files.push(image::write_archive(
            &options.image,
            &servers,
            scratch.path(),
            &output,
        )?);
        files.push(install::write_chart(
            &options.image,
            &architectures,
            &output,
        )?);
        files.extend(install::write_manifests(
            &options.image,
            &architectures,
            &output,
        )?);
    }
    files.sort();
    files.push(write_checksums(&files, &output)?);
    Ok(files)
}

/// Returns the directory with the target's binaries.
fn compile(target: &Target, options: &Options, scratch: &Path) -> Result<PathBuf, DistError> {
    let programs: &[&str] = if target.is_linux() {
        &[SERVER, PLUGIN]
    } else {
        &[PLUGIN]
    };
    let mut cargo = cargo_command();
    cargo.current_dir(project_root());
    cargo.args(["build", "--locked", "--workspace", "--target", target.tuple]);
    cargo.args(programs.iter().flat_map(|program| ["--bin", program]));
    if !options.debug {
        run_build(cargo.arg("--release"))?;
        return Ok(binary_dir_for(BuildProfile::Release, target.tuple));
    }
    run_build(&mut cargo)?;
    let folder = binary_dir_for(BuildProfile::Debug, target.tuple);
    // This machine's strip cannot read the binaries of other targets.
    if target.tuple != host_tuple() {
        return Ok(folder);
    }
    for program in programs {
        strip(&folder.join(program), &scratch.join(program))?;
    }
    Ok(scratch.to_path_buf())
}

fn write_checksums(files: &[PathBuf], output: &Path) -> Result<PathBuf, HostError> {
    let line = |file: &PathBuf| Ok(format!("{}  {}\n", sha256(file)?, file_name(file)));
    let text: Result<String, HostError> = files.iter().map(line).collect();
    let path = output.join("SHA256SUMS");
    write(&path, text?)?;
    Ok(path)
}

fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or_default().display().to_string()
}
