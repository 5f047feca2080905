//! Scans the data directory of a stopped mysqld. Unreadable files are reported as errors or as
//! `unparsable`, never as empty.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use gtid::{GtidSet, Uuid};
use wire::{OnDisk, Tail, Volume, layout};

use super::{
    binlog::{BinlogError, Scan},
    live_binlog::LiveBinlog,
    record::{RecordError, read_undo},
};

/// The data directory could not be scanned.
#[derive(Debug, thiserror::Error)]
pub(crate) enum OnDiskError {
    #[error("failed to read {path}: {source}")]
    Read { path: PathBuf, source: io::Error },
    #[error("index file {path} is missing although log file {file} exists")]
    NoIndex { path: PathBuf, file: PathBuf },
    #[error("{path} contains no server-uuid")]
    NoUuid { path: PathBuf },
    /// A relay log is unreadable. Binlogs are flagged as `unparsable` instead.
    #[error("failed to read relay log {path}: {source}")]
    RelayLog { path: PathBuf, source: BinlogError },
    #[error(transparent)]
    Undo(#[from] RecordError),
}

/// The result of a volume scan.
#[derive(Debug)]
pub(crate) struct Found {
    pub(crate) volume: Volume,
    /// The first relay log corruption. Transactions after it are not counted.
    pub(crate) damage: Option<OnDiskError>,
}

/// Scans the volume, resuming from the cached binlog scans. `unlogged` lists transactions that are
/// in the data but in no binlog.
pub(crate) fn volume(
    datadir: &Path,
    agent_dir: &Path,
    known: &LiveBinlog,
    unlogged: &GtidSet,
) -> Found {
    let undamaged = |volume| Found {
        volume,
        damage: None,
    };
    match read(datadir, agent_dir, known) {
        Ok(Some((mut on_disk, damage))) => {
            on_disk.binlog = on_disk.binlog.union(unlogged);
            Found {
                volume: Volume::Data { on_disk },
                damage,
            }
        }
        Ok(None) => undamaged(Volume::Empty),
        Err(error) => undamaged(Volume::Unreadable {
            message: error.to_string(),
        }),
    }
}

/// Returns `None` if there is no data. Data directories are created by an atomic rename, so an
/// existing one is complete.
fn read(
    datadir: &Path,
    agent_dir: &Path,
    known: &LiveBinlog,
) -> Result<Option<(OnDisk, Option<OnDiskError>)>, OnDiskError> {
    let failed = |source| OnDiskError::Read {
        path: datadir.to_owned(),
        source,
    };
    match fs::read_dir(datadir) {
        Ok(mut entries) => match entries.next() {
            None => return Ok(None),
            Some(entry) => drop(entry.map_err(failed)?),
        },
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(source) => return Err(failed(source)),
    }
    let files = index(datadir, layout::BINLOG_BASENAME)?;
    let mut binlog = GtidSet::default();
    let mut tail = Vec::new();
    for path in files.iter().rev().take(2).rev() {
        let (previous, facts) = tail_of(path, known.scan(path))?;
        if tail.is_empty() {
            binlog = previous;
        }
        binlog = binlog.union(&facts.gtids);
        tail.push(facts);
    }
    let (relay, damage) = relay(datadir)?;
    let on_disk = OnDisk {
        uuid: uuid(datadir)?,
        binlog,
        relay,
        tail,
        undo: read_undo(agent_dir)?,
    };
    Ok(Some((on_disk, damage)))
}

fn open(path: &Path) -> Result<File, OnDiskError> {
    File::open(path).map_err(|source| OnDiskError::Read {
        path: path.to_owned(),
        source,
    })
}

fn tail_of(path: &Path, mut scan: Scan) -> Result<(GtidSet, Tail), OnDiskError> {
    let (scan, unparsable) = match scan.go_on(open(path)?) {
        Ok(()) => (scan, false),
        Err(BinlogError::Encrypted | BinlogError::NotABinlog | BinlogError::Damaged { .. }) => {
            (Scan::default(), true)
        }
        Err(BinlogError::Io(source)) => {
            return Err(OnDiskError::Read {
                path: path.to_owned(),
                source,
            });
        }
    };
    let facts = Tail {
        file: path
            .file_name()
            .map(|name| name.to_string_lossy().into_owned())
            .unwrap_or_default(),
        gtids: scan.gtids,
        order: scan.order.intervals(),
        in_use: scan.in_use,
        stopped: scan.stopped,
        unparsable,
    };
    Ok((scan.previous, facts))
}

/// Reads relay logs up to the first corruption, where mysqld truncates them at startup (fact 25).
fn relay(datadir: &Path) -> Result<(GtidSet, Option<OnDiskError>), OnDiskError> {
    let mut gtids = GtidSet::default();
    for path in index(datadir, layout::RELAY_LOG_BASENAME)? {
        let mut scan = Scan::default();
        let result = scan.go_on(open(&path)?);
        gtids = gtids.union(&scan.gtids);
        match result {
            Ok(()) => {}
            Err(source @ (BinlogError::Damaged { .. } | BinlogError::NotABinlog)) => {
                return Ok((gtids, Some(OnDiskError::RelayLog { path, source })));
            }
            Err(source @ (BinlogError::Encrypted | BinlogError::Io(_))) => {
                return Err(OnDiskError::RelayLog { path, source });
            }
        }
    }
    Ok((gtids, None))
}

/// Returns the files in `<basename>.index`, oldest first. A missing index is an error only if log
/// files exist. Falls back to the `_crash_safe` copy, because mysqld updates the index by deleting
/// it and renaming that copy.
pub(crate) fn index(datadir: &Path, basename: &str) -> Result<Vec<PathBuf>, OnDiskError> {
    let name = format!("{basename}.index");
    // Try the index again last, in case the rename happened in between.
    for name in [&name, &format!("{name}_crash_safe"), &name] {
        let path = datadir.join(name);
        match fs::read_to_string(&path) {
            Ok(text) => {
                return Ok(text
                    .lines()
                    .filter(|line| !line.is_empty())
                    .map(|line| datadir.join(line.strip_prefix("./").unwrap_or(line)))
                    .collect());
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(source) => return Err(OnDiskError::Read { path, source }),
        }
    }
    match numbered(datadir, basename)? {
        None => Ok(Vec::new()),
        Some(file) => Err(OnDiskError::NoIndex {
            path: datadir.join(name),
            file,
        }),
    }
}

/// Finds any file named `<basename>.<digits>`.
fn numbered(datadir: &Path, basename: &str) -> Result<Option<PathBuf>, OnDiskError> {
    let failed = |source| OnDiskError::Read {
        path: datadir.to_owned(),
        source,
    };
    for entry in fs::read_dir(datadir).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        let name = entry.file_name();
        let digits = name
            .to_str()
            .and_then(|name| name.strip_prefix(basename)?.strip_prefix('.'));
        if digits.is_some_and(|digits| {
            !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
        }) {
            return Ok(Some(entry.path()));
        }
    }
    Ok(None)
}

/// Reads the server UUID from auto.cnf, if that file exists.
pub(crate) fn uuid(datadir: &Path) -> Result<Option<Uuid>, OnDiskError> {
    let path = datadir.join("auto.cnf");
    let text = match fs::read_to_string(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(source) => return Err(OnDiskError::Read { path, source }),
    };
    let uuid = text
        .lines()
        .filter_map(|line| line.split_once('='))
        .find(|(key, _)| matches!(key.trim(), "server-uuid" | "server_uuid"))
        .and_then(|(_, value)| value.trim().to_lowercase().parse().ok());
    uuid.map(Some).ok_or(OnDiskError::NoUuid { path })
}

/// Writes a new server UUID to auto.cnf.
pub(crate) fn write_uuid(datadir: &Path) -> io::Result<()> {
    let uuid = uuid::Uuid::new_v4();
    super::durable::write(
        &datadir.join("auto.cnf"),
        format!("[auto]\nserver-uuid={uuid}\n").as_bytes(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_index_that_is_being_replaced_is_read_and_a_lost_one_is_an_error() {
        let directory = tempfile::tempdir().unwrap();
        let at = |name: &str| directory.path().join(name);
        let read = || index(directory.path(), "binlog");
        assert_eq!(read().unwrap(), Vec::<PathBuf>::new());
        fs::write(at("binlog.index_crash_safe"), "./binlog.000001\n").unwrap();
        assert_eq!(read().unwrap(), [at("binlog.000001")]);
        fs::remove_file(at("binlog.index_crash_safe")).unwrap();
        fs::write(at("binlog.000001"), "").unwrap();
        assert!(matches!(read(), Err(OnDiskError::NoIndex { .. })));
        fs::write(at("binlog.index"), "./binlog.000001\n./binlog.000002\n").unwrap();
        assert_eq!(read().unwrap(), [at("binlog.000001"), at("binlog.000002")]);
    }
}
