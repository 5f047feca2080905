//! A former primary rolls back unacknowledged transactions by truncating its binlog, and rejoins
//! without a clone.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Output},
    time::{Instant, SystemTime, UNIX_EPOCH},
};

use crate::tier::{Cluster, stuck::Stuck, uuid_of, writers::rows};
use gtid::GtidSet;
use mysql_async::{Conn, prelude::Queryable};
use nix::sys::signal::Signal;
use wire::{
    Act, AgentState, ArchiveListing, ArchiveReason, Mysqld, OnDisk, Outcome, Refusal, Undo,
    Undoing, Volume, archive_exit,
};

fn on_disk(state: &AgentState) -> OnDisk {
    let Volume::Data { on_disk } = &state.volume else {
        panic!("{:?}", state.volume)
    };
    on_disk.clone()
}

fn refused(outcome: &Outcome) -> &str {
    let Outcome::Refused {
        refusal: Refusal::WrongState,
        message,
    } = outcome
    else {
        panic!("not refused: {outcome:?}")
    };
    message
}

/// What mysqlbinlog reads out of an archive.
fn mysqlbinlog(file: &Path) -> String {
    let root = PathBuf::from(std::env::var("KATAZUKE_MYSQL_ROOT").unwrap());
    let output = Command::new(root.join("lib64/ld-linux-x86-64.so.2"))
        .arg("--library-path")
        .arg(format!(
            "{0}/usr/lib/x86_64-linux-gnu:{0}/usr/lib/mysql/private",
            root.display()
        ))
        .arg(root.join("usr/bin/mysqlbinlog"))
        .args([
            "--base64-output=decode-rows",
            "-vv",
            "--verify-binlog-checksum",
        ])
        .arg(file)
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn archived(cluster: &Cluster, state: &AgentState) -> (GtidSet, Vec<PathBuf>) {
    let [archive] = state.archives.as_slice() else {
        panic!("{:?}", state.archives)
    };
    let directory = cluster.instances[0]
        .path("volume/katazuke/archive")
        .join(&archive.name);
    let files = fs::read_dir(directory).unwrap();
    let mut files: Vec<PathBuf> = files.map(|entry| entry.unwrap().path()).collect();
    files.retain(|path| {
        path.extension()
            .is_some_and(|extension| extension != "json")
    });
    (archive.gtids.clone(), files)
}

async fn checksum(client: &mut Conn) -> Option<(String, Option<u64>)> {
    client.query_first("CHECKSUM TABLE w").await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_killed_primary_with_a_hundred_waiters_returns_with_its_data_as_another_server() {
    let stuck = Stuck::primary(120).await;
    let cluster = &stuck.cluster;
    let tail = stuck.tail.clone();
    assert!(tail.count() >= 100, "{tail}");
    let old = stuck.deposed;
    let before = cluster.state(0).await;
    let begun = Instant::now();
    let reply = stuck.trim().await;
    assert_eq!(reply.outcome, Outcome::Started);
    let again = stuck.trim().await;
    assert_eq!(again.outcome, Outcome::Started, "while it boots");
    let state = stuck.runs().await;
    eprintln!(
        "{} transactions trimmed and booted in {:?}",
        tail.count(),
        begun.elapsed()
    );
    cluster.attach(0, 1).await;
    let server = cluster.server(0).await;
    assert_ne!(
        server.uuid, old,
        "its next GTIDs are another server's (fact 21)"
    );
    assert_ne!(state.incarnation, before.incarnation);
    assert!(server.executed.intersect(&tail).is_empty());
    assert_eq!(on_disk(&state).undo, None);

    // What the new primary writes reaches it, and the two are equal.
    let mut client = cluster.instances[1].client().await.unwrap();
    client
        .query_drop("INSERT INTO w VALUES (1000000)")
        .await
        .unwrap();
    let written = cluster.asked(1).await.executed;
    cluster
        .until_server(0, "what the new primary wrote", |server| {
            server.executed.contains(&written)
        })
        .await;
    cluster.done(0, Act::ServeReads).await;
    let mut replica = cluster.instances[0].client().await.unwrap();
    assert_eq!(rows(&mut replica).await, rows(&mut client).await);
    assert_eq!(checksum(&mut replica).await, checksum(&mut client).await);

    // The archive holds every transaction that is gone, row and GTID.
    let (gtids, files) = archived(cluster, &cluster.state(0).await);
    assert_eq!(gtids, tail);
    let text = mysqlbinlog(&files[0]);
    for (uuid, _, numbers) in tail.intervals() {
        for number in numbers.first()..=numbers.last() {
            let statement = format!("GTID_NEXT= '{uuid}:{number}'");
            assert!(
                text.contains(&statement),
                "{statement} is not in the archive"
            );
        }
    }
    let inserted = text.matches("### INSERT INTO `shop`.`w`").count();
    assert_eq!(inserted as u128, tail.count());
    a_person_reads_it(&stuck, &files[0]).await;
    it_goes_when_it_is_old_enough(&stuck).await;
}

/// The command that `kubectl exec` runs in the Pod.
fn command(cluster: &Cluster, asked: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_katazuke-agent"))
        .arg("archive")
        .args(asked)
        .arg("--agent-dir")
        .arg(cluster.instances[0].path("volume/katazuke"))
        .env("PATH", "")
        .output()
        .unwrap()
}

async fn a_person_reads_it(stuck: &Stuck, file: &Path) {
    let cluster = &stuck.cluster;
    let state = cluster.state(0).await;
    let archive = &state.archives[0];
    assert_eq!(archive.kept, stuck.kept);
    assert_eq!(archive.reason, ArchiveReason::Trim);
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let age = now.as_secs() - archive.at_seconds.unwrap();
    assert!(age < 600, "archived {age} s ago");

    let listed = command(cluster, &["list"]);
    let listed: Vec<ArchiveListing> = serde_json::from_slice(&listed.stdout).unwrap();
    let name = file.file_name().unwrap().to_string_lossy().into_owned();
    let wanted = ArchiveListing {
        archive: archive.clone(),
        files: vec![name],
    };
    assert_eq!(listed, [wanted]);
    let raw = command(cluster, &["raw", &archive.name]);
    assert_eq!(raw.stdout, fs::read(file).unwrap());
    let code = |asked: &[&str]| command(cluster, asked).status.code();
    let exit = |code: u8| Some(i32::from(code));
    assert_eq!(
        code(&["show", &archive.name]),
        exit(archive_exit::NO_MYSQLBINLOG)
    );
    assert_eq!(code(&["raw", "../record"]), exit(archive_exit::NOT_THERE));
    let other = format!("{}:1", stuck.deposed);
    let drop = ["drop", &archive.name, "--gtids", &other];
    assert_eq!(code(&drop), exit(archive_exit::FAILED), "another set");
}

async fn it_goes_when_it_is_old_enough(stuck: &Stuck) {
    let cluster = &stuck.cluster;
    let archive = cluster.state(0).await.archives[0].clone();
    let drop = |name: &str, gtids: &GtidSet, older_than_seconds| Act::DropArchive {
        name: name.to_owned(),
        gtids: gtids.clone(),
        older_than_seconds,
    };
    for (act, why) in [
        (
            drop(&archive.name, &archive.gtids, 86_400),
            "old according to the agent's clock",
        ),
        (drop(&archive.name, &stuck.kept, 0), "holds"),
    ] {
        let reply = cluster.order(0, act).await;
        assert!(refused(&reply.outcome).contains(why), "{:?}", reply.outcome);
        assert_eq!(reply.state.archives.len(), 1);
    }
    let act = drop(&archive.name, &archive.gtids, 0);
    assert_eq!(cluster.done(0, act.clone()).await.archives, []);
    assert_eq!(cluster.done(0, act).await.archives, [], "done already");
    let left = cluster.instances[0].path("volume/katazuke/archive");
    assert_eq!(fs::read_dir(left).unwrap().count(), 0);
    assert!(cluster.server(0).await.replication.is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tail_that_was_recovered_or_shut_down_with_is_not_cut_off() {
    let stuck = Stuck::primary(3).await;
    let cluster = &stuck.cluster;
    cluster.boot(0).await;
    cluster.done(0, Act::Kill).await;
    let state = cluster.state(0).await;
    let recovered = on_disk(&state);
    let [former, last] = recovered.tail.as_slice() else {
        panic!("{recovered:?}")
    };
    assert!(!former.in_use && last.in_use && former.gtids.contains(&stuck.tail));
    let reply = stuck.trim().await;
    assert!(refused(&reply.outcome).contains("is not confined to the last binlog"));
    assert_eq!(on_disk(&reply.state).undo, None, "nothing was begun");
    assert_eq!(reply.state.archives, []);
    assert!(on_disk(&reply.state).binlog.contains(&stuck.tail));

    // With an OK that was given without any acknowledgement (fact 5).
    let stuck = Stuck::ended_by(3, Signal::SIGTERM).await;
    let reply = stuck.trim().await;
    assert!(
        refused(&reply.outcome).contains("in-use flag"),
        "{:?}",
        reply.outcome
    );
    assert!(on_disk(&reply.state).tail.last().unwrap().stopped);
    assert_eq!(on_disk(&reply.state).undo, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_the_engine_had_committed_is_seen_after_the_boot_and_never_served() {
    let cluster = Cluster::open(1).await;
    let mut client = cluster.instances[0].client().await.unwrap();
    client
        .query_drop("CREATE TABLE w (id BIGINT PRIMARY KEY)")
        .await
        .unwrap();
    let server = cluster.asked(0).await;
    for id in 0..5 {
        client
            .query_drop(format!("INSERT INTO w VALUES ({id})"))
            .await
            .unwrap();
    }
    cluster.kill_mysqld(0).await;
    cluster.raise_epoch();
    let act = Act::Trim {
        epoch: 1,
        kept: server.executed.clone(),
    };
    assert_eq!(
        cluster.order(0, act.clone()).await.outcome,
        Outcome::Started
    );
    let state = cluster
        .until(0, "the look after the boot", |state| {
            let given_up = |undo: &Undo| undo.how == Undoing::Discard;
            matches!(state.mysqld, Mysqld::Gated { .. })
                && on_disk(state).undo.as_ref().is_some_and(given_up)
        })
        .await;
    let undo = on_disk(&state).undo.unwrap();
    assert!(
        undo.why.contains("InnoDB had already committed"),
        "{}",
        undo.why
    );
    assert_eq!(state.archives[0].gtids.count(), 5);
    // The volume has another uuid by now; an order is for the server that is undone or that one.
    let uuid = uuid_of(&state);
    for (act, expected) in [
        (act, "already being discarded"),
        (Act::Boot, "a transaction rollback"),
        (Act::Resume, "a transaction rollback"),
    ] {
        let reply = cluster.order_as(0, uuid, cluster.stamp(), act).await;
        assert!(
            refused(&reply.outcome).contains(expected),
            "{:?}",
            reply.outcome
        );
    }
    let kept = server.executed.clone();
    let state = cluster.done(0, Act::Discard { epoch: 1, kept }).await;
    assert_eq!(state.volume, Volume::Empty);
    assert_eq!(
        state.archives.len(),
        1,
        "what was archived is archived once"
    );
}

/// The volume of a stuck primary, to begin with again and again.
struct Copies {
    at: PathBuf,
    of: PathBuf,
}

impl Copies {
    fn copy(from: &Path, to: &Path) {
        let copied = Command::new("cp").arg("-a").arg(from).arg(to).status();
        assert!(copied.unwrap().success());
    }

    fn keep(volume: &Path) -> Self {
        let at = volume.with_extension("kept");
        Self::copy(volume, &at);
        Self {
            at,
            of: volume.to_owned(),
        }
    }

    fn restore(&self) {
        fs::remove_dir_all(&self.of).unwrap();
        Self::copy(&self.at, &self.of);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_agent_that_died_at_any_step_goes_on_where_it_was() {
    let mut stuck = Stuck::primary(5).await;
    let volume = stuck.cluster.instances[0].path("volume");
    stuck.cluster.instances[0].kill_agent();
    let copies = Copies::keep(&volume);
    let data = volume.join("data");
    let last = fs::read_to_string(data.join("binlog.index")).unwrap();
    let last = data.join(last.lines().last().unwrap());
    let marker = serde_json::to_vec(&Undo {
        uuid: stuck.deposed,
        epoch: 1,
        kept: stuck.kept.clone(),
        how: Undoing::Trim,
        why: String::new(),
    })
    .unwrap();
    let mark = || fs::write(volume.join("katazuke/undo.json"), &marker).unwrap();
    let auto_cnf = data.join("auto.cnf");

    // The whole way, to know where it is cut.
    stuck.cluster.instances[0].start();
    stuck.trim_and_attach().await;
    stuck.cluster.done(0, Act::Kill).await;
    stuck.cluster.instances[0].kill_agent();
    let cut_at = fs::metadata(&last).unwrap().len();
    let archive = volume.with_extension("archive");
    Copies::copy(&volume.join("katazuke/archive"), &archive);

    for died in ["marked", "archived", "nameless", "cut", "booted"] {
        if died == "booted" {
            // As it was left: booted and looked at, but with the marker again.
            mark();
        } else {
            copies.restore();
            mark();
        }
        if matches!(died, "archived" | "nameless" | "cut") {
            Copies::copy(&archive, &volume.join("katazuke/archive"));
        }
        if matches!(died, "nameless" | "cut") {
            fs::remove_file(&auto_cnf).unwrap();
        }
        if died == "cut" {
            let file = fs::File::options().write(true).open(&last).unwrap();
            assert!(file.metadata().unwrap().len() > cut_at);
            file.set_len(cut_at).unwrap();
        }
        stuck.cluster.instances[0].start();
        let state = stuck
            .cluster
            .until(0, "its volume", |state| {
                matches!(state.volume, Volume::Data { .. })
            })
            .await;
        let under_way = on_disk(&state).undo.unwrap();
        assert_eq!(under_way.how, Undoing::Trim, "{died}");
        stuck.trim_and_attach().await;
        let server = stuck.cluster.server(0).await;
        assert_ne!(server.uuid, stuck.deposed, "{died}");
        assert!(server.executed.intersect(&stuck.tail).is_empty(), "{died}");
        let state = stuck.cluster.done(0, Act::Kill).await;
        assert_eq!(on_disk(&state).undo, None, "{died}");
        assert_eq!(state.archives.len(), 1, "{died}: archived once");
        assert_eq!(state.archives[0].gtids, stuck.tail, "{died}");
        assert_eq!(fs::metadata(&last).unwrap().len(), cut_at, "{died}");
        eprintln!("{died}: gone on with");
        if died != "booted" {
            stuck.cluster.instances[0].kill_agent();
        }
    }
}
