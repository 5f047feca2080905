//! `rolled-back list`: lists archives from the status or from one instance's volume.

use api::MySQLCluster;
use k8s_openapi::jiff::Timestamp;
use serde::Serialize;
use tokio::io::AsyncWrite;
use wire::ArchiveListing;

use super::{counts, listed, on_volume};
use crate::command::{Asked, say, say_json};
use crate::exit::Exit;
use crate::instance::instance_of;
use crate::problem::Problem;
use crate::text::{or_dash, size, table};
use crate::world::{Named, World};

/// One archive in the output.
#[derive(Debug, PartialEq, Eq, Serialize)]
struct Row {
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
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    cluster: &str,
    instance: Option<&str>,
) -> Result<Exit, Problem> {
    let resource = world.cluster(asked.named(cluster)).await?;
    let (rows, unlisted) = match instance {
        None => from_status(&resource),
        Some(instance) => {
            instance_of(&resource, instance)?;
            let listings = on_volume(asked, world, instance).await?;
            let newest_first = listings.into_iter().rev();
            let rows = newest_first.map(|listing| from_volume(instance, listing));
            (rows.collect(), Vec::new())
        }
    };
    if asked.is_json() {
        say_json(out, &rows).await?;
        return Ok(Exit::Done);
    }
    let keep = &resource.spec.rebuild.keep_archive_for;
    say(out, &text(asked.named(cluster), &rows, &unlisted, keep)).await?;
    Ok(Exit::Done)
}

/// Returns the archives in the status, and the number that it omits per instance.
fn from_status(resource: &MySQLCluster) -> (Vec<Row>, Vec<(String, u32)>) {
    let status = resource.status.as_ref();
    let rows: Vec<Row> = listed(status)
        .map(|(instance, archive)| Row {
            instance: instance.to_owned(),
            id: archive.name.clone(),
            at: archive.at.as_ref().map(|at| at.0.to_string()),
            reason: archive.reason.clone(),
            bytes: archive.bytes,
            gtids: archive.gtids.clone(),
            files: Vec::new(),
        })
        .collect();
    let unlisted = counts(status)
        .filter_map(|(instance, count)| {
            let named = rows.iter().filter(|row| row.instance == instance).count();
            let more = count.saturating_sub(u32::try_from(named).unwrap_or(u32::MAX));
            (more > 0).then(|| (instance.to_owned(), more))
        })
        .collect();
    (rows, unlisted)
}

fn from_volume(instance: &str, listing: ArchiveListing) -> Row {
    let ArchiveListing { archive, files } = listing;
    let at = archive.at_seconds.and_then(|at| i64::try_from(at).ok());
    let at = at.and_then(|at| Timestamp::from_second(at).ok());
    Row {
        instance: instance.to_owned(),
        id: archive.name,
        at: at.map(|at| at.to_string()),
        reason: archive.reason.to_string(),
        bytes: archive.bytes,
        gtids: archive.gtids.to_string(),
        files,
    }
}

fn text(of: Named<'_>, rows: &[Row], unlisted: &[(String, u32)], keep: &str) -> String {
    let Named {
        namespace,
        name: cluster,
    } = of;
    if rows.is_empty() {
        return format!("{cluster} has no rolled-back transactions\n");
    }
    let head = [
        "INSTANCE",
        "ID",
        "ARCHIVED",
        "METHOD",
        "SIZE",
        "TRANSACTIONS",
    ];
    let mut cells = vec![head.map(str::to_owned).to_vec()];
    cells.extend(rows.iter().map(|row| {
        vec![
            row.instance.clone(),
            row.id.clone(),
            or_dash(row.at.as_deref()),
            row.reason.clone(),
            size(row.bytes),
            or_dash(Some(&row.gtids)),
        ]
    }));
    let mut text = table(&cells);
    text.extend(unlisted.iter().map(|(instance, more)| {
        format!(
            "{instance} has {more} more; to list all, run: kubectl katazuke rolled-back list \
             {cluster} {instance} --namespace {namespace}\n"
        )
    }));
    text.extend([how_long(keep)]);
    text
}

fn how_long(keep: &str) -> String {
    let number = keep.trim_end_matches(|unit: char| unit.is_ascii_alphabetic());
    match number.bytes().all(|digit| digit == b'0') {
        true => "Archives are kept indefinitely (spec.rebuild.keepArchiveFor)\n".to_owned(),
        false => format!("Archives are deleted after {keep} (spec.rebuild.keepArchiveFor)\n"),
    }
}
