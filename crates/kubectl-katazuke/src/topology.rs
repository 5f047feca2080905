//! `topology`: shows the replication tree with semi-sync replicas and lag, as last observed by the
//! leading operator. If the operator is unreachable, it falls back to the status, which has no
//! replication sources or lag.

use api::MySQLCluster;
use kube::ResourceExt;
use serde::Serialize;
use tokio::io::AsyncWrite;

use crate::Problem;
use crate::command::{Asked, say, say_json};
use crate::exit::Exit;
use crate::explain::{self, Told};
use crate::picture::{Picture, Words};
use crate::text::{self, or_dash, table};
use crate::world::World;

/// The snapshot keywords shown in the STATE column. Positions and versions are left to `explain`.
const TOLD: [&str; 29] = [
    "writes",
    "reads",
    "opening",
    "acks",
    "waiters",
    "receiver",
    "applier-off",
    "receiver-error",
    "applier-error",
    "starting",
    "gated",
    "locked",
    "empty",
    "half-initialised",
    "half-clone",
    "unreadable",
    "error",
    "silent",
    "noagent",
    "nopod",
    "podless",
    "no-claim",
    "self-fenced",
    "terminating",
    "deleting",
    "trouble",
    "job",
    "full",
    "scarce",
];

/// The output of the command.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Topology {
    cluster: String,
    namespace: String,
    situation: String,
    /// The reporting operator Pod, or `None` if the data comes from the status.
    operator: Option<String>,
    seen_at: Option<String>,
    /// The error from querying the operator.
    #[serde(rename = "unheard")]
    unheard: Option<String>,
    epoch: Option<u64>,
    version: Option<u64>,
    /// The number of acknowledgements that a commit requires.
    k: Option<u32>,
    ackers: Vec<String>,
    next: Option<String>,
    instances: Vec<Node>,
}

/// One instance.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Node {
    name: String,
    role: Option<String>,
    /// The replication source: an instance name, or the UUID of a server outside the cluster.
    source: Option<String>,
    lag_seconds: Option<u64>,
    #[serde(rename = "does")]
    does: String,
    executed: Option<String>,
}

pub(crate) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    (cluster, operator_namespace): (&str, &str),
) -> Result<Exit, Problem> {
    let of = asked.named(cluster);
    let resource = world.cluster(of).await?;
    let topology = match explain::ask(world, of, operator_namespace).await {
        Ok(told) => seen(&resource, &told),
        Err(why) => written(&resource, &why.to_string()),
    };
    match asked.is_json() {
        true => say_json(out, &topology).await?,
        false => say(out, &screen(&topology)).await?,
    }
    Ok(Exit::Done)
}

fn seen(resource: &MySQLCluster, Told { leader, text }: &Told) -> Topology {
    let picture = Picture::read(text);
    let cluster = resource.name_any();
    let named = |ordinal: &str| format!("{cluster}-{ordinal}");
    let members = picture.members();
    let name_of = |server: &str| {
        let mut running = picture.instances.iter();
        let runs = running.find(|(_, words)| words.value("running") == Some(server));
        let recorded = members.iter().find(|(_, uuid)| *uuid == server);
        let runs = runs.map(|(name, _)| (*name).to_owned());
        runs.or_else(|| recorded.map(|(ordinal, _)| named(ordinal)))
            .unwrap_or_else(|| server.to_owned())
    };
    let node = |(name, words): &(&str, Words<'_>)| Node {
        name: (*name).to_owned(),
        role: words.value("role").map(str::to_owned),
        source: words.value("from").map(name_of),
        lag_seconds: words.number("lag"),
        does: does(words),
        executed: words.value("executed").map(str::to_owned),
    };
    let ackers = picture.record.value("ackers").unwrap_or_default();
    let ackers = ackers
        .split(',')
        .filter_map(|acker| acker.split('/').next());
    Topology {
        situation: picture.situation.to_owned(),
        operator: Some(leader.clone()),
        seen_at: picture.at.map(str::to_owned),
        unheard: None,
        epoch: picture.record.number("e"),
        version: picture.record.number("v"),
        k: picture.record.number("k"),
        ackers: ackers
            .filter(|ordinal| !ordinal.is_empty())
            .map(named)
            .collect(),
        next: Some(picture.next.to_owned()).filter(|next| !next.is_empty()),
        instances: picture.instances.iter().map(node).collect(),
        namespace: resource.namespace().unwrap_or_default(),
        cluster,
    }
}

fn does(words: &Words<'_>) -> String {
    let told = words
        .iter()
        .filter(|word| {
            let key = word.split_once('=').map_or(*word, |(key, _)| key);
            TOLD.contains(&key)
        })
        .map(str::to_owned);
    let mut told: Vec<String> = told.collect();
    let open = ["writes", "reads", "opening"]
        .iter()
        .any(|word| words.has(word));
    if words.value("running").is_some() && !open {
        told.insert(0, "closed".to_owned());
    }
    told.join(" ")
}

/// Builds the fallback topology, without sources or lag.
fn written(resource: &MySQLCluster, why: &str) -> Topology {
    let status = resource.status.clone().unwrap_or_default();
    let cluster = resource.name_any();
    let record = status.ha.as_ref();
    let ackers = record
        .map(|record| record.ackers.as_slice())
        .unwrap_or_default();
    let ackers = ackers
        .iter()
        .map(|acker| format!("{cluster}-{}", acker.ordinal));
    let nodes = status.instances.iter().map(|instance| Node {
        name: instance.name.clone(),
        role: instance.role.map(|role| text::role(role).to_owned()),
        source: None,
        lag_seconds: None,
        does: instance.situation.clone(),
        executed: None,
    });
    Topology {
        situation: or_dash(status.situation.as_deref()),
        operator: None,
        seen_at: None,
        unheard: Some(why.to_owned()),
        epoch: record.map(|record| record.epoch),
        version: record.map(|record| record.version),
        k: record.map(|record| record.k),
        ackers: ackers.collect(),
        next: None,
        instances: nodes.collect(),
        namespace: resource.namespace().unwrap_or_default(),
        cluster,
    }
}

fn screen(topology: &Topology) -> String {
    let Topology {
        cluster,
        namespace,
        situation,
        operator,
        seen_at,
        unheard,
        epoch,
        version,
        k,
        ackers,
        next,
        instances,
    } = topology;
    let whence = match operator {
        Some(operator) => format!(
            "observed by operator Pod {operator} at {}",
            or_dash(seen_at.as_deref())
        ),
        None => "according to its status".to_owned(),
    };
    let mut lines = vec![format!("{cluster} in {namespace}: {situation}, {whence}")];
    if let (Some(epoch), Some(version), Some(k)) = (epoch, version, k) {
        let record = text::record(*epoch, *version, *k, ackers);
        lines.push(format!("  HA record  {record}"));
    }
    for (number, line) in next.iter().flat_map(|next| next.lines().enumerate()) {
        let what = if number == 0 { "next" } else { "" };
        lines.push(format!("  {what:<9}  {line}"));
    }
    lines.push(format!("\n{}", rows(instances, ackers)));
    if let Some(why) = unheard {
        lines.push(format!(
            "Replication sources and lag are unavailable: {why}\n"
        ));
    }
    lines.join("\n")
}

fn rows(instances: &[Node], ackers: &[String]) -> String {
    let head = ["INSTANCE", "ROLE", "SEMI-SYNC", "LAG", "STATE", "EXECUTED"];
    let mut rows = vec![head.map(str::to_owned).to_vec()];
    rows.extend(tree(instances).iter().map(|(branch, node)| {
        let acker = if ackers.contains(&node.name) {
            "yes"
        } else {
            "–"
        };
        vec![
            format!("{branch}{}", node.name),
            or_dash(node.role.as_deref()),
            acker.to_owned(),
            node.lag_seconds
                .map_or_else(|| or_dash(None), |seconds| format!("{seconds} s")),
            or_dash(Some(&node.does)),
            or_dash(node.executed.as_deref()),
        ]
    }));
    table(&rows)
}

/// Places each instance below its source. The roots are instances without a source in the cluster,
/// and one member of each replication cycle.
fn tree(nodes: &[Node]) -> Vec<(String, &Node)> {
    let is_here = |name: &str| nodes.iter().any(|node| node.name == name);
    let has_source = |node: &Node| node.source.as_deref().is_some_and(is_here);
    let mut lines: Vec<(String, &Node)> = Vec::new();
    for node in nodes.iter().filter(|node| !has_source(node)).chain(nodes) {
        if !lines.iter().any(|(_, seen)| seen.name == node.name) {
            lines.push((foreign(node, &is_here), node));
            below(nodes, node, "", &mut lines);
        }
    }
    lines
}

/// Returns a prefix that names the source if it is outside the cluster.
fn foreign(node: &Node, is_here: &impl Fn(&str) -> bool) -> String {
    match node.source.as_deref() {
        Some(source) if !is_here(source) => format!("({source}) ─ "),
        Some(_) | None => String::new(),
    }
}

fn below<'a>(nodes: &'a [Node], of: &Node, indent: &str, lines: &mut Vec<(String, &'a Node)>) {
    let is_new = |lines: &[(String, &Node)], node: &Node| {
        !lines.iter().any(|(_, seen)| seen.name == node.name)
    };
    let follows = |node: &&Node| node.source.as_deref() == Some(of.name.as_str());
    let followers: Vec<&Node> = nodes
        .iter()
        .filter(follows)
        .filter(|node| is_new(lines, node))
        .collect();
    for (number, node) in followers.iter().enumerate() {
        let is_last = number + 1 == followers.len();
        let (branch, deeper) = match is_last {
            true => ("└─ ", "   "),
            false => ("├─ ", "│  "),
        };
        lines.push((format!("{indent}{branch}"), node));
        below(nodes, node, &format!("{indent}{deeper}"), lines);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drawn(sources: &[(&str, Option<&str>)]) -> Vec<String> {
        let nodes: Vec<Node> = sources
            .iter()
            .map(|(name, source)| Node {
                name: (*name).to_owned(),
                role: None,
                source: source.map(str::to_owned),
                lag_seconds: None,
                does: String::new(),
                executed: None,
            })
            .collect();
        let lines = tree(&nodes);
        lines
            .iter()
            .map(|(branch, node)| format!("{branch}{}", node.name))
            .collect()
    }

    #[test]
    fn everybody_stands_once_below_its_source() {
        let chain = [
            ("a", Some("b")),
            ("b", None),
            ("c", Some("a")),
            ("d", Some("b")),
        ];
        assert_eq!(drawn(&chain), ["b", "├─ a", "│  └─ c", "└─ d"]);
        assert_eq!(drawn(&[("a", Some("b")), ("b", Some("a"))]), ["a", "└─ b"]);
        assert_eq!(drawn(&[("a", Some("a"))]), ["a"]);
        assert_eq!(
            drawn(&[("a", Some("e")), ("b", Some("a"))]),
            ["(e) ─ a", "└─ b"]
        );
    }
}
