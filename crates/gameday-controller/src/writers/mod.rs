//! Whoever writes to a cluster while it is broken, and remembers what was answered OK:
//! one task per run, which makes tables, writes until it is told to stop, and compares.
//! It dies with the process; what it wrote down on disk may outlive it, and is then
//! compared as well. Never holds a run up: whoever asks is told how far it is.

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

/// Whoever asks for a comparison asks every second, and tells the epoch.
const TOLD_WITHIN: Duration = Duration::from_secs(30);

/// Between two attempts to make the tables.
const AGAIN: Duration = Duration::from_secs(2);

/// A cluster, and as whom it is written to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub cluster: String,
    /// How many instances it has.
    pub instances: u32,
    /// The application's account.
    pub account: Account,
    /// The application's database.
    pub database: String,
    /// By which the servers' certificates hold, as PEM.
    pub authority: String,
}

/// What the writers do on the servers.
pub trait Database: Send + Sync {
    /// Makes the tables; where it fails, says why.
    fn make(&self, at: Target) -> BoxFuture<'static, Result<(), String>>;
    /// Writes until told to stop; every answer goes to the record.
    fn write(
        &self,
        at: Target,
        record: mpsc::UnboundedSender<Attempt>,
        stopped: watch::Receiver<bool>,
    ) -> BoxFuture<'static, ()>;
    /// Reads everything back: through the Service, then from each instance.
    fn read(&self, at: Target, history: Arc<History>) -> BoxFuture<'static, Vec<Copy>>;
    /// Removes the tables; where it fails, says why.
    fn remove(&self, at: Target) -> BoxFuture<'static, Result<(), String>>;
}

/// The writers of all runs, by the uid of the run.
pub(crate) struct Writers {
    database: Arc<dyn Database>,
    clock: Clock,
    /// Where the records are, if they are kept on disk.
    records: Option<PathBuf>,
    /// Held by whoever has read a record back: after a crash there may be many, and all
    /// of them at once are more than there is memory for.
    recalling: Arc<tokio::sync::Mutex<()>>,
    all: Mutex<BTreeMap<String, Writing>>,
}

/// One writer; dropping it ends it.
struct Writing {
    state: Arc<Mutex<State>>,
    stop: watch::Sender<bool>,
    _task: AbortOnDropHandle<()>,
}

struct State {
    stage: Stage,
    /// Of the cluster, when the writer began.
    epoch_before: Option<u64>,
    /// Of the cluster, after its last write was answered.
    epoch_after: watch::Sender<EpochAfter>,
    /// Whoever asked it to compare was told before that it writes no more.
    is_known_to_rest: bool,
    /// Whom it is compared with: there may be fewer instances by then, or another password.
    compared_with: Target,
}

#[derive(Clone, Copy)]
enum EpochAfter {
    NotYet,
    /// The cluster was looked at, and may not have told it.
    Seen(Option<u64>),
}

enum Stage {
    /// The tables are not made yet, and perhaps why.
    Begins(Option<String>),
    Writes(Keeper),
    Compares,
    Compared(Found),
    /// The record could not be kept, so nothing can be proved.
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

    /// How far it is, with what was written since this moment.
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

    /// As whom it writes, if there is one that was not told to compare yet.
    pub(crate) fn account(&self, run: &str) -> Option<Account> {
        let all = lock(&self.all);
        let state = lock(&all.get(run)?.state);
        Some(state.compared_with.account.clone())
    }

    /// Whether a writer that is no more left its record.
    pub(crate) fn recalls(&self, run: &str) -> bool {
        !lock(&self.all).contains_key(run) && self.path(run).is_some_and(|path| path.exists())
    }

    /// Begins to write, unless somebody does.
    pub(crate) fn start(&self, run: &str, target: Target, epoch: Option<u64>) {
        let mut all = lock(&self.all);
        let remembers = |writing: &Writing| !matches!(lock(&writing.state).stage, Stage::Forgot);
        if !all.get(run).is_some_and(remembers) {
            let work = self.work(run, target, epoch);
            all.insert(run.to_owned(), work.begin(Work::write));
        }
    }

    /// Has the writer stop and compare, if there is one; with the cluster as it is now, where
    /// that is known.
    pub(crate) fn compare(&self, run: &str, epoch: Option<u64>, now: Option<&Target>) -> bool {
        let all = lock(&self.all);
        let Some(writing) = all.get(run) else {
            return false;
        };
        let mut state = lock(&writing.state);
        // What is known of the cluster now may have been read before the last write was
        // answered, and the primary may have changed in between.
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

    /// Compares what a writer wrote down that is no more.
    pub(crate) fn recall(&self, run: &str, target: Target) {
        let work = self.work(run, target, None);
        lock(&self.all).insert(run.to_owned(), work.begin(Work::recall));
    }

    /// Where tables stay, says why.
    pub(crate) async fn remove_tables(&self, target: Target) -> Result<(), String> {
        self.database.remove(target).await
    }

    /// Ends the writer, and removes its record.
    pub(crate) fn forget(&self, run: &str) {
        drop(lock(&self.all).remove(run));
        if let Some(path) = self.path(run).filter(|path| path.exists())
            && let Err(error) = std::fs::remove_file(&path)
        {
            tracing::warn!(%error, path = %path.display(), "a record stays");
        }
    }

    /// Ends the writers of all runs but these, and removes their records.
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

/// Of a record.
pub(crate) const SUFFIX: &str = ".writes.jsonl";

/// What the task of one writer has.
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

    /// In memory alone where there is no room on disk.
    fn keeper(&self) -> Option<Keeper> {
        let begun = tally::micros(self.clock.now());
        let begin = |path| Keeper::begin(path, Some(self.target.place()), begun);
        let kept = begin(self.path.as_deref()).or_else(|error| {
            tracing::warn!(
                error = verify::chain(&error),
                "the writes are kept in memory alone"
            );
            begin(None)
        });
        kept.map_err(|error| self.forget(&error)).ok()
    }

    fn forget(&self, error: &verify::KeepError) {
        tracing::error!(
            error = verify::chain(error),
            "the record of the writes is lost"
        );
        self.set(Stage::Forgot);
    }

    /// Until the last writer has gone. A line goes to the page cache: that takes no time.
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

    /// While it wrote, where that is known.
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

    /// What was written down by a process that is no more.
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
