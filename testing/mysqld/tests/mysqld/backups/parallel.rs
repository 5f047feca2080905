//! Checksums and partial restores with many sessions.

use backup::Progress;

use super::{assert_contains, start_archiving};
use crate::tier::sql::run_as_admin;

const SESSIONS: &str = "--sessions=16";

#[tokio::test(flavor = "multi_thread")]
async fn a_table_is_verified_in_ranges_and_linked_tenants_are_dropped_in_parallel() {
    let (cluster, backups, _archiver) = start_archiving(1).await;
    let large = "CREATE TABLE shop.large (id BIGINT PRIMARY KEY, v TEXT, at TIMESTAMP); \
         INSERT INTO shop.large WITH RECURSIVE n (i) AS (SELECT -400 UNION ALL SELECT i + 1 FROM n \
         WHERE i < 500) SELECT i, REPEAT('v', 4000), NOW() FROM n; ANALYZE TABLE shop.large";
    run_as_admin(&cluster, 0, large).await;
    for tenant in 0..20 {
        let create = format!(
            "CREATE DATABASE tenant{tenant}; CREATE TABLE tenant{tenant}.t (id INT PRIMARY KEY, \
             parent INT, FOREIGN KEY (parent) REFERENCES tenant{}.t (id))",
            tenant / 2
        );
        run_as_admin(&cluster, 0, &create).await;
    }
    run_as_admin(&cluster, 0, "ALTER DATABASE tenant19 READ ONLY=1").await;
    backups
        .create(&cluster, &[0], &["--name=equal", SESSIONS])
        .await;
    let drift = "SET sql_log_bin=0; UPDATE shop.large SET v = 'w' WHERE id = 500";
    run_as_admin(&cluster, 0, drift).await;
    let progress = Progress::default();
    let drifted = backups
        .try_create(&cluster, &[0], &["--name=drifted", SESSIONS], &progress)
        .await;
    let problem = drifted.unwrap().verification.unwrap().problem.unwrap();
    assert_contains(&problem.message, &["`shop`.`large` differs"]);

    let (restored, _) = backups.restore(&["--database=tenant7", SESSIONS]).await;
    let tenants: Vec<String> = restored.rows(0, "SHOW DATABASES LIKE 'tenant%'").await;
    assert_eq!(tenants, ["tenant7"]);
}
