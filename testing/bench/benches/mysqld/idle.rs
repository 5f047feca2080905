//! `cargo xtask bench idle`: measures the CPU time of an idle primary and replica, and compares it
//! with an identical pair whose agents were killed. Then measures start-up with a small and a large
//! binlog.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use bench::resources::{CpuMeter, bytes_read, cpu_time};
use mysql_async::prelude::Queryable;
use nix::sys::signal::Signal;
use testbed::image::MysqlImage::V9_7;
use tokio::time::sleep;
use wire::{Command, VolumeState};

use super::run_on;
use super::steps::{agent_pid, watch_agents};
use crate::tier::{Cluster, instance::Instance};
use crate::{Outcome, program::Program};

const IDLE_CLIENTS: usize = 500;
/// Longer than active mode and the checks that follow it.
const SETTLING_TIME: Duration = Duration::from_secs(20);
const MEASURING_TIME: Duration = Duration::from_secs(30);
const LARGE_BINLOG_MEGABYTES: u32 = 256;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The `katazuke` binary to measure, such as a release build. Defaults to a debug build.
    #[arg(long)]
    binary: Option<PathBuf>,
}

pub(crate) fn start(options: &Options) -> Outcome {
    let binary = options.binary.clone();
    let program = binary.is_some().then_some(Program { binary });
    run_on(V9_7, program.as_ref(), 30, async {
        Box::pin(measure_idle()).await;
        Box::pin(measure_startup()).await;
    })
}

async fn measure_idle() {
    let start = || Cluster::start_writable_with(2, &["max_connections=1000"]);
    let (managed, mut unmanaged) = tokio::join!(start(), start());
    for cluster in [&managed, &unmanaged] {
        cluster.execute(1, Command::ServeReads).await;
    }
    for instance in &mut unmanaged.instances {
        instance.kill_agent();
    }
    watch_agents(&managed).await;
    println!("CPU time in percent of one core, over {MEASURING_TIME:?}");
    println!("clients  instance   agent  mysqld  unmanaged  difference");
    let mut clients = Vec::new();
    for count in [0, IDLE_CLIENTS] {
        for instance in managed.instances.iter().chain(&unmanaged.instances) {
            for _ in 0..count {
                clients.push(instance.auditor_client().await.unwrap());
            }
        }
        sleep(SETTLING_TIME).await;
        let meters = [0, 1].map(|ordinal| {
            let instance = &managed.instances[ordinal];
            [
                CpuMeter::start_precise(agent_pid(instance)),
                CpuMeter::start_precise(instance.mysqld_pid()),
                CpuMeter::start_precise(unmanaged.instances[ordinal].mysqld_pid()),
            ]
        });
        sleep(MEASURING_TIME).await;
        for (role, meters) in ["primary", "replica"].into_iter().zip(meters) {
            let [agent, mysqld, alone] = meters.map(|meter| meter.percent().unwrap());
            let extra = mysqld - alone;
            println!("{count:7}  {role:8} {agent:7.2} {mysqld:7.2} {alone:10.2} {extra:11.2}");
        }
    }
}

async fn measure_startup() {
    let mut cluster = Cluster::start_writable(1).await;
    println!("\nStart-up after both processes were killed");
    println!("binlog  volume reported  agent CPU until mysqld runs  bytes read");
    for megabytes in [0, LARGE_BINLOG_MEGABYTES] {
        write_binlog(&cluster.instances[0], megabytes).await;
        sleep(SETTLING_TIME).await;
        let instance = &mut cluster.instances[0];
        instance.kill_agent();
        instance.signal_mysqld(Signal::SIGKILL);
        // The volume stays locked until mysqld has exited.
        sleep(Duration::from_secs(1)).await;
        let started = Instant::now();
        instance.start();
        let has_data = |state: &wire::AgentState| matches!(state.volume, VolumeState::Data { .. });
        instance.wait_for_state("data", has_data).await;
        let reported = started.elapsed();
        let pid = agent_pid(instance);
        let mut stream = instance.watch().await.unwrap();
        cluster.execute(0, Command::Boot).await;
        while !stream
            .next()
            .await
            .unwrap()
            .state
            .is_some_and(|state| matches!(state.mysqld, wire::MysqldState::Running { .. }))
        {
        }
        let cpu = cpu_time(pid).unwrap();
        let bytes = bytes_read(pid).unwrap();
        println!("{megabytes:3} MB {reported:16.0?} {cpu:28.0?} {bytes:11}");
        cluster.execute(0, Command::Open { k: 0 }).await;
    }
}

/// Writes about one megabyte per statement, without growing the table.
async fn write_binlog(instance: &Instance, megabytes: u32) {
    let mut client = instance.client().await.unwrap();
    let create = "CREATE TABLE IF NOT EXISTS t (id INT PRIMARY KEY, n INT, filler TEXT)";
    let fill = "REPLACE INTO t WITH RECURSIVE ids AS (SELECT 1 AS id UNION ALL SELECT id+1 \
                FROM ids WHERE id<100) SELECT id, 0, REPEAT('x', 5000) FROM ids";
    let updates = (0..megabytes).map(|_| "UPDATE t SET n=n+1");
    for statement in [create, fill].into_iter().chain(updates) {
        client.query_drop(statement).await.unwrap();
    }
}
