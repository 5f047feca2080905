//! The SQL that puts back the rows of one table. The alias `s` is a saved row, and `l` a live one.
//!
//! `IGNORE` skips the rows that violate a constraint, and hides nothing: a row counts as restored
//! only if the table then has its values. An `UPDATE` locks a row before it compares the hash.

use std::ops::RangeInclusive;

use syntax::quote;

use crate::fit::Fit;
use crate::later::{OTHER_COLUMNS, WRITTEN};
use crate::{BATCH_ROWS_MAX, Damage, ForeignKey, Table, join, qualified};

const NOW: &str = "UNIX_TIMESTAMP(NOW(6))*1000000";

pub(crate) struct Script<'a> {
    pub(crate) damage: &'a Damage,
    pub(crate) fit: &'a Fit,
    pub(crate) database: &'a str,
    pub(crate) by_value: bool,
}

pub(crate) fn between(rows: &RangeInclusive<u64>) -> String {
    format!("s.katazuke_row BETWEEN {} AND {}", rows.start(), rows.end())
}

impl Script<'_> {
    fn table(&self) -> &Table {
        &self.fit.table
    }

    pub(crate) fn saved(&self) -> String {
        qualified(self.database, &self.table().saved_as)
    }

    /// The rows that are not back and not refused, among those that meet a condition.
    pub(crate) fn is_open(&self, rows: &str) -> String {
        let (inserts, updates) = (self.fit.no_inserts.is_none(), self.fit.no_updates.is_none());
        format!(
            "{rows} AND s.katazuke_state<>'restored' \
             AND IF(s.katazuke_damage IS NULL, {inserts}, {updates})"
        )
    }

    /// Whether no later write keeps the saved row with this alias out.
    pub(crate) fn is_undisputed(&self, alias: &str) -> String {
        format!("({} OR {alias}.katazuke_later=0)", self.by_value)
    }

    /// The value of an expression for the live row that has the key of `s`.
    pub(crate) fn of_live_row(&self, expression: &str) -> String {
        let (live, same_key) = (&self.table().name, self.table().same_key("l", "s"));
        format!("(SELECT {expression} FROM {live} AS l WHERE {same_key})")
    }

    fn is_live(&self) -> String {
        let [live, saved] = ["l", "s"].map(|it| self.table().hash(it));
        format!("{saved}<=>{}", self.of_live_row(&live))
    }

    /// Whether the columns of `l` that the damage changed are untouched since.
    pub(crate) fn is_mergeable(&self) -> String {
        format!(
            "({} OR s.katazuke_later<>{WRITTEN}) AND JSON_CONTAINS({}, s.katazuke_changed)",
            self.by_value,
            self.table().column_hashes("l", |_| "TRUE".to_owned())
        )
    }

    /// Holds back a row until its deleted parents are back. Otherwise, it could become the child of
    /// another row that has taken the parent's key. An update can have passed on a unique value too.
    pub(crate) fn has_saved_parents(&self) -> String {
        let conditions = self.damage.parents_of(self.table()).map(|(key, _, parent)| {
            format!(
                " AND (SELECT 1 FROM {} AS p WHERE {} AND ({} OR p.katazuke_row<>s.katazuke_row) \
                 AND (p.katazuke_damage IS NULL OR {}) AND p.katazuke_state<>'restored' \
                 LIMIT 1) IS NULL",
                qualified(self.database, &parent.saved_as),
                key.condition("s", "p"),
                parent.saved_as != self.table().saved_as,
                parent.has_changed_keys || !key.refers_to_key_of(parent)
            )
        });
        format!("TRUE{}", conditions.collect::<String>())
    }

    /// Whether the row with this alias has its parent, or provably had none: both tables were
    /// dropped, so every former parent is saved. `lock` is the locking clause for the parent.
    pub(crate) fn finds_parent(&self, key: &ForeignKey, alias: &str, lock: &str) -> String {
        let matches = key.condition(alias, "p");
        let find = |table: &str, lock| {
            format!("(SELECT 1 FROM {table} AS p WHERE {matches} LIMIT 1 {lock})")
        };
        let nulls = key
            .columns
            .iter()
            .map(|[it, _]| format!("{alias}.{it} IS NULL"));
        let mut cases: Vec<String> = nulls.collect();
        if !key.has_no_parent_table {
            cases.push(find(&key.parent.to_string(), lock) + " IS NOT NULL");
        }
        let mut dropped = self.damage.tables.iter().filter(|it| it.was_dropped());
        if let Some(parent) = dropped.find(|it| it.is_parent_of(key))
            && self.table().was_dropped()
            && self.table().has_foreign_key(key)
        {
            cases.push(find(&qualified(self.database, &parent.saved_as), "") + " IS NULL");
        }
        format!("({})", cases.join(" OR "))
    }

    /// An older version of a row may replace only a newer one that this recovery has written.
    pub(crate) fn is_next(&self) -> String {
        if !self.table().has_versions {
            return "TRUE".to_owned();
        }
        format!(
            "(SELECT 1 FROM {} AS n WHERE {} AND n.katazuke_row>s.katazuke_row \
             AND (n.katazuke_found OR n.katazuke_state<>'restored') LIMIT 1) IS NULL",
            self.saved(),
            self.table().same_key("n", "s")
        )
    }

    /// Extends the condition for the rows that may be written.
    fn is_ready(&self, rows: &str) -> String {
        let required = join(&self.fit.required, "", |it| {
            format!(" AND s.{it} IS NOT NULL")
        });
        format!("{rows} AND {}{required}", self.is_next())
    }

    /// Lists each batch with each set of columns that the damage has changed in it.
    pub(crate) fn list_merges(&self, rows: &RangeInclusive<u64>) -> String {
        format!(
            "SELECT DISTINCT JSON_ARRAY(katazuke_row DIV {BATCH_ROWS_MAX}, JSON_KEYS(katazuke_changed)) \
             FROM {} AS s WHERE {} AND katazuke_changed IS NOT NULL \
             AND (katazuke_later={OTHER_COLUMNS} OR katazuke_state='conflict');",
            self.saved(),
            self.is_open(&between(rows))
        )
    }

    /// Puts back a batch, with MySQL's check of the foreign keys.
    pub(crate) fn transaction<'c>(
        &self,
        rows: &RangeInclusive<u64>,
        merges: impl Iterator<Item = &'c [String]>,
    ) -> String {
        let open = &self.is_open(&between(rows));
        let with_parents = &format!("{open} AND {}", self.has_saved_parents());
        let changes = if self.table().key.is_empty() {
            self.insert_singly(rows, with_parents)
        } else {
            let columns = self.table().written_columns().map(|it| &*it.name);
            let (is_undisputed, hash) = (self.is_undisputed("s"), self.table().hash("l"));
            let is_untouched =
                format!("{with_parents} AND {is_undisputed} AND s.katazuke_damage={hash}");
            let merges = merges.map(|columns| self.merge(open, columns));
            let (update, insert) = (
                self.update(&is_untouched, columns),
                self.insert(with_parents),
            );
            format!("{update}\n{insert};\n{}", merges.collect::<String>())
        };
        format!(
            "BEGIN; {}\n{changes}{}COMMIT;\n",
            self.begin(open),
            self.settle(open)
        )
    }

    /// The first statement identifies the transaction in the archive, and [`Self::settle`] reverts
    /// it. Its lock makes another run of the same transaction wait.
    pub(crate) fn begin(&self, open: &str) -> String {
        let saved = self.saved();
        let identify =
            format!("UPDATE {saved} AS s SET katazuke_restored_at=0 WHERE {open} LIMIT 1;");
        if !self.table().has_versions {
            return identify;
        }
        let is_live = self.is_live();
        format!("{identify} UPDATE {saved} AS s SET katazuke_found={is_live} WHERE {open};")
    }

    /// Gives the live rows the saved values of these columns, and changes no other.
    fn update<'c>(&self, rows: &str, columns: impl Iterator<Item = &'c str>) -> String {
        let columns: Vec<&str> = columns.collect();
        let is_assigned = |name: &str| {
            columns
                .iter()
                .any(|it| it.to_lowercase() == name.to_lowercase())
        };
        let kept = self.fit.timestamps.iter().filter(|it| !is_assigned(it));
        format!(
            "UPDATE IGNORE {} AS s STRAIGHT_JOIN {} AS l ON {} AND s.katazuke_damage IS NOT NULL \
             AND {} SET {}{};",
            self.saved(),
            self.table().name,
            self.table().same_key("l", "s"),
            self.is_ready(rows),
            join(&columns, ", ", |it| format!("l.{it}=s.{it}")),
            join(kept, "", |it| format!(", l.{it}=l.{it}"))
        )
    }

    /// Merges the rows in which the damage has changed exactly these columns. The mark precedes the
    /// update, because the row cannot be recognized afterward, and is taken back if that fails.
    fn merge(&self, rows: &str, names: &[String]) -> String {
        // The names come from the recovery database, so only those of saved columns may be used.
        let columns: Option<Vec<_>> = names.iter().map(|it| self.table().column(it)).collect();
        let Some(columns) = columns else {
            return String::new();
        };
        let (saved, is_mergeable) = (self.saved(), self.is_mergeable());
        let rows = format!(
            "{rows} AND JSON_KEYS(s.katazuke_changed)=JSON_ARRAY({})",
            quote::literals(names)
        );
        let marked = format!("{rows} AND s.katazuke_merged");
        let is_back = join(&columns, "", |it| {
            format!("{}={} AND ", it.fingerprint("l"), it.fingerprint("s"))
        }) + "TRUE";
        let (has_parents, mut update) = (self.has_saved_parents(), String::new());
        // If all the damaged columns are kept, nothing needs to go back.
        if !columns.is_empty() {
            let rows = format!("{marked} AND {is_mergeable} AND {has_parents}");
            update = self.update(&rows, columns.iter().map(|it| &*it.name));
        }
        format!(
            "UPDATE {saved} AS s SET katazuke_merged=1 WHERE {rows} AND {};\n{update}
             UPDATE {saved} AS s SET katazuke_merged={} IS TRUE, \
               katazuke_state=IF(katazuke_merged, 'restored', 'conflict'), \
               katazuke_restored_at=IF(katazuke_merged AND NOT {}, {NOW}, NULL) WHERE {marked};\n",
            self.of_live_row(&is_mergeable),
            self.of_live_row(&is_back),
            self.by_value
        )
    }

    /// Has no semicolon.
    pub(crate) fn insert(&self, rows: &str) -> String {
        let columns = join(self.table().written_columns(), ", ", |it| it.name.clone());
        let [names, values] =
            [0, 1].map(|part| join(&self.fit.added, "", |it| format!(", {}", it[part])));
        format!(
            "INSERT IGNORE INTO {} ({columns}{names}) SELECT {columns}{values} FROM {} AS s \
             WHERE s.katazuke_damage IS NULL AND {} AND {}",
            self.table().name,
            self.saved(),
            self.is_undisputed("s"),
            self.is_ready(rows)
        )
    }

    /// A row without a key cannot be found again, so only the count of its own statement shows
    /// whether it is back.
    fn insert_singly(&self, rows: &RangeInclusive<u64>, open: &str) -> String {
        let mark = format!(
            "UPDATE {} SET katazuke_state='restored', katazuke_restored_at={NOW} \
             WHERE katazuke_row=@row AND @count=1",
            self.saved()
        );
        let insert = self.insert(&format!("s.katazuke_row=@row AND {open}"));
        let [insert, mark] = [insert, mark].map(|it| quote::literal(&it));
        let each = join(rows.clone(), "", |row| {
            format!("SET @row={row}; EXECUTE i; SET @count=ROW_COUNT(); EXECUTE m;\n")
        });
        format!("SET @row=0, @count=0; PREPARE i FROM {insert}; PREPARE m FROM {mark};\n{each}")
    }

    /// Records which of the rows the table has now. A full row image would log each saved row twice.
    pub(crate) fn settle(&self, open: &str) -> String {
        let has_key = !self.table().key.is_empty();
        let is_live = if has_key {
            self.is_live()
        } else {
            "FALSE".to_owned()
        };
        format!(
            "SET binlog_row_image=MINIMAL;
             UPDATE {} AS s SET katazuke_state=IF({is_live}, 'restored', 'conflict'), \
             katazuke_restored_at=IF(katazuke_state='conflict' OR katazuke_later OR {}, NULL, {NOW}) \
             WHERE {open}; SET binlog_row_image=DEFAULT;\n",
            self.saved(),
            self.by_value
        )
    }
}
