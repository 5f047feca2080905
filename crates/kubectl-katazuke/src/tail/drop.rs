//! `rolled-back drop`: previews an archive and deletes it with `--yes`. The agent checks that the
//! archive still has the previewed GTIDs.

use tokio::io::AsyncWrite;
use wire::{Archive, ArchiveListing};

use super::{choose, done, mysqld, on_volume, program};
use crate::cli::Which;
use crate::command::{Asked, say};
use crate::exit::Exit;
use crate::problem::Problem;
use crate::text::size;
use crate::world::{Input, World};

pub(super) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    which: &Which,
    yes: bool,
) -> Result<Exit, Problem> {
    let resource = world.cluster(asked.named(&which.cluster)).await?;
    let chosen = choose(asked, &resource, which)?;
    let mut all = on_volume(asked, world, &chosen.instance).await?.into_iter();
    let found = all.find(|listing| listing.archive.name == chosen.id);
    let Some(ArchiveListing { archive, files }) = found else {
        return Err(Problem::not_there(format!(
            "{} has no archive {}",
            chosen.instance, chosen.id
        )));
    };
    say(out, &what(&chosen.instance, &archive, &files)).await?;
    let warning = "Warning: this is the only copy of these transactions. \
                   Dropping it deletes them permanently.\n";
    say(out, warning).await?;
    if !yes {
        let (cluster, namespace) = (&which.cluster, &asked.namespace);
        return Err(Problem::refused(format!(
            "nothing was deleted; to confirm, run: kubectl katazuke rolled-back drop {cluster} \
             {} {} --namespace {namespace} --yes",
            chosen.instance, chosen.id
        )));
    }
    let gtids = archive.gtids.to_string();
    let command = program(&["drop", &chosen.id, "--gtids", &gtids]);
    let container = mysqld(asked, &chosen.instance);
    let ended = world
        .exec(container, &command, Input::Nothing, &mut tokio::io::sink())
        .await?;
    done(&chosen.instance, &ended)?;
    say(out, "Archive deleted\n").await?;
    Ok(Exit::Done)
}

fn what(instance: &str, archive: &Archive, files: &[String]) -> String {
    format!(
        "archive {} of {instance}\n  transactions  {}\n  written by    server {} in epoch {}\n  files         {} ({})\n",
        archive.name,
        archive.gtids,
        archive.uuid,
        archive.epoch,
        files.join(", "),
        size(archive.bytes)
    )
}
