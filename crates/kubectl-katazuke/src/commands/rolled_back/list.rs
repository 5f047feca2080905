//! `rolled-back list`: lists archives from the status or from one instance's volume.

use api::MySQLCluster;
use k8s_openapi::jiff::Timestamp;
use serde::Serialize;
use tokio::io::AsyncWrite;
use wire::RollbackArchiveListing;

use super::{archive_counts, archives_in_status, list_archives_on_volume};
use crate::shared::backend::Backend;
use crate::shared::cluster::find_instance;
use crate::shared::error::PluginError;
use crate::shared::exit::ExitStatus;
use crate::shared::invocation::Invocation;
use crate::shared::output::{print_json, print_text};
use crate::shared::text::{format_size, format_table, or_dash};

#[derive(Debug, PartialEq, Eq, Serialize)]
struct RollbackArchiveRow {
    instance: String,
    id: String,
    at: Option<String>,
    reason: String,
    bytes: u64,
    gtids: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    files: Vec<String>,
}

pub(super) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    cluster: &str,
    instance: Option<&str>,
) -> Result<ExitStatus, PluginError> {
    let resource = invocation.objects(backend).require_cluster(cluster).await?;
    let (rows, unlisted) = match instance {
        None => rows_from_status(&resource),
        Some(instance) => {
            find_instance(&resource, instance)?;
            let listings = list_archives_on_volume(invocation, backend, instance).await?;
            let newest_first = listings.into_iter().rev();
            let rows = newest_first.map(|listing| row_from_listing(instance, listing));
            (rows.collect(), Vec::new())
        }
    };
    if invocation.is_json() {
        print_json(out, &rows).await?;
        return Ok(ExitStatus::Success);
    }
    let retention = &resource.spec.rebuild.keep_archive_for;
    let text = format_archives(invocation, cluster, &rows, &unlisted, retention);
    print_text(out, &text).await?;
    Ok(ExitStatus::Success)
}

/// Returns the archives in the status, and the number that it omits per instance.
fn rows_from_status(resource: &MySQLCluster) -> (Vec<RollbackArchiveRow>, Vec<(String, u32)>) {
    let status = resource.status.as_ref();
    let rows: Vec<RollbackArchiveRow> = archives_in_status(status)
        .map(|(instance, archive)| RollbackArchiveRow {
            instance: instance.to_owned(),
            id: archive.name.clone(),
            at: archive.at.as_ref().map(|at| at.0.to_string()),
            reason: archive.reason.clone(),
            bytes: archive.bytes,
            gtids: archive.gtids.clone(),
            files: Vec::new(),
        })
        .collect();
    let unlisted = archive_counts(status)
        .filter_map(|(instance, count)| {
            let shown = rows.iter().filter(|row| row.instance == instance).count();
            let more = count.saturating_sub(u32::try_from(shown).unwrap_or(u32::MAX));
            (more > 0).then(|| (instance.to_owned(), more))
        })
        .collect();
    (rows, unlisted)
}

fn row_from_listing(instance: &str, listing: RollbackArchiveListing) -> RollbackArchiveRow {
    let RollbackArchiveListing { archive, files } = listing;
    let at = archive
        .at_seconds
        .and_then(|at| i64::try_from(at).ok())
        .and_then(|at| Timestamp::from_second(at).ok());
    RollbackArchiveRow {
        instance: instance.to_owned(),
        id: archive.name,
        at: at.map(|at| at.to_string()),
        reason: archive.reason.to_string(),
        bytes: archive.bytes,
        gtids: archive.gtids.to_string(),
        files,
    }
}

fn format_archives(
    invocation: &Invocation<'_>,
    cluster: &str,
    rows: &[RollbackArchiveRow],
    unlisted: &[(String, u32)],
    retention: &str,
) -> String {
    let options = invocation.target_options();
    if rows.is_empty() {
        return format!("{cluster} has no rolled-back transactions\n");
    }
    let header = [
        "INSTANCE",
        "ID",
        "ARCHIVED",
        "METHOD",
        "SIZE",
        "TRANSACTIONS",
    ];
    let mut cells = vec![header.map(str::to_owned).to_vec()];
    cells.extend(rows.iter().map(|row| {
        vec![
            row.instance.clone(),
            row.id.clone(),
            or_dash(row.at.as_deref()),
            row.reason.clone(),
            format_size(row.bytes),
            or_dash(Some(&row.gtids)),
        ]
    }));
    let mut text = format_table(&cells);
    text.extend(unlisted.iter().map(|(instance, more)| {
        format!(
            "{instance} has {more} more; to list all, run: kubectl katazuke rolled-back list \
             {cluster} {instance} {options}\n"
        )
    }));
    text.extend([format_retention(retention)]);
    text
}

fn format_retention(retention: &str) -> String {
    if api::parse_duration_seconds(retention) == Some(0) {
        "Archives are kept indefinitely (spec.rebuild.keepArchiveFor)\n".to_owned()
    } else {
        format!("Archives are deleted after {retention} (spec.rebuild.keepArchiveFor)\n")
    }
}
