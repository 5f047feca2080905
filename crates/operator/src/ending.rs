//! In-memory backoff for creating objects in a terminating namespace, where Kubernetes rejects
//! every attempt. The delay doubles each time and only the first rejection is reported. Actions
//! that create nothing are not affected.

use std::time::Duration;

use tokio::time::Instant;

const SHORTEST: Duration = Duration::from_secs(5);
/// A stuck finalizer can keep a namespace terminating for days.
const LONGEST: Duration = Duration::from_mins(10);

/// Tracks create requests that were rejected because the namespace is terminating.
#[derive(Debug, Default)]
pub(crate) struct Ending(Option<Refused>);

#[derive(Debug)]
struct Refused {
    at: Instant,
    rest: Duration,
    /// The message of the first rejection.
    note: String,
}

/// Whether a rejection needs to be reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum News {
    /// The first rejection.
    Yes,
    /// A rejection was already reported.
    No,
}

impl Ending {
    /// Records a rejection. Rejections within one backoff period count as one attempt.
    pub(crate) fn refused(&mut self, at: Instant, note: &str) -> News {
        match &mut self.0 {
            Some(former) => {
                if at.saturating_duration_since(former.at) >= former.rest {
                    former.at = at;
                    former.rest = (former.rest * 2).min(LONGEST);
                }
                News::No
            }
            none => {
                *none = Some(Refused {
                    at,
                    rest: SHORTEST,
                    note: note.to_owned(),
                });
                News::Yes
            }
        }
    }

    /// Returns the remaining backoff and the rejection message, or `None` if a retry is due.
    pub(crate) fn rest(&self, now: Instant) -> Option<(Duration, &str)> {
        let Refused { at, rest, note } = self.0.as_ref()?;
        let left = rest.checked_sub(now.saturating_duration_since(*at))?;
        (!left.is_zero()).then_some((left, note))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_namespace_that_ends_refuses_is_told_once_and_tried_less_and_less_often() {
        let mut ending = Ending::default();
        let begun = Instant::now();
        let (mut tries, mut news) = (Vec::new(), 0);
        for second in 0..3600 {
            let now = begun + Duration::from_secs(second);
            if ending.rest(now).is_some() {
                continue;
            }
            tries.push(second);
            // Three Pods in one pass.
            for _ in 0..3 {
                news += u32::from(ending.refused(now, "shop-0") == News::Yes);
            }
        }
        assert_eq!(
            tries,
            [0, 5, 15, 35, 75, 155, 315, 635, 1235, 1835, 2435, 3035]
        );
        assert_eq!(news, 1);
    }
}
