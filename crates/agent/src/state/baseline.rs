//! Checks the agent's on-disk formats against the compatibility baseline.

use std::fs;

use serde_json::{Value, json};

use crate::sql::accounts;
use crate::volume::incarnation;
use crate::volume::lock::VolumeLock;
use crate::volume::record::{self, AgentRecord};

#[test]
fn records_are_read_and_written_without_loss() {
    let released = compat::path("stored/volume");
    let directory = tempfile::tempdir().unwrap();
    AgentRecord::read(&released)
        .unwrap()
        .write(directory.path())
        .unwrap();
    let undo = record::read_rollback_marker(&released).unwrap().unwrap();
    record::write_rollback_marker(directory.path(), &undo).unwrap();
    for file in ["record.json", "undo.json"] {
        let written = fs::read(directory.path().join(file)).unwrap();
        let written: Value = serde_json::from_slice(&written).unwrap();
        compat::assert_document(&format!("stored/volume/{file}"), &written);
    }
}

#[test]
fn later_record_fields_are_kept() {
    compat::assert_round_trip::<AgentRecord>("stored/agent-record.yaml");
}

#[test]
fn stored_names() {
    let directory = tempfile::tempdir().unwrap();
    let _lock = VolumeLock::try_acquire(directory.path()).unwrap();
    let lock_file = directory
        .path()
        .read_dir()
        .unwrap()
        .next()
        .unwrap()
        .unwrap();
    let peers = ["shop-1.2", "a-cluster-with-a-very-long-name-0"];
    let current = json!({
        "lock-file": lock_file.file_name().to_str(),
        "agent-account": format!("{}@localhost", accounts::AGENT_USER),
        "admin-user": accounts::ADMIN_USER,
        "replication-users": peers.map(accounts::replication_user_name),
        "incarnation-after-losses": incarnation::with_loss_count("boot:token", 2),
    });
    compat::assert_document("stored/volume-names.yaml", &current);
}
