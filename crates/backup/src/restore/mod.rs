//! `backup restore`: builds the first data directory of a new cluster from the store alone.
//!
//! The result is renamed into a staging directory, which the agent installs when the operator
//! initializes the cluster. A partial restore therefore never becomes a data directory.

pub(crate) mod build;
pub(crate) mod finish;
mod labels;
pub(crate) mod locate;
mod merge;
mod overtaken;
mod passwords;
pub(crate) mod plan;
mod relay_logs;
pub(crate) mod replay;
#[cfg(test)]
mod tests;
mod unarchived;

use std::{
    fs::{self, File},
    io,
    path::Path,
    time::Instant,
};

use vocabulary::Reason;
use wire::backup::{RESTORED_DIR_NAME, RestoreSummary};

use crate::{
    catalog::{Catalog, read_manifest},
    directory,
    error::BackupError,
    format::{ClusterName, manifest::Series},
    mysqld::{self, Workspace},
    options::RestoreOptions,
    progress::Progress,
    store::Store,
    util::{blocking, shorten},
};
use build::Build;
use locate::RestorePlan;
use plan::Target;

const WORK_DIR_NAME: &str = "restoring";
const TEXT_BYTES_MAX: usize = 350;

/// Restores into an empty volume. A repeated call starts again and replaces the staged data.
pub async fn restore(
    options: &RestoreOptions,
    progress: &Progress,
) -> Result<RestoreSummary, BackupError> {
    let started = Instant::now();
    let target = Target::parse(options.time.as_deref(), options.before_gtid.as_deref())?;
    let name = ClusterName::parse(&options.cluster)?;
    let root = Store::open(&options.store)?.for_job();
    let named = options.backup.as_deref();
    let store = match (
        locate::open_owner(&root, &name, named).await,
        &options.fallback_cluster,
    ) {
        (Err(error), Some(fallback)) => {
            let fallback = ClusterName::parse(fallback)?;
            locate::open_owner(&root, &fallback, named)
                .await
                .or(Err(error))?
        }
        (found, _) => found?,
    };
    let catalog = Catalog::read(&store).await?;
    let series = Series::of(&mysqld::version(&options.mysqld).await?);
    let plan = locate::locate(&store, &catalog, named, &target, series).await?;
    plan::check_compatible(&plan.backup, series, &mysqld::read_my_cnf(&options.mysqld)?)?;
    if plan.is_superseded && !options.accept_inexact {
        return Err(locate::refuse_superseded());
    }
    if let Some(cause) = plan.early_end.as_ref().filter(|_| !options.accept_inexact) {
        return Err(locate::refuse_early_end(cause));
    }
    if let Some(cause) = plan.inexact.as_ref().filter(|_| !options.accept_inexact) {
        return Err(locate::refuse_inexact(&store, &catalog, &plan, cause).await);
    }
    tracing::info!(backup = plan.backup.manifest.id, gtids = %plan.gtids, "planned the restore");

    let _lock = lock_empty_volume(options)?;
    let staged = options.agent_dir.join(RESTORED_DIR_NAME);
    let directory = options.agent_dir.join(WORK_DIR_NAME);
    let workspace = Workspace {
        options: &options.mysqld,
        directory: std::path::absolute(&directory).unwrap_or(directory),
        settings: plan.backup.manifest.settings.clone(),
        origin: None,
        ignored_tables: Vec::new(),
    };
    directory::recreate(&workspace.directory).await?;
    if staged.exists() {
        // Renamed first, because a partly deleted directory must not look complete.
        rename_durably(&staged, &workspace.datadir()).await?;
    }
    let mut result = build(&store, &plan, &workspace, options, progress).await;
    if result.is_ok()
        && let Err(error) = rename_durably(&workspace.datadir(), &staged).await
    {
        result = Err(error);
    }
    let removed = directory::remove(&workspace.directory).await;
    let mut summary = match result {
        Ok(summary) => summary,
        Err(error) => {
            return Err(locate::explain_expiry(&store, &plan.backup.manifest.id, error).await);
        }
    };
    removed?;
    summary.warnings.extend(store_warnings(&catalog, &plan));
    summary.seconds = started.elapsed().as_secs();
    Ok(summary)
}

async fn build(
    store: &Store,
    plan: &RestorePlan,
    workspace: &Workspace<'_>,
    options: &RestoreOptions,
    progress: &Progress,
) -> Result<RestoreSummary, BackupError> {
    let manifest = &read_manifest(store, &plan.backup.manifest.id).await?;
    let build = Build {
        store,
        backup: manifest,
        segments: plan.segments.clone(),
        sizes: &plan.sizes,
        gtids: &plan.gtids,
        databases: &options.databases,
        keeps_events: options.keep_events,
    };
    let mut built = build.run(workspace, progress).await?;
    if options.remove_passwords {
        passwords::remove(built.server, &workspace.datadir()).await?;
    } else {
        let prepared = finish::describe_prepared_transactions(&mut built.server).await?;
        built.warnings.extend(prepared);
        built.server.shut_down().await?;
    }
    let replayed = plan.gtids.subtract(&manifest.gtids).count();
    Ok(RestoreSummary {
        backup: manifest.id.clone(),
        gtids: shorten(&plan.gtids.to_string(), TEXT_BYTES_MAX),
        replayed_transactions: u64::try_from(replayed).unwrap_or(u64::MAX),
        recovered_until: built.last_commit.unwrap_or(manifest.taken_at).as_second(),
        seconds: 0,
        warnings: built.warnings,
    })
}

fn store_warnings(catalog: &Catalog, plan: &RestorePlan) -> Vec<String> {
    let verification = plan.backup.verification.as_ref();
    let failed = verification
        .and_then(|it| it.problem.as_ref())
        .map(|it| format!("The backup's verification failed: {}", it.message));
    let damaged = catalog
        .damaged
        .values()
        .next_back()
        .map(|error| format!("A backup was ignored: {error}."));
    let inexact = plan
        .inexact
        .as_ref()
        .map(|cause| format!("The data may have wrong rows, because {cause}."));
    let early_end = plan.early_end.as_ref().map(|cause| {
        format!("Transactions from before the target time may be missing, because {cause}.")
    });
    let superseded = plan
        .is_superseded
        .then(|| format!("Writes may be missing, because {}.", locate::SUPERSEDED));
    let accounts: Vec<&str> = plan.differing_accounts.iter().map(String::as_str).collect();
    let accounts = (!accounts.is_empty()).then(|| {
        format!(
            "Accounts differed between the instances, so the restored ones may not be the \
             primary's. Check them, beginning with the {}.",
            accounts.join(" and the ")
        )
    });
    inexact
        .into_iter()
        .chain(accounts)
        .chain(superseded)
        .chain(early_end)
        .chain(failed)
        .chain(damaged)
        .map(|it| shorten(&it, TEXT_BYTES_MAX))
        .collect()
}

/// Takes the agent's volume lock, then checks that the volume has no data.
fn lock_empty_volume(options: &RestoreOptions) -> Result<File, BackupError> {
    let path = options.agent_dir.join("lock");
    let opened = fs::create_dir_all(&options.agent_dir)
        .and_then(|()| File::options().create(true).append(true).open(&path));
    let lock = opened.map_err(BackupError::file("open", &path))?;
    lock.try_lock().map_err(|error| {
        let message = format!("the volume is in use by an agent or another restore: {error}");
        BackupError::other(Reason::VolumeInUse, message)
    })?;
    match fs::read_dir(&options.datadir).map(|mut entries| entries.next().is_some()) {
        Ok(false) => Ok(lock),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(lock),
        Ok(true) => Err(BackupError::InvalidOption(format!(
            "the data directory {} is not empty, and a restore never overwrites data. Restore \
             into a cluster with another name",
            options.datadir.display()
        ))),
        Err(error) => Err(BackupError::file("read", &options.datadir)(error)),
    }
}

/// Flushes the volume before and after the rename.
async fn rename_durably(from: &Path, to: &Path) -> Result<(), BackupError> {
    let source = from.to_owned();
    let target = to.to_owned();
    let renamed = blocking(move || {
        let directory = File::open(&source)?;
        flush_volume(&directory)?;
        fs::rename(source, target)?;
        flush_volume(&directory)
    });
    renamed.await.map_err(BackupError::file("rename", from))
}

#[cfg(target_os = "linux")]
fn flush_volume(directory: &File) -> std::io::Result<()> {
    Ok(nix::unistd::syncfs(directory)?)
}

#[cfg(not(target_os = "linux"))]
fn flush_volume(_directory: &File) -> std::io::Result<()> {
    Err(std::io::Error::other("flushing a volume needs Linux"))
}
