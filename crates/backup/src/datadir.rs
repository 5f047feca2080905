//! Moves a stopped server's data directory to and from the store, as a compressed tar file.

use std::{
    fs,
    io::{self, Read, Write},
    path::Path,
};

use futures::StreamExt;

use crate::{
    BackupError, Progress,
    binlog::invalid,
    catalog::read_manifest,
    error::blocking,
    format::manifest::{Manifest, data_directory},
    store::{Store, pieces},
};

/// Returns the checksums of the uploaded pieces and their total size.
pub(crate) async fn upload(
    store: &Store,
    id: &str,
    datadir: &Path,
) -> Result<(Vec<String>, u64), BackupError> {
    let datadir = datadir.to_owned();
    pieces::upload(store, &data_directory(id), move |output| {
        let encoder = zstd::Encoder::new(output, 1)?;
        let mut archive = tar::Builder::new(io::BufWriter::with_capacity(256 << 10, encoder));
        archive.sparse(false);
        append_directory(&mut archive, &datadir, Path::new(""))?;
        let buffered = archive.into_inner()?.into_inner();
        buffered
            .map_err(io::IntoInnerError::into_error)?
            .finish()
            .map(drop)
    })
    .await
}

fn append_directory(
    archive: &mut tar::Builder<impl Write>,
    datadir: &Path,
    directory: &Path,
) -> io::Result<()> {
    for entry in fs::read_dir(datadir.join(directory))? {
        let entry = entry?;
        let name = directory.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            archive.append_dir(&name, entry.path())?;
            append_directory(archive, datadir, &name)?;
        } else if !is_excluded(&name.to_string_lossy()) {
            archive.append_path_with_name(entry.path(), &name)?;
        }
    }
    Ok(())
}

/// The server's UUID, generated keys and spare redo log files, all of which mysqld recreates.
fn is_excluded(path: &str) -> bool {
    match path.split_once('/') {
        None => path == "auto.cnf" || path.rsplit('.').next() == Some("pem"),
        Some((directory, file)) => directory == "#innodb_redo" && file.ends_with("_tmp"),
    }
}

/// Replaces `datadir` with a published backup.
pub(crate) async fn download_by_id(
    store: &Store,
    id: &str,
    datadir: &Path,
    progress: &Progress,
) -> Result<(), BackupError> {
    download(store, &read_manifest(store, id).await?, datadir, progress).await
}

/// Replaces `datadir` with a backup.
pub(crate) async fn download(
    store: &Store,
    manifest: &Manifest,
    datadir: &Path,
    progress: &Progress,
) -> Result<(), BackupError> {
    recreate(datadir).await?;
    let total = manifest.pieces.len() as u128;
    let directory = data_directory(&manifest.id);
    let content = pieces::download(store, &directory, manifest.pieces.clone());
    let content = content.enumerate().map(|(index, piece)| {
        progress.advance(index as u128, total);
        piece
    });
    let operation = format!("unpack backup {}", manifest.id);
    let datadir = datadir.to_owned();
    pieces::decompress(content, &operation, move |input| unpack(input, &datadir)).await
}

fn unpack(input: &mut dyn Read, datadir: &Path) -> io::Result<()> {
    let mut archive = tar::Archive::new(input);
    for entry in archive.entries()? {
        let mut entry = entry?;
        let kind = entry.header().entry_type();
        // `unpack_in` refuses paths that leave the directory.
        if !(kind.is_file() || kind.is_dir()) || !entry.unpack_in(datadir).map_err(root_cause)? {
            let path = entry.path()?.display().to_string();
            return Err(invalid(format!(
                "{path} is not a regular file in the data directory"
            )));
        }
    }
    io::copy(&mut archive.into_inner(), &mut io::sink()).map(drop)
}

/// The tar crate's messages omit their cause, such as a full disk.
#[expect(clippy::needless_pass_by_value, reason = "passed to map_err")]
fn root_cause(error: io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{error}: {}", error.kind()))
}

pub(crate) async fn remove(directory: &Path) -> Result<(), BackupError> {
    let path = directory.to_owned();
    match blocking(move || fs::remove_dir_all(path)).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other.map_err(BackupError::file("remove", directory)),
    }
}

/// Replaces `directory` with an empty one.
pub(crate) async fn recreate(directory: &Path) -> Result<(), BackupError> {
    remove(directory).await?;
    fs::create_dir_all(directory).map_err(BackupError::file("create", directory))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::{pieces::PIECE_BYTES, tests::local_store};

    #[tokio::test]
    async fn a_directory_survives_the_store_unless_a_piece_is_damaged() {
        let root = tempfile::tempdir().unwrap();
        let (source, target) = (root.path().join("source"), root.path().join("target"));
        let random: Vec<u8> = std::iter::repeat_with(|| *uuid::Uuid::new_v4().as_bytes())
            .take(PIECE_BYTES / 15)
            .flatten()
            .collect();
        fs::create_dir_all(source.join("empty")).unwrap();
        for name in ["mysql.ibd", "auto.cnf", "private_key.pem"] {
            fs::write(source.join(name), &random).unwrap();
        }
        let store = local_store(root.path());
        let manifest = Manifest {
            id: "one".to_owned(),
            pieces: upload(&store, "one", &source).await.unwrap().0,
            ..Manifest::default()
        };
        let restore = async || download(&store, &manifest, &target, &Progress::default()).await;
        restore().await.unwrap();
        assert!(fs::read(target.join("mysql.ibd")).unwrap() == random);
        assert!(target.join("empty").is_dir());
        assert_eq!(fs::read_dir(&target).unwrap().count(), 2);

        let piece = root.path().join("data/one/000001");
        let content = fs::read(&piece).unwrap();
        fs::write(&piece, &content[..content.len() - 1]).unwrap();
        let error = restore().await.unwrap_err().to_string();
        assert!(
            error.ends_with("000001 does not match its checksum"),
            "{error}"
        );
        fs::remove_file(&piece).unwrap();
        let error = restore().await.unwrap_err().to_string();
        assert!(error.ends_with("data/one/000001 is missing"), "{error}");
    }

    #[test]
    fn links_in_a_backup_are_refused() {
        let mut archive = tar::Builder::new(Vec::new());
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(tar::EntryType::Symlink);
        header.set_size(0);
        archive.append_link(&mut header, "link", "..").unwrap();
        let (content, target) = (archive.into_inner().unwrap(), tempfile::tempdir().unwrap());
        let error = unpack(&mut content.as_slice(), target.path()).unwrap_err();
        assert!(error.to_string().starts_with("link is not a regular file"));
    }
}
