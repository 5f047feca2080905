//! Decides what MySQL 9.7 would break in the definition of one object. The word lists are the
//! differences between the parsers of 8.4 and 9.7.

use std::collections::{BTreeMap, BTreeSet};

use super::breakage::Breakage;

const RESERVED_WORDS: [&str; 2] = ["external", "library"];
/// This existing keyword is no longer valid as a label.
const RESERVED_LABEL: &str = "binlog";
/// These remain valid names, except in an unqualified and unquoted function call.
const KEYWORDS: [&str; 24] = [
    "absent",
    "allow_missing_files",
    "auto_refresh",
    "auto_refresh_source",
    "duality",
    "external_format",
    "file_format",
    "file_name",
    "file_pattern",
    "file_prefix",
    "files",
    "guided",
    "header",
    "masking",
    "materialized",
    "parameters",
    "policy",
    "relational",
    "sets",
    "strict_load",
    "uri",
    "validate",
    "vector",
    "verify_key_constraints",
];
/// A built-in function takes precedence over a stored function, even if the name is quoted.
const BUILT_IN_FUNCTIONS: [&str; 11] = [
    "current_role_in",
    "current_user_in",
    "etag",
    "from_vector",
    "get_jdv_property_key_value",
    "json_duality_object",
    "string_to_vector",
    "to_vector",
    "vector_dim",
    "vector_to_string",
    "version_with_update",
];
/// These moved to a component, whose functions cannot be part of a table definition.
const HASH_FUNCTIONS: [&str; 3] = ["md5", "sha", "sha1"];
/// The usual sources of numbers for a hash function.
const NUMERIC_FUNCTIONS: [&str; 5] = [
    "connection_id",
    "last_insert_id",
    "rand",
    "unix_timestamp",
    "uuid_short",
];
const REMOVED_VARIABLES: [&str; 7] = [
    "innodb_log_file_size",
    "innodb_log_files_in_group",
    "innodb_undo_tablespaces",
    "mysql_native_password_proxy_users",
    "replica_parallel_type",
    "slave_parallel_type",
    "temptable_use_mmap",
];
/// After one of these, a name with parentheses is not a function call.
const BEFORE_OTHER_NAMES: [&str; 15] = [
    "call",
    "exists",
    "function",
    "ignore",
    "index",
    "insert",
    "into",
    "key",
    "procedure",
    "recursive",
    "references",
    "replace",
    "table",
    "unique",
    "with",
];

/// The names that stored functions should no longer have.
pub(super) fn new_function_names() -> impl Iterator<Item = &'static str> {
    KEYWORDS.into_iter().chain(BUILT_IN_FUNCTIONS)
}

/// A definition that contains none of these, and no name of [`Schema::functions`], is unaffected.
pub(super) fn suspicious_words<'a>() -> impl Iterator<Item = &'a str> {
    let words = RESERVED_WORDS.into_iter().chain([RESERVED_LABEL]);
    words.chain(HASH_FUNCTIONS).chain(REMOVED_VARIABLES)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ObjectKind {
    Table,
    View,
    Function,
    Procedure,
    Trigger,
    Event,
}

impl ObjectKind {
    pub(super) fn parse(keyword: &str) -> Option<Self> {
        let programs = [Self::Function, Self::Procedure, Self::Trigger, Self::Event];
        let mut all = [Self::Table, Self::View].into_iter().chain(programs);
        all.find(|kind| kind.keyword() == keyword)
    }

    pub(super) const fn keyword(self) -> &'static str {
        match self {
            Self::Table => "TABLE",
            Self::View => "VIEW",
            Self::Function => "FUNCTION",
            Self::Procedure => "PROCEDURE",
            Self::Trigger => "TRIGGER",
            Self::Event => "EVENT",
        }
    }

    pub(super) const fn statement_column(self) -> &'static str {
        match self {
            Self::Table => "Create Table",
            Self::View => "Create View",
            Self::Function => "Create Function",
            Self::Procedure => "Create Procedure",
            Self::Trigger => "SQL Original Statement",
            Self::Event => "Create Event",
        }
    }
}

/// What the names in a definition refer to. All names are in lower case.
pub(super) struct Schema {
    /// The database's stored functions that are among [`new_function_names`].
    pub(super) functions: Vec<String>,
    pub(super) hashing: Hashing,
}

/// Whether the upgraded server will have the [`HASH_FUNCTIONS`].
pub(super) enum Hashing {
    Missing,
    Component { numeric_columns: Vec<String> },
}

/// The result of `SHOW CREATE`.
pub(super) struct Definition {
    pub(super) kind: ObjectKind,
    pub(super) text: Vec<u8>,
    pub(super) sql_mode: String,
}

impl Definition {
    fn lower_case_tokens(&self) -> Vec<String> {
        let tokens = syntax::sql::tokenize(&self.text, &self.sql_mode).into_iter();
        tokens
            .map(|token| String::from_utf8_lossy(token).to_ascii_lowercase())
            .collect()
    }

    /// Returns those of `words` that are neither quoted, nor qualified, nor a user variable.
    pub(super) fn unquoted_names(&self, words: &[&str]) -> BTreeSet<String> {
        let mut tokens = self.lower_case_tokens();
        tokens.push(String::new());
        let names = tokens.windows(3).filter(|it| {
            words.contains(&it[1].as_str()) && it[0] != "." && it[0] != "@" && it[2] != "."
        });
        names.map(|it| it[1].clone()).collect()
    }

    pub(super) fn breakages(&self, schema: &Schema) -> BTreeMap<Breakage, BTreeSet<String>> {
        let tokens = self.lower_case_tokens();
        let tokens: Vec<&str> = tokens.iter().map(String::as_str).collect();
        let mut found = BTreeMap::<_, BTreeSet<_>>::new();
        for (index, token) in tokens.iter().enumerate() {
            let before = &tokens[..index];
            let after = &tokens[index + 1..];
            if let Some(breakage) = self.judge(before, token, after, schema) {
                let words = found.entry(breakage).or_default();
                words.insert(unquote(token).to_owned());
            }
        }
        found
    }

    fn judge(
        &self,
        before: &[&str],
        token: &str,
        after: &[&str],
        schema: &Schema,
    ) -> Option<Breakage> {
        if REMOVED_VARIABLES.contains(&unquote(token)) && precedes_system_variable(before) {
            return Some(Breakage::RemovedVariable);
        }
        match (before, after) {
            // Any word is valid in a qualified name and as a user variable.
            ([.., "." | "@"], _) | (_, [".", ..]) => None,
            _ if RESERVED_WORDS.contains(&token) => Some(Breakage::NewKeyword),
            (_, [":", next, ..]) if token == RESERVED_LABEL && *next != "=" => {
                Some(Breakage::NewKeyword)
            }
            ([.., previous], _) if BEFORE_OTHER_NAMES.contains(previous) => None,
            (_, ["(", arguments @ ..]) => self.judge_call(token, arguments, schema),
            _ => None,
        }
    }

    fn judge_call(&self, token: &str, arguments: &[&str], schema: &Schema) -> Option<Breakage> {
        let name = unquote(token);
        if self.kind == ObjectKind::Table {
            // The server prints functions unquoted. A quoted name is a column with a prefix length.
            let is_hash = HASH_FUNCTIONS.contains(&token);
            return is_hash.then_some(Breakage::HashInTable);
        }
        if HASH_FUNCTIONS.contains(&name) {
            return match &schema.hashing {
                Hashing::Missing => Some(Breakage::HashWithoutComponent),
                Hashing::Component { numeric_columns } => {
                    is_number(arguments, numeric_columns).then_some(Breakage::HashOfNumber)
                }
            };
        }
        if !schema.functions.iter().any(|function| function == name) {
            return None;
        }
        if BUILT_IN_FUNCTIONS.contains(&name) {
            Some(Breakage::ShadowedFunction)
        } else {
            KEYWORDS.contains(&token).then_some(Breakage::NewKeyword)
        }
    }
}

fn precedes_system_variable(tokens: &[&str]) -> bool {
    matches!(
        tokens,
        [.., "@", "@"] | [.., "@", "@", _, "."] | [.., "global" | "persist" | "persist_only"]
    )
}

/// Whether the argument is certainly a number. An unqualified name could be a local variable.
fn is_number(argument: &[&str], numeric_columns: &[String]) -> bool {
    match argument {
        [function, "(", ..] => NUMERIC_FUNCTIONS.contains(function),
        [literal, ")", ..] => literal.bytes().all(|byte| byte.is_ascii_digit()),
        [_, ".", column, ")", ..] | [_, ".", _, ".", column, ")", ..] => {
            numeric_columns.iter().any(|name| name == unquote(column))
        }
        _ => false,
    }
}

/// Double quotes enclose a name only with `ANSI_QUOTES`, but no string is valid where this is used.
fn unquote(token: &str) -> &str {
    token.trim_matches(['`', '"'])
}
