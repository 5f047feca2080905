//! Converts MySQL variable values to numbers, following mysqld_exporter's rules.

use jiff::{civil::DateTime, tz::TimeZone};

/// Date formats used by mysqld, all in UTC.
const DATE_FORMATS: [&str; 2] = ["%b %d %H:%M:%S %Y GMT", "%Y-%m-%d %H:%M:%S"];

pub(super) fn parse_metric_value(text: &str) -> Option<f64> {
    match text.to_ascii_lowercase().as_str() {
        "yes" | "on" => Some(1.0),
        "no" | "off" | "disabled" | "connecting" => Some(0.0),
        _ => text
            .parse()
            .ok()
            .filter(|number: &f64| number.is_finite())
            .or_else(|| parse_timestamp(text)),
    }
}

fn parse_timestamp(text: &str) -> Option<f64> {
    let date = DATE_FORMATS
        .iter()
        .find_map(|format| DateTime::strptime(format, text).ok())?;
    let at = date.to_zoned(TimeZone::UTC).ok()?.timestamp();
    Some(at.as_duration().as_secs_f64())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_only_booleans_numbers_and_dates() {
        let numbers = [
            ("ON", 1.0),
            ("Yes", 1.0),
            ("OFF", 0.0),
            ("DISABLED", 0.0),
            ("Connecting", 0.0),
            ("151", 151.0),
            ("0.75", 0.75),
            ("18446744073709551615", 18_446_744_073_709_551_615.0),
            ("Jan  2 03:04:05 2026 GMT", 1_767_323_045.0),
            ("2026-01-02 03:04:05", 1_767_323_045.0),
        ];
        for (text, value) in numbers {
            assert_eq!(parse_metric_value(text), Some(value), "{text}");
        }
        for text in ["", "inf", "NaN", "9.7.4", "binlog.000012", "/tmp", "1G"] {
            assert_eq!(parse_metric_value(text), None, "{text}");
        }
    }
}
