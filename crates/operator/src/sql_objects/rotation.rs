//! Decides the next step of a password rotation. MySQL accepts the published password at all times,
//! so the operator may crash between any two steps:
//!
//! 1. MySQL gets the new password and retains the published one.
//! 2. The connection Secret gets the new password and the start of the grace period, in one write.
//! 3. After the grace period, MySQL discards the old password.
//! 4. The start of the grace period is removed from the Secret.
//!
//! MySQL retains only one old password, so the next rotation waits for step 4.

use std::time::Duration;

use jiff::Timestamp;
use wire::sql_object::Sensitive;

/// The content of the connection Secret.
#[derive(Debug, Clone)]
pub(super) struct Published {
    pub(super) password: Sensitive,
    /// The start of the current grace period.
    pub(super) rotated_at: Option<Timestamp>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct RotationStep {
    pub(super) password: Sensitive,
    pub(super) discard_old_password: bool,
    /// The start of the grace period, if MySQL has an old password afterwards.
    pub(super) rotated_at: Timestamp,
}

pub(super) fn grace_period_end(rotated_at: Timestamp, grace_period: Duration) -> Timestamp {
    let end = rotated_at.checked_add(grace_period);
    end.unwrap_or(Timestamp::MAX)
}

pub(super) fn next_step(
    desired: &Sensitive,
    published: Option<&Published>,
    grace_period: Duration,
    now: Timestamp,
) -> RotationStep {
    match published.and_then(|it| Some((&it.password, it.rotated_at?))) {
        Some((password, rotated_at)) => RotationStep {
            password: password.clone(),
            discard_old_password: now >= grace_period_end(rotated_at, grace_period),
            rotated_at,
        },
        None => RotationStep {
            password: desired.clone(),
            discard_old_password: false,
            rotated_at: now,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn discards_after_the_grace_period_and_rotates_one_password_at_a_time() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let password = |text: &str| Sensitive(text.to_owned());
        for (published, expected, discard_old_password, rotated_at) in [
            (None, "new", false, 100),
            (Some(("old", None)), "new", false, 100),
            (Some(("new", Some(41))), "new", false, 41),
            (Some(("new", Some(40))), "new", true, 40),
            (Some(("old", Some(41))), "old", false, 41),
            (Some(("old", Some(40))), "old", true, 40),
        ] {
            let secret = published.map(|(text, rotated_at)| Published {
                password: password(text),
                rotated_at: rotated_at.map(at),
            });
            let grace_period = Duration::from_mins(1);
            assert_eq!(
                next_step(&password("new"), secret.as_ref(), grace_period, at(100)),
                RotationStep {
                    password: password(expected),
                    discard_old_password,
                    rotated_at: at(rotated_at),
                },
                "{published:?}"
            );
        }
    }
}
