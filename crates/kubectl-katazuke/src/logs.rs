//! `logs`: merges a cluster's operator, agent and mysqld logs by timestamp, and reports any logs
//! that could not be read.

pub(crate) mod line;

use manifests::labels::pods_of;
use serde_json::Value;
use tokio::io::AsyncWrite;

use crate::Problem;
use crate::cli::Logs;
use crate::command::{Asked, say, say_json};
use crate::exit::Exit;
use crate::explain;
use crate::instance::instance_of;
use crate::text::{Hue, table};
use crate::world::{Container, Kind, LogAsked, World};
use line::Line;

/// Selects the operator's Pods. Must match the labels in `deploy/`.
pub(crate) const OPERATORS: &str =
    "app.kubernetes.io/name=katazuke,app.kubernetes.io/component=operator";
/// The limit per container.
pub(crate) const LINES_MAX: i64 = 10_000;
/// The container that runs the agent and mysqld.
pub(crate) const MYSQLD: &str = "mysqld";

/// A container whose log is read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Source {
    pub(crate) namespace: String,
    pub(crate) pod: String,
    pub(crate) container: &'static str,
}

pub(crate) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    asks: &Logs,
) -> Result<Exit, Problem> {
    let of = asked.named(&asks.cluster);
    let resource = world.cluster(of).await?;
    if let Some(instance) = &asks.instance {
        instance_of(&resource, instance)?;
    }
    let mut unread: Vec<String> = Vec::new();
    let mut lines: Vec<Line> = Vec::new();
    for source in sources(asked, world, asks, &mut unread).await {
        let wanted = LogAsked {
            previous: asks.previous && source.container == MYSQLD,
            since_seconds: asks.since,
            lines_max: LINES_MAX,
        };
        match world.log(source.container(), wanted).await {
            Ok(text) => lines.extend(read(asked, &asks.cluster, &source, &text)),
            Err(problem) => unread.push(problem.to_string()),
        }
    }
    lines.sort_by_key(|line| line.at);
    match asked.is_json() {
        true => say_json(out, &lines).await?,
        false => say(out, &text(asked, &lines)).await?,
    }
    match unread.is_empty() {
        true => Ok(Exit::Done),
        false => Err(Problem::failed(format!(
            "the logs are incomplete: {}",
            unread.join("; ")
        ))),
    }
}

impl Source {
    pub(crate) fn container(&self) -> Container<'_> {
        Container {
            namespace: &self.namespace,
            pod: &self.pod,
            name: self.container,
        }
    }
}

/// Returns the containers selected by `--instance` and `--operator`, or all of them by default.
async fn sources(
    asked: &Asked<'_>,
    world: &impl World,
    asks: &Logs,
    unread: &mut Vec<String>,
) -> Vec<Source> {
    let everybody = asks.instance.is_none() && !asks.operator;
    let mut sources = Vec::new();
    if everybody || asks.operator {
        match pods(world, &asks.operator_namespace, OPERATORS).await {
            Ok(pods) => sources.extend(pods.into_iter().map(|pod| Source {
                namespace: asks.operator_namespace.clone(),
                pod,
                container: explain::CONTAINER,
            })),
            Err(problem) => unread.push(problem.to_string()),
        }
    }
    let instances = match &asks.instance {
        Some(instance) => Ok(vec![instance.clone()]),
        None if everybody => pods(world, &asked.namespace, &pods_of(&asks.cluster)).await,
        None => Ok(Vec::new()),
    };
    match instances {
        Ok(pods) => sources.extend(pods.into_iter().map(|pod| Source {
            namespace: asked.namespace.clone(),
            pod,
            container: MYSQLD,
        })),
        Err(problem) => unread.push(problem.to_string()),
    }
    sources
}

/// Returns the sorted names of the matching Pods.
async fn pods(world: &impl World, namespace: &str, selector: &str) -> Result<Vec<String>, Problem> {
    let pods = world.objects(Kind::Pod, namespace, selector).await?;
    let mut names: Vec<String> = pods.iter().map(name).collect();
    names.sort();
    Ok(names)
}

/// Returns `metadata.name`.
pub(crate) fn name(object: &Value) -> String {
    let name = object.pointer("/metadata/name").and_then(Value::as_str);
    name.unwrap_or_default().to_owned()
}

fn read(asked: &Asked<'_>, cluster: &str, source: &Source, text: &str) -> Vec<Line> {
    let lines = text.lines().map(|line| Line::read(&source.pod, line));
    let of_the_operator = source.container == explain::CONTAINER;
    lines
        .filter(|line| !of_the_operator || line.is_about(&asked.namespace, cluster))
        .collect()
}

fn text(asked: &Asked<'_>, lines: &[Line]) -> String {
    if lines.is_empty() {
        return "No log entries found\n".to_owned();
    }
    let rows = lines.iter().map(|line| {
        let at = line.at.map_or("–".to_owned(), |at| format!("{at:.3}"));
        let text = line.text.replace('\n', " ⏎ ");
        vec![at, line.pod.clone(), line.level.clone(), text]
    });
    let rows: Vec<Vec<String>> = rows.collect();
    let written = table(&rows);
    let painted = written.lines().zip(lines).map(|(text, line)| {
        let text = match line.level.as_str() {
            "ERROR" => asked.colour.paint(text, Hue::Bad),
            "WARN" => asked.colour.paint(text, Hue::Worrying),
            _ => text.to_owned(),
        };
        text + "\n"
    });
    painted.collect()
}

/// Parses a duration such as `90s`, `30m`, `2h` or `1d` into seconds.
pub(crate) fn since(text: &str) -> Result<i64, String> {
    let seconds = api::period_seconds(text).and_then(|seconds| i64::try_from(seconds).ok());
    let seconds = seconds.filter(|seconds| *seconds > 0);
    seconds
        .ok_or_else(|| format!("invalid duration `{text}`; use a value such as 90s, 30m, 2h or 1d"))
}

#[cfg(test)]
mod tests {
    use super::since;

    #[test]
    fn a_duration_has_a_unit() {
        assert_eq!(since("90s"), Ok(90));
        assert_eq!(since("2h"), Ok(7_200));
        assert_eq!(since("1d"), Ok(86_400));
        for wrong in ["", "h", "90", "0s", "-1h", "1.5h", "1w"] {
            assert!(since(wrong).is_err(), "{wrong}");
        }
    }
}
