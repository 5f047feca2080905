//! Log filter validation. Rejects directives that tracing would silently ignore.

use std::fmt;
use std::str::FromStr;

use tracing_subscriber::EnvFilter;

/// Prepended to every filter. kube logs each failed request at ERROR, which Katazuke reserves for
/// problems that need attention, and callers already log failures with context. kube's watcher also
/// warns on every retry of a forbidden watch. A user directive for the same target takes precedence.
const BASE_DIRECTIVE: &str = "kube_client::client::builder=off,kube_runtime::watcher=off";
const MAX_FILTER_BYTES: usize = 1000;

/// Directives, `target=level` or `level`, separated by commas.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogFilter(String);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FilterError {
    #[error("the filter is empty: use a value such as `debug` or `info,operator=debug`")]
    Empty,
    #[error(
        "invalid directive `{directive}`: use `level` or `target=level`, where level is off, \
         error, warn, info, debug or trace"
    )]
    InvalidDirective { directive: String },
    #[error("the filter is {bytes} bytes long; the limit is {MAX_FILTER_BYTES}")]
    TooLong { bytes: usize },
}

impl LogFilter {
    pub(crate) fn to_env_filter(&self) -> EnvFilter {
        EnvFilter::builder().parse_lossy(format!("{BASE_DIRECTIVE},{}", self.0))
    }
}

impl Default for LogFilter {
    fn default() -> Self {
        Self("info".to_owned())
    }
}

impl FromStr for LogFilter {
    type Err = FilterError;

    fn from_str(input: &str) -> Result<Self, FilterError> {
        if input.len() > MAX_FILTER_BYTES {
            return Err(FilterError::TooLong { bytes: input.len() });
        }
        let directives: Vec<&str> = input.split(',').map(str::trim).collect();
        if directives.iter().all(|directive| directive.is_empty()) {
            return Err(FilterError::Empty);
        }
        for directive in &directives {
            if !is_directive(directive) {
                let directive = (*directive).to_owned();
                return Err(FilterError::InvalidDirective { directive });
            }
        }
        Ok(Self(directives.join(",")))
    }
}

/// Stricter than tracing, which would accept a typo such as `dbug` as a target name. Span filters
/// are unsupported because they can contain commas.
fn is_directive(directive: &str) -> bool {
    const LEVELS: [&str; 6] = ["off", "error", "warn", "info", "debug", "trace"];
    let (target, level) = match directive.split_once('=') {
        None => (None, directive),
        Some((target, level)) => (Some(target), level),
    };
    let is_target = |target: &str| {
        let plain = |b: u8| b.is_ascii_alphanumeric() || b"_:.-".contains(&b);
        !target.is_empty() && target.bytes().all(plain)
    };
    LEVELS.iter().any(|name| name.eq_ignore_ascii_case(level)) && target.is_none_or(is_target)
}

impl fmt::Display for LogFilter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_error(input: &str) -> String {
        input.parse::<LogFilter>().unwrap_err().to_string()
    }

    #[test]
    fn accepted_filters_are_valid_for_tracing() {
        for input in [
            "info",
            "off",
            "info,operator=debug",
            "mysqld.slow=off, agent::mysqld=trace,warn",
        ] {
            let filter: LogFilter = input.parse().unwrap();
            let strict = EnvFilter::builder().parse(filter.to_string());
            assert!(strict.is_ok(), "{input}: {strict:?}");
            assert_eq!(filter.to_string(), input.replace(' ', ""));
        }
    }

    #[test]
    fn errors_name_the_invalid_directive() {
        assert!(parse_error("").starts_with("the filter is empty"));
        assert!(parse_error(" , ").starts_with("the filter is empty"));
        assert!(parse_error("dbug").starts_with("invalid directive `dbug`"));
        assert!(parse_error("info,operator=loud").starts_with("invalid directive `operator=loud`"));
        assert!(parse_error("info,").starts_with("invalid directive ``"));
        assert!(parse_error("=debug").starts_with("invalid directive `=debug`"));
        assert!(parse_error(&"a".repeat(1001)).contains("1001 bytes"));
    }
}
