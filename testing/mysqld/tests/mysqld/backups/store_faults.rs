//! Jobs whose store fails, changes its keys or changes its contents while they run.

use std::{collections::BTreeSet, fs, time::Duration};

use backup::Progress;
use hyper::{Method, http::request::Parts};
use tokio::sync::oneshot;

use super::{assert_contains, insert, restored_rows};
use crate::tier::backup::{Archiver, Backups};
use crate::tier::gateway::{Gateway, Reply};
use crate::tier::{Cluster, sql::run_as_admin, stores::ObjectStore, wait::wait_until};

const OUTAGE: Duration = Duration::from_mins(1);
const EXPIRE_ALL: &str = "--keep-for-seconds=0";

/// A cluster with row 1 in `shop.w`. Only its Jobs use the gateway.
struct Setup {
    cluster: Cluster,
    backups: Backups,
    archiver: Archiver,
    gateway: Gateway,
}

/// Replaces `shop.filler` with a table of incompressible rows.
pub(super) async fn set_filler(cluster: &Cluster, megabytes: usize) {
    let rows = "; INSERT INTO shop.filler (data) WITH RECURSIVE n(i) AS \
        (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<1000) SELECT RANDOM_BYTES(1000) FROM n";
    let statements = format!(
        "DROP TABLE IF EXISTS shop.filler; \
         CREATE TABLE shop.filler (id SERIAL PRIMARY KEY, data BLOB){}",
        rows.repeat(megabytes)
    );
    run_as_admin(cluster, 0, &statements).await;
}

async fn start(store: &ObjectStore, megabytes: usize) -> Setup {
    let cluster = Cluster::start_writable(1).await;
    set_filler(&cluster, megabytes).await;
    run_as_admin(&cluster, 0, "CREATE TABLE shop.w (id BIGINT PRIMARY KEY)").await;
    insert(&cluster, 0, 1).await;
    let mut backups = Backups::new().await;
    let gateway = Gateway::start(store).await;
    backups.store = store.arguments();
    backups.route_to(&cluster, 0);
    let archiver = backups.start_archiver(&cluster);
    archiver.wait_for_round().await;
    backups.store = gateway.arguments.clone();
    Setup {
        cluster,
        backups,
        archiver,
        gateway,
    }
}

fn is(request: &Parts, method: &Method, part: &str) -> bool {
    request.method == method && request.uri.path().contains(part)
}

/// Kills the store between the first piece and the fifth, and restarts it after [`OUTAGE`].
async fn interrupt_at_fifth_piece(store: &mut ObjectStore, gateway: &Gateway, method: Method) {
    let (sender, reached) = oneshot::channel();
    let mut sender = Some(sender);
    let prefix = method.to_string();
    gateway.set_rule(move |request| {
        if is(request, &method, "/000004") {
            sender.take().map(|it| it.send(()));
            return Reply::Refuse(503, "SlowDown");
        }
        Reply::Forward
    });
    reached.await.unwrap();
    // A download requests all pieces at once, so none may have arrived yet.
    let is_first = |it: &str| it.starts_with(&prefix) && it.contains("/000000 ");
    wait_until("the first piece", async || gateway.has_request(is_first)).await;
    gateway.set_rule(|_| Reply::Forward);
    store.interrupt(OUTAGE).await;
}

/// The ranges in which a download fetches its first pieces are different requests.
#[track_caller]
fn assert_each_piece_once(gateway: &Gateway, method: &str) {
    let mut requests = gateway.take_requests();
    requests.retain(|it| it.starts_with(method) && it.contains("/data/") && !it.contains('?'));
    let pieces = BTreeSet::from_iter(requests.iter().map(|it| it.split(' ').nth(1)));
    assert!(pieces.len() > 4, "{requests:#?}");
    let distinct = BTreeSet::from_iter(&requests);
    assert_eq!(distinct.len(), requests.len(), "{requests:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_and_a_download_continue_after_an_outage_of_a_minute() {
    let mut store = ObjectStore::seaweedfs().await;
    let setup = start(&store, 40).await;
    let backups = &setup.backups;
    let gateway = &setup.gateway;
    tokio::join!(
        interrupt_at_fifth_piece(&mut store, gateway, Method::PUT),
        backups.create(&setup.cluster, &[0], &["--name=first"]),
    );
    assert_each_piece_once(gateway, "PUT");
    let ((), rows) = tokio::join!(
        interrupt_at_fifth_piece(&mut store, gateway, Method::GET),
        restored_rows(backups, &[]),
    );
    assert_eq!(rows, [1]);
    assert_each_piece_once(gateway, "GET");
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_responses_conflicts_and_broken_bodies_are_retried() {
    let store = ObjectStore::seaweedfs().await;
    let setup = start(&store, 0).await;
    // Twelve failures exceed the retries of the HTTP client.
    let mut faults = [
        (Method::GET, "/data/", Reply::BreakBody, 12),
        (Method::PUT, ".json", Reply::Refuse(409, "Conflict"), 3),
        (Method::PUT, ".json", Reply::LoseResponse, 12),
        (
            Method::PUT,
            "/verified/",
            Reply::Refuse(500, "Internal"),
            12,
        ),
        (Method::GET, "%2Fdata", Reply::BreakBody, 3),
    ];
    setup.gateway.set_rule(move |request| {
        let uri = request.uri.to_string();
        for (method, part, reply, left) in &mut faults {
            if request.method == *method && uri.contains(*part) && *left > 0 {
                *left -= 1;
                return *reply;
            }
        }
        Reply::Forward
    });
    let backups = &setup.backups;
    let summary = backups.create(&setup.cluster, &[0], &["--name=one"]).await;
    assert_eq!(summary.retention_problem, None);
    assert_contains(&backups.list().await.unwrap(), &["  verified  one"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_waits_for_rotated_keys_but_not_for_a_missing_permission() {
    let store = ObjectStore::seaweedfs().await;
    let setup = start(&store, 0).await;
    let backups = &setup.backups;
    let progress = Progress::default();
    setup.gateway.set_rule(|request| match request.method {
        Method::GET => Reply::Forward,
        _ => Reply::Refuse(403, "AccessDenied"),
    });
    let denied = backups.try_create(&setup.cluster, &[0], &["--name=denied"], &progress);
    let denied = tokio::time::timeout(OUTAGE, denied).await.unwrap();
    assert_eq!(denied.unwrap_err().to_problem().reason, "StoreAccessDenied");

    // The first piece revokes the old key. The Secret follows a few refusals later.
    let secret = store.secret_dir();
    let mut refusals = 0;
    setup.gateway.set_rule(move |request| {
        let signature = request.headers["authorization"].to_str().unwrap();
        if !signature.contains("test-id") || refusals == 0 && !is(request, &Method::PUT, "/data/") {
            return Reply::Forward;
        }
        refusals += 1;
        if refusals == 8 {
            fs::write(secret.join("AWS_ACCESS_KEY_ID"), "next-id").unwrap();
            fs::write(secret.join("AWS_SECRET_ACCESS_KEY"), "next-key").unwrap();
        }
        Reply::Refuse(400, "ExpiredToken")
    });
    backups.create(&setup.cluster, &[0], &["--name=one"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn checksums_are_sent_unless_refused_and_conditional_writes_are_required() {
    let store = ObjectStore::seaweedfs().await;
    let setup = start(&store, 0).await;
    for (is_required, code) in [(true, "InvalidRequest"), (false, "InvalidArgument")] {
        setup.gateway.set_rule(move |request| {
            let has_checksum = request.headers.contains_key("x-amz-checksum-sha256");
            if request.method == Method::PUT && has_checksum != is_required {
                Reply::Refuse(400, code)
            } else {
                Reply::Forward
            }
        });
        let archiver = setup.backups.start_archiver(&setup.cluster);
        archiver.wait_for_round().await;
        archiver.stop().await;
    }
    setup.gateway.set_rule(|request| {
        if request.headers.contains_key("if-none-match") {
            Reply::Refuse(501, "NotImplemented")
        } else {
            Reply::Forward
        }
    });
    let archiver = setup.backups.start_archiver(&setup.cluster);
    archiver.wait_for_failure("StoreUnsupported").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn retention_lists_only_expired_pieces_and_reports_a_versioned_bucket() {
    let store = ObjectStore::seaweedfs().await;
    store.enable_versioning();
    let setup = start(&store, 0).await;
    let backups = &setup.backups;
    let cluster = &setup.cluster;
    let first = backups.create(cluster, &[0], &["--name=first"]).await;
    assert_eq!(first.retention_problem, None);
    let arguments = ["--name=second", EXPIRE_ALL];
    let second = backups.create(cluster, &[0], &arguments).await;
    let problem = second.retention_problem.unwrap();
    assert_contains(&problem.message, &["NoncurrentVersionExpiration"]);
    let mut lists = setup.gateway.take_requests();
    lists.retain(|it| it.contains("%2Fdata%2F") && !it.contains("delimiter"));
    assert_ne!(lists, [] as [String; 0]);
    assert!(lists.iter().all(|it| it.contains(&first.id)), "{lists:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_whose_backup_expires_can_be_retried() {
    let store = ObjectStore::seaweedfs().await;
    let mut setup = start(&store, 0).await;
    let mut direct = Backups::new().await;
    direct.store = store.arguments();
    direct.route_to(&setup.cluster, 0);
    direct.create(&setup.cluster, &[0], &["--name=old"]).await;
    let (sender, downloading) = oneshot::channel();
    let mut sender = Some(sender);
    setup.gateway.set_rule(move |request| {
        if is(request, &Method::GET, "/data/") {
            sender.take().map(|it| it.send(()));
            return Reply::Refuse(503, "SlowDown");
        }
        Reply::Forward
    });
    let (refusal, ()) = tokio::join!(setup.backups.failed_restore(&[]), async {
        downloading.await.unwrap();
        insert(&setup.cluster, 0, 2).await;
        let arguments = ["--name=new", EXPIRE_ALL];
        direct.create(&setup.cluster, &[0], &arguments).await;
        setup.gateway.set_rule(|_| Reply::Forward);
    });
    assert_contains(&refusal, &["BackupExpired"]);
    setup.archiver.stop().await;
    setup.backups.store = direct.store;
    assert_eq!(restored_rows(&setup.backups, &[]).await, [1, 2]);
}
