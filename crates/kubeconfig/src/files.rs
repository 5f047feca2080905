//! Finds, reads and merges kubeconfig files.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use kube::config::{Kubeconfig, KubeconfigError};

/// Names a file that cannot be used. It does not quote the file, which has credentials.
#[derive(Debug, thiserror::Error)]
#[error("failed to read the kubeconfig {path}: {cause}")]
pub struct ReadError {
    path: PathBuf,
    cause: String,
}

impl ReadError {
    fn new(path: &Path, error: KubeconfigError) -> Self {
        let cause = if let KubeconfigError::Parse(error) = error {
            let line = error.location().map(|it| format!(" in line {}", it.line()));
            format!("invalid YAML or field type{}", line.unwrap_or_default())
        } else if let KubeconfigError::ReadConfig(error, _) = error {
            error.to_string()
        } else {
            error.to_string()
        };
        let path = path.to_owned();
        Self { path, cause }
    }
}

/// Reads `explicit`, or else merges those files of `KUBECONFIG` or `~/.kube/config` that exist.
pub fn read(explicit: Option<&Path>) -> Result<Kubeconfig, ReadError> {
    let mut merged = Kubeconfig::default();
    for path in paths(explicit) {
        let mut file = match Kubeconfig::read_from(&path) {
            Err(KubeconfigError::ReadConfig(error, _))
                if explicit.is_none() && error.kind() == ErrorKind::NotFound =>
            {
                continue;
            }
            result => result.map_err(|error| ReadError::new(&path, error))?,
        };
        // kubectl writes an empty name if no context is selected.
        file.current_context.take_if(|name| name.is_empty());
        merged = merged
            .merge(file)
            .map_err(|error| ReadError::new(&path, error))?;
    }
    Ok(merged)
}

/// The files that [`read`] looks for.
pub fn paths(explicit: Option<&Path>) -> Vec<PathBuf> {
    if let Some(path) = explicit {
        return vec![path.to_owned()];
    }
    match std::env::var_os("KUBECONFIG").filter(|list| !list.is_empty()) {
        Some(list) => std::env::split_paths(&list).collect(),
        None => Vec::from_iter(std::env::home_dir().map(|home| home.join(".kube/config"))),
    }
}
