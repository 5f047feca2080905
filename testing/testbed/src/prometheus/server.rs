//! A Prometheus server with temporary storage. Queries use promtool, because the server may run in
//! another network namespace.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use manifests::monitoring::scrape_configs;
use serde::Deserialize;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::{PrometheusBinaries, PrometheusError, ensure_binaries};
use crate::host::{HostError, Progress, read, run, start, write};

const READY_TIMEOUT_SECONDS: u64 = 60;
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const TARGETS_FILE: &str = "ports.json";

/// A Pod port with its Kubernetes service discovery labels.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScrapeTarget {
    /// Address and number.
    pub address: String,
    /// `__meta_kubernetes_…`
    pub labels: BTreeMap<String, String>,
}

/// One series at one moment.
#[derive(Debug, Clone, PartialEq, Deserialize)]
pub struct Sample {
    /// All labels, the name among them.
    #[serde(rename = "metric")]
    pub labels: BTreeMap<String, String>,
    /// The time, and the value as text.
    value: (f64, String),
}

impl Sample {
    /// The value of a label, or an empty string if it is absent.
    pub fn label(&self, name: &str) -> &str {
        self.labels.get(name).map_or("", String::as_str)
    }

    pub fn value(&self) -> f64 {
        self.value.1.parse().unwrap_or(f64::NAN)
    }
}

/// A running server. It stops when dropped or when the starting thread exits, so tests cannot share
/// it.
#[derive(Debug)]
pub struct Prometheus {
    child: Child,
    folder: TempDir,
    programs: PrometheusBinaries,
    network: Option<PathBuf>,
    url: String,
}

impl Prometheus {
    /// Starts a server with `rules`, optionally in another network namespace.
    pub fn start(rules: &str, network: Option<PathBuf>) -> Result<Self, PrometheusError> {
        let programs = ensure_binaries(&Progress::stderr())?;
        let io = |operation| move |source| PrometheusError::Io { operation, source };
        let folder = tempfile::tempdir().map_err(io("create the Prometheus directory"))?;
        let within = |name: &str| folder.path().join(name);
        write(&within("rules.yaml"), rules)?;
        write(&within(TARGETS_FILE), "[]")?;
        write(&within("prometheus.yaml"), configuration(folder.path())?)?;
        // A port that is free here is also free in the unused client namespace.
        let free = TcpListener::bind(("127.0.0.1", 0)).and_then(|free| free.local_addr());
        let address = free.map_err(io("find a free port"))?.to_string();
        let log = File::create(within("log")).map_err(io("create the Prometheus log file"))?;
        let mut command = command_in_namespace(network.as_deref(), "setpriv");
        command
            .args(["--pdeathsig", "KILL"])
            .arg(&programs.prometheus)
            .arg("--log.level=warn")
            .arg(format!("--web.listen-address={address}"))
            .arg(format!(
                "--config.file={}",
                within("prometheus.yaml").display()
            ))
            .arg(format!("--storage.tsdb.path={}", within("data").display()))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log);
        let child = start(&mut command)?;
        let prometheus = Self {
            child,
            folder,
            programs,
            network,
            url: format!("http://{address}"),
        };
        prometheus.wait_ready()?;
        Ok(prometheus)
    }

    fn wait_ready(&self) -> Result<(), PrometheusError> {
        let deadline = Instant::now() + Duration::from_secs(READY_TIMEOUT_SECONDS);
        while self.query_raw("vector(1)").is_err() {
            if Instant::now() > deadline {
                let log = self.folder.path().join("log");
                return Err(PrometheusError::NotReady {
                    seconds: READY_TIMEOUT_SECONDS,
                    output: read(&log)?,
                });
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    /// Polls until the condition holds or the timeout expires.
    pub fn wait_until(
        &self,
        what: &str,
        seconds_max: u64,
        mut predicate: impl FnMut(&Self) -> Result<bool, PrometheusError>,
    ) -> Result<(), PrometheusError> {
        let deadline = Instant::now() + Duration::from_secs(seconds_max);
        while !predicate(self)? {
            if Instant::now() > deadline {
                return Err(PrometheusError::Timeout {
                    what: what.to_owned(),
                    seconds: seconds_max,
                    firing: self.firing_alerts()?,
                });
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    /// Replaces the discovered targets. The shipped scrape configuration filters and relabels them.
    pub fn set_targets(&self, ports: &[ScrapeTarget]) -> Result<(), PrometheusError> {
        let groups = ports
            .iter()
            .map(|port| json!({"targets": [port.address], "labels": port.labels}));
        let text = Value::Array(groups.collect()).to_string();
        let path = self.folder.path().join(TARGETS_FILE);
        if read(&path)? == text {
            return Ok(());
        }
        // At once: half a file would be an error in its log.
        let whole = path.with_extension("whole");
        write(&whole, text)?;
        std::fs::rename(&whole, &path).map_err(|source| PrometheusError::Io {
            operation: "update the Prometheus targets",
            source,
        })
    }

    /// Runs an instant query. Fails if it is invalid; an empty result is not an error.
    pub fn query(&self, expr: &str) -> Result<Vec<Sample>, PrometheusError> {
        Ok(serde_json::from_str(&self.query_raw(expr)?)?)
    }

    /// The names of the firing alerts, each followed by its cluster if it has one.
    pub fn firing_alerts(&self) -> Result<BTreeSet<String>, PrometheusError> {
        let alerts = self.query("ALERTS{alertstate=\"firing\"}")?;
        let names = alerts.iter().map(|alert| {
            let name = alert.label("alertname");
            let namespace = alert.label("namespace");
            match alert.label("cluster") {
                "" => name.to_owned(),
                cluster => format!("{name} {namespace}/{cluster}"),
            }
        });
        Ok(names.collect())
    }

    fn query_raw(&self, expr: &str) -> Result<String, HostError> {
        let mut command = command_in_namespace(self.network.as_deref(), &self.programs.promtool);
        command.args(["query", "instant", "--format=json", &self.url, expr]);
        run(&mut command)
    }
}

impl Drop for Prometheus {
    fn drop(&mut self) {
        // Nothing to be done about an error: it has ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn command_in_namespace(network: Option<&Path>, program: impl AsRef<std::ffi::OsStr>) -> Command {
    let Some(network) = network else {
        return Command::new(program);
    };
    let mut command = Command::new("nsenter");
    command
        .arg(format!("--net={}", network.display()))
        .arg("--")
        .arg(program);
    command
}

/// The shipped scrape configuration, with file-based service discovery.
fn configuration(folder: &Path) -> Result<String, PrometheusError> {
    let mut scraped = scrape_configs();
    for job in &mut scraped {
        if let Some(job) = job.as_object_mut() {
            job.remove("kubernetes_sd_configs");
            let files = json!([{"files": [folder.join(TARGETS_FILE)]}]);
            job.insert("file_sd_configs".to_owned(), files);
        }
    }
    let all = json!({
        "global": {"scrape_interval": "1s", "scrape_timeout": "1s", "evaluation_interval": "1s"},
        "rule_files": [folder.join("rules.yaml")],
        "scrape_configs": scraped,
    });
    Ok(serde_yaml_ng::to_string(&all)?)
}
