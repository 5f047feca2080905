//! The rules for mysqld settings. The admission policy and the operator apply them to the spec, and
//! [`screen`] applies them to the file from which a server starts.

mod enforced;
mod managed;
pub mod plugins;
mod removed;

pub use enforced::{enforced_values, is_enforced_value};
pub use managed::{MANAGED_SETTINGS, ManagedSetting, PREFIXES, managed_setting, setting_stem};
pub use removed::{REMOVED_SETTINGS, RemovedSetting};

use crate::mycnf::{Line, TOOL_GROUPS, option_name};
use removed::removed_setting;

/// A line that must not reach mysqld. It has no value, because that can be a password.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefusedLine {
    pub number: usize,
    /// The name as written, if the line has a valid one.
    pub key: Option<String>,
    pub reason: String,
}

#[derive(Debug, Default)]
pub struct ScreenedFile<'t> {
    /// The keys and values for mysqld, in file order.
    pub accepted: Vec<(&'t str, String)>,
    pub refused: Vec<RefusedLine>,
}

/// Sorts the lines of a file that anyone may have written. A line that repeats an enforced value is
/// neither accepted nor refused.
pub fn screen(text: &str) -> ScreenedFile<'_> {
    let mut file = ScreenedFile::default();
    let mut is_for_tool = false;
    for (line, number) in crate::mycnf::parse(text).zip(1..) {
        let (key, reason) = match line {
            Line::Group(group) => {
                is_for_tool = TOOL_GROUPS.contains(&group.as_str());
                continue;
            }
            Line::Blank | Line::UnclosedGroup => continue,
            Line::Include => (None, "remove the include: no other file is read".to_owned()),
            Line::Option { .. } if is_for_tool => continue,
            Line::Option { key, .. } if !is_option_name(key) => {
                (None, "write name = value or a bare name".to_owned())
            }
            Line::Option { key, value } if is_enforced_value(key, &value) => continue,
            Line::Option { key, value } => {
                match check_allowed(key, &value).and_then(|()| check_supported(key, &value, None)) {
                    Ok(()) => {
                        file.accepted.push((key, value));
                        continue;
                    }
                    Err(reason) => (Some(key.to_owned()), reason),
                }
            }
        };
        file.refused.push(RefusedLine {
            number,
            key,
            reason,
        });
    }
    file
}

/// Rejects text that could inject a line into my.cnf, and changes to managed settings.
pub fn check_allowed(key: &str, value: &str) -> Result<(), String> {
    if !is_option_name(key) {
        return Err(format!("{key:?} is not a valid mysqld option name"));
    }
    if value.contains(|letter: char| letter.is_control() && letter != '\t') {
        return Err(format!("the value of {key:?} must be a single line"));
    }
    match managed_setting(key) {
        Some(setting) if !is_enforced_value(key, value) => Err(setting.message()),
        Some(_) | None => Ok(()),
    }
}

/// Rejects settings with which an instance of this release series cannot work.
pub fn check_supported(key: &str, value: &str, series: Option<&str>) -> Result<(), String> {
    // mysqld also accepts the index or a prefix of an enumeration value.
    if option_name(key) == "thread_handling" && value.starts_with(['n', 'N', '1']) {
        return Err(format!(
            "remove {key}: no-threads serves only one connection, which blocks replication"
        ));
    }
    match removed_setting(key, series) {
        Some(setting) => Err(format!("{key} {}", setting.message())),
        None => plugins::check(key, value),
    }
}

pub fn is_option_name(key: &str) -> bool {
    key.len() <= 128
        && key.starts_with(|first: char| first.is_ascii_alphabetic())
        && key
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || matches!(b, b'_' | b'-' | b'.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_spelling_of_a_refused_setting_is_accepted() {
        for line in [
            "binlog_do_db=shop",
            "  Binlog-Ignore_DB = 'shop' # old",
            "loose-loose_binlog-do-db=shop",
            "enable-binlog-do-db=shop",
            "binlog_do_db",
            "--binlog_do_db=shop",
            "skip-log-bin",
            "replicate-wild-ignore-table=a.%",
            "persisted_globals_load=ON",
            "!include /tmp/a.cnf",
            "!includedir /tmp",
            "! include /tmp/a.cnf",
            r"init_connect=DO 1\nbinlog_do_db=shop",
            "plugin-load=group_replication.so",
            "thread_handling=no-threads",
            "query_cache_size=0",
        ] {
            for group in ["", "[mysqld]", "[server]", "[mysqld-9.7]", "[mariadb]"] {
                let text = format!("{group}\nback_log=9\n{line}\n");
                let file = screen(&text);
                assert_eq!(file.accepted, [("back_log", "9".to_owned())], "{text}");
                let numbers: Vec<_> = file.refused.iter().map(|it| it.number).collect();
                assert_eq!(numbers, [3], "{text}");
            }
        }
    }

    #[test]
    fn enforced_values_and_the_groups_of_tools_are_skipped() {
        let file = screen("[mysqldump]\nquick\nport=1\n[mysqld]\nbinlog_format=ROW\nback_log=9");
        assert_eq!(file.accepted, [("back_log", "9".to_owned())]);
        assert_eq!(file.refused, []);
    }
}
