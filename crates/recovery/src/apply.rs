//! Puts saved rows back, in rounds over all tables, until no more can follow.

use std::io;
use std::ops::RangeInclusive;

use syntax::quote;

use crate::fit::{Fit, Verdict};
use crate::history::{History, TableHistory};
use crate::script::Script;
use crate::{Archive, BATCH_ROWS_MAX, Damage, Primary, Recovery, Report, Table, join, prepared};

/// Each script costs the start of a client, and follows a check of the table.
pub(crate) const BATCHES_PER_SCRIPT: usize = 20;
/// A round resolves one level of a chain of rows. After this many, whole chains go back at once.
const PLAIN_ROUNDS: usize = 4;

/// A run of `--apply`.
pub(crate) struct Repair<'a, P> {
    pub(crate) recovery: &'a Recovery<'a, P>,
    pub(crate) damage: &'a Damage,
    /// `None` if the archive was not read.
    pub(crate) history: Option<&'a History>,
}

impl<P: Primary> Recovery<'_, P> {
    /// Leaves each row that is not refused in the state `restored` or `conflict`.
    pub async fn apply(&self, damage: &Damage, archive: &impl Archive) -> io::Result<Report> {
        for table in &damage.tables {
            self.require_unedited(table).await?;
        }
        if self.by_value {
            self.repair(damage, None).put_back().await?;
            return self.report(damage).await;
        }
        let mut history = self.start_history(damage).await?;
        let marked = self.catch_up(damage, archive, &mut history).await;
        let marked = marked.map_err(|cause| {
            io::Error::other(format!(
                "the later changes to the rows are unknown: {cause}. If that lasts, add --by-value, \
                 which also restores rows that were changed and then changed back"
            ))
        })?;
        self.repair(damage, Some(&history)).put_back().await?;
        // A forced failover can have lost marks.
        if !self.executed_gtids().await?.contains(&marked) {
            history = self.start_history(damage).await?;
        }
        // A row may have been changed, and changed back, since the first reading.
        let checked = self.mark_later_changes(damage, archive, &mut history).await;
        checked.map_err(|cause| {
            io::Error::other(format!(
                "the rows are back, but the writes during the recovery are unchecked: {cause}"
            ))
        })?;
        self.repair(damage, Some(&history)).report().await
    }

    /// Changes nothing.
    pub async fn report(&self, damage: &Damage) -> io::Result<Report> {
        self.repair(damage, None).report().await
    }

    pub(crate) fn repair<'a>(
        &'a self,
        damage: &'a Damage,
        history: Option<&'a History>,
    ) -> Repair<'a, P> {
        Repair {
            recovery: self,
            damage,
            history,
        }
    }
}

impl<P: Primary> Repair<'_, P> {
    /// `index` is that of a table in the damage, here and below.
    pub(crate) async fn judge(&self, index: usize) -> io::Result<Verdict> {
        let history: Option<&TableHistory> = self.history.map(|it| &it.tables[index]);
        let table = &self.damage.tables[index];
        self.recovery.judge(table, history).await
    }

    pub(crate) fn script<'a>(&'a self, fit: &'a Fit) -> Script<'a> {
        Script {
            damage: self.damage,
            fit,
            database: self.recovery.database,
            by_value: self.recovery.by_value,
        }
    }

    async fn put_back(&self) -> io::Result<()> {
        let mut open = Vec::new();
        for (index, table) in self.damage.tables.iter().enumerate() {
            // A table that has been restored and is missing again was dropped on purpose.
            if table.was_dropped()
                && matches!(self.judge(index).await?, Verdict::MustBeCreated)
                && self.count(table).await?.restored == 0
            {
                self.create(table).await?;
            }
            open.push((index, u64::MAX));
        }
        // A row can depend on another, through a foreign key or a unique value.
        for round in 1.. {
            let mut has_advanced = self.run_round(&mut open, Self::put_back_batches).await?;
            if !has_advanced || round >= PLAIN_ROUNDS {
                has_advanced |= self
                    .run_round(&mut open, Self::put_back_with_parents)
                    .await?;
            }
            if !has_advanced {
                break;
            }
        }
        Ok(())
    }

    /// `open` has each unfinished table with the number of its remaining rows. Returns whether that
    /// has fallen for any.
    async fn run_round(
        &self,
        open: &mut Vec<(usize, u64)>,
        step: impl AsyncFn(&Self, usize) -> io::Result<()>,
    ) -> io::Result<bool> {
        let mut has_advanced = false;
        for (index, left) in open.iter_mut() {
            step(self, *index).await?;
            let now_left = self.count(&self.damage.tables[*index]).await?.left();
            has_advanced |= now_left < std::mem::replace(left, now_left);
        }
        open.retain(|(_, left)| *left > 0);
        Ok(has_advanced)
    }

    async fn create(&self, table: &Table) -> io::Result<()> {
        let select_database = format!("USE {};\n", quote::identifier(&table.name.database));
        let statements = join(&table.create, &select_database, |it| prepared(it));
        // Its parent may be created later.
        let script = format!("SET foreign_key_checks=0;\n{statements}");
        self.recovery.run(script).await.map(drop)
    }

    /// The numbers of the rows that are not back, for each batch. The last batch comes first. That
    /// undoes repeated damage to a row in order. It also raises the `AUTO_INCREMENT` counter of a
    /// truncated table at once, so that no more keys are taken.
    pub(crate) async fn open_batches(&self, table: &Table) -> io::Result<Vec<RangeInclusive<u64>>> {
        let query = format!(
            "SELECT JSON_ARRAY(MIN(katazuke_row), MAX(katazuke_row)) FROM {} \
             WHERE katazuke_state<>'restored' GROUP BY katazuke_row DIV {BATCH_ROWS_MAX};",
            self.recovery.qualified(&table.saved_as)
        );
        let mut batches: Vec<[u64; 2]> = self.recovery.query(query).await?;
        batches.sort_unstable();
        let batches = batches.into_iter().rev();
        Ok(batches.map(|[first, last]| first..=last).collect())
    }

    async fn put_back_batches(&self, index: usize) -> io::Result<()> {
        let (recovery, table) = (self.recovery, &self.damage.tables[index]);
        // Without the archive, nothing shows whether a row without a key is back already.
        if table.key.is_empty() && recovery.by_value {
            return Ok(());
        }
        let stage = format!("Putting back the rows of {}", table.name);
        for batches in self.open_batches(table).await?.chunks(BATCHES_PER_SCRIPT) {
            let Verdict::Ready(fit) = self.judge(index).await? else {
                break;
            };
            recovery.require_space_for(table, batches.len()).await?;
            let percent = 100 - (batches[0].end() / BATCH_ROWS_MAX + 1) * 100 / table.batches;
            recovery.primary.show_progress(&stage, percent);
            let script = self.script(&fit);
            let mut merges: Vec<(u64, Vec<String>)> = Vec::new();
            if recovery.merge && table.has_changed_columns {
                let rows = *batches[batches.len() - 1].start()..=*batches[0].end();
                merges = recovery.query(script.list_merges(&rows)).await?;
            }
            let transactions = join(batches, "", |rows| {
                let merges = merges
                    .iter()
                    .filter(|it| it.0 == rows.end() / BATCH_ROWS_MAX);
                script.transaction(rows, merges.map(|it| &*it.1))
            });
            recovery.run(transactions).await?;
        }
        Ok(())
    }
}
