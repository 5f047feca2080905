//! Real MySQL servers behind a TCP proxy that routes to the primary, like a Service. A failed step
//! fails the test without a retry.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::{Duration, Instant};

use conformance::{RealServers, ServerId};
use mysql_async::prelude::{FromRow, Queryable};
use mysql_async::{Conn, OptsBuilder};
use sim::scripted::{ProcessControl, Statement, Step, StepResult, Switch};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use verify::{
    MysqlCredentials, MysqlEndpoint, ReportFormat, ServerAddress, TlsMode, VerifyError,
    VerifyOptions, VerifyReport,
};

const WAIT_TIMEOUT: Duration = Duration::from_mins(1);

pub(crate) const A: ServerId = ServerId(0);
pub(crate) const B: ServerId = ServerId(1);
pub(crate) const C: ServerId = ServerId(2);

pub(crate) struct TestCluster {
    lab: RealServers,
    /// The proxy's listening port.
    proxy_port: u16,
    /// The port that the proxy forwards to.
    primary_port: Arc<AtomicU16>,
}

/// A running `verify` task.
pub(crate) struct VerifyTask {
    stop: watch::Sender<bool>,
    task: JoinHandle<Result<VerifyReport, VerifyError>>,
}

impl VerifyTask {
    /// Stops writing, like Ctrl-C, and waits for the report.
    pub(crate) async fn finish(self) -> VerifyReport {
        self.stop.send(true).unwrap();
        self.task.await.unwrap().unwrap()
    }
}

impl TestCluster {
    /// Starts servers with client access disabled. The proxy routes to the first.
    pub(crate) async fn start(servers: u32) -> Self {
        let mut lab = RealServers::new(servers).await.unwrap();
        let primary_port = Arc::new(AtomicU16::new(lab.port(A).unwrap()));
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
        let proxy_port = listener.local_addr().unwrap().port();
        tokio::spawn(run_proxy(listener, Arc::clone(&primary_port)));
        Self {
            lab,
            proxy_port,
            primary_port,
        }
    }

    pub(crate) async fn execute(&mut self, server: ServerId, statements: &[Statement]) {
        for statement in statements {
            self.step(Step::Statement(server, *statement)).await;
        }
    }

    pub(crate) async fn signal(&mut self, server: ServerId, signal: ProcessControl) {
        self.step(Step::Process(server, signal)).await;
    }

    async fn step(&mut self, step: Step) {
        assert_eq!(self.lab.step(&step).await, Ok(StepResult::Done), "{step:?}");
    }

    /// Starts replication, with or without semi-sync acknowledgements.
    pub(crate) async fn start_replication(
        &mut self,
        replica: ServerId,
        source: ServerId,
        acks: Switch,
    ) {
        let receive = [
            Statement::Acks(acks),
            Statement::Source(source),
            Statement::Applier(Switch::On),
            Statement::Receiver(Switch::On),
            // Allow the application account to read.
            Statement::Offline(Switch::Off),
        ];
        self.execute(replica, &receive).await;
    }

    /// Waits for the relay log to be applied, then makes the server the primary.
    pub(crate) async fn promote(&mut self, server: ServerId, semi_sync: Option<u32>) {
        let applied = self
            .query_scalar(
                server,
                "SELECT WAIT_FOR_EXECUTED_GTID_SET(received_transaction_set, 60) \
                 FROM performance_schema.replication_connection_status",
            )
            .await;
        assert_eq!(applied, 0, "the relay log was not applied in time");
        // STOP REPLICA alone takes 60 s if the relay log ends in a partial transaction (fact 13).
        let coordinator = "SELECT processlist_id FROM performance_schema.threads \
                           WHERE name = 'thread/sql/replica_sql'";
        let id = self.query_scalar(server, coordinator).await;
        self.lab.kill_thread(server, id).await.unwrap();
        let promote = [
            Statement::Receiver(Switch::Off),
            Statement::Applier(Switch::Off),
            Statement::Reset,
            Statement::SemiSync(semi_sync),
            Statement::Open,
        ];
        self.execute(server, &promote).await;
        let port = self.lab.port(server).unwrap();
        self.primary_port.store(port, Ordering::Relaxed);
    }

    /// Starts `verify`, as the command line would.
    pub(crate) fn verify(
        &mut self,
        instances: &[ServerId],
        configure: impl FnOnce(&mut VerifyOptions),
    ) -> VerifyTask {
        let mut options = VerifyOptions {
            host: "127.0.0.1".to_owned(),
            port: self.proxy_port,
            user: "app".to_owned(),
            password_file: None,
            tls_ca: None,
            no_tls: false,
            instances: instances
                .iter()
                .map(|server| self.address(*server))
                .collect(),
            schema: "katazuke_verify".to_owned(),
            seconds: 600,
            logins: false,
            rate: 200,
            clients: 4,
            patience_milliseconds: 1_000,
            settle_seconds: 30,
            history: None,
            keep: false,
            check: None,
            output: ReportFormat::Text,
        };
        configure(&mut options);
        let (stop, stopped) = watch::channel(false);
        let task = tokio::spawn(async move { verify::verify(&options, stopped).await });
        VerifyTask { stop, task }
    }

    pub(crate) fn address(&mut self, server: ServerId) -> ServerAddress {
        ServerAddress {
            host: "127.0.0.1".to_owned(),
            port: self.lab.port(server).unwrap(),
        }
    }

    /// Returns a direct endpoint, with the account that `verify` uses.
    pub(crate) fn endpoint(&mut self, server: ServerId) -> MysqlEndpoint {
        let account = MysqlCredentials {
            user: "app".to_owned(),
            password: String::new(),
        };
        MysqlEndpoint::new(self.address(server), &account, &TlsMode::Encrypted, None)
    }

    pub(crate) async fn create_schema(&mut self, server: ServerId, schema: &str) {
        let statement = format!("CREATE DATABASE {schema}");
        let _nothing: Vec<u64> = self.query_rows(server, &statement).await;
    }

    pub(crate) async fn table_count(&mut self, server: ServerId, schema: &str) -> u64 {
        let count = format!(
            "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = '{schema}'"
        );
        self.query_scalar(server, &count).await
    }

    /// Queries a server directly, bypassing the proxy.
    async fn query_rows<T>(&mut self, server: ServerId, question: &str) -> Vec<T>
    where
        T: FromRow + Send + 'static,
    {
        let options = OptsBuilder::default()
            .ip_or_hostname("127.0.0.1")
            .tcp_port(self.lab.port(server).unwrap())
            .user(Some("app"))
            .prefer_socket(false);
        let mut conn = Conn::new(options).await.unwrap();
        conn.query(question).await.unwrap()
    }

    /// Returns the first value of a query.
    pub(crate) async fn query_scalar(&mut self, server: ServerId, question: &str) -> u64 {
        self.query_rows(server, question).await[0]
    }

    /// Returns the IDs of all writes on a server.
    pub(crate) async fn write_ids(&mut self, server: ServerId) -> BTreeSet<u64> {
        let all = "SELECT id FROM katazuke_verify.katazuke_verify_set UNION ALL \
             SELECT id FROM katazuke_verify.katazuke_verify_entries";
        self.query_rows(server, all).await.into_iter().collect()
    }

    /// Counts the schemas named `katazuke_verify`.
    pub(crate) async fn schema_count(&mut self, server: ServerId) -> u64 {
        let query = "SELECT COUNT(*) FROM information_schema.schemata \
             WHERE schema_name = 'katazuke_verify'";
        self.query_scalar(server, query).await
    }

    pub(crate) async fn append_count(&mut self, server: ServerId) -> u64 {
        let exists_query = "SELECT COUNT(*) FROM information_schema.tables \
             WHERE table_name = 'katazuke_verify_entries'";
        if self.query_scalar(server, exists_query).await == 0 {
            return 0;
        }
        let count = "SELECT COUNT(*) FROM katazuke_verify.katazuke_verify_entries";
        self.query_scalar(server, count).await
    }

    /// Waits until the server has `more` additional appends.
    pub(crate) async fn wait_for_appends(&mut self, server: ServerId, more: u64) {
        let expected = self.append_count(server).await + more;
        let deadline = Instant::now() + WAIT_TIMEOUT;
        loop {
            let actual = self.append_count(server).await;
            if actual >= expected {
                return;
            }
            assert!(
                Instant::now() < deadline,
                "expected {expected} appends, got {actual}"
            );
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}

async fn run_proxy(listener: TcpListener, primary: Arc<AtomicU16>) {
    while let Ok((mut client, _)) = listener.accept().await {
        let port = primary.load(Ordering::Relaxed);
        tokio::spawn(async move {
            // If the server is down, the client sees a closed connection.
            if let Ok(mut server) = TcpStream::connect(("127.0.0.1", port)).await {
                let _ended = copy_bidirectional(&mut client, &mut server).await;
            }
        });
    }
}
