//! Recognizes MySQL and kubelet errors that a simple retry would not fix.

use crate::observed::{Pod, Server};
use crate::reason::PodFailure;

/// ER_SERVER_SOURCE_FATAL_ERROR_READING_BINLOG: the source has purged the required binlogs.
pub(super) fn purged_binlogs_error(server: &Server) -> Option<String> {
    let error = server.replication.as_ref()?.receiver_error.as_ref()?;
    (error.starts_with("13114") && error.contains("purged")).then(|| error.clone())
}

/// ER_REPLICA_RELAY_LOG_READ_FAILURE: the relay log is unreadable.
pub fn is_relay_log_error(applier_error: &str) -> bool {
    applier_error.starts_with("13121 ")
}

/// ER_DISK_FULL, ER_RECORD_FILE_FULL (also for a table size limit) or ER_ERROR_ON_WRITE. mysqld
/// does not restart the applier when space is freed.
pub fn is_disk_full_error(applier_error: &str) -> bool {
    let mut numbers = ["1021 ", "1114 ", "1026 "].into_iter();
    numbers.any(|number| applier_error.starts_with(number))
}

/// CR_SERVER_LOST before the handshake of an accepted connection. An unreachable source (2003), or
/// one that refuses or closes the connection, gives a different error.
pub fn is_handshake_timeout(receiver_error: &str) -> bool {
    receiver_error.starts_with("2013 ")
        && receiver_error.contains("waiting for initial communication packet")
}

/// The applier's relay log read error. A restart would fail at the same place, so no command
/// restarts the applier or clears the error.
pub(super) fn relay_log_error(server: &Server) -> Option<String> {
    let error = server.replication.as_ref()?.applier_error.as_ref()?;
    is_relay_log_error(error).then(|| error.clone())
}

/// The kubelet's reasons for an image that cannot be pulled.
const IMAGE_PULL_REASONS: [&str; 4] = [
    "ErrImagePull",
    "ImagePullBackOff",
    "ErrImageNeverPull",
    "InvalidImageName",
];

/// Classifies the failure that Kubernetes reports for a Pod that is not running.
pub(crate) fn pod_problem(pod: &Pod) -> Option<PodFailure> {
    let problem = pod.problem.as_ref()?;
    let reason = pod.problem_reason.as_deref().unwrap_or_default();
    Some(if IMAGE_PULL_REASONS.contains(&reason) {
        PodFailure::ImagePull(problem.clone())
    } else {
        PodFailure::Other(problem.clone())
    })
}
