//! Extracts the operator's write requests from the audit log.

use manifests::OPERATOR_SERVICE_ACCOUNT;

use super::{HarnessError, TestHarness};
use crate::cluster::AuditEvent;

/// A write request by the operator, other than to a Lease.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OperatorWrite {
    /// `services`.
    pub resource: String,
    pub namespace: String,
    /// Name; empty where the API server made one up.
    pub name: String,
    /// `patch`, and the subresource where there is one: `patch status`.
    pub verb: String,
}

impl OperatorWrite {
    /// Whether the request writes an Event.
    pub fn is_event(&self) -> bool {
        self.resource == "events"
    }
}

impl std::fmt::Display for OperatorWrite {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self {
            resource,
            namespace,
            name,
            verb,
        } = self;
        write!(to, "{verb} {resource} {namespace}/{name}")
    }
}

/// A delete request by the operator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OperatorDeletion {
    pub what: OperatorWrite,
    /// Which very object it meant; `None` is whatever has the name.
    pub uid: Option<String>,
    /// Whether it was done.
    pub done: bool,
}

impl TestHarness {
    /// The operator's delete requests after an audit log position, including rejected ones.
    pub fn operator_deletions(&self, position: u64) -> Result<Vec<OperatorDeletion>, HarnessError> {
        let events = self.operator_events(position)?.into_iter();
        let deletions = events.filter(|event| event.verb.starts_with("delete"));
        Ok(deletions
            .filter_map(|event| {
                let done = event.is_success();
                let asked = event.request_object.clone();
                Some(OperatorDeletion {
                    uid: asked.and_then(|asked| asked.preconditions.uid),
                    what: to_operator_write(event)?,
                    done,
                })
            })
            .collect())
    }

    fn operator_events(&self, position: u64) -> Result<Vec<AuditEvent>, HarnessError> {
        let operator = format!(":{OPERATOR_SERVICE_ACCOUNT}");
        let mut events = self.cluster.audit_log().events_since(position)?;
        events.retain(|event| event.is_write() && event.user.username.ends_with(&operator));
        Ok(events)
    }

    /// Whether an operator has written a Lease after an audit log position, as a leader does.
    pub fn operator_renewed_lease(&self, position: u64) -> Result<bool, HarnessError> {
        let events = self.operator_events(position)?.into_iter();
        Ok(events
            .filter(AuditEvent::is_success)
            .filter_map(|event| event.object_ref)
            .any(|object| object.resource == "leases"))
    }

    /// The operator's write requests after an audit log position.
    pub fn operator_writes(&self, position: u64) -> Result<Vec<OperatorWrite>, HarnessError> {
        let events = self.operator_events(position)?;
        Ok(events.into_iter().filter_map(to_operator_write).collect())
    }
}

fn to_operator_write(event: AuditEvent) -> Option<OperatorWrite> {
    let object = event.object_ref?;
    let verb = format!("{} {}", event.verb, object.subresource);
    (object.resource != "leases").then(|| OperatorWrite {
        resource: object.resource,
        namespace: object.namespace,
        name: object.name,
        verb: verb.trim_end().to_owned(),
    })
}
