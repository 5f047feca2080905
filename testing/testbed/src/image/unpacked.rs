//! A cached containerd root with the images unpacked. Nodes hard-link its read-only layers, which
//! saves disk space and startup time.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use super::archive::{ImageConfig, write_archive, write_program_layer};
use super::{ImageError, MysqlImage, PAUSE};
use crate::host::{
    HostError, LocalKube, Progress, build_if_missing, cache_folder, command_killed_with_parent,
    create_folder, hash_inputs, remove_folder, rename, run, sha256, start, write,
};

const CONTAINERD_START_TIMEOUT_SECONDS: u64 = 20;

/// bolt files are rewritten in place: these must be copies, not links.
const DATABASES: [&str; 2] = [
    "io.containerd.metadata.v1.bolt/meta.db",
    "io.containerd.snapshotter.v1.overlayfs/metadata.db",
];

/// The unpacked images.
#[derive(Debug, Clone)]
pub struct UnpackedImages {
    root: PathBuf,
}

/// Unpacks the images unless they are cached.
pub fn unpack_images(
    programs: &LocalKube,
    mysql: &[MysqlImage],
    progress: &Progress,
) -> Result<UnpackedImages, ImageError> {
    let archives = mysql.iter().map(|image| image.archive(progress));
    let mysql = archives.collect::<Result<Vec<_>, _>>()?;
    let folder = cache_folder().join(format!("images-{}", cache_key(&mysql, programs)?));
    let root = folder.join("root");
    build_if_missing(&root, || {
        progress.step("unpacking the images");
        unpack(&folder, &root, programs, &mysql)
    })?;
    Ok(UnpackedImages { root })
}

fn unpack(
    folder: &Path,
    root: &Path,
    programs: &LocalKube,
    mysql: &[PathBuf],
) -> Result<(), ImageError> {
    let work = folder.with_extension("unfinished");
    remove_folder(&work)?;
    create_folder(&work)?;
    let pause = pause_archive(&programs.pause, &work)?;
    import_archives(&work, &[&[pause], mysql].concat())?;
    rename(&work.join("root"), root)?;
    Ok(remove_folder(&work)?)
}

fn cache_key(mysql: &[PathBuf], programs: &LocalKube) -> Result<String, ImageError> {
    let containerd = run(Command::new("containerd").arg("--version"))?;
    let mysql = mysql
        .iter()
        .filter_map(|archive| archive.file_name()?.to_str())
        .collect::<String>();
    Ok(hash_inputs(&[
        &containerd,
        &mysql,
        &sha256(&programs.pause)?,
    ]))
}

fn pause_archive(pause: &Path, folder: &Path) -> Result<PathBuf, ImageError> {
    let layer = folder.join("pause.layer");
    let archive = folder.join("pause.tar");
    write_program_layer(pause, "/pause", &layer)?;
    write_archive(
        &ImageConfig {
            name: PAUSE,
            entrypoint: &["/pause"],
        },
        &layer,
        &archive,
    )?;
    Ok(archive)
}

/// Imports the archives into `folder/root` with a temporary containerd, whose mounts are hidden
/// from the host.
pub(crate) fn import_archives(folder: &Path, archives: &[PathBuf]) -> Result<(), ImageError> {
    let socket = folder.join("s");
    let log = folder.join("log");
    let config = folder.join("containerd.toml");
    let text = format!(
        "version = 2\nroot = '{0}/root'\nstate = '{0}/state'\ndisabled_plugins = ['io.containerd.grpc.v1.cri']\n[grpc]\n  address = '{1}'\n[ttrpc]\n  address = '{1}.ttrpc'\n",
        folder.display(),
        socket.display()
    );
    write(&config, text)?;
    let mut containerd = start_containerd(&config, &log)?;
    let imported = wait_for_socket(&socket, &log).and_then(|()| {
        archives.iter().try_for_each(|archive| {
            let mut ctr = Command::new("ctr");
            ctr.arg("--address")
                .arg(&socket)
                .args(["--namespace", "k8s.io", "images", "import"]);
            run(ctr.arg(archive)).map(drop).map_err(ImageError::from)
        })
    });
    stop(&mut containerd);
    imported
}

fn start_containerd(config: &Path, log: &Path) -> Result<Child, ImageError> {
    let file = std::fs::File::create(log).map_err(|source| HostError::File {
        operation: "create",
        path: log.into(),
        source,
    })?;
    // With --pdeathsig it ends even if this process is killed.
    let mut command = Command::new("setpriv");
    command.args([
        "--pdeathsig",
        "TERM",
        "unshare",
        "--mount",
        "--net",
        "containerd",
        "--config",
    ]);
    command
        .arg(config)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(file);
    Ok(start(&mut command)?)
}

fn wait_for_socket(socket: &Path, log: &Path) -> Result<(), ImageError> {
    let deadline = Instant::now() + Duration::from_secs(CONTAINERD_START_TIMEOUT_SECONDS);
    while !socket.exists() {
        if Instant::now() > deadline {
            return Err(ImageError::Containerd {
                seconds: CONTAINERD_START_TIMEOUT_SECONDS,
                log: log.into(),
            });
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    Ok(())
}

/// Stops containerd gracefully. Ignores errors, which would mask an import error.
fn stop(containerd: &mut Child) {
    if let Ok(pid) = i32::try_from(containerd.id()) {
        let _ = nix::sys::signal::kill(
            nix::unistd::Pid::from_raw(pid),
            nix::sys::signal::Signal::SIGTERM,
        );
    }
    let _ = containerd.wait();
}

impl UnpackedImages {
    /// Gives a node its own containerd root.
    pub fn copy_to(&self, root: &Path) -> Result<(), ImageError> {
        if let Some(folder) = root.parent() {
            create_folder(folder)?;
        }
        let copy = |how: &str, from: &Path, to: &Path| {
            run(command_killed_with_parent("cp")
                .args(["-a", how])
                .arg(from)
                .arg(to))
        };
        if copy("--link", &self.root, root).is_err() {
            // The cache is on another file system: costs time and disk only.
            remove_folder(root)?;
            copy("--reflink=auto", &self.root, root)?;
        }
        for database in DATABASES {
            copy(
                "--remove-destination",
                &self.root.join(database),
                &root.join(database),
            )?;
        }
        Ok(())
    }
}
