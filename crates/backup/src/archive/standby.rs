//! Decides up to which time a standby has all transactions of its source.
//!
//! Restore targets are compared with commit times on the source. While transactions arrive, those
//! times advance the archive. Otherwise, only the source's heartbeats show that none is missing.

use jiff::{SignedDuration, Timestamp};

use crate::{instance::InstanceState, segments::CLOCK_SKEW};

/// How far the archive may have passed the commit time of another server's transaction. In a
/// writable cluster, a commit can await its acknowledgement until a failover, and no client has seen
/// it meanwhile. A longer delay can date from a time when the cluster was a standby.
pub(super) fn late_tolerance(primary: &InstanceState) -> SignedDuration {
    if primary.is_standby() {
        SignedDuration::ZERO
    } else {
        CLOCK_SKEW
    }
}

/// What earlier rounds have seen of the source's channel.
#[derive(Debug, Default)]
pub(super) struct SourceProgress {
    /// The position of a connected receiver, and when it was first seen there.
    unchanged_since: Option<(String, Timestamp)>,
}

impl SourceProgress {
    /// Returns a time before which no transaction outside `primary.executed` was committed.
    pub(super) fn complete_until(&mut self, primary: &InstanceState) -> Option<Timestamp> {
        let earlier = self.unchanged_since.take();
        let Some(channel) = &primary.source_channel else {
            return Some(primary.time);
        };
        if !channel.is_connected {
            return None;
        }
        let earlier = earlier.filter(|(position, _)| *position == channel.position);
        let since = earlier.map_or(primary.time, |(_, since)| since);
        self.unchanged_since = Some((channel.position.clone(), since));
        // A receiver that is still connected has heard from the source after this time. If its
        // position has not moved since, that was a heartbeat.
        let heard_after = primary.time.checked_sub(channel.net_timeout).ok()?;
        (since <= heard_after && primary.executed.contains(&channel.retrieved))
            .then_some(heard_after)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        format::tests::{at, set},
        instance::SourceChannel,
    };

    #[test]
    fn a_standby_is_complete_only_while_it_receives_nothing_but_heartbeats() {
        let mut progress = SourceProgress::default();
        for (second, is_connected, retrieved, executed, expected) in [
            (100, true, "a:1", "a:1", None),
            (104, true, "a:1", "a:1", None),
            (110, true, "a:1", "a:1", Some(105)),
            (120, true, "a:1-2", "a:1-2", None),
            (130, true, "a:1-3", "a:1-2", None),
            (140, true, "a:1-3", "a:1-2", None),
            (150, true, "a:1-3", "a:1-3", Some(145)),
            (160, false, "a:1-3", "a:1-3", None),
            (170, true, "a:1-3", "a:1-3", None),
        ] {
            let standby = InstanceState {
                time: at(second),
                executed: set(executed),
                source_channel: Some(SourceChannel {
                    is_connected,
                    position: retrieved.to_owned(),
                    retrieved: set(retrieved),
                    net_timeout: SignedDuration::from_secs(5),
                }),
                ..InstanceState::default()
            };
            let complete_until = progress.complete_until(&standby);
            assert_eq!(complete_until, expected.map(at), "at {second}");
        }
    }
}
