//! Reads and writes objects below a prefix of a store.

mod connect;
pub(crate) mod pieces;

use std::{error::Error, sync::Arc};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use object_store::{ObjectStore, ObjectStoreExt, PutMode, path::Path};

use crate::{BackupError, cli::StoreOptions};

const PROBE_KEY: &str = "probe";

/// A prefix in a store. Keys are relative to it.
#[derive(Debug, Clone)]
pub(crate) struct Store {
    client: Arc<dyn ObjectStore>,
    prefix: Path,
    url: String,
}

/// The outcome of a conditional create.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Creation {
    Created,
    AlreadyExists,
}

impl Store {
    /// Reads the credentials. Sends no request.
    pub(crate) fn open(options: &StoreOptions) -> Result<Self, BackupError> {
        crate::install_crypto_provider();
        let (client, prefix) = connect::connect(options, &|name| std::env::var(name).ok())?;
        let url = options.url.trim_end_matches('/').to_owned();
        Ok(Self {
            client,
            prefix,
            url,
        })
    }

    pub(crate) fn child(&self, key: &str) -> Self {
        Self {
            client: Arc::clone(&self.client),
            prefix: self.path(key),
            url: format!("{}/{key}", self.url),
        }
    }

    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    fn path(&self, key: &str) -> Path {
        let parts = key.split('/').map(Into::into);
        self.prefix.parts().chain(parts).collect()
    }

    pub(crate) fn damaged(&self, key: &str, problem: impl Into<String>) -> BackupError {
        BackupError::Damaged {
            object: format!("{}/{key}", self.url),
            problem: problem.into(),
        }
    }

    fn failure(&self, verb: &str, key: &str, error: &object_store::Error) -> BackupError {
        let cause = root_cause(error);
        let message = format!("failed to {verb} {}/{key}: {cause}", self.url);
        // List requests report every HTTP status as a generic error.
        if cause.contains("403 Forbidden") || cause.contains("401 Unauthorized") {
            BackupError::Credentials(message)
        } else {
            BackupError::Store(message)
        }
    }

    /// Creates an object unless it exists. A retried request can find its own object.
    pub(crate) async fn create(&self, key: &str, content: Bytes) -> Result<Creation, BackupError> {
        let (path, mode) = (self.path(key), PutMode::Create.into());
        match self.client.put_opts(&path, content.into(), mode).await {
            Ok(_) => Ok(Creation::Created),
            Err(object_store::Error::AlreadyExists { .. }) => Ok(Creation::AlreadyExists),
            Err(error) => Err(self.failure("write", key, &error)),
        }
    }

    /// Writes an object with a unique key. Unlike a conditional create, this is retried after a
    /// timeout or a broken connection.
    async fn put(&self, key: &str, content: Bytes) -> Result<(), BackupError> {
        let result = self.client.put(&self.path(key), content.into()).await;
        result
            .map(drop)
            .map_err(|error| self.failure("write", key, &error))
    }

    /// Fails if the store overwrites existing objects. Conditional creates are the archive's only
    /// protection against two archivers.
    pub(crate) async fn require_conditional_create(&self) -> Result<(), BackupError> {
        for _ in 0..2 {
            if self.create(PROBE_KEY, Bytes::from("probe\n")).await? == Creation::AlreadyExists {
                return Ok(());
            }
        }
        let message = format!(
            "the store {} ignores conditional writes (If-None-Match), so archived binary logs \
             could be overwritten. Nothing is archived. Use a store that supports them",
            self.url
        );
        Err(BackupError::other("StoreUnsupported", message))
    }

    /// Reads an object that must exist.
    pub(crate) async fn read(&self, key: &str, bytes_max: usize) -> Result<Bytes, BackupError> {
        self.read_until(key, bytes_max, |_| false).await
    }

    /// Reads an object up to the first chunk that satisfies `is_last`.
    pub(crate) async fn read_until(
        &self,
        key: &str,
        bytes_max: usize,
        is_last: fn(&[u8]) -> bool,
    ) -> Result<Bytes, BackupError> {
        let response = match self.client.get(&self.path(key)).await {
            Ok(response) => response,
            Err(object_store::Error::NotFound { .. }) => {
                return Err(self.damaged(key, "is missing"));
            }
            Err(error) => return Err(self.failure("read", key, &error)),
        };
        let size = usize::try_from(response.meta.size).unwrap_or(usize::MAX);
        if size > bytes_max {
            let problem = format!("has {size} bytes, but the limit is {bytes_max}");
            return Err(self.damaged(key, problem));
        }
        let mut content = Vec::with_capacity(size);
        let mut chunks = response.into_stream();
        while let Some(chunk) = chunks.next().await {
            let chunk = chunk.map_err(|error| self.failure("read", key, &error))?;
            content.extend_from_slice(&chunk);
            if is_last(&chunk) {
                break;
            }
        }
        Ok(content.into())
    }

    /// Passes the name of each object below `directory` that sorts after `after`, in any order.
    pub(crate) async fn for_each_name(
        &self,
        directory: &str,
        after: &str,
        mut visit: impl FnMut(&str),
    ) -> Result<(), BackupError> {
        let path = self.path(directory);
        let mut objects = match after {
            "" => self.client.list(Some(&path)),
            after => {
                let offset = self.path(&format!("{directory}/{after}"));
                self.client.list_with_offset(Some(&path), &offset)
            }
        };
        let prefix = format!("{path}/");
        while let Some(object) = objects.next().await {
            let object = object.map_err(|error| self.failure("list", directory, &error))?;
            if let Some(name) = object.location.as_ref().strip_prefix(&prefix) {
                visit(name);
            }
        }
        Ok(())
    }

    /// Returns the sorted names of the directories directly below `directory`.
    pub(crate) async fn directories(&self, directory: &str) -> Result<Vec<String>, BackupError> {
        let path = self.path(directory);
        let listing = self.client.list_with_delimiter(Some(&path)).await;
        let listing = listing.map_err(|error| self.failure("list", directory, &error))?;
        let names = listing.common_prefixes.iter().filter_map(Path::filename);
        let mut names: Vec<String> = names.map(str::to_owned).collect();
        names.sort();
        Ok(names)
    }

    /// Deletes the objects below `directory` whose names satisfy `is_expired`.
    pub(crate) async fn delete_matching(
        &self,
        directory: &str,
        is_expired: impl Fn(&str) -> bool,
    ) -> Result<usize, BackupError> {
        let mut paths = Vec::new();
        let collect = |name: &str| {
            if is_expired(name) {
                paths.push(self.path(&format!("{directory}/{name}")));
            }
        };
        self.for_each_name(directory, "", collect).await?;
        paths.sort();
        let count = paths.len();
        let results = self
            .client
            .delete_stream(stream::iter(paths).map(Ok).boxed());
        results
            .filter(|result| {
                std::future::ready(!matches!(result, Err(object_store::Error::NotFound { .. })))
            })
            .try_for_each(|_| std::future::ready(Ok(())))
            .await
            .map_err(|error| self.failure("delete objects in", directory, &error))?;
        Ok(count)
    }
}

/// Returns the innermost error, with only the code and message of an XML error document. The rest
/// of that document can repeat the request's session token.
fn root_cause(error: &(dyn Error + 'static)) -> String {
    let root = std::iter::successors(Some(error), |error| (*error).source()).last();
    let text = root.unwrap_or(error).to_string();
    let Some((status, document)) = text.split_once('<') else {
        return text;
    };
    let element = |name: &str| {
        let content = document.split_once(&format!("<{name}>"))?.1;
        content.split(['<', '\n']).next()
    };
    let status = status.rsplit("status code: ").next().unwrap_or(status);
    let parts = [
        Some(status.trim_end_matches([':', ' ', '\u{feff}'])),
        element("Code"),
        element("Message"),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(": ")
}

#[cfg(test)]
pub(crate) mod tests {
    use clap::{Args, FromArgMatches};

    use super::*;

    pub(crate) fn store_options(arguments: &[&str]) -> StoreOptions {
        let command = StoreOptions::augment_args(clap::Command::new("test").no_binary_name(true));
        StoreOptions::from_arg_matches(&command.get_matches_from(arguments)).unwrap()
    }

    #[test]
    fn an_error_document_is_reduced_to_its_code_and_message() {
        let response = "Server returned non-2xx status code: 403 Forbidden: <?xml version=\"1.0\"?>\n\
            <Error><Code>Denied</Code><Message>Wrong key.</Message><Token-0>secret</Token-0></Error>";
        let error = object_store::Error::Generic {
            store: "S3",
            source: response.into(),
        };
        assert_eq!(root_cause(&error), "403 Forbidden: Denied: Wrong key.");
    }

    pub(crate) fn local_store(directory: &std::path::Path) -> Store {
        let url = format!("--store-url=file://{}", directory.display());
        Store::open(&store_options(&[&url])).unwrap()
    }
}
