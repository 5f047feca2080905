//! Backups in object stores.

use std::fs;

use nix::sys::signal::Signal;

use super::{assert_contains, insert, restored_rows};
use crate::no_op_transactions::run_as_admin;
use crate::tier::{Cluster, backup::Backups, stores::ObjectStore};

async fn back_up_and_restore(store: ObjectStore) {
    let cluster = Cluster::start_writable(1).await;
    run_as_admin(&cluster, 0, "CREATE TABLE shop.w (id BIGINT PRIMARY KEY)").await;
    let mut backups = Backups::new().await;
    backups.store = store.arguments();
    backups.route_to(&cluster, 0);
    let key_file = store.secret_dir().join(store.key_file);
    let key = fs::read_to_string(&key_file).unwrap();
    fs::write(&key_file, "d3Jvbmcta2V5").unwrap();
    let archiver = backups.start_archiver(&cluster);
    archiver.wait_for_failure("StoreAccessDenied").await;
    let refusal = backups.failed_restore(&[]).await;
    assert_contains(&refusal, &["StoreAccessDenied", "403"]);
    assert!(!refusal.contains("d3Jvbmcta2V5"), "{refusal}");

    fs::write(&key_file, key).unwrap();
    let rival = backups.start_archiver(&cluster);
    backups.create(&cluster, &[0], &["--name=first"]).await;
    store.signal(Signal::SIGSTOP);
    for id in 1..=100 {
        insert(&cluster, 0, id).await;
    }
    store.signal(Signal::SIGCONT);
    tokio::join!(archiver.wait_for_round(), rival.wait_for_round());
    backups
        .create(&cluster, &[0], &["--name=second", "--keep-for-seconds=0"])
        .await;
    insert(&cluster, 0, 101).await;
    tokio::join!(archiver.stop(), rival.stop());
    let listing = backups.list().await.unwrap();
    assert_contains(
        &listing,
        &["Cluster db/shop/", "Restorable times", "verified  second"],
    );
    assert!(!listing.contains("first"), "{listing}");
    assert_eq!(restored_rows(&backups, &[]).await, Vec::from_iter(1..=101));
}

#[tokio::test(flavor = "multi_thread")]
async fn s3_with_wrong_keys_two_archivers_and_an_outage() {
    back_up_and_restore(ObjectStore::seaweedfs().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn azure_with_wrong_keys_two_archivers_and_an_outage() {
    back_up_and_restore(ObjectStore::azurite().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_overwrites_objects_is_refused() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut backups = Backups::new().await;
    backups.store = vec![
        "--store-url=s3://backups".to_owned(),
        format!("--store-endpoint=http://{}", listener.local_addr().unwrap()),
        format!("--store-secret-dir={}", backups.path("").display()),
    ];
    for name in ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"] {
        fs::write(backups.path(name), "test").unwrap();
    }
    let accept_all = axum::Router::new().fallback(async |_: bytes::Bytes| [("etag", "1")]);
    tokio::spawn(async { axum::serve(listener, accept_all).await });
    let archiver = backups.start_archiver(&Cluster::start_empty(0).await);
    archiver.wait_for_failure("StoreUnsupported").await;
}
