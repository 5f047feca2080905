//! `rolled-back show`: prints an archive, decoded or raw.

use tokio::io::AsyncWrite;

use super::{choose, done, mysqld, program};
use crate::cli::Which;
use crate::command::Asked;
use crate::exit::Exit;
use crate::problem::Problem;
use crate::world::{Input, World};

#[derive(Debug, Clone, Copy)]
pub(super) enum As<'a> {
    /// Decoded by mysqlbinlog in the Pod.
    Text,
    /// The raw bytes of the named file, or of the archive's only file.
    Raw(Option<&'a str>),
}

pub(super) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    which: &Which,
    how: As<'_>,
) -> Result<Exit, Problem> {
    let resource = world.cluster(asked.named(&which.cluster)).await?;
    let chosen = choose(asked, &resource, which)?;
    let command = match how {
        As::Text => program(&["show", &chosen.id]),
        As::Raw(None) => program(&["raw", &chosen.id]),
        As::Raw(Some(file)) => program(&["raw", &chosen.id, file]),
    };
    let ended = world
        .exec(
            mysqld(asked, &chosen.instance),
            &command,
            Input::Nothing,
            out,
        )
        .await?;
    match done(&chosen.instance, &ended) {
        Ok(()) => Ok(Exit::Done),
        Err(problem) if problem.exit() == Exit::NoMysqlbinlog => Err(Problem::new(
            Exit::NoMysqlbinlog,
            format!(
                "{problem}; to decode locally, run: kubectl katazuke rolled-back show {} {} {} \
                 --namespace {} --raw | mysqlbinlog --base64-output=decode-rows -vv -",
                which.cluster, chosen.instance, chosen.id, asked.namespace
            ),
        )),
        Err(problem) => Err(problem),
    }
}
