//! `rolled-back` (alias `tail`): manages archives of rolled-back transactions. The status lists the
//! newest ones; their contents are read by running the agent binary in the Pod.

mod drop;
mod list;
mod show;

use api::{Archive, MySQLCluster, MySQLClusterStatus};
use tokio::io::AsyncWrite;
use wire::{ArchiveListing, archive_exit, layout};

use crate::cli::{Tail, Which};
use crate::command::Asked;
use crate::exit::Exit;
use crate::instance::instance_of;
use crate::problem::Problem;
use crate::world::{Container, Ended, Input, World};

pub(crate) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    asks: &Tail,
) -> Result<Exit, Problem> {
    match asks {
        Tail::List { cluster, instance } => {
            list::run(asked, world, out, cluster, instance.as_deref()).await
        }
        Tail::Show { which, raw, file } => {
            let how = match raw {
                true => show::As::Raw(file.as_deref()),
                false => show::As::Text,
            };
            show::run(asked, world, out, which, how).await
        }
        Tail::Drop { which, yes } => drop::run(asked, world, out, which, *yes).await,
    }
}

/// Identifies an archive on an instance.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Chosen {
    instance: String,
    id: String,
}

/// Resolves the selector. A partial selector must match exactly one archive.
fn choose(asked: &Asked<'_>, resource: &MySQLCluster, which: &Which) -> Result<Chosen, Problem> {
    let status = resource.status.as_ref();
    let Which {
        cluster,
        instance,
        id,
    } = which;
    if let Some(instance) = instance {
        instance_of(resource, instance)?;
        if let Some(id) = id {
            // Do not validate the ID: the status omits older archives.
            let (instance, id) = (instance.clone(), id.clone());
            return Ok(Chosen { instance, id });
        }
    }
    let listed: Vec<(&str, &Archive)> = listed(status)
        .filter(|(of, _)| instance.as_deref().is_none_or(|instance| instance == *of))
        .collect();
    let there_are: u32 = counts(status)
        .filter(|(of, _)| instance.as_deref().is_none_or(|instance| instance == *of))
        .map(|(_, count)| count)
        .sum();
    match (listed.as_slice(), there_are) {
        ([], 0) => {
            let whose = instance.as_deref().unwrap_or(cluster);
            Err(Problem::not_there(format!(
                "{whose} has no rolled-back transactions"
            )))
        }
        ([(of, only)], 1) => Ok(Chosen {
            instance: (*of).to_owned(),
            id: only.name.clone(),
        }),
        (_, count) => Err(Problem::refused(format!(
            "found {count} archives of rolled-back transactions; specify an instance and ID \
             from: kubectl katazuke rolled-back list {cluster} --namespace {}",
            asked.namespace
        ))),
    }
}

/// Returns the archives listed in the status, each with its instance name.
fn listed(status: Option<&MySQLClusterStatus>) -> impl Iterator<Item = (&str, &Archive)> {
    let instances = status.into_iter().flat_map(|status| &status.instances);
    instances.flat_map(|instance| {
        let archives = instance.archives.iter();
        archives.flat_map(|archives| {
            archives
                .newest
                .iter()
                .map(|one| (instance.name.as_str(), one))
        })
    })
}

/// Returns the total number of archives per instance.
fn counts(status: Option<&MySQLClusterStatus>) -> impl Iterator<Item = (&str, u32)> {
    let instances = status.into_iter().flat_map(|status| &status.instances);
    instances.filter_map(|instance| {
        let archives = instance.archives.as_ref()?;
        Some((instance.name.as_str(), archives.count))
    })
}

/// Builds a `katazuke agent archive` command line.
fn program<'a>(asked: &[&'a str]) -> Vec<&'a str> {
    let mut command = vec![layout::AGENT_BIN, "agent", "archive"];
    command.extend(asked);
    command
}

/// Lists all archives on an instance's volume.
async fn on_volume(
    asked: &Asked<'_>,
    world: &impl World,
    instance: &str,
) -> Result<Vec<ArchiveListing>, Problem> {
    let mut answer = Vec::new();
    let ended = world
        .exec(
            mysqld(asked, instance),
            &program(&["list"]),
            Input::Nothing,
            &mut answer,
        )
        .await?;
    done(instance, &ended)?;
    serde_json::from_slice(&answer).map_err(|error| {
        let why = format!("failed to parse the archive list from {instance}: {error}");
        Problem::failed(why)
    })
}

fn done(instance: &str, ended: &Ended) -> Result<(), Problem> {
    let Ended { code, stderr } = ended;
    let exit = match *code {
        0 => return Ok(()),
        archive_exit::NOT_THERE => Exit::NotThere,
        archive_exit::NO_MYSQLBINLOG => Exit::NoMysqlbinlog,
        _ => Exit::Failed,
    };
    Err(Problem::new(exit, format!("{instance}: {stderr}")))
}

/// Returns the container that has the agent binary.
pub(crate) fn mysqld<'a>(asked: &'a Asked<'_>, instance: &'a str) -> Container<'a> {
    Container {
        namespace: &asked.namespace,
        pod: instance,
        name: crate::logs::MYSQLD,
    }
}
