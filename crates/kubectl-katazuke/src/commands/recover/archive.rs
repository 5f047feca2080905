//! Reads the changes after the damage, with `katazuke backup later-changes` in the archiver's Pod.

use std::io;

use kube::ResourceExt;
use recovery::{Archive, Logged, Request};
use tokio::io::{AsyncBufReadExt, BufReader};

use super::primary::PrimaryPod;
use crate::shared::archiver::Archiver;
use crate::shared::backend::Backend;

const PIPE_BYTES: usize = 64 << 10;

impl<B: Backend> Archive for PrimaryPod<'_, B> {
    async fn read(
        &self,
        request: &Request,
        mut each: impl AsyncFnMut(Logged) -> io::Result<()>,
    ) -> io::Result<()> {
        let uid = self.cluster.uid().unwrap_or_default();
        let archiver = Archiver::of(self.backend, &self.invocation.namespace, &uid).await;
        let archiver = archiver.map_err(io::Error::other)?;
        let archiver =
            archiver.ok_or_else(|| io::Error::other("the archiver has no running Pod"))?;
        let input = serde_json::to_string(request)? + "\n";
        let (mut writer, reader) = tokio::io::duplex(PIPE_BYTES);
        // Owns the writer, so that the reader ends with it.
        let exec = async move {
            let arguments = [format!("--cluster={}", archiver.cluster)];
            match archiver
                .exec(
                    self.backend,
                    "later-changes",
                    &arguments,
                    &input,
                    &mut writer,
                )
                .await
            {
                Ok(ended) if ended.code == 0 => Ok(()),
                Ok(ended) => Err(io::Error::other(format!(
                    "the command in Pod {} ended with code {}. {}",
                    archiver.pod,
                    ended.code,
                    ended.stderr.trim_end_matches('.')
                ))),
                Err(error) => Err(io::Error::other(error)),
            }
        };
        let read = async {
            let mut lines = BufReader::new(reader).lines();
            while let Some(line) = lines.next_line().await? {
                each(serde_json::from_str(&line)?).await?;
            }
            Ok(())
        };
        tokio::try_join!(Box::pin(exec), Box::pin(read)).map(drop)
    }
}
