//! Removes possible secrets from a support bundle, first by structure (environment values,
//! third-party annotations and container arguments) and then by text patterns. It errs on the side
//! of removing too much.

use serde_json::{Map, Value};

/// The placeholder for a redacted value.
pub(crate) const LEFT_OUT: &str = "(redacted)";

/// Substrings that mark an object key, or a word before `=` or `:`, as sensitive.
const SECRET_WORDS: [&str; 9] = [
    "password",
    "passwd",
    "passphrase",
    "pwd",
    "secret",
    "token",
    "credential",
    "apikey",
    "authorization",
];
/// The rest of the line after one of these phrases is redacted.
const STATEMENTS: [&str; 5] = [
    "identified",
    "set password",
    "temporary password",
    "private key",
    "bearer ",
];
/// Containers whose arguments Katazuke generates.
const OURS: [&str; 3] = ["mysqld", "agent", "operator"];

/// Redacts a Kubernetes object recursively.
pub(crate) fn object(value: Value) -> Value {
    match value {
        Value::Object(fields) => Value::Object(fields_of(fields)),
        Value::Array(items) => Value::Array(items.into_iter().map(object).collect()),
        Value::String(said) => Value::String(text(&said)),
        plain @ (Value::Null | Value::Bool(_) | Value::Number(_)) => plain,
    }
}

fn fields_of(fields: Map<String, Value>) -> Map<String, Value> {
    let is_secret = fields.get("kind").and_then(Value::as_str) == Some("Secret");
    let is_others_container = fields.contains_key("image")
        && fields
            .get("name")
            .and_then(Value::as_str)
            .is_some_and(|name| !OURS.contains(&name));
    let kept = fields.into_iter().filter(|(key, _)| key != "managedFields");
    kept.map(|(key, value)| {
        let value = match (key.as_str(), value) {
            ("annotations", Value::Object(map)) => Value::Object(annotations(map)),
            ("env", Value::Array(items)) => Value::Array(items.into_iter().map(variable).collect()),
            ("data" | "stringData", value) if is_secret => left_out(value),
            ("args" | "command", value) if is_others_container => left_out(value),
            (key, Value::String(_)) if names_a_secret(key) => LEFT_OUT.into(),
            (_, value) => object(value),
        };
        (key, value)
    })
    .collect()
}

/// Redacts all values, preserving object keys and array lengths.
fn left_out(value: Value) -> Value {
    match value {
        Value::Object(fields) => {
            let keys = fields.into_iter().map(|(key, _)| (key, LEFT_OUT.into()));
            Value::Object(keys.collect())
        }
        Value::Array(items) => items.iter().map(|_| LEFT_OUT).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => LEFT_OUT.into(),
    }
}

/// Keeps Kubernetes and Katazuke annotations. Others may contain anything, and `kubectl apply`
/// stores a whole object in its annotation.
fn annotations(map: Map<String, Value>) -> Map<String, Value> {
    let is_known = |key: &str| {
        let domain = key.split_once('/').map_or("", |(domain, _)| domain);
        let kubernetes = domain == "kubernetes.io" || domain.ends_with(".kubernetes.io");
        domain == api::GROUP || (kubernetes && domain != "kubectl.kubernetes.io")
    };
    map.into_iter()
        .map(|(key, value)| match is_known(&key) {
            true => (key, object(value)),
            false => (key, LEFT_OUT.into()),
        })
        .collect()
}

/// Redacts `value` and keeps `valueFrom`, which is only a reference.
fn variable(item: Value) -> Value {
    let mut item = object(item);
    if let Some(value) = item.get_mut("value") {
        *value = LEFT_OUT.into();
    }
    item
}

/// Keys such as `secretName` are references and not sensitive.
fn names_a_secret(key: &str) -> bool {
    let key = key.to_ascii_lowercase().replace(['-', '_'], "");
    !key.ends_with("name") && SECRET_WORDS.iter().any(|word| key.contains(word))
}

/// Redacts a log. JSON lines are redacted per field, so they remain valid JSON.
pub(crate) fn log(text: &str) -> String {
    let lines = text.lines().map(|line| {
        let (time, rest) = match line.split_once(' ') {
            Some((time, rest)) if rest.starts_with('{') => (time, rest),
            Some(_) | None => return self::text(line) + "\n",
        };
        match serde_json::from_str::<Value>(rest) {
            Ok(fields) => format!("{time} {}\n", object(fields)),
            Err(_) => self::text(line) + "\n",
        }
    });
    lines.collect()
}

/// Redacts free text line by line, including multi-line PEM private keys.
pub(crate) fn text(text: &str) -> String {
    let mut written = String::new();
    let mut inside_a_key = false;
    for line in text.split_inclusive('\n') {
        let ends = line.contains("-----END");
        if inside_a_key {
            inside_a_key = !ends;
            continue;
        }
        inside_a_key = line.contains("PRIVATE KEY-----") && !ends;
        let (line, end) = match line.strip_suffix('\n') {
            Some(line) => (line, "\n"),
            None => (line, ""),
        };
        written.push_str(&values(&logins(&tokens(&statements(line)))));
        written.push_str(end);
    }
    written
}

/// Redacts statements such as `CREATE USER u IDENTIFIED BY …`.
fn statements(line: &str) -> String {
    let lower = line.to_ascii_lowercase();
    let found = STATEMENTS.iter().filter_map(|word| {
        let at = lower.find(word)?;
        Some(at + word.trim_end().len())
    });
    match found.min() {
        Some(end) if end < line.len() => format!("{} {LEFT_OUT}", &line[..end]),
        Some(_) | None => line.to_owned(),
    }
}

/// Redacts JSON Web Tokens, which start with `eyJ`.
fn tokens(line: &str) -> String {
    let Some(at) = line.find("eyJ") else {
        return line.to_owned();
    };
    let rest = &line[at..];
    let is_part = |c: char| c.is_ascii_alphanumeric() || "-_.=".contains(c);
    let end = rest.find(|c| !is_part(c)).unwrap_or(rest.len());
    match end > 40 {
        true => format!("{}{LEFT_OUT}{}", &line[..at], tokens(&rest[end..])),
        false => format!("{}{}", &line[..at + 3], tokens(&rest[3..])),
    }
}

/// Redacts the password in `mysql://user:password@host`, which may itself contain `@`.
fn logins(line: &str) -> String {
    let Some((before, after)) = line.split_once("://") else {
        return line.to_owned();
    };
    let end = after.find(|c: char| c.is_whitespace() || "\"'<>`".contains(c));
    let (address, rest) = after.split_at(end.unwrap_or(after.len()));
    let address = match address.rsplit_once('@') {
        Some((login, host)) => {
            let user = login.split(':').next().unwrap_or_default();
            format!("{user}:{LEFT_OUT}@{host}")
        }
        None => address.to_owned(),
    };
    format!("{before}://{address}{}", logins(rest))
}

/// Redacts assignments such as `password=…`, `"token": "…"` and `SOURCE_PASSWORD='…'`.
fn values(line: &str) -> String {
    let lower = line.to_ascii_lowercase();
    let first = SECRET_WORDS
        .iter()
        .filter_map(|word| Some((lower.find(word)?, word.len())))
        .min();
    let Some((at, length)) = first else {
        return line.to_owned();
    };
    let key = &line[at + length..];
    let is_key = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
    let after = key.trim_start_matches(is_key);
    let sign = after.trim_start_matches(['"', '\'', '\\', ' ']);
    let Some(value) = sign.strip_prefix(['=', ':']) else {
        let seen = line.len() - after.len();
        return format!("{}{}", &line[..seen], values(after));
    };
    let value = value.trim_start();
    let until = match value.chars().next() {
        Some(quote @ ('"' | '\'')) => value[1..].find(quote).map(|end| end + 2),
        _ => value.find(|c: char| c.is_whitespace() || ",;)}".contains(c)),
    };
    let seen = line.len() - value.len();
    let rest = &value[until.unwrap_or(value.len())..];
    format!("{}{LEFT_OUT}{}", &line[..seen], values(rest))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn what_looks_like_a_secret_is_left_out_of_a_text() {
        for said in [
            "CREATE USER 'a' IDENTIFIED WITH x BY 'PLANTED'",
            "alter user a identified by \"PLANTED\"",
            "SET PASSWORD FOR a = 'PLANTED'",
            "A temporary password is generated for root@localhost: PLANTED",
            "SOURCE_PASSWORD='PLANTED', SOURCE_PORT=3306",
            "{\"db-password\": \"PLANTED\"}",
            "mysql://shop:PLANTED@host:3306/shop",
            "amqps://a:PL@NTEDPLANTED@host/",
            "Authorization: Bearer PLANTED",
            "api_token=PLANTED and token: PLANTED",
            "password = PLANTED # as it was",
            "-----BEGIN PRIVATE KEY-----\nPLANTED\nPLANTED\n-----END PRIVATE KEY-----\nrest",
            "password='a b PLANTED' PASSWD=PLANTED",
        ] {
            let left = text(said);
            assert!(!left.contains("PLANTED"), "{said}: {left}");
            assert!(left.contains(LEFT_OUT), "{said}: {left}");
        }
        let token = format!("sent eyJ{} to", "PLANTED".repeat(10));
        assert_eq!(text(&token), "sent (redacted) to");
    }

    #[test]
    fn what_is_none_stays() {
        for said in [
            "InnoDB: a commit waits for 1 of shop-0, shop-2",
            "max_connections = 500\nreplica_net_timeout = 10\n",
            "reading Secret shop-app in db",
            "see https://kubernetes.io/docs and eyJ",
            "the password",
        ] {
            assert_eq!(text(said), said);
        }
    }

    #[test]
    fn what_may_hold_a_secret_is_left_out_of_an_object() {
        let given = json!({
            "kind": "Pod",
            "metadata": {"managedFields": [1], "annotations": {
                "kubectl.kubernetes.io/last-applied-configuration": "PLANTED",
                "vault.example/x": "PLANTED",
                "mysql.katazuke.dev/template": "1"}},
            "spec": {
                "containers": [
                    {"name": "mysqld", "image": "i", "args": ["run"], "env": [{"name": "A", "value": "PLANTED"}, {"name": "B", "valueFrom": {"secretKeyRef": {"name": "s", "key": "k"}}}]},
                    {"name": "sidecar", "image": "i", "args": ["PLANTED"], "command": ["PLANTED"]}],
                "volumes": [{"secret": {"secretName": "shop-app"}}],
                "config": {"my_password": "PLANTED", "init_connect": "SET PASSWORD = 'PLANTED'"}}});
        let left = object(given);
        let wanted = json!({
            "kind": "Pod",
            "metadata": {"annotations": {
                "kubectl.kubernetes.io/last-applied-configuration": LEFT_OUT,
                "vault.example/x": LEFT_OUT,
                "mysql.katazuke.dev/template": "1"}},
            "spec": {
                "containers": [
                    {"name": "mysqld", "image": "i", "args": ["run"], "env": [{"name": "A", "value": LEFT_OUT}, {"name": "B", "valueFrom": {"secretKeyRef": {"name": "s", "key": "k"}}}]},
                    {"name": "sidecar", "image": "i", "args": [LEFT_OUT], "command": [LEFT_OUT]}],
                "volumes": [{"secret": {"secretName": "shop-app"}}],
                "config": {"my_password": LEFT_OUT, "init_connect": "SET PASSWORD (redacted)"}}});
        assert_eq!(left, wanted);
        let secret =
            json!({"kind": "Secret", "data": {"a": "PLANTED"}, "stringData": {"b": "PLANTED"}});
        let left = object(secret);
        assert_eq!(
            left,
            json!({"kind": "Secret", "data": {"a": LEFT_OUT}, "stringData": {"b": LEFT_OUT}})
        );
    }

    #[test]
    fn a_line_of_json_stays_one() {
        let line = "2026-11-30T21:04:07Z {\"message\":\"IDENTIFIED BY 'PLANTED'\",\"n\":1}\n";
        let left = "2026-11-30T21:04:07Z {\"message\":\"IDENTIFIED (redacted)\",\"n\":1}\n";
        assert_eq!(log(line), left);
    }
}
