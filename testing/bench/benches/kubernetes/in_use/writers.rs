//! `cargo xtask bench writers`: compares the default settings with variants, by the throughput of one
//! and of 64 writers, and by the write gap after the loss of the primary's Pod.

use std::process::Command;

use bench::gaps::{format_gap, gap_cells};
use bench::in_use::manifest;
use bench::resources::memory;
use bench::sysbench::{self, OnExit, SteadyLoad};
use clap::value_parser;
use drills::demo::{
    DemoError, DemoRun, Fault, TABLE, WriterLoad, demo_cluster_name, start_writer, stop_test_bed,
    verify_demo,
};
use kube::ResourceExt;
use serde_json::json;
use testbed::harness::{HarnessError, MysqlClusterName, TestHarness, WaitOptions};
use testbed::host::run;
use testbed::terminal::Terminal;

use super::database::{Database, create_cluster};
use super::{LOAD_START_SECONDS_MAX, WARM_UP_SECONDS};
use crate::kubernetes::floor::FloorAccount;
use crate::program::Program;

const WRITERS: u32 = 64;
const ONE_WRITER_SECONDS: u8 = 10;

#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// `defaults`, or a numeric dynamic variable such as `replica_parallel_workers=4`. Repeatable.
    #[arg(long = "variant", default_value = "defaults")]
    variants: Vec<String>,
    /// The memory limit of each Pod.
    #[arg(long, default_value = "2Gi")]
    memory: String,
    /// The rows of the table, about 4,400 for each MiB.
    #[arg(long, default_value_t = 100_000, value_parser = value_parser!(u32).range(1_000..=20_000_000))]
    rows: u32,
    /// How long the 64 writers run before the fault.
    #[arg(long, default_value_t = 45, value_parser = value_parser!(u8).range(5..=90))]
    seconds: u8,
    /// Also measure a planned switchover under light load.
    #[arg(long)]
    switchover: bool,
    #[command(flatten)]
    program: Program,
}

/// Runs all variants on one new local cluster, which stays running after a failure.
pub(crate) fn measure(options: &Options) -> Result<(), DemoError> {
    let terminal = &mut Terminal::new();
    let name = demo_cluster_name();
    let mut manifest = manifest(&name);
    manifest["spec"]["resources"]["limits"]["memory"] = json!(options.memory);
    // The probe opens a connection every 20 ms while writes are blocked.
    manifest["spec"]["config"] = json!({"max_connections": "300"});
    let (harness, account, ready_seconds) =
        create_cluster(&options.program, &name, &manifest, terminal)?;
    let mut defaults = Vec::new();
    for (variable, _) in options.variants.iter().filter_map(|it| it.split_once('=')) {
        let value = Database::connect(&harness, &name, &account)?.variable(variable)?;
        terminal.log(&format!("default: {variable}={value}"));
        defaults.push(format!("{variable}={value}"));
    }
    let bench = Benchmark {
        options,
        harness: &harness,
        name: &name,
        account,
        defaults,
    };
    run(bench.sysbench()?.args(["--auto-inc=off", "prepare"]))?;
    // The demo's writer starts afterward, so that this writer is the only one.
    for variant in &options.variants {
        bench
            .start_load(variant, 1, ONE_WRITER_SECONDS, terminal)?
            .stop()?;
    }
    let writer = start_writer(&harness, &name, TABLE, WriterLoad::Benchmark)?;
    let mut play = DemoRun::new(&harness, name.clone(), writer, ready_seconds);
    let mut variants = options.variants.iter();
    let measured = variants.try_for_each(|it| bench.measure_faults(it, &mut play, terminal));
    let history = play.stop_writer(terminal)?;
    measured?;
    verify_demo(&mut play, &history, terminal)?;
    stop_test_bed(terminal)
}

struct Benchmark<'a> {
    options: &'a Options,
    harness: &'a TestHarness,
    name: &'a MysqlClusterName,
    account: FloorAccount,
    /// The assignments that undo every variant.
    defaults: Vec<String>,
}

impl Benchmark<'_> {
    fn measure_faults(
        &self,
        variant: &str,
        play: &mut DemoRun<'_>,
        terminal: &mut Terminal,
    ) -> Result<(), DemoError> {
        self.apply(variant, terminal)?;
        if self.options.switchover {
            let gap = measure_gap(play, &Fault::SwitchOver { to: None }, terminal)?;
            let gap = format_gap(gap);
            terminal.log(&format!("result: {variant}: switchover, light load: {gap}"));
        }
        let light = measure_gap(play, &Fault::ForceDeletePod, terminal)?;
        let gap = format_gap(light);
        terminal.log(&format!("result: {variant}: failover, light load: {gap}"));

        let mut database = Database::connect(self.harness, self.name, &self.account)?;
        let load = self.start_load(variant, WRITERS, self.options.seconds, terminal)?;
        for pod in self.harness.pods(self.name)? {
            let pod = pod.name_any();
            let processes = self.harness.processes(&self.name.namespace, &pod)?;
            let used = processes.mysqld_pid().map_or("–".to_owned(), memory);
            terminal.log(&format!("result: {variant}: mysqld of {pod}: {used}"));
        }
        let backlogs = database.backlogs()?;
        drop(database);
        terminal.log(&format!("result: {variant}: unapplied: {backlogs:?}"));
        let busy = measure_gap(play, &Fault::ForceDeletePod, terminal)?;
        // The fault waits for a Healthy cluster, so lag can postpone it.
        let seconds = load.rates()?.iter().filter(|it| **it > 0).count();
        load.stop()?;
        let [gap, _, ratio] = gap_cells(busy.as_slice(), light);
        terminal.log(&format!(
            "result: {variant}: failover after {seconds} s of {WRITERS} writers: {gap} ({ratio})"
        ));
        Ok(())
    }

    /// `SET GLOBAL` saves a rolling restart, but must be repeated after a Pod is replaced.
    fn apply(&self, variant: &str, terminal: &mut Terminal) -> Result<(), HarnessError> {
        let mut assignments = self.defaults.clone();
        if variant != "defaults" {
            assignments.push(variant.to_owned());
        }
        Database::connect(self.harness, self.name, &self.account)?
            .set_variables(&assignments, terminal)
    }

    /// Prints the mean throughput after `seconds`. The load continues until the primary is lost.
    fn start_load(
        &self,
        variant: &str,
        threads: u32,
        seconds: u8,
        terminal: &mut Terminal,
    ) -> Result<SteadyLoad, DemoError> {
        self.apply(variant, terminal)?;
        let mut command = self.sysbench()?;
        command.arg(format!("--threads={threads}"));
        let load = SteadyLoad::start(command, OnExit::End)?;
        let wait = WaitOptions {
            what: &format!("sysbench to report {seconds} s in {}", load.log.display()),
            seconds_max: u64::from(seconds) + LOAD_START_SECONDS_MAX,
        };
        let rate = self.harness.wait(&wait, terminal, self.name, |_| {
            let rates = load.rates()?;
            let measured = rates.get(WARM_UP_SECONDS..usize::from(seconds));
            Ok(measured.map(|it| it.iter().sum::<u64>() / it.len() as u64))
        })?;
        terminal.log(&format!("result: {variant}: {threads} writing: {rate} tps"));
        Ok(load)
    }

    /// Without its reads, the workload equals `oltp_write_only`.
    fn sysbench(&self) -> Result<Command, HarnessError> {
        let target = self.harness.primary_target(self.name, TABLE)?;
        let mut command = sysbench::on_client_host(self.harness, &target)?;
        command.args([
            &format!("--table-size={}", self.options.rows),
            "--point-selects=0",
            "--range-selects=off",
        ]);
        Ok(command)
    }
}

fn measure_gap(
    play: &mut DemoRun<'_>,
    fault: &Fault,
    terminal: &mut Terminal,
) -> Result<Option<u64>, DemoError> {
    play.measure(fault, terminal)?;
    Ok(play.report_mut().steps.last().map(|it| it.gap_milliseconds))
}
