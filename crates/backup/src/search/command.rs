//! The flags, the output and the exit code of `backup search`.

use std::{fs, io, pin::pin, process::ExitCode, time::Duration};

use clap::{Args, ValueEnum};
use recovery::search::{Filter, Message, Report};
use tokio::{io::AsyncWriteExt, time};

use super::{container::Container, search};
use crate::{error::BackupError, options::StoreOptions, progress::Progress};

/// As in the kubectl plugin.
const EXIT_INCOMPLETE: u8 = 8;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
const LOWEST_PRIORITY: i32 = 19;

/// Arguments of `backup search`.
#[derive(Debug, Clone, Args)]
pub struct SearchOptions {
    #[command(flatten)]
    pub(super) store: StoreOptions,
    /// The backed-up cluster, as NAMESPACE/NAME or NAMESPACE/NAME/UID.
    #[arg(long)]
    pub(super) cluster: String,
    #[command(flatten)]
    pub(super) filter: Filter,
    /// Output format.
    #[arg(long, short, default_value = "text")]
    output: OutputFormat,
    #[command(flatten)]
    pub(crate) container: Container,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum OutputFormat {
    Text,
    Json,
}

/// Must precede the start of other threads, which inherit the priority. A sandbox may refuse both
/// requests; the limits of [`Container`] do not depend on them.
pub(crate) fn lower_priority(container: &Container) {
    if container.beside_archiver {
        let _refused = rustix::process::setpriority_process(None, LOWEST_PRIORITY);
        let _refused = fs::write("/proc/self/oom_score_adj", "1000");
    }
}

pub(crate) async fn run(options: &SearchOptions) -> ExitCode {
    let work = Box::pin(search_and_print(options));
    options
        .container
        .supervise(work)
        .await
        .unwrap_or_else(|error| {
            eprintln!("{}", error.to_problem().message);
            ExitCode::FAILURE
        })
}

async fn search_and_print(options: &SearchOptions) -> Result<ExitCode, BackupError> {
    let mut report = search_with_progress(options).await?;
    let code = if report.complete { 0 } else { EXIT_INCOMPLETE };
    match options.output {
        _ if options.container.beside_archiver => {
            print_json(serde_json::to_string(&Message::Report(Box::new(report)))).await?;
        }
        OutputFormat::Json => print_json(serde_json::to_string_pretty(&report)).await?,
        OutputFormat::Text => {
            for group in report.groups.iter_mut().filter(|it| it.first.restorable) {
                let spec = restore_spec(&options.store, &report.cluster, &group.first.gtid);
                group.restore_command = Some(spec);
            }
            print(&report.to_text()).await?;
        }
    }
    Ok(code.into())
}

async fn search_with_progress(options: &SearchOptions) -> Result<Report, BackupError> {
    let progress = Progress::default();
    let mut state = progress.subscribe();
    let mut work = pin!(search(options, &progress));
    let mut has_begun = false;
    loop {
        let line = tokio::select! {
            biased;
            _ = state.changed(), if !has_begun => {
                has_begun = true;
                state.borrow().stage.clone()
            }
            () = time::sleep(PROGRESS_INTERVAL) => if has_begun {
                format!("Searched {} % of the segments.", state.borrow().percent.unwrap_or(0))
            } else {
                "Listing the archive.".to_owned()
            },
            report = &mut work => return report,
        };
        if options.container.beside_archiver {
            print_json(serde_json::to_string(&Message::Progress(line))).await?;
        } else {
            eprintln!("{line}");
        }
    }
}

pub(crate) async fn print_json(encoded: serde_json::Result<String>) -> Result<(), BackupError> {
    let text = encoded.map_err(io::Error::from);
    print(&(text.map_err(BackupError::io("encode the output"))? + "\n")).await
}

/// Asynchronous, so that a client that has stopped reading cannot block its own detection.
async fn print(text: &str) -> Result<(), BackupError> {
    let mut output = tokio::io::stdout();
    let written = output.write_all(text.as_bytes()).await;
    written
        .and(output.flush().await)
        .map_err(BackupError::io("write the output"))
}

/// The lines for a new MySQLCluster. Names that only Kubernetes knows are placeholders.
fn restore_spec(store: &StoreOptions, cluster: &str, gtid: &str) -> String {
    let url = if store.url.starts_with("file:") {
        "pvc://<PVC with this directory>/<path>"
    } else {
        &store.url
    };
    let fields = [
        ("url", Some(url)),
        ("endpoint", store.endpoint.as_deref()),
        ("region", store.region.as_deref()),
        (
            "secretName",
            store
                .secret_dir
                .as_ref()
                .and(Some("<Secret with the credentials>")),
        ),
        (
            "serviceAccountName",
            store.workload_identity.then_some("<ServiceAccount>"),
        ),
        (
            "encryptionSecretName",
            store
                .encryption_dir
                .as_ref()
                .and(Some("<Secret with the keys>")),
        ),
    ];
    let fields = fields
        .iter()
        .filter_map(|(name, value)| Some(format!("      {name}: {}\n", (*value)?)));
    format!(
        "spec:\n  restore:\n    store:\n{}    cluster: {cluster}\n    beforeGtid: {gtid}",
        fields.collect::<String>()
    )
}
