//! Rejects reserved names and values that MySQL would store differently. The CRDs have the same
//! rules, but a stored resource may predate them.

use syntax::system_databases::SYSTEM_DATABASES;
use wire::sql_object::{PASSWORD_BYTES_MAX, Sensitive};

use super::Rejection;

const USER_LENGTH_MAX: usize = 32;
pub(super) const IDENTIFIER_LENGTH_MAX: usize = 64;
const RESERVED_USER_PREFIXES: [&str; 3] = ["mysql.", "katazuke_", "kz_"];

/// MySQL stores names as utf8mb3 and removes spaces at their ends.
fn name(kind: &str, name: &str, length_max: usize) -> Result<(), Rejection> {
    let is_valid = (1..=length_max).contains(&name.chars().count())
        && name.trim_matches(' ') == name
        && name.chars().all(|c| !c.is_control() && c <= '\u{ffff}');
    if is_valid {
        Ok(())
    } else {
        Err(Rejection::Forbidden(format!(
            "{name:?} is not a valid {kind} name"
        )))
    }
}

pub(super) fn user(user: &str) -> Result<(), Rejection> {
    if user == "root" || RESERVED_USER_PREFIXES.iter().any(|it| user.starts_with(it)) {
        return Err(Rejection::Forbidden(format!(
            "the name {user} is reserved for a system account"
        )));
    }
    name("user", user, USER_LENGTH_MAX)
}

pub(super) fn database(database: &str) -> Result<(), Rejection> {
    if SYSTEM_DATABASES.contains(&database.to_lowercase().as_str()) {
        return Err(Rejection::Forbidden(format!(
            "{database} is a MySQL system database"
        )));
    }
    name("database", database, IDENTIFIER_LENGTH_MAX)
}

/// Returns the prefix of a pattern such as `test_%` or `test\_%`.
pub(super) fn pattern(pattern: &str) -> Result<String, Rejection> {
    name("database", pattern, IDENTIFIER_LENGTH_MAX)?;
    let prefix = pattern.strip_suffix('%').map(|it| it.replace("\\_", "_"));
    let Some(prefix) = prefix.filter(|it| !it.contains(['%', '\\'])) else {
        return Err(Rejection::Forbidden(format!(
            "the pattern {pattern} is not a prefix followed by one %"
        )));
    };
    let lower_case = prefix.to_lowercase();
    let mut databases = SYSTEM_DATABASES.into_iter();
    match databases.find(|it| it.starts_with(&lower_case)) {
        Some(system) => Err(Rejection::Forbidden(format!(
            "the pattern {pattern} matches the system database {system}"
        ))),
        None => Ok(prefix),
    }
}

pub(super) fn table(table: &str) -> Result<(), Rejection> {
    name("table", table, IDENTIFIER_LENGTH_MAX)
}

pub(super) fn password(password: &Sensitive) -> Result<(), Rejection> {
    let Sensitive(password) = password;
    if (1..=PASSWORD_BYTES_MAX).contains(&password.len()) && !password.contains(char::is_control) {
        Ok(())
    } else {
        Err(Rejection::Forbidden(format!(
            "the password must have 1 to {PASSWORD_BYTES_MAX} bytes and no control characters"
        )))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_only_ordinary_names_that_mysql_stores_unchanged() {
        for valid in ["o'neil\\", "größe_%", "Root", "a b", "`"] {
            assert_eq!((user(valid), database(valid)), (Ok(()), Ok(())), "{valid}");
        }
        for invalid in ["", " a", "root ", "a\n", "😀", &"x".repeat(65)] {
            assert!(
                user(invalid).is_err() && table(invalid).is_err(),
                "{invalid}"
            );
        }
        for reserved in ["root", "mysql.sys", "katazuke_admin", "kz_shop-1"] {
            assert!(user(reserved).is_err(), "{reserved}");
        }
        assert!(database("MySQL").is_err());
    }
}
