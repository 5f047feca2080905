//! Tests that the local cluster's faults work and are reversible, and that teardown leaks nothing.
//! Needs root, and fails if a local cluster is already running.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::cell::Cell;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use testbed::cluster::{
    self, Cluster, ClusterError, ExistingClusterPolicy, HostSnapshot, LinkCut, UpOptions,
};
use testbed::host::Progress;

/// There is one cluster per machine.
static HOST_LOCK: Mutex<()> = Mutex::new(());

/// Exclusive use of the host. Removes the test's cluster when dropped.
struct HostGuard {
    before: HostSnapshot,
    /// Whether there may be a cluster that is ours to remove.
    used: Cell<bool>,
    _turn: MutexGuard<'static, ()>,
}

impl HostGuard {
    fn acquire() -> Self {
        let turn = HOST_LOCK.lock().unwrap_or_else(PoisonError::into_inner);
        let found = cluster::leftovers().unwrap();
        assert!(
            found.is_empty(),
            "a local cluster is up; take it down first (cargo xtask cluster down): {found:#?}"
        );
        // Modules add sysctls, so they are loaded before the snapshot.
        testbed::host::prepare_kernel().unwrap();
        Self {
            before: HostSnapshot::take().unwrap(),
            used: Cell::new(false),
            _turn: turn,
        }
    }

    fn up(&self, nodes: u8) -> Cluster {
        let cluster = cluster::up(&UpOptions {
            nodes,
            mysql: vec![testbed::image::MysqlImage::V9_7],
            existing: ExistingClusterPolicy::Keep,
            progress: Progress::stderr(),
        });
        let others = matches!(
            cluster,
            Err(ClusterError::Busy { .. } | ClusterError::OwnedByOtherCheckout { .. })
        );
        self.used.set(!others);
        cluster.unwrap()
    }

    fn assert_unchanged(&self) {
        let changes = HostSnapshot::take().unwrap().changes_since(&self.before);
        assert!(
            changes.is_empty(),
            "the cluster left something behind: {changes:#?}"
        );
    }
}

impl Drop for HostGuard {
    fn drop(&mut self) {
        // A failed test must not fail those after it; its logs stay.
        if self.used.get()
            && let Err(error) = cluster::down()
        {
            eprintln!("could not take the cluster down: {error}");
        }
    }
}

/// A Pod with Katazuke's security settings: non-root, with a read-only root file system.
fn pod(name: &str, node: &str) -> String {
    format!(
        r"
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: {name}}}
spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 300Mi}}}}}}
---
apiVersion: v1
kind: Service
metadata: {{name: {name}}}
spec: {{selector: {{app: {name}}}, ports: [{{port: 3306}}]}}
---
apiVersion: v1
kind: Pod
metadata: {{name: {name}, labels: {{app: {name}}}}}
spec:
  nodeSelector: {{kubernetes.io/hostname: {node}}}
  terminationGracePeriodSeconds: 0
  securityContext:
    {{runAsUser: 999, runAsGroup: 999, fsGroup: 999, runAsNonRoot: true, seccompProfile: {{type: RuntimeDefault}}}}
  containers:
  - name: mysqld
    image: {image}
    imagePullPolicy: IfNotPresent
    securityContext: {{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {{drop: [ALL]}}}}
    command: [sh, -ec]
    args:
    - |
      test -d /data/mysql || mysqld --no-defaults --initialize-insecure --datadir=/data/mysql
      exec mysqld --no-defaults --datadir=/data/mysql --socket=/tmp/s --pid-file=/tmp/p --mysqlx=OFF \
        --innodb-redo-log-capacity=8M
    readinessProbe: {{tcpSocket: {{port: 3306}}, periodSeconds: 1}}
    volumeMounts: [{{name: data, mountPath: /data}}, {{name: tmp, mountPath: /tmp}}]
  volumes: [{{name: tmp, emptyDir: {{}}}}, {{name: data, persistentVolumeClaim: {{claimName: {name}}}}}]
",
        image = testbed::image::MYSQL
    )
}

fn run_pod(cluster: &Cluster, name: &str, node: &str) {
    let strict = "pod-security.kubernetes.io/enforce=restricted";
    cluster
        .kubectl(["label", "--overwrite", "namespace", "default", strict])
        .unwrap();
    cluster.apply(&pod(name, node)).unwrap();
    cluster
        .kubectl([
            "wait",
            "--for=condition=Ready",
            "--timeout=60s",
            &format!("pod/{name}"),
        ])
        .unwrap();
}

fn exec_in_pod(cluster: &Cluster, pod: &str, script: &str) -> Result<String, ClusterError> {
    // The command waits by itself: kubectl's own time-out does not end an exec.
    cluster.kubectl(["exec", pod, "--", "timeout", "5", "sh", "-ec", script])
}

fn eventually(what: &str, mut is_so: impl FnMut() -> bool) -> Duration {
    let started = Instant::now();
    while !is_so() {
        assert!(
            started.elapsed() < Duration::from_mins(1),
            "waited a minute for {what}"
        );
        std::thread::sleep(Duration::from_millis(200));
    }
    started.elapsed()
}

/// Whether a TCP connection from the client host is accepted: the kernel of a
/// frozen node still does that.
fn accepts_connection(cluster: &Cluster, address: &str, port: u16) -> bool {
    on_client_host(cluster, &format!("exec 3<>/dev/tcp/{address}/{port}"))
}

/// The fastest of five connection attempts, to filter out load spikes.
fn fastest_connection(cluster: &Cluster, address: &str) -> Duration {
    let script = format!(
        "for try in 1 2 3 4 5; do began=$(date +%s%N); exec 3<>/dev/tcp/{address}/3306
         echo $(($(date +%s%N) - began)); done | sort -n | head -n 1"
    );
    let mut command = cluster.on_client_host();
    let nanoseconds = testbed::host::run(command.args(["timeout", "20", "bash", "-c", &script]));
    Duration::from_nanos(nanoseconds.unwrap().trim().parse().unwrap())
}

/// Whether mysqld sends its initial handshake.
fn sends_handshake(cluster: &Cluster, address: &str) -> bool {
    on_client_host(
        cluster,
        &format!("exec 3<>/dev/tcp/{address}/3306; [ $(head -c 1 <&3 | wc -c) = 1 ]"),
    )
}

fn on_client_host(cluster: &Cluster, script: &str) -> bool {
    let mut command = cluster.on_client_host();
    command
        .args(["timeout", "2", "bash", "-c", script])
        .stderr(Stdio::null())
        .stdout(Stdio::null());
    command.status().unwrap().success()
}

/// Kills every cluster process without using the code under test.
fn kill_everything() {
    let killed = signal_cluster_processes();
    assert!(
        killed > 10,
        "expected more than 10 cluster processes, found {killed}"
    );
    eventually("the processes to exit", || signal_cluster_processes() == 0);
}

/// Sends SIGKILL to the processes in the cluster's cgroups, and returns their number.
fn signal_cluster_processes() -> i32 {
    let mut groups: Vec<_> = std::fs::read_dir("/sys/fs/cgroup/freezer")
        .or_else(|_| std::fs::read_dir("/sys/fs/cgroup"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| {
            path.file_name()
                .unwrap()
                .to_string_lossy()
                .starts_with("kz-")
        })
        .collect();
    let mut killed = 0;
    while let Some(group) = groups.pop() {
        for pid in std::fs::read_to_string(group.join("cgroup.procs"))
            .unwrap_or_default()
            .lines()
        {
            killed += i32::from(kill(Pid::from_raw(pid.parse().unwrap()), Signal::SIGKILL).is_ok());
        }
        let below = std::fs::read_dir(&group)
            .into_iter()
            .flatten()
            .map(|entry| entry.unwrap().path());
        groups.extend(below.filter(|path| path.is_dir()));
    }
    killed
}

#[test]
fn nothing_is_left_after_everything_was_killed() {
    let machine = HostGuard::acquire();
    let cluster = machine.up(3);
    run_pod(&cluster, "db", "kz-2");
    assert!(
        !cluster::leftovers().unwrap().is_empty(),
        "leftovers() must report a running cluster"
    );
    kill_everything();
    cluster::down().unwrap();
    machine.assert_unchanged();
}

#[test]
fn the_cluster_of_another_checkout_is_replaced_only_when_nothing_runs() {
    let machine = HostGuard::acquire();
    machine.used.set(true);
    let other = tempfile::tempdir().unwrap();
    let mut up = Command::new(env!("CARGO_BIN_EXE_xtask"));
    up.args(["cluster", "up", "--nodes", "1"]);
    testbed::host::run(up.env("KATAZUKE_LOCAL_CLUSTER", other.path())).unwrap();
    let assert_refused = || match cluster::down() {
        Err(ClusterError::OwnedByOtherCheckout { folder }) => assert_eq!(folder, other.path()),
        result => panic!("another checkout's cluster was not protected: {result:?}"),
    };
    assert_refused();

    kill_everything();
    // A command that has not started its first process yet holds only the lock.
    let lock = std::fs::File::open(other.path().join("lock")).unwrap();
    lock.lock().unwrap();
    assert_refused();
    lock.unlock().unwrap();

    machine.up(1);
    cluster::down().unwrap();
    machine.assert_unchanged();
}

#[test]
fn nothing_is_left_after_up_was_killed_in_the_middle() {
    let machine = HostGuard::acquire();
    let mut killed_in_the_middle = 0;
    for milliseconds in [50, 100, 150, 250, 400, 600, 2000] {
        machine.used.set(true);
        let mut up = Command::new(env!("CARGO_BIN_EXE_xtask"))
            .args(["cluster", "up"])
            .spawn()
            .unwrap();
        std::thread::sleep(Duration::from_millis(milliseconds));
        up.kill().unwrap();
        up.wait().unwrap();
        killed_in_the_middle += i32::from(!cluster::leftovers().unwrap().is_empty());
        cluster::down().unwrap();
        machine.assert_unchanged();
    }
    assert!(
        killed_in_the_middle > 0,
        "no kill interrupted the cluster startup"
    );
}

#[test]
fn faults_take_effect_and_are_reversible() {
    let machine = HostGuard::acquire();
    let cluster = machine.up(3);
    run_pod(&cluster, "db", "kz-2");
    a_second_up_keeps_the_cluster(&machine, &cluster);
    check_link_cut(&cluster);
    check_freeze_and_thaw(&cluster);
    check_freeze_during_forks(&cluster);
    check_latency(&cluster);
    check_api_server_restart_and_audit_log(&cluster);
    check_etcd_restart(&cluster);
    check_volume_expansion(&cluster);
    check_power_loss(&cluster);
    a_crash_closes_no_connection(&cluster);
    check_partition(&cluster);
    cluster::down().unwrap();
    machine.assert_unchanged();
}

fn a_second_up_keeps_the_cluster(machine: &HostGuard, cluster: &Cluster) {
    let uid = [
        "get",
        "namespace",
        "default",
        "--output=jsonpath={.metadata.uid}",
    ];
    let before = cluster.kubectl(uid).unwrap();
    assert_eq!(machine.up(3).kubectl(uid).unwrap(), before);
}

fn address_of(cluster: &Cluster, kind: &str, path: &str) -> String {
    cluster
        .kubectl(["get", kind, "db", &format!("--output=jsonpath={{{path}}}")])
        .unwrap()
}

fn check_link_cut(cluster: &Cluster) {
    let pod = address_of(cluster, "pod", ".status.podIP");
    let service = address_of(cluster, "service", ".spec.clusterIP");
    eventually("the Service to be reachable", || {
        sends_handshake(cluster, &service)
    });
    assert!(sends_handshake(cluster, &pod));
    let cut = LinkCut {
        from: "10.10.0.9".parse().unwrap(),
        to: pod.parse().unwrap(),
    };
    cluster.cut_link(cut).unwrap();
    assert!(
        !sends_handshake(cluster, &service),
        "a cut link must cut the Service as well"
    );
    cluster.restore_link(cut).unwrap();
    cluster.restore_link(cut).unwrap();
    assert!(sends_handshake(cluster, &service));
}

fn check_freeze_and_thaw(cluster: &Cluster) {
    let node = cluster.node("kz-2").unwrap();
    let pod = address_of(cluster, "pod", ".status.podIP");
    node.freeze().unwrap();
    assert!(
        accepts_connection(cluster, &pod, 3306),
        "the kernel must still accept connections"
    );
    assert!(
        !sends_handshake(cluster, &pod),
        "a frozen mysqld must not respond"
    );
    node.thaw().unwrap();
    assert!(sends_handshake(cluster, &pod));
}

/// On cgroup v1, about one in 15 of these freezes hangs at the first attempt.
fn check_freeze_during_forks(cluster: &Cluster) {
    let node = cluster.node("kz-2").unwrap();
    let forks = "touch /tmp/fork; for i in 1 2 3 4; do \
        timeout 60 sh -c 'while test -e /tmp/fork; do /bin/true; done' >/dev/null 2>&1 & done";
    exec_in_pod(cluster, "db", forks).unwrap();
    for _ in 0..100 {
        node.freeze().unwrap();
        node.thaw().unwrap();
        std::thread::sleep(Duration::from_millis(5));
    }
    exec_in_pod(cluster, "db", "rm /tmp/fork").unwrap();
}

/// Only the direction toward the Pod is delayed.
fn check_latency(cluster: &Cluster) {
    let node = cluster.node("kz-2").unwrap();
    let pod = address_of(cluster, "pod", ".status.podIP");
    let is_slow = || fastest_connection(cluster, &pod) >= Duration::from_millis(100);
    node.add_latency().unwrap();
    eventually("the node to be slow", is_slow);
    node.remove_latency().unwrap();
    node.remove_latency().unwrap();
    eventually("the node to be fast", || !is_slow());
}

fn check_etcd_restart(cluster: &Cluster) {
    let get = ["get", "node", "kz-1", "--request-timeout=2s"];
    cluster.etcd_kill().unwrap();
    cluster.kubectl(get).unwrap_err();
    cluster.etcd_start().unwrap();
    cluster.kubectl(get).unwrap();
}

fn check_api_server_restart_and_audit_log(cluster: &Cluster) {
    cluster.api_server_kill().unwrap();
    cluster
        .kubectl(["get", "nodes", "--request-timeout=2s"])
        .unwrap_err();
    cluster.api_server_start().unwrap();
    let log = cluster.audit_log();
    let position = log.position().unwrap();
    cluster.kubectl(["label", "pod", "db", "seen=yes"]).unwrap();
    let ours = |event: &cluster::AuditEvent| event.is_write() && event.user.username == "admin";
    eventually("the write to be logged", || {
        log.events_since(position).unwrap().iter().any(ours)
    });
    assert!(
        cluster
            .node_statuses()
            .unwrap()
            .iter()
            .all(|(_, ready)| ready == "True")
    );
}

fn check_volume_expansion(cluster: &Cluster) {
    let size = || {
        exec_in_pod(
            cluster,
            "db",
            "df --output=size --block-size=1M /data | tail -1",
        )
        .unwrap()
    };
    let before: u32 = size().trim().parse().unwrap();
    cluster
        .kubectl([
            "patch",
            "pvc",
            "db",
            "--patch",
            r#"{"spec": {"resources": {"requests": {"storage": "600Mi"}}}}"#,
        ])
        .unwrap();
    eventually("the volume to grow", || {
        size().trim().parse::<u32>().unwrap() > before + 200
    });
}

fn check_power_loss(cluster: &Cluster) {
    exec_in_pod(
        cluster,
        "db",
        "echo kept > /data/synced; sync /data/synced; echo lost > /data/unsynced",
    )
    .unwrap();
    let node = cluster.node("kz-2").unwrap();
    node.power_loss().unwrap();
    assert!(!node.is_running());
    node.start().unwrap();
    // The kubelet of a node that was gone for a moment still reports the old
    // Pod for some seconds; the files tell.
    eventually("the Pod to run again", || {
        exec_in_pod(cluster, "db", "ls /data")
            .is_ok_and(|files| files.contains("\nsynced\n") && !files.contains("unsynced"))
    });
    assert_eq!(
        exec_in_pod(cluster, "db", "cat /data/synced").unwrap(),
        "kept\n"
    );
    eventually("mysqld to recover", || {
        sends_handshake(cluster, &address_of(cluster, "pod", ".status.podIP"))
    });
}

fn a_crash_closes_no_connection(cluster: &Cluster) {
    let node = cluster.node("kz-1").unwrap();
    let script = format!(
        "exec 3<>/dev/tcp/{}/10250; echo open; timeout 3 cat <&3 >/dev/null",
        node.address()
    );
    let mut command = cluster.on_client_host();
    let mut connection = command
        .args(["bash", "-c", &script])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut open = [0; 5];
    std::io::Read::read_exact(connection.stdout.as_mut().unwrap(), &mut open).unwrap();
    node.crash().unwrap();
    let status = connection.wait().unwrap();
    assert_eq!(
        status.code(),
        Some(124),
        "the dead node closed its connection"
    );
    node.start().unwrap();
    node.wait_ready().unwrap();
}

fn check_partition(cluster: &Cluster) {
    let node = cluster.node("kz-3").unwrap();
    node.partition().unwrap();
    assert!(!accepts_connection(
        cluster,
        &node.address().to_string(),
        10250
    ));
    node.wait_unreachable().unwrap();
    assert!(Path::new(&node.pod_logs()).exists());
    node.heal().unwrap();
    node.wait_ready().unwrap();
}
