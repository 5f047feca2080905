//! Validates and repairs the application Secret. Users may edit it and agents create a MySQL
//! account and database from it. Error messages must not include the password.

use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;

use manifests::{AppCredentials, ValidatedCluster};

use super::error::ReconcileError;
use super::mend::Data;
use super::secrets::text;

/// MySQL's own limits, in characters (Reference Manual, "Identifier Length
/// Limits" and "Account User Names").
const USER_MAX: usize = 32;
const DATABASE_MAX: usize = 64;
/// A generous limit that keeps account management statements bounded.
const PASSWORD_MAX: usize = 256;
const SYSTEM: [&str; 4] = ["mysql", "sys", "information_schema", "performance_schema"];
/// Accounts reserved by MySQL and Katazuke (docs/clustering.md, section 14).
const ACCOUNTS: [&str; 3] = ["root", "katazuke_agent", "katazuke_admin"];
const PREFIXES: [&str; 2] = ["mysql.", "kz_"];

/// Returns the user, password and database, or `None` if one is missing.
pub(super) fn credentials(secret: &Secret) -> Option<AppCredentials> {
    Some(AppCredentials {
        user: text(secret, "user")?,
        password: text(secret, "password")?,
        database: text(secret, "database")?,
    })
}

/// Returns the missing keys that can be recovered from `before`, the other keys or the cluster, and
/// a replacement for an outdated URI. The password is not recovered from the URI, which may be
/// stale.
pub(super) fn missing(
    cluster: &ValidatedCluster,
    stored: &Secret,
    before: Option<&AppCredentials>,
) -> Data {
    let of_uri = text(stored, "uri").and_then(|uri| names_in(&uri));
    let (user, database) = of_uri.unzip();
    let part = |key| part(stored, key);
    let known = AppCredentials {
        user: part("user")
            .or_else(|| before.map(|before| before.user.clone()))
            .or(user)
            .unwrap_or_default(),
        password: part("password")
            .or_else(|| before.map(|before| before.password.clone()))
            .unwrap_or_default(),
        database: part("database")
            .or_else(|| before.map(|before| before.database.clone()))
            .or(database)
            .unwrap_or_default(),
    };
    let is_whole = [&known.user, &known.password, &known.database]
        .iter()
        .all(|part| !part.is_empty());
    let whole = manifests::app_secret(cluster, &known, "").data;
    let mut missing = whole.unwrap_or_default();
    // Skip empty values, including `ca.crt`, which is set elsewhere, and an incomplete URI.
    missing.retain(|key, value| match text(stored, key) {
        Some(uri) if key == "uri" => is_whole && is_older(&uri, &String::from_utf8_lossy(&value.0)),
        Some(_) => false,
        None => !value.0.is_empty() && (key != "uri" || is_whole),
    });
    missing
}

/// Returns a value without the trailing newlines that editors add.
fn part(secret: &Secret, key: &str) -> Option<String> {
    text(secret, key).map(|text| text.trim_end_matches('\n').to_owned())
}

/// Splits `mysql://user:password@host:port/database` into account, address and database.
fn parts(uri: &str) -> Option<(&str, &str, &str)> {
    let (account, rest) = uri.strip_prefix("mysql://")?.split_once('@')?;
    let (place, database) = rest.split_once('/')?;
    Some((account, place, database))
}

/// Whether the operator generated the stored URI for different credentials. A URI with another
/// address or with parameters is user-defined and is kept.
fn is_older(there: &str, made: &str) -> bool {
    let leads_to = |place| {
        parts(there).is_some_and(|(_, to, database)| to == place && !database.contains('?'))
    };
    there != made && parts(made).is_some_and(|(_, place, _)| leads_to(place))
}

/// User and database of a URI.
fn names_in(uri: &str) -> Option<(String, String)> {
    let (account, _place, database) = parts(uri)?;
    let (user, _password) = account.split_once(':')?;
    let (user, database) = (unescaped(user)?, unescaped(database)?);
    (!user.is_empty() && !database.is_empty()).then_some((user, database))
}

/// Decodes percent escapes, such as `%40` to `@`.
fn unescaped(text: &str) -> Option<String> {
    let mut parts = text.split('%');
    let mut bytes = parts.next()?.as_bytes().to_vec();
    for part in parts {
        let (code, rest) = part.split_at_checked(2)?;
        bytes.push(u8::from_str_radix(code, 16).ok()?);
        bytes.extend_from_slice(rest.as_bytes());
    }
    String::from_utf8(bytes).ok()
}

/// Checks that a MySQL account and database can be created from the Secret.
pub(super) fn check(secret: &Secret) -> Result<(), ReconcileError> {
    let mut keys = vec!["user", "password", "database"];
    keys.retain(|key| text(secret, key).is_none());
    if !keys.is_empty() {
        return Err(ReconcileError::Lacks {
            secret: secret.name_any(),
            namespace: secret.namespace().unwrap_or_default(),
            keys,
        });
    }
    let wrong = |key, why| ReconcileError::Unusable {
        secret: secret.name_any(),
        key,
        why,
    };
    let value = |key: &'static str, max: usize| {
        let value = part(secret, key).unwrap_or_default();
        if value.is_empty() {
            return Err(wrong(key, "is empty".to_owned()));
        }
        if value.chars().any(char::is_control) {
            return Err(wrong(key, "contains a control character".to_owned()));
        }
        if value.chars().count() > max {
            return Err(wrong(key, format!("has more than {max} characters")));
        }
        Ok(value)
    };
    let user = value("user", USER_MAX)?;
    if ACCOUNTS.contains(&user.as_str()) || PREFIXES.iter().any(|own| user.starts_with(own)) {
        return Err(wrong("user", format!("is {user}, a reserved account name")));
    }
    value("password", PASSWORD_MAX)?;
    let database = value("database", DATABASE_MAX)?;
    if SYSTEM.contains(&database.to_lowercase().as_str()) {
        return Err(wrong(
            "database",
            format!("is {database}, a MySQL system database"),
        ));
    }
    if database.ends_with(' ') || database.contains(['/', '\\', '.']) {
        return Err(wrong(
            "database",
            "contains /, \\ or ., or ends in a space".to_owned(),
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use k8s_openapi::ByteString;

    fn secret(user: &str, password: &str, database: &str) -> Secret {
        let mut secret = Secret::default();
        secret.metadata.name = Some("shop-app".to_owned());
        let values = [
            ("user", user),
            ("password", password),
            ("database", database),
        ];
        secret.data = Some(
            values
                .into_iter()
                .map(|(key, value)| (key.to_owned(), ByteString(value.as_bytes().to_vec())))
                .collect(),
        );
        secret
    }

    #[test]
    fn what_a_user_may_choose_is_taken() {
        for (user, password, database) in [
            ("app", "p", "app"),
            ("app\n", "it's \\ \"quoted\" ü", "shop-1\n"),
            ("größe", "p", "a`b"),
        ] {
            check(&secret(user, password, database)).unwrap();
        }
    }

    #[test]
    fn a_uri_tells_the_names_as_they_were_written() {
        let names = names_in("mysql://a%40b:p%3A@shop-primary.db.svc:3306/gr%C3%B6%C3%9Fe");
        assert_eq!(names, Some(("a@b".to_owned(), "größe".to_owned())));
        assert_eq!(names_in("mysql://u:p@host:3306/%4"), None);
    }

    #[test]
    fn a_uri_of_ours_follows_the_account_and_one_of_somebody_is_left() {
        let made = "mysql://app:new@shop-primary.db.svc:3306/app";
        for (there, older) in [
            ("mysql://app:old@shop-primary.db.svc:3306/app", true),
            (made, false),
            ("mysql://app:old@proxy.db.svc:6033/app", false),
            (
                "mysql://app:old@shop-primary.db.svc:3306/app?tls=true",
                false,
            ),
            ("jdbc:mysql://shop-primary.db.svc:3306/app", false),
        ] {
            assert_eq!(is_older(there, made), older, "{there}");
        }
    }

    #[test]
    fn what_cannot_be_made_is_named_by_its_key() {
        let long = "x".repeat(65);
        for (secret, said) in [
            (secret("", "p", "d"), "shop-app is missing keys (user)"),
            (secret("\n", "p", "d"), "user is empty"),
            (secret(&long, "p", "d"), "user has more than 32 characters"),
            (
                secret("root", "p", "d"),
                "user is root, a reserved account name",
            ),
            (
                secret("kz_shop-1", "p", "d"),
                "user is kz_shop-1, a reserved account name",
            ),
            (
                secret("u", "a\u{0}b", "d"),
                "password contains a control character",
            ),
            (
                secret("u", "p", &long),
                "database has more than 64 characters",
            ),
            (
                secret("u", "p", "MySQL"),
                "database is MySQL, a MySQL system database",
            ),
            (
                secret("u", "p", "a/b"),
                "database contains /, \\ or ., or ends in a space",
            ),
            (
                Secret::default(),
                "is missing keys (user, password, database)",
            ),
        ] {
            let error = check(&secret).unwrap_err().to_string();
            assert!(error.contains(said), "{error}");
        }
        let error = check(&secret("u", "top\nsecret", "d"))
            .unwrap_err()
            .to_string();
        assert_eq!(
            error,
            "Secret shop-app is invalid: password contains a control character. The \
             application's MySQL account is created from this Secret; correct the value"
        );
    }
}
