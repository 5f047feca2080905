//! The ways in which MySQL 9.7 breaks existing objects, and their messages. Each was observed by
//! starting 9.7 on the data of 8.4.

use std::collections::{BTreeMap, BTreeSet};

use wire::upgrade_check::{NAMES_MAX, Problem, Response};

/// In order of severity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Breakage {
    HashInTable,
    ShadowedFunction,
    NewKeyword,
    NativePassword,
    HashWithoutComponent,
    HashOfNumber,
    RemovedVariable,
    RemovedPlugin,
}

impl Breakage {
    /// The cause, and one sentence about the impact followed by the action.
    const fn text(self) -> (&'static str, &'static str) {
        match self {
            Self::HashInTable => (
                "MD5() or SHA1() in a generated column, default, check or index",
                "mysqld would fail to start, or the table could no longer be read or altered. \
                 Use SHA2() or drop the expression.",
            ),
            Self::ShadowedFunction => (
                "Calls of a stored function that has the name of a new built-in function",
                "They would call the built-in function and return other results. Qualify each \
                 call with the database name.",
            ),
            Self::NewKeyword => (
                "New keywords used as unquoted names",
                "mysqld would fail to start. Recreate each object with the name in backticks.",
            ),
            Self::NativePassword => (
                "Accounts with mysql_native_password",
                "They could no longer log in. Run ALTER USER ... IDENTIFIED WITH \
                 caching_sha2_password BY ..., or lock them.",
            ),
            Self::HashWithoutComponent => (
                "Calls of MD5() or SHA1()",
                "They would fail. Use SHA2(), or add classic_hashing to spec.components, whose \
                 functions accept no numbers.",
            ),
            Self::HashOfNumber => (
                "Calls of MD5() or SHA1() with a number",
                "They would fail, even with classic_hashing. Cast the argument to CHAR.",
            ),
            Self::RemovedVariable => (
                "Removed system variables",
                "These programs would fail to load. Recreate them without the variable.",
            ),
            Self::RemovedPlugin => (
                "Removed plugins",
                "Their functions would be missing. Run UNINSTALL PLUGIN on each instance, or \
                 remove them from plugin_load_add.",
            ),
        }
    }
}

/// The descriptions of the affected objects. They are sorted, so that the status stays unchanged.
#[derive(Default)]
pub(crate) struct Findings(BTreeMap<Breakage, BTreeSet<String>>);

impl Findings {
    pub(super) fn add(&mut self, breakage: Breakage, object: String) {
        self.0.entry(breakage).or_default().insert(object);
    }

    /// Returns each cause with all its objects and the action. The impact depends on the caller.
    pub(crate) fn into_actions(
        self,
    ) -> impl Iterator<Item = (&'static str, Vec<String>, &'static str)> {
        self.0.into_iter().map(|(breakage, objects)| {
            let (cause, advice) = breakage.text();
            let action = advice.split_once(". ").map_or(advice, |(_, it)| it);
            (cause, Vec::from_iter(objects), action)
        })
    }

    pub(crate) fn into_response(self) -> Response {
        let problems = self.0.into_iter().map(|(breakage, objects)| {
            let (cause, advice) = breakage.text();
            Problem {
                cause: cause.to_owned(),
                count: objects.len(),
                names: objects.into_iter().take(NAMES_MAX).collect(),
                advice: advice.to_owned(),
            }
        });
        Response {
            problems: problems.collect(),
        }
    }
}
