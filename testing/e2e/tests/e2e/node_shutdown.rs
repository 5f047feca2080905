//! Stop signals that reach mysqld without the agent, as in a node's shutdown, and the weekly restart
//! of all servers.

use std::collections::BTreeSet;
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::{Duration, Instant};

use e2e::{ClusterFixture, TABLE, Undo, test_bed};
use kube::ResourceExt;
use serde_json::json;
use testbed::cluster::{CLIENT_NAMESPACE, Node, SYSTEMD_STOP_TIMEOUT};
use testbed::harness::{AdminSession, PodProcesses, Signal, pod_is_ready};
use testbed::workload::{
    DurabilityCheck, Probes, Writer, read_from_namespace, wall_micros, write_gap,
};

/// How long a signal has to make mysqld confirm a waiting commit, before the kill follows.
const SIGNAL_WINDOW: Duration = Duration::from_secs(2);
/// Too short for a primary that waits for a switchover, so that the power-off interrupts it.
const SHORT_STOP_TIMEOUT: Duration = Duration::from_secs(4);
const WRITER_PAUSE_MILLISECONDS: u64 = 40;
/// On slow cores, a restarted replica barely outpaces the full load.
const RECOVERY_PAUSE_MILLISECONDS: u64 = 1_000;

#[test]
fn sigterm_to_mysqld_and_a_later_kill_lose_no_waiting_commit() {
    let cluster = &create_cluster("sigterm-then-kill", "Received");
    let (primary, replicas) = roles(cluster);
    let commit = WaitingCommit::prepare(cluster, &primary);
    let epoch = cluster.wait_until_healthy().epoch();
    let primary = processes(cluster, &primary);
    let replicas = replicas.map(|pod| processes(cluster, &pod));

    signal_mysqlds(&replicas, Signal::SIGSTOP);
    let answer = commit.start(cluster);
    primary.signal_mysqld(Signal::SIGTERM).unwrap();
    // An epoch that begins during a shutdown would not be marked as having one.
    hold_until(cluster, SIGNAL_WINDOW, || {
        let status = test_bed().snapshot(&cluster.name).unwrap().unwrap();
        status.epoch() > epoch
    });
    signal_mysqlds(&replicas, Signal::SIGKILL);
    kill_and_check_commit(cluster, &primary, &answer, || ());
}

#[test]
fn a_kill_that_overtakes_the_agent_loses_no_waiting_commit() {
    let cluster = &create_cluster("kill-overtakes", "Received");
    let (primary, replicas) = roles(cluster);
    let commit = WaitingCommit::prepare(cluster, &primary);
    let primary = processes(cluster, &primary);
    let replicas = replicas.map(|pod| processes(cluster, &pod));
    let signal_agents = |signal| {
        for replica in &replicas {
            replica.signal_agent(signal).unwrap();
        }
    };

    // A suspended agent does not restart its mysqld.
    signal_agents(Signal::SIGSTOP);
    signal_mysqlds(&replicas, Signal::SIGKILL);
    let answer = commit.start(cluster);
    primary.signal_agent(Signal::SIGSTOP).unwrap();
    primary.signal_mysqld(Signal::SIGTERM).unwrap();
    kill_and_check_commit(cluster, &primary, &answer, || {
        signal_agents(Signal::SIGCONT);
    });
}

#[test]
fn fsynced_replicas_take_over_without_loss_after_all_nodes_shut_down() {
    let cluster = &create_cluster("all-shut-down", "Fsynced");
    let _boot = Undo(boot_all_nodes);
    // The operators stop with the replicas, and never learn of the primary's shutdown.
    move_primary_away_from_operators(cluster);
    let (primary, replicas) = roles(cluster);
    let last = node_of(cluster, &primary);
    let first = replicas.map(|pod| node_of(cluster, &pod));
    let mut writer = start_writer(cluster);

    for node in &first {
        node.begin_shutdown().unwrap();
    }
    cluster.poll_until("commits to wait for the replicas", || {
        let recently = wall_micros() - 300_000;
        writer.history().unwrap().successful_probes_since(recently) == 0
    });
    last.begin_shutdown().unwrap();
    let deadline = Instant::now() + SHORT_STOP_TIMEOUT;
    for node in first.iter().chain([&last]) {
        node.finish_shutdown(deadline).unwrap();
    }

    for node in &first {
        node.start().unwrap();
    }
    wait_for_writes(cluster, &mut writer, 120);
    assert_primary_has_acknowledged_writes(cluster, &mut writer);
    last.start().unwrap();
    wait_for_recovery(cluster, &mut writer);
    cluster.stop_and_verify(writer);
}

#[test]
fn shutdown_of_the_primarys_node_is_a_switchover() {
    let cluster = &create_cluster("poweroff", "Received");
    let _boot = Undo(boot_all_nodes);
    move_primary_away_from_operators(cluster);
    let (primary, _) = roles(cluster);
    let node = node_of(cluster, &primary);
    let mut writer = start_writer(cluster);

    let started = wall_micros();
    node.shut_down(SYSTEMD_STOP_TIMEOUT).unwrap();
    wait_for_writes(cluster, &mut writer, 20);
    let gap = longest_gap_milliseconds(&mut writer, started);
    println!("writes stopped for {gap} ms");

    node.start().unwrap();
    wait_for_recovery(cluster, &mut writer);
    let status = cluster.wait_until_healthy().resource.status.unwrap();
    assert_eq!(status.last_failover, None);
    let switchover = status.last_switchover.unwrap();
    assert_eq!(switchover.from, primary);
    assert_eq!(switchover.reason, "the primary is shutting down");
    cluster.stop_and_verify(writer);
}

#[test]
fn weekly_restart_with_received() {
    let cluster = &create_cluster("weekly-received", "Received");
    restart_all_servers(cluster, start_writer(cluster));
}

#[test]
fn weekly_restart_with_fsynced() {
    let cluster = &create_cluster("weekly-fsynced", "Fsynced");
    // The usual 50 probes a second can exceed what a replica fsyncs, so that none catches up.
    // Probes keep the initial pause, while the clients follow `wait_for_recovery`.
    let mut writer = cluster.start_writer(4, 200, Probes::Sparse);
    wait_for_recovery(cluster, &mut writer);
    restart_all_servers(cluster, writer);
}

fn restart_all_servers(cluster: &ClusterFixture, mut writer: Writer) {
    let _boot = Undo(boot_all_nodes);
    let mut step = |title: String, restart: &dyn Fn(&mut Writer)| {
        let (started, clock) = (wall_micros(), Instant::now());
        restart(&mut writer);
        wait_for_recovery(cluster, &mut writer);
        let gap = longest_gap_milliseconds(&mut writer, started);
        let took = clock.elapsed();
        println!("{title}: writes stopped for {gap} ms; Healthy after {took:.0?}");
        assert_primary_has_acknowledged_writes(cluster, &mut writer);
    };
    let nodes = test_bed().cluster.nodes();
    for node in &nodes {
        let name = node.name();
        step(format!("{name} drained and rebooted"), &|writer| {
            let _uncordon = Undo(|| drop(test_bed().cluster.kubectl(["uncordon", &name])));
            cluster.kubectl(&["drain", &name, "--delete-emptydir-data", "--timeout=3m"]);
            reboot(cluster, node, writer);
        });
    }
    for node in &nodes {
        step(format!("{} rebooted", node.name()), &|writer| {
            reboot(cluster, node, writer);
        });
    }
    for (position, word) in ["first", "second", "last"].into_iter().enumerate() {
        step(
            format!("all shut down, the primary {word} back"),
            &|writer| {
                let (primary, replicas) = roles(cluster);
                let mut order = replicas.to_vec();
                order.insert(position, primary);
                reboot_all(cluster, &order, writer);
            },
        );
    }
    cluster.stop_and_verify(writer);
}

/// The other two instances must accept writes while the node is down.
fn reboot(cluster: &ClusterFixture, node: &Node, writer: &mut Writer) {
    node.shut_down(SYSTEMD_STOP_TIMEOUT).unwrap();
    wait_for_writes(cluster, writer, 60);
    node.start().unwrap();
}

/// Shuts all nodes down at once, and boots them in the order of their Pods.
fn reboot_all(cluster: &ClusterFixture, pods: &[String], writer: &mut Writer) {
    /// Lets the operator act on two instances, although it may have to wait for the third.
    const TWO_NODES_WINDOW: Duration = Duration::from_secs(12);
    let nodes: Vec<Node> = pods.iter().map(|pod| node_of(cluster, pod)).collect();
    thread::scope(|scope| {
        for node in &nodes {
            scope.spawn(|| node.shut_down(SYSTEMD_STOP_TIMEOUT).unwrap());
        }
    });
    let since = wall_micros();
    for (number, (pod, node)) in pods.iter().zip(&nodes).enumerate() {
        if number == 2 {
            hold_until(cluster, TWO_NODES_WINDOW, || has_writes(writer, since));
        }
        node.start().unwrap();
        cluster.poll_until(&format!("the agent of {pod} to run"), || {
            test_bed().processes(&cluster.name.namespace, pod).is_ok()
        });
    }
}

fn create_cluster(test: &str, level: &str) -> ClusterFixture {
    let spec = json!({"replicas": 3, "durability": {"acknowledge": level}});
    let cluster = ClusterFixture::create(test, &spec);
    cluster.wait_until_healthy();
    cluster
}

/// The Pods of the primary and the replicas.
fn roles(cluster: &ClusterFixture) -> (String, [String; 2]) {
    let primary = cluster.wait_until_healthy().primary().unwrap().to_owned();
    let pods = cluster.pods().into_iter().map(|(pod, _)| pod);
    let replicas: Vec<String> = pods.filter(|pod| *pod != primary).collect();
    (primary, replicas.try_into().unwrap())
}

fn node_of(cluster: &ClusterFixture, pod: &str) -> Node {
    let pod = test_bed().get(&cluster.name.namespace, pod).unwrap();
    let name = test_bed().node_of(&pod).unwrap();
    test_bed().cluster.node(&name).unwrap()
}

fn processes(cluster: &ClusterFixture, pod: &str) -> PodProcesses {
    test_bed().processes(&cluster.name.namespace, pod).unwrap()
}

fn signal_mysqlds(instances: &[PodProcesses], signal: Signal) {
    for instance in instances {
        instance.signal_mysqld(signal).unwrap();
    }
}

/// A failed test must not fail those after it.
fn boot_all_nodes() {
    for node in test_bed().cluster.nodes() {
        // Fails for a node that is running.
        let _ = node.start();
    }
}

/// One of the three nodes has neither of the two operator Pods.
fn move_primary_away_from_operators(cluster: &ClusterFixture) {
    let operators = test_bed().operator_pods().unwrap();
    let nodes = operators.iter().map(|it| test_bed().node_of(it).unwrap());
    let nodes: BTreeSet<String> = nodes.collect();
    let (primary, [one, other]) = roles(cluster);
    let is_away = |pod: &&String| !nodes.contains(&node_of(cluster, pod).name());
    let target = [&primary, &one, &other].into_iter().find(is_away).unwrap();
    if *target != primary {
        let name = &cluster.name;
        test_bed().switch_over(name, "away", Some(target)).unwrap();
        cluster.wait_until("the switchover", |status| {
            status.primary() == Some(target) && status.is_ready_and_healthy()
        });
    }
}

/// Keeps a fault in place until the condition holds or the window ends.
fn hold_until(cluster: &ClusterFixture, window: Duration, mut holds: impl FnMut() -> bool) {
    let end = Instant::now() + window;
    cluster.poll_until("the next fault", || holds() || Instant::now() >= end);
}

fn start_writer(cluster: &ClusterFixture) -> Writer {
    let mut writer = cluster.throttled_writer(4, WRITER_PAUSE_MILLISECONDS);
    wait_for_writes(cluster, &mut writer, 60);
    writer
}

fn has_writes(writer: &mut Writer, since_micros: u64) -> bool {
    let history = writer.history().unwrap();
    history.successful_probes_since(since_micros) >= 25
}

fn wait_for_writes(cluster: &ClusterFixture, writer: &mut Writer, seconds_max: u64) {
    let since = wall_micros();
    cluster.poll_with_timeout(seconds_max, "writes to be acknowledged", || {
        has_writes(writer, since)
    });
}

fn longest_gap_milliseconds(writer: &mut Writer, since_micros: u64) -> u64 {
    let gap = write_gap(writer.history().unwrap(), since_micros, wall_micros());
    gap.unwrap().milliseconds()
}

/// The status and the Pods can still describe the time before the fault, so this also logs in.
fn wait_until_all_instances_serve(cluster: &ClusterFixture) {
    cluster.wait_until("all instances to serve", |status| {
        if !status.is_ready_and_healthy() {
            return false;
        }
        let pods = test_bed().pods(&cluster.name).unwrap();
        let serves = |pod| {
            pod_is_ready(pod)
                && test_bed()
                    .app_session(&cluster.name, &pod.name_any())
                    .is_ok()
        };
        pods.len() == 3 && pods.iter().all(serves)
    });
}

/// The full load returns before the next fault.
fn wait_for_recovery(cluster: &ClusterFixture, writer: &mut Writer) {
    writer.set_pause(RECOVERY_PAUSE_MILLISECONDS).unwrap();
    wait_until_all_instances_serve(cluster);
    cluster.wait_until("evictions to be allowed", |snapshot| {
        let status = snapshot.resource.status.as_ref();
        status.is_some_and(|status| status.disruption.is_none())
    });
    writer.set_pause(WRITER_PAUSE_MILLISECONDS).unwrap();
    wait_for_writes(cluster, writer, 60);
}

fn assert_primary_has_acknowledged_writes(cluster: &ClusterFixture, writer: &mut Writer) {
    let history = writer.history().unwrap();
    let primary = test_bed().primary_target(&cluster.name, TABLE).unwrap();
    let rows = read_from_namespace(CLIENT_NAMESPACE, &primary).unwrap();
    let lost = DurabilityCheck::compare(history, &rows.ids).lost;
    assert_eq!(lost, BTreeSet::new(), "acknowledged writes were lost");
}

/// The sessions for an INSERT that no replica acknowledges. They are opened before the faults, which
/// must follow each other before the operator reacts.
struct WaitingCommit {
    writer: AdminSession<'static>,
    observer: AdminSession<'static>,
}

impl WaitingCommit {
    fn prepare(cluster: &ClusterFixture, primary: &str) -> Self {
        let session = || test_bed().app_session(&cluster.name, primary).unwrap();
        let (mut writer, observer) = (session(), session());
        writer
            .run("CREATE TABLE orders (id INT PRIMARY KEY)")
            .unwrap();
        for (pod, _) in cluster.pods() {
            let count = "SELECT COUNT(*) FROM orders";
            cluster.wait_for_rows(&cluster.pod_client(&pod), count, "0");
        }
        Self { writer, observer }
    }

    /// Returns once the commit waits. The channel tells whether mysqld confirmed it.
    fn start(self, cluster: &ClusterFixture) -> Receiver<bool> {
        let Self {
            mut writer,
            mut observer,
        } = self;
        let (sender, answer) = mpsc::channel();
        thread::spawn(move || sender.send(writer.run("INSERT INTO orders VALUES (1)").is_ok()));
        let waiting = "SELECT COUNT(*) FROM information_schema.processlist \
                       WHERE state LIKE 'Waiting for semi-sync ACK%'";
        cluster.poll_until("the commit to wait", || {
            observer.query_value(waiting).unwrap() == "1"
        });
        answer
    }
}

/// Kills the primary's container as soon as the commit ends, or after [`SIGNAL_WINDOW`]. If mysqld
/// confirmed the commit, every instance must have its row in the end.
fn kill_and_check_commit(
    cluster: &ClusterFixture,
    primary: &PodProcesses,
    answer: &Receiver<bool>,
    after_kill: impl FnOnce(),
) {
    let early = answer.recv_timeout(SIGNAL_WINDOW);
    // Fails if the container has already exited.
    let _ = primary.signal_agent(Signal::SIGKILL);
    after_kill();
    let is_confirmed = early.or_else(|_| answer.recv()).unwrap();
    wait_until_all_instances_serve(cluster);
    let count = "SELECT COUNT(*) FROM orders";
    let rows = cluster.app_sql(count);
    println!("confirmed: {is_confirmed}; rows: {rows}");
    assert!(!is_confirmed || rows == "1", "the confirmed row was lost");
    for (pod, _) in cluster.pods() {
        cluster.wait_for_rows(&cluster.pod_client(&pod), count, &rows);
    }
}
