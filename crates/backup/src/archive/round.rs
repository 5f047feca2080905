//! One round of archiving: observe the primary, decide, and publish segments.

use std::time::Duration;

use gtid::{Gtid, GtidSet};
use jiff::Timestamp;
use tokio::{
    sync::watch,
    time::{Instant, timeout},
};

use super::{
    plan::{Step, gap_after, next_step},
    stream::BinlogStream,
    writer::{SegmentWriter, publish},
};
use crate::{
    ArchiveOptions, BackupError,
    catalog::{Catalog, open_own_directory},
    format::{manifest::Series, segment::SegmentHeader},
    instance::{Address, InstanceState, read_state},
    store::Store,
};

/// How long an unreachable instance that may have purged transactions delays a gap.
const GAP_DELAY: Duration = Duration::from_mins(1);
/// Covers the server's scan of its newest binary log for the starting point.
const TRANSACTION_TIMEOUT: Duration = Duration::from_mins(2);

/// The newest segment, and the series of the primary that it was last compared with.
pub(super) type ArchiveEnd = Option<(SegmentHeader, Series)>;

/// The archiver's state between rounds. After a failure, it is read from the store again.
pub(super) struct Archiver<'a> {
    options: &'a ArchiveOptions,
    published: &'a watch::Sender<ArchiveEnd>,
    reader_uuid: String,
    /// Kept so that a primary outage does not cause store requests.
    store: Option<Store>,
    end: Option<SegmentHeader>,
    series: Series,
    stream: Option<BinlogStream>,
    purged_since: Option<Instant>,
}

impl<'a> Archiver<'a> {
    pub(super) fn new(
        options: &'a ArchiveOptions,
        published: &'a watch::Sender<ArchiveEnd>,
    ) -> Self {
        Self {
            options,
            published,
            reader_uuid: uuid::Uuid::new_v4().to_string(),
            store: None,
            end: None,
            series: Series::default(),
            stream: None,
            purged_since: None,
        }
    }

    /// Archives what the primary has acknowledged. Returns the time up to which that is complete,
    /// or `None` if another round is needed at once.
    pub(super) async fn run_round(&mut self) -> Result<Option<Timestamp>, BackupError> {
        let store = match self.store.clone() {
            Some(store) => store,
            None => self.load().await?,
        };
        let stream = self.stream.take();
        let primary = read_state(&self.options.primary, &self.options.tls_dir).await?;
        self.series = Series::of(&primary.version);
        let step = next_step(self.end.as_ref(), &primary);
        if !matches!(step, Step::FetchPurged(_)) {
            self.purged_since = None;
        }
        // Restored at the end, so that a failed or cancelled write forces a reload.
        self.store = None;
        let stream = stream.filter(|stream| stream.server_uuid == primary.uuid);
        let outcome = match step {
            Step::WaitForWritablePrimary => Err(self.not_writable()),
            Step::WaitForCurrentPrimary(lost) => Err(self.behind_archive(&lost)),
            Step::UpToDate => {
                self.stream = stream;
                Ok(Some(primary.time))
            }
            Step::Publish(header) => {
                // After a break, the stream would skip the wrong transactions.
                self.stream = stream.filter(|_| header.last_break.sequence != header.sequence);
                self.set_end(publish(&store, *header, &[]).await?);
                Ok(None)
            }
            Step::FetchPurged(purged) => {
                self.fetch_purged(&store, &primary, purged).await?;
                Ok(None)
            }
            Step::Copy(wanted) => Ok(self.copy_new(&store, stream, &primary, wanted).await?),
        };
        self.store = Some(store);
        outcome
    }

    /// Whether the next round must list the archive again.
    pub(super) fn needs_reload(&self) -> bool {
        self.store.is_none()
    }

    async fn load(&mut self) -> Result<Store, BackupError> {
        self.stream = None;
        let store = open_own_directory(&self.options.store, &self.options.cluster)?;
        store.require_conditional_create().await?;
        self.end = None;
        if let Some(end) = Catalog::read(&store)
            .await?
            .read_archive_end(&store)
            .await?
        {
            self.set_end(end);
        }
        self.store = Some(store.clone());
        Ok(store)
    }

    fn set_end(&mut self, end: SegmentHeader) {
        self.published
            .send_replace(Some((end.clone(), self.series)));
        self.end = Some(end);
    }

    fn end(&self) -> SegmentHeader {
        self.end.clone().unwrap_or_default()
    }

    async fn copy_new(
        &mut self,
        store: &Store,
        stream: Option<BinlogStream>,
        primary: &InstanceState,
        wanted: GtidSet,
    ) -> Result<Option<Timestamp>, BackupError> {
        let mut stream = if let Some(stream) = stream {
            stream
        } else {
            let address = &self.options.primary;
            self.open_stream(address, primary, &GtidSet::default())
                .await?
        };
        let time = Some(primary.time);
        let is_complete = self.copy(store, &mut stream, wanted, time).await?;
        self.stream = Some(stream);
        Ok(time.filter(|_| is_complete))
    }

    /// Copies transactions that the primary has purged from another instance, or records a gap.
    async fn fetch_purged(
        &mut self,
        store: &Store,
        primary: &InstanceState,
        purged: GtidSet,
    ) -> Result<(), BackupError> {
        let mut failure = None;
        for address in &self.options.instances {
            match self.fetch_from(store, address, primary, &purged).await {
                Ok(true) => {
                    self.purged_since = None;
                    return Ok(());
                }
                Ok(false) => {}
                Err(error @ (BackupError::Sql { .. } | BackupError::Io { .. })) => {
                    failure = Some(error);
                }
                Err(error) => return Err(error),
            }
        }
        let since = *self.purged_since.get_or_insert_with(Instant::now);
        if let Some(error) = failure.filter(|_| since.elapsed() < GAP_DELAY) {
            return Err(error);
        }
        tracing::error!(%purged, "transactions were purged before they were archived");
        self.set_end(publish(store, gap_after(&self.end(), primary), &[]).await?);
        Ok(())
    }

    /// Returns whether the instance supplied any of the transactions.
    async fn fetch_from(
        &mut self,
        store: &Store,
        address: &Address,
        primary: &InstanceState,
        purged: &GtidSet,
    ) -> Result<bool, BackupError> {
        let instance = read_state(address, &self.options.tls_dir).await?;
        let archived = self.end().after();
        // Errant and unacknowledged transactions must stay out of the archive.
        let unconfirmed = instance.executed.subtract(&primary.executed);
        let wanted = instance.executed.subtract(&unconfirmed).subtract(&archived);
        if wanted.intersect(purged).is_empty() || !wanted.intersect(&instance.purged).is_empty() {
            return Ok(false);
        }
        let mut stream = self.open_stream(address, &instance, &unconfirmed).await?;
        self.copy(store, &mut stream, wanted, None).await?;
        Ok(self.end().after() != archived)
    }

    /// Starts a dump after the archive's end. It first fetches the last archived transaction again,
    /// to detect a server that has reused its GTID.
    async fn open_stream(
        &self,
        address: &Address,
        server: &InstanceState,
        also_skipped: &GtidSet,
    ) -> Result<BinlogStream, BackupError> {
        let end = self.end();
        let available = server.executed.subtract(&server.purged);
        let last = end.last_transaction.clone();
        let last = last.filter(|(gtid, _)| {
            available.contains_gtid(gtid) && gtid.uuid().to_string() == server.uuid
        });
        let repeated = last.iter().map(|(gtid, _)| gtid.clone()).collect();
        let skipped = end.after().union(also_skipped).subtract(&repeated);
        let (tls_dir, reader) = (&self.options.tls_dir, &self.reader_uuid);
        let opening = async {
            let mut stream =
                BinlogStream::open(address, tls_dir, &server.uuid, reader, &skipped).await?;
            let mut is_reused = false;
            if let Some((gtid, time)) = &last {
                let first = timeout(TRANSACTION_TIMEOUT, stream.peek()).await??;
                is_reused = first.gtid == *gtid && first.committed_at != *time;
            }
            Ok((stream, is_reused))
        };
        let failed = BackupError::io(format!("read the binary log of {address}"));
        match (opening.await.map_err(failed)?, last) {
            ((_, true), Some((gtid, _))) => Err(gtid_reused(&gtid)),
            ((stream, _), _) => Ok(stream),
        }
    }

    /// Copies transactions until `wanted` is archived or the stream has another new one. Returns
    /// whether `wanted` is archived.
    async fn copy(
        &mut self,
        store: &Store,
        stream: &mut BinlogStream,
        wanted: GtidSet,
        caught_up_at: Option<Timestamp>,
    ) -> Result<bool, BackupError> {
        let failed = |error| BackupError::io("read the binary log stream")(error);
        let (archived, mut remaining) = (self.end().after(), wanted.count());
        let mut open: Option<SegmentWriter> = None;
        while remaining > 0 {
            let next = timeout(TRANSACTION_TIMEOUT, stream.peek()).await;
            let transaction = next.map_err(|it| failed(it.into()))?.map_err(failed)?;
            if archived.contains_gtid(&transaction.gtid) {
                stream.accept();
                while stream.next_chunk().await.map_err(failed)?.is_some() {}
                continue;
            }
            if !wanted.contains_gtid(&transaction.gtid) {
                break;
            }
            let source = stream.source();
            if let Some(writer) = open.take_if(|it| it.is_full() || it.source != source) {
                self.set_end(writer.finish(None).await?);
            }
            let mut writer = if let Some(writer) = open.take() {
                writer
            } else {
                let mut writer = SegmentWriter::new(store, &self.end(), source)?;
                writer.write(&stream.preamble()).await?;
                writer
            };
            stream.accept();
            writer.write(&transaction.gtid_event).await?;
            while let Some(chunk) = stream.next_chunk().await.map_err(failed)? {
                writer.write(chunk).await?;
            }
            writer.record(transaction);
            remaining -= 1;
            open = Some(writer);
        }
        if let Some(writer) = open {
            let time = caught_up_at.filter(|_| remaining == 0);
            self.set_end(writer.finish(time).await?);
        }
        Ok(remaining == 0)
    }

    fn not_writable(&self) -> BackupError {
        let message = format!(
            "the server at {} is read-only, so its newest transactions may be unacknowledged. \
             Archiving resumes when the cluster has a writable primary",
            self.options.primary
        );
        BackupError::other("NoWritablePrimary", message)
    }

    fn behind_archive(&self, lost: &GtidSet) -> BackupError {
        let message = format!(
            "the server at {} lacks archived transactions. After a forced failover, archiving \
             resumes with the next write. Missing: {lost}",
            self.options.primary
        );
        BackupError::other("PrimaryBehindArchive", message)
    }
}

fn gtid_reused(gtid: &Gtid) -> BackupError {
    let message = format!(
        "transaction {gtid} on the server differs from the archived one, as happens after a volume \
         is rolled back to a snapshot. Archiving has stopped to protect the archive. Change \
         spec.backup.store.url to start a new archive"
    );
    BackupError::other("GtidReused", message)
}
