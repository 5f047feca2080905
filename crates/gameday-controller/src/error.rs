//! Reconciliation errors, with their retry intervals and metric labels.

use std::time::Duration;

use dial::DialError;
use leader::NotLeading;

use crate::agents::AskError;

/// A failed Kubernetes API request.
#[derive(Debug, thiserror::Error)]
#[error("failed to {verb} {kind} {name}: {n}", n = words(source))]
pub(crate) struct ApiError {
    verb: &'static str,
    kind: &'static str,
    name: String,
    source: Box<kube::Error>,
}

fn words(error: &kube::Error) -> String {
    if let kube::Error::Api(status) = error {
        return status.message.clone();
    }
    verify::chain(error)
}

impl ApiError {
    /// Returns a closure for `map_err` that adds the request's details.
    pub(crate) fn of(
        verb: &'static str,
        kind: &'static str,
        name: &str,
    ) -> impl FnOnce(kube::Error) -> Self {
        let name = name.to_owned();
        move |source| Self {
            verb,
            kind,
            name,
            source: Box::new(source),
        }
    }

    fn has(&self, code: u16) -> bool {
        matches!(&*self.source, kube::Error::Api(status) if status.code == code)
    }

    /// The object was modified concurrently or already exists.
    pub(crate) fn is_conflict(&self) -> bool {
        self.has(409)
    }

    pub(crate) fn is_gone(&self) -> bool {
        self.has(404)
    }

    /// Also returned when a PodDisruptionBudget blocks an eviction.
    pub(crate) fn is_put_off(&self) -> bool {
        self.has(429)
    }

    /// Retrying will not help, for example after a denial by RBAC or an admission policy.
    pub(crate) fn is_refused(&self) -> bool {
        let is_refusal =
            matches!(&*self.source, kube::Error::Api(status) if (400..500).contains(&status.code));
        // Authentication failures, timeouts, conflicts and rate limits are transient.
        is_refusal && ![401, 408, 409, 429].iter().any(|code| self.has(*code))
    }

    /// The controller lacks RBAC permissions.
    pub(crate) fn is_forbidden(&self) -> bool {
        self.has(403)
    }
}

/// Observation failed, so no step was planned.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ObserveError {
    #[error(transparent)]
    Api(#[from] ApiError),
    /// The game day client certificate is invalid.
    #[error("invalid certificate in Secret {secret}: {source}")]
    Certificate { secret: String, source: DialError },
}

/// An action failed, or its outcome is unknown.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ActError {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error("failed to reach the agent of {instance}: {source}")]
    Agent { instance: String, source: AskError },
    /// Another replica may have become the leader.
    #[error(transparent)]
    NotLeading(#[from] NotLeading),
    /// The application Secret is incomplete.
    #[error("missing key {part} in Secret {secret}, which test writes require")]
    Account { secret: String, part: &'static str },
    /// A GameDay action was planned for a GameDayRun, or vice versa.
    #[error("internal error: action {0} was planned for the wrong resource kind")]
    Misplaced(&'static str),
}

/// A failed reconciliation.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PassError {
    #[error(transparent)]
    Observe(#[from] ObserveError),
    #[error(transparent)]
    Act(#[from] ActError),
}

const SOON: Duration = Duration::from_millis(200);
const LATER: Duration = Duration::from_secs(2);
/// A user must fix RBAC first, so frequent retries do not help.
const MUCH_LATER: Duration = Duration::from_secs(30);

impl PassError {
    pub(crate) fn again(&self) -> Duration {
        let api = |error: &ApiError| match (error.is_conflict(), error.is_forbidden()) {
            (true, _) => SOON,
            (false, true) => MUCH_LATER,
            (false, false) => LATER,
        };
        match self {
            Self::Observe(ObserveError::Api(error)) | Self::Act(ActError::Api(error)) => api(error),
            Self::Observe(ObserveError::Certificate { .. })
            | Self::Act(
                ActError::Agent { .. }
                | ActError::NotLeading(_)
                | ActError::Account { .. }
                | ActError::Misplaced(_),
            ) => LATER,
        }
    }

    /// Whether the error occurs in normal operation and need not be reported.
    pub(crate) fn is_ordinary(&self) -> bool {
        match self {
            Self::Observe(ObserveError::Api(error)) | Self::Act(ActError::Api(error)) => {
                error.is_conflict()
            }
            Self::Act(ActError::NotLeading(_)) => true,
            Self::Observe(ObserveError::Certificate { .. })
            | Self::Act(
                ActError::Agent { .. } | ActError::Account { .. } | ActError::Misplaced(_),
            ) => false,
        }
    }

    /// The `step` and `reason` labels of the error metric.
    pub(crate) fn labels(&self) -> [&'static str; 2] {
        match self {
            Self::Observe(ObserveError::Api(_)) => ["observe", "Api"],
            Self::Observe(ObserveError::Certificate { .. }) => ["observe", "Certificate"],
            Self::Act(ActError::Api(_)) => ["act", "Api"],
            Self::Act(ActError::Agent { .. }) => ["act", "Agent"],
            Self::Act(ActError::NotLeading(_)) => ["act", "NotLeading"],
            Self::Act(ActError::Account { .. }) => ["act", "Account"],
            Self::Act(ActError::Misplaced(_)) => ["act", "Misplaced"],
        }
    }
}
