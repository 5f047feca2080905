//! `timeline`: lists the events of a cluster, its Pods and its PVCs by first occurrence. Kubernetes
//! keeps events for an hour by default (`kube-apiserver --event-ttl`).

use k8s_openapi::api::events::v1::Event;
use k8s_openapi::jiff::Timestamp;
use serde::Serialize;
use tokio::io::AsyncWrite;

use crate::Problem;
use crate::command::{Asked, say, say_json};
use crate::exit::Exit;
use crate::text::{Colour, Hue, table};
use crate::world::World;

/// An event or a series of repeated events.
#[derive(Debug, Serialize, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
struct Told {
    at: Option<Timestamp>,
    /// The last occurrence of a repeated event.
    last: Option<Timestamp>,
    times: i32,
    object: String,
    warning: bool,
    reason: String,
    note: String,
}

pub(crate) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    cluster: &str,
) -> Result<Exit, Problem> {
    let of = asked.named(cluster);
    // Do not require the cluster to exist: its events outlive it.
    let told = read_all(&world.events(of).await?, cluster);
    if asked.is_json() {
        say_json(out, &told).await?;
    } else if told.is_empty() {
        let namespace = of.namespace;
        say(
            out,
            &format!("No recent events for {cluster} in namespace {namespace}\n"),
        )
        .await?;
    } else {
        say(out, &text(asked.colour, &told)).await?;
    }
    Ok(Exit::Done)
}

/// Returns the cluster's events, sorted by first occurrence.
fn read_all(events: &[Event], cluster: &str) -> Vec<Told> {
    let about = events.iter().filter(|event| is_about(event, cluster));
    let mut told: Vec<Told> = about.map(read).collect();
    told.sort_by(|a, b| (a.at, &a.object).cmp(&(b.at, &b.object)));
    told
}

/// Renders the timeline without color, for a support bundle.
pub(crate) fn story(events: &[Event], cluster: &str) -> String {
    text(Colour::No, &read_all(events, cluster))
}

/// Whether the event concerns the MySQLCluster or one of its Pods or PVCs.
pub(crate) fn is_about(event: &Event, cluster: &str) -> bool {
    let Some(object) = &event.regarding else {
        return false;
    };
    let name = object.name.as_deref().unwrap_or_default();
    let is_number = |text: &str| !text.is_empty() && text.chars().all(|c| c.is_ascii_digit());
    let of_an_instance = |name: &str| {
        let number = name.strip_prefix(cluster);
        number
            .and_then(|rest| rest.strip_prefix('-'))
            .is_some_and(is_number)
    };
    match object.kind.as_deref() {
        Some(api::KIND) => name == cluster,
        Some("Pod") => of_an_instance(name),
        Some("PersistentVolumeClaim") => {
            let instance = name
                .strip_prefix("data-")
                .and_then(|rest| rest.rsplit_once('-'));
            instance.is_some_and(|(instance, generation)| {
                of_an_instance(instance) && is_number(generation)
            })
        }
        Some(_) | None => false,
    }
}

fn read(event: &Event) -> Told {
    let series = event.series.as_ref();
    let first = event.event_time.as_ref().map(|time| time.0);
    let older = event.deprecated_first_timestamp.as_ref().map(|time| time.0);
    let last = series.map(|series| series.last_observed_time.0);
    let counted = series.map(|series| series.count).or(event.deprecated_count);
    let object = event.regarding.clone().unwrap_or_default();
    Told {
        at: first.or(older),
        last: last.or(event.deprecated_last_timestamp.as_ref().map(|time| time.0)),
        times: counted.unwrap_or(1).max(1),
        object: object.name.unwrap_or_default(),
        warning: event.type_.as_deref() == Some("Warning"),
        reason: event.reason.clone().unwrap_or_default(),
        note: event.note.clone().unwrap_or_default(),
    }
}

fn text(colour: Colour, told: &[Told]) -> String {
    let head = ["TIME", "OBJECT", "REASON", "MESSAGE"];
    let mut rows = vec![head.map(str::to_owned).to_vec()];
    rows.extend(told.iter().map(|entry| {
        let at = entry.at.map_or("–".to_owned(), milliseconds);
        let again = match (entry.times, entry.last) {
            (1, _) | (_, None) => String::new(),
            (times, Some(last)) => format!(" ({times} times, last {})", milliseconds(last)),
        };
        vec![
            at,
            entry.object.clone(),
            entry.reason.clone(),
            format!("{}{again}", entry.note),
        ]
    }));
    let lines = table(&rows);
    // Color whole lines: escape codes inside a cell would count towards its width.
    let mut painted = lines.lines();
    let head = painted.next().unwrap_or_default().to_owned();
    let rest = painted.zip(told).map(|(line, entry)| match entry.warning {
        true => colour.paint(line, Hue::Worrying),
        false => line.to_owned(),
    });
    let all: Vec<String> = std::iter::once(head).chain(rest).collect();
    format!("{}\n", all.join("\n"))
}

/// Uses millisecond precision, because a failover can take less than a second.
fn milliseconds(time: Timestamp) -> String {
    format!("{time:.3}")
}
