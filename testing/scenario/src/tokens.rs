//! Splits a line into tokens: `key`, `key=value` or `key="a value"`.

use std::collections::{BTreeMap, BTreeSet};

use gtid::GtidSet;

use crate::parse_ordinal;
use katazuke_core::record::Ordinal;

/// A parse result with an error message.
pub(crate) type Result<T> = std::result::Result<T, String>;

fn parse_duration(key: &str, text: &str) -> Result<u64> {
    let (digits, factor) = match (text.strip_suffix("ms"), text.strip_suffix('s')) {
        (Some(digits), _) => (digits, 1),
        (None, Some(digits)) => (digits, 1000),
        (None, None) => return Err(format!("missing unit (s or ms) in {key}={text}")),
    };
    let number: u64 = digits
        .parse()
        .map_err(|_| format!("invalid duration in {key}={text}"))?;
    Ok(number * factor)
}

/// The tokens of a line. Lookups are tracked, so that unknown keywords can be rejected.
pub(crate) struct Tokens {
    tokens: Vec<(String, String)>,
    used: std::cell::RefCell<BTreeSet<usize>>,
}

impl Tokens {
    pub(crate) fn new(line: &str) -> Tokens {
        let mut tokens = Vec::new();
        let mut rest = line.trim();
        while !rest.is_empty() {
            let quoted = rest
                .find('"')
                .filter(|at| rest.get(..*at).is_some_and(|before| !before.contains(' ')));
            let end = match quoted {
                Some(at) => rest
                    .get(at + 1..)
                    .and_then(|r| r.find('"'))
                    .map_or(rest.len(), |close| at + close + 2),
                None => rest.find(' ').unwrap_or(rest.len()),
            };
            let (token, remainder) = rest.split_at(end);
            let (key, value) = token.split_once('=').unwrap_or((token, ""));
            tokens.push((key.to_owned(), value.trim_matches('"').to_owned()));
            rest = remainder.trim();
        }
        Tokens {
            tokens,
            used: std::cell::RefCell::default(),
        }
    }

    pub(crate) fn all(&self, key: &str) -> Vec<&str> {
        let matching = self
            .tokens
            .iter()
            .enumerate()
            .filter(|(_, (token, _))| token == key);
        matching
            .map(|(index, (_, value))| {
                self.used.borrow_mut().insert(index);
                value.as_str()
            })
            .collect()
    }

    pub(crate) fn get(&self, key: &str) -> Option<&str> {
        self.all(key).first().copied()
    }

    pub(crate) fn has(&self, key: &str) -> bool {
        self.get(key).is_some()
    }

    pub(crate) fn number<T: std::str::FromStr>(&self, key: &str, default: T) -> Result<T> {
        match self.get(key) {
            None => Ok(default),
            Some(text) => text
                .parse()
                .map_err(|_| format!("invalid number in {key}={text}")),
        }
    }

    pub(crate) fn milliseconds(&self, key: &str) -> Result<Option<u64>> {
        self.get(key)
            .map(|text| parse_duration(key, text))
            .transpose()
    }

    /// Parses per-instance durations: `key=1/30s key=2/5s`.
    pub(crate) fn instance_durations(&self, key: &str) -> Result<BTreeMap<Ordinal, u64>> {
        let each = self.all(key).into_iter().map(|text| {
            let (ordinal, time) = text.split_once('/').ok_or_else(|| {
                format!("invalid {key}={text}: expected ordinal/duration (1/30s)")
            })?;
            Ok((parse_ordinal(ordinal)?, parse_duration(key, time)?))
        });
        each.collect()
    }

    pub(crate) fn gtids(&self, key: &str) -> Result<GtidSet> {
        self.get(key)
            .map_or_else(|| Ok(GtidSet::new()), crate::parse_gtids)
    }

    pub(crate) fn reject_unused(&self) -> Result<()> {
        let used = self.used.borrow();
        match self
            .tokens
            .iter()
            .enumerate()
            .find(|(index, _)| !used.contains(index))
        {
            Some((_, (key, _))) => Err(format!("unknown keyword `{key}`")),
            None => Ok(()),
        }
    }
}
