//! Translates an account's declared privileges into rows of the grant tables.
//!
//! `SELECT` on the whole server is granted on each database except `mysql`. A reader of that
//! database sees password hashes, and can lock the replication metadata (fact 35). The account
//! also gets `SHOW_ROUTINE`, because only the real global privilege includes the routines.

use std::collections::{BTreeMap, BTreeSet};

use session::Columns;
use wire::sql_object::{DATABASE_PRIVILEGES, GLOBAL_PRIVILEGES, Grant, User};

use super::connection::Connection;
use super::names::NameRules;
use super::privileges::{DATABASE_ONLY_PRIVILEGES, Privileges, on_database, on_global, on_table};
use super::{Rejection, validate};
use crate::sql::quote;

const SELECT: &str = "SELECT";

#[derive(Debug, Default)]
pub(super) struct Declared {
    pub(super) privileges: Privileges,
    /// Why `privileges` lacks a grant that this server cannot store.
    pub(super) problem: Option<String>,
}

/// The databases of one row of `mysql.db`, with names as the server stores them.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Scope {
    Prefix(String),
    Database(String),
}

impl Scope {
    fn name(&self) -> &str {
        let (Self::Prefix(name) | Self::Database(name)) = self;
        name
    }
}

type Scopes = BTreeMap<Scope, BTreeSet<&'static str>>;

impl Declared {
    pub(super) async fn resolve(
        connection: &mut Connection<'_>,
        user: &User,
    ) -> Result<Self, Rejection> {
        let mut databases = Vec::new();
        if user.global_privileges.iter().any(|it| it == SELECT) {
            let query = "SELECT schema_name AS name FROM information_schema.schemata";
            let rows = connection.read("list the databases", query).await?;
            databases.extend(rows.iter().map(|row| row.text("name")));
            databases.retain(|name| name != "mysql" && name != "information_schema");
        }
        Self::new(user, connection.name_rules().await?, databases)
    }

    /// Rejects every privilege that is not known to be safe.
    fn new(user: &User, rules: NameRules, readable: Vec<String>) -> Result<Self, Rejection> {
        let mut declared = Self::default();
        for privilege in &user.global_privileges {
            let privilege = match find_allowed(privilege, &GLOBAL_PRIVILEGES, "globally")? {
                // Without it, `mysqldump --routines` sees no routine and still succeeds.
                SELECT => "SHOW_ROUTINE",
                other => other,
            };
            declared.privileges.insert(&on_global(), privilege);
        }
        let mut scopes: Scopes = readable
            .into_iter()
            .map(|name| (Scope::Database(name), BTreeSet::from([SELECT])))
            .collect();
        for grant in &user.grants {
            let scope = scope(grant, rules)?;
            let privileges = expand_privileges(grant)?;
            if let Some(table) = &grant.table {
                validate::table(table)?;
                let clause = on_table(scope.name(), &rules.stored_name(table));
                for privilege in privileges {
                    declared.privileges.insert(&clause, privilege);
                }
            } else {
                scopes.entry(scope).or_default().extend(privileges);
            }
        }
        // The views of `sys` call its functions, which run with the caller's privileges.
        if let Some(privileges) = scopes.get_mut(&Scope::Database("sys".to_owned())) {
            privileges.insert("EXECUTE");
        }
        declared.add_scopes(&scopes, rules);
        Ok(declared)
    }

    /// MySQL uses only the most specific matching row (fact 36), so each row also gets the
    /// privileges of the patterns that include it.
    fn add_scopes(&mut self, scopes: &Scopes, rules: NameRules) {
        let mut patterns: Vec<_> = scopes.iter().collect();
        patterns.retain(|(scope, _)| matches!(scope, Scope::Prefix(_)));
        for (scope, own) in scopes {
            let name = match scope {
                Scope::Prefix(prefix) => rules.grant_on_prefix(prefix),
                Scope::Database(name) => rules.grant_on_database(name),
            };
            let clause = match name {
                Ok(name) => on_database(&name),
                Err(problem) => {
                    self.problem.get_or_insert(problem);
                    continue;
                }
            };
            let inherited = patterns
                .iter()
                .filter(|(pattern, _)| scope.name().starts_with(pattern.name()))
                .flat_map(|(_, privileges)| privileges.iter());
            for privilege in own.iter().chain(inherited) {
                self.privileges.insert(&clause, privilege);
            }
        }
    }
}

fn scope(grant: &Grant, rules: NameRules) -> Result<Scope, Rejection> {
    if !grant.pattern {
        if !grant.is_on_system_database() {
            validate::database(&grant.database)?;
        }
        return Ok(Scope::Database(rules.stored_name(&grant.database)));
    }
    if grant.table.is_some() {
        let message = "a grant with a pattern cannot have a table";
        return Err(Rejection::Forbidden(message.to_owned()));
    }
    let prefix = validate::pattern(&grant.database)?;
    Ok(Scope::Prefix(rules.stored_name(&prefix)))
}

fn expand_privileges(grant: &Grant) -> Result<Vec<&'static str>, Rejection> {
    let mut allowed = Vec::from(DATABASE_PRIVILEGES);
    let mut object = "*".to_owned();
    if let Some(table) = &grant.table {
        allowed.retain(|privilege| !DATABASE_ONLY_PRIVILEGES.contains(privilege));
        object = quote::identifier(table);
    }
    let level = format!("on {}.{object}", quote::identifier(&grant.database));
    let mut privileges = Vec::new();
    for privilege in &grant.privileges {
        if grant.is_on_system_database() {
            privileges.push(find_allowed(privilege, &[SELECT], &level)?);
        } else if privilege == "ALL" {
            privileges.extend_from_slice(&allowed);
        } else {
            privileges.push(find_allowed(privilege, &allowed, &level)?);
        }
    }
    Ok(privileges)
}

fn find_allowed(
    privilege: &str,
    allowed: &[&'static str],
    level: &str,
) -> Result<&'static str, Rejection> {
    let found = allowed.iter().copied().find(|it| *it == privilege);
    found.ok_or_else(|| {
        Rejection::Forbidden(format!(
            "the privilege {privilege} cannot be granted {level}"
        ))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn declare(grants: &Value, rules: NameRules, readable: &[&str]) -> Result<Declared, Rejection> {
        let user = json!({
            "adopt": false, "password": "", "discard_old_password": false, "grants": grants,
            "global_privileges": [], "max_connections": 0, "require_tls": false,
        });
        let readable = readable.iter().map(|it| (*it).to_owned()).collect();
        Declared::new(&serde_json::from_value(user).unwrap(), rules, readable)
    }

    fn sql(actual: &Declared, declared: &Declared) -> Vec<String> {
        let statements = actual
            .privileges
            .statements_to_reach(&declared.privileges, "o'n");
        statements.into_iter().map(|it| it.sql.0).collect()
    }

    #[test]
    fn changes_only_the_difference() {
        let rules = NameRules::default();
        let actual = json!([{"database": "a_%", "privileges": ["SELECT", "DROP"]}]);
        let declared = json!([
            {"database": "a_%", "privileges": ["SELECT"]},
            {"database": "a_%", "table": "t`", "privileges": ["DROP", "INSERT"]},
        ]);
        let [actual, declared] = [actual, declared].map(|it| declare(&it, rules, &[]).unwrap());
        assert_eq!(
            sql(&actual, &declared),
            [
                "GRANT DROP, INSERT ON `a_%`.`t``` TO 'o''n'@'%'",
                r"REVOKE IF EXISTS DROP ON `a\_\%`.* FROM 'o''n'@'%'",
            ]
        );
        assert_eq!(sql(&declared, &declared), [""; 0]);
    }

    #[test]
    fn each_row_has_the_privileges_of_the_patterns_that_include_it() {
        let grants = json!([
            {"database": "T_%", "pattern": true, "privileges": ["CREATE"]},
            {"database": r"t\_a%", "pattern": true, "privileges": ["DROP"]},
            {"database": "t_Ab", "privileges": ["INSERT"]},
        ]);
        let mut rules = NameRules {
            lower_case: true,
            partial_revokes: false,
        };
        let declared = declare(&grants, rules, &["t_b", "txb"]).unwrap();
        assert_eq!(
            sql(&Declared::default(), &declared),
            [
                r"GRANT CREATE ON `t\_%`.* TO 'o''n'@'%'",
                r"GRANT CREATE, DROP ON `t\_a%`.* TO 'o''n'@'%'",
                r"GRANT CREATE, DROP, INSERT ON `t\_ab`.* TO 'o''n'@'%'",
                r"GRANT CREATE, SELECT ON `t\_b`.* TO 'o''n'@'%'",
                "GRANT SELECT ON `txb`.* TO 'o''n'@'%'",
            ]
        );
        assert_eq!(declared.problem, None);

        rules.partial_revokes = true;
        let declared = declare(&grants, rules, &[]).unwrap();
        assert_eq!(
            sql(&Declared::default(), &declared),
            ["GRANT CREATE, DROP, INSERT ON `t_ab`.* TO 'o''n'@'%'"]
        );
        assert!(declared.problem.unwrap().contains("partial_revokes is on"));
    }

    #[test]
    fn refuses_grants_that_reach_system_data() {
        let patterns = ["%", "My%", r"performance\_%", "%_a", "a", r"m\ysq%", "a%b%"]
            .map(|it| json!({"database": it, "pattern": true, "privileges": ["SELECT"]}));
        let names = [
            json!({"database": "mysql", "privileges": ["SELECT"]}),
            json!({"database": "sys", "privileges": ["ALL"]}),
            json!({"database": "performance_schema", "table": "threads", "privileges": ["UPDATE"]}),
        ];
        for grant in patterns.into_iter().chain(names) {
            let declared = declare(&json!([grant]), NameRules::default(), &[]);
            assert!(matches!(declared, Err(Rejection::Forbidden(_))), "{grant}");
        }
    }
}
