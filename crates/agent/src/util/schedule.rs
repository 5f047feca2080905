//! Aligns the agent's timers to a common tick. Waking the process is most of the cost of an idle
//! check, so periodic tasks share their wake-ups.

use std::{sync::LazyLock, time::Duration};

use tokio::time::{Instant, sleep_until};

/// The interval of heartbeats and of steady polling, just below the protocol's limit.
pub(crate) const TICK: Duration = Duration::from_millis(wire::HEARTBEAT_MILLISECONDS - 10);

static FIRST_TICK: LazyLock<Instant> = LazyLock::new(Instant::now);

pub(crate) fn next_tick(time: Instant) -> Instant {
    time + until_next_tick(time.saturating_duration_since(*FIRST_TICK))
}

fn until_next_tick(elapsed: Duration) -> Duration {
    let phase = elapsed.as_nanos() % TICK.as_nanos();
    TICK.saturating_sub(Duration::from_nanos(phase.try_into().unwrap_or_default()))
}

/// Sleeps until the tick that is nearest to the end of `duration`.
pub(crate) async fn sleep_aligned(duration: Duration) {
    let earliest = Instant::now() + duration.saturating_sub(TICK / 2);
    sleep_until(next_tick(earliest)).await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn next_tick_is_in_the_future_and_at_most_one_tick_away() {
        let ms = Duration::from_millis;
        for (elapsed, expected) in [(0, 240), (239, 1), (481, 239)] {
            assert_eq!(until_next_tick(ms(elapsed)), ms(expected));
        }
    }
}
