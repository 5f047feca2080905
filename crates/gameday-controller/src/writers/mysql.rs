//! Runs the `verify` workload against the primary Service, as the application user and in dedicated
//! tables. It does not involve the operator.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::{mpsc, watch};
use verify::{
    Address, Attempt, Copy, Endpoint, History, MYSQL_PORT, Place, Tls, Work, chain, make_anew,
    read_everywhere, remove, wall_micros,
};

use super::{Database, Target};

/// The write rate is low: the goal is to measure availability, not to generate load.
const CLIENTS: u32 = 4;
const PAUSE: Duration = Duration::from_millis(200);
const PROBE_EVERY: Duration = Duration::from_millis(100);
/// Limits the probes in flight while the primary is unresponsive.
const PROBES_AT_ONCE: usize = 20;
/// Long enough to outlast a change of primary.
const MAKE: Duration = Duration::from_secs(20);
/// The time allowed for reading the primary, and for each instance to catch up with it.
const SETTLE: Duration = Duration::from_mins(2);
/// Kept short because it delays the deletion of a run.
const REMOVE: Duration = Duration::from_secs(10);
const PREFIX: &str = "katazuke_gameday";

/// The database implementation for real MySQL servers.
#[derive(Debug, Clone, Copy)]
pub struct MySql;

impl Target {
    /// The location of the test tables, which one run at a time uses.
    pub(super) fn place(&self) -> Place {
        Place {
            schema: self.database.clone(),
            made: false,
            prefix: PREFIX.to_owned(),
        }
    }

    fn endpoint(&self, host: String) -> Endpoint {
        let address = Address {
            host,
            port: MYSQL_PORT,
        };
        let tls = Tls::VerifiedBy(self.authority.clone());
        Endpoint::new(address, &self.account, &tls, None)
    }

    fn primary(&self) -> Endpoint {
        let host = manifests::names::primary_host(&self.namespace, &self.cluster);
        self.endpoint(host)
    }
}

impl Database for MySql {
    fn make(&self, at: Target) -> BoxFuture<'static, Result<(), String>> {
        Box::pin(async move {
            let made = make_anew(&at.primary(), &at.place(), MAKE).await;
            made.map_err(|error| chain(&error))
        })
    }

    fn write(
        &self,
        at: Target,
        record: mpsc::UnboundedSender<Attempt>,
        stopped: watch::Receiver<bool>,
    ) -> BoxFuture<'static, ()> {
        let work = Work {
            endpoint: at.primary(),
            tables: at.place().tables(),
            clients: CLIENTS,
            pause: PAUSE,
            probe_every: PROBE_EVERY,
            probes_at_once: PROBES_AT_ONCE,
            // Time-based IDs do not collide with those of earlier runs.
            first_id: wall_micros(),
            gtids: true,
        };
        Box::pin(verify::write(work, record, stopped))
    }

    fn read(&self, at: Target, history: Arc<History>) -> BoxFuture<'static, Vec<Copy>> {
        Box::pin(async move {
            let hosts = (0..at.instances)
                .map(|one| manifests::names::advertised(&at.namespace, &at.cluster, one));
            let instances: Vec<Endpoint> = hosts.map(|host| at.endpoint(host)).collect();
            let tables = at.place().tables();
            read_everywhere(&at.primary(), &instances, &history, &tables, SETTLE).await
        })
    }

    fn remove(&self, at: Target) -> BoxFuture<'static, Result<(), String>> {
        Box::pin(async move {
            let removed = remove(&at.primary(), &at.place(), REMOVE).await;
            removed.map_err(|error| chain(&error))
        })
    }
}
