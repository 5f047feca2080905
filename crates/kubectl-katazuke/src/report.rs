//! `report`: writes a support bundle and lists its contents and any collection errors. It reads no
//! Secrets, and collected data passes through `redact`.

mod gather;
mod redact;

use std::time::{SystemTime, UNIX_EPOCH};

use flate2::Compression;
use flate2::write::GzEncoder;
use serde::Serialize;
use tokio::io::AsyncWrite;

use crate::Problem;
use crate::command::{Asked, say, say_json};
use crate::exit::Exit;
use crate::text::{size, table};
use crate::world::{Kind, World};

const BEWARE: &str = "\
No Secrets were read. Environment values, third-party annotations and container arguments, and\n\
anything resembling a password, key or token were redacted. MySQL messages may contain data:\n\
review the bundle before sharing it.\n";

/// The collected files and collection errors.
#[derive(Debug, Default)]
pub(crate) struct Bundle {
    /// File names and contents.
    files: Vec<(String, String)>,
    /// File names and the errors that prevented collecting them.
    missing: Vec<(String, String)>,
}

#[derive(Debug, Serialize)]
struct Told<'a> {
    file: &'a str,
    #[serde(rename = "holds")]
    holds: Vec<Held<'a>>,
    missing: Vec<Missing<'a>>,
}

#[derive(Debug, Serialize)]
struct Held<'a> {
    name: &'a str,
    bytes: usize,
}

#[derive(Debug, Serialize)]
struct Missing<'a> {
    name: &'a str,
    why: &'a str,
}

pub(crate) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    (cluster, to, operator_namespace): (&str, Option<&str>, &str),
) -> Result<Exit, Problem> {
    let of = asked.named(cluster);
    // Read untyped, so that a resource that fails to deserialize can still be reported.
    let resources = world.objects(Kind::Cluster, of.namespace, "").await?;
    if !resources
        .iter()
        .any(|one| crate::logs::name(one) == cluster)
    {
        let namespace = of.namespace;
        return Err(Problem::not_there(format!(
            "MySQLCluster {cluster} not found in namespace {namespace}"
        )));
    }
    let mut bundle = gather::all(asked, world, (cluster, operator_namespace)).await;
    let contents = text(&bundle);
    bundle
        .files
        .insert(0, ("README.txt".to_owned(), contents.clone()));
    let folder = format!("{cluster}-report");
    let file = to.map_or_else(|| format!("{folder}.tar.gz"), str::to_owned);
    let packed = pack(&folder, &bundle.files)
        .map_err(|error| Problem::failed(format!("failed to create {file}: {error}")))?;
    world.write_new(&file, &packed)?;
    if asked.is_json() {
        say_json(out, &told(&file, &bundle)).await?;
    } else {
        say(out, &format!("{file}\n\n{contents}")).await?;
    }
    Ok(Exit::Done)
}

fn told<'a>(file: &'a str, bundle: &'a Bundle) -> Told<'a> {
    let Bundle { files, missing } = bundle;
    Told {
        file,
        holds: files
            .iter()
            .map(|(name, text)| Held {
                name,
                bytes: text.len(),
            })
            .collect(),
        missing: missing
            .iter()
            .map(|(name, why)| Missing { name, why })
            .collect(),
    }
}

fn text(bundle: &Bundle) -> String {
    let Bundle { files, missing } = bundle;
    let row = |name: &str, what: String| vec![name.to_owned(), what];
    let mut rows = vec![row("FILE", "SIZE".to_owned())];
    rows.extend(
        files
            .iter()
            .map(|(name, text)| row(name, size(text.len() as u64))),
    );
    let mut text = table(&rows);
    if !missing.is_empty() {
        text.push_str("\nNot collected:\n");
        let rows: Vec<Vec<String>> = missing
            .iter()
            .map(|(name, why)| row(name, why.clone()))
            .collect();
        text.push_str(&table(&rows));
    }
    text.push('\n');
    text.push_str(BEWARE);
    text
}

/// Builds a gzipped tar archive with all files in one top-level directory.
fn pack(folder: &str, files: &[(String, String)]) -> std::io::Result<Vec<u8>> {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    let now = now.map_or(0, |since| since.as_secs());
    let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::default()));
    for (name, text) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(now);
        archive.append_data(&mut header, format!("{folder}/{name}"), text.as_bytes())?;
    }
    archive.into_inner()?.finish()
}
