//! Builds hack/local-cluster, with prebuilt or compiled Kubernetes, etcd and
//! CoreDNS. The result is cached by the hash of its inputs and shared by every
//! checkout on the machine.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::kubernetes::{DEFAULT_PACKAGES, KubernetesSource};
use super::run::symlink;
use super::{
    HostError, Progress, build_if_missing, cache_folder, command_with_go, hash_inputs,
    prebuilt_kubernetes, project_root, read, rename, run,
};

/// The project's own programs are mostly idle, and compile faster unoptimized.
pub const GO_UNOPTIMIZED: &str = "-gcflags=all=-N -l -dwarf=false";
/// Links in Kubernetes, without cloud provider code.
const WITH_KUBERNETES: &str = "-tags=kubernetes,providerless";

/// The programs built from hack/local-cluster.
#[derive(Debug, Clone)]
pub struct LocalKube {
    /// The multi-call binary; it must keep the name `localkube`.
    pub localkube: PathBuf,
    /// PID 1 of every Pod sandbox.
    pub pause: PathBuf,
}

impl LocalKube {
    /// The paths in the cache, whether or not the programs are built.
    pub(super) fn paths(source: KubernetesSource) -> Result<Self, HostError> {
        let key = hash_inputs(&[
            &hash_sources(&module_dir())?,
            build_flag(source),
            &format!("{source:?}"),
        ]);
        let folder = cache_folder().join(format!("localkube-{key}"));
        Ok(Self {
            localkube: folder.join("localkube"),
            pause: folder.join("pause"),
        })
    }
}

/// Builds the programs, or finds them in the cache.
pub fn local_kube(progress: &Progress) -> Result<LocalKube, HostError> {
    let source = KubernetesSource::detect()?;
    let prebuilt = prebuilt_kubernetes(progress)?;
    let built = LocalKube::paths(source)?;
    build_if_missing(&built.localkube, || {
        if let Some(prebuilt) = &prebuilt {
            symlink(prebuilt, &built.localkube.with_file_name("prebuilt"))?;
        }
        build_binaries(source, &built, progress)
    })?;
    Ok(built)
}

/// `go SUBCOMMAND` (`vet`, `test`, `build` or `list`) in hack/local-cluster. It has the
/// flags of the default build, so it shares Go's build cache with [`local_kube`].
pub fn go_command(subcommand: &str) -> Result<Command, HostError> {
    let mut go = go_command_for(KubernetesSource::Prebuilt(&DEFAULT_PACKAGES), subcommand)?;
    if subcommand == "test" {
        // Its built-in subset of `go vet` would analyze all dependencies a second time.
        go.arg("-vet=off");
    }
    Ok(go)
}

fn go_command_for(source: KubernetesSource, subcommand: &str) -> Result<Command, HostError> {
    let mut go = command_with_go("go")?;
    go.current_dir(module_dir())
        // The compiler otherwise spends much of its time collecting garbage.
        .env("GOGC", "800")
        .env("GOMEMLIMIT", "2GiB")
        .args([
            subcommand,
            "-trimpath",
            "-buildvcs=false",
            build_flag(source),
        ]);
    Ok(go)
}

fn build_flag(source: KubernetesSource) -> &'static str {
    match source {
        KubernetesSource::Prebuilt(_) => GO_UNOPTIMIZED,
        KubernetesSource::Compiled => WITH_KUBERNETES,
    }
}

fn module_dir() -> PathBuf {
    project_root().join("hack/local-cluster")
}

fn build_binaries(
    source: KubernetesSource,
    built: &LocalKube,
    progress: &Progress,
) -> Result<(), HostError> {
    download_go_modules(go_command_for(source, "list")?, progress)?;
    let linker_flags = match source {
        KubernetesSource::Prebuilt(_) => {
            progress.step("compiling the local cluster's volume driver with Go (a few minutes the first time)");
            "-s -w".to_owned()
        }
        KubernetesSource::Compiled => {
            let version = required_version("k8s.io/kubernetes")?;
            progress.step(&format!(
                "compiling Kubernetes {version} with Go (10 to 25 minutes the first time)"
            ));
            version_flags(&version)
        }
    };
    build(source, "./pause", &built.pause, "-s -w")?;
    build(source, ".", &built.localkube, &linker_flags)?;
    progress.step("compiled the local cluster's programs");
    Ok(())
}

/// Uses a `go list` command to download what the packages under its directory and their tests
/// import. Unlike cargo and apt, Go does not retry.
pub fn download_go_modules(mut go_list: Command, progress: &Progress) -> Result<(), HostError> {
    go_list.args(["-deps", "-test", "./..."]);
    let mut tries_left = 3;
    loop {
        tries_left -= 1;
        match run(&mut go_list) {
            Err(error) if tries_left > 0 => progress.step(&format!("retrying: {error}")),
            last => return last.map(drop),
        }
    }
}

fn build(
    source: KubernetesSource,
    package: &str,
    to: &Path,
    linker_flags: &str,
) -> Result<(), HostError> {
    let unfinished = to.with_extension("unfinished");
    let mut go = go_command_for(source, "build")?;
    go.args(["-ldflags", linker_flags, "-o"]);
    run(go.arg(&unfinished).arg(package))?;
    rename(&unfinished, to)
}

/// Kubernetes compares its own version with that of others; an unset one is 0.0.
fn version_flags(version: &str) -> String {
    let package = "k8s.io/component-base/version";
    let mut numbers = version.trim_start_matches('v').split('.');
    let major = numbers.next().unwrap_or_default();
    let minor = numbers.next().unwrap_or_default();
    format!(
        "-s -w -X {package}.gitVersion={version} -X {package}.gitMajor={major} -X {package}.gitMinor={minor}"
    )
}

fn required_version(name: &str) -> Result<String, HostError> {
    let text = read(&module_dir().join("go.mod"))?;
    let line = text
        .lines()
        .map(str::trim)
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    Ok(line
        .unwrap_or_default()
        .split(' ')
        .next()
        .unwrap_or_default()
        .to_owned())
}

fn hash_sources(module: &Path) -> Result<String, HostError> {
    let mut files = Vec::new();
    collect_sources(module, &mut files)?;
    files.sort();
    let mut inputs = Vec::new();
    for file in files {
        let name = file.strip_prefix(module).unwrap_or(&file);
        inputs.extend([name.display().to_string(), read(&file)?]);
    }
    let inputs: Vec<&str> = inputs.iter().map(String::as_str).collect();
    Ok(hash_inputs(&inputs))
}

fn collect_sources(folder: &Path, files: &mut Vec<PathBuf>) -> Result<(), HostError> {
    let failed = |source| HostError::File {
        operation: "list",
        path: folder.to_path_buf(),
        source,
    };
    for entry in std::fs::read_dir(folder).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        if path.is_dir() {
            collect_sources(&path, files)?;
        } else if is_source(&path) {
            files.push(path);
        }
    }
    Ok(())
}

/// Whether the file is a build input. Tests are excluded.
fn is_source(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let kinds = [".go", ".mod", ".sum"];
    kinds.iter().any(|kind| name.ends_with(kind)) && !name.ends_with("_test.go")
}
