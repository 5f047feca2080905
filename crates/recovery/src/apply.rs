//! Puts saved rows back where the table still has exactly what the transaction left.

use std::io;

use syntax::quote;

use crate::export::in_batches;
use crate::later::Position;
use crate::{Archive, BATCH_ROWS_MAX, Damage, Primary, Recovery, Table, join, prepared};

/// Each script costs the start of a client, and follows a check of the table.
const BATCHES_PER_SCRIPT: usize = 20;

#[derive(Clone, Copy)]
enum ForeignKeys {
    Checked,
    Unchecked,
}

/// Whether a table on the primary can take its rows.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Ready,
    MustBeCreated,
    Refused(&'static str),
}

/// `signature` is `None` if the table does not exist.
fn judge(table: &Table, signature: Option<&str>, triggers: u32) -> Verdict {
    Verdict::Refused(match signature {
        _ if table.key.is_empty() => "it has no primary key, so its rows cannot be told apart",
        _ if table.has_changed_keys => {
            "primary key values were changed, so the old rows would appear beside the new ones"
        }
        _ if table.was_altered => "the statement changed its columns or name, and not its rows",
        None if table.create.is_empty() => "it has been dropped or renamed since",
        None if table.has_triggers => {
            "it had triggers, which the application's writes would miss. Create it from \
             katazuke_definitions, repeat --apply, and then create its triggers"
        }
        None => return Verdict::MustBeCreated,
        Some(it) if it != table.signature => "its columns, primary key or engine have changed",
        Some(_) if triggers > 0 => "it has triggers, which would fire for each row",
        Some(_) => return Verdict::Ready,
    })
}

impl<P: Primary> Recovery<'_, P> {
    /// Leaves each row of an accepted table in the state `restored` or `conflict`.
    pub async fn apply(&self, damage: &Damage, archive: &impl Archive) -> io::Result<()> {
        for table in &damage.tables {
            self.require_unedited(table).await?;
        }
        if self.by_value {
            return self.put_back(damage).await;
        }
        let mut position = Position::start(damage);
        let marked = self.catch_up(damage, archive, &mut position).await;
        let marked = marked.map_err(|cause| {
            io::Error::other(format!(
                "the later changes to the rows are unknown: {cause}. If that lasts, add --by-value, \
                 which also restores rows that were changed and then changed back"
            ))
        })?;
        self.put_back(damage).await?;
        // A forced failover can have lost marks.
        if !self.executed_gtids().await?.contains(&marked) {
            position = Position::start(damage);
        }
        // A row may have been changed, and changed back, since the first reading.
        let checked = self
            .mark_later_changes(damage, archive, &mut position)
            .await;
        checked.map_err(|cause| {
            io::Error::other(format!(
                "the rows are back, but the writes during the recovery are unchecked: {cause}"
            ))
        })
    }

    /// The condition under which a saved row may replace what the damage left.
    fn is_undisputed(&self) -> &'static str {
        if self.by_value {
            "TRUE"
        } else {
            "s.katazuke_later=0"
        }
    }

    async fn put_back(&self, damage: &Damage) -> io::Result<()> {
        let mut open = Vec::new();
        for table in &damage.tables {
            // A table that has been restored and is missing again was dropped on purpose.
            if self.judge(table).await? == Verdict::MustBeCreated
                && self.count(table).await?.restored == 0
            {
                self.create(table).await?;
            }
            open.push((table, u64::MAX));
        }
        // A row can depend on another, through a foreign key or a unique value. Each round resolves
        // at least one level of such a chain.
        loop {
            let mut has_advanced = false;
            for (table, left) in &mut open {
                self.apply_table(damage, table, ForeignKeys::Checked)
                    .await?;
                let now_left = self.count(table).await?.left();
                has_advanced |= now_left < std::mem::replace(left, now_left);
            }
            open.retain(|(_, left)| *left > 0);
            if !has_advanced {
                break;
            }
        }
        for (table, _) in &open {
            if !self.lacks_only_dropped_parents(damage, table).await? {
                return Ok(());
            }
        }
        // These rows refer to each other in a cycle, or already had no parent before the drop.
        for (table, _) in open {
            self.apply_table(damage, table, ForeignKeys::Unchecked)
                .await?;
        }
        Ok(())
    }

    /// Whether the table was dropped with all its parents, and no new row has had the key of a saved one.
    async fn lacks_only_dropped_parents(&self, damage: &Damage, table: &Table) -> io::Result<bool> {
        let dropped = || damage.tables.iter().filter(|it| !it.create.is_empty());
        let mut keys = table.foreign_keys.iter();
        let taken = format!(
            "SELECT 1 FROM {} AS s WHERE katazuke_state<>'restored' \
             AND (NOT ({}) OR EXISTS (SELECT 1 FROM {} AS l WHERE {})) LIMIT 1;",
            self.qualified(&table.saved_as),
            self.is_undisputed(),
            table.name,
            table.same_key("l", "s")
        );
        Ok(!table.create.is_empty()
            && !table.foreign_keys.is_empty()
            && keys.all(|key| dropped().any(|it| it.is_parent_of(key)))
            && self.judge(table).await? == Verdict::Ready
            && self.run(taken).await?.is_empty())
    }

    pub(crate) async fn judge(&self, table: &Table) -> io::Result<Verdict> {
        let query = format!(
            "SELECT JSON_ARRAY({}, (SELECT COUNT(*) FROM information_schema.triggers WHERE {}));",
            table.name.signature(),
            table
                .name
                .filter("event_object_schema", "event_object_table")
        );
        let (signature, triggers): (Option<String>, u32) =
            serde_json::from_str(&self.run(query).await?.concat())?;
        Ok(judge(table, signature.as_deref(), triggers))
    }

    async fn create(&self, table: &Table) -> io::Result<()> {
        let select_database = format!("USE {};\n", quote::identifier(&table.name.database));
        let statements = join(&table.create, &select_database, |it| prepared(it));
        // Its parent may be created later.
        let script = format!("SET foreign_key_checks=0;\n{statements}");
        self.run(script).await.map(drop)
    }

    /// Begins with the last batch. That undoes repeated damage to a row in order. It also raises the
    /// `AUTO_INCREMENT` counter of a truncated table at once, so that no more keys are taken.
    async fn apply_table(
        &self,
        damage: &Damage,
        table: &Table,
        foreign_keys: ForeignKeys,
    ) -> io::Result<()> {
        let stage = format!("Putting back the rows of {}", table.name);
        let (settings, has_parents) = match foreign_keys {
            ForeignKeys::Checked => ("", self.has_parents(damage, table)),
            ForeignKeys::Unchecked => ("SET foreign_key_checks=0;\n", String::new()),
        };
        let unfinished = format!(
            "SELECT DISTINCT katazuke_row DIV {BATCH_ROWS_MAX} FROM {} \
             WHERE katazuke_state<>'restored' ORDER BY 1 DESC;",
            self.qualified(&table.saved_as)
        );
        let batches: Vec<u64> = self
            .run(unfinished)
            .await?
            .iter()
            .flat_map(|it| it.parse())
            .collect();
        for batches in batches.chunks(BATCHES_PER_SCRIPT) {
            if self.judge(table).await? != Verdict::Ready {
                break;
            }
            self.require_space_for(table, batches.len()).await?;
            let percent = 100 - (batches[0] + 1) * 100 / table.batches;
            self.primary.show_progress(&stage, percent);
            let script = join(batches, "", |it| self.transaction(table, *it, &has_parents));
            self.run(format!("{settings}{script}")).await?;
        }
        Ok(())
    }

    /// The `UPDATE` locks a row before it compares the hash. `IGNORE` skips the rows that violate a
    /// constraint, and hides nothing: a row counts as restored only if the table then has its values.
    fn transaction(&self, table: &Table, batch: u64, has_parents: &str) -> String {
        let (live, saved) = (&table.name, self.qualified(&table.saved_as));
        let is_open = format!(
            "{} AND s.katazuke_state<>'restored'",
            in_batches(&(batch..batch + 1))
        );
        let same_key = table.same_key("l", "s");
        let [live_hash, saved_hash] = ["l", "s"].map(|it| table.hash(it));
        let columns = join(table.written_columns(), ", ", |it| it.name.clone());
        let assignments = join(table.written_columns(), ", ", |it| {
            format!("l.{0}=s.{0}", it.name)
        });
        let is_live =
            format!("{saved_hash}<=>(SELECT {live_hash} FROM {live} AS l WHERE {same_key})");
        // An older version may replace only a newer one that this recovery has written.
        let (mut mark_found, mut is_next) = (String::new(), String::new());
        if table.has_versions {
            mark_found =
                format!("UPDATE {saved} AS s SET katazuke_found={is_live} WHERE {is_open};");
            is_next = format!(
                " AND (SELECT 1 FROM {saved} AS n WHERE {} AND n.katazuke_row>s.katazuke_row \
                 AND (n.katazuke_found OR n.katazuke_state<>'restored') LIMIT 1) IS NULL",
                table.same_key("n", "s")
            );
        }
        let (is_undisputed, by_value) = (self.is_undisputed(), self.by_value);
        // The first statement identifies the transaction in the archive. The last one reverts it.
        format!(
            "BEGIN; UPDATE {saved} AS s SET katazuke_restored_at=0 WHERE {is_open} LIMIT 1;
             {mark_found}
             UPDATE IGNORE {saved} AS s STRAIGHT_JOIN {live} AS l ON {same_key} AND {is_open} \
               AND s.katazuke_damage IS NOT NULL AND s.katazuke_damage={live_hash}{has_parents} \
               {is_next} AND {is_undisputed} SET {assignments};
             INSERT IGNORE INTO {live} ({columns}) SELECT {columns} FROM {saved} AS s \
               WHERE {is_open} AND s.katazuke_damage IS NULL{has_parents}{is_next} \
               AND {is_undisputed};
             UPDATE {saved} AS s SET katazuke_state=IF({is_live}, 'restored', 'conflict'), \
               katazuke_restored_at=IF(katazuke_state='conflict' OR katazuke_later OR {by_value}, \
               NULL, UNIX_TIMESTAMP(NOW(6))*1000000) WHERE {is_open};
             COMMIT;\n"
        )
    }

    /// Holds back a row until its deleted parents are back. Otherwise, it could become the child of
    /// another row that has taken the parent's key. An update can have passed on a unique value too.
    fn has_parents(&self, damage: &Damage, table: &Table) -> String {
        join(&table.foreign_keys, "", |key| {
            let parents = damage.tables.iter().filter(|it| it.is_parent_of(key));
            join(parents, "", |parent| {
                let is_other_row = if parent.saved_as == table.saved_as {
                    "p.katazuke_row<>s.katazuke_row"
                } else {
                    "TRUE"
                };
                format!(
                    " AND (SELECT 1 FROM {} AS p WHERE {} AND {is_other_row} \
                     AND (p.katazuke_damage IS NULL OR {}) AND p.katazuke_state<>'restored' \
                     LIMIT 1) IS NULL",
                    self.qualified(&parent.saved_as),
                    key.condition("s", "p"),
                    parent.has_changed_keys || !key.refers_to_key_of(parent)
                )
            })
        })
    }
}
