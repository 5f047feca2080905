//! Finds the definitions and accounts that have changed since a snapshot.
//!
//! `information_schema` and the grant tables obey a transaction's snapshot, but `SHOW CREATE` and
//! `SHOW GRANTS` return the current state. Their results belong to the snapshot if the object's rows
//! are still the same afterward. Objects that are created later do not matter: replication adds them.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use session::{Columns, texts};

use crate::connection::{Connection, Error};

/// Each query returns the name of an object, then its properties. None sorts or opens a table.
pub(crate) const DEFINITIONS: &[&str] = &[
    "SELECT schema_name, default_collation_name, default_encryption FROM information_schema.schemata",
    "SELECT schema_name, options FROM information_schema.schemata_extensions",
    "SELECT CONCAT(table_schema, '.', table_name), engine, row_format, create_time, table_collation, \
     create_options, table_comment FROM information_schema.tables WHERE table_type='BASE TABLE'",
    "SELECT CONCAT(table_schema, '.', table_name), column_name, ordinal_position, column_default, \
     is_nullable, column_type, collation_name, extra, column_comment, generation_expression, srs_id \
     FROM information_schema.columns",
    "SELECT CONCAT(table_schema, '.', table_name), index_name, non_unique, seq_in_index, column_name, \
     collation, sub_part, index_type, index_comment, is_visible, expression \
     FROM information_schema.statistics",
    "SELECT CONCAT(table_schema, '.', table_name), constraint_name, constraint_type, enforced \
     FROM information_schema.table_constraints",
    "SELECT CONCAT(constraint_schema, '.', table_name), constraint_name, unique_constraint_schema, \
     referenced_table_name, update_rule, delete_rule FROM information_schema.referential_constraints",
    "SELECT CONCAT('the constraint ', constraint_schema, '.', constraint_name), check_clause \
     FROM information_schema.check_constraints",
    "SELECT CONCAT(table_schema, '.', table_name), partition_name, subpartition_name, \
     partition_method, partition_expression, partition_description \
     FROM information_schema.partitions",
    "SELECT CONCAT(table_schema, '.', table_name), view_definition, check_option, definer, \
     security_type FROM information_schema.views",
    "SELECT CONCAT('the routine ', routine_schema, '.', routine_name), routine_type, \
     routine_definition, definer, created, last_altered FROM information_schema.routines",
    "SELECT CONCAT('the trigger ', trigger_schema, '.', trigger_name), event_object_table, \
     action_statement, definer, created FROM information_schema.triggers",
    "SELECT CONCAT('the event ', event_schema, '.', event_name), event_definition, definer, created, \
     last_altered FROM information_schema.events",
];

/// The privileges on each database are an object of their own, so that an account may gain access to a
/// new database. If the copy already has that grant, the replicated one changes nothing.
pub(crate) const ACCOUNTS: &[&str] = &[
    "SELECT CONCAT('the account ', user, '@', host), t.* FROM mysql.user t",
    "SELECT CONCAT('the access of ', user, '@', host, ' to ', db), t.* FROM mysql.db t",
    "SELECT CONCAT('the account ', user, '@', host), t.* FROM mysql.global_grants t",
    "SELECT CONCAT('the account ', user, '@', host), t.* FROM mysql.tables_priv t",
    "SELECT CONCAT('the account ', user, '@', host), t.* FROM mysql.columns_priv t",
    "SELECT CONCAT('the account ', user, '@', host), t.* FROM mysql.procs_priv t",
    "SELECT CONCAT('the account ', user, '@', host), t.* FROM mysql.proxies_priv t",
    "SELECT CONCAT('the account ', user, '@', host), t.* FROM mysql.default_roles t",
    "SELECT CONCAT('the account ', to_user, '@', to_host), t.* FROM mysql.role_edges t",
];

/// Returns [`Error::Changed`] if an object of the snapshot is different or missing now.
pub(crate) async fn verify(
    snapshot: &mut Connection,
    current: &mut Connection,
    queries: &[&str],
) -> Result<(), Error> {
    let now = read_digests(current, queries).await?;
    let then = read_digests(snapshot, queries).await?;
    let changed = then
        .into_iter()
        .find(|(name, digest)| now.get(name) != Some(digest));
    changed.map_or(Ok(()), |(name, _)| Err(Error::Changed(name)))
}

async fn read_digests(
    source: &mut Connection,
    queries: &[&str],
) -> Result<BTreeMap<String, u64>, Error> {
    let mut digests = BTreeMap::<String, u64>::new();
    for query in queries {
        let add = |row| {
            let [name] = texts(&row);
            let values: Vec<_> = (1..row.len()).map(|index| row.bytes(index)).collect();
            // A sum does not depend on the order of the rows.
            let sum = digests.entry(name).or_default();
            *sum = sum.wrapping_add(digest(&values));
        };
        source.for_each(query, add).await?;
    }
    Ok(digests)
}

pub(crate) fn digest(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
