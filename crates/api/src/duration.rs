//! Parses the duration fields of the custom resources.

/// Converts a duration such as `30d` to seconds. Like the CRD rules, it accepts up to five digits
/// followed by `s`, `m`, `h` or `d`, and returns `None` otherwise.
pub fn parse_duration_seconds(text: &str) -> Option<u64> {
    let (number, seconds) = [('s', 1), ('m', 60), ('h', 3_600), ('d', 86_400)]
        .into_iter()
        .find_map(|(unit, seconds)| Some((text.strip_suffix(unit)?, seconds)))?;
    if number.is_empty() || number.len() > 5 || !number.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    number.parse::<u64>().ok()?.checked_mul(seconds)
}

#[cfg(test)]
mod tests {
    use super::parse_duration_seconds;

    #[test]
    fn duration_requires_number_and_unit() {
        for (text, seconds) in [("90m", 5_400), ("2d", 172_800), ("0s", 0), ("90s", 90)] {
            assert_eq!(parse_duration_seconds(text), Some(seconds), "{text}");
        }
        for text in ["", "5", "m", "-5m", "+5m", "5 m", "5min", "100000d", "５m"] {
            assert_eq!(parse_duration_seconds(text), None, "{text}");
        }
    }
}
