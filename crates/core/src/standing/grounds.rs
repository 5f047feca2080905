//! The justifications for rolling back errant transactions.

use gtid::GtidSet;

use super::Standing;
use crate::consent::discard_command;
use crate::observed::Observed;
use crate::record::Ordinal;

/// Why errant transactions may be rolled back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ground {
    /// They are proven unacknowledged (re-3).
    Proved,
    /// An administrator approved it (re-4).
    Consented,
    /// The rollback is in progress and was justified when it started.
    Begun,
}

impl Ground {
    /// The phrase used in status messages.
    pub(crate) fn words(self) -> &'static str {
        match self {
            Ground::Proved => "is proved to be unacknowledged",
            Ground::Consented => "is let go by consent",
            Ground::Begun => "is being undone",
        }
    }
}

/// The state for errant transactions that need a discard approval (re-4).
pub(super) fn unproven(
    observed: &Observed,
    ordinal: Ordinal,
    errant: GtidSet,
    why: &str,
) -> Standing {
    let command = discard_command(observed, ordinal, &errant);
    let command = command.map_or_else(String::new, |command| {
        format!(". What this names goes, after it is archived: {command}")
    });
    Standing::ErrantUnproven {
        why: format!("{why}{command}"),
        errant,
    }
}

/// The agent's message, if it rejected the binlog truncation.
pub(super) fn refused_trim(observed: &Observed, ordinal: Ordinal) -> Option<String> {
    let refusal = observed.instances.get(&ordinal)?.refusal.as_ref()?;
    (refusal.act == "Trim").then(|| refusal.message.clone())
}
