//! Marks the saved rows whose keys were written after the damage. Values cannot show that: a row
//! that was inserted and deleted again looks untouched. The same goes for the keys of their
//! parents, whose cascades MySQL need not log and could not apply to a missing row.

use std::{collections::BTreeMap, io};

use gtid::GtidSet;
use serde::{Deserialize, Serialize};
use syntax::quote;

use crate::export::in_batches;
use crate::{BATCH_ROWS_MAX, Damage, Primary, Recovery, Scope, Table, Watch, join};

const KEY_BYTES_PER_SCRIPT: usize = 512 << 10;
/// After more segments than this, the archive has grown noticeably while it was read.
const LONG_READING: u64 = 100;
/// One key of a parent can concern any number of rows.
const MARKS_PER_TRANSACTION: u64 = 10_000;
const BATCHES_PER_SCRIPT: usize = 100;

/// The input of `katazuke backup later-changes`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Request {
    /// The transactions that did the damage.
    pub gtids: GtidSet,
    /// The recovery database. A transaction that begins with a write to it is the recovery's own.
    pub database: String,
    pub first_segment: u64,
    /// The transactions that the archive must reach.
    pub until: GtidSet,
    pub watches: Vec<Watch>,
}

/// A line of its output, in the order of the binary log.
#[derive(Debug, Serialize, Deserialize)]
pub enum Logged {
    /// One of [`Request::gtids`].
    Damage,
    Write {
        watch: usize,
        /// The literals for [`Watch::columns`], or `None` if any row may have changed.
        key: Option<String>,
        /// The commit time, in microseconds since 1970.
        at: i64,
    },
    Percent(u64),
    /// The first segment that was not read.
    End(u64),
}

pub trait Archive {
    fn read(
        &self,
        request: &Request,
        each: impl AsyncFnMut(Logged) -> io::Result<()>,
    ) -> impl Future<Output = io::Result<()>>;
}

/// How far the archive has been read.
pub(crate) struct Position {
    segment: u64,
    damaging_transactions: u64,
    /// For each table, the number of leading batches that are marked whole.
    marked_batches: Vec<u64>,
}

impl Position {
    pub(crate) fn start(damage: &Damage) -> Self {
        Self {
            segment: damage.first_segment,
            damaging_transactions: 0,
            marked_batches: vec![0; damage.tables.len()],
        }
    }
}

/// `katazuke_restored_at` is taken while the recovery holds the row's lock, so a commit with an
/// earlier time preceded the restoration.
fn needs_mark(committed_at: &str) -> String {
    format!(
        "NOT s.katazuke_later \
         AND (s.katazuke_state<>'restored' OR {committed_at}<s.katazuke_restored_at)"
    )
}

impl<P: Primary> Recovery<'_, P> {
    pub(crate) async fn executed_gtids(&self) -> io::Result<GtidSet> {
        let lines = self.run("SELECT @@gtid_executed;").await?;
        lines.concat().parse().map_err(io::Error::other)
    }

    /// Marks the changes up to now, and returns a GTID set that includes the marks.
    pub(crate) async fn catch_up(
        &self,
        damage: &Damage,
        archive: &impl Archive,
        position: &mut Position,
    ) -> io::Result<GtidSet> {
        self.mark_later_changes(damage, archive, position).await?;
        let is_reached =
            |it: &Table| it.batches_of_first(position.damaging_transactions) == it.batches;
        if !damage.tables.iter().all(is_reached) {
            return Err(io::Error::other(
                "the cluster's archive does not have the transactions",
            ));
        }
        if position.segment > damage.first_segment + LONG_READING {
            self.mark_later_changes(damage, archive, position).await?;
        }
        self.executed_gtids().await
    }

    pub(crate) async fn mark_later_changes(
        &self,
        damage: &Damage,
        archive: &impl Archive,
        position: &mut Position,
    ) -> io::Result<()> {
        let watches = damage.tables.iter().enumerate().flat_map(|(index, table)| {
            let watches = table
                .parents
                .iter()
                .cloned()
                .chain([table.watch(Scope::Written)]);
            watches.map(move |it| (index, it))
        });
        let (table_of, watches): (Vec<usize>, Vec<Watch>) = watches.unzip();
        let request = Request {
            gtids: damage.gtids.parse().map_err(io::Error::other)?,
            database: self.database.to_owned(),
            first_segment: position.segment,
            until: self.executed_gtids().await?,
            watches,
        };
        let (mut keys, mut bytes, mut end) = (BTreeMap::<_, Vec<_>>::new(), 0, None);
        let each = async |logged: Logged| {
            match logged {
                Logged::Damage => position.damaging_transactions += 1,
                Logged::Percent(it) => self.primary.show_progress("Looking for later changes", it),
                Logged::End(segment) => end = Some(segment),
                Logged::Write { watch, key, at } => {
                    let table = table_of[watch];
                    let (saved, marked) =
                        (&damage.tables[table], &mut position.marked_batches[table]);
                    let batches = saved.batches_of_first(position.damaging_transactions);
                    match key {
                        _ if batches <= *marked || saved.key.is_empty() => {}
                        Some(key) => {
                            let row = format!("({},{at},{key})", batches * BATCH_ROWS_MAX);
                            bytes += row.len();
                            keys.entry(watch).or_default().push(row);
                        }
                        None => {
                            self.mark_batches(
                                saved,
                                &request.watches[watch],
                                (*marked..batches).collect(),
                                at,
                            )
                            .await?;
                            *marked = batches;
                        }
                    }
                }
            }
            if bytes >= KEY_BYTES_PER_SCRIPT || (bytes > 0 && end.is_some()) {
                bytes = 0;
                let script = join(std::mem::take(&mut keys), "", |(watch, rows)| {
                    self.mark_keys(
                        &damage.tables[table_of[watch]],
                        &request.watches[watch],
                        &rows,
                    )
                });
                loop {
                    self.primary.require_space(0).await?;
                    let counts = self.run(&script).await?;
                    if !counts.contains(&MARKS_PER_TRANSACTION.to_string()) {
                        break;
                    }
                }
            }
            Ok(())
        };
        archive.read(&request, each).await?;
        position.segment =
            end.ok_or_else(|| io::Error::other("the later changes are incomplete"))?;
        Ok(())
    }

    async fn mark_batches(
        &self,
        table: &Table,
        watch: &Watch,
        batches: Vec<u64>,
        at: i64,
    ) -> io::Result<()> {
        let cause = quote::literal(&format!("change of {} as a whole", watch.name));
        let (saved, needs_mark) = (self.qualified(&table.saved_as), needs_mark(&at.to_string()));
        for batches in batches.chunks(BATCHES_PER_SCRIPT) {
            self.require_space_for(table, batches.len()).await?;
            let script = join(batches, "", |it| {
                let batch = in_batches(&(*it..it + 1));
                format!(
                    "BEGIN; UPDATE {saved} AS s SET katazuke_later=1, katazuke_cause={cause} \
                     WHERE {needs_mark} AND {batch}; COMMIT;\n"
                )
            });
            self.run(script).await?;
        }
        Ok(())
    }

    /// The temporary table gives the keys the types and collations of their columns.
    fn mark_keys(&self, table: &Table, watch: &Watch, rows: &[String]) -> String {
        let [saved, keys] = [&*table.saved_as, "katazuke_keys"].map(|it| self.qualified(it));
        let cause = quote::literal(&if watch.scope == Scope::Written {
            "write to this key".to_owned()
        } else {
            format!("parent removed or replaced in {}", watch.name)
        });
        let prefix = watch.columns.join(", ");
        let columns = table
            .columns
            .iter()
            .filter(|it| watch.columns.contains(&it.name));
        format!(
            "CREATE TEMPORARY TABLE {keys} (katazuke_id BIGINT AUTO_INCREMENT PRIMARY KEY, \
               katazuke_end BIGINT, katazuke_at BIGINT, {}) ENGINE=InnoDB ROW_FORMAT=DYNAMIC;
             INSERT IGNORE INTO {keys} (katazuke_end, katazuke_at, {prefix}) VALUES {};
             BEGIN; UPDATE (SELECT DISTINCT s.katazuke_row FROM {keys} AS k STRAIGHT_JOIN {saved} \
               AS s USING ({prefix}) WHERE {} AND s.katazuke_row<k.katazuke_end \
               LIMIT {MARKS_PER_TRANSACTION}) AS m STRAIGHT_JOIN {saved} AS t \
               ON t.katazuke_row=m.katazuke_row SET t.katazuke_later=1, t.katazuke_cause={cause};
             SELECT ROW_COUNT(); COMMIT;
             DROP TEMPORARY TABLE {keys};\n",
            join(columns, ", ", |it| format!("{} {}", it.name, it.definition)),
            rows.join(","),
            needs_mark("k.katazuke_at")
        )
    }
}
