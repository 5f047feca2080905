//! The controller's object names and error labels against the compatibility baseline.

use serde_json::json;

use crate::agents::AgentRequestError;
use crate::error::{ActionError, ApiError, ObserveError, ReconcileError};
use crate::{act, observe, report, run, writers};

#[test]
fn names() {
    let current = json!({
        "field-manager": act::FIELD_MANAGER,
        "finalizer": observe::FINALIZER,
        "switch-config-map": observe::KILL_SWITCH_CONFIG_MAP,
        "lease": run::LEASE,
        "report-key": report::REPORT_KEY,
        "history-suffix": writers::HISTORY_FILE_SUFFIX,
    });
    compat::assert_document("kubernetes/gameday-names.yaml", &current);
}

#[test]
fn error_labels() {
    let api = || ApiError::wrap("read", "Pod", "shop-0")(kube::Error::TlsRequired);
    let errors: [ReconcileError; _] = [
        ObserveError::Api(api()).into(),
        ObserveError::Certificate {
            secret: String::new(),
            source: dial::DialError::TlsConfig(String::new()),
        }
        .into(),
        ActionError::Api(api()).into(),
        ActionError::Agent {
            instance: String::new(),
            source: AgentRequestError::NoPodIp,
        }
        .into(),
        ActionError::NotLeading(leader::NotLeader).into(),
        ActionError::Account {
            secret: String::new(),
            key: "",
        }
        .into(),
        ActionError::WrongResourceKind("").into(),
    ];
    compat::assert_lines(
        "metrics/gameday-errors.txt",
        errors.map(|error| error.metric_labels().join(" ")),
    );
}
