//! The controller's object names and error labels against the compatibility baseline.

use serde_json::json;

use crate::agents::AskError;
use crate::error::{ActError, ApiError, ObserveError, PassError};
use crate::{act, observe, report, run, writers};

#[test]
fn names() {
    let current = json!({
        "field-manager": act::MANAGER,
        "finalizer": observe::FINALIZER,
        "switch-config-map": observe::SWITCH,
        "lease": run::LEASE,
        "report-key": report::PAGE,
        "history-suffix": writers::SUFFIX,
    });
    compat::assert_document("kubernetes/gameday-names.yaml", &current);
}

#[test]
fn error_labels() {
    let api = || ApiError::of("read", "Pod", "shop-0")(kube::Error::TlsRequired);
    let errors: [PassError; _] = [
        ObserveError::Api(api()).into(),
        ObserveError::Certificate {
            secret: String::new(),
            source: dial::DialError::Prepare(String::new()),
        }
        .into(),
        ActError::Api(api()).into(),
        ActError::Agent {
            instance: String::new(),
            source: AskError::Nowhere,
        }
        .into(),
        ActError::NotLeading(leader::NotLeading).into(),
        ActError::Account {
            secret: String::new(),
            part: "",
        }
        .into(),
        ActError::Misplaced("").into(),
    ];
    compat::assert_lines(
        "metrics/gameday-errors.txt",
        errors.map(|error| error.labels().join(" ")),
    );
}
