//! `mysql`: runs the MySQL client in an instance's Pod through the agent binary.
//!
//! Statements are sent on standard input, because exec arguments appear in the API server's audit
//! log. The password never leaves the Pod.

mod rows;

use api::{MySQLCluster, Role};
use tokio::io::AsyncWrite;
use wire::layout;

use crate::Problem;
use crate::cli::Client;
use crate::command::{Asked, say_json};
use crate::exit::Exit;
use crate::instance::instance_of;
use crate::tail::mysqld;
use crate::world::{Ended, Input, World};

/// Client options that supply a password, which would appear in the audit log.
const REFUSED: [&str; 3] = ["-p", "--pass", "--login-path"];

pub(crate) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    asks: &Client,
) -> Result<Exit, Problem> {
    let Client {
        cluster,
        execute,
        arguments,
        ..
    } = asks;
    if let Some(argument) = arguments.iter().find(|argument| is_refused(argument)) {
        let name = argument.split('=').next().unwrap_or_default();
        return Err(Problem::refused(format!(
            "{name} is not allowed because client arguments appear in the API server's audit \
             log; the password is supplied automatically in the Pod"
        )));
    }
    let interactive = execute.is_none() && world.has_terminal();
    if interactive && asked.is_json() {
        return Err(Problem::refused(
            "--output json requires --execute or statements on standard input",
        ));
    }
    let resource = world.cluster(asked.named(cluster)).await?;
    let instance = choose(&resource, asks)?;
    let form = match (asked.is_json(), interactive, world.has_terminal()) {
        (true, _, _) => Some("--xml"),
        (false, false, true) => Some("--table"),
        (false, _, _) => None,
    };
    let mut command = vec![layout::AGENT_BIN, "agent", "mysql"];
    command.extend(asks.admin.then_some("--admin"));
    command.push("--");
    command.extend(form);
    command.extend(arguments.iter().map(String::as_str));
    let container = mysqld(asked, &instance);
    if interactive {
        eprintln!(
            "Connecting to {instance} of cluster {cluster} in namespace {}",
            asked.namespace
        );
        let ended = world.exec_on_terminal(container, &command).await?;
        return ended_as(&instance, ended);
    }
    let input = match execute {
        Some(statement) => Input::Bytes(statement.as_bytes()),
        None => Input::Ours,
    };
    if !asked.is_json() {
        let ended = world.exec(container, &command, input, out).await?;
        return ended_as(&instance, ended);
    }
    let mut answer = Vec::new();
    let ended = world.exec(container, &command, input, &mut answer).await?;
    let exit = ended_as(&instance, ended)?;
    let results = rows::read(&String::from_utf8_lossy(&answer)).ok_or_else(|| {
        Problem::failed(format!("failed to parse the result set from {instance}"))
    })?;
    say_json(out, &results).await?;
    Ok(exit)
}

fn is_refused(argument: &str) -> bool {
    REFUSED.iter().any(|refused| argument.starts_with(refused))
}

/// Selects the primary, unless `--instance` or `--replica` is given.
fn choose(resource: &MySQLCluster, asks: &Client) -> Result<String, Problem> {
    let Client {
        cluster,
        replica,
        instance,
        ..
    } = asks;
    if let Some(instance) = instance {
        instance_of(resource, instance)?;
        return Ok(instance.clone());
    }
    let status = resource.status.clone().unwrap_or_default();
    if *replica {
        let mut instances = status.instances.into_iter();
        let found = instances.find(|instance| instance.role == Some(Role::Replica));
        return found.map(|instance| instance.name).ok_or_else(|| {
            Problem::not_there(format!(
                "{cluster} has no replica that serves reads; select one with --instance"
            ))
        });
    }
    status.primary.ok_or_else(|| {
        let why = status.why.unwrap_or_default();
        Problem::not_there(format!(
            "{cluster} has no primary ({why}); select an instance with --instance"
        ))
    })
}

/// Passes on the client's exit code and standard error.
fn ended_as(instance: &str, Ended { code, stderr }: Ended) -> Result<Exit, Problem> {
    let said = match (code, stderr.contains("unrecognized subcommand")) {
        (2, true) => format!(
            "the agent on {instance} is too old for this command; it is upgraded the next time \
             the Pod restarts"
        ),
        (_, _) => stderr,
    };
    match code {
        0 => {
            if !said.is_empty() {
                eprintln!("{said}");
            }
            Ok(Exit::Done)
        }
        code => Err(Problem::new(Exit::Passed(code), said)),
    }
}

#[cfg(test)]
mod tests {
    use super::is_refused;

    #[test]
    fn a_password_is_not_handed_on() {
        for argument in [
            "-p",
            "-psecret",
            "--password=x",
            "--passw",
            "--login-path=a",
        ] {
            assert!(is_refused(argument), "{argument}");
        }
        for argument in ["--table", "-N", "--prompt=x", "--protocol=SOCKET"] {
            assert!(!is_refused(argument), "{argument}");
        }
    }
}
