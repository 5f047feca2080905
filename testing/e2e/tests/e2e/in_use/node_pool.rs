//! A node pool upgrade: drains each node in turn, as soon as the PodDisruptionBudget allows.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use e2e::{ClientConfig, ClusterFixture, Topology, Undo, test_bed};

use super::database::BusyDatabase;

/// On the primary. The replicas need longer, because they apply it at the same time on one machine.
const ALTER_DURATION: Duration = Duration::from_secs(50);
/// Takes over 4 s, which is longer than a switchover waits for a statement.
const BATCH: &str = "UPDATE items SET v = v + 1 + SLEEP(0.002)";

pub(super) fn upgrade_during_batch_job_and_migration(topology: &Topology<'_>) {
    let cluster = topology.cluster;
    let database = BusyDatabase::start(topology);
    let alter = calibrate_alter(cluster);
    let service = cluster.service_client("primary");
    let is_finished = AtomicBool::new(false);
    let batches = thread::scope(|scope| {
        let finish = Undo(|| is_finished.store(true, Ordering::Relaxed));
        let job = scope.spawn(|| run_batch_job(&service, &is_finished));
        let started = Instant::now();
        let mut migration = database.start_statement(&alter);
        // The first node returns when the ALTER commits, so the drain of the primary's node begins
        // at the worst moment: both replicas have all of it to apply.
        let cordon = drain_node_of(&database, &topology.replicas[0]);
        database.wait_without_outage("the ALTER to commit", |_| migration.output() == "done\n");
        println!("the ALTER took {:.0?}", started.elapsed());
        drop(cordon);
        for pod in [&topology.primary, &topology.replicas[1]] {
            drop(drain_node_of(&database, pod));
        }
        drop(finish);
        job.join().unwrap()
    });

    // The first switchover may choose the instance whose node is drained last.
    let switchovers = database.finish_planned_work();
    assert!((1..=2).contains(&switchovers), "{switchovers} switchovers");
    assert!(batches > 0, "no batch committed");
    let is_complete = format!("SELECT MIN(v) = MAX(v) AND MIN(v) >= {batches} FROM items");
    assert_eq!(cluster.app_sql(&is_complete), "1");
    assert_eq!(cluster.app_sql("SELECT COUNT(digest) FROM orders"), "2000");
}

/// Returns an ALTER TABLE that takes about [`ALTER_DURATION`] on this machine, with little data.
fn calibrate_alter(cluster: &ClusterFixture) -> String {
    const SAMPLE_REPEATS: u128 = 100_000;
    let alter = |repeats| {
        format!(
            "ALTER TABLE orders ADD digest CHAR(128) AS (SHA2(REPEAT(id, {repeats}), 512)) STORED"
        )
    };
    let service = cluster.service_client("primary");
    let started = Instant::now();
    service.sql(&alter(SAMPLE_REPEATS)).unwrap();
    let sample = started.elapsed();
    service.sql("ALTER TABLE orders DROP digest").unwrap();
    alter(SAMPLE_REPEATS * ALTER_DURATION.as_millis() / sample.as_millis())
}

/// Repeats the batch, also after a switchover has ended it. Returns how many were acknowledged.
fn run_batch_job(service: &ClientConfig, is_finished: &AtomicBool) -> u32 {
    let mut acknowledged = 0;
    while !is_finished.load(Ordering::Relaxed) {
        acknowledged += u32::from(service.sql(BATCH).is_ok());
    }
    acknowledged
}

/// The node stays cordoned until the result is dropped.
fn drain_node_of(database: &BusyDatabase<'_>, pod: &str) -> Undo<impl Fn() + use<>> {
    database.assert_not_killed(pod);
    let node = database.node_of(pod);
    let cordon = database.cordon_node_of(pod);
    let started = Instant::now();
    let arguments = ["drain", &node, "--delete-emptydir-data", "--timeout=4m"];
    thread::scope(|scope| {
        let drain = scope.spawn(|| test_bed().cluster.kubectl(arguments).unwrap());
        database.wait_without_outage(&format!("the drain of {node}"), |_| drain.is_finished());
    });
    println!("drained the node of {pod} in {:.0?}", started.elapsed());
    cordon
}
