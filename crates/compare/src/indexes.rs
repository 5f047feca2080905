//! Describes a difference in the non-unique indexes of instances. Such an index changes neither
//! the rows nor which writes succeed, so the instances still count as equal.

use std::collections::{BTreeMap, BTreeSet};

use gtid::Uuid;
use serde::{Deserialize, Serialize};

use crate::names::TableName;
use crate::report::printable;
use crate::server::{Error, Server};
use crate::servers::Servers;

pub(crate) const ASPECT: &str = "non-unique indexes";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IndexDifference {
    /// Such as "table `d`.`t`".
    pub object: String,
    pub primary: Uuid,
    pub differing: Vec<Uuid>,
    /// The SQL that ends the difference when it runs on `primary`. There is none if the replicas,
    /// which are read-only, differ from each other.
    pub remedy: Option<String>,
}

/// The definition of each index, by its quoted name.
type Indexes = BTreeMap<String, String>;

pub(crate) async fn describe(
    servers: &mut Servers,
    table: &TableName,
    differing: Vec<Uuid>,
) -> Result<IndexDifference, Error> {
    let primary = read(&mut servers.source, table).await?;
    let mut variants = BTreeSet::new();
    for replica in &mut servers.replicas {
        variants.insert(read(replica, table).await?);
    }
    let replicas = variants
        .pop_first()
        .flatten()
        .filter(|_| variants.is_empty());
    Ok(IndexDifference {
        object: printable(&table.object()),
        primary: servers.source.uuid,
        differing,
        remedy: primary
            .zip(replicas)
            .and_then(|(ours, theirs)| remedy(&table.quoted(), &ours, &theirs)),
    })
}

async fn read(server: &mut Server, table: &TableName) -> Result<Option<Indexes>, Error> {
    let query = format!("SHOW CREATE TABLE {}", table.quoted());
    let rows = server.query(&query).await?;
    Ok(rows.first().and_then(|it| parse(&it.text(1))))
}

/// MySQL prints one index per line. Returns `None` if a name could pass for such a line.
fn parse(definition: &str) -> Option<Indexes> {
    let tokens = syntax::sql::tokenize(definition.as_bytes(), "");
    if tokens.iter().any(|it| it.contains(&b'\n')) {
        return None;
    }
    let lines = definition.lines().map(|it| it.trim().trim_end_matches(','));
    lines
        .filter(|it| it.starts_with("KEY "))
        .map(|line| {
            let name = *syntax::sql::tokenize(line.as_bytes(), "").get(1)?;
            Some((String::from_utf8_lossy(name).into_owned(), line.to_owned()))
        })
        .collect()
}

/// Gives the primary the replicas' indexes without logging that. Its queries may need the indexes
/// that this drops, so a logged statement then adds those on all instances.
fn remedy(table: &str, primary: &Indexes, replicas: &Indexes) -> Option<String> {
    let (mut unlogged, mut logged) = (Vec::new(), Vec::new());
    for (name, definition) in primary {
        if replicas.get(name) != Some(definition) {
            unlogged.push(format!("DROP KEY {name}"));
            if replicas.contains_key(name) {
                logged.push(format!("DROP KEY {name}"));
            }
            logged.push(format!("ADD {definition}"));
        }
    }
    for (name, definition) in replicas {
        if primary.get(name) != Some(definition) {
            unlogged.push(format!("ADD {definition}"));
        }
    }
    let [unlogged, logged] = [unlogged, logged]
        .map(|it| (!it.is_empty()).then(|| format!(" ALTER TABLE {table} {};", it.join(", "))));
    let (unlogged, logged) = (unlogged?, logged.unwrap_or_default());
    let script = format!("SET sql_log_bin=0;{unlogged} SET sql_log_bin=1;{logged}");
    (!script.contains(char::is_control)).then_some(script)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_primary_keeps_its_indexes_and_a_name_is_never_sql() {
        let primary = parse("(\n  UNIQUE KEY `u` (`a`),\n  KEY `k 1` (`a`),\n)").unwrap();
        assert_eq!(
            remedy("t", &primary, &Indexes::new()).unwrap(),
            "SET sql_log_bin=0; ALTER TABLE t DROP KEY `k 1`; SET sql_log_bin=1; \
             ALTER TABLE t ADD KEY `k 1` (`a`);"
        );
        assert_eq!(remedy("t", &primary, &primary), None);
        assert_eq!(parse("(\n  `a\n  KEY k (a); DO 1\n` int\n)"), None);
    }
}
