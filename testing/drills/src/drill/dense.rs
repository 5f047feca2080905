//! Faults in quick succession under 16 writers. A burst of faults waits only until writes have
//! resumed after the previous one, so it meets instances that are still stopping or starting.
//! The seed determines the bursts, but which of their faults find a process depends on timing.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use nix::sys::signal::Signal;

use super::DrillError;
use super::catalog::ClusterSetup;
use super::context::{DrillContext, HEALTHY_SECONDS_MAX, INSTANCES, REQUIRED_PROBES};
use super::run::{DrillRunner, RunSpec, run_and_verify, start_drill_test_bed};
use super::undo::Undo;
use testbed::cluster;
use testbed::harness::{AgentPasswordWatcher, HarnessError, PodProcesses, WaitOptions};
use testbed::terminal::Terminal;
use testbed::workload::{successful_probe_times, wall_micros};

const WRITERS: u32 = 16;
/// At a higher rate, three servers on two cores would never apply the backlog of the faults.
const WRITER_PAUSE_MILLISECONDS: u64 = 150;
/// Longer write gaps are listed, with the faults since this long before them.
const LONG_GAP_MICROS: u64 = 15_000_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    Mysqld(Signal),
    Agent(Signal),
    Both(Signal),
    ForceDelete,
    Switchover,
}

/// SIGTERM to mysqld is listed twice, because it can make mysqld confirm waiting commits.
const FAULTS: [Fault; 13] = [
    Fault::Mysqld(Signal::SIGTERM),
    Fault::Mysqld(Signal::SIGTERM),
    Fault::Mysqld(Signal::SIGQUIT),
    Fault::Agent(Signal::SIGTERM),
    Fault::Both(Signal::SIGTERM),
    Fault::Mysqld(Signal::SIGKILL),
    Fault::Agent(Signal::SIGKILL),
    Fault::Mysqld(Signal::SIGSTOP),
    Fault::Agent(Signal::SIGSTOP),
    Fault::Both(Signal::SIGSTOP),
    Fault::ForceDelete,
    Fault::Switchover,
    Fault::Switchover,
];

impl std::fmt::Display for Fault {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Mysqld(signal) => write!(to, "{signal} to mysqld"),
            Self::Agent(signal) => write!(to, "{signal} to the agent"),
            Self::Both(signal) => write!(to, "{signal} to both"),
            Self::ForceDelete => write!(to, "force delete"),
            Self::Switchover => write!(to, "switchover"),
        }
    }
}

/// A fault of a burst.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Blow {
    fault: Fault,
    /// 0 is the primary at the time of the fault.
    target: usize,
    /// The time until the next fault, or until frozen processes continue.
    pause: Duration,
}

/// One to three faults, less than a second apart.
fn draw_burst(rng: &mut fastrand::Rng) -> Vec<Blow> {
    let count = rng.usize(1..=3);
    let draw = |number| Blow {
        fault: FAULTS[rng.usize(..FAULTS.len())],
        target: if rng.bool() {
            0
        } else {
            rng.usize(1..INSTANCES)
        },
        pause: Duration::from_millis(rng.u64(..if number < count { 1000 } else { 7000 })),
    };
    (1..=count).map(draw).collect()
}

/// A fault that was injected.
#[derive(Debug)]
struct Injection {
    at_micros: u64,
    fault: Fault,
    target: String,
}

/// Injects `count` faults, prints the long write gaps, and runs the checks of every drill. After a
/// failure, the cluster is left running for inspection.
pub fn run_dense(count: usize, seed: u64) -> Result<(), DrillError> {
    let mut terminal = Terminal::new();
    let harness = start_drill_test_bed(&mut terminal)?;
    let passwords = AgentPasswordWatcher::start();
    let setup = if seed.is_multiple_of(2) {
        ClusterSetup::ThreeFsynced
    } else {
        ClusterSetup::Three
    };
    let plot = RunSpec {
        table: format!("drill_dense_{seed}"),
        expected_signals: None,
    };
    terminal.log(&format!("seed {seed}, {setup:?}"));
    let mut runner = DrillRunner::new(&harness, &passwords);
    let context = runner.prepare_context(setup, &plot.table, WRITERS, &mut terminal)?;
    let mut rng = fastrand::Rng::with_seed(seed);
    let measured = run_and_verify(context, &plot, |context, logs| {
        context.writer.set_pause(WRITER_PAUSE_MILLISECONDS)?;
        let mut injections = Vec::new();
        let mut result = Ok(());
        while result.is_ok() && injections.len() < count {
            let mut burst = draw_burst(&mut rng);
            burst.truncate(count - injections.len());
            result = inject_burst(context, &burst, &mut injections);
            // Logs are deleted with their Pods.
            logs.scan(context.harness)?;
        }
        let mut writes = successful_probe_times(context.writer.history()?);
        // An outage that has not ended counts too.
        writes.push(wall_micros());
        println!("\n{}", report(&injections, &writes, context.began_micros));
        result?;
        wait_for_recovery(context, Recovery::AllInstances)
    })?;
    println!(
        "{} writes attempted, {} acknowledged, none lost",
        measured.attempted, measured.acknowledged
    );
    Ok(cluster::down()?)
}

fn inject_burst(
    context: &mut DrillContext<'_>,
    burst: &[Blow],
    injections: &mut Vec<Injection>,
) -> Result<(), DrillError> {
    for blow in burst {
        let primary = context.snapshot()?.primary().map(str::to_owned);
        let mut pods: Vec<String> = context.pods()?.iter().map(Pod::name_any).collect();
        pods.sort_by_key(|pod| primary.as_ref() != Some(pod));
        let Some(pod) = pods.get(blow.target) else {
            continue;
        };
        let at_micros = wall_micros();
        match inject(context, blow.fault, pod) {
            Ok(()) => {}
            Err(error) if is_target_gone(&error) => continue,
            Err(error) => return Err(error.into()),
        }
        context.fault_times.borrow_mut().push(at_micros);
        let target = if blow.fault == Fault::Switchover {
            format!("from {}", primary.unwrap_or_default())
        } else if primary.as_ref() == Some(pod) {
            format!("{pod}, the primary")
        } else {
            pod.clone()
        };
        let injection = Injection {
            at_micros,
            fault: blow.fault,
            target,
        };
        context.print_progress(&describe(&injection, context.began_micros));
        injections.push(injection);
        context.hold_fault(blow.pause);
    }
    context.undo_faults()?;
    wait_for_recovery(context, Recovery::Writes)
}

fn inject(context: &mut DrillContext<'_>, fault: Fault, pod: &str) -> Result<(), HarnessError> {
    let harness = context.harness;
    let (signal, send): (_, fn(&PodProcesses, Signal) -> _) = match fault {
        Fault::Mysqld(signal) => (signal, PodProcesses::signal_mysqld),
        Fault::Agent(signal) => (signal, PodProcesses::signal_agent),
        Fault::Both(signal) => (signal, PodProcesses::signal_both),
        Fault::ForceDelete => return harness.force_delete(context.namespace(), pod),
        Fault::Switchover => {
            let id = format!("dense-{}", wall_micros());
            return harness.switch_over(&context.name, &id, None);
        }
    };
    let processes = harness.processes(context.namespace(), pod)?;
    if signal == Signal::SIGSTOP {
        context.undo_stack.push(Undo::Continue(processes.clone()));
    }
    send(&processes, signal)
}

/// Whether an earlier fault has removed the process or the Pod.
fn is_target_gone(error: &HarnessError) -> bool {
    if let HarnessError::Api { source, .. } = error {
        return matches!(&**source, kube::Error::Api(status) if [404, 409].contains(&status.code));
    }
    matches!(
        error,
        HarnessError::NoProcess { .. }
            | HarnessError::Kill { .. }
            | HarnessError::MissingField { field: "node", .. }
    )
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Recovery {
    Writes,
    AllInstances,
}

/// Replaces the Pods in the kubelet's restart backoff meanwhile. The backoff doubles with each exit,
/// and would soon keep every instance away from the faults for five minutes.
fn wait_for_recovery(context: &mut DrillContext<'_>, goal: Recovery) -> Result<(), DrillError> {
    let since = wall_micros();
    let wait = WaitOptions {
        what: "the cluster to recover from the faults",
        seconds_max: HEALTHY_SECONDS_MAX,
    };
    let (name, writer) = (&context.name, &mut context.writer);
    let harness = context.harness;
    Ok(harness.wait(&wait, context.terminal, name, |_| {
        for pod in harness.pods(name)?.iter().filter(|it| is_in_backoff(it)) {
            harness.force_delete(&name.namespace, &pod.name_any())?;
        }
        let is_healthy = || {
            let snapshot = harness.snapshot(name);
            snapshot.map(|it| it.is_some_and(|it| it.is_ready_and_healthy()))
        };
        let has_recovered = writer.history()?.successful_probes_since(since) >= REQUIRED_PROBES
            && (goal == Recovery::Writes || is_healthy()?);
        Ok(has_recovered.then_some(()))
    })?)
}

/// The kubelet restarts a container at once only after its first exit. It reports
/// `CrashLoopBackOff` seconds later.
fn is_in_backoff(pod: &Pod) -> bool {
    let containers = pod.status.iter().flat_map(|it| &it.container_statuses);
    containers.flatten().any(|container| {
        let state = container.state.as_ref();
        container.restart_count > 0 && state.is_some_and(|it| it.running.is_none())
    })
}

fn seconds_between(from_micros: u64, until_micros: u64) -> f64 {
    Duration::from_micros(until_micros.saturating_sub(from_micros)).as_secs_f64()
}

fn describe(injection: &Injection, began_micros: u64) -> String {
    let seconds = seconds_between(began_micros, injection.at_micros);
    format!("{seconds:.1} s: {} ({})", injection.fault, injection.target)
}

/// Counts the faults, and lists the long gaps between `writes` with the faults around them.
fn report(injections: &[Injection], writes: &[u64], began_micros: u64) -> String {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for injection in injections {
        *counts.entry(injection.fault.to_string()).or_default() += 1;
    }
    let pairs = injections.windows(2);
    let close = pairs.filter(|it| seconds_between(it[0].at_micros, it[1].at_micros) < 1.0);
    let mut text = format!(
        "{} faults, {} of them within a second of the previous one\n",
        injections.len(),
        close.count()
    );
    // Writing to a String does not fail.
    for (fault, count) in counts {
        let _ = writeln!(text, "  {fault}: {count}");
    }
    let gaps = writes.windows(2).map(|pair| (pair[0], pair[1]));
    for (from, until) in gaps.filter(|(from, until)| *until > from + LONG_GAP_MICROS) {
        let _ = writeln!(
            text,
            "write gap of {:.1} s from {:.1} s",
            seconds_between(from, until),
            seconds_between(began_micros, from)
        );
        let around = from.saturating_sub(LONG_GAP_MICROS)..until;
        for injection in injections
            .iter()
            .filter(|it| around.contains(&it.at_micros))
        {
            let _ = writeln!(text, "  {}", describe(injection, began_micros));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bursts_have_every_fault_and_often_two_within_a_second() {
        let mut rng = fastrand::Rng::with_seed(1);
        let blows: Vec<Blow> = (0..150).flat_map(|_| draw_burst(&mut rng)).collect();
        for fault in FAULTS {
            assert!(blows.iter().any(|it| it.fault == fault), "no {fault}");
        }
        let close = blows.iter().filter(|it| it.pause < Duration::from_secs(1));
        assert!(close.count() > blows.len() / 3);
    }

    #[test]
    fn report_lists_long_gaps_with_the_faults_around_them() {
        let injection = |milliseconds: u64, fault| Injection {
            at_micros: milliseconds * 1000,
            fault,
            target: "shop-1".to_owned(),
        };
        let injections = [
            injection(1_000, Fault::ForceDelete),
            injection(19_500, Fault::Both(Signal::SIGTERM)),
            injection(20_200, Fault::ForceDelete),
            injection(40_000, Fault::ForceDelete),
        ];
        let writes = [0, 15, 20, 36, 41].map(|seconds| seconds * 1_000_000);
        assert_eq!(
            report(&injections, &writes, 0),
            "4 faults, 1 of them within a second of the previous one\n  \
             SIGTERM to both: 1\n  \
             force delete: 3\n\
             write gap of 16.0 s from 20.0 s\n  \
             19.5 s: SIGTERM to both (shop-1)\n  \
             20.2 s: force delete (shop-1)\n"
        );
    }
}
