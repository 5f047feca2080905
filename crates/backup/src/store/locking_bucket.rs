//! An S3 server for tests that lists in pages, and refuses to delete locked objects.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
    sync::{Arc, Mutex},
};

use axum::{
    Router,
    http::{Method, StatusCode, Uri},
};
use tempfile::TempDir;
use tokio::net::TcpListener;

use super::{Store, tests::store_options};

const PAGE_OBJECTS: usize = 10;

#[derive(Default)]
pub(crate) struct Bucket {
    pub(crate) keys: BTreeSet<String>,
    /// A part of the keys of the locked objects.
    pub(crate) locked: Option<&'static str>,
    pub(crate) list_requests: usize,
}

impl Bucket {
    /// Each object has 5 bytes, and was written at second 1000.
    pub(crate) async fn serve(
        keys: impl IntoIterator<Item = String>,
    ) -> (Arc<Mutex<Self>>, Store, TempDir) {
        let keys = keys.into_iter().collect();
        let bucket = Arc::new(Mutex::new(Self {
            keys,
            ..Self::default()
        }));
        let shared = bucket.clone();
        let router = Router::new().fallback(move |method: Method, uri: Uri, body: String| {
            let mut bucket = shared.lock().unwrap();
            std::future::ready(match method.as_str() {
                "GET" => (StatusCode::OK, bucket.list(&uri)),
                "POST" => (StatusCode::OK, bucket.delete(&body)),
                _ => (StatusCode::NOT_FOUND, String::new()),
            })
        });
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let secret = TempDir::new().unwrap();
        for name in ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"] {
            std::fs::write(secret.path().join(name), "test").unwrap();
        }
        let options = store_options(&[
            "--store-url=s3://bucket",
            "--store-region=local",
            &format!("--store-endpoint=http://{}", listener.local_addr().unwrap()),
            &format!("--store-secret-dir={}", secret.path().display()),
        ]);
        tokio::spawn(async { axum::serve(listener, router).await });
        (bucket, Store::open(&options).unwrap(), secret)
    }

    fn list(&mut self, uri: &Uri) -> String {
        self.list_requests += 1;
        let query = uri.query().unwrap().replace("%2F", "/");
        let query: BTreeMap<_, _> = query
            .split('&')
            .filter_map(|it| it.split_once('='))
            .collect();
        let after = query
            .get("continuation-token")
            .or(query.get("start-after"))
            .copied();
        let prefix = query["prefix"];
        let keys = self
            .keys
            .iter()
            .filter(|it| it.starts_with(prefix) && Some(it.as_str()) > after);
        let mut xml = String::new();
        for (count, key) in (1..=PAGE_OBJECTS).zip(keys) {
            match key[prefix.len()..].split_once('/') {
                Some((name, _)) if query.contains_key("delimiter") => write!(
                    xml,
                    "<CommonPrefixes><Prefix>{prefix}{name}/</Prefix></CommonPrefixes>"
                ),
                Some(_) | None => write!(
                    xml,
                    "<Contents><Key>{key}</Key><Size>5</Size>\
                     <LastModified>1970-01-01T00:16:40Z</LastModified></Contents>"
                ),
            }
            .unwrap();
            if count == PAGE_OBJECTS {
                xml.extend(["<NextContinuationToken>", key, "</NextContinuationToken>"]);
            }
        }
        format!("<ListBucketResult>{xml}</ListBucketResult>")
    }

    fn delete(&mut self, request: &str) -> String {
        let mut xml = String::new();
        for element in request.split("<Key>").skip(1) {
            let key = element.split_once('<').unwrap().0;
            if self.locked.is_some_and(|it| key.contains(it)) {
                let cause = "<Code>AccessDenied</Code><Message>Locked</Message>";
                xml.extend(["<Error><Key>", key, "</Key>", cause, "</Error>"]);
            } else {
                self.keys.remove(key);
                xml.extend(["<Deleted><Key>", key, "</Key></Deleted>"]);
            }
        }
        format!("<DeleteResult>{xml}</DeleteResult>")
    }
}
