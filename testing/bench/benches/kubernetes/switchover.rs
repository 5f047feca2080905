//! Measures switchovers for direct clients and for clients of the proxy at the same time,
//! optionally while sysbench saturates the primary.

use std::ops::Range;
use std::process::Command;
use std::time::Duration;

use bench::sysbench::on_client_host;
use drills::demo::{DemoError, DemoRun, Fault};
use k8s_openapi::api::apps::v1::Deployment;
use manifests::names;
use serde_json::json;
use testbed::cluster::CLIENT_NAMESPACE;
use testbed::harness::{MysqlClusterName, TestHarness, WaitOptions};
use testbed::host::{HostError, project_root, run};
use testbed::terminal::Terminal;
use testbed::tools;
use testbed::workload::{Probes, RunArguments, WorkloadTarget, WriteHistory, Writer, wall_micros};

use super::RUNS;

const FAULT: Fault = Fault::SwitchOver { to: None };
const PROXY_TABLE: &str = "katazuke_proxy_writes";
const READY_SECONDS_MAX: u64 = 300;
const WRITER_SECONDS_MAX: u64 = 1800;
/// The switchover is requested after about three seconds.
const LOAD_SECONDS: u64 = 10;
/// Lets the replicas apply their backlog before the next run.
const RECOVERY_TIME: Duration = Duration::from_secs(3);

/// How 32 sysbench threads reach the primary.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Load {
    None,
    Direct,
    Proxy,
}

impl Load {
    pub(super) fn title(self) -> &'static str {
        match self {
            Self::None => FAULT.title(),
            Self::Direct => "switchover, 32 busy direct sessions",
            Self::Proxy => "switchover, 32 busy proxy sessions",
        }
    }
}

/// The switchovers under one load.
pub(super) struct SwitchoverSeries {
    pub(super) load: Load,
    /// The wall-clock microseconds of the whole series.
    pub(super) period: Range<u64>,
    /// When the load was scheduled. The operator postpones a switchover while the replicas lag.
    pub(super) loaded_periods: Vec<Range<u64>>,
    pub(super) proxy_history: WriteHistory,
}

pub(super) fn measure(
    play: &mut DemoRun<'_>,
    load: Load,
    terminal: &mut Terminal,
) -> Result<SwitchoverSeries, DemoError> {
    let harness = play.harness;
    let direct = harness.primary_target(&play.name, PROXY_TABLE)?;
    let proxy = enable_proxy(harness, &play.name, &direct, terminal)?;
    let mut writer = start_probe(&proxy)?;
    let wait = WaitOptions {
        what: "a write through the proxy",
        seconds_max: READY_SECONDS_MAX,
    };
    harness.wait(&wait, terminal, &play.name, |_| {
        Ok(writer.history()?.acknowledged_writes().next().map(drop))
    })?;
    let started = wall_micros();
    let loaded_periods = match load {
        Load::None => {
            (0..RUNS).try_for_each(|_| play.measure(&FAULT, terminal))?;
            std::iter::once(started..wall_micros()).collect()
        }
        Load::Direct => measure_under_load(play, &direct, terminal)?,
        Load::Proxy => measure_under_load(play, &proxy, terminal)?,
    };
    Ok(SwitchoverSeries {
        load,
        period: started..wall_micros(),
        loaded_periods,
        proxy_history: writer.stop()?,
    })
}

/// Waits for all proxy Pods, and returns `direct` with the address of their Service.
fn enable_proxy(
    harness: &TestHarness,
    name: &MysqlClusterName,
    direct: &WorkloadTarget,
    terminal: &mut Terminal,
) -> Result<WorkloadTarget, DemoError> {
    // The direct probe opens a connection every 20 ms while writes are blocked.
    let spec = json!({"proxy": {}, "config": {"max_connections": "300"}});
    harness.patch_cluster(name, json!({"spec": spec}))?;
    let proxy = names::proxy(&name.name);
    let wait = WaitOptions {
        what: "the proxy Pods to be available",
        seconds_max: READY_SECONDS_MAX,
    };
    let address = harness.wait(&wait, terminal, name, |harness| {
        let deployment: Deployment = harness.get(&name.namespace, &proxy)?;
        let desired = deployment.spec.and_then(|spec| spec.replicas);
        let available = deployment.status.and_then(|it| it.available_replicas);
        let address = harness.cluster_ip(&name.namespace, &proxy)?;
        Ok((available == desired).then_some(address))
    })?;
    let mut target = direct.clone();
    target.address.set_ip(address);
    Ok(target)
}

/// Starts only the probe, because more writers would make the replicas lag.
fn start_probe(target: &WorkloadTarget) -> Result<Writer, DemoError> {
    let arguments = RunArguments {
        target: target.clone(),
        record: project_root().join("target/demo/proxy-writes.jsonl"),
        clients: 0,
        pause_milliseconds: 0,
        seconds_max: WRITER_SECONDS_MAX,
        probes: Probes::Patient,
    };
    Ok(Writer::start(CLIENT_NAMESPACE, &arguments)?)
}

/// Starts sysbench for each switchover, because it exits when a connection closes. Returns the
/// periods of the load.
fn measure_under_load(
    play: &mut DemoRun<'_>,
    target: &WorkloadTarget,
    terminal: &mut Terminal,
) -> Result<Vec<Range<u64>>, DemoError> {
    tools::SYSBENCH.install(&terminal.progress())?;
    for verb in ["cleanup", "prepare"] {
        run(&mut sysbench(play.harness, target, verb)?)?;
    }
    let mut periods = Vec::new();
    for _ in 0..RUNS {
        std::thread::sleep(RECOVERY_TIME);
        let mut command = sysbench(play.harness, target, "run")?;
        let started = wall_micros();
        let load = std::thread::spawn(move || run(&mut command));
        let measured = play.measure(&FAULT, terminal);
        let result = load
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        measured?;
        terminal.log(&format!("  sysbench: {}", outcome(result)));
        periods.push(started..started + LOAD_SECONDS * 1_000_000);
    }
    Ok(periods)
}

fn sysbench(
    harness: &TestHarness,
    target: &WorkloadTarget,
    verb: &str,
) -> Result<Command, HostError> {
    let mut command = on_client_host(harness, target)?;
    command.args([&format!("--time={LOAD_SECONDS}"), "--threads=32", verb]);
    Ok(command)
}

/// The transaction count, or the last client error.
fn outcome(result: Result<String, HostError>) -> String {
    let output = result.unwrap_or_else(|error| error.to_string());
    let is_outcome = |line: &&str| line.contains("transactions:") || line.contains("FATAL");
    let line = output.lines().rfind(is_outcome).unwrap_or(&output);
    line.split_whitespace().collect::<Vec<_>>().join(" ")
}
