//! `cargo xtask bench in-use`: measures switchovers and failovers under steady load, first on an
//! empty database, and then with more data than the buffer pool holds and a filled binary log.

mod database;
pub(crate) mod writers;

use std::process::Command;

use api::PrimaryChangeStatus;
use bench::gaps::format_gap;
use bench::in_use::{FAULTS, Sample, Usage, manifest, table};
use bench::phases::{self, print_breakdowns};
use bench::sysbench::{self, OnExit, SteadyLoad};
use clap::value_parser;
use drills::demo::{
    DemoError, DemoRun, Fault, TABLE, WriterLoad, demo_cluster_name, start_writer, stop_test_bed,
    verify_demo,
};
use testbed::harness::{HarnessError, StatusSnapshot, WaitOptions};
use testbed::host::run;
use testbed::terminal::Terminal;
use testbed::workload::WriteHistory;

use super::floor::FloorAccount;
use crate::program::Program;
use database::{Database, create_cluster};

/// The seconds in which sysbench must have committed before a step begins.
const WARM_UP_SECONDS: usize = 2;
const LOAD_START_SECONDS_MAX: u64 = 60;
const STATUS_SECONDS_MAX: u64 = 5;
/// The defaults are sized for two cores.
const ROUNDS: u32 = 3;
const BINLOG_MEGABYTES: u64 = 500;
const RATE: u32 = 20;

#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// How often each fault is measured on each database. A round needs up to 5 GB of disk space.
    #[arg(long, default_value_t = ROUNDS, value_parser = value_parser!(u32).range(1..=9))]
    rounds: u32,
    /// The binary log written before each fault on the database in use, in MB.
    #[arg(long, default_value_t = BINLOG_MEGABYTES, value_parser = value_parser!(u64).range(..=950))]
    binlog_megabytes: u64,
    /// sysbench transactions per second, in addition to the demo's writer.
    #[arg(long, default_value_t = RATE, value_parser = value_parser!(u32).range(1..=10_000))]
    rate: u32,
    #[command(flatten)]
    program: Program,
}

impl Options {
    pub(crate) fn new(program: Program) -> Self {
        Self {
            rounds: ROUNDS,
            binlog_megabytes: BINLOG_MEGABYTES,
            rate: RATE,
            program,
        }
    }
}

/// Runs the benchmark on a new local cluster. After a failure, it prints the measurements so far
/// and leaves the cluster running.
pub(crate) fn measure(options: &Options) -> Result<(), DemoError> {
    let terminal = &mut Terminal::new();
    let name = demo_cluster_name();
    let (harness, account, ready_seconds) =
        create_cluster(&options.program, &name, &manifest(&name), terminal)?;
    let writer = start_writer(&harness, &name, TABLE, WriterLoad::Benchmark)?;
    let mut bench = Benchmark {
        options,
        account,
        play: DemoRun::new(&harness, name, writer, ready_seconds),
        samples: Vec::new(),
    };
    let measured = bench.measure_all(terminal);
    let history = bench.play.stop_writer(terminal)?;
    let verified = measured.and_then(|()| verify_demo(&mut bench.play, &history, terminal));
    bench.print(&history);
    verified?;
    stop_test_bed(terminal)
}

struct Benchmark<'a> {
    options: &'a Options,
    account: FloorAccount,
    play: DemoRun<'a>,
    /// One for each step of `play`, whose report supplies the write gaps at the end.
    samples: Vec<Sample>,
}

impl Benchmark<'_> {
    fn measure_all(&mut self, terminal: &mut Terminal) -> Result<(), DemoError> {
        // With AUTO_INCREMENT, the IDs could have gaps.
        run(self
            .sysbench(Usage::Empty)?
            .args(["--auto-inc=off", "prepare"]))?;
        let faults: Vec<Fault> = (0..self.options.rounds).flat_map(|_| FAULTS).collect();
        for fault in &faults {
            self.measure(fault, Usage::Empty, terminal)?;
        }
        self.database()?.load_data(terminal)?;
        for fault in &faults {
            self.database()?
                .fill_binlogs(self.options.binlog_megabytes, terminal)?;
            self.measure(fault, Usage::InUse, terminal)?;
        }
        Ok(())
    }

    fn measure(
        &mut self,
        fault: &Fault,
        usage: Usage,
        terminal: &mut Terminal,
    ) -> Result<(), DemoError> {
        let load = self.start_load(usage, terminal)?;
        let before = self.play.harness.snapshot(&self.play.name)?;
        let measured = self.play.measure(fault, terminal);
        let rates = load.rates()?;
        load.stop()?;
        measured?;
        let previous = before.as_ref().and_then(|it| last_change(it, fault));
        let reported = self.reported_gap(fault, previous, terminal)?;
        terminal.log(&format!("  gap in the status: {}", format_gap(reported)));
        self.samples.push(Sample {
            fault: fault.title(),
            usage,
            gap_milliseconds: 0,
            reported_milliseconds: reported,
            rates,
        });
        Ok(())
    }

    fn start_load(&self, usage: Usage, terminal: &mut Terminal) -> Result<SteadyLoad, DemoError> {
        let mut command = self.sysbench(usage)?;
        command.args(["--threads=4", &format!("--rate={}", self.options.rate)]);
        let load = SteadyLoad::start(command, OnExit::Restart)?;
        let wait = WaitOptions {
            what: &format!("sysbench to report commits in {}", load.log.display()),
            seconds_max: LOAD_START_SECONDS_MAX,
        };
        let DemoRun { harness, name, .. } = &self.play;
        harness.wait(&wait, terminal, name, |_| {
            let seconds = load.rates()?.iter().filter(|rate| **rate > 0).count();
            Ok((seconds >= WARM_UP_SECONDS).then_some(()))
        })?;
        Ok(load)
    }

    /// Returns `None` if the status reports no new gap, as when the primary was restarted in place.
    fn reported_gap(
        &self,
        fault: &Fault,
        previous: Option<&PrimaryChangeStatus>,
        terminal: &mut Terminal,
    ) -> Result<Option<u64>, HarnessError> {
        let wait = WaitOptions {
            what: "the status to report the write gap",
            seconds_max: STATUS_SECONDS_MAX,
        };
        let is_new = |change: &&PrimaryChangeStatus| previous.is_none_or(|it| it.at != change.at);
        let DemoRun { harness, name, .. } = &self.play;
        let gap = harness.wait(&wait, terminal, name, |_| {
            let now = harness.snapshot(name)?;
            let change = now.as_ref().and_then(|it| last_change(it, fault));
            Ok(change
                .filter(is_new)
                .and_then(|it| it.write_gap_milliseconds))
        });
        match gap {
            Err(HarnessError::Timeout { .. }) => Ok(None),
            other => other.map(Some),
        }
    }

    fn database(&self) -> Result<Database<'_>, HarnessError> {
        Database::connect(self.play.harness, &self.play.name, &self.account)
    }

    fn sysbench(&self, usage: Usage) -> Result<Command, HarnessError> {
        let target = self.play.harness.primary_target(&self.play.name, TABLE)?;
        let mut command = sysbench::on_client_host(self.play.harness, &target)?;
        command.arg(format!("--table-size={}", usage.rows()));
        Ok(command)
    }

    fn print(mut self, history: &WriteHistory) {
        let actions = phases::finished_actions(self.play.harness);
        let steps = self.play.into_report().steps;
        for (sample, step) in self.samples.iter_mut().zip(&steps) {
            sample.gap_milliseconds = step.gap_milliseconds;
        }
        let (empty, in_use) =
            steps.split_at(self.samples.partition_point(|it| it.usage == Usage::Empty));
        for fault in FAULTS {
            for (usage, steps) in [(Usage::Empty, empty), (Usage::InUse, in_use)] {
                print_breakdowns(fault.title(), usage.title(), steps, history, &actions);
            }
        }
        println!("\n{}", table(&self.samples));
    }
}

fn last_change<'a>(snapshot: &'a StatusSnapshot, fault: &Fault) -> Option<&'a PrimaryChangeStatus> {
    let status = snapshot.resource.status.as_ref()?;
    if matches!(fault, Fault::SwitchOver { .. }) {
        status.last_switchover.as_ref()
    } else {
        status.last_failover.as_ref()
    }
}
