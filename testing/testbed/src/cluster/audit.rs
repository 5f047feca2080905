//! Reads the API server's audit log, so that tests can count writes per user.

use std::fs::File;
use std::io::{BufRead, BufReader, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use serde::Deserialize;

use crate::host::HostError;

use super::ClusterError;

/// The audit log of a cluster: one JSON object per line.
#[derive(Debug, Clone)]
pub struct AuditLog {
    path: PathBuf,
}

/// One finished request.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AuditEvent {
    /// `ResponseComplete`, `ResponseStarted` (watches) or `Panic`.
    pub stage: String,
    /// `get`, `list`, `watch`, `create`, `update`, `patch`, `delete`, ...
    pub verb: String,
    /// Path and query.
    #[serde(rename = "requestURI")]
    pub request_uri: String,
    /// Who asked.
    pub user: AuditUser,
    /// The program, as it calls itself.
    #[serde(default)]
    pub user_agent: String,
    /// What it was about; absent for requests such as /readyz.
    pub object_ref: Option<AuditObject>,
    /// How it ended.
    pub response_status: Option<AuditStatus>,
    /// What a deletion was told; no other request is logged with its body.
    pub request_object: Option<AuditDeletion>,
    /// When this stage was reached, in RFC 3339.
    pub stage_timestamp: String,
}

/// The authenticated user of a request.
#[derive(Debug, Clone, Deserialize)]
pub struct AuditUser {
    /// `system:serviceaccount:<namespace>:<name>` for a Pod. Empty if authentication failed.
    #[serde(default)]
    pub username: String,
}

/// The object that a request refers to.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AuditObject {
    /// Plural, lower case.
    pub resource: String,
    /// Empty for cluster-wide objects.
    pub namespace: String,
    /// Empty for lists and generated names.
    pub name: String,
    /// Such as `status`.
    pub subresource: String,
    /// Empty for the core group.
    pub api_group: String,
}

/// The options of a delete request.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct AuditDeletion {
    /// Without any, whatever has the name goes.
    pub preconditions: AuditPreconditions,
}

/// The preconditions of a delete request.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct AuditPreconditions {
    /// The very object.
    pub uid: Option<String>,
}

/// The response status.
#[derive(Debug, Clone, Deserialize)]
pub struct AuditStatus {
    /// HTTP status.
    #[serde(default)]
    pub code: u16,
}

impl AuditEvent {
    /// Whether the request uses a mutating verb.
    pub fn is_write(&self) -> bool {
        ["create", "update", "patch", "delete", "deletecollection"].contains(&self.verb.as_str())
    }

    /// Whether the response status is 2xx.
    pub fn is_success(&self) -> bool {
        let code = self.response_status.as_ref().map(|status| status.code);
        code.is_some_and(|code| (200..300).contains(&code))
    }
}

impl AuditLog {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path }
    }

    /// The path of the log file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The current end offset, for a later call to `events_since`.
    pub fn position(&self) -> Result<u64, ClusterError> {
        let file = std::fs::metadata(&self.path);
        Ok(file
            .map_err(|source| HostError::File {
                operation: "stat",
                path: self.path.clone(),
                source,
            })?
            .len())
    }

    /// The events after `position`. Skips an incomplete last line.
    pub fn events_since(&self, position: u64) -> Result<Vec<AuditEvent>, ClusterError> {
        let failed = |source| HostError::File {
            operation: "read",
            path: self.path.clone(),
            source,
        };
        let mut file = File::open(&self.path).map_err(failed)?;
        file.seek(SeekFrom::Start(position)).map_err(failed)?;
        let mut reader = BufReader::new(file);
        let mut line = String::new();
        let mut events = Vec::new();
        while reader.read_line(&mut line).map_err(failed)? > 0 && line.ends_with('\n') {
            events.push(serde_json::from_str(&line)?);
            line.clear();
        }
        Ok(events)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_a_request_that_failed_authentication() {
        let text = r#"{"stage":"ResponseStarted","verb":"get","requestURI":"/","user":{},
            "responseStatus":{"code":401},"stageTimestamp":"t"}"#;
        let event: AuditEvent = serde_json::from_str(text).unwrap();
        assert_eq!(event.user.username, "");
    }

    #[test]
    fn parses_delete_precondition_and_status() {
        let with = |more: &str| {
            let text = format!(
                "{{\"stage\":\"ResponseComplete\",\"verb\":\"delete\",\"requestURI\":\"/\",\
                 \"user\":{{\"username\":\"u\"}},\"stageTimestamp\":\"t\"{more}}}"
            );
            serde_json::from_str::<AuditEvent>(&text).unwrap()
        };
        let uid = |event: AuditEvent| event.request_object?.preconditions.uid;
        let named = r#","requestObject":{"kind":"DeleteOptions","preconditions":{"uid":"a"}}"#;
        assert_eq!(uid(with(named)).as_deref(), Some("a"));
        let unnamed = r#","requestObject":{"kind":"DeleteOptions","gracePeriodSeconds":0}"#;
        assert_eq!(uid(with(unnamed)), None);
        assert_eq!(uid(with("")), None);
        assert!(with(r#","responseStatus":{"code":200}"#).is_success());
        assert!(!with(r#","responseStatus":{"code":409}"#).is_success());
        assert!(!with("").is_success());
    }
}
