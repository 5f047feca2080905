//! Builds the guest's kernel directory, which is cached, and its root disk.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::cluster::ClusterError;
use crate::host::{
    LocalKube, Progress, build_if_missing, cache_folder, download_package, hash_inputs, local_kube,
    project_root, read, remove_file, remove_folder, rename, run, write,
};
use crate::image::{
    BuildProfile, MysqlImage, build_katazuke, import_archives, katazuke_archive, unpack_images,
};
use crate::workload::xtask_binary;

use super::failure;

const INIT: &str = include_str!("init.sh");
const TEST: &str = include_str!("test.sh");
const UNPACK_KERNEL: &str = include_str!("unpack-kernel.sh");
const KERNEL_METAPACKAGE: &str = "linux-image-amd64";

/// Returns a directory with `vmlinuz`, `initramfs` and `usr/lib/modules`.
pub(super) fn kernel(progress: &Progress) -> Result<PathBuf, ClusterError> {
    let folder = cache_folder().join(format!(
        "guest-kernel-{}",
        hash_inputs(&[INIT, UNPACK_KERNEL])
    ));
    build_if_missing(&folder, || {
        let work = folder.with_extension("unfinished");
        remove_folder(&work)?;
        write(&work.join("init"), INIT)?;
        // First, because it fetches the package lists if they are missing.
        download_package("busybox-static", &work)?;
        let package = kernel_package()?;
        progress.step(&format!("unpacking {package} into the cache"));
        download_package(&package, &work)?;
        run(Command::new("bash")
            .current_dir(&work)
            .args(["-c", UNPACK_KERNEL]))?;
        rename(&work, &folder).map_err(ClusterError::from)
    })?;
    Ok(folder)
}

fn kernel_package() -> Result<String, ClusterError> {
    let depends =
        run(Command::new("apt-cache").args(["depends", "--important", KERNEL_METAPACKAGE]))?;
    depends
        .split_whitespace()
        .find(|word| word.starts_with("linux-image-") && *word != KERNEL_METAPACKAGE)
        .map(str::to_owned)
        .ok_or_else(|| {
            failure(format!(
                "apt has no {KERNEL_METAPACKAGE}; run this test on Debian"
            ))
        })
}

/// Creates a sparse ext4 image in `folder` with xtask, the manifests and one node's images.
pub(super) fn root_disk(folder: &Path, progress: &Progress) -> Result<PathBuf, ClusterError> {
    let programs = local_kube(progress)?;
    let tree = folder.join("tree");
    let disk = folder.join("disk.img");
    remove_folder(&tree)?;
    remove_file(&disk)?;
    write_images(&programs, &tree.join("images"), progress)?;
    write_manifests(&tree.join("deploy"))?;
    write(&tree.join("test.sh"), TEST)?;
    for (file, path) in [
        ("cache-path", cache_folder()),
        ("localkube-path", programs.localkube),
    ] {
        write(&tree.join(file), path.as_os_str().as_encoded_bytes())?;
    }
    run(Command::new("cp")
        .arg(xtask_binary()?)
        .arg(tree.join("xtask")))?;
    run(Command::new("mke2fs")
        .args(["-q", "-t", "ext4", "-d"])
        .args([&tree, &disk])
        .arg("8G"))?;
    remove_folder(&tree)?;
    Ok(disk)
}

/// Creates a containerd root with every image, because an import is slow under emulation.
fn write_images(
    programs: &LocalKube,
    root: &Path,
    progress: &Progress,
) -> Result<(), ClusterError> {
    build_katazuke(BuildProfile::Debug)?;
    let work = root.with_file_name("work");
    unpack_images(programs, &[MysqlImage::V9_7], progress)?.copy_to(&work.join("root"))?;
    import_archives(&work, &[katazuke_archive(BuildProfile::Debug, &work)?])?;
    rename(&work.join("root"), root)?;
    Ok(remove_folder(&work)?)
}

/// Copies `deploy/`, with one operator Pod instead of two.
fn write_manifests(folder: &Path) -> Result<(), ClusterError> {
    run(Command::new("cp")
        .arg("--recursive")
        .arg(project_root().join("deploy"))
        .arg(folder))?;
    let operator = folder.join("30-operator.yaml");
    let manifest = read(&operator)?.replace("replicas: 2", "replicas: 1");
    Ok(write(&operator, manifest)?)
}
