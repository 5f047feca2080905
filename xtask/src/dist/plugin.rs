//! Writes the kubectl plugin's archives and their krew manifest.

use std::path::{Path, PathBuf};

use serde_json::json;
use testbed::host::{project_root, sha256, write};

use super::archive::{Archive, compress};
use super::target::Target;
use super::{DistError, PLUGIN, VERSION, file_name};

pub(super) fn write_archive(
    target: &Target,
    binary: &Path,
    output: &Path,
) -> Result<PathBuf, DistError> {
    let path = output.join(format!("{PLUGIN}-{VERSION}-{}.tar.gz", target.platform()));
    let mut archive = Archive::create(&path)?;
    archive.add_file(PLUGIN, 0o755, binary)?;
    archive.add_file("LICENSE", 0o644, &project_root().join("LICENSE"))?;
    archive.finish()?;
    compress(&path)?;
    Ok(path)
}

pub(super) fn write_krew_manifest(
    archives: &[(&Target, PathBuf)],
    download_url: &str,
    output: &Path,
) -> Result<PathBuf, DistError> {
    let mut platforms = Vec::new();
    for (target, archive) in archives {
        platforms.push(json!({
            "selector": {"matchLabels": {"os": target.os, "arch": target.architecture}},
            "uri": format!("{}/{}", download_url.trim_end_matches('/'), file_name(archive)),
            "sha256": sha256(archive)?,
            "bin": PLUGIN,
        }));
    }
    let manifest = json!({
        "apiVersion": "krew.googlecontainertools.github.com/v1alpha2",
        "kind": "Plugin",
        "metadata": {"name": "katazuke"},
        "spec": {
            "version": format!("v{VERSION}"),
            "shortDescription": "Inspect and operate Katazuke MySQL clusters",
            "platforms": platforms,
        },
    });
    let path = output.join("krew.yaml");
    write(&path, serde_yaml_ng::to_string(&manifest)?)?;
    Ok(path)
}
