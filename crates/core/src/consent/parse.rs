//! Parses approval values: `name=value` fields in any order, all of them required.

use gtid::GtidSet;

use super::{Consent, Kind, Subject};
use crate::reason::ApprovalSyntaxError;
use crate::record::Ordinal;

/// Parses one approval annotation of the named cluster.
pub fn parse(cluster: &str, kind: Kind, text: &str) -> Consent {
    Consent {
        kind,
        text: text.split_whitespace().collect::<Vec<_>>().join(" "),
        subject: subject(cluster, kind, text).map_err(|error| error.to_string()),
    }
}

fn subject(cluster: &str, kind: Kind, text: &str) -> Result<Subject, ApprovalSyntaxError> {
    let wanted: &[&str] = match kind {
        Kind::AcceptLoss | Kind::Choose => &["epoch", "instance", "gtids"],
        Kind::Discard => &["instance", "uuid", "gtids"],
        Kind::Rebuild => &["instance", "volume"],
        Kind::Adopt => &["version", "primary", "uuid"],
    };
    for word in text.split_whitespace() {
        let known = word
            .split_once('=')
            .is_some_and(|(name, _)| wanted.contains(&name));
        if !known {
            return Err(ApprovalSyntaxError::UnknownField {
                word: word.to_owned(),
                expected: wanted,
            });
        }
    }
    let word = |name: &'static str| {
        let mut found = text
            .split_whitespace()
            .filter_map(|word| word.strip_prefix(name)?.strip_prefix('='));
        match (found.next(), found.next()) {
            (Some(value), None) => Ok(value),
            (None, _) => Err(ApprovalSyntaxError::MissingField(name)),
            (Some(_), Some(_)) => Err(ApprovalSyntaxError::DuplicateField(name)),
        }
    };
    let named = match kind {
        Kind::AcceptLoss | Kind::Choose | Kind::Discard | Kind::Rebuild => word("instance")?,
        Kind::Adopt => word("primary")?,
    };
    let number = |name: &'static str| {
        let text = word(name)?;
        text.parse().map_err(|_| invalid_value(name, text))
    };
    let server = || {
        let text = word("uuid")?;
        text.parse().map_err(|_| invalid_value("uuid", text))
    };
    let instance = named
        .strip_prefix(cluster)
        .and_then(|rest| rest.strip_prefix('-')?.parse().ok())
        .map(Ordinal)
        .ok_or_else(|| ApprovalSyntaxError::UnknownInstance {
            name: named.to_owned(),
            cluster: cluster.to_owned(),
        })?;
    match kind {
        Kind::AcceptLoss | Kind::Choose => Ok(Subject::Primary {
            epoch: number("epoch")?,
            instance,
            gtids: set(word("gtids")?)?,
        }),
        Kind::Discard => Ok(Subject::Tail {
            instance,
            uuid: server()?,
            gtids: set(word("gtids")?)?,
        }),
        Kind::Rebuild => Ok(Subject::Volume {
            instance,
            claim: word("volume")?.to_owned(),
        }),
        Kind::Adopt => Ok(Subject::Record {
            version: number("version")?,
            primary: instance,
            uuid: server()?,
        }),
    }
}

fn set(text: &str) -> Result<GtidSet, ApprovalSyntaxError> {
    text.parse::<GtidSet>()
        .map_err(|error| ApprovalSyntaxError::InvalidGtids(error.to_string()))
}

fn invalid_value(field: &'static str, value: &str) -> ApprovalSyntaxError {
    ApprovalSyntaxError::InvalidValue {
        field,
        value: value.to_owned(),
    }
}
