//! How kstatus, the readiness library of Helm and GitOps tools, evaluates a new resource. Needs Go,
//! but no local cluster.

use std::process::Command;

use testbed::host::{Progress, local_kube, run_with_stdin};

use crate::apiserver::create_unseen_cluster;

/// The CRD has a default status because kstatus treats a missing status as success.
#[test]
fn default_status_is_in_progress() {
    let localkube = local_kube(&Progress::stderr()).unwrap().localkube;
    let object = create_unseen_cluster("e2e-kstatus");
    let judged = run_with_stdin(Command::new(localkube).arg("kstatus"), &object).unwrap();
    assert!(judged.contains("InProgress"), "{judged}");
}
