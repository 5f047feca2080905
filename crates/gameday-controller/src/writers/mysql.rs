//! Runs the `verify` workload against the primary Service, as the application user and in dedicated
//! tables. It does not involve the operator.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::{mpsc, watch};
use verify::{
    MYSQL_PORT, MysqlEndpoint, ServerAddress, ServerReadResult, TableLocation, TlsMode,
    WorkloadConfig, WriteAttempt, WriteHistory, drop_workload_tables, format_error_chain,
    read_all_servers, recreate_tables, wall_micros,
};

use super::{WorkloadDatabase, WriterTarget};

/// The write rate is low: the goal is to measure availability, not to generate load.
const CLIENTS: u32 = 4;
const WRITE_INTERVAL: Duration = Duration::from_millis(200);
const PROBE_INTERVAL: Duration = Duration::from_millis(100);
/// Limits the probes in flight while the primary is unresponsive.
const MAX_CONCURRENT_PROBES: usize = 20;
/// Long enough to outlast a change of primary.
const CREATE_TABLES_TIMEOUT: Duration = Duration::from_secs(20);
/// The time allowed for reading the primary, and for each instance to catch up with it.
const CATCH_UP_TIMEOUT: Duration = Duration::from_mins(2);
/// Kept short because it delays the deletion of a run.
const DROP_TABLES_TIMEOUT: Duration = Duration::from_secs(10);
const TABLE_PREFIX: &str = "katazuke_gameday";

#[derive(Debug, Clone, Copy)]
pub struct MySqlDatabase;

impl WriterTarget {
    /// The location of the test tables, which one run at a time uses.
    pub(super) fn table_location(&self) -> TableLocation {
        TableLocation {
            schema: self.database.clone(),
            owns_schema: false,
            prefix: TABLE_PREFIX.to_owned(),
        }
    }

    fn endpoint(&self, host: String) -> MysqlEndpoint {
        let address = ServerAddress {
            host,
            port: MYSQL_PORT,
        };
        let tls = TlsMode::VerifyWithCaPem(self.ca_pem.clone());
        MysqlEndpoint::new(address, &self.account, &tls, None)
    }

    fn primary_endpoint(&self) -> MysqlEndpoint {
        let host = manifests::names::primary_host(&self.namespace, &self.cluster);
        self.endpoint(host)
    }
}

impl WorkloadDatabase for MySqlDatabase {
    fn create_tables(&self, target: WriterTarget) -> BoxFuture<'static, Result<(), String>> {
        Box::pin(async move {
            let endpoint = target.primary_endpoint();
            let location = target.table_location();
            let created = recreate_tables(&endpoint, &location, CREATE_TABLES_TIMEOUT).await;
            created.map_err(|error| format_error_chain(&error))
        })
    }

    fn run_writes(
        &self,
        target: WriterTarget,
        record: mpsc::UnboundedSender<WriteAttempt>,
        stopped: watch::Receiver<bool>,
    ) -> BoxFuture<'static, ()> {
        let workload = WorkloadConfig {
            endpoint: target.primary_endpoint(),
            tables: target.table_location().tables(),
            clients: CLIENTS,
            pause: watch::channel(WRITE_INTERVAL).1,
            probe_interval: PROBE_INTERVAL,
            max_concurrent_probes: MAX_CONCURRENT_PROBES,
            login_interval: Some(PROBE_INTERVAL),
            // Time-based IDs do not collide with those of earlier runs.
            first_id: wall_micros(),
            track_gtids: true,
        };
        Box::pin(verify::run_write_workload(workload, record, stopped))
    }

    fn read_rows(
        &self,
        target: WriterTarget,
        history: Arc<WriteHistory>,
    ) -> BoxFuture<'static, Vec<ServerReadResult>> {
        Box::pin(async move {
            let hosts = (0..target.instances).map(|ordinal| {
                manifests::names::instance_host(&target.namespace, &target.cluster, ordinal)
            });
            let instances: Vec<MysqlEndpoint> = hosts.map(|host| target.endpoint(host)).collect();
            let tables = target.table_location().tables();
            let endpoint = target.primary_endpoint();
            read_all_servers(&endpoint, &instances, &history, &tables, CATCH_UP_TIMEOUT).await
        })
    }

    fn drop_tables(&self, target: WriterTarget) -> BoxFuture<'static, Result<(), String>> {
        Box::pin(async move {
            let endpoint = target.primary_endpoint();
            let location = target.table_location();
            let removed = drop_workload_tables(&endpoint, &location, DROP_TABLES_TIMEOUT).await;
            removed.map_err(|error| format_error_chain(&error))
        })
    }
}
