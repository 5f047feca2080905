//! Game day fault injection in the agent, and its authorization.

use std::{fs, path::PathBuf, sync::Arc, time::Instant};

use crate::tier::{CLUSTER_UID, Cluster, PATIENCE, instance::Instance};
use mysql_async::prelude::Queryable;
use rustls::ClientConfig;
use tokio::time::timeout;
use wire::{
    Act, Fault, FaultReply, FaultRequest, Faults, Injection, Mysqld, Outcome, PATH_FAULTS, Refusal,
    layout,
};

/// The file that arms an instance.
fn armed(cluster: &Cluster, ordinal: usize) -> PathBuf {
    cluster.instances[ordinal]
        .path("tls")
        .join(layout::TLS_GAMEDAY)
}

/// Whoever runs game days, and its certificate.
fn breaker(cluster: &Cluster) -> (Arc<ClientConfig>, String) {
    cluster
        .authority()
        .client_shown(layout::GAMEDAY_COMMON_NAME)
}

async fn ask(
    cluster: &Cluster,
    client: &Arc<ClientConfig>,
    request: &FaultRequest,
) -> Result<FaultReply, String> {
    ask_of(&cluster.instances[0], client, request).await
}

async fn ask_of(
    instance: &Instance,
    client: &Arc<ClientConfig>,
    request: &FaultRequest,
) -> Result<FaultReply, String> {
    let body = serde_json::to_vec(request).unwrap();
    let (status, body) = instance.post(client, PATH_FAULTS, body).await?;
    assert_eq!(status, 200);
    Ok(serde_json::from_slice(&body).unwrap())
}

async fn until(
    cluster: &Cluster,
    client: &Arc<ClientConfig>,
    wanted: impl Fn(&Faults) -> bool,
) -> Faults {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let faults = ask(cluster, client, &FaultRequest::Look)
            .await
            .unwrap()
            .faults;
        if wanted(&faults) {
            return faults;
        }
        assert!(Instant::now() < deadline, "{faults:?}");
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
}

fn inject(id: &str, server: &str, fault: Fault) -> FaultRequest {
    FaultRequest::Inject(Injection {
        id: id.to_owned(),
        cluster_uid: CLUSTER_UID.to_owned(),
        server: server.to_owned(),
        fault,
    })
}

/// One open instance, armed.
async fn armed_cluster() -> (Cluster, Arc<ClientConfig>, String) {
    armed_cluster_of(1).await
}

/// The first of them is armed, and the primary.
async fn armed_cluster_of(count: usize) -> (Cluster, Arc<ClientConfig>, String) {
    let cluster = Cluster::open(count).await;
    let (client, certificate) = breaker(&cluster);
    fs::write(armed(&cluster, 0), certificate).unwrap();
    let faults = ask(&cluster, &client, &FaultRequest::Look)
        .await
        .unwrap()
        .faults;
    let server = faults.server.clone().unwrap();
    assert!(faults.active.is_empty() && faults.over.is_empty());
    (cluster, client, server)
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_may_break_anything_without_the_certificate_that_lies_beside_the_agent_s() {
    let cluster = Cluster::of(1).await;
    let (client, certificate) = breaker(&cluster);
    let look = FaultRequest::Look;
    assert!(ask(&cluster, &client, &look).await.is_err(), "not armed");
    fs::write(armed(&cluster, 0), certificate).unwrap();
    ask(&cluster, &client, &look).await.unwrap();
    let (other, _) = breaker(&cluster);
    assert!(
        ask(&cluster, &other, &look).await.is_err(),
        "another one of that name"
    );
    // The operator breaks nothing, and whoever breaks things gives no orders.
    let operator = cluster.authority().client(layout::OPERATOR_COMMON_NAME);
    let body = serde_json::to_vec(&look).unwrap();
    let instance = &cluster.instances[0];
    assert_eq!(
        instance
            .post(&operator, PATH_FAULTS, body.clone())
            .await
            .unwrap()
            .0,
        404
    );
    assert_eq!(
        instance
            .post(&client, wire::PATH_ORDER, body)
            .await
            .unwrap()
            .0,
        404
    );
    fs::remove_file(armed(&cluster, 0)).unwrap();
    assert!(ask(&cluster, &client, &look).await.is_err(), "disarmed");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_mysqld_that_is_meant_is_killed_and_no_other() {
    let (cluster, client, server) = armed_cluster().await;
    let kill = inject("run/kill/shop-0", &server, Fault::Kill);
    let reply = ask(&cluster, &client, &kill).await.unwrap();
    assert_eq!(reply.outcome, Outcome::Done);
    assert_eq!(reply.faults.server, None);
    assert_eq!(reply.faults.over, ["run/kill/shop-0"]);
    let gated = |state: &wire::AgentState| matches!(state.mysqld, Mysqld::Gated { .. });
    cluster.until(0, "the end of its mysqld", gated).await;
    cluster.boot(0).await;
    // Once more, as after a crash of whoever asked.
    let reply = ask(&cluster, &client, &kill).await.unwrap();
    let Outcome::Refused { refusal, message } = reply.outcome else {
        panic!("{reply:?}")
    };
    assert_eq!(refusal, Refusal::NotMe, "{message}");
    assert!(reply.faults.server.is_some_and(|other| other != server));
    cluster.server(0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_frozen_mysqld_goes_on_by_itself_or_when_somebody_says_so() {
    let (cluster, client, server) = armed_cluster().await;
    let mut writer = cluster.instances[0].client().await.unwrap();
    let long = inject("run/long/shop-0", &server, Fault::Freeze { seconds: 1800 });
    for _ in 0..2 {
        let reply = ask(&cluster, &client, &long).await.unwrap();
        assert_eq!(reply.outcome, Outcome::Done);
        assert_eq!(reply.faults.active.len(), 1);
    }
    until_stopped(&cluster).await;
    // One at a time, whatever it is.
    let short = inject("run/short/shop-0", &server, Fault::Freeze { seconds: 2 });
    let reply = ask(&cluster, &client, &short).await.unwrap();
    assert!(
        matches!(reply.outcome, Outcome::Refused { .. }),
        "{reply:?}"
    );
    let undone = ask(&cluster, &client, &FaultRequest::Undo).await.unwrap();
    assert!(undone.faults.active.is_empty());
    writer.query_drop("DO 1").await.unwrap();
    let begun = Instant::now();
    let reply = ask(&cluster, &client, &short).await.unwrap();
    assert_eq!(reply.outcome, Outcome::Done);
    until_stopped(&cluster).await;
    writer.query_drop("DO 1").await.unwrap();
    assert!(begun.elapsed().as_secs() >= 2, "{:?}", begun.elapsed());
    let faults = until(&cluster, &client, |faults| faults.active.is_empty()).await;
    assert_eq!(faults.over, ["run/long/shop-0", "run/short/shop-0"]);
    let ages = inject("run/ages/shop-0", &server, Fault::Freeze { seconds: 1801 });
    let reply = ask(&cluster, &client, &ages).await.unwrap();
    assert!(
        matches!(reply.outcome, Outcome::Refused { .. }),
        "{reply:?}"
    );
}

/// As the kernel has it: each thread stops when it next could run.
fn is_stopped(cluster: &Cluster) -> bool {
    let pid = cluster.instances[0].mysqld_pid();
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
    stat.rsplit(") ").next().unwrap().starts_with('T')
}

async fn until_stopped(cluster: &Cluster) {
    let deadline = Instant::now() + PATIENCE;
    while !is_stopped(cluster) {
        assert!(Instant::now() < deadline, "it runs on");
        tokio::time::sleep(std::time::Duration::from_millis(10)).await;
    }
}

/// For longer than it would take whoever comes late to stop it once more.
async fn stays_awake(cluster: &Cluster) {
    for _look in 0..100 {
        assert!(!is_stopped(cluster), "stopped after it was over");
        tokio::time::sleep(std::time::Duration::from_millis(10)).await;
    }
}

/// The tests' folder is one file system, as a node's own disk is.
#[tokio::test(flavor = "multi_thread")]
async fn a_volume_on_the_node_s_own_disk_is_not_filled() {
    let (cluster, client, server) = armed_cluster().await;
    let message = is_not_filled(&cluster, &client, &server, [100, u64::MAX]).await;
    assert!(message.contains("node's own disk"), "{message}");
}

/// Neither broken nor done: whoever asked must not take it for a fault that bit.
async fn is_not_filled(
    cluster: &Cluster,
    client: &Arc<ClientConfig>,
    server: &str,
    [percent, volume_bytes]: [u64; 2],
) -> String {
    let fault = Fault::Fill {
        seconds: 60,
        percent: percent.try_into().unwrap(),
        volume_bytes,
    };
    let fill = inject("run/fill/shop-0", server, fault);
    let reply = ask(cluster, client, &fill).await.unwrap();
    let Outcome::Refused { message, .. } = reply.outcome else {
        panic!("{reply:?}")
    };
    assert!(reply.faults.active.is_empty() && reply.faults.over.is_empty());
    let ballast = cluster.instances[0].path("volume/katazuke/ballast");
    assert!(!ballast.exists());
    message
}

/// Another file system as the node's, and only a little is taken of the volume's. It is
/// given back by whoever asked, by its timer, when consent is taken back, when the agent
/// ends, and when it starts.
#[tokio::test(flavor = "multi_thread")]
async fn a_full_volume_is_emptied_whoever_is_left_to_do_it() {
    let (mut cluster, client, server) = armed_cluster().await;
    let node = tempfile::tempdir_in("/dev/shm").unwrap();
    let tmp = cluster.instances[0].path("tmp");
    fs::rename(&tmp, tmp.with_extension("before")).unwrap();
    std::os::unix::fs::symlink(node.path(), &tmp).unwrap();
    let ballast = cluster.instances[0].path("volume/katazuke/ballast");
    let disk = cluster.state(0).await.disk;
    let volume_bytes = disk.total_bytes;
    let free = 100 * disk.free_bytes / volume_bytes;
    let percent = u8::try_from(100 - free + 1).unwrap();
    let shared = is_not_filled(&cluster, &client, &server, [100, volume_bytes / 3]).await;
    assert!(
        shared.contains("may be shared with other workloads"),
        "{shared}"
    );
    let full_already = is_not_filled(&cluster, &client, &server, [1, volume_bytes]).await;
    assert!(
        full_already.contains("already more than 1% full"),
        "{full_already}"
    );
    let fault = |seconds| Fault::Fill {
        seconds,
        percent,
        volume_bytes,
    };
    let fill = |id: &str, seconds| inject(id, &server, fault(seconds));
    let full = |reply: FaultReply| {
        assert_eq!(reply.outcome, Outcome::Done);
        assert_eq!(reply.faults.active.len(), 1);
        assert!(ballast.exists());
    };
    full(
        ask(&cluster, &client, &fill("by-hand", 1800))
            .await
            .unwrap(),
    );
    let undone = ask(&cluster, &client, &FaultRequest::Undo).await.unwrap();
    assert!(undone.faults.active.is_empty() && !ballast.exists());
    full(ask(&cluster, &client, &fill("by-timer", 1)).await.unwrap());
    until(&cluster, &client, |faults| faults.active.is_empty()).await;
    assert!(!ballast.exists());
    let long = ask(&cluster, &client, &fill("by-consent", 1800)).await;
    full(long.unwrap());
    let consent = armed(&cluster, 0);
    let certificate = fs::read(&consent).unwrap();
    fs::remove_file(&consent).unwrap();
    let deadline = Instant::now() + PATIENCE;
    while ballast.exists() {
        assert!(Instant::now() < deadline, "it outlives the consent");
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
    fs::write(&consent, certificate).unwrap();
    until(&cluster, &client, |faults| faults.active.is_empty()).await;
    full(
        ask(&cluster, &client, &fill("by-start", 1800))
            .await
            .unwrap(),
    );
    cluster.instances[0].kill_agent();
    cluster.instances[0].signal_mysqld(nix::sys::signal::Signal::SIGKILL);
    cluster.instances[0].start();
    let owned = |state: &wire::AgentState| state.volume != wire::Volume::Locked;
    cluster.until(0, "its volume", owned).await;
    assert!(!ballast.exists());
    cluster.boot(0).await;
    let faults = ask(&cluster, &client, &FaultRequest::Look).await.unwrap();
    let server = faults.faults.server.unwrap();
    let last = inject("by-end", &server, fault(1800));
    let last = ask(&cluster, &client, &last).await;
    full(last.unwrap());
    let instance = &mut cluster.instances[0];
    instance.signal_agent(nix::sys::signal::Signal::SIGTERM);
    instance.agent_exits().await;
    assert!(!ballast.exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mysqld_that_somebody_stops_shuts_down_in_order() {
    let (cluster, client, server) = armed_cluster_of(2).await;
    assert!(cluster.state(0).await.not_strict.is_empty());
    let stop = inject("run/stop/shop-0", &server, Fault::Stop);
    let reply = ask(&cluster, &client, &stop).await.unwrap();
    assert_eq!(reply.outcome, Outcome::Done);
    let state = cluster
        .until(0, "the end of its mysqld", |state| {
            matches!(state.mysqld, Mysqld::Gated { .. })
        })
        .await;
    let Mysqld::Gated { last_exit } = state.mysqld else {
        unreachable!("just seen")
    };
    assert_eq!(last_exit.unwrap().code, Some(0));
    assert!(
        !state.not_strict.is_empty(),
        "it may have answered OK to waiters"
    );
    cluster.boot(0).await;
    let faults = ask(&cluster, &client, &FaultRequest::Look).await.unwrap();
    assert_eq!(faults.faults.over, ["run/stop/shop-0"]);
    assert!(faults.faults.server.is_some_and(|other| other != server));
}

/// It answers all the same, between one stop and the next.
#[tokio::test(flavor = "multi_thread")]
async fn a_slow_mysqld_is_stopped_and_woken_again_and_again_until_its_time_is_over() {
    let (cluster, client, server) = armed_cluster().await;
    let mut writer = cluster.instances[0].client().await.unwrap();
    let slow = |id, seconds| inject(id, &server, Fault::Slow { seconds });
    let reply = ask(&cluster, &client, &slow("by-hand", 1800))
        .await
        .unwrap();
    assert_eq!(reply.outcome, Outcome::Done);
    for _ in 0..3 {
        until_stopped(&cluster).await;
        writer.query_drop("DO 1").await.unwrap();
    }
    let undone = ask(&cluster, &client, &FaultRequest::Undo).await.unwrap();
    assert!(undone.faults.active.is_empty());
    stays_awake(&cluster).await;
    ask(&cluster, &client, &slow("by-timer", 1)).await.unwrap();
    until(&cluster, &client, |faults| faults.active.is_empty()).await;
    stays_awake(&cluster).await;
    writer.query_drop("DO 1").await.unwrap();
}

/// Neither an operator nor an instance, and nobody who was there before.
#[tokio::test(flavor = "multi_thread")]
async fn a_silent_agent_answers_nobody_but_whoever_silenced_it() {
    let (mut cluster, client, server) = armed_cluster().await;
    let mut watch = cluster.instances[0].watch().await.unwrap();
    watch.next().await.unwrap();
    let organisation = Some(layout::INSTANCE_ORGANISATION);
    let peer = cluster.authority().client_of("shop-1", organisation);
    let question = Vec::from("{}");
    let instance = &cluster.instances[0];
    let answer = instance
        .post(&peer, wire::PATH_PEER, question.clone())
        .await;
    assert_eq!(answer.unwrap().0, 409, "heard, and not understood");
    let silence = |id, seconds| inject(id, &server, Fault::Silence { seconds });
    let reply = ask(&cluster, &client, &silence("by-hand", 1800)).await;
    assert_eq!(reply.unwrap().outcome, Outcome::Done);
    let ends = async { while watch.next().await.is_ok() {} };
    timeout(PATIENCE, ends).await.expect("the stream ends");
    instance.frame().await.unwrap_err();
    let answer = instance.post(&peer, wire::PATH_PEER, question).await;
    answer.unwrap_err();
    instance
        .client()
        .await
        .unwrap()
        .query_drop("DO 1")
        .await
        .unwrap();
    ask(&cluster, &client, &FaultRequest::Undo).await.unwrap();
    instance.frame().await.unwrap();
    ask(&cluster, &client, &silence("by-timer", 1))
        .await
        .unwrap();
    cluster.until(0, "an answer", |_| true).await;
    ask(&cluster, &client, &silence("by-start", 1800))
        .await
        .unwrap();
    cluster.instances[0].kill_agent();
    cluster.instances[0].signal_mysqld(nix::sys::signal::Signal::SIGKILL);
    cluster.instances[0].start();
    cluster.until(0, "an answer", |_| true).await;
}

/// No OK without the replica, and one as soon as it is back.
#[tokio::test(flavor = "multi_thread")]
async fn a_cut_link_holds_commits_back_until_it_is_mended() {
    let (cluster, client, server) = armed_cluster_of(2).await;
    let mut writer = cluster.instances[0].client().await.unwrap();
    let create = "CREATE TABLE w (id BIGINT PRIMARY KEY AUTO_INCREMENT)";
    writer.query_drop(create).await.unwrap();
    let cut = |id, seconds| inject(id, &server, Fault::Cut { seconds });
    let reply = ask(&cluster, &client, &cut("by-hand", 1800)).await.unwrap();
    assert_eq!(reply.outcome, Outcome::Done);
    let commit = tokio::spawn(async move {
        let insert = "INSERT INTO w VALUES ()";
        writer.query_drop(insert).await.unwrap();
        writer
    });
    let waits = |server: &wire::Server| server.semi_sync.waiting > 0;
    cluster.until_server(0, "a commit that waits", waits).await;
    let undone = ask(&cluster, &client, &FaultRequest::Undo).await.unwrap();
    assert_eq!(undone.outcome, Outcome::Done);
    let mut writer = timeout(PATIENCE, commit).await.unwrap().unwrap();
    ask(&cluster, &client, &cut("by-timer", 1)).await.unwrap();
    let insert = writer.query_drop("INSERT INTO w VALUES ()");
    timeout(PATIENCE, insert).await.unwrap().unwrap();
    let faults = until(&cluster, &client, |faults| faults.active.is_empty()).await;
    assert_eq!(faults.over, ["by-hand", "by-timer"]);
}

/// On a replica, where super_read_only is one of them.
#[tokio::test(flavor = "multi_thread")]
async fn changed_settings_are_told_and_the_change_is_over_when_somebody_puts_them_back() {
    let cluster = Cluster::open(2).await;
    cluster.done(1, Act::ServeReads).await;
    let replica = &cluster.instances[1];
    let (client, certificate) = breaker(&cluster);
    fs::write(armed(&cluster, 1), certificate).unwrap();
    let look = async || {
        let reply = ask_of(replica, &client, &FaultRequest::Look).await;
        reply.unwrap().faults
    };
    let server = look().await.server.unwrap();
    let change = async |id, seconds| {
        let fault = inject(id, &server, Fault::Change { seconds });
        let reply = ask_of(replica, &client, &fault).await.unwrap();
        assert_eq!(reply.outcome, Outcome::Done);
    };
    let as_forced = |server: &wire::Server| server.read_only && server.drift.is_empty();
    change("by-hand", 1800).await;
    let told = |server: &wire::Server| !server.read_only && !server.drift.is_empty();
    cluster.until_server(1, "the change", told).await;
    // Whoever writes by mistake is refused still.
    let mut mistaken = replica.client().await.unwrap();
    mistaken
        .query_drop("CREATE TABLE x (id INT)")
        .await
        .unwrap_err();
    let settings = vec!["relay_log_purge".to_owned()];
    cluster.done(1, Act::PutBack { settings }).await;
    assert_eq!(look().await.active.len(), 1, "half of it");
    let freeze = Act::Freeze {
        id: "closed-again".to_owned(),
        wait_milliseconds: 1000,
    };
    cluster.done(1, freeze).await;
    let deadline = Instant::now() + PATIENCE;
    while !look().await.active.is_empty() {
        assert!(Instant::now() < deadline, "nobody takes note");
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
    cluster.until_server(1, "its settings", as_forced).await;
    change("by-timer", 1).await;
    cluster.until_server(1, "its settings", as_forced).await;
    while look().await.over.len() < 2 {
        assert!(Instant::now() < deadline, "it is not over");
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
    assert_eq!(look().await.neglected, ["by-timer"]);
}
