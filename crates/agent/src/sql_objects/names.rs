//! Spells database and table names as the server stores and matches them.

use syntax::system_databases::SYSTEM_DATABASES;

use super::validate::IDENTIFIER_LENGTH_MAX;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct NameRules {
    pub(super) lower_case: bool,
    pub(super) partial_revokes: bool,
}

impl NameRules {
    pub(super) fn stored_name(self, name: &str) -> String {
        if self.lower_case {
            name.to_lowercase()
        } else {
            name.to_owned()
        }
    }

    /// The name in a grant on exactly this database, or why there is none. MySQL reads it as a
    /// pattern unless `partial_revokes` is on, and keeps its spelling when that setting changes.
    pub(super) fn grant_on_database(self, name: &str) -> Result<String, String> {
        let name = self.stored_name(name);
        if !self.partial_revokes {
            let pattern = escape_wildcards(&name);
            return fit(pattern).ok_or_else(|| {
                format!(
                    "privileges on the database {name} cannot be granted, because its name \
                     exceeds {IDENTIFIER_LENGTH_MAX} characters once _ and % are escaped. Shorten \
                     it, or set partial_revokes to ON in the cluster's spec.config"
                )
            });
        }
        let is_matched = |system: &&str| *system != name && may_match(&name, system);
        let matched = SYSTEM_DATABASES.into_iter().find(is_matched);
        match matched {
            Some(system) => Err(format!(
                "privileges on the database {name} cannot be granted, because they would apply \
                 to {system} if partial_revokes were turned off. Use another name"
            )),
            None => Ok(name),
        }
    }

    /// The name in a grant on all databases that begin with `prefix`, or why there is none.
    pub(super) fn grant_on_prefix(self, prefix: &str) -> Result<String, String> {
        if self.partial_revokes {
            return Err(format!(
                "the pattern {prefix}% cannot be granted, because partial_revokes is on. Set it \
                 to OFF in the cluster's spec.config, or list each database"
            ));
        }
        fit(escape_wildcards(&self.stored_name(prefix)) + "%").ok_or_else(|| {
            format!(
                "the pattern {prefix}% cannot be granted, because it exceeds \
                 {IDENTIFIER_LENGTH_MAX} characters once _ is escaped. Shorten it"
            )
        })
    }
}

pub(super) fn escape_wildcards(name: &str) -> String {
    name.replace('\\', "\\\\")
        .replace('_', "\\_")
        .replace('%', "\\%")
}

fn fit(pattern: String) -> Option<String> {
    (pattern.chars().count() <= IDENTIFIER_LENGTH_MAX).then_some(pattern)
}

/// `LIKE` for an ASCII name. Escaped wildcards also count as wildcards.
fn may_match(pattern: &str, name: &str) -> bool {
    // The lengths of the name's beginnings that match so far, in ascending order.
    let mut lengths = vec![0];
    for symbol in pattern.chars().filter(|symbol| *symbol != '\\') {
        let accepts = |letter: char| symbol == '_' || symbol == letter;
        lengths = match lengths.first() {
            Some(shortest) if symbol == '%' => (*shortest..=name.len()).collect(),
            _ => lengths
                .iter()
                .filter(|length| name[**length..].starts_with(accepts))
                .map(|length| length + 1)
                .collect(),
        };
    }
    lengths.contains(&name.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_grant_names_only_its_database_under_either_setting() {
        let long = format!("{}_____", "a".repeat(55));
        for (name, when_off, when_on) in [
            ("my_db", Some(r"my\_db"), Some("my_db")),
            ("sys", Some("sys"), Some("sys")),
            ("m%x", Some(r"m\%x"), Some("m%x")),
            ("m%", Some(r"m\%"), None),
            ("%q_", Some(r"\%q\_"), None),
            (r"m\ysql", Some(r"m\\ysql"), None),
            (long.as_str(), None, Some(long.as_str())),
        ] {
            let spellings = [false, true].map(|partial_revokes| {
                let rules = NameRules {
                    lower_case: false,
                    partial_revokes,
                };
                rules.grant_on_database(name).ok()
            });
            let spellings = spellings.each_ref().map(Option::as_deref);
            assert_eq!(spellings, [when_off, when_on], "{name}");
        }
    }
}
