//! Measures the floor of a write gap: the least SQL that changes the primary, followed by one
//! change of the Service's endpoints, with no operator or agent involved.
//!
//! This pauses the cluster, suspends its agents and leaves it unusable.

use std::time::Duration;

use drills::demo::DemoError;
use k8s_openapi::api::core::v1::Service;
use kube::ResourceExt;
use kube::api::{Api, Patch, PatchParams};
use manifests::{labels, names};
use nix::sys::signal::Signal;
use serde_json::json;
use testbed::harness::{
    AdminSession, AgentPasswordWatcher, HarnessError, MysqlClusterName, TestHarness, pod_address,
};
use testbed::workload::{Writer, wall_micros, write_gap};

use super::RUNS;
use super::faults::BenchScenario;

const USER: &str = "floor";
/// Longer than kube-proxy's `minSyncPeriod`. All runs must end before the liveness probes of the
/// suspended agents fail, after 50 s.
const SETTLE_TIME: Duration = Duration::from_millis(1400);

/// The account with which the script administers and replicates.
pub(super) struct FloorAccount {
    password: String,
}

impl FloorAccount {
    pub(super) fn create(
        harness: &TestHarness,
        name: &MysqlClusterName,
        passwords: &AgentPasswordWatcher,
    ) -> Result<Self, HarnessError> {
        let password = format!("{:x}", fastrand::u64(..));
        let primary = primary_pod(harness, name)?;
        let mut session = harness.admin_session(&name.namespace, &primary, passwords)?;
        session.run(&format!("CREATE USER {USER} IDENTIFIED BY '{password}'"))?;
        session.run(&format!("GRANT ALL ON *.* TO {USER}"))?;
        Ok(Self { password })
    }

    /// The user name and password.
    pub(super) fn login(&self) -> (&str, &str) {
        (USER, &self.password)
    }
}

pub(super) fn primary_pod(
    harness: &TestHarness,
    name: &MysqlClusterName,
) -> Result<String, HarnessError> {
    let snapshot = harness.snapshot(name)?;
    let primary = snapshot.and_then(|it| it.primary().map(str::to_owned));
    primary.ok_or_else(|| missing(name, "primary"))
}

fn missing(name: &MysqlClusterName, field: &'static str) -> HarnessError {
    let what = name.to_string();
    HarnessError::MissingField { what, field }
}

struct Server<'a> {
    session: AdminSession<'a>,
    address: String,
    ordinal: String,
}

impl Server<'_> {
    fn run(&mut self, statements: &[&str]) -> Result<(), HarnessError> {
        statements.iter().try_for_each(|it| self.session.run(it))
    }
}

/// Changes the primary of three servers.
pub(super) struct FloorScript<'a> {
    harness: &'a TestHarness,
    name: &'a MysqlClusterName,
    account: &'a FloorAccount,
    /// The primary, its successor and the other replica.
    servers: [Server<'a>; 3],
}

impl<'a> FloorScript<'a> {
    /// Takes the servers over from the operator and the agents.
    pub(super) fn take_over(
        harness: &'a TestHarness,
        name: &'a MysqlClusterName,
        account: &'a FloorAccount,
    ) -> Result<Self, HarnessError> {
        harness.patch_cluster(name, json!({"spec": {"paused": true}}))?;
        let primary = primary_pod(harness, name)?;
        let mut pods = harness.pods(name)?;
        pods.sort_by_key(|pod| pod.name_any() != primary);
        let mut servers = Vec::new();
        for pod in pods {
            let processes = harness.processes(&name.namespace, &pod.name_any())?;
            processes.signal_agent(Signal::SIGSTOP)?;
            let login = (USER, &*account.password);
            let ordinal = pod.labels().get(labels::ORDINAL);
            let address = pod_address(&pod).ok_or_else(|| missing(name, "Pod IP"))?;
            servers.push(Server {
                session: harness.session_as(&name.namespace, &pod.name_any(), login)?,
                address: address.to_string(),
                ordinal: ordinal.cloned().unwrap_or_default(),
            });
        }
        let servers = servers.try_into();
        let script = Self {
            harness,
            name,
            account,
            servers: servers.map_err(|_| missing(name, "three instances"))?,
        };
        script.route_to(&script.servers[0].ordinal)?;
        Ok(script)
    }

    /// Returns the write gaps in milliseconds.
    pub(super) fn measure(
        &mut self,
        scenario: BenchScenario,
        writer: &mut Writer,
    ) -> Result<Vec<u64>, DemoError> {
        let mut gaps = Vec::new();
        std::thread::sleep(SETTLE_TIME);
        for _ in 0..RUNS {
            let since = wall_micros();
            self.fail_primary(scenario)?;
            self.promote_successor()?;
            if scenario == BenchScenario::Pod {
                // kube-proxy applies the second change a second after the first.
                std::thread::sleep(Duration::from_secs(1));
            }
            std::thread::sleep(SETTLE_TIME / 2);
            let until = wall_micros();
            self.rejoin_old_primary()?;
            std::thread::sleep(SETTLE_TIME / 2);
            let gap = write_gap(writer.history()?, since, until);
            let step = format!("floor of {scenario:?}");
            gaps.push(gap.ok_or(DemoError::NoGap { step })?.milliseconds());
        }
        Ok(gaps)
    }

    /// `offline_mode` stands in for the crash, because only an agent can restart mysqld.
    fn fail_primary(&mut self, scenario: BenchScenario) -> Result<(), HarnessError> {
        let [primary, successor, _] = &mut self.servers;
        if scenario == BenchScenario::Switchover {
            primary.run(&["SET GLOBAL super_read_only=ON, offline_mode=ON"])?;
            let executed = primary.session.query_value("SELECT @@gtid_executed")?;
            return successor.run(&[&format!("DO WAIT_FOR_EXECUTED_GTID_SET('{executed}')")]);
        }
        primary.run(&["SET GLOBAL offline_mode=ON"])?;
        if scenario == BenchScenario::Pod {
            // Kubernetes removes the endpoint of a deleted Pod.
            self.route_to("none")
        } else {
            Ok(())
        }
    }

    fn promote_successor(&mut self) -> Result<(), HarnessError> {
        let change_source = self.change_source(&self.servers[1]);
        let [_, successor, other] = &mut self.servers;
        other.run(&["STOP REPLICA IO_THREAD"])?;
        successor.run(&[
            "STOP REPLICA IO_THREAD",
            "SELECT WAIT_FOR_EXECUTED_GTID_SET(received_transaction_set) \
             FROM performance_schema.replication_connection_status",
            // The receiver may have stopped within a transaction (fact 13).
            "SELECT processlist_id INTO @coordinator FROM performance_schema.threads \
             WHERE name='thread/sql/replica_sql'",
            "KILL @coordinator",
            "STOP REPLICA",
            "RESET REPLICA ALL",
            "SET GLOBAL rpl_semi_sync_source_enabled=ON",
        ])?;
        other.run(&[&change_source, "START REPLICA IO_THREAD"])?;
        successor.run(&["SET GLOBAL read_only=OFF"])?;
        self.route_to(&self.servers[1].ordinal)
    }

    fn rejoin_old_primary(&mut self) -> Result<(), HarnessError> {
        let change_source = self.change_source(&self.servers[1]);
        self.servers[0].run(&[
            "SET GLOBAL rpl_semi_sync_source_enabled=OFF, rpl_semi_sync_replica_enabled=ON",
            "SET GLOBAL super_read_only=ON",
            &format!("{change_source}, SOURCE_AUTO_POSITION=1"),
            "START REPLICA",
            "SET GLOBAL offline_mode=OFF",
        ])?;
        self.servers.rotate_left(1);
        Ok(())
    }

    fn change_source(&self, source: &Server<'_>) -> String {
        format!(
            "CHANGE REPLICATION SOURCE TO SOURCE_HOST='{}', SOURCE_USER='{USER}', \
             SOURCE_PASSWORD='{}', SOURCE_SSL=1, SOURCE_SSL_VERIFY_SERVER_CERT=0",
            source.address, self.account.password
        )
    }

    fn route_to(&self, ordinal: &str) -> Result<(), HarnessError> {
        let services: Api<Service> = Api::namespaced(self.harness.client(), &self.name.namespace);
        let selector = json!({labels::ROLE: null, labels::ORDINAL: ordinal});
        let patch = Patch::Merge(json!({"spec": {"selector": selector}}));
        let service = names::primary_service(&self.name.name);
        let params = PatchParams::default();
        let patched = services.patch(&service, &params, &patch);
        let patched = self.harness.api_request("patch the Service", patched);
        patched.map(drop)
    }
}
