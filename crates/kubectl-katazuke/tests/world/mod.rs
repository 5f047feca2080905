//! A fake backend that serves the files in `fixtures/` and records all changes.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use api::{GameDay, GameDayRun, MySQLCluster};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use kubectl_katazuke::Problem;
use kubectl_katazuke::world::{Container, Ended, Input, Kind, LogAsked, Named, World};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::io::{AsyncWrite, AsyncWriteExt};
use wire::{ArchiveListing, archive_exit};

/// JSON and plain-text log lines that contain secrets.
const INDISCREET: &str = r#"2026-11-30T21:09:00Z {"level":"ERROR","message":"Statement 'ALTER USER a IDENTIFIED BY 'PLANTED'' failed","target":"mysqld"}
2026-11-30T21:09:00Z {"level":"WARN","message":"the watch broke","error":"GET wss://a:PLANTED@api.example/: 401"}
2026-11-30T21:09:00Z connecting with password=PLANTED
"#;

const AGENT: &str = "/katazuke/bin/katazuke";

fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/fixtures")
        .join(name)
}

#[derive(Default)]
pub(crate) struct Fixtures {
    pub(crate) patches: RefCell<Vec<Value>>,
    pub(crate) dropped: RefCell<Vec<String>>,
    pub(crate) deleted: RefCell<Vec<String>>,
    pub(crate) made: RefCell<Vec<GameDayRun>>,
    pub(crate) stopped: RefCell<Vec<String>>,
    /// Messages printed to standard error.
    pub(crate) warned: RefCell<Vec<String>>,
    /// The Pod and client arguments, and the SQL statement, of each `mysql` call.
    pub(crate) statements: RefCell<Vec<(String, String)>>,
    /// The name and contents of each file written.
    pub(crate) files: RefCell<Vec<(String, Vec<u8>)>>,
    /// An event with a secret in its note. If set, the logs also contain secrets.
    pub(crate) indiscreet: Option<Event>,
}

impl World for Fixtures {
    async fn cluster(&self, of: Named<'_>) -> Result<MySQLCluster, Problem> {
        let Ok(text) = std::fs::read_to_string(fixture(&format!("{}.yaml", of.name))) else {
            return Err(Problem::not_there(format!("no cluster {}", of.name)));
        };
        let mut cluster: MySQLCluster = serde_yaml_ng::from_str(&text).unwrap();
        assert_eq!(cluster.metadata.namespace.as_deref(), Some(of.namespace));
        for patch in self.patches.borrow().iter() {
            if let Some(paused) = patch["spec"]["paused"].as_bool() {
                cluster.spec.paused = paused;
            }
            if let Some(fenced) = patch.pointer("/metadata/annotations/mysql.katazuke.dev~1fenced")
            {
                let annotations = cluster.metadata.annotations.get_or_insert_default();
                annotations.remove("mysql.katazuke.dev/fenced");
                let names = fenced.as_str().map(str::to_owned);
                annotations
                    .extend(names.map(|names| ("mysql.katazuke.dev/fenced".to_owned(), names)));
            }
        }
        Ok(cluster)
    }

    async fn claims(&self, of: Named<'_>) -> Result<Vec<PersistentVolumeClaim>, Problem> {
        let text = std::fs::read_to_string(fixture(&format!("{}-claims.yaml", of.name)));
        let documents = serde_yaml_ng::Deserializer::from_str(text.as_deref().unwrap_or_default());
        Ok(documents
            .map(|document| PersistentVolumeClaim::deserialize(document).unwrap())
            .collect())
    }

    async fn events(&self, of: Named<'_>) -> Result<Vec<Event>, Problem> {
        let text = std::fs::read_to_string(fixture(&format!("{}-events.yaml", of.name)));
        let documents = serde_yaml_ng::Deserializer::from_str(text.as_deref().unwrap_or_default());
        let told = documents.map(|document| Event::deserialize(document).unwrap());
        Ok(told.chain(self.indiscreet.clone()).collect())
    }

    async fn leader(&self, lease: Named<'_>) -> Result<String, Problem> {
        assert_eq!(
            (lease.namespace, lease.name),
            ("katazuke-system", "katazuke-operator")
        );
        Ok("operator-a".to_owned())
    }

    async fn delete(&self, resource: &MySQLCluster) -> Result<(), Problem> {
        let name = resource.metadata.name.clone().unwrap();
        self.deleted.borrow_mut().push(name);
        Ok(())
    }

    async fn patch(&self, _of: Named<'_>, patch: &Value) -> Result<(), Problem> {
        self.patches.borrow_mut().push(patch.clone());
        Ok(())
    }

    async fn exec(
        &self,
        container: Container<'_>,
        command: &[&str],
        stdin: Input<'_>,
        stdout: &mut (dyn AsyncWrite + Unpin),
    ) -> Result<Ended, Problem> {
        let (rows, ended) = match (command, stdin) {
            (["/usr/bin/katazuke", "explain", "db", cluster], Input::Nothing) => {
                assert_eq!((container.pod, container.name), ("operator-a", "operator"));
                explained(cluster)
            }
            (
                [AGENT, "agent", "mysql", "--admin", "--", ..],
                Input::Bytes(b"CREATE USER audit"),
            ) => done(""),
            ([AGENT, "agent", "mysql", "--", arguments @ ..], Input::Bytes(statement)) => {
                let statement = String::from_utf8(statement.to_vec()).unwrap();
                let seen = format!("{} {}", container.pod, arguments.join(" "));
                let answer = in_place_of_mysql(&statement, arguments);
                self.statements.borrow_mut().push((seen, statement));
                answer
            }
            ([AGENT, "agent", "archive", asked @ ..], Input::Nothing) => {
                assert_eq!(container.name, "mysqld");
                self.archive(container.pod, asked)
            }
            other => panic!("unexpected exec: {other:?}"),
        };
        stdout.write_all(&rows).await.unwrap();
        Ok(ended)
    }

    fn has_terminal(&self) -> bool {
        false
    }

    fn warn(&self, sentence: &str) {
        self.warned.borrow_mut().push(format!("{sentence}\n"));
    }

    async fn exec_on_terminal(
        &self,
        container: Container<'_>,
        _command: &[&str],
    ) -> Result<Ended, Problem> {
        panic!("unexpected interactive exec in {}", container.pod)
    }

    async fn secret(&self, of: Named<'_>) -> Result<BTreeMap<String, String>, Problem> {
        let Ok(text) = std::fs::read_to_string(fixture(&format!("{}.yaml", of.name))) else {
            let Named { namespace, name } = of;
            return Err(Problem::failed(format!(
                "failed to get Secret {name} in namespace {namespace}: secrets \"{name}\" is \
                 forbidden"
            )));
        };
        Ok(serde_yaml_ng::from_str(&text).unwrap())
    }

    async fn objects(
        &self,
        kind: Kind,
        namespace: &str,
        selector: &str,
    ) -> Result<Vec<Value>, Problem> {
        let text = std::fs::read_to_string(fixture("objects.yaml")).unwrap();
        let documents = serde_yaml_ng::Deserializer::from_str(&text);
        let mut all: Vec<Value> = documents
            .map(|document| Value::deserialize(document).unwrap())
            .collect();
        let (_, _, name, plural) = kind.words();
        if namespace == "katazuke-system" && kind == Kind::Deployment {
            return Err(Problem::failed(format!(
                "failed to list {plural} in namespace {namespace}: deployments.apps is \
                 forbidden"
            )));
        }
        all.retain(|object| {
            let labels = &object["metadata"]["labels"];
            let mut wanted = selector.split(',').filter_map(|pair| pair.split_once('='));
            object["kind"] == name
                && object["metadata"]["namespace"] == namespace
                && wanted.all(|(key, value)| labels[key] == value)
        });
        Ok(all)
    }

    async fn log(&self, container: Container<'_>, asked: LogAsked) -> Result<String, Problem> {
        let previous = if asked.previous { ".previous" } else { "" };
        let file = fixture(&format!("{}{previous}.log", container.pod));
        let Ok(text) = std::fs::read_to_string(file) else {
            return Err(Problem::failed(format!(
                "failed to get logs of Pod {} in namespace {}: the container is waiting to \
                 start",
                container.pod, container.namespace
            )));
        };
        Ok(match self.indiscreet {
            Some(_) => text + INDISCREET,
            None => text,
        })
    }

    async fn http(&self, pod: Named<'_>, port: u16, path: &str) -> Result<String, Problem> {
        assert_eq!((port, path), (8080, "/metrics"));
        let file = fixture(&format!("{}-metrics.txt", pod.name));
        std::fs::read_to_string(file).map_err(|_| {
            Problem::failed(format!(
                "GET {}:{port}{path} failed: the port is closed",
                pod.name
            ))
        })
    }

    fn write_new(&self, path: &str, bytes: &[u8]) -> Result<(), Problem> {
        let mut files = self.files.borrow_mut();
        files.push((path.to_owned(), bytes.to_vec()));
        Ok(())
    }

    async fn game_days(&self, namespace: &str) -> Result<Vec<GameDay>, Problem> {
        Ok(all("gamedays.yaml", namespace))
    }

    async fn runs(&self, namespace: &str) -> Result<Vec<GameDayRun>, Problem> {
        let mut runs: Vec<GameDayRun> = all("gamedayruns.yaml", namespace);
        runs.extend(self.made.borrow().iter().cloned());
        for run in &mut runs {
            let name = run.metadata.name.clone().unwrap();
            run.spec.stop |= self.stopped.borrow().contains(&name);
        }
        Ok(runs)
    }

    async fn make(&self, run: &GameDayRun) -> Result<GameDayRun, Problem> {
        let mut run = run.clone();
        let name = format!("{}x7k2p", run.metadata.generate_name.take().unwrap());
        run.metadata.name = Some(name);
        self.made.borrow_mut().push(run.clone());
        Ok(run)
    }

    async fn stop(&self, run: &GameDayRun) -> Result<(), Problem> {
        let name = run.metadata.name.clone().unwrap();
        self.stopped.borrow_mut().push(name);
        Ok(())
    }

    fn now(&self) -> Timestamp {
        "2026-12-01T10:00:00Z".parse().unwrap()
    }

    async fn server_version(&self) -> Result<String, Problem> {
        Ok("v1.36.0".to_owned())
    }
}

/// Loads the objects of one namespace from a fixture file.
fn all<K: DeserializeOwned + ResourceExt>(file: &str, namespace: &str) -> Vec<K> {
    let text = std::fs::read_to_string(fixture(file)).unwrap();
    let documents = serde_yaml_ng::Deserializer::from_str(&text);
    let read = documents.map(|document| K::deserialize(document).unwrap());
    read.filter(|one| one.namespace().as_deref() == Some(namespace))
        .collect()
}

/// The standard output and result of an exec.
type Answer = (Vec<u8>, Ended);

fn done(rows: impl Into<Vec<u8>>) -> Answer {
    let stderr = String::new();
    (rows.into(), Ended { code: 0, stderr })
}

fn failed(code: u8, said: impl Into<String>) -> Answer {
    let stderr = said.into();
    (Vec::new(), Ended { code, stderr })
}

fn explained(cluster: &str) -> Answer {
    match std::fs::read(fixture(&format!("{cluster}-explained.txt"))) {
        Ok(told) => done(told),
        Err(_) => failed(
            1,
            format!("MySQLCluster db/{cluster} has not been reconciled by this leader yet"),
        ),
    }
}

impl Fixtures {
    fn archive(&self, pod: &str, asked: &[&str]) -> Answer {
        let volume = std::fs::read_to_string(fixture(&format!("{pod}.json"))).unwrap();
        let listings: Vec<ArchiveListing> = serde_json::from_str(&volume).unwrap();
        let named = |id: &str| listings.iter().find(|one| one.archive.name == id);
        match asked {
            ["list"] => done(volume),
            ["show", id] if named(id).is_none() => {
                failed(archive_exit::NOT_THERE, format!("archive {id} not found"))
            }
            ["show", _] => match std::fs::read(fixture(&format!("{pod}.txt"))) {
                Ok(text) => done(text),
                Err(_) => failed(
                    archive_exit::NO_MYSQLBINLOG,
                    "the MySQL image has no mysqlbinlog",
                ),
            },
            ["drop", id, "--gtids", gtids] => {
                let archive = &named(id).unwrap().archive;
                assert_eq!(archive.gtids.to_string(), **gtids);
                self.dropped.borrow_mut().push((*id).to_owned());
                done("")
            }
            other => panic!("unexpected archive command: {other:?}"),
        }
    }
}

/// Returns canned MySQL client output.
fn in_place_of_mysql(statement: &str, arguments: &[&str]) -> Answer {
    match (statement, arguments) {
        ("SELECT @@hostname, NULL", []) => done("@@hostname\tNULL\nshop-1\tNULL\n"),
        ("SELECT @@hostname, NULL", ["--xml"]) => done(
            "<?xml version=\"1.0\"?>\n\n<resultset statement=\"SELECT @@hostname, NULL\" xmlns:xsi=\"x\">\n  <row>\n\t<field name=\"@@hostname\">shop-0</field>\n\t<field name=\"NULL\" xsi:nil=\"true\" />\n  </row>\n</resultset>\n",
        ),
        ("DELETE FROM orders", []) => failed(
            1,
            "ERROR 1290 (HY000) at line 1: The MySQL server is running with the --super-read-only option so it cannot execute this statement",
        ),
        other => panic!("unexpected statement: {other:?}"),
    }
}
