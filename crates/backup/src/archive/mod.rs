//! `backup archive`: copies the primary's acknowledged transactions to the store.
//!
//! A binary log dump also carries transactions that are never acknowledged and are later rolled
//! back. Only those in `gtid_executed` of a writable primary are archived. MySQL never waits for
//! the archiver: while the store is unavailable, the binary logs are the queue.

mod connection;
mod plan;
mod round;
mod stream;
mod writer;

use std::{future::Future, time::Duration};

use jiff::Timestamp;
use tokio::{
    sync::watch,
    time::{Instant, sleep, sleep_until, timeout},
};
use wire::backup::{ArchiverStatus, CatalogStatus};

use crate::{
    ArchiveOptions, BackupError,
    catalog::{Backup, Catalog, open_own_directory},
    format::segment::BreakKind,
};
use round::{ArchiveEnd, Archiver};

/// The delay after an incomplete round or a first failure, such as a closed dump connection.
const QUICK_RETRY_INTERVAL: Duration = Duration::from_millis(100);
const RETRY_INTERVAL_MAX: Duration = Duration::from_secs(2);
/// Longer, because listing a day of segments takes many requests.
const RELOAD_INTERVAL_MAX: Duration = Duration::from_secs(15);
const CATALOG_INTERVAL: Duration = Duration::from_secs(15);
const FINAL_ROUND_TIMEOUT: Duration = Duration::from_secs(10);
const LISTED_BACKUPS_MAX: usize = 100;

/// Archives until `shutdown` completes, then once more. Failures are retried and reported in
/// `status`.
pub async fn archive(
    options: &ArchiveOptions,
    status: &watch::Sender<ArchiverStatus>,
    shutdown: impl Future<Output = ()>,
) {
    let published = watch::Sender::new(None);
    let mut archiver = Archiver::new(options, &published);
    let interval = Duration::from_secs(options.interval_seconds);
    tokio::select! {
        () = run_rounds(&mut archiver, interval, published.subscribe(), status) => {}
        () = publish_archived(published.subscribe(), status) => {}
        () = publish_catalog(options, published.subscribe(), status) => {}
        () = shutdown => {}
    }
    if !matches!(
        timeout(FINAL_ROUND_TIMEOUT, archiver.run_round()).await,
        Ok(Ok(_))
    ) {
        tracing::warn!("the last transactions were not archived before shutdown");
    }
}

async fn run_rounds(
    archiver: &mut Archiver<'_>,
    interval: Duration,
    end: watch::Receiver<ArchiveEnd>,
    status: &watch::Sender<ArchiverStatus>,
) {
    let mut backoff = QUICK_RETRY_INTERVAL;
    loop {
        let started = Instant::now();
        match archiver.run_round().await {
            Ok(Some(time)) => {
                let archived = end.borrow().as_ref().map(|(header, _)| header.after());
                status.send_modify(|status| {
                    // Together, so that no status claims the time without its transactions.
                    status.archived = archived;
                    status.caught_up_at = Some(time.as_second());
                    if status.failure.take().is_some() {
                        tracing::info!("archiving resumed");
                    }
                });
                backoff = QUICK_RETRY_INTERVAL;
                sleep_until(started + interval).await;
            }
            Ok(None) => sleep(QUICK_RETRY_INTERVAL).await,
            Err(error) => {
                status.send_modify(|status| record_failure(status, &error));
                sleep(backoff).await;
                let limit = match archiver.needs_reload() {
                    true => RELOAD_INTERVAL_MAX,
                    false => RETRY_INTERVAL_MAX,
                };
                backoff = (backoff * 4).min(limit);
            }
        }
    }
}

fn record_failure(status: &mut ArchiverStatus, error: &BackupError) {
    let (problem, previous) = (error.to_problem(), status.failure.take());
    if previous
        .as_ref()
        .is_none_or(|it| it.0.reason != problem.reason)
    {
        tracing::warn!(%error, "archiving failed; retrying");
    }
    let since = previous.map_or_else(|| Timestamp::now().as_second(), |it| it.1);
    status.failure = Some((problem, since));
}

async fn publish_archived(
    mut end: watch::Receiver<ArchiveEnd>,
    status: &watch::Sender<ArchiverStatus>,
) {
    while end.changed().await.is_ok() {
        let archived = end.borrow().as_ref().map(|(header, _)| header.after());
        status.send_modify(|status| status.archived = archived);
    }
}

/// Reads the list of backups periodically, and at once after a break in the archive.
async fn publish_catalog(
    options: &ArchiveOptions,
    mut end: watch::Receiver<ArchiveEnd>,
    status: &watch::Sender<ArchiverStatus>,
) {
    let last_break = |end: &ArchiveEnd| end.as_ref().map(|(header, _)| header.last_break);
    let mut catalog = Catalog::default();
    loop {
        let (read_at, current) = (Timestamp::now().as_second(), end.borrow().clone());
        if let Some((header, series)) = &current {
            // The store is opened each time, because its Secret may have changed.
            let store = open_own_directory(&options.store, &options.cluster);
            match async { catalog.refreshed(&store?).await }.await {
                Ok(refreshed) => {
                    catalog = refreshed;
                    let newest = catalog.backups.iter().rev().take(LISTED_BACKUPS_MAX);
                    let summary = CatalogStatus {
                        read_at,
                        backups: newest.map(Backup::summary).collect(),
                        restorable_from: catalog.restorable_from(header).map(Timestamp::as_second),
                        last_gap_at: (header.last_break.kind != BreakKind::Start)
                            .then(|| header.last_break.time.as_second()),
                        backup_needed: plan::backup_needed(&catalog, header, *series),
                    };
                    status.send_modify(|status| status.catalog = Some(summary));
                }
                Err(error) => tracing::warn!(%error, "failed to read the list of backups"),
            }
        }
        let has_new_break = |now: &ArchiveEnd| last_break(now) != last_break(&current);
        let _elapsed = timeout(CATALOG_INTERVAL, end.wait_for(has_new_break))
            .await
            .is_err();
    }
}
