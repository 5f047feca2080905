//! Collects and redacts the files of a support bundle. A failed read is recorded and collection
//! continues. Secret names come from Pod volumes; the Secrets themselves are not read.

use k8s_openapi::api::events::v1::Event;
use serde_json::{Value, json};
use wire::layout;

use super::{Bundle, redact};
use crate::Problem;
use crate::command::Asked;
use crate::explain;
use crate::logs::line::Line;
use crate::logs::{OPERATORS, name};
use crate::tail::mysqld;
use crate::timeline;
use crate::world::{Container, Kind, LogAsked, Named, World};

/// The limit per container log.
const LINES_MAX: i64 = 5_000;

/// Collects the bundle for one cluster and its operator.
pub(super) async fn all(
    asked: &Asked<'_>,
    world: &impl World,
    (cluster, operator_namespace): (&str, &str),
) -> Bundle {
    let mut bundle = Bundle::default();
    let of = asked.named(cluster);
    versions(world, &mut bundle).await;
    let pods = objects(world, &mut bundle, of).await;
    let operators = operators(world, &mut bundle, operator_namespace).await;
    told(world, &mut bundle, of).await;
    explained(world, &mut bundle, of, operator_namespace).await;
    bundle.keep("secrets.json", &secrets(&pods));
    for pod in &pods {
        let instance = name(pod);
        let container = mysqld(asked, &instance);
        logs(world, &mut bundle, (pod, container), |_| true).await;
        metrics(world, &mut bundle, container, |_| true).await;
    }
    of_operators(world, &mut bundle, of, (&operators, operator_namespace)).await;
    bundle
}

async fn versions(world: &impl World, bundle: &mut Bundle) {
    let server = bundle.heard("versions.json", world.server_version().await);
    let versions = json!({"kubectlKatazuke": env!("CARGO_PKG_VERSION"), "kubernetes": server});
    bundle.keep("versions.json", &versions);
}

/// Collects the MySQLCluster and its dependent objects. Returns the instance Pods.
async fn objects(world: &impl World, bundle: &mut Bundle, of: Named<'_>) -> Vec<Value> {
    let ours = format!("{}={}", manifests::labels::CLUSTER, of.name);
    let instances = manifests::labels::pods_of(of.name);
    let wanted = [
        ("cluster.json", Kind::Cluster, ""),
        ("pods.json", Kind::Pod, instances.as_str()),
        ("claims.json", Kind::Claim, &ours),
        ("services.json", Kind::Service, &ours),
        ("configmaps.json", Kind::ConfigMap, &ours),
        ("budgets.json", Kind::Budget, &ours),
    ];
    let mut pods = Vec::new();
    for (file, kind, selector) in wanted {
        let listed = world.objects(kind, of.namespace, selector).await;
        let Some(mut found) = bundle.heard(file, listed) else {
            continue;
        };
        if kind == Kind::Cluster {
            found.retain(|resource| name(resource) == of.name);
        }
        found.sort_by_key(name);
        bundle.keep(file, &json!(found));
        if kind == Kind::Pod {
            pods = found;
        }
    }
    pods
}

/// Collects the operator's objects. Returns its Pods.
async fn operators(world: &impl World, bundle: &mut Bundle, namespace: &str) -> Vec<Value> {
    let mut pods = Vec::new();
    for (file, kind, selector) in [
        ("operator/deployments.json", Kind::Deployment, OPERATORS),
        ("operator/pods.json", Kind::Pod, OPERATORS),
        ("operator/leases.json", Kind::Lease, ""),
    ] {
        let listed = world.objects(kind, namespace, selector).await;
        let Some(found) = bundle.heard(file, listed) else {
            continue;
        };
        bundle.keep(file, &json!(found));
        if kind == Kind::Pod {
            pods = found;
        }
    }
    pods
}

/// Collects events, both raw and as a timeline.
async fn told(world: &impl World, bundle: &mut Bundle, of: Named<'_>) {
    let Some(events) = bundle.heard("events.json", world.events(of).await) else {
        return;
    };
    let about = |event: &&Event| timeline::is_about(event, of.name);
    let ours: Vec<&Event> = events.iter().filter(about).collect();
    bundle.keep("events.json", &json!(ours));
    let story = timeline::story(&events, of.name);
    bundle.keep_text("timeline.txt", redact::text(&story));
}

async fn explained(
    world: &impl World,
    bundle: &mut Bundle,
    of: Named<'_>,
    operator_namespace: &str,
) {
    let told = explain::ask(world, of, operator_namespace).await;
    if let Some(told) = bundle.heard("explain.txt", told) {
        bundle.keep_text("explain.txt", redact::text(&told.text));
    }
}

/// Lists the Secrets that the Pods mount, with their keys if the volume specifies them.
fn secrets(pods: &[Value]) -> Value {
    let volumes = pods.iter().flat_map(|pod| {
        let volumes = pod.pointer("/spec/volumes").and_then(Value::as_array);
        volumes.map(Vec::as_slice).unwrap_or_default()
    });
    let mut named: Vec<Value> = Vec::new();
    for secret in volumes.filter_map(|volume| volume.get("secret")) {
        let items = secret.get("items").and_then(Value::as_array);
        let keys: Vec<&Value> = items
            .into_iter()
            .flatten()
            .filter_map(|item| item.get("key"))
            .collect();
        let one = json!({"name": secret.get("secretName"), "keys": keys});
        if !named.contains(&one) {
            named.push(one);
        }
    }
    Value::Array(named)
}

/// Collects the current container's log, and the previous one's after a restart.
async fn logs(
    world: &impl World,
    bundle: &mut Bundle,
    (pod, container): (&Value, Container<'_>),
    is_wanted: impl Fn(&Line) -> bool,
) {
    let was_restarted = restarts(pod, container.name) > 0;
    let runs = [(false, ".log"), (true, ".previous.log")];
    for (previous, ending) in runs
        .into_iter()
        .filter(|(previous, _)| !previous || was_restarted)
    {
        let file = format!("logs/{}{ending}", container.pod);
        let asked = LogAsked {
            previous,
            since_seconds: None,
            lines_max: LINES_MAX,
        };
        if let Some(text) = bundle.heard(&file, world.log(container, asked).await) {
            let lines = text.lines().filter(|line| is_wanted(&Line::read("", line)));
            let wanted: String = lines.flat_map(|line| [line, "\n"]).collect();
            bundle.keep_text(&file, redact::log(&wanted));
        }
    }
}

fn restarts(pod: &Value, container: &str) -> i64 {
    let statuses = pod
        .pointer("/status/containerStatuses")
        .and_then(Value::as_array);
    let mut statuses = statuses.into_iter().flatten();
    let of_it =
        statuses.find(|status| status.get("name").and_then(Value::as_str) == Some(container));
    let count = of_it.and_then(|status| status.get("restartCount")?.as_i64());
    count.unwrap_or_default()
}

async fn metrics(
    world: &impl World,
    bundle: &mut Bundle,
    container: Container<'_>,
    is_wanted: impl Fn(&str) -> bool,
) {
    let pod = container.in_pod();
    let file = format!("metrics/{}.txt", pod.name);
    let answer = world.http(pod, layout::PROBE_PORT, "/metrics").await;
    if let Some(text) = bundle.heard(&file, answer) {
        let lines = text.lines().filter(|line| is_wanted(line));
        let wanted: String = lines.flat_map(|line| [line, "\n"]).collect();
        bundle.keep_text(&file, redact::text(&wanted));
    }
}

/// Collects operator logs and metrics, excluding those of other clusters.
async fn of_operators(
    world: &impl World,
    bundle: &mut Bundle,
    of: Named<'_>,
    (pods, operator_namespace): (&[Value], &str),
) {
    for pod in pods {
        let container = Container {
            namespace: operator_namespace,
            pod: &name(pod),
            name: explain::CONTAINER,
        };
        let is_about = |line: &Line| line.is_about(of.namespace, of.name);
        logs(world, bundle, (pod, container), is_about).await;
        let labels = [("cluster", of.name), ("namespace", of.namespace)];
        let labels = labels.map(|(label, value)| {
            let begins = format!("{label}=\"");
            (format!("{begins}{value}\""), begins)
        });
        let is_ours = |line: &str| {
            let mut labels = labels.iter();
            labels.all(|(label, begins)| !line.contains(begins) || line.contains(label))
        };
        metrics(world, bundle, container, is_ours).await;
    }
}

impl Bundle {
    /// Returns the value, or records the error and marks `file` as missing.
    fn heard<T>(&mut self, file: &str, answer: Result<T, Problem>) -> Option<T> {
        match answer {
            Ok(value) => Some(value),
            Err(problem) => {
                self.missing.push((file.to_owned(), problem.to_string()));
                None
            }
        }
    }

    fn keep(&mut self, file: &str, value: &Value) {
        let left = redact::object(value.clone());
        self.keep_text(file, format!("{left:#}\n"));
    }

    fn keep_text(&mut self, file: &str, text: String) {
        self.files.push((file.to_owned(), text));
    }
}
