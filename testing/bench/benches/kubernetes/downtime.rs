//! `cargo xtask bench downtime`: the write gap and the application's downtime, for two builds.
//!
//! Each build has an operator and a MySQLCluster in a namespace of its own, and they take turns.
//! Only the cluster whose turn it is has a writer.

use std::collections::BTreeMap;
use std::error::Error;
use std::path::PathBuf;

use bench::gaps::gap_cells;
use bench::in_use;
use clap::{ValueEnum, value_parser};
use drills::demo::{DemoRun, Fault, StepMeasurement, WriterLoad, start_writer, stop_test_bed};
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use serde_json::{Value, json};
use testbed::cluster::CLIENT_NAMESPACE;
use testbed::harness::{AdminSession, MysqlClusterName, StatusSnapshot, TestHarness, WaitOptions};
use testbed::host::project_root;
use testbed::terminal::{Table, Terminal};
use testbed::workload::{Probes, RunArguments, Writer, write_gap};

use super::builds::{self, Build};
use super::floor::primary_pod;
use super::start_empty_cluster;
use crate::program::Program;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const WAIT_SECONDS_MAX: u64 = 300;
/// User variables of this size, which is below `max_allowed_packet`, fill mysqld's memory.
const VARIABLE_BYTES: u64 = 32 << 20;
const HELD_BYTES: u64 = 8 << 30;

#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Measure only this case; may be repeated.
    #[arg(long = "case", value_enum)]
    cases: Vec<Case>,
    /// How often each build is measured in each case.
    #[arg(long, default_value_t = 10, value_parser = value_parser!(u32).range(1..=50))]
    rounds: u32,
    /// The katazuke binary of an earlier release, to compare with.
    #[arg(long)]
    baseline: Option<PathBuf>,
    #[command(flatten)]
    program: Program,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
enum Case {
    /// A switchover among three small instances.
    Switchover,
    /// The primary's mysqld is killed.
    Mysqld,
    /// The primary's mysqld is killed while it holds 8 GiB.
    LargeMysqld,
    /// The primary's container is killed.
    Container,
    /// The primary's node is lost.
    Node,
    /// The primary's node is shut down without a drain. The baseline is not measured.
    Shutdown,
    /// A switchover between two instances of 2Gi, with default settings.
    TwoInstances,
}

impl Case {
    fn fault(self) -> Fault {
        match self {
            Self::Switchover | Self::TwoInstances => Fault::SwitchOver { to: None },
            Self::Mysqld | Self::LargeMysqld => Fault::KillMysqld,
            Self::Container => Fault::KillContainer,
            Self::Node => Fault::CrashNode,
            Self::Shutdown => Fault::ShutDownNode,
        }
    }

    /// Consecutive cases with the same manifest share their clusters.
    fn manifest(self, namespace: &str) -> (MysqlClusterName, Value) {
        let is_pair = self == Self::TwoInstances;
        let name = MysqlClusterName::new(namespace, if is_pair { "pair" } else { "shop" });
        let mut manifest = in_use::manifest(&name);
        let spec = &mut manifest["spec"];
        if is_pair {
            spec["replicas"] = json!(2);
            spec["config"] = json!({});
        } else {
            spec["resources"]["limits"]["memory"] = json!("10Gi");
            spec["config"]["replica_parallel_workers"] = json!("4");
        }
        spec["deletion"] = json!({"policy": "Delete"});
        (name, manifest)
    }
}

/// The figures of one build in one case, in milliseconds.
#[derive(Default)]
struct Samples {
    gaps: Vec<u64>,
    downtimes: Vec<u64>,
    stalls: Vec<u64>,
}

struct Benchmark<'a> {
    harness: &'a TestHarness,
    terminal: Terminal,
    /// The cluster of each build, by the build's title.
    clusters: BTreeMap<&'static str, MysqlClusterName>,
    /// The node of the operators, which stays up.
    operator_node: String,
    writers: u32,
    samples: BTreeMap<(Case, &'static str), Samples>,
}

/// Runs on a new local cluster, which stays running after a failure.
pub(crate) fn measure(options: &Options) -> Result<()> {
    let binary = options.program.build()?;
    let terminal = Terminal::new();
    let harness = TestHarness::new(start_empty_cluster(&terminal)?)?;
    let builds = builds::install(&harness, &binary, options.baseline.as_deref())?;
    let mut bench = Benchmark {
        operator_node: builds::operator_node(&harness)?,
        harness: &harness,
        terminal,
        clusters: BTreeMap::new(),
        writers: 0,
        samples: BTreeMap::new(),
    };
    let is_selected = |case: &&Case| options.cases.is_empty() || options.cases.contains(case);
    let measured = Case::value_variants()
        .iter()
        .filter(is_selected)
        .try_for_each(|case| {
            // Under the latest release, writes would not resume until the node returned.
            let builds = if *case == Case::Shutdown {
                &builds[..1]
            } else {
                &builds[..]
            };
            for Build { title, namespace } in builds {
                bench.ensure_cluster(title, case.manifest(namespace))?;
            }
            let turns = (0..options.rounds).flat_map(|_| builds);
            turns
                .into_iter()
                .try_for_each(|build| bench.take_turn(*case, build.title))
        });
    println!("\n{}", bench.table());
    measured?;
    Ok(stop_test_bed(&mut bench.terminal)?)
}

impl<'a> Benchmark<'a> {
    fn ensure_cluster(
        &mut self,
        build: &'static str,
        (name, manifest): (MysqlClusterName, Value),
    ) -> Result<()> {
        let previous = self.clusters.insert(build, name.clone());
        if previous.as_ref() == Some(&name) {
            return Ok(());
        }
        if let Some(previous) = previous {
            let target = [
                "--namespace",
                &previous.namespace,
                "mysqlcluster",
                &previous.name,
            ];
            self.harness
                .cluster
                .kubectl(["delete", "--cascade=foreground"].iter().chain(&target))?;
        }
        self.terminal.log(&format!("creating MySQLCluster {name}"));
        self.harness.apply_text(&manifest.to_string())?;
        self.wait_until_healthy(&name)
    }

    fn wait_until_healthy(&mut self, name: &MysqlClusterName) -> Result<()> {
        let wait = WaitOptions {
            what: "the cluster to be Healthy",
            seconds_max: WAIT_SECONDS_MAX,
        };
        self.harness.wait_until(
            &wait,
            &mut self.terminal,
            name,
            StatusSnapshot::is_ready_and_healthy,
        )?;
        Ok(())
    }

    /// Injects one fault under a new writer, and verifies its writes.
    fn take_turn(&mut self, case: Case, build: &'static str) -> Result<()> {
        let (harness, name) = (self.harness, self.clusters[build].clone());
        self.terminal.log(&format!("{case:?}: {build}"));
        self.writers += 1;
        let table = format!("writes_{}", self.writers);
        let held = (case == Case::LargeMysqld)
            .then(|| self.fill_memory(&name))
            .transpose()?;
        let patient = held
            .as_ref()
            .map(|_| self.start_patient_writer(&name))
            .transpose()?;
        let writer = start_writer(harness, &name, &table, WriterLoad::Benchmark)?;
        let mut play = DemoRun::new(harness, name.clone(), writer, 0.0);
        let step = if matches!(case, Case::Node | Case::Shutdown) {
            self.take_node_down(&mut play, &case.fault())?
        } else {
            self.measure_step(&mut play, &case.fault())?
        };
        let history = play.stop_writer(&mut self.terminal)?;
        let samples = self.samples.entry((case, build)).or_default();
        samples.gaps.push(step.gap_milliseconds);
        samples.downtimes.extend(step.downtime_milliseconds);
        if let Some(patient) = patient {
            let stall = write_gap(&patient.stop()?, step.since_micros, step.until_micros);
            samples.stalls.extend(stall.map(|it| it.milliseconds()));
        }
        let verdict = harness
            .check_consistency(&name, &table, &history, &mut self.terminal)?
            .verdict;
        if !verdict.is_consistent() {
            return Err(format!("{name} failed verification: {verdict:?}").into());
        }
        if case == Case::Container {
            self.replace_pod(&name, &step.from)?;
        }
        Ok(())
    }

    fn measure_step(&mut self, play: &mut DemoRun<'_>, fault: &Fault) -> Result<StepMeasurement> {
        play.measure(fault, &mut self.terminal)?;
        Ok(play
            .report_mut()
            .steps
            .pop()
            .ok_or("no step was recorded")?)
    }

    /// The other cluster is paused, because its endpoint changes would delay those that are measured.
    fn take_node_down(&mut self, play: &mut DemoRun<'_>, fault: &Fault) -> Result<StepMeasurement> {
        let mut away = Vec::new();
        for pod in self.harness.pods(&play.name)? {
            if self.harness.node_of(&pod)? != self.operator_node {
                away.push(pod.name_any());
            }
        }
        if !away.contains(&primary_pod(self.harness, &play.name)?) {
            self.measure_step(play, &Fault::SwitchOver { to: away.pop() })?;
        }
        let other = self.clusters.values().find(|it| **it != play.name).cloned();
        let harness = self.harness;
        let pause = |name, paused| harness.patch_cluster(name, json!({"spec": {"paused": paused}}));
        other.iter().try_for_each(|name| pause(name, true))?;
        let step = self.measure_step(play, fault)?;
        other.iter().try_for_each(|name| pause(name, false))?;
        self.measure_step(play, &Fault::StartNode)?;
        other
            .iter()
            .try_for_each(|name| self.wait_until_healthy(name))?;
        Ok(step)
    }

    /// The kubelet would delay each further restart of a container for twice as long.
    fn replace_pod(&mut self, name: &MysqlClusterName, pod: &str) -> Result<()> {
        let uid = self.harness.get::<Pod>(&name.namespace, pod)?.uid();
        self.harness.force_delete(&name.namespace, pod)?;
        let wait = WaitOptions {
            what: "the Pod to be replaced",
            seconds_max: WAIT_SECONDS_MAX,
        };
        self.harness
            .wait(&wait, &mut self.terminal, name, |harness| {
                let pod: Pod = harness.get(&name.namespace, pod)?;
                let has_role = pod.labels().contains_key(manifests::labels::ROLE);
                Ok((pod.uid() != uid && has_role).then_some(()))
            })?;
        Ok(())
    }

    /// mysqld holds the memory for as long as the returned session is open.
    fn fill_memory(&self, name: &MysqlClusterName) -> Result<AdminSession<'a>> {
        let mut session = self
            .harness
            .app_session(name, &primary_pod(self.harness, name)?)?;
        session.run(&format!("SET @part = REPEAT('x', {VARIABLE_BYTES})"))?;
        for number in 1..HELD_BYTES / VARIABLE_BYTES {
            session.run(&format!("SET @part{number} = @part"))?;
        }
        Ok(session)
    }

    /// One open session without a timeout, which waits until the kernel closes its socket.
    fn start_patient_writer(&self, name: &MysqlClusterName) -> Result<Writer> {
        let arguments = RunArguments {
            target: self
                .harness
                .primary_target(name, &format!("patient_{}", self.writers))?,
            record: project_root().join("target/demo/patient-writes.jsonl"),
            clients: 0,
            pause_milliseconds: 0,
            seconds_max: WAIT_SECONDS_MAX,
            probes: Probes::Patient,
        };
        Ok(Writer::start(CLIENT_NAMESPACE, &arguments)?)
    }

    fn table(&self) -> Table {
        let range = "(min – max)";
        let mut table = Table::new(&[
            "case",
            "build",
            "runs",
            "write gap",
            range,
            "application downtime",
            range,
            "open session",
        ]);
        for ((case, build), samples) in &self.samples {
            let [gap, gap_range, _] = gap_cells(&samples.gaps, None);
            let [downtime, downtime_range, _] = gap_cells(&samples.downtimes, None);
            let [stall, ..] = gap_cells(&samples.stalls, None);
            let runs = samples.gaps.len().to_string();
            table.row([
                format!("{case:?}"),
                (*build).to_owned(),
                runs,
                gap,
                gap_range,
                downtime,
                downtime_range,
                stall,
            ]);
        }
        table
    }
}
