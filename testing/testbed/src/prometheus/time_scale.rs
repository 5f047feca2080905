//! Shortens the durations in alerting rules, so that alerts fire within seconds in tests.

use serde_json::Value;

use super::PrometheusError;

/// A minute is two seconds.
const SPEEDUP_FACTOR: u64 = 30;
/// The upper limit of a scaled `for` duration.
const FOR_SECONDS_MAX: u64 = 10;

/// Scales down `for` durations, range selectors and thresholds on `_seconds` metrics.
pub fn accelerate_rules(rules: &str) -> Result<String, PrometheusError> {
    let mut rules: Value = serde_yaml_ng::from_str(rules)?;
    let groups = rules["groups"].as_array_mut().into_iter().flatten();
    for rule in groups.flat_map(|group| group["rules"].as_array_mut().into_iter().flatten()) {
        if let Some(text) = rule["for"].as_str() {
            let seconds = (parse_seconds(text)? / SPEEDUP_FACTOR).min(FOR_SECONDS_MAX);
            rule["for"] = format!("{seconds}s").into();
        }
        if let Some(text) = rule["expr"].as_str() {
            rule["expr"] = scale_thresholds(&scale_ranges(text)?).into();
        }
    }
    Ok(serde_yaml_ng::to_string(&rules)?)
}

fn scale_ranges(text: &str) -> Result<String, PrometheusError> {
    let mut parts = text.split('[');
    let mut quick = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (window, rest) = part.split_once(']').unwrap_or((part, ""));
        quick = format!(
            "{quick}[{}s]{rest}",
            parse_seconds(window)? / SPEEDUP_FACTOR
        );
    }
    Ok(quick)
}

fn scale_thresholds(text: &str) -> String {
    let compared = "_seconds) > ";
    let mut parts = text.split(compared);
    let mut quick = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let end = part.find(|c: char| !c.is_ascii_digit());
        let (number, rest) = part.split_at(end.unwrap_or(part.len()));
        let seconds = number.parse::<u64>().unwrap_or_default() / SPEEDUP_FACTOR;
        quick = format!("{quick}{compared}{seconds}{rest}");
    }
    quick
}

fn parse_seconds(text: &str) -> Result<u64, PrometheusError> {
    let wrong = || PrometheusError::Duration {
        text: text.to_owned(),
    };
    let unit = text.chars().next_back().ok_or_else(wrong)?;
    let number = text.trim_end_matches(unit).parse::<u64>();
    let unit_seconds = match unit {
        's' => 1,
        'm' => 60,
        'h' => 3600,
        'd' => 86_400,
        _ => return Err(wrong()),
    };
    number
        .map(|number| number * unit_seconds)
        .map_err(|_| wrong())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scales_all_durations() {
        let rules = "
groups:
- name: a
  rules:
  - alert: A
    expr: max(x_seconds) > 300 and rate(y[90s]) > 300
    for: 2m
  - alert: B
    expr: z[1h]
    for: 8h
  - expr: z
    record: c
";
        let wanted = "groups:
- name: a
  rules:
  - alert: A
    expr: max(x_seconds) > 10 and rate(y[3s]) > 300
    for: 4s
  - alert: B
    expr: z[120s]
    for: 10s
  - expr: z
    record: c
";
        assert_eq!(accelerate_rules(rules).unwrap(), wanted);
    }

    #[test]
    fn rejects_compound_duration() {
        let rules = "groups: [{rules: [{expr: 'x[1h30m]'}]}]";
        assert!(matches!(
            accelerate_rules(rules),
            Err(PrometheusError::Duration { .. })
        ));
    }
}
