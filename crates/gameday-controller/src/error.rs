//! Reconciliation errors, with their retry intervals and metric labels.

use std::borrow::Cow;
use std::time::Duration;

use dial::DialError;
use leader::NotLeader;
use leader::api_error::ApiStatus;

use crate::agents::AgentRequestError;

#[derive(Debug, thiserror::Error)]
#[error("failed to {verb} {kind} {name}: {n}", n = error_message(source))]
pub(crate) struct ApiError {
    verb: &'static str,
    kind: Cow<'static, str>,
    name: String,
    source: Box<kube::Error>,
}

fn error_message(error: &kube::Error) -> String {
    if let kube::Error::Api(status) = error {
        return status.message.clone();
    }
    verify::format_error_chain(error)
}

impl ApiError {
    /// Returns a closure for `map_err` that adds the request's details.
    pub(crate) fn wrap(
        verb: &'static str,
        kind: impl Into<Cow<'static, str>>,
        name: &str,
    ) -> impl FnOnce(kube::Error) -> Self {
        let (kind, name) = (kind.into(), name.to_owned());
        move |source| Self {
            verb,
            kind,
            name,
            source: Box::new(source),
        }
    }

    /// Also returned when a PodDisruptionBudget blocks an eviction.
    pub(crate) fn is_too_many_requests(&self) -> bool {
        self.status_code() == Some(429)
    }

    /// Retrying will not help, for example after a denial by RBAC or an admission policy.
    pub(crate) fn is_permanent_rejection(&self) -> bool {
        // Authentication failures, timeouts, conflicts and rate limits are transient.
        self.status_code()
            .is_some_and(|code| (400..500).contains(&code) && ![401, 408, 409, 429].contains(&code))
    }
}

impl ApiStatus for ApiError {
    fn status_code(&self) -> Option<u16> {
        self.source.status_code()
    }
}

/// Observation failed, so no step was planned.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ObserveError {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error("invalid certificate in Secret {secret}: {source}")]
    Certificate { secret: String, source: DialError },
}

/// An action failed, or its outcome is unknown.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ActionError {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error("failed to reach the agent of {instance}: {source}")]
    Agent {
        instance: String,
        source: AgentRequestError,
    },
    #[error(transparent)]
    NotLeading(#[from] NotLeader),
    #[error("missing key {key} in Secret {secret}, which test writes require")]
    Account { secret: String, key: &'static str },
    #[error("internal error: action {0} was planned for the wrong resource kind")]
    WrongResourceKind(&'static str),
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum ReconcileError {
    #[error(transparent)]
    Observe(#[from] ObserveError),
    #[error(transparent)]
    Act(#[from] ActionError),
}

const CONFLICT_RETRY_INTERVAL: Duration = Duration::from_millis(200);
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// A user must fix RBAC first, so frequent retries do not help.
const FORBIDDEN_RETRY_INTERVAL: Duration = Duration::from_secs(30);

impl ReconcileError {
    pub(crate) fn retry_interval(&self) -> Duration {
        match self.api_error() {
            Some(error) if error.is_conflict() => CONFLICT_RETRY_INTERVAL,
            Some(error) if error.is_forbidden() => FORBIDDEN_RETRY_INTERVAL,
            _ => RETRY_INTERVAL,
        }
    }

    /// Whether the error occurs in normal operation and need not be reported.
    pub(crate) fn is_expected(&self) -> bool {
        matches!(self, Self::Act(ActionError::NotLeading(_)))
            || self.api_error().is_some_and(ApiError::is_conflict)
    }

    fn api_error(&self) -> Option<&ApiError> {
        match self {
            Self::Observe(ObserveError::Api(error)) | Self::Act(ActionError::Api(error)) => {
                Some(error)
            }
            Self::Observe(_) | Self::Act(_) => None,
        }
    }

    /// The `step` and `reason` labels of the error metric.
    pub(crate) fn metric_labels(&self) -> [&'static str; 2] {
        match self {
            Self::Observe(ObserveError::Api(_)) => ["observe", "Api"],
            Self::Observe(ObserveError::Certificate { .. }) => ["observe", "Certificate"],
            Self::Act(ActionError::Api(_)) => ["act", "Api"],
            Self::Act(ActionError::Agent { .. }) => ["act", "Agent"],
            Self::Act(ActionError::NotLeading(_)) => ["act", "NotLeading"],
            Self::Act(ActionError::Account { .. }) => ["act", "Account"],
            Self::Act(ActionError::WrongResourceKind(_)) => ["act", "Misplaced"],
        }
    }
}
