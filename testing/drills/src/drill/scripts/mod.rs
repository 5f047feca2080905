//! Drill scripts. Each injects faults and checks the behavior specific to them, while `oracle` has
//! the common checks. Scripts wait for conditions and sleep only when the fault's duration matters.

pub(super) mod cluster_wide;
pub(super) mod disks;
pub(super) mod kubernetes;
pub(super) mod primary;
pub(super) mod replicas;
pub(super) mod stale_cache;
pub(super) mod tampering;

use std::time::Duration;

/// Longer than `silenceSeconds`.
const LONGER_THAN_DETECTION_TIMEOUT: Duration = Duration::from_secs(8);
/// Long enough to confirm that the state is stable.
const OBSERVATION_PERIOD: Duration = Duration::from_secs(6);
