//! Parses the result of `SHOW GRANTS`. mysqld quotes every name that could be taken for a keyword.

use crate::sql::{tokens, unquote_name};

#[derive(Debug, PartialEq, Eq)]
pub enum Line {
    Grant {
        /// A privilege on columns appears once for each, as in ``SELECT (`a`)``.
        privileges: Vec<String>,
        /// What follows `ON`, such as `*.*` or ``FUNCTION `a`.`b` ``.
        object: String,
        has_grant_option: bool,
    },
    PartialRevoke {
        privileges: Vec<String>,
        /// Without quotes.
        database: String,
    },
    Roles,
}

impl Line {
    pub fn parse(line: &str) -> Option<Self> {
        // Double quotes appear only around names.
        let tokens: Vec<&str> = tokens(line, "ANSI_QUOTES").collect();
        match tokens.as_slice() {
            ["GRANT", grant @ ..] => {
                let (granted, grantee) = split_at_token(grant, "TO")?;
                let Some((list, object)) = split_at_token(granted, "ON") else {
                    return Some(Self::Roles);
                };
                Some(Self::Grant {
                    privileges: parse_list(list),
                    object: match object {
                        [kind @ ("FUNCTION" | "PROCEDURE" | "LIBRARY"), name @ ..] => {
                            format!("{kind} {}", name.concat())
                        }
                        name => name.concat(),
                    },
                    has_grant_option: grantee.ends_with(&["GRANT", "OPTION"]),
                })
            }
            ["REVOKE", revoke @ ..] => {
                let (list, object) = split_at_token(revoke, "ON")?;
                Some(Self::PartialRevoke {
                    privileges: parse_list(list),
                    database: unquote_name(object.first()?)?,
                })
            }
            _ => None,
        }
    }
}

/// Returns the privileges that a line grants on `*.*`.
pub fn global_privileges(line: &str) -> Vec<String> {
    match Line::parse(line) {
        Some(Line::Grant {
            privileges, object, ..
        }) if object == "*.*" => privileges,
        _ => Vec::new(),
    }
}

fn split_at_token<'a>(
    tokens: &'a [&'a str],
    separator: &str,
) -> Option<(&'a [&'a str], &'a [&'a str])> {
    let index = tokens.iter().position(|it| *it == separator)?;
    Some((&tokens[..index], &tokens[index + 1..]))
}

fn parse_list(list: &[&str]) -> Vec<String> {
    let mut privileges = Vec::new();
    let mut is_in_columns = false;
    let items = list.split(|token| {
        is_in_columns = *token == "(" || (is_in_columns && *token != ")");
        *token == "," && !is_in_columns
    });
    for item in items {
        if let [privilege, "(", columns @ .., ")"] = item {
            let columns = columns.iter().filter(|it| **it != ",");
            privileges.extend(columns.map(|column| format!("{privilege} ({column})")));
        } else {
            privileges.push(item.join(" "));
        }
    }
    privileges
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_name_cannot_pose_as_a_global_grant() {
        for line in [
            "GRANT SELECT ON `x, RELOAD ON *.* TO `.* TO `copy`@`%`",
            r#"GRANT SELECT ON "x, RELOAD ON *.* TO \".* TO "copy"@"%""#,
            "GRANT SELECT (`x, RELOAD ON *.* TO `) ON `a`.`b` TO `copy`@`%`",
            "GRANT `x, RELOAD ON *.* TO `@`%` TO `copy`@`%`",
            "GRANT SELECT ON `*`.* TO `copy`@`%`",
        ] {
            assert_eq!(global_privileges(line), [""; 0], "{line}");
        }
        let line = "GRANT SHOW VIEW, RELOAD,ROLE_ADMIN ON *.* TO `ON`@`%` WITH GRANT OPTION";
        assert_eq!(
            global_privileges(line),
            ["SHOW VIEW", "RELOAD", "ROLE_ADMIN"]
        );
    }

    #[test]
    fn reads_columns_routines_and_roles() {
        let grant = |privileges: &[&str], object: &str, has_grant_option| Line::Grant {
            privileges: privileges.iter().map(ToString::to_string).collect(),
            object: object.to_owned(),
            has_grant_option,
        };
        for (line, expected) in [
            (
                "GRANT SELECT (`a`, `b`), DROP ON `d`.`t` TO `u`@`%`",
                grant(&["SELECT (`a`)", "SELECT (`b`)", "DROP"], "`d`.`t`", false),
            ),
            (
                "GRANT EXECUTE ON FUNCTION `d`.`f` TO `u`@`%` WITH GRANT OPTION",
                grant(&["EXECUTE"], "FUNCTION `d`.`f`", true),
            ),
            ("GRANT `r`@`%`,`s`@`%` TO `u`@`%`", Line::Roles),
        ] {
            assert_eq!(Line::parse(line), Some(expected));
        }
    }

    #[test]
    fn reads_a_partial_revoke_in_any_quotes() {
        for (name, database) in [("`a``b`", "a`b"), ("\"shop\"", "shop"), ("shop", "shop")] {
            let line = format!("REVOKE SELECT, SHOW VIEW ON {name}.* FROM copy@`%`");
            let expected = Line::PartialRevoke {
                privileges: vec!["SELECT".to_owned(), "SHOW VIEW".to_owned()],
                database: database.to_owned(),
            };
            assert_eq!(Line::parse(&line), Some(expected));
        }
    }
}
