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
    /// Take the plugin of each macOS target from DIRECTORY/TUPLE/release, where Cargo built it on a
    /// Mac, instead of compiling it.
    #[arg(long, value_name = "DIRECTORY", requires = "targets")]
    macos_target_dir: Option<PathBuf>,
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
    #[error(
        "this command builds the image only on Linux; build it with Docker, as \
         docs/guide/install.md describes, or pass `--target {0}` to build only the kubectl plugin"
    )]
    ImageNeedsLinux(&'static str),
    #[error("{0} does not exist; build it on a Mac with `cargo build --release --target {1}`")]
    MissingPlugin(PathBuf, &'static str),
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
        let folder = match &options.macos_target_dir {
            Some(target_dir) if !target.is_linux() => find_prebuilt(target, target_dir)?,
            Some(_) | None => compile(target, options, scratch.path())?,
        };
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

/// Returns the directory with the target's plugin.
fn find_prebuilt(target: &Target, target_dir: &Path) -> Result<PathBuf, DistError> {
    let folder = target_dir.join(target.tuple).join("release");
    if !folder.join(PLUGIN).is_file() {
        return Err(DistError::MissingPlugin(folder.join(PLUGIN), target.tuple));
    }
    Ok(folder)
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
    // This machine's strip cannot read the binaries of other targets, and Apple's has other flags.
    if target.tuple != host_tuple() || !target.is_linux() {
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

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn krew_gets_the_plugin_that_a_mac_built() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        let options = Options {
            image: ImageName::local(),
            targets: vec!["aarch64-apple-darwin".parse().unwrap()],
            macos_target_dir: Some(folder.to_owned()),
            download_url: "https://example.com".to_owned(),
            output: Some(folder.to_owned()),
            debug: false,
        };
        assert!(matches!(build(&options), Err(DistError::MissingPlugin(..))));

        write(
            &folder.join("aarch64-apple-darwin/release").join(PLUGIN),
            "program",
        )
        .unwrap();
        build(&options).unwrap();
        let krew = std::fs::read(folder.join("krew.yaml")).unwrap();
        let krew: Value = serde_yaml_ng::from_slice(&krew).unwrap();
        let archive = format!("{PLUGIN}-{VERSION}-darwin-arm64.tar.gz");
        let expected = json!([{
            "selector": {"matchLabels": {"os": "darwin", "arch": "arm64"}},
            "uri": format!("https://example.com/{archive}"),
            "sha256": sha256(&folder.join(&archive)).unwrap(),
            "bin": PLUGIN,
        }]);
        assert_eq!(krew["spec"]["platforms"], expected);
    }
}
