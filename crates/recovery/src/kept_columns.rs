//! Lets a merge leave a damaged column as later writes have set it. That suits a timestamp which
//! the application sets in every update, and which would otherwise make each row a conflict.

use std::io;

use syntax::quote;

use crate::apply::BATCHES_PER_SCRIPT;
use crate::export::in_batches;
use crate::fit::Verdict;
use crate::script::Script;
use crate::{Column, Damage, Primary, Recovery, join};

/// The column's place in `katazuke_changed`.
fn json_path(column: &Column) -> String {
    quote::literal(&format!("$.{}", serde_json::Value::from(&*column.name)))
}

impl<P: Primary> Recovery<'_, P> {
    /// Stops counting these columns as damaged where they have a later value. Resetting the marks is
    /// safe, because every run that relies on marks first sets them again from the archive.
    pub async fn keep_columns(&self, damage: &Damage, names: &[String]) -> io::Result<()> {
        let mut found = Vec::new();
        for name in names {
            let (quoted, count) = (quote::identifier(name), found.len());
            let tables = damage.tables.iter().filter(|it| it.has_changed_columns);
            found.extend(tables.filter_map(|it| Some((it, it.column(&quoted)?))));
            if found.len() == count {
                let message = format!("no table with changed rows has the column {quoted}");
                return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
            }
        }
        for (table, column) in found {
            let fit = match self.judge(table, None).await? {
                Verdict::Ready(fit) if !table.key.is_empty() => fit,
                Verdict::Ready(_) | Verdict::Refused(_) | Verdict::MustBeCreated => continue,
            };
            let (saved, path) = (self.qualified(&table.saved_as), json_path(column));
            let live = fit
                .table
                .column_hashes("l", |it| (it.name == column.name).to_string());
            let is_rewritten = self.repair(damage, None).script(&fit).of_live_row(&format!(
                "JSON_EXTRACT({live}, {path})<>JSON_EXTRACT(s.katazuke_changed, {path})"
            ));
            for batches in Vec::from_iter(0..table.batches).chunks(BATCHES_PER_SCRIPT) {
                self.require_space_for(table, batches.len()).await?;
                let script = join(batches, "", |it| {
                    format!(
                        "BEGIN; UPDATE {saved} AS s SET katazuke_later=0, \
                         katazuke_changed=JSON_REMOVE(katazuke_changed, {path}) \
                         WHERE katazuke_state<>'restored' AND {} AND {is_rewritten}; COMMIT;\n",
                        in_batches(&(*it..it + 1))
                    )
                });
                self.run(script).await?;
            }
        }
        Ok(())
    }

    /// The name of the timestamp that is the only rewritten one of several damaged columns in the
    /// most conflicts.
    pub(crate) async fn find_later_timestamp(
        &self,
        script: &Script<'_>,
    ) -> io::Result<Option<String>> {
        let table = &script.fit.table;
        if !table.has_changed_columns || table.key.is_empty() {
            return Ok(None);
        }
        let live = table.column_hashes("l", |_| "TRUE".to_owned());
        let mut best = (0, None);
        for column in table.written_columns() {
            if !matches!(&*column.data_type, "datetime" | "timestamp") {
                continue;
            }
            let rest = format!("JSON_REMOVE(s.katazuke_changed, {})", json_path(column));
            let is_only_difference = script.of_live_row(&format!(
                "JSON_CONTAINS({live}, {rest}) AND NOT JSON_CONTAINS({live}, s.katazuke_changed)"
            ));
            let query = format!(
                "SELECT COUNT(*) FROM {} AS s WHERE katazuke_state='conflict' \
                 AND JSON_LENGTH(s.katazuke_changed)>1 AND {is_only_difference};",
                script.saved()
            );
            let rows: u64 = self.query::<u64>(query).await?.into_iter().sum();
            if rows > best.0 {
                best = (rows, column.name.strip_circumfix('`', '`'));
            }
        }
        Ok(best.1.map(|it| it.replace("``", "`")))
    }
}
