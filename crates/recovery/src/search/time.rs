//! The values of `--since` and `--until`.

use std::{fmt, str::FromStr};

use durations::{TimeError, parse_seconds, to_rfc3339};
use jiff::{SignedDuration, Timestamp, civil::DateTime};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimeBound {
    Ago(SignedDuration),
    At(Timestamp),
}

impl TimeBound {
    /// No transaction is older than 1970, and the limit keeps later subtractions in range.
    pub(crate) fn resolve(self, now: Timestamp) -> Timestamp {
        let time = match self {
            Self::Ago(duration) => now.checked_sub(duration).unwrap_or_default(),
            Self::At(time) => time,
        };
        time.max(Timestamp::UNIX_EPOCH)
    }
}

impl FromStr for TimeBound {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim();
        let duration = match text {
            "now" => "0",
            _ => text.strip_suffix(" ago").unwrap_or(text),
        };
        if let Some(seconds) = parse_seconds(duration) {
            return Ok(Self::Ago(SignedDuration::from_secs(seconds.cast_signed())));
        }
        let rewritten = to_rfc3339(text);
        match rewritten.as_deref().unwrap_or(text).parse() {
            Ok(time) => Ok(Self::At(time)),
            Err(_) if rewritten == Err(TimeError::NoZone) || text.parse::<DateTime>().is_ok() => {
                Err(
                    "it has no time zone, so the search could be off by hours; give the time of \
                     day with Z, UTC or an offset, such as 2026-12-24T10:15:00+01:00",
                )
            }
            Err(_) => Err("use a duration such as 30m, 2h or 7d, or a time such as \
                 2026-12-24T10:15:00+01:00"),
        }
    }
}

impl fmt::Display for TimeBound {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ago(duration) => write!(formatter, "{}s", duration.as_secs()),
            Self::At(time) => time.fmt(formatter),
        }
    }
}
