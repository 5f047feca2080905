//! Parsing and formatting of durations in game day resources.

use jiff::SignedDuration;

/// Parses a duration such as `90s`, `5m`, `2h` or `1d`. The error is a status message.
pub(crate) fn period(text: &str) -> Result<SignedDuration, String> {
    let seconds = api::period_seconds(text).and_then(|it| i64::try_from(it).ok());
    let length = seconds.map(SignedDuration::from_secs);
    length.ok_or_else(|| format!("Invalid duration {text:?}. Use a number and s, m, h or d."))
}

/// Formats a duration in whole hours, minutes or seconds, as accepted by [`parse_duration`].
pub(crate) fn written(length: SignedDuration) -> String {
    let seconds = length.as_secs();
    match seconds {
        0 => "0s".to_owned(),
        _ if seconds % 3600 == 0 => format!("{}h", seconds / 3600),
        _ if seconds % 60 == 0 => format!("{}m", seconds / 60),
        _ => format!("{seconds}s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_read_is_written_the_same() {
        for text in ["90s", "5m", "2h", "0s"] {
            assert_eq!(written(period(text).unwrap()), text);
        }
        assert_eq!(period("1d").unwrap(), SignedDuration::from_hours(24));
    }

    #[test]
    fn what_is_no_length_is_told_what_to_write() {
        assert!(period("5min").unwrap_err().contains("Use a number"));
    }
}
