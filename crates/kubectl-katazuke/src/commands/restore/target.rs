//! Validates the arguments of `restore`. The API server does not see those of a dry run.

use api::{MySQLCluster, RestoreSpec, TimeError};
use k8s_openapi::jiff::Timestamp;
use k8s_openapi::jiff::civil::DateTime;
use kube::ResourceExt;

use super::RestoreArgs;
use crate::shared::backups::backup_spec;
use crate::shared::error::PluginError;
use crate::shared::restore_name::NAME_LENGTH_MAX;

/// Returns `spec.restore` without its store and source cluster.
pub(super) fn parse(args: &RestoreArgs, now: Timestamp) -> Result<RestoreSpec, PluginError> {
    if !is_cluster_name(&args.name) {
        return Err(PluginError::refused(format!(
            "invalid name {}; use at most {NAME_LENGTH_MAX} lowercase letters, digits and \
             hyphens, starting with a letter and not ending with a hyphen",
            args.name
        )));
    }
    if let Some(gtid) = args.before_gtid.as_ref().filter(|it| !is_one_gtid(it)) {
        return Err(PluginError::refused(format!(
            "--before-gtid {gtid} is not one GTID, such as 3e11fa47-71ca-11e1-9e33-c80aa9429562:23"
        )));
    }
    let time = args.time.as_deref().map(|text| parse_time(text, now));
    Ok(RestoreSpec {
        backup: args.backup.clone(),
        time: time.transpose()?.map(|time| time.to_string()),
        before_gtid: args.before_gtid.clone(),
        databases: args.databases.clone(),
        ..RestoreSpec::default()
    })
}

/// The value of `--from`.
#[derive(Clone, Copy)]
pub(super) struct Source<'a> {
    pub name: &'a str,
    pub uid: Option<&'a str>,
}

pub(super) fn parse_source(args: &RestoreArgs) -> Result<Source<'_>, PluginError> {
    let text = args.from.as_ref().unwrap_or(&args.name);
    let Some((name, uid)) = text.split_once('/') else {
        return Ok(Source {
            name: text,
            uid: None,
        });
    };
    if !is_cluster_name(name) || !is_uuid(uid) {
        return Err(PluginError::refused(format!(
            "--from {text} is neither NAME nor NAME/UID; give the full UID, and the namespace \
             with --namespace"
        )));
    }
    Ok(Source {
        name,
        uid: Some(uid),
    })
}

/// Adds the store of `source`, and selects its backups or those of its namesake with `uid`.
pub(super) fn with_source(
    target: RestoreSpec,
    source: &MySQLCluster,
    uid: Option<&str>,
) -> Result<RestoreSpec, PluginError> {
    let uid = uid.map(str::to_owned).or_else(|| source.uid());
    let path = [source.namespace(), Some(source.name_any()), uid];
    Ok(RestoreSpec {
        store: backup_spec(source)?.store.clone(),
        cluster: path.into_iter().flatten().collect::<Vec<_>>().join("/"),
        ..target
    })
}

fn parse_time(text: &str, now: Timestamp) -> Result<Timestamp, PluginError> {
    let rewritten = api::to_rfc3339(text);
    // The flag also takes other ISO 8601 forms, such as 20261224T101500Z.
    let problem = match rewritten.as_deref().unwrap_or(text).parse::<Timestamp>() {
        Ok(time) if time <= now => return Ok(time),
        Ok(_) => "is in the future; check its UTC offset, or omit --time to restore everything",
        Err(_) if rewritten == Err(TimeError::NoZone) || text.parse::<DateTime>().is_ok() => {
            "has no time zone, so the restore could stop hours before or after the intended time; \
             append Z or a UTC offset such as +01:00"
        }
        Err(_) => "is not an RFC 3339 time, such as 2026-12-24T10:15:00+01:00",
    };
    Err(PluginError::refused(format!("--time {text} {problem}")))
}

fn is_cluster_name(name: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    name.len() <= NAME_LENGTH_MAX
        && name.starts_with(|c: char| c.is_ascii_lowercase())
        && !name.ends_with('-')
        && name.chars().all(is_allowed)
}

/// Matches `uuid:number` and `uuid:tag:number`.
fn is_one_gtid(text: &str) -> bool {
    let parts: Vec<&str> = text.split(':').collect();
    let (uuid, number) = match parts[..] {
        [uuid, number] => (uuid, number),
        [uuid, tag, number] if tag.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_') => {
            (uuid, number)
        }
        _ => return false,
    };
    is_uuid(uuid) && !number.starts_with(['0', '+']) && number.parse::<u64>().is_ok()
}

fn is_uuid(text: &str) -> bool {
    text.split('-').map(str::len).eq([8, 4, 4, 4, 12])
        && text.chars().all(|c| c.is_ascii_hexdigit() || c == '-')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn converts_any_offset_to_utc_and_keeps_fractions() {
        let now = "2026-12-25T00:00:00Z".parse().unwrap();
        for (text, expected) in [
            ("2026-12-24T10:15:00Z", "2026-12-24T10:15:00Z"),
            ("2026-12-24 10:15 UTC", "2026-12-24T10:15:00Z"),
            ("2026-12-24 9:15:00 +0100 CET", "2026-12-24T08:15:00Z"),
            ("20261224T101500Z", "2026-12-24T10:15:00Z"),
            ("2026-12-24t10:15:00z", "2026-12-24T10:15:00Z"),
            ("2026-12-24 10:15:00-08:00", "2026-12-24T18:15:00Z"),
            ("2026-12-24T10:15:00.25+05:45", "2026-12-24T04:30:00.25Z"),
        ] {
            assert_eq!(parse_time(text, now).unwrap().to_string(), expected);
        }
    }

    #[test]
    fn accepts_exactly_one_gtid() {
        let is_valid = |end| is_one_gtid(&format!("3E11FA47-71ca-11e1-9e33-c80aa9429562{end}"));
        assert_eq!([":23", ":tag:23"].map(is_valid), [true; 2]);
        assert_eq!(["", ":0", ":1-5", ":1:5", "0:1"].map(is_valid), [false; 5]);
    }
}
