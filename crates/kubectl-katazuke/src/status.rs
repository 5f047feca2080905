//! `status`: summarizes the MySQLCluster's status.
//!
//! Replication lag and the next action change too often to be stored there, so they come from the
//! leading operator. If it is unreachable, only these two are reported as unavailable.

use api::{Change, HaRecord, InstanceStatus, MySQLCluster, MySQLClusterStatus, RetainedVolume};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt;
use tokio::io::AsyncWrite;

use crate::command::{Asked, say, say_json};
use crate::exit::Exit;
use crate::explain::{self, Told};
use crate::picture::Picture;
use crate::problem::Problem;
use crate::text::{self, Colour, Hue, or_dash, table};
use crate::world::World;

pub(crate) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    (cluster, operator_namespace, check): (&str, &str, bool),
) -> Result<Exit, Problem> {
    let of = asked.named(cluster);
    let resource = world.cluster(of).await?;
    if asked.is_json() {
        say_json(out, &resource.status).await?;
    } else {
        let told = explain::ask(world, of, operator_namespace).await;
        say(out, &screen(&resource, &told, asked.colour)).await?;
    }
    Ok(match check && !is_ready(&resource) {
        true => Exit::NotReady,
        false => Exit::Done,
    })
}

/// Like kstatus, requires the status to describe the current generation.
fn is_ready(resource: &MySQLCluster) -> bool {
    let Some(status) = &resource.status else {
        return false;
    };
    let is_ready = |condition: &Condition| condition.type_ == "Ready" && condition.status == "True";
    status.observed_generation == resource.metadata.generation
        && status.conditions.iter().any(is_ready)
}

fn screen(resource: &MySQLCluster, told: &Result<Told, Problem>, colour: Colour) -> String {
    let (name, namespace) = (
        resource.name_any(),
        resource.namespace().unwrap_or_default(),
    );
    let Some(status) = &resource.status else {
        return format!(
            "{name} in {namespace} has no status yet. Check that the operator is running: \
             kubectl get deployment --all-namespaces -l app.kubernetes.io/name=katazuke\n"
        );
    };
    let situation = or_dash(status.situation.as_deref());
    let mut text = format!(
        "{name} in {namespace}: {}{}\n",
        colour.paint(&situation, hue(resource)),
        staleness(resource, status)
    );
    let mut line = |what: &str, value: &str| {
        text.extend(["  ", &format!("{what:<12}"), value, "\n"]);
    };
    line("why", &or_dash(status.why.as_deref()));
    line("primary", &or_dash(status.primary.as_deref()));
    if let Some(record) = &status.ha {
        line("HA record", &record_words(&name, record));
    }
    for (what, change) in [
        ("failover", &status.last_failover),
        ("switchover", &status.last_switchover),
    ] {
        line(
            what,
            &change
                .as_ref()
                .map_or_else(|| "never".to_owned(), change_words),
        );
    }
    let picture = told.as_ref().map(|told| Picture::read(&told.text));
    match &picture {
        Ok(picture) => line("next", &or_dash(Some(&picture.next.replace('\n', "; ")))),
        Err(why) => line("lag", &format!("unavailable, as is the next action: {why}")),
    }
    text.push('\n');
    text.push_str(&table(&instances(&status.instances, picture.as_ref().ok())));
    text.push_str(&messages(&status.instances));
    text.push_str(&not_as_wanted(&status.conditions));
    text.push_str(&kept(&status.retained_volumes));
    text
}

/// Lists retained PVCs, which cost money and appear nowhere else in the output.
fn kept(volumes: &[RetainedVolume]) -> String {
    let lines = volumes.iter().map(|volume| {
        let RetainedVolume {
            name,
            reason,
            since: _,
            delete_after,
        } = volume;
        let until = delete_after.as_ref().map_or_else(
            || "until you delete it".to_owned(),
            |at| format!("until {}", at.0),
        );
        format!("PVC {name} is retained {until}: {reason}\n")
    });
    let lines: String = lines.collect();
    match lines.is_empty() {
        true => lines,
        false => format!("\n{lines}"),
    }
}

fn hue(resource: &MySQLCluster) -> Hue {
    let status = resource.status.as_ref();
    let holds = |kind: &str| {
        let mut conditions = status.into_iter().flat_map(|status| &status.conditions);
        conditions.any(|condition| condition.type_ == kind && condition.status == "True")
    };
    match (holds("Healthy"), holds("Available")) {
        (true, _) => Hue::Good,
        (false, true) => Hue::Worrying,
        (false, false) => Hue::Bad,
    }
}

/// Returns a note if the status does not describe the current generation.
fn staleness(resource: &MySQLCluster, status: &MySQLClusterStatus) -> String {
    let (Some(wanted), seen) = (resource.metadata.generation, status.observed_generation) else {
        return String::new();
    };
    match seen {
        Some(seen) if seen == wanted => String::new(),
        Some(seen) => {
            format!(
                " (observed generation {seen}; the operator has not processed generation \
                 {wanted} yet)"
            )
        }
        None => " (the operator has not processed the spec yet)".to_owned(),
    }
}

fn record_words(cluster: &str, record: &HaRecord) -> String {
    let ackers: Vec<String> = record
        .ackers
        .iter()
        .map(|acker| format!("{cluster}-{}", acker.ordinal))
        .collect();
    let change = record
        .transition
        .as_ref()
        .map_or_else(String::new, |change| {
            format!("; {} {} is at step {}", change.kind, change.id, change.step)
        });
    let HaRecord {
        epoch, version, k, ..
    } = *record;
    format!("{}{change}", text::record(epoch, version, k, &ackers))
}

fn change_words(change: &Change) -> String {
    let gap = change
        .write_gap_milliseconds
        .map_or_else(String::new, |gap| {
            format!(", write downtime {}.{:02} s", gap / 1000, gap % 1000 / 10)
        });
    let Change {
        at,
        from,
        to,
        reason,
        write_gap_milliseconds: _,
    } = change;
    format!("{}: {from} → {to}{gap}: {reason}", at.0)
}

fn instances(all: &[InstanceStatus], picture: Option<&Picture<'_>>) -> Vec<Vec<String>> {
    let head = ["INSTANCE", "ROLE", "SITUATION", "LAG", "PVC", "ROLLBACKS"];
    let lag = |name: &str| {
        let mut seen = picture.into_iter().flat_map(|picture| &picture.instances);
        let (_, words) = seen.find(|(seen, _)| *seen == name)?;
        Some(format!("{} s", words.number::<u64>("lag")?))
    };
    let mut rows = vec![head.map(str::to_owned).to_vec()];
    rows.extend(all.iter().map(|instance| {
        let role = instance.role.map(text::role);
        let archives = instance.archives.as_ref();
        vec![
            instance.name.clone(),
            or_dash(role),
            instance.situation.clone(),
            or_dash(lag(&instance.name).as_deref()),
            or_dash(instance.volume.as_deref()),
            archives.map_or_else(|| or_dash(None), |archives| archives.count.to_string()),
        ]
    }));
    rows
}

fn messages(all: &[InstanceStatus]) -> String {
    let told = all.iter().filter_map(|instance| {
        let message = instance.message.as_ref()?;
        Some(format!("\n{}: {message}\n", instance.name))
    });
    told.collect()
}

/// Lists the conditions whose status differs from that of a healthy cluster.
fn not_as_wanted(conditions: &[Condition]) -> String {
    let bad = conditions.iter().filter(|condition| {
        let wanted = match api::is_wanted_false(&condition.type_) {
            true => "False",
            false => "True",
        };
        condition.status != wanted
    });
    let lines: Vec<String> = bad
        .map(|condition| {
            let Condition {
                type_,
                status,
                reason,
                message,
                last_transition_time,
                observed_generation: _,
            } = condition;
            format!(
                "{type_} is {status} since {} ({reason}): {message}\n",
                last_transition_time.0
            )
        })
        .collect();
    match lines.is_empty() {
        true => String::new(),
        false => format!("\n{}", lines.concat()),
    }
}
