//! Only the agent can make mysqld shut down (clustering.md, section 13).

use std::fs;

use nix::sys::signal::Signal;
use wire::{Command, MysqldState};

use crate::tier::sql::Sql;
use crate::tier::state::{data_of, exit_of};
use crate::tier::wait::wait_until;
use crate::tier::{Cluster, WAIT_TIMEOUT};

/// Makes the next starts of mysqld run a shell command first, as a custom image can.
fn run_before_mysqld(cluster: &Cluster, command: &str) {
    let path = cluster.instances[0].path("mysqld");
    let script = fs::read_to_string(&path).unwrap();
    fs::write(path, script.replacen('\n', &format!("\n{command}\n"), 1)).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn no_request_to_shut_down_confirms_a_waiting_commit() {
    let mut cluster = Cluster::start_writable(2).await;
    let mut admin = cluster.admin(0).await;
    let (waiting, _primary) = cluster.start_blocked_commit().await;
    let requests = || {
        let log = cluster.instances[0].log();
        log.matches("mysqld was told to shut down").count()
    };
    admin.run("SHUTDOWN").await;
    cluster.wait_for_termination(0).await;
    for signal in [Signal::SIGTERM, Signal::SIGQUIT, Signal::SIGUSR2] {
        let before = requests();
        cluster.instances[0].signal_mysqld(signal);
        wait_until(signal.as_str(), async || requests() > before).await;
    }
    assert_eq!(cluster.query_server(0).await.semi_sync.waiting, 1);

    assert!(cluster.instances[0].wait_for_agent_exit().await.success());
    waiting.await.unwrap().unwrap_err();
    cluster.instances[0].start();
    let state = cluster.wait_for_data(0).await;
    assert!(!data_of(&state).last_binlogs.last().unwrap().stopped);
    assert_eq!(state.not_strict, Vec::<u64>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_signal_confirms_nothing_while_the_agent_is_frozen_or_gone() {
    let mut cluster = Cluster::start_writable(2).await;
    let (waiting, _primary) = cluster.start_blocked_commit().await;
    cluster.instances[0].signal_agent(Signal::SIGSTOP);
    cluster.instances[0].signal_mysqld(Signal::SIGTERM);
    cluster.instances[0].kill_agent();
    let told = tokio::time::timeout(WAIT_TIMEOUT, waiting).await;
    told.expect("mysqld ends").unwrap().unwrap_err();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_signal_to_an_idle_server_ends_in_an_orderly_stop() {
    let mut cluster = Cluster::start_writable(2).await;
    for ordinal in [1, 0] {
        cluster.instances[ordinal].signal_mysqld(Signal::SIGTERM);
        let exit = cluster.instances[ordinal].wait_for_agent_exit().await;
        assert!(exit.success());
        cluster.instances[ordinal].start();
        let state = cluster.wait_for_data(ordinal).await;
        assert!(data_of(&state).last_binlogs.last().unwrap().stopped);
        assert_eq!(state.orderly_stop.is_some(), ordinal == 0);
        assert_eq!(state.not_strict, Vec::<u64>::new());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_without_the_guard_does_not_start() {
    let cluster = Cluster::start_empty(1).await;
    cluster.initialize().await;
    let wrapper = cluster.instances[0].path("mysqld");
    let original = fs::read(&wrapper).unwrap();
    for (attempt, command) in (1..).zip(["unset LD_PRELOAD", "exec </dev/null"]) {
        run_before_mysqld(&cluster, command);
        cluster.execute(0, Command::Boot).await;
        let message = cluster.wait_for_failed_start(0, attempt).await.message;
        let message = message.unwrap();
        assert!(message.contains("keeps LD_PRELOAD"), "{command}: {message}");
        fs::write(&wrapper, &original).unwrap();
    }
    cluster.boot(0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_library_that_the_user_preloads_is_loaded_too() {
    let mut cluster = Cluster::start_empty(1).await;
    cluster.initialize().await;
    let library = "libanl.so.1";
    cluster.instances[0]
        .environment
        .push(("LD_PRELOAD", library));
    cluster.instances[0].restart_agent();
    cluster.wait_for_data(0).await;
    cluster.boot(0).await;
    let pid = cluster.instances[0].mysqld_pid();
    let maps = fs::read_to_string(format!("/proc/{pid}/maps")).unwrap();
    assert!(maps.contains(library) && maps.contains("shutdown-guard.so"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_that_a_signal_ends_is_not_a_failed_start() {
    let cluster = Cluster::start_empty(1).await;
    cluster.initialize().await;
    // The last one runs first.
    for signal in [Signal::SIGTERM, Signal::SIGKILL] {
        run_before_mysqld(&cluster, &format!("kill -{} $$", signal as i32));
        cluster.execute(0, Command::Boot).await;
        let has_ended = |state: &wire::AgentState| {
            matches!(&state.mysqld, MysqldState::Gated { last_exit: Some(exit) }
                if exit.signal == Some(signal as i32))
        };
        let state = cluster.wait_for_state(0, "the exit", has_ended).await;
        assert_eq!(exit_of(&state).failed_starts, 0);
    }
}
