//! Finds the row events after which a foreign key can refer to another row than before.
//!
//! MySQL refuses a row whose parent is missing, so only a key that has come back matters, however
//! it went. It comes back in a row event of the parent, or by `ON UPDATE CASCADE` from an ancestor.

use copy::{Connection, Error};
use recovery::{ForeignKey, KeyType, LoggedKey, Scope, Watch};
use session::texts;
use syntax::quote;

use super::schema::read_foreign_keys;

pub(super) async fn watches(
    server: &mut Connection,
    keys: &[ForeignKey],
) -> Result<Vec<Watch>, Error> {
    let mut watches = Vec::new();
    let mut pending: Vec<_> = keys
        .iter()
        .map(|it| (it.clone(), Scope::AddedOrRemoved))
        .collect();
    while let Some((key, scope)) = pending.pop() {
        let watch = read_watch(server, &key, scope).await?;
        let Some(watch) = watch.filter(|it| !watches.contains(it)) else {
            continue;
        };
        watches.push(watch);
        let cascades = format!(
            "constraint_name IN (SELECT constraint_name \
             FROM information_schema.referential_constraints WHERE {} AND update_rule='CASCADE')",
            key.parent.filter("constraint_schema", "table_name")
        );
        let is_referenced = |name: &str| key.columns.iter().any(|[_, it]| is_same(it, name));
        for next in read_foreign_keys(server, &key.parent, &cascades).await? {
            if next.columns.iter().any(|[own, _]| is_referenced(own)) {
                pending.push((next, Scope::Changed));
            }
        }
    }
    Ok(watches)
}

/// Returns `None` if the parent table has been dropped. An ancestor's watch has no columns, so it
/// concerns all saved rows.
async fn read_watch(
    server: &mut Connection,
    key: &ForeignKey,
    scope: Scope,
) -> Result<Option<Watch>, Error> {
    let query = format!(
        "SELECT table_schema, table_name, column_name, data_type, column_type \
         FROM information_schema.columns WHERE {} ORDER BY ordinal_position",
        key.parent.filter("table_schema", "table_name")
    );
    let rows: Vec<[String; 5]> = server.query(&query).await?.iter().map(texts).collect();
    let (mut logged, mut columns) = (LoggedKey::default(), Vec::new());
    for [own, referenced] in &key.columns {
        let is_named = |it: &[String; 5]| is_same(&quote::identifier(&it[2]), referenced);
        let Some(position) = rows.iter().position(is_named) else {
            return Ok(None);
        };
        let [.., data_type, column_type] = &rows[position];
        if let Some(kind) = KeyType::of(data_type, column_type)
            && scope == Scope::AddedOrRemoved
            && columns.len() == logged.positions.len()
        {
            logged.prefix.push(kind);
            columns.push(own.clone());
        }
        logged.positions.push(position);
    }
    let count = logged.positions.iter().max().map_or(0, |it| it + 1);
    let leading_columns = Some(rows[..count].iter().map(|it| it[2].clone()).collect());
    // The names are then spelled as in the binary log.
    Ok(rows.into_iter().next().map(|[database, table, ..]| Watch {
        name: recovery::Name { database, table },
        key: logged,
        scope,
        columns,
        leading_columns,
    }))
}

fn is_same(column: &str, other: &str) -> bool {
    column.to_lowercase() == other.to_lowercase()
}
