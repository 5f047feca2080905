//! A cluster under a write load, with the faults and checks that its tests share.

use e2e::{BackgroundClient, ClientConfig, ClusterFixture, TABLE, Topology, Undo, test_bed};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::jiff::Timestamp;
use serde_json::json;
use testbed::harness::{AdminSession, StatusSnapshot, pod_is_ready};
use testbed::host::run_with_stdin;
use testbed::workload::{WriteHistory, Writer, primary_terms, successful_probe_times};

/// Unlike the application, it can see all sessions and choose its binary log format.
const ACCOUNT: (&str, &str) = ("tester", "Database-in-use-1");

/// The situations of a cluster whose writes stop only for a switchover.
const PLANNED_SITUATIONS: [&str; 5] = [
    "Healthy",
    "Degraded",
    "SwitchingOver",
    "Promoting",
    "Opening",
];

pub(super) struct BusyDatabase<'a> {
    cluster: &'a ClusterFixture,
    topology: &'a Topology<'a>,
    writer: Writer,
    initial_status: StatusSnapshot,
    started: Timestamp,
}

impl<'a> BusyDatabase<'a> {
    /// Recreates the tables `orders` and `items` with 2,000 rows each, and starts a writer.
    pub(super) fn start(topology: &'a Topology<'a>) -> Self {
        let cluster = topology.cluster;
        let (user, password) = ACCOUNT;
        cluster.admin_sql(&format!(
            "CREATE USER IF NOT EXISTS {user} IDENTIFIED BY '{password}';
             GRANT SELECT, UPDATE, PROCESS, SESSION_VARIABLES_ADMIN ON *.* TO {user}"
        ));
        cluster.app_sql(&format!(
            "DROP TABLE IF EXISTS orders, items, {TABLE};
             CREATE TABLE orders (id INT PRIMARY KEY, v INT NOT NULL);
             CREATE TABLE items LIKE orders;
             SET cte_max_recursion_depth = 2000;
             INSERT INTO orders
             WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers LIMIT 2000)
             SELECT n, 0 FROM numbers;
             INSERT INTO items SELECT * FROM orders"
        ));
        let applied = format!(
            "SELECT GTID_SUBSET('{}', @@gtid_executed)",
            cluster.executed_gtids()
        );
        let mut writer = cluster.throttled_writer(1, 50);
        cluster.wait_for_writes(&mut writer);
        for replica in &topology.replicas {
            cluster.wait_for_rows(&cluster.pod_client(replica), &applied, "1");
        }
        Self {
            cluster,
            topology,
            writer,
            initial_status: cluster.wait_until_healthy(),
            started: Timestamp::now(),
        }
    }

    pub(super) fn session(&self, pod: &str) -> AdminSession<'static> {
        let namespace = &self.cluster.name.namespace;
        test_bed().session_as(namespace, pod, ACCOUNT).unwrap()
    }

    /// Starts a statement as the application, and waits until the primary runs it. The client prints
    /// `done` when it has committed.
    pub(super) fn start_statement(&self, statement: &str) -> BackgroundClient {
        let service = self.cluster.service_client("primary");
        let client = BackgroundClient::start(
            &mut service.mysql(),
            &format!("{statement}; SELECT 'done';"),
        );
        let running = format!("processlist WHERE info = '{statement}'");
        self.wait_for_row(&self.topology.primary, &running);
        client
    }

    /// Keeps both appliers inside one statement until the result is dropped, for at most 200 s.
    /// Like a long ALTER TABLE, it waits for no lock that an agent could release, but it uses no CPU.
    pub(super) fn stall_appliers(&self) -> Vec<AdminSession<'static>> {
        let take_lock = |replica: &String| {
            let mut session = self.session(replica);
            session.run("DO GET_LOCK('stall', 0)").unwrap();
            session
        };
        let sessions = self.topology.replicas.iter().map(take_lock).collect();
        let mut primary = self.session(&self.topology.primary);
        primary.run("SET binlog_format = 'STATEMENT'").unwrap();
        let update = "UPDATE app.orders SET v = v + 1 + SLEEP(IF(IS_FREE_LOCK('stall'), 0, 0.1))";
        primary.run(update).unwrap();
        sessions
    }

    pub(super) fn wait_for_lag(&self, seconds: u32) {
        let lagging = format!(
            "replication_applier_status_by_worker WHERE applying_transaction <> '' AND \
             applying_transaction_start_apply_timestamp < NOW(6) - INTERVAL {seconds} SECOND"
        );
        for replica in &self.topology.replicas {
            self.wait_for_row(replica, &lagging);
        }
    }

    /// Waits until `source`, a Performance Schema table with a condition, has a row.
    pub(super) fn wait_for_row(&self, pod: &str, source: &str) {
        let mut session = self.session(pod);
        let query = format!("SELECT COUNT(*) FROM performance_schema.{source}");
        self.wait_without_outage(&format!("a row on {pod} in {source}"), |_| {
            session.query_value(&query).unwrap() != "0"
        });
    }

    /// Waits for a condition, and fails as soon as the status shows an unplanned interruption.
    pub(super) fn wait_without_outage(
        &self,
        what: &str,
        mut holds: impl FnMut(&StatusSnapshot) -> bool,
    ) {
        let last_failover =
            |status: &StatusSnapshot| Some(status.resource.status.clone()?.last_failover?.at);
        self.cluster.wait_until(what, |status| {
            assert!(
                PLANNED_SITUATIONS.contains(&status.situation()),
                "{}",
                status.summary()
            );
            assert_eq!(
                last_failover(status),
                last_failover(&self.initial_status),
                "the primary was failed over"
            );
            holds(status)
        });
    }

    pub(super) fn wait_for_switchover(&self) -> ClientConfig {
        self.wait_without_outage("a switchover", |status| {
            status
                .primary()
                .is_some_and(|it| it != self.topology.primary)
        });
        self.write_on_primary()
    }

    /// Commits on the recorded primary, and returns a client of its Pod. For a second after a change
    /// of primary, kube-proxy also routes the Service to the old one (decision 0004).
    pub(super) fn write_on_primary(&self) -> ClientConfig {
        let status = test_bed().snapshot(&self.cluster.name).unwrap().unwrap();
        let client = self.cluster.pod_client(status.primary().unwrap());
        self.cluster
            .wait_for_rows(&client, "SELECT @@read_only", "0");
        client
            .sql("UPDATE items SET v = v + 1 WHERE id = 1")
            .unwrap();
        client
    }

    pub(super) fn node_of(&self, pod: &str) -> String {
        let pod = test_bed().get(&self.cluster.name.namespace, pod).unwrap();
        test_bed().node_of(&pod).unwrap()
    }

    /// The instance's volume is local, so a new Pod stays Pending until the result is dropped.
    pub(super) fn cordon_node_of(&self, pod: &str) -> Undo<impl Fn() + use<>> {
        let node = self.node_of(pod);
        self.cluster.kubectl(&["cordon", &node]);
        Undo(move || drop(test_bed().cluster.kubectl(["uncordon", &node])))
    }

    /// Returns `false` if the PodDisruptionBudget refuses the eviction.
    pub(super) fn try_evict(&self, pod: &str) -> bool {
        let namespace = &self.cluster.name.namespace;
        let path = format!("/api/v1/namespaces/{namespace}/pods/{pod}/eviction");
        let eviction =
            json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}});
        let mut kubectl = test_bed().cluster.kubectl_command();
        kubectl.args(["create", "--raw", &path, "--filename", "-"]);
        match run_with_stdin(&mut kubectl, &eviction.to_string()) {
            Ok(_) => true,
            Err(error) if error.to_string().contains("disruption budget") => false,
            Err(error) => panic!("{error}"),
        }
    }

    pub(super) fn evict_when_allowed(&self, pod: &str) {
        let name = &self.cluster.name;
        self.wait_without_outage(&format!("the eviction of {pod}"), |_| {
            let budget: PodDisruptionBudget = test_bed().get(&name.namespace, &name.name).unwrap();
            json!(budget.status)["disruptionsAllowed"] == 1 && self.try_evict(pod)
        });
    }

    /// A deleted Pod's log is gone, but the next mysqld on its volume reports the crash recovery.
    pub(super) fn assert_not_killed(&self, pod: &str) {
        let since = format!("--since-time={}", self.started);
        let log = self
            .cluster
            .kubectl(&["logs", pod, "--container=mysqld", &since]);
        assert!(
            !log.contains("Starting XA crash recovery"),
            "mysqld of {pod} was killed:\n{log}"
        );
    }

    /// Like [`Self::finish`], and asserts that there was no outage and that no mysqld was killed.
    pub(super) fn finish_planned_work(self) -> usize {
        self.wait_without_outage("every instance to serve", |status| self.is_restored(status));
        for (pod, _) in self.cluster.pods() {
            self.assert_not_killed(&pod);
        }
        self.finish()
    }

    /// Asserts that no acknowledged write was lost. Returns how often clients saw the primary change.
    pub(super) fn finish(mut self) -> usize {
        self.cluster
            .wait_until("every instance to serve", |status| self.is_restored(status));
        self.cluster.wait_for_writes(&mut self.writer);
        let history = self.writer.stop().unwrap();
        let changes = primary_terms(&history).len() - 1;
        println!(
            "changes of primary: {changes}; longest write gaps: {:?} ms",
            longest_gaps_milliseconds(&history, changes + 2)
        );
        self.cluster.verify_history(&history);
        changes
    }

    /// The status alone can be older than the deletion of a Pod.
    fn is_restored(&self, status: &StatusSnapshot) -> bool {
        let pods = test_bed().pods(&self.cluster.name).unwrap();
        status.is_ready_and_healthy()
            && pods.iter().filter(|pod| pod_is_ready(pod)).count() == 3
            && self.cluster.read_endpoints().len() == 2
    }
}

fn longest_gaps_milliseconds(history: &WriteHistory, count: usize) -> Vec<u64> {
    let times = successful_probe_times(history);
    let mut gaps: Vec<u64> = times
        .windows(2)
        .map(|pair| (pair[1] - pair[0]) / 1000)
        .collect();
    gaps.sort_unstable();
    gaps.into_iter().rev().take(count).collect()
}
