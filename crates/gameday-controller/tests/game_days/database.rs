//! A fake database that acknowledges a write every 100 ms while the cluster is writable and stores
//! it on every server.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future::BoxFuture;
use gameday_controller::writers::{Database, Target};
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;
use verify::{Answer, Attempt, Copy, History, PROBE, Reading, Standing};

use super::ground::Cluster;

const PROBE_EVERY: Duration = Duration::from_millis(100);

pub(crate) struct Rows(pub(crate) Arc<Mutex<Cluster>>);

impl Database for Rows {
    fn make(&self, _: Target) -> BoxFuture<'static, Result<(), String>> {
        let cluster = self.0.clone();
        Box::pin(async move {
            let mut cluster = cluster.lock().unwrap();
            cluster.tables = true;
            cluster.rows.clear();
            Ok(())
        })
    }

    fn write(
        &self,
        _: Target,
        record: mpsc::UnboundedSender<Attempt>,
        stopped: watch::Receiver<bool>,
    ) -> BoxFuture<'static, ()> {
        let cluster = self.0.clone();
        Box::pin(async move {
            let begun = Instant::now();
            for id in 1.. {
                if *stopped.borrow() {
                    return;
                }
                let at = u64::try_from(begun.elapsed().as_micros()).unwrap();
                let answer = write(&mut cluster.lock().unwrap(), id);
                let _sent = record.send(Attempt {
                    id,
                    client: PROBE,
                    started_micros: at,
                    ended_micros: at,
                    answer,
                    link: None,
                });
                tokio::time::sleep(PROBE_EVERY).await;
            }
        })
    }

    /// Honors the target's instance count and credentials.
    fn read(&self, at: Target, _: Arc<History>) -> BoxFuture<'static, Vec<Copy>> {
        let cluster = self.0.clone();
        Box::pin(async move {
            let cluster = cluster.lock().unwrap();
            let names = cluster.servers.iter().map(|server| server.name.clone());
            let hosts: Vec<String> = names.chain(["shop-primary".to_owned()]).collect();
            let copy = |address: &str, standing| Copy {
                address: address.to_owned(),
                standing,
                reading: if at.account.password != cluster.password {
                    Err("access denied".to_owned())
                } else if !hosts.iter().any(|host| host == address) {
                    Err("no such host".to_owned())
                } else {
                    Ok(Reading {
                        server: address.to_owned(),
                        executed: String::new(),
                        checksum: None,
                        ids: cluster.rows.iter().copied().collect(),
                        entries: Vec::new(),
                    })
                },
                beyond: Ok(BTreeSet::new()),
            };
            let instances = (0..at.instances)
                .map(|ordinal| copy(&format!("shop-{ordinal}"), Standing::CaughtUp));
            let primary = copy("shop-primary", Standing::Endpoint);
            std::iter::once(primary).chain(instances).collect()
        })
    }

    fn remove(&self, _: Target) -> BoxFuture<'static, Result<(), String>> {
        self.0.lock().unwrap().tables = false;
        Box::pin(async { Ok(()) })
    }
}

fn write(cluster: &mut Cluster, id: u64) -> Answer {
    if !cluster.takes_writes() {
        let why = "no answer".to_owned();
        return Answer::Unknown { why };
    }
    cluster.rows.push(id);
    Answer::Acknowledged {
        server: cluster.primary(),
        gtid: None,
    }
}
