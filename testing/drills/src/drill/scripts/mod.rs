//! What each drill does, in the order of the catalogue. A script breaks, and
//! says what must be seen while it is broken; what holds for every drill is the
//! oracle's. Never sleeps to be on the safe side: it waits for what is to be
//! seen, or holds a fault whose length is the point.

pub(super) mod disks;
pub(super) mod kubernetes;
pub(super) mod past;
pub(super) mod primary;
pub(super) mod replicas;
pub(super) mod several;
pub(super) mod tampering;

use std::time::Duration;

/// Longer than `silenceSeconds`.
const LONGER_THAN_SILENCE: Duration = Duration::from_secs(8);
/// Long enough to see that nothing moves.
const A_WHILE: Duration = Duration::from_secs(6);
