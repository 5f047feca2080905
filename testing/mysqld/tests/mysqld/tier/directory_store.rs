//! Serves a directory store through S3's protocol, with added latency, and records the requests.
//! Unlike a real store, it can be filled with thousands of objects at once and uses little CPU.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::{self, Read, Seek, SeekFrom},
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU32, AtomicU64, Ordering},
    },
    time::Duration,
};

use axum::{
    Router,
    body::HttpBody,
    extract::{DefaultBodyLimit, State},
    http::{HeaderMap, Method, StatusCode, Uri},
    response::{IntoResponse, Response},
    serve::ListenerExt,
};
use bytes::Bytes;
use jiff::{Timestamp, fmt::rfc2822};
use tokio::{net::TcpListener, time::Instant};

use super::{backup::Backups, stores::write_secret};

const PAGE_OBJECTS: usize = 1000;
const ETAG: (&str, &str) = ("etag", "\"1\"");

pub struct DirectoryStore {
    root: PathBuf,
    latency: Duration,
    /// The bandwidth of each request, in bytes per second.
    pub bandwidth: AtomicU32,
    pub sent_bytes: AtomicU64,
    requests: Mutex<Vec<String>>,
}

impl DirectoryStore {
    /// Serves the store of `backups`, whose later commands then use this server.
    pub async fn serve(backups: &mut Backups, latency: Duration) -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let keys = [
            ("AWS_ACCESS_KEY_ID", "id"),
            ("AWS_SECRET_ACCESS_KEY", "key"),
        ];
        write_secret(backups.directory.path(), keys);
        backups.store = vec![
            "--store-url=s3://backups".to_owned(),
            format!("--store-endpoint=http://{}", listener.local_addr().unwrap()),
            format!("--store-secret-dir={}", backups.path("secret").display()),
        ];
        Self::listen(listener, backups.path("store"), latency)
    }

    /// Serves `root` as the bucket `backups`, and accepts any keys.
    pub fn listen(listener: TcpListener, root: PathBuf, latency: Duration) -> Arc<Self> {
        let store = Arc::new(Self {
            root,
            latency,
            bandwidth: u32::MAX.into(),
            sent_bytes: AtomicU64::default(),
            requests: Mutex::default(),
        });
        let router = Router::new()
            .fallback(handle)
            .layer(DefaultBodyLimit::disable());
        let router = router.with_state(Arc::clone(&store));
        let listener = listener.tap_io(|stream| stream.set_nodelay(true).unwrap());
        tokio::spawn(async { axum::serve(listener, router).await });
        store
    }

    /// Returns the requests since the last call, as `GET key` or `LIST prefix`.
    pub fn take_requests(&self) -> Vec<String> {
        std::mem::take(&mut self.requests.lock().unwrap())
    }

    fn respond(&self, method: &Method, uri: &Uri, headers: &HeaderMap, body: &[u8]) -> Response {
        let key = uri.path().strip_prefix("/backups/").unwrap_or_default();
        let query = uri.query().unwrap_or_default().replace("%2F", "/");
        let query: BTreeMap<_, _> = query
            .split('&')
            .filter_map(|it| it.split_once('='))
            .collect();
        let (operation, key) = query
            .get("prefix")
            .map_or((method.as_str(), key), |it| ("LIST", it));
        self.requests
            .lock()
            .unwrap()
            .push(format!("{operation} {key}"));
        let path = self.root.join(key);
        match operation {
            "LIST" => self.list(&path, &query).into_response(),
            "POST" => self.delete(str::from_utf8(body).unwrap()).into_response(),
            "PUT" if headers.contains_key("if-none-match") && path.exists() => {
                StatusCode::PRECONDITION_FAILED.into_response()
            }
            "PUT" => {
                fs::create_dir_all(path.parent().unwrap()).unwrap();
                let incomplete = self.root.join(format!("{key}#"));
                fs::write(&incomplete, body).unwrap();
                fs::rename(incomplete, path).unwrap();
                [ETAG].into_response()
            }
            _ => get(&path, headers).unwrap_or_else(|_| StatusCode::NOT_FOUND.into_response()),
        }
    }

    fn list(&self, directory: &Path, query: &BTreeMap<&str, &str>) -> String {
        let after = query.get("continuation-token").or(query.get("start-after"));
        let wants_directories = query.contains_key("delimiter");
        let depth = if wants_directories { 1 } else { usize::MAX };
        let entries = walkdir::WalkDir::new(directory)
            .min_depth(1)
            .max_depth(depth);
        let keys: BTreeSet<String> = entries
            .into_iter()
            .flatten()
            .filter(|it| it.file_type().is_dir() == wants_directories)
            .map(|it| it.path().to_str().unwrap()[self.root.as_os_str().len() + 1..].to_owned())
            // The name of an incomplete file has a number sign.
            .filter(|key| !key.contains('#') && Some(&key.as_str()) > after)
            .collect();
        let describe = |key: &String| {
            if wants_directories {
                return format!("<CommonPrefixes><Prefix>{key}/</Prefix></CommonPrefixes>");
            }
            let path = self.root.join(key);
            format!(
                "<Contents><Key>{key}</Key><Size>{}</Size><LastModified>{}</LastModified></Contents>",
                fs::metadata(&path).unwrap().len(),
                modified(&path)
            )
        };
        let last = keys
            .iter()
            .nth(PAGE_OBJECTS - 1)
            .filter(|_| keys.len() > PAGE_OBJECTS);
        let token = last.map(|it| format!("<NextContinuationToken>{it}</NextContinuationToken>"));
        let page: String = keys
            .iter()
            .take(PAGE_OBJECTS)
            .map(describe)
            .chain(token)
            .collect();
        format!("<ListBucketResult>{page}</ListBucketResult>")
    }

    fn delete(&self, request: &str) -> String {
        let mut deleted = String::new();
        for (key, _) in request
            .split("<Key>")
            .filter_map(|it| it.split_once("</Key>"))
        {
            fs::remove_file(self.root.join(key)).unwrap();
            deleted.extend(["<Deleted><Key>", key, "</Key></Deleted>"]);
        }
        format!("<DeleteResult>{deleted}</DeleteResult>")
    }
}

fn get(path: &Path, headers: &HeaderMap) -> io::Result<Response> {
    let mut file = fs::File::open(path)?;
    let time = rfc2822::DateTimePrinter::new().timestamp_to_rfc9110_string(&modified(path));
    let common = [ETAG, ("last-modified", &time.unwrap())];
    let range = headers.get("range").map(|it| it.to_str().unwrap());
    let Some((first, last)) = range.and_then(|it| it.strip_prefix("bytes=")?.split_once('-'))
    else {
        return Ok((common, fs::read(path)?).into_response());
    };
    let (first, size) = (first.parse().unwrap(), file.metadata()?.len());
    let last = last.parse::<u64>().unwrap().min(size - 1);
    let mut content = vec![0; usize::try_from(last + 1 - first).unwrap()];
    file.seek(SeekFrom::Start(first))?;
    file.read_exact(&mut content)?;
    let range = [("content-range", format!("bytes {first}-{last}/{size}"))];
    Ok((StatusCode::PARTIAL_CONTENT, common, range, content).into_response())
}

fn modified(path: &Path) -> Timestamp {
    Timestamp::try_from(fs::metadata(path).unwrap().modified().unwrap()).unwrap()
}

async fn handle(
    State(store): State<Arc<DirectoryStore>>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let due = Instant::now() + store.latency;
    let response = store.respond(&method, &uri, &headers, &body);
    let bytes = u32::try_from(response.body().size_hint().lower()).unwrap();
    store.sent_bytes.fetch_add(bytes.into(), Ordering::Relaxed);
    let transfer = Duration::from_secs(1) * bytes / store.bandwidth.load(Ordering::Relaxed);
    tokio::time::sleep_until(due + transfer).await;
    response
}
