//! `switchover`: sets the annotation that requests a planned change of primary. The operator
//! reports the result in the status and events.

use api::MySQLCluster;
use kube::ResourceExt;
use manifests::labels::SWITCHOVER;
use serde_json::json;
use tokio::io::AsyncWrite;

use crate::Problem;
use crate::command::{Asked, say};
use crate::exit::Exit;
use crate::fence::fenced;
use crate::instance::instance_of;
use crate::world::World;

pub(crate) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    (cluster, to, id): (&str, Option<&str>, &str),
) -> Result<Exit, Problem> {
    let of = asked.named(cluster);
    let resource = world.cluster(of).await?;
    may_be_asked(&resource, (to, id), of.namespace)?;
    let value = match to {
        Some(to) => format!("{id} to={to}"),
        None => id.to_owned(),
    };
    let patch = json!({"metadata": {"annotations": {SWITCHOVER: value}}});
    world.patch(of, &patch).await?;
    let to = to.unwrap_or("the best replica");
    let sentence = format!(
        "Switchover {id} of {cluster} to {to} requested. Check progress: kubectl katazuke \
         status {cluster} --namespace {}\n",
        asked.namespace
    );
    say(out, &sentence).await?;
    Ok(Exit::Done)
}

/// Rejects a request that the operator would refuse or ignore.
fn may_be_asked(
    resource: &MySQLCluster,
    (to, id): (Option<&str>, &str),
    namespace: &str,
) -> Result<(), Problem> {
    let name = resource.name_any();
    let is_word = !id.chars().any(|c| c.is_whitespace() || c == '=');
    if id.is_empty() || !is_word {
        let why = "--id must be one word without '=', such as maintenance-1; select the new primary \
             with --to";
        return Err(Problem::refused(why));
    }
    let status = resource.status.as_ref();
    let record = status.and_then(|status| status.ha.as_ref());
    let mut handled = record.iter().flat_map(|ha| &ha.handled_requests);
    if handled.any(|handled| handled.split(' ').next() == Some(id)) {
        let why = format!("request {id} was already processed; use a different --id");
        return Err(Problem::refused(why));
    }
    if resource.spec.paused {
        return Err(Problem::refused(format!(
            "{name} is paused; first run: kubectl katazuke resume {name} --namespace \
             {namespace}"
        )));
    }
    let Some(to) = to else { return Ok(()) };
    instance_of(resource, to)?;
    if status.and_then(|status| status.primary.as_deref()) == Some(to) {
        return Err(Problem::refused(format!("{to} is already the primary")));
    }
    if fenced(resource).contains(&to) {
        return Err(Problem::refused(format!(
            "{to} is fenced; first run: kubectl katazuke unfence {name} {to} --namespace \
             {namespace}"
        )));
    }
    Ok(())
}
