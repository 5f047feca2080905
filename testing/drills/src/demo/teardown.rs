//! Final checks of data and logs, and teardown of the cluster.

use kube::Api;

use super::{DemoError, DemoRun, TABLE};
use testbed::cluster;
use testbed::harness::{MysqlClusterName, TestHarness, WaitOptions};
use testbed::image::{BuildProfile, binary_dir};
use testbed::terminal::Terminal;
use testbed::workload::WriteHistory;

const DELETE_SECONDS_MAX: u64 = 180;

/// Checks that all instances are identical and have every acknowledged write.
pub(super) fn verify_data(
    play: &mut DemoRun<'_>,
    history: &WriteHistory,
    terminal: &mut Terminal,
) -> Result<(), DemoError> {
    let harness = play.harness;
    let name = play.name.clone();
    let agreement = harness.check_consistency(&name, TABLE, history, terminal)?;
    let executed = agreement
        .copies
        .first()
        .map(|copy| copy.reading.executed.replace('\n', ""));
    terminal.log(&format!(
        "{} instances have identical rows, checksums and gtid_executed = {}",
        agreement.copies.len(),
        executed.unwrap_or_default()
    ));
    play.report_mut()
        .record_verdict(history, agreement.verdict.clone());
    if agreement.verdict.is_consistent() {
        return Ok(());
    }
    let record = super::history_path().display().to_string();
    Err(DemoError::VerificationFailed {
        verdict: Box::new(agreement.verdict),
        record,
    })
}

/// Fails if an operator, agent or proxy logged an unexpected error.
pub(super) fn check_logs(play: &mut DemoRun<'_>, terminal: &mut Terminal) -> Result<(), DemoError> {
    play.logs.scan(play.harness)?;
    let found: Vec<_> = play.logs.errors().iter().cloned().collect();
    if !found.is_empty() {
        return Err(DemoError::LogErrors { found });
    }
    terminal.log("no unexpected errors in the operator, agent and proxy logs");
    Ok(())
}

/// Deletes the MySQLCluster and checks for leftovers.
pub fn delete_cluster(
    harness: &TestHarness,
    name: &MysqlClusterName,
    terminal: &mut Terminal,
) -> Result<(), DemoError> {
    let uid = harness
        .snapshot(name)?
        .and_then(|snapshot| snapshot.resource.metadata.uid);
    let began = terminal.seconds();
    let clusters: Api<api::MySQLCluster> = Api::namespaced(harness.client(), &name.namespace);
    harness.api_request("delete the cluster", async {
        clusters
            .delete(&name.name, &kube::api::DeleteParams::default())
            .await
    })?;
    let uid = uid.unwrap_or_default();
    let what = format!("all objects of {name} to be deleted");
    let wait = WaitOptions {
        what: &what,
        seconds_max: DELETE_SECONDS_MAX,
    };
    let mut left = Vec::new();
    let gone = harness.wait(&wait, terminal, name, |harness| {
        left = harness.leftovers(name, &uid, false)?;
        left.extend(harness.orphaned_mysqlds()?);
        Ok(left.is_empty().then_some(()))
    });
    if !left.is_empty() {
        return Err(DemoError::LeftBehind { found: left });
    }
    gone?;
    let seconds = terminal.seconds() - began;
    terminal.log(&format!(
        "deleted {name} in {seconds:.1} s; no objects, volumes or processes remain"
    ));
    Ok(())
}

/// Stops the local Kubernetes cluster and checks the host for leftovers.
pub fn stop_test_bed(terminal: &mut Terminal) -> Result<(), DemoError> {
    cluster::down()?;
    let found = cluster::leftovers()?;
    if !found.is_empty() {
        return Err(DemoError::HostLeftovers { found });
    }
    terminal.log("removed the local Kubernetes cluster; no leftovers on this machine");
    Ok(())
}

/// Prints example commands for a cluster that is left running.
pub(super) fn print_usage(harness: &TestHarness, name: &MysqlClusterName) -> Result<(), DemoError> {
    let login = harness.app_credentials(name)?;
    let service = manifests::names::primary_service(&name.name);
    let secret = manifests::names::app_secret(&name.name);
    let instance = manifests::names::instance(&name.name, 0);
    let MysqlClusterName { namespace, name } = name;
    println!(
        "
The cluster is still running. Commands to try in a root shell (docs/guide/demo.md#running-as-root):

kubectl    export KUBECONFIG={kubeconfig}
           kubectl --namespace {namespace} get mysqlclusters.mysql.katazuke.dev {name} --watch
           (if kubectl is not installed: cargo xtask cluster kubectl …)
plugin     cargo build --workspace --bin kubectl-katazuke; export PATH=\"$PATH:{programs}\"
           kubectl katazuke status {name} --namespace {namespace}
MySQL      password=$(kubectl --namespace {namespace} get secret {secret} --output jsonpath='{{.data.password}}' | base64 --decode)
           kubectl --namespace {namespace} exec --stdin --tty {instance} --container mysqld -- \\
             mysql --host={service} --user={user} --password=\"$password\" {database}
faults     cargo xtask cluster node kz-1 crash; cargo xtask cluster node kz-1 start
           kubectl --namespace {namespace} annotate mysqlclusters.mysql.katazuke.dev {name} --overwrite mysql.katazuke.dev/switchover=manual-1
clean up   cargo xtask cluster down
",
        kubeconfig = harness.cluster.kubeconfig().display(),
        programs = binary_dir(BuildProfile::Debug).display(),
        user = login.user,
        database = login.database,
    );
    Ok(())
}
