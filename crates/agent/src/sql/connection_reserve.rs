//! Keeps connections available for the administrator, the agent and replicas.
//!
//! mysqld reserves a single connection for all of them. While every connection is in use, the agent
//! therefore raises `max_connections`, and sets `max_user_connections` to 1 so that accounts that
//! are already connected cannot take the additional ones. System accounts have their own limit,
//! which overrides the global one. No session is disconnected.

use std::time::Instant;

/// The alert `KatazukeConnectionsExhausted` subtracts this number.
const EXTRA_CONNECTIONS: u64 = 16;

/// `max_connections` and `max_user_connections`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Limits {
    pub(crate) total: u64,
    pub(crate) per_account: u64,
}

impl Limits {
    /// Whether the reserve is open or may be needed soon.
    pub(crate) const fn is_nearly_reached(self, connected: u64) -> bool {
        connected + 2 * EXTRA_CONNECTIONS >= self.total
    }

    const fn with_reserve(self) -> Self {
        Self {
            total: self.total + EXTRA_CONNECTIONS,
            per_account: 1,
        }
    }

    /// Adopts the values that a user or a configuration change set while the reserve was open.
    fn updated_from(self, live: Self) -> Self {
        let own = self.with_reserve();
        let pick = |saved, own, live| if live == own { saved } else { live };
        Self {
            total: pick(self.total, own.total, live.total),
            per_account: pick(self.per_account, own.per_account, live.per_account),
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct ConnectionReserve {
    /// The limits to restore, while the reserve may be open.
    configured: Option<Limits>,
    pub(crate) last_exhausted: Option<Instant>,
}

impl ConnectionReserve {
    pub(crate) fn desired_limits(&mut self, live: Limits, connected: u64, now: Instant) -> Limits {
        let configured = self
            .configured
            .map_or(live, |saved| saved.updated_from(live));
        if connected < configured.total {
            self.configured = (live != configured).then_some(configured);
            return configured;
        }
        self.configured = Some(configured);
        self.last_exhausted = Some(now);
        configured.with_reserve()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restores_limits_and_keeps_concurrent_changes() {
        let limits = |(total, per_account)| Limits { total, per_account };
        let mut reserve = ConnectionReserve::default();
        for (live, connected, desired) in [
            ((100, 84), 99, (100, 84)),
            ((100, 84), 100, (116, 1)),
            ((116, 1), 117, (116, 1)),
            ((116, 1), 99, (100, 84)),
            // The previous SET failed.
            ((116, 1), 99, (100, 84)),
            ((100, 84), 101, (116, 1)),
            ((300, 1), 101, (300, 84)),
            ((300, 84), 101, (300, 84)),
            ((300, 1), 101, (300, 1)),
        ] {
            let actual = reserve.desired_limits(limits(live), connected, Instant::now());
            assert_eq!(actual, limits(desired), "{live:?}, {connected} connected");
        }
    }
}
