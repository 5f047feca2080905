//! Tells whether a scan is still current, at a cost that does not depend on the number of objects.
//!
//! The global `Com_*` counters include the statements of procedures and of the replication applier,
//! and `FLUSH STATUS` does not reset them. They count a statement when it begins, so a scan also
//! expires when a statement that was running at its start ends.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use session::{Columns, first_text, variables_of};
use syntax::sql::{skip_separators, words};

use crate::sql::session::{STATEMENT_TIMEOUT, Session, SqlError};

/// The counters come first, so that a counted statement has either ended or is listed.
const QUERIES: &str = "SHOW GLOBAL STATUS LIKE 'Com\\_%'; \
     SELECT thread_id, processlist_info FROM performance_schema.threads \
     WHERE processlist_command<>'Sleep' AND processlist_info IS NOT NULL; \
     SELECT @@global.mandatory_roles AS roles";
/// mysqld shows 1024 bytes of a statement. After a longer comment, its keywords may be cut off.
const LEADING_COMMENT_BYTES_MAX: usize = 600;

/// The kinds of statements after which a scan is repeated.
#[derive(Clone, Copy)]
pub(crate) struct Statements {
    /// Without `Com_`, separated by spaces.
    counters: &'static str,
    /// Each such statement has one of these words.
    keywords: &'static [&'static str],
}

impl Statements {
    /// `ALTER VIEW` counts as `create_view`. No other `ALTER` changes a body, and `RENAME TABLE`
    /// moves neither a view nor a trigger to another schema.
    pub(crate) const PROGRAMS: Self = Self {
        counters: "create_view create_trigger create_function create_procedure",
        keywords: &["view", "trigger", "function", "procedure"],
    };
    /// A scan that misses one of these only reports too much.
    pub(crate) const REMOVALS: Self = Self {
        counters: "drop_view drop_trigger drop_function drop_procedure drop_table drop_db \
             rename_table",
        keywords: &["drop", "rename"],
    };
    pub(crate) const TABLES: Self = Self {
        counters: "create_table alter_table rename_table",
        keywords: &["table", "tables"],
    };
    /// Those that change which tables exist, or their engines or keys.
    pub(crate) const TABLES_AND_KEYS: Self = Self {
        counters: "create_table alter_table rename_table drop_table create_index drop_index drop_db",
        keywords: &["table", "tables", "index", "database", "schema"],
    };
    pub(crate) const EVENTS: Self = Self {
        counters: "create_event alter_event drop_event drop_db",
        keywords: &["event", "database", "schema"],
    };
    /// The creator of a routine gets privileges on it, but already has some in its schema.
    pub(crate) const GRANTS: Self = Self {
        counters: "grant grant_roles revoke revoke_all revoke_roles create_user rename_user \
             drop_user drop_role flush",
        keywords: &["grant", "revoke", "user", "role", "privileges"],
    };
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Stamp {
    counters: BTreeMap<String, String>,
    /// The thread and the [`definition_words`] of each running DDL or account statement.
    running: BTreeSet<(u64, Vec<String>)>,
    pub(crate) mandatory_roles: Option<String>,
}

impl Stamp {
    pub(crate) async fn read(session: &mut Session) -> Result<Self, SqlError> {
        Self::read_with_timeout(session, STATEMENT_TIMEOUT).await
    }

    pub(crate) async fn read_with_timeout(
        session: &mut Session,
        bound: Duration,
    ) -> Result<Self, SqlError> {
        let [counters, threads, roles] = session.query_batch(QUERIES, bound).await?;
        let running = threads.iter().filter_map(|row| {
            let words = definition_words(&row.lossy_text(1).to_lowercase())?;
            Some((row.parse(0)?, words))
        });
        Ok(Self {
            counters: variables_of(&counters),
            running: running.collect(),
            mandatory_roles: first_text(&roles, "roles"),
        })
    }

    /// Whether such a statement may have taken effect since `earlier`.
    pub(crate) fn follows(&self, statements: Statements, earlier: &Self) -> bool {
        let has_begun = statements.counters.split(' ').any(|name| {
            let [now, before] = [self, earlier].map(|it| it.counters.get(&format!("Com_{name}")));
            now.is_none() || now != before
        });
        let is_keyword = |word: &String| statements.keywords.contains(&word.as_str());
        let mut ended = earlier.running.difference(&self.running);
        has_begun || ended.any(|(_, words)| words.is_empty() || words.iter().any(is_keyword))
    }
}

/// The words of a statement that changes definitions or accounts. Empty if they are unknown.
fn definition_words(statement: &str) -> Option<Vec<String>> {
    let code = skip_separators(statement);
    let verbs = [
        "create", "alter", "drop", "rename", "grant", "revoke", "flush",
    ];
    let (verb, _) = words(code).next().unwrap_or_default();
    if statement.len() - code.len() > LEADING_COMMENT_BYTES_MAX {
        return verbs.iter().any(|it| it.starts_with(verb)).then(Vec::new);
    }
    verbs
        .contains(&verb)
        .then(|| words(code).map(|(word, _)| word.to_owned()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scan_expires_when_a_relevant_statement_ends() {
        let names = Statements::PROGRAMS.counters.split(' ');
        let idle = Stamp {
            counters: names
                .map(|it| (format!("Com_{it}"), "1".to_owned()))
                .collect(),
            ..Stamp::default()
        };
        for (statement, expected) in [
            ("/* a */ /*!50003 create*/ /*!50003 trigger t", true),
            (&format!("/* {}", "a".repeat(1000)), true),
            (&format!("/* {} */ cre", "a".repeat(1000)), true),
            (&format!("/* {} */ select 1", "a".repeat(700)), false),
            ("alter table t add n int", false),
            ("insert into t values ('create view')", false),
        ] {
            let mut busy = idle.clone();
            busy.running
                .extend(definition_words(statement).map(|it| (7, it)));
            assert!(!busy.follows(Statements::PROGRAMS, &busy));
            assert_eq!(
                idle.follows(Statements::PROGRAMS, &busy),
                expected,
                "{statement}"
            );
        }
        assert!(idle.follows(Statements::TABLES, &idle), "unknown counters");
    }
}
