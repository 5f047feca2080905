//! What can go wrong with Prometheus, in sentences.

use std::collections::BTreeSet;

use crate::host::HostError;

/// Something was not possible.
#[derive(Debug, thiserror::Error)]
pub enum PrometheusError {
    /// A program failed, or a file.
    #[error(transparent)]
    Host(#[from] HostError),
    /// The rules are no YAML.
    #[error("could not read the rules")]
    Yaml(#[from] serde_yaml_ng::Error),
    /// An answer, or the dashboard, is not what it has to be.
    #[error("could not read JSON")]
    Json(#[from] serde_json::Error),
    /// A file or a socket of this machine.
    #[error("{doing}")]
    Io {
        /// What was being done.
        doing: &'static str,
        /// Why.
        source: std::io::Error,
    },
    /// Such a duration is in no rule so far.
    #[error("`{text}` is no number with one unit (s, m, h, d)")]
    Duration {
        /// As it is written.
        text: String,
    },
    /// It ended, or never answered.
    #[error("Prometheus did not answer within {seconds} s; it said:\n{said}")]
    Silent {
        /// How long it was asked.
        seconds: u64,
        /// Its log.
        said: String,
    },
    /// Something did not happen in time.
    #[error("{what}: not within {seconds} s; what fires is {firing:?}")]
    InVain {
        /// What was waited for.
        what: String,
        /// How long.
        seconds: u64,
        /// The alerts.
        firing: BTreeSet<String>,
    },
}
