//! `credential`: prints the connection details, including the password, from the application's
//! Secret. It reads no other Secret.

use std::collections::BTreeMap;

use serde::Serialize;
use tokio::io::AsyncWrite;

use crate::Problem;
use crate::cli::Form;
use crate::command::{Asked, say, say_json};
use crate::exit::Exit;
use crate::text::table;
use crate::world::{Named, World};

/// The contents of the application's Secret.
#[derive(Debug, Serialize)]
struct Credential {
    user: String,
    password: String,
    host: String,
    port: String,
    database: String,
    uri: String,
    /// The CA certificates for verifying the server.
    ca: String,
}

pub(crate) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    (cluster, form): (&str, Option<Form>),
) -> Result<Exit, Problem> {
    let of = asked.named(cluster);
    world.cluster(of).await?;
    // Must match the name that the operator uses (docs/deletion.md).
    let name = format!("{cluster}-app");
    let named = Named { name: &name, ..of };
    let credential = read(&name, world.secret(named).await?)?;
    match (form, asked.is_json()) {
        (Some(_), true) => Err(Problem::refused(
            "--format cannot be combined with --output json",
        )),
        (None, true) => say_json(out, &credential).await,
        (None, false) => say(out, &text(&credential)).await,
        (Some(Form::Env), false) => say(out, &env(&credential)).await,
        (Some(Form::Uri), false) => say(out, &format!("{}\n", credential.uri)).await,
        (Some(Form::MyCnf), false) => say(out, &my_cnf(&credential)).await,
        (Some(Form::Ca), false) => say(out, &credential.ca).await,
    }?;
    Ok(Exit::Done)
}

fn read(name: &str, mut data: BTreeMap<String, String>) -> Result<Credential, Problem> {
    let mut take = |key: &str| {
        let value = data.remove(key).filter(|value| !value.is_empty());
        value.ok_or_else(|| {
            Problem::not_there(format!(
                "Secret {name} has no {key}. A running operator restores the keys that it can \
                 and lists the others in status.why. If you delete the Secret, the operator \
                 recreates it with a new password."
            ))
        })
    };
    Ok(Credential {
        user: take("user")?,
        password: take("password")?,
        host: take("host")?,
        port: take("port")?,
        database: take("database")?,
        uri: take("uri")?,
        ca: take(wire::layout::TLS_CA)?,
    })
}

fn text(credential: &Credential) -> String {
    let rows = [
        ("user", &credential.user),
        ("password", &credential.password),
        ("host", &credential.host),
        ("port", &credential.port),
        ("database", &credential.database),
    ];
    table(&rows.map(|(key, value)| vec![key.to_owned(), value.clone()]))
}

/// Formats variable assignments for a shell's `source` command.
fn env(credential: &Credential) -> String {
    let quoted = |value: &str| format!("'{}'", value.replace('\'', r"'\''"));
    let lines = [
        ("MYSQL_USER", &credential.user),
        ("MYSQL_PASSWORD", &credential.password),
        ("MYSQL_HOST", &credential.host),
        ("MYSQL_PORT", &credential.port),
        ("MYSQL_DATABASE", &credential.database),
    ];
    let lines = lines.map(|(key, value)| format!("{key}={}\n", quoted(value)));
    lines.concat()
}

/// Formats a MySQL option file. Inside quotes, `#` does not start a comment and a backslash is the
/// escape character.
fn my_cnf(credential: &Credential) -> String {
    let quoted = |value: &str| format!("\"{}\"", value.replace('\\', r"\\").replace('"', "\\\""));
    format!(
        "[client]\nuser={}\npassword={}\nhost={}\nport={}\nssl-mode=REQUIRED\n[mysql]\ndatabase={}\n",
        quoted(&credential.user),
        quoted(&credential.password),
        credential.host,
        credential.port,
        quoted(&credential.database)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_keeps_its_quotes() {
        let keys = [
            "user", "password", "host", "port", "database", "uri", "ca.crt",
        ];
        let data = keys.map(|key| (key.to_owned(), format!("{key}'\"\\#")));
        let credential = read("shop-app", data.into()).unwrap();
        assert!(env(&credential).contains("MYSQL_PASSWORD='password'\\''\"\\#'\n"));
        assert!(my_cnf(&credential).contains("password=\"password'\\\"\\\\#\"\n"));
    }

    #[test]
    fn a_secret_that_lacks_something_is_told() {
        let problem = read("shop-app", BTreeMap::new()).unwrap_err();
        assert!(problem.to_string().contains("Secret shop-app has no user"));
    }
}
