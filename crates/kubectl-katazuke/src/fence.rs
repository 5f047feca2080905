//! `fence` and `unfence`: add an instance to the fence annotation or remove it, keeping other
//! entries. The operator decides when it is safe to stop the instance and reports progress in the
//! status.

use api::MySQLCluster;
use kube::ResourceExt;
use manifests::labels::FENCED;
use serde_json::json;
use tokio::io::AsyncWrite;

use crate::Problem;
use crate::command::{Asked, say};
use crate::exit::Exit;
use crate::instance::instance_of;
use crate::world::World;

/// The desired state of the instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wanted {
    /// mysqld is stopped; the Pod and PVC are kept.
    Fenced,
    /// The instance runs normally.
    Serving,
}

pub(crate) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    (cluster, instance): (&str, &str),
    wanted: Wanted,
) -> Result<Exit, Problem> {
    let of = asked.named(cluster);
    let resource = world.cluster(of).await?;
    let mut names = fenced(&resource);
    let sentence = match (wanted, names.contains(&instance)) {
        (Wanted::Fenced, true) => format!("{instance} is already fenced\n"),
        (Wanted::Fenced, false) => {
            may_be_fenced(&resource, instance)?;
            names.push(instance);
            world.patch(of, &patch(&resource, &names)).await?;
            asked_for(&resource, instance, of.namespace)
        }
        (Wanted::Serving, true) => {
            names.retain(|name| *name != instance);
            world.patch(of, &patch(&resource, &names)).await?;
            format!("{instance} is unfenced and will rejoin the cluster\n")
        }
        (Wanted::Serving, false) => {
            instance_of(&resource, instance)?;
            format!("{instance} is not fenced\n")
        }
    };
    say(out, &sentence).await?;
    Ok(Exit::Done)
}

/// Returns the names of the manually fenced instances.
pub(crate) fn fenced(resource: &MySQLCluster) -> Vec<&str> {
    let text = resource.annotations().get(FENCED);
    text.into_iter()
        .flat_map(|text| text.split(|c: char| c == ',' || c.is_whitespace()))
        .filter(|name| !name.is_empty())
        .collect()
}

/// Includes `resourceVersion`, so a concurrent change to the annotation is not overwritten.
fn patch(resource: &MySQLCluster, names: &[&str]) -> serde_json::Value {
    let value = (!names.is_empty()).then(|| names.join(","));
    json!({"metadata": {
        "resourceVersion": resource.resource_version(),
        "annotations": {FENCED: value},
    }})
}

/// Rejects a request that the operator could never carry out.
fn may_be_fenced(resource: &MySQLCluster, instance: &str) -> Result<(), Problem> {
    instance_of(resource, instance)?;
    if resource.spec.replicas != 1 {
        return Ok(());
    }
    Err(Problem::refused(format!(
        "cannot fence {instance}: it is the only instance of {}; set spec.offline to stop it",
        resource.name_any()
    )))
}

fn asked_for(resource: &MySQLCluster, instance: &str, namespace: &str) -> String {
    let cluster = resource.name_any();
    let status = resource.status.as_ref();
    let is_primary = status.and_then(|status| status.primary.as_deref()) == Some(instance);
    let when = match resource.spec.paused {
        true => format!("Fencing requested, deferred until {cluster} is resumed"),
        false => "Fencing requested".to_owned(),
    };
    let first = if is_primary {
        " after a switchover"
    } else {
        ""
    };
    format!(
        "{when}: {instance} will be taken out of service{first}. Its Pod and PVC are kept.\n\
         To undo: kubectl katazuke unfence {cluster} {instance} --namespace {namespace}\n\
         Check progress: kubectl katazuke status {cluster} --namespace {namespace}\n"
    )
}
