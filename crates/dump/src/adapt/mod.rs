//! Decides for each statement whether it is kept, changed, skipped or an obstacle.

mod objects;

use std::collections::BTreeSet;
use std::io::{self, BufRead};

use syntax::{quote, system_databases::SYSTEM_DATABASES};

use crate::reader::{Statement, StatementReader};
use crate::table::TableDefinition;
use crate::trial::{TRIAL_TABLE, Trial, TrialMode};
use crate::{Completeness, ExistingTables, Report, Target};
use objects::{ObjectName, Objects};
use syntax::sql::{Backslash, InsertRows, Sql};

const STORED_OBJECTS: &str = "VIEW|TRIGGER|PROCEDURE|FUNCTION|EVENT";
/// In these, a byte of a multibyte character can equal a backslash or a backtick.
const AMBIGUOUS_CHARACTER_SETS: &str = "big5|cp932|gb18030|gbk|sjis";

enum Omission {
    /// Names what is skipped, in the plural.
    Skipped(&'static str),
    Obstacle(String),
}

const SYSTEM_DATA: Omission = Omission::Skipped("System databases, accounts and grants");
const SERVER_STATE: Omission =
    Omission::Skipped("GTID, binary log, replication and global settings");

pub(crate) struct Adapter<'a, R> {
    target: &'a Target,
    reader: StatementReader<R>,
    /// Where the current statement starts, or 0 before the first one.
    line: usize,
    /// From the dump's last `USE`.
    selected_database: Option<String>,
    objects: Objects,
    pub report: Report,
    pub trial: Trial,
}

impl<'a, R: BufRead> Adapter<'a, R> {
    pub(crate) fn new(target: &'a Target, dump: R) -> Self {
        Self {
            target,
            reader: StatementReader::new(dump),
            line: 0,
            selected_database: None,
            objects: Objects::new(target),
            report: Report::default(),
            trial: Trial::default(),
        }
    }

    pub(crate) fn next_statement(&mut self) -> io::Result<Option<Statement>> {
        if let Some(message) = self.reader.unreadable_format()? {
            self.report.add_obstacle(1, &message);
            return Ok(None);
        }
        while let Some(mut statement) = self.reader.next_statement()? {
            self.line = statement.line;
            let mut sql = Sql::parse(&statement.text, self.reader.backslash, InsertRows::Skip);
            self.reader.structure.observe_statement(&sql);
            match self.adapt(&mut sql) {
                Ok(()) => {
                    statement.text = sql.render();
                    self.check_size(statement.text.len());
                    return Ok(Some(statement));
                }
                Err(Omission::Skipped(what)) => {
                    self.report.add_change(&format!("{what} are skipped."));
                }
                Err(Omission::Obstacle(message)) => self.obstacle(&message),
            }
        }
        self.check_completeness();
        Ok(None)
    }

    fn check_completeness(&mut self) {
        self.report.completeness = self.reader.structure.completeness();
        let message = if self.reader.ends_inside_statement || self.line == 0 {
            self.report.completeness = Completeness::Truncated;
            "The dump is empty or truncated. Create it again."
        } else if self.report.completeness == Completeness::Truncated {
            "The dump is truncated: it has a header without the matching footer, so tables or rows \
             may be missing. Create it again. If you shortened it on purpose, append the line \
             \"-- Dump completed\"."
        } else {
            return;
        };
        self.report.add_obstacle(self.reader.line, message);
    }

    fn add_trial(&mut self, subject: &str, mode: TrialMode, statement: &[u8]) {
        self.trial.add(self.line, subject, mode, statement);
    }

    fn obstacle(&mut self, message: &str) {
        self.report.add_obstacle(self.line, message);
    }

    fn check_size(&mut self, bytes: usize) {
        const COMMAND_HEADER_BYTES: usize = 3;
        let limit = self.target.max_allowed_packet;
        if bytes + COMMAND_HEADER_BYTES >= limit {
            self.obstacle(&format!(
                "A statement of {bytes} bytes exceeds max_allowed_packet ({limit}). Increase it in \
                 spec.config."
            ));
        }
    }

    fn adapt(&mut self, sql: &mut Sql<'_>) -> Result<(), Omission> {
        if self.target.existing_tables == ExistingTables::Replace {
            make_repeatable(sql);
        }
        let keyword = |index| sql.value(index).to_ascii_uppercase();
        match (keyword(0).as_str(), keyword(1).as_str()) {
            ("GRANT" | "REVOKE", _)
            | ("CREATE" | "ALTER" | "DROP", "USER" | "ROLE")
            | ("SET", "PASSWORD" | "DEFAULT")
            | ("FLUSH", "PRIVILEGES") => Err(SYSTEM_DATA),
            ("CHANGE" | "FLUSH", _) | ("START" | "STOP", "REPLICA" | "SLAVE") => Err(SERVER_STATE),
            ("SET", _) => self.set_variables(sql),
            ("USE", _) => self.select_database(sql),
            ("CREATE" | "ALTER" | "DROP", "DATABASE" | "SCHEMA") => self.change_database(sql),
            ("CREATE", "TABLE") => self.create_table(sql),
            ("CREATE", _) => self.create_stored_object(sql),
            ("DROP", "TABLE" | "VIEW") if sql.find(",").is_none() => {
                let (table, _) = self.object_name(sql, 2)?;
                self.drop_table(&table);
                Ok(())
            }
            ("DROP", kind) if sql.is(1, STORED_OBJECTS) => {
                let (program, _) = self.object_name(sql, 2)?;
                self.drop_program(kind, program);
                Ok(())
            }
            ("INSERT" | "REPLACE", _) => {
                let (table, _) = self.object_name(sql, sql.skip(1, "DELAYED|IGNORE|INTO"))?;
                self.add_rows(&table);
                Ok(())
            }
            ("ALTER", "TABLE") if sql.find("ADD").is_some() => {
                let (table, _) = self.object_name(sql, 2)?;
                self.add_keys(&table);
                Ok(())
            }
            ("ALTER" | "ANALYZE", "TABLE") | ("LOCK", "TABLES") => {
                self.object_name(sql, 2).map(drop)
            }
            ("UNLOCK" | "BEGIN" | "COMMIT", _) | ("START", "TRANSACTION") => Ok(()),
            _ => Err(unsupported(sql)),
        }
    }

    fn current_database(&self) -> String {
        self.selected_database
            .clone()
            .unwrap_or_else(|| self.target.default_database())
    }

    /// Parses `[IF [NOT] EXISTS] [database.]name`, and also returns the index of the next token.
    fn object_name(&self, sql: &Sql<'_>, start: usize) -> Result<(ObjectName, usize), Omission> {
        let start = sql.skip(start, "IF|NOT|EXISTS");
        let name = |index| self.target.stored_name(&sql.value(index));
        let (database, last) = if sql.is(start + 1, ".") {
            (name(start), start + 2)
        } else {
            (self.current_database(), start)
        };
        skip_system_database(&database)?;
        Ok(((database, name(last)), last + 1))
    }

    fn set_variables(&mut self, sql: &mut Sql<'_>) -> Result<(), Omission> {
        if sql
            .find("GLOBAL|PERSIST|PERSIST_ONLY|SQL_LOG_BIN|GTID_NEXT")
            .is_some()
        {
            return Err(sql.find(",").map_or(SERVER_STATE, |_| unsupported(sql)));
        }
        // The trial executes this statement, and a function call could write. HeidiSQL's footer
        // calls IF and IFNULL, which cannot.
        if (1..sql.len()).any(|index| sql.is(index, "(") && !is_conditional(sql, index - 1)) {
            return Err(unsupported(sql));
        }
        if let Some(index) = sql.find(AMBIGUOUS_CHARACTER_SETS) {
            return Err(Omission::Obstacle(format!(
                "Statements in character set {} are not supported. Dump with \
                 --default-character-set=utf8mb4.",
                sql.value(index)
            )));
        }
        if let Some(value) =
            (2..sql.len()).find(|index| sql.is(index - 2, "sql_mode") && sql.is(index - 1, "="))
        {
            let text = sql.value(value).to_ascii_uppercase();
            self.reader.backslash = Backslash::in_client(&text);
            // A default of MySQL 5.7 that later versions reject.
            let (removed, kept): (Vec<_>, Vec<_>) = text
                .split(',')
                .partition(|mode| *mode == "NO_AUTO_CREATE_USER");
            if !removed.is_empty() {
                sql.replace(
                    value..value + 1,
                    &format!("'{}'", kept.join(",").replace('\'', "''")),
                );
                self.report
                    .add_change("NO_AUTO_CREATE_USER is removed from sql_mode.");
            }
        }
        self.add_trial("a SET statement", TrialMode::Execute, &sql.render());
        Ok(())
    }

    fn select_database(&mut self, sql: &Sql<'_>) -> Result<(), Omission> {
        // The client also accepts USE without a delimiter, which would hide the next statement.
        if sql.len() != 2 {
            return Err(unsupported(sql));
        }
        let database = self.target.stored_name(&sql.value(1));
        self.selected_database = Some(database.clone());
        skip_system_database(&database)?;
        if self.target.requested_database.is_some() && database != self.target.default_database() {
            self.obstacle(&format!(
                "The dump selects database {database}. Omit --database, or dump without --databases."
            ));
        }
        Ok(())
    }

    fn change_database(&mut self, sql: &mut Sql<'_>) -> Result<(), Omission> {
        let index = sql.skip(2, "IF|NOT|EXISTS");
        let mut database = self.target.stored_name(&sql.value(index));
        // Even a dump without USE names its source database to set a stored program's collation.
        if sql.is(0, "ALTER") && self.selected_database.is_none() {
            database = self.current_database();
            sql.replace(index..index + 1, &quote::identifier(&database));
        }
        skip_system_database(&database)?;
        if sql.is(0, "DROP") {
            self.drop_database(&database);
        }
        self.add_trial(
            &format!("database {database}"),
            TrialMode::Parse,
            &sql.render(),
        );
        Ok(())
    }

    fn create_table(&mut self, sql: &mut Sql<'_>) -> Result<(), Omission> {
        let (table, open) = self.object_name(sql, 2)?;
        let name = format!("{}.{}", table.0, table.1);
        if sql.is(2, "IF") {
            self.add_table_if_missing(&table);
        } else {
            self.add_table(&table);
        }
        let definition = TableDefinition::parse(sql, open).ok_or_else(|| unsupported(sql))?;
        let changes = definition.convert(sql).map_err(|engine| {
            Omission::Obstacle(format!(
                "Table {name} uses engine {engine}, which cannot be converted to InnoDB. Exclude \
                 it with mysqldump --ignore-table."
            ))
        })?;
        for change in changes {
            self.report.add_change(&format!("Table {name} {change}."));
        }
        let temporary = definition.as_temporary(sql, TRIAL_TABLE);
        self.add_trial(&format!("table {name}"), TrialMode::Execute, &temporary);
        Ok(())
    }

    fn create_stored_object(&mut self, sql: &mut Sql<'_>) -> Result<(), Omission> {
        let clause = sql.skip(1, "OR|REPLACE|ALGORITHM|=|UNDEFINED|MERGE|TEMPTABLE");
        let has_definer = sql.is(clause, "DEFINER") && sql.is(clause + 3, "@");
        let after_clause = if has_definer { clause + 5 } else { clause };
        let kind = sql.skip(after_clause, "SQL|SECURITY|DEFINER|INVOKER");
        if !sql.is(kind, STORED_OBJECTS) {
            return Err(unsupported(sql));
        }
        let (object, body) = self.object_name(sql, kind + 1)?;
        let subject = format!(
            "{} {}.{}",
            sql.value(kind).to_lowercase(),
            object.0,
            object.1
        );
        let mut databases = BTreeSet::from([object.0.clone()]);
        if sql.is(kind, "VIEW") {
            if sql.is(1, "OR") {
                self.objects.tables.insert(object);
            } else {
                self.add_view(&object);
            }
            databases.extend(self.require_view_tables(sql, body));
        } else if !sql.is(kind + 1, "IF") {
            self.add_program(&sql.value(kind).to_ascii_uppercase(), object);
        }
        let account = self.app_account();
        let definer = (sql.value(clause + 2), sql.value(clause + 4));
        if !has_definer {
            // The default would be the administrator, who runs the import.
            sql.replace(
                clause..clause + 1,
                &format!("DEFINER={account} {}", sql.value(clause)),
            );
            // mysqldump's placeholder views have no definer and read no table.
            if !sql.is(kind, "VIEW") || sql.find("FROM").is_some() {
                self.require_grants(&databases);
            }
        } else if !self.target.definers.contains(&definer) {
            sql.replace(clause + 2..after_clause, &account);
            let (user, host) = definer;
            self.report.add_change(&format!(
                "Definer `{user}`@`{host}` is replaced by {account}."
            ));
            self.require_grants(&databases);
        }
        if sql.is(kind, "FUNCTION")
            && !self.target.trusts_function_creators
            && !is_safe_for_binlog(sql)
        {
            self.obstacle(&format!(
                "The {subject} is not declared DETERMINISTIC, NO SQL or READS SQL DATA. Enable \
                 log_bin_trust_function_creators in spec.config."
            ));
        }
        self.add_trial(&subject, TrialMode::Parse, &sql.render());
        Ok(())
    }

    /// Checks the `database.table.column` references of a view and returns their databases.
    fn require_view_tables(&mut self, sql: &Sql<'_>, body: usize) -> BTreeSet<String> {
        let mut databases = BTreeSet::new();
        for index in body..sql.len() {
            if sql.is(index + 1, ".")
                && sql.is(index + 3, ".")
                && let Ok((table, _)) = self.object_name(sql, index)
            {
                // The middle part may be an alias, so only a missing database is certain.
                if !self.objects.tables.iter().any(|known| known.0 == table.0) {
                    self.require_table(&table);
                }
                databases.insert(table.0);
            }
        }
        databases
    }

    fn app_account(&self) -> String {
        // Only placeholder views get this definer, because `require_grants` refuses the others.
        if self.target.app_user.is_empty() {
            return "CURRENT_USER".to_owned();
        }
        [&self.target.app_user, &self.target.app_host]
            .map(|part| quote::identifier(part))
            .join("@")
    }

    /// An object whose definer lacks privileges is created, but fails whenever it is used.
    fn require_grants(&mut self, databases: &BTreeSet<String>) {
        if self.target.app_user.is_empty() {
            self.obstacle(
                "Views or stored programs need a definer, and the cluster has no application \
                 account. Give each a DEFINER in the dump that exists here, such as a MySQLUser.",
            );
            return;
        }
        for database in databases.difference(&self.target.granted_databases) {
            self.obstacle(&format!(
                "Views or stored programs need a definer with access to database {database}. As \
                 the administrator, run: GRANT ALL ON {}.* TO {}",
                quote::identifier(database),
                self.app_account()
            ));
        }
    }
}

fn skip_system_database(database: &str) -> Result<(), Omission> {
    if SYSTEM_DATABASES.contains(&database) {
        Err(SYSTEM_DATA)
    } else {
        Ok(())
    }
}

/// An earlier attempt, or the import's initial drops, may have done the statement's work.
fn make_repeatable(sql: &mut Sql<'_>) {
    let is_database = sql.is(1, "DATABASE|SCHEMA");
    let is_object = sql.is(1, "TABLE") || sql.is(1, STORED_OBJECTS);
    let condition = if sql.is(0, "DROP") && (is_database || is_object) {
        "IF EXISTS"
    } else if sql.is(0, "CREATE") && is_database {
        "IF NOT EXISTS"
    } else {
        return;
    };
    if !sql.is(2, "IF") {
        sql.replace(1..2, &format!("{} {condition}", sql.value(1)));
    }
}

/// With a database name before it, the word would name a stored function.
fn is_conditional(sql: &Sql<'_>, index: usize) -> bool {
    sql.is(index, "IF|IFNULL") && !sql.is(index.saturating_sub(1), ".")
}

fn is_safe_for_binlog(function: &Sql<'_>) -> bool {
    (1..function.len()).any(|index| {
        (function.is(index, "DETERMINISTIC") && !function.is(index - 1, "NOT"))
            || (function.is(index, "SQL") && function.is(index - 1, "NO|READS"))
    })
}

/// Quotes only the first word, because the rest may contain row data or a password.
fn unsupported(sql: &Sql<'_>) -> Omission {
    Omission::Obstacle(format!(
        "This {:.20} statement is not supported. Remove it and run it separately.",
        sql.value(0)
    ))
}
