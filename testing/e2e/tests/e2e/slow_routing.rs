//! A connection pool behind a kube-proxy that applies changes only every 10 s, as on GKE without
//! Dataplane V2.

use std::io::{BufRead, BufReader, PipeReader, Write};
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use e2e::{ClientConfig, ClusterFixture, Undo, test_bed};
use serde_json::json;
use testbed::cluster::DEFAULT_SYNC_PERIOD;
use testbed::host::run;

const SYNC_PERIOD: Duration = Duration::from_secs(10);

#[test]
fn no_pooled_session_stays_on_the_former_primary() {
    let cluster = &ClusterFixture::create("slow-routing", &json!({"replicas": 3}));
    let former = cluster.wait_until_healthy().primary().unwrap().to_owned();
    cluster.app_sql("CREATE TABLE orders (id SERIAL PRIMARY KEY)");
    let nodes = &test_bed().cluster;
    let _restore = Undo(|| drop(nodes.set_client_sync_period(DEFAULT_SYNC_PERIOD)));
    nodes.set_client_sync_period(SYNC_PERIOD).unwrap();
    let mut pool = Pool {
        service: cluster.service_client("primary"),
        sessions: [None, None],
    };
    let all_written = [Outcome::Written; 2];
    assert_eq!(pool.write(), all_written);

    wait_for_start_of_sync_period(cluster);
    let started = Instant::now();
    test_bed().switch_over(&cluster.name, "slow", None).unwrap();
    let mut previous = all_written;
    cluster.poll_with_timeout(30, "every session to write on the new primary", || {
        let status = test_bed().snapshot(&cluster.name).unwrap().unwrap();
        let outcomes = pool.write();
        if std::mem::replace(&mut previous, outcomes) != outcomes {
            println!("after {:.1?}: {outcomes:?}", started.elapsed());
        }
        status.primary().is_some_and(|it| it != former) && outcomes == all_written
    });
    assert!(started.elapsed() > SYNC_PERIOD / 2, "routing was not slow");
    cluster.wait_until_healthy();
}

/// Creates Services until kube-proxy postpones one, and returns when it has applied that one.
fn wait_for_start_of_sync_period(cluster: &ClusterFixture) {
    let was_postponed = |number: u8| {
        let name = format!("other-{number}");
        cluster.kubectl(&["create", "service", "clusterip", &name, "--tcp=80"]);
        let created = Instant::now();
        cluster.poll_until("kube-proxy to apply a Service", || {
            let mut nft = test_bed().cluster.on_client_host();
            let rules = run(nft.args(["nft", "list", "ruleset"])).unwrap();
            rules.contains(&format!("{}/{name}", cluster.name.namespace))
        });
        created.elapsed() > SYNC_PERIOD / 2
    };
    // Older versions allow a burst of two updates.
    assert!((0..5).any(was_postponed), "kube-proxy postponed no update");
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Written,
    /// Error 1290.
    ReadOnly,
    Disconnected,
}

/// Like most pools, it replaces a session that is broken, but not one whose statement failed.
struct Pool {
    service: ClientConfig,
    sessions: [Option<Session>; 2],
}

impl Pool {
    /// Writes once on each session.
    fn write(&mut self) -> [Outcome; 2] {
        self.sessions.each_mut().map(|slot| {
            let session = slot.get_or_insert_with(|| Session::open(&self.service));
            let outcome = session.write();
            slot.take_if(|_| outcome == Outcome::Disconnected);
            outcome
        })
    }
}

/// A `mysql` client that continues after errors.
struct Session {
    client: Child,
    output: BufReader<PipeReader>,
}

impl Session {
    fn open(service: &ClientConfig) -> Self {
        let (reader, writer) = std::io::pipe().unwrap();
        let mut command = service.mysql();
        command.arg("--force").stdin(Stdio::piped());
        command.stdout(writer.try_clone().unwrap()).stderr(writer);
        Self {
            client: command.spawn().unwrap(),
            output: BufReader::new(reader),
        }
    }

    fn write(&mut self) -> Outcome {
        let input = self.client.stdin.as_mut().unwrap();
        // If the client has exited, its output ends too.
        let _ = writeln!(input, "INSERT INTO orders VALUES ();\nSELECT 'done';");
        let mut outcome = Outcome::Written;
        for line in (&mut self.output).lines().map(Result::unwrap) {
            if line == "done" {
                return outcome;
            } else if line.starts_with("ERROR 1290") {
                outcome = Outcome::ReadOnly;
            } else if line.starts_with("ERROR") {
                break;
            }
        }
        Outcome::Disconnected
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        // Fails only if the client has already exited.
        let _ = self.client.kill();
        let _ = self.client.wait();
    }
}
