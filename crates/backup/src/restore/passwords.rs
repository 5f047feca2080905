//! Removes every password from restored data: from the tables, and from the places where InnoDB
//! keeps former rows. Whoever gets the volume can read its files.

use std::{fs::File, io, os::unix::fs::FileExt, path::Path, time::Duration};

use session::UNUSABLE_PASSWORD_HASH;
use syntax::quote;
use tokio::time::sleep;

use crate::{
    directory,
    error::{BackupError, invalid},
    mysqld::Server,
    util::blocking,
};

const TABLES: [&str; 4] = ["user", "password_history", "servers", "slave_master_info"];
const SPARE_UNDO_TABLESPACE: &str = "katazuke_spare";
/// Rare enough that `crate::stall` takes a wait without progress for idle.
const POLL_INTERVAL_MAX: Duration = Duration::from_mins(1);

/// Ends with the server's shutdown.
pub(super) async fn remove(mut server: Server, datadir: &Path) -> Result<(), BackupError> {
    roll_back_prepared_transactions(&mut server).await?;
    clear_tables(&mut server).await?;
    truncate_undo_tablespaces(&mut server).await?;
    let page_size = server.query("SELECT @@innodb_page_size").await?[0];
    server.shut_down().await?;
    // After a clean shutdown, the data files have every change, and mysqld creates a new redo log.
    directory::recreate(&datadir.join("#innodb_redo")).await?;
    let path = datadir.join("mysql.ibd");
    let failed = BackupError::file("erase the free pages of", &path);
    let erased = blocking(move || erase_free_pages(&path, page_size));
    erased.await.map_err(failed)
}

/// They would keep their undo logs in use. None was committed at the restore target.
async fn roll_back_prepared_transactions(server: &mut Server) -> Result<(), BackupError> {
    let prepared: Vec<(i64, usize, usize, String)> = server.query("XA RECOVER CONVERT XID").await?;
    for (format, gtrid_bytes, _, digits) in prepared {
        let (gtrid, bqual) = digits.trim_start_matches("0x").split_at(2 * gtrid_bytes);
        let statement = format!("XA ROLLBACK X'{gtrid}', X'{bqual}', {format}");
        server.execute(&statement).await?;
    }
    Ok(())
}

/// Keeps the accounts, which stored programs need as definers. `ALTER USER` would fail for a plugin that
/// is not loaded, and the next start reads these tables anyway.
async fn clear_tables(server: &mut Server) -> Result<(), BackupError> {
    // Another plugin may check the password elsewhere, as in LDAP. Roles and the accounts that log
    // in with a certificate have no password.
    let primary = format!(
        "UPDATE mysql.user SET plugin='caching_sha2_password', \
         authentication_string='{UNUSABLE_PASSWORD_HASH}' \
         WHERE authentication_string <> '' OR plugin <> 'caching_sha2_password'"
    );
    // `JSON_REMOVE` would leave the removed bytes in the stored document.
    let others = r#"UPDATE mysql.user SET user_attributes=JSON_MERGE_PATCH(user_attributes,
        '{"additional_password": null, "multi_factor_authentication": null}')"#;
    let history = "DELETE FROM mysql.password_history";
    let federated = "UPDATE mysql.servers SET password=''";
    for statement in [&primary, others, history, federated, "RESET REPLICA ALL"] {
        server.execute(statement).await?;
    }
    // A page keeps the bytes of its former rows. A rebuild writes new pages, and frees the old ones.
    for table in TABLES {
        let rebuild = format!("ALTER TABLE mysql.{table} FORCE, ALGORITHM=COPY");
        server.execute(&rebuild).await?;
    }
    Ok(())
}

/// InnoDB replaces the file of an inactive undo tablespace once it is purged. Two must stay active.
async fn truncate_undo_tablespaces(server: &mut Server) -> Result<(), BackupError> {
    // The rollback of a transaction that was open in the backup gives the purge no work, and so would
    // start no truncation when it ends.
    let is_rolled_back = "SELECT 1 WHERE NOT EXISTS (SELECT 1 FROM information_schema.innodb_trx \
         WHERE trx_rows_modified > 0)";
    wait_for_row(server, is_rolled_back).await?;
    let query = "SELECT name, state='active' FROM information_schema.innodb_tablespaces \
         WHERE space_type='Undo' AND state<>'empty'";
    let tablespaces: Vec<(String, bool)> = server.query(query).await?;
    let spare = SPARE_UNDO_TABLESPACE;
    let create = format!("CREATE UNDO TABLESPACE {spare} ADD DATAFILE '{spare}.ibu'");
    for statement in ["SET GLOBAL innodb_purge_rseg_truncate_frequency=1", &create] {
        server.execute(statement).await?;
    }
    for (name, was_active) in tablespaces.into_iter().chain([(spare.to_owned(), false)]) {
        let alter = format!("ALTER UNDO TABLESPACE {} SET", quote::identifier(&name));
        server.execute(&format!("{alter} INACTIVE")).await?;
        let is_empty = format!(
            "SELECT 1 FROM information_schema.innodb_tablespaces WHERE name={} AND state='empty'",
            quote::literal(&name)
        );
        wait_for_row(server, &is_empty).await?;
        if was_active {
            server.execute(&format!("{alter} ACTIVE")).await?;
        }
    }
    server
        .execute(&format!("DROP UNDO TABLESPACE {spare}"))
        .await
}

async fn wait_for_row(server: &mut Server, query: &str) -> Result<(), BackupError> {
    // InnoDB refreshes `innodb_trx` only after 100 ms without a read.
    let mut interval = Duration::from_millis(150);
    while server.query::<u8>(query).await?.is_empty() {
        sleep(interval).await;
        interval = POLL_INTERVAL_MAX.min(interval * 3 / 2);
    }
    Ok(())
}

/// Zeroes the pages that the extent descriptors mark as free. That is safe without a redo log to
/// apply: InnoDB initializes a page when it allocates it, and accepts zeros as an unused page.
/// The layout is that of `fsp0fsp.h`.
fn erase_free_pages(path: &Path, page_size: usize) -> io::Result<()> {
    const TYPE_OFFSET: usize = 24;
    const DESCRIPTORS_OFFSET: usize = 150;
    const BITMAP_OFFSET: usize = 24;
    let file = File::options().read(true).write(true).open(path)?;
    let pages = usize::try_from(file.metadata()?.len()).map_err(io::Error::other)? / page_size;
    let offset = |page: usize| (page * page_size) as u64;
    let extent_pages = ((1 << 20) / page_size).max(64);
    let (zeros, mut descriptors) = (vec![0; page_size], vec![0; page_size]);
    // Each group of `page_size` pages begins with its descriptors.
    for first in (0..pages).step_by(page_size) {
        file.read_exact_at(&mut descriptors, offset(first))?;
        // FSP_HDR or XDES. In a group that was never used, no page is marked.
        if !matches!(descriptors[TYPE_OFFSET..][..2], [0, 8 | 9]) && descriptors != zeros {
            return Err(invalid(format!("page {first} has no extent descriptors")));
        }
        // Each page has two bits, and the first one means that it is free.
        let extents = descriptors[DESCRIPTORS_OFFSET..].chunks(BITMAP_OFFSET + extent_pages / 4);
        let bitmaps = extents.flat_map(|it| &it[BITMAP_OFFSET..]);
        let marks = bitmaps.flat_map(|byte| [0, 2, 4, 6].map(|bit| byte >> bit & 1 == 1));
        for (page, is_free) in (first..pages.min(first + page_size)).zip(marks) {
            if is_free {
                file.write_all_at(&zeros, offset(page))?;
            }
        }
    }
    Ok(())
}
