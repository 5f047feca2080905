//! Compares an account's privileges with the declared ones. Only the difference is granted or
//! revoked, so that clients never lose a privilege that they keep.

use std::collections::{BTreeMap, BTreeSet};

use wire::sql_object::DATABASE_PRIVILEGES;

use super::Rejection;
use super::connection::{Connection, Statement, text};
use crate::sql::quote;

const GRANT_OPTION: &str = "GRANT OPTION";
/// The privileges that `ALL` includes on a database, but not on a table.
pub(super) const DATABASE_ONLY_PRIVILEGES: [&str; 6] = [
    "ALTER ROUTINE",
    "CREATE ROUTINE",
    "CREATE TEMPORARY TABLES",
    "EVENT",
    "EXECUTE",
    "LOCK TABLES",
];

/// Privileges by the `ON` clause that they apply to. Roles have an empty clause.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Privileges(BTreeMap<String, BTreeSet<String>>);

pub(super) fn on_global() -> String {
    " ON *.*".to_owned()
}

pub(super) fn on_database(pattern: &str) -> String {
    format!(" ON {}.*", quote::identifier(pattern))
}

pub(super) fn on_table(database: &str, table: &str) -> String {
    format!(
        " ON {}.{}",
        quote::identifier(database),
        quote::identifier(table)
    )
}

impl Privileges {
    /// `information_schema` would build the rows of all accounts before it filters them, and the
    /// grant tables can differ from the privileges in effect.
    pub(super) async fn read(
        connection: &mut Connection<'_>,
        user: &str,
    ) -> Result<Self, Rejection> {
        let mut actual = Self::default();
        let operation = "read the privileges";
        connection
            .read(operation, "SET SESSION sql_quote_show_create=1")
            .await?;
        let query = format!("SHOW GRANTS FOR {}", quote::account(user, "%"));
        for row in connection.read(operation, &query).await? {
            let line: Option<Vec<u8>> = row.get_opt(0).and_then(Result::ok);
            line.and_then(|line| actual.add_line(&line))
                .ok_or_else(|| {
                    Rejection::Failed("failed to parse the result of SHOW GRANTS".to_owned())
                })?;
        }
        // A role of a deleted account can remain only in this table, until FLUSH PRIVILEGES.
        let query = format!(
            "SELECT from_user AS user, from_host AS host FROM mysql.role_edges \
             WHERE to_user = {} AND to_host = '%'",
            quote::literal(user)
        );
        for row in connection.read(operation, &query).await? {
            actual.insert(
                "",
                &quote::account(&text(&row, "user"), &text(&row, "host")),
            );
        }
        Ok(actual)
    }

    /// Adds a line of `SHOW GRANTS`. All names in it are quoted, so none can be taken for a keyword.
    pub(super) fn add_line(&mut self, line: &[u8]) -> Option<()> {
        let tokens = syntax::sql::tokenize(line, "").into_iter();
        let tokens: Vec<&str> = tokens
            .map(|it| str::from_utf8(it).ok())
            .collect::<Option<_>>()?;
        let grant = match tokens.as_slice() {
            ["GRANT", grant @ ..] => grant,
            // A partial revoke ends with the global privilege that it restricts.
            ["REVOKE", ..] => return Some(()),
            _ => return None,
        };
        let (granted, grantee) = split_at_token(grant, "TO")?;
        let Some((list, object)) = split_at_token(granted, "ON") else {
            // The line lists roles.
            return Some(());
        };
        let clause = match object {
            [kind @ ("FUNCTION" | "PROCEDURE" | "LIBRARY"), name @ ..] => {
                format!(" ON {kind} {}", name.concat())
            }
            name => format!(" ON {}", name.concat()),
        };
        for privilege in parse_list(list, object) {
            self.insert(&clause, &privilege);
        }
        // The grant option of PROXY cannot be revoked separately.
        if grantee.ends_with(&["GRANT", "OPTION"]) && list != ["PROXY"] {
            self.insert(&clause, GRANT_OPTION);
        }
        Some(())
    }

    pub(super) fn insert(&mut self, clause: &str, privilege: &str) {
        let privileges = self.0.entry(clause.to_owned()).or_default();
        privileges.insert(privilege.to_owned());
    }

    /// Lists the privileges that `other` lacks, with their `ON` clauses.
    pub(super) fn missing_from(&self, other: &Self) -> Vec<String> {
        let none = BTreeSet::new();
        let lists = self.0.iter().filter_map(|(clause, privileges)| {
            let missing: Vec<&str> = privileges
                .difference(other.0.get(clause).unwrap_or(&none))
                .map(String::as_str)
                .collect();
            (!missing.is_empty()).then(|| format!("{}{clause}", missing.join(", ")))
        });
        lists.collect()
    }

    /// Grants before it revokes, in case a privilege moves between a database and a table.
    pub(super) fn statements_to_reach(&self, declared: &Self, user: &str) -> Vec<Statement> {
        let account = quote::account(user, "%");
        let grants = declared.missing_from(self).into_iter().map(|list| {
            Statement::new(
                format!("grant {list}"),
                format!("GRANT {list} TO {account}"),
            )
        });
        let revokes = self.missing_from(declared).into_iter().map(|list| {
            let sql = format!("REVOKE IF EXISTS {list} FROM {account}");
            Statement::new(format!("revoke {list}"), sql)
        });
        grants.chain(revokes).collect()
    }
}

fn split_at_token<'a>(
    tokens: &'a [&'a str],
    separator: &str,
) -> Option<(&'a [&'a str], &'a [&'a str])> {
    let index = tokens.iter().position(|it| *it == separator)?;
    Some((&tokens[..index], &tokens[index + 1..]))
}

/// Expands `ALL PRIVILEGES` and lists of columns. MySQL itself lists global privileges one by one.
fn parse_list(list: &[&str], object: &[&str]) -> Vec<String> {
    let mut privileges = Vec::new();
    let mut is_in_columns = false;
    let items = list.split(|token| {
        is_in_columns = *token == "(" || (is_in_columns && *token != ")");
        *token == "," && !is_in_columns
    });
    for item in items {
        match item {
            ["USAGE"] => {}
            ["ALL", "PRIVILEGES"] => {
                let applies =
                    |it: &&str| object.ends_with(&["*"]) || !DATABASE_ONLY_PRIVILEGES.contains(it);
                privileges.extend(
                    DATABASE_PRIVILEGES
                        .into_iter()
                        .filter(applies)
                        .map(str::to_owned),
                );
            }
            [privilege, "(", columns @ .., ")"] => {
                let columns = columns.iter().filter(|it| **it != ",");
                privileges.extend(columns.map(|column| format!("{privilege} ({column})")));
            }
            words => privileges.push(words.join(" ")),
        }
    }
    privileges
}
