//! Test writers: one background task per run creates tables, writes until stopped, then verifies
//! the acknowledged writes. The reconciler polls it without blocking. A history stored on disk
//! survives a controller restart and is still verified.

mod invariants;
mod mysql;
mod tally;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::BoxFuture;
use gameday::observed::{Found, Tally, Writer};
use jiff::Timestamp;
use tokio::sync::{mpsc, watch};
use tokio_util::task::AbortOnDropHandle;
use verify::{Account, Attempt, Copy, History, Keeper, More, read_as_far};

use crate::context::Clock;

pub use mysql::MySql;

/// How long to wait for the final epoch, which the reconciler normally supplies every second.
const TOLD_WITHIN: Duration = Duration::from_secs(30);

/// The interval between attempts to create the test tables.
const AGAIN: Duration = Duration::from_secs(2);

/// The cluster and credentials for test writes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    /// The cluster's namespace.
    pub namespace: String,
    /// The cluster's name.
    pub cluster: String,
    /// The number of instances.
    pub instances: u32,
    /// The application's account.
    pub account: Account,
    /// The application's database.
    pub database: String,
    /// The PEM CA certificate that verifies the servers.
    pub authority: String,
}

/// The database operations of a test writer.
pub trait Database: Send + Sync {
    /// Creates the test tables, replacing any leftovers.
    fn make(&self, at: Target) -> BoxFuture<'static, Result<(), String>>;
    /// Writes until stopped and sends the outcome of every attempt to the channel.
    fn write(
        &self,
        at: Target,
        record: mpsc::UnboundedSender<Attempt>,
        stopped: watch::Receiver<bool>,
    ) -> BoxFuture<'static, ()>;
    /// Reads all rows through the primary Service, then from each instance.
    fn read(&self, at: Target, history: Arc<History>) -> BoxFuture<'static, Vec<Copy>>;
    /// Drops the test tables.
    fn remove(&self, at: Target) -> BoxFuture<'static, Result<(), String>>;
}

/// The test writers, by run UID.
pub(crate) struct Writers {
    database: Arc<dyn Database>,
    clock: Clock,
    /// The directory of history files, if they are persisted.
    records: Option<PathBuf>,
    /// Held while a recovered history is in memory. After a crash, loading all of them at once
    /// could exhaust memory.
    recalling: Arc<tokio::sync::Mutex<()>>,
    all: Mutex<BTreeMap<String, Writing>>,
}

/// A running writer. Dropping the handle aborts its task.
struct Writing {
    state: Arc<Mutex<State>>,
    stop: watch::Sender<bool>,
    _task: AbortOnDropHandle<()>,
}

struct State {
    stage: Stage,
    /// The cluster's epoch when the writer started.
    epoch_before: Option<u64>,
    /// The cluster's epoch after the last write completed.
    epoch_after: watch::Sender<EpochAfter>,
    /// Writing had already stopped at the previous verification request.
    is_known_to_rest: bool,
    /// The target for verification. The instance count or password may have changed by then.
    compared_with: Target,
}

#[derive(Clone, Copy)]
enum EpochAfter {
    NotYet,
    /// The cluster was observed, though its epoch may be unknown.
    Seen(Option<u64>),
}

enum Stage {
    /// Creating the test tables, with the last error if any.
    Begins(Option<String>),
    Writes(Keeper),
    Compares,
    Compared(Found),
    /// The history was lost, so the writes cannot be verified.
    Forgot,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Writers {
    pub(crate) fn new(database: Arc<dyn Database>, clock: Clock, records: Option<PathBuf>) -> Self {
        Self {
            database,
            clock,
            records,
            recalling: Arc::default(),
            all: Mutex::default(),
        }
    }

    /// Returns a writer's state, with statistics from `since` onward.
    pub(crate) fn look(&self, run: &str, since: Option<Timestamp>) -> Writer {
        let all = lock(&self.all);
        let Some(writing) = all.get(run) else {
            return Writer::Absent;
        };
        let state = lock(&writing.state);
        match &state.stage {
            Stage::Begins(why) => Writer::Begins(why.clone()),
            Stage::Writes(keeper) => {
                Writer::Writes(tally::tally(keeper.history(), since, self.clock.now()))
            }
            Stage::Compares => Writer::Writes(Tally::default()),
            Stage::Compared(found) => Writer::Compared(found.clone()),
            Stage::Forgot => Writer::Absent,
        }
    }

    /// Returns the writer's credentials. A verification request may update them.
    pub(crate) fn account(&self, run: &str) -> Option<Account> {
        let all = lock(&self.all);
        let state = lock(&all.get(run)?.state);
        Some(state.compared_with.account.clone())
    }

    /// Whether a history file exists without a running writer.
    pub(crate) fn recalls(&self, run: &str) -> bool {
        !lock(&self.all).contains_key(run) && self.path(run).is_some_and(|path| path.exists())
    }

    /// Starts a writer, unless the run has one with an intact history.
    pub(crate) fn start(&self, run: &str, target: Target, epoch: Option<u64>) {
        let mut all = lock(&self.all);
        let remembers = |writing: &Writing| !matches!(lock(&writing.state).stage, Stage::Forgot);
        if !all.get(run).is_some_and(remembers) {
            let work = self.work(run, target, epoch);
            all.insert(run.to_owned(), work.begin(Work::write));
        }
    }

    /// Stops the writer and starts verification, against the updated target if one is given.
    /// Returns false if the run has no writer.
    pub(crate) fn compare(&self, run: &str, epoch: Option<u64>, now: Option<&Target>) -> bool {
        let all = lock(&self.all);
        let Some(writing) = all.get(run) else {
            return false;
        };
        let mut state = lock(&writing.state);
        // Accept only an epoch read after writing stopped. An earlier one could miss a primary
        // change before the last write.
        if state.is_known_to_rest {
            state.epoch_after.send_replace(EpochAfter::Seen(epoch));
        }
        state.is_known_to_rest = matches!(state.stage, Stage::Compares);
        if let Some(now) = now {
            state.compared_with.clone_from(now);
        }
        drop(state);
        writing.stop.send_replace(true);
        true
    }

    /// Verifies the history file left by a previous writer.
    pub(crate) fn recall(&self, run: &str, target: Target) {
        let work = self.work(run, target, None);
        lock(&self.all).insert(run.to_owned(), work.begin(Work::recall));
    }

    pub(crate) async fn remove_tables(&self, target: Target) -> Result<(), String> {
        self.database.remove(target).await
    }

    /// Aborts the writer and removes its history file.
    pub(crate) fn forget(&self, run: &str) {
        drop(lock(&self.all).remove(run));
        if let Some(path) = self.path(run).filter(|path| path.exists())
            && let Err(error) = std::fs::remove_file(&path)
        {
            tracing::warn!(%error, path = %path.display(), "failed to remove write history");
        }
    }

    /// Aborts the writers of all runs except these, and removes their history files.
    pub(crate) fn keep_only(&self, runs: &BTreeSet<String>) {
        lock(&self.all).retain(|run, _| runs.contains(run));
        let folder = self.records.iter().filter_map(|path| path.read_dir().ok());
        for file in folder.flatten().flatten() {
            let name = file.file_name();
            let run = name.to_str().and_then(|name| name.strip_suffix(SUFFIX));
            if let Some(run) = run.filter(|run| !runs.contains(*run)) {
                self.forget(run);
            }
        }
    }

    fn path(&self, run: &str) -> Option<PathBuf> {
        let folder = self.records.as_ref()?;
        Some(folder.join(format!("{run}{SUFFIX}")))
    }

    fn work(&self, run: &str, target: Target, epoch_before: Option<u64>) -> Work {
        let state = State {
            stage: Stage::Begins(None),
            epoch_before,
            epoch_after: watch::Sender::new(EpochAfter::NotYet),
            is_known_to_rest: false,
            compared_with: target.clone(),
        };
        Work {
            database: self.database.clone(),
            clock: self.clock.clone(),
            path: self.path(run),
            recalling: self.recalling.clone(),
            target,
            state: Arc::new(Mutex::new(state)),
        }
    }
}

/// The file name suffix of a write history.
pub(crate) const SUFFIX: &str = ".writes.jsonl";

/// The background task of one writer.
struct Work {
    database: Arc<dyn Database>,
    clock: Clock,
    path: Option<PathBuf>,
    recalling: Arc<tokio::sync::Mutex<()>>,
    target: Target,
    state: Arc<Mutex<State>>,
}

impl Work {
    fn begin<F>(self, work: impl FnOnce(Self, watch::Receiver<bool>) -> F) -> Writing
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let state = self.state.clone();
        let (stop, stopped) = watch::channel(false);
        let task = tokio::spawn(work(self, stopped));
        Writing {
            state,
            stop,
            _task: AbortOnDropHandle::new(task),
        }
    }

    fn set(&self, stage: Stage) -> Stage {
        std::mem::replace(&mut lock(&self.state).stage, stage)
    }

    async fn write(self, mut stopped: watch::Receiver<bool>) {
        while let Err(why) = self.database.make(self.target.clone()).await {
            self.set(Stage::Begins(Some(why)));
            tokio::select! {
                () = tokio::time::sleep(AGAIN) => {}
                _ = stopped.wait_for(|stopped| *stopped) => return,
            }
        }
        let Some(keeper) = self.keeper() else { return };
        self.set(Stage::Writes(keeper));
        let (record, attempts) = mpsc::unbounded_channel();
        let writing = self.database.write(self.target.clone(), record, stopped);
        tokio::join!(writing, self.keep(attempts));
        let Stage::Writes(keeper) = self.set(Stage::Compares) else {
            self.set(Stage::Forgot);
            return;
        };
        match keeper.end() {
            Ok(history) => self.compare(history).await,
            Err(error) => self.forget(&error),
        }
    }

    /// Opens the history, falling back to memory if the file cannot be created.
    fn keeper(&self) -> Option<Keeper> {
        let begun = tally::micros(self.clock.now());
        let begin = |path| Keeper::begin(path, Some(self.target.place()), begun);
        let kept = begin(self.path.as_deref()).or_else(|error| {
            tracing::warn!(
                error = verify::chain(&error),
                "failed to create the write history file; keeping the history in memory"
            );
            begin(None)
        });
        kept.map_err(|error| self.forget(&error)).ok()
    }

    fn forget(&self, error: &verify::KeepError) {
        tracing::error!(
            error = verify::chain(error),
            "write history lost; the run cannot be verified"
        );
        self.set(Stage::Forgot);
    }

    /// Records attempts until all senders are dropped. Appends only reach the page cache, so they
    /// do not stall the runtime.
    async fn keep(&self, mut attempts: mpsc::UnboundedReceiver<Attempt>) {
        while let Some(attempt) = attempts.recv().await {
            let more = match attempts.is_empty() {
                true => More::Later,
                false => More::Waits,
            };
            let kept = match &mut lock(&self.state).stage {
                Stage::Writes(keeper) => keeper.keep(attempt, more),
                Stage::Begins(_) | Stage::Compares | Stage::Compared(_) | Stage::Forgot => return,
            };
            if let Err(error) = kept {
                return self.forget(&error);
            }
        }
    }

    async fn compare(self, history: History) {
        let history = Arc::new(history);
        let at = lock(&self.state).compared_with.clone();
        let copies = self.database.read(at, history.clone()).await;
        let changes = self.changes_of_primary().await;
        let Tally { writes, .. } = tally::tally(&history, None, self.clock.now());
        self.set(Stage::Compared(invariants::found(
            &history, &copies, changes, writes,
        )));
    }

    /// The number of primary changes during the writes, if known.
    async fn changes_of_primary(&self) -> Option<u64> {
        let (before, mut after) = {
            let state = lock(&self.state);
            (state.epoch_before?, state.epoch_after.subscribe())
        };
        let is_seen = |after: &EpochAfter| matches!(after, EpochAfter::Seen(_));
        let told = tokio::time::timeout(TOLD_WITHIN, after.wait_for(is_seen)).await;
        match *told.ok()?.ok()? {
            EpochAfter::Seen(after) => Some(after?.saturating_sub(before)),
            EpochAfter::NotYet => None,
        }
    }

    /// Loads and verifies the history file left by a previous process.
    async fn recall(self, _: watch::Receiver<bool>) {
        self.set(Stage::Compares);
        let recalling = self.recalling.clone();
        let _turn = recalling.lock().await;
        match self.path.as_deref().map(read_as_far) {
            Some(Ok(history)) => self.compare(history).await,
            Some(Err(error)) => self.forget(&error),
            None => drop(self.set(Stage::Forgot)),
        }
    }
}

#[cfg(test)]
mod tests;
