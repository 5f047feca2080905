//! `rolled-back drop`: previews an archive and deletes it with `--yes`. The agent checks that the
//! archive still has the previewed GTIDs.

use tokio::io::AsyncWrite;
use wire::{RollbackArchive, RollbackArchiveListing};

use super::{
    ArchiveSelector, archive_command, check_exit_code, list_archives_on_volume, select_archive,
};
use crate::shared::backend::{Backend, ExecInput};
use crate::shared::error::PluginError;
use crate::shared::exit::ExitStatus;
use crate::shared::invocation::Invocation;
use crate::shared::mysqld::mysqld_container;
use crate::shared::output::print_text;
use crate::shared::text::format_size;

pub(super) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    selector: &ArchiveSelector,
    yes: bool,
) -> Result<ExitStatus, PluginError> {
    let resource = invocation
        .objects(backend)
        .require_cluster(&selector.cluster)
        .await?;
    let selected = select_archive(invocation, &resource, selector)?;
    let mut all = list_archives_on_volume(invocation, backend, &selected.instance)
        .await?
        .into_iter();
    let found = all.find(|listing| listing.archive.name == selected.id);
    let Some(RollbackArchiveListing { archive, files }) = found else {
        return Err(PluginError::not_found(format!(
            "{} has no archive {}",
            selected.instance, selected.id
        )));
    };
    print_text(out, &describe_archive(&selected.instance, &archive, &files)).await?;
    let warning = "Warning: this is the only copy of these transactions. \
                   Dropping it deletes them permanently.\n";
    print_text(out, warning).await?;
    if !yes {
        let cluster = &selector.cluster;
        let options = invocation.target_options();
        return Err(PluginError::refused(format!(
            "nothing was deleted; to confirm, run: kubectl katazuke rolled-back drop {cluster} \
             {} {} {options} --yes",
            selected.instance, selected.id
        )));
    }
    let gtids = archive.gtids.to_string();
    let command = archive_command(&["drop", &selected.id, "--gtids", &gtids]);
    let container = mysqld_container(invocation, &selected.instance);
    let ended = backend
        .exec(
            container,
            &command,
            ExecInput::Closed,
            &mut tokio::io::sink(),
        )
        .await?;
    check_exit_code(&selected.instance, &ended)?;
    print_text(out, "Archive deleted\n").await?;
    Ok(ExitStatus::Success)
}

fn describe_archive(instance: &str, archive: &RollbackArchive, files: &[String]) -> String {
    format!(
        "archive {} of {instance}\n  transactions  {}\n  written by    server {} in epoch {}\n  files         {} ({})\n",
        archive.name,
        archive.gtids,
        archive.uuid,
        archive.epoch,
        files.join(", "),
        format_size(archive.bytes)
    )
}
