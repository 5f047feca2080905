//! Writes the image as an OCI layout archive, with one manifest per architecture.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use serde_json::{Value, json};
use testbed::host::{project_root, rename, sha256, write};

use super::archive::{Archive, compress};
use super::{DistError, VERSION};

const INDEX: &str = "application/vnd.oci.image.index.v1+json";
const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
const CONFIG: &str = "application/vnd.oci.image.config.v1+json";
const LAYER: &str = "application/vnd.oci.image.layer.v1.tar+gzip";

/// A fully qualified image name with a tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ImageName {
    pub(super) repository: String,
    pub(super) tag: String,
}

impl ImageName {
    pub(super) fn local() -> Self {
        Self {
            repository: "localhost/katazuke/katazuke".to_owned(),
            tag: VERSION.to_owned(),
        }
    }
}

impl std::fmt::Display for ImageName {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(to, "{}:{}", self.repository, self.tag)
    }
}

impl FromStr for ImageName {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let error = "expected REGISTRY/REPOSITORY:TAG, such as registry.example.com/katazuke:1.0";
        let (repository, tag) = text.rsplit_once(':').ok_or(error)?;
        let (registry, path) = repository.split_once('/').ok_or(error)?;
        let consists_of = |text: &str, punctuation: &str| {
            let is_allowed = |c: char| c.is_ascii_alphanumeric() || punctuation.contains(c);
            text.starts_with(|c: char| c.is_ascii_alphanumeric()) && text.chars().all(is_allowed)
        };
        let is_valid = (registry == "localhost" || registry.contains(['.', ':']))
            && consists_of(registry, ".-:")
            && consists_of(path, "._-/")
            && path == path.to_lowercase()
            && consists_of(tag, "._-");
        let name = Self {
            repository: repository.to_owned(),
            tag: tag.to_owned(),
        };
        is_valid.then_some(name).ok_or(error)
    }
}

/// `binaries` has the server binary of each architecture.
pub(super) fn write_archive(
    name: &ImageName,
    binaries: &[(&str, PathBuf)],
    scratch: &Path,
    output: &Path,
) -> Result<PathBuf, DistError> {
    let mut blobs = Blobs {
        folder: scratch,
        files: BTreeMap::new(),
    };
    let mut manifests = Vec::new();
    for (architecture, binary) in binaries {
        manifests.push(add_manifest(&mut blobs, architecture, binary)?);
    }
    let index = |manifests: &[Value]| json!({"schemaVersion": 2, "mediaType": INDEX, "manifests": manifests});
    let mut image = blobs.add_json(INDEX, &index(&manifests))?;
    image["annotations"] = json!({
        "io.containerd.image.name": name.to_string(),
        "org.opencontainers.image.ref.name": name.tag,
    });

    let path = output.join(format!("katazuke-image-{VERSION}.tar"));
    let mut archive = Archive::create(&path)?;
    archive.add_bytes("oci-layout", br#"{"imageLayoutVersion":"1.0.0"}"#)?;
    archive.add_bytes("index.json", index(&[image]).to_string().as_bytes())?;
    archive.add_directory("blobs/", 0o755)?;
    archive.add_directory("blobs/sha256/", 0o755)?;
    for (digest, file) in &blobs.files {
        archive.add_file(&format!("blobs/sha256/{digest}"), 0o644, file)?;
    }
    archive.finish()?;
    Ok(path)
}

/// Adds the image of one architecture, with the same contents as images/Containerfile.
fn add_manifest(
    blobs: &mut Blobs<'_>,
    architecture: &str,
    binary: &Path,
) -> Result<Value, DistError> {
    let mut start = Vec::new();
    File::open(binary)?.take(4096).read_to_end(&mut start)?;
    if has_interpreter(&start) {
        return Err(DistError::DynamicallyLinked(binary.to_path_buf()));
    }
    let path = blobs.folder.join("layer");
    let mut layer = Archive::create(&path)?;
    layer.add_file("LICENSE", 0o644, &project_root().join("LICENSE"))?;
    layer.add_directory("usr/", 0o755)?;
    layer.add_directory("usr/bin/", 0o755)?;
    layer.add_file("usr/bin/katazuke", 0o755, binary)?;
    layer.finish()?;
    let config = json!({
        "architecture": architecture,
        "os": "linux",
        "config": {
            "Entrypoint": ["/usr/bin/katazuke"],
            "User": "65532:65532",
            "Labels": {"org.opencontainers.image.version": VERSION},
        },
        "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{}", sha256(&path)?)]},
    });
    compress(&path)?;
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": MANIFEST,
        "config": blobs.add_json(CONFIG, &config)?,
        "layers": [blobs.add_file(LAYER, &path)?],
    });
    let mut descriptor = blobs.add_json(MANIFEST, &manifest)?;
    descriptor["platform"] = json!({"architecture": architecture, "os": "linux"});
    Ok(descriptor)
}

/// Whether a little-endian ELF64 file that begins with `start` has a `PT_INTERP` program header.
fn has_interpreter(start: &[u8]) -> bool {
    const PT_INTERP: usize = 3;
    let number = |offset: usize, length: usize| {
        let bytes = start
            .get(offset..offset + length)
            .unwrap_or_default()
            .iter();
        bytes
            .rev()
            .fold(0, |sum, &byte| sum << 8 | usize::from(byte))
    };
    let offset = number(0x20, 4);
    let size = number(0x36, 2);
    let count = number(0x38, 2);
    (0..count).any(|index| number(offset + index * size, 4) == PT_INTERP)
}

/// Files by digest. Adding one returns its OCI descriptor.
struct Blobs<'a> {
    folder: &'a Path,
    files: BTreeMap<String, PathBuf>,
}

impl Blobs<'_> {
    fn add_json(&mut self, media_type: &str, value: &Value) -> Result<Value, DistError> {
        let path = self.folder.join("json");
        write(&path, value.to_string())?;
        self.add_file(media_type, &path)
    }

    fn add_file(&mut self, media_type: &str, path: &Path) -> Result<Value, DistError> {
        let digest = sha256(path)?;
        let size = path.metadata()?.len();
        let descriptor =
            json!({"mediaType": media_type, "digest": format!("sha256:{digest}"), "size": size});
        let stored = self.folder.join(&digest);
        rename(path, &stored)?;
        self.files.insert(digest, stored);
        Ok(descriptor)
    }
}

#[cfg(test)]
mod tests {
    use testbed::host::run;

    use super::*;

    #[test]
    fn image_names_need_a_registry_and_a_tag() {
        let name: ImageName = "example.com:5000/a/b:1.0".parse().unwrap();
        assert_eq!(
            (&*name.repository, &*name.tag),
            ("example.com:5000/a/b", "1.0")
        );
        for text in [
            "katazuke:1",
            "a/b:1",
            "example.com:5000/a",
            "example.com/a@sha256:0",
            "example.com/A:1",
        ] {
            assert!(text.parse::<ImageName>().is_err(), "{text}");
        }
    }

    #[test]
    fn the_index_lists_every_architecture() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        let binaries = ["amd64", "arm64"].map(|name| (name, folder.join(name)));
        for (name, path) in &binaries {
            write(path, name).unwrap();
        }
        let archive = write_archive(&ImageName::local(), &binaries, folder, folder).unwrap();
        let read = |name: &str| -> Value {
            let mut tar = std::process::Command::new("tar");
            serde_json::from_str(&run(tar.arg("-xOf").arg(&archive).arg(name)).unwrap()).unwrap()
        };
        let blob = |it: &Value| {
            read(
                &it["digest"]
                    .as_str()
                    .unwrap()
                    .replace("sha256:", "blobs/sha256/"),
            )
        };
        let index = blob(&read("index.json")["manifests"][0]);
        assert_eq!(index["manifests"].as_array().unwrap().len(), 2);
        for (position, (architecture, _)) in binaries.iter().enumerate() {
            let descriptor = &index["manifests"][position];
            assert_eq!(descriptor["platform"]["architecture"], *architecture);
            let config = blob(&blob(descriptor)["config"]);
            assert_eq!(config["architecture"], *architecture);
            assert_eq!(config["config"]["User"], "65532:65532");
        }
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_dynamically_linked_binary_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let binaries = [("amd64", PathBuf::from("/bin/sh"))];
        let result = write_archive(&ImageName::local(), &binaries, folder.path(), folder.path());
        assert!(
            matches!(result, Err(DistError::DynamicallyLinked(_))),
            "{result:?}"
        );
    }
}
