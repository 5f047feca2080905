//! The init file, which mysqld runs at each start before accepting logins (fact 18). Its statements
//! are not binlogged. It holds the agent's password and is removed after startup.

use std::{
    fs::{self, OpenOptions},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::Path,
};

use crate::sql::{
    accounts::{ADMIN_USER, AGENT_ACCOUNT, IS_REPLICATION_ACCOUNT, ReplicationAccount},
    session::SESSION_SETTINGS,
};

/// Returns the statements that set up the agent and peer accounts. All replication accounts are
/// locked first, so unlisted ones stay locked (clustering.md, section 14).
pub(crate) fn account_statements(password: &str, peers: &[ReplicationAccount]) -> Vec<String> {
    let mut statements = vec![
        SESSION_SETTINGS.to_owned(),
        "SET SESSION sql_log_bin=0".to_owned(),
        format!("CREATE USER IF NOT EXISTS {AGENT_ACCOUNT}"),
        format!(
            "ALTER USER {AGENT_ACCOUNT} IDENTIFIED WITH caching_sha2_password BY '{password}' \
             REQUIRE NONE PASSWORD EXPIRE NEVER ACCOUNT UNLOCK"
        ),
        format!("GRANT ALL ON *.* TO {AGENT_ACCOUNT} WITH GRANT OPTION"),
        // --initialize-insecure creates root without a password.
        "ALTER USER IF EXISTS root@localhost ACCOUNT LOCK".to_owned(),
        format!("UPDATE mysql.user SET account_locked='Y' WHERE {IS_REPLICATION_ACCOUNT}"),
        "FLUSH PRIVILEGES".to_owned(),
    ];
    statements.extend(peers.iter().flat_map(ReplicationAccount::enable_statements));
    statements
}

/// Returns the statements that set up the administrator account. This grants no new access: a user
/// who can exec into the Pod can already read the data files and mysqld's memory.
pub(crate) fn admin_account_statements(password: &str) -> [String; 3] {
    let account = format!("{ADMIN_USER}@localhost");
    [
        format!("CREATE USER IF NOT EXISTS {account}"),
        format!(
            "ALTER USER {account} IDENTIFIED WITH caching_sha2_password BY '{password}' ACCOUNT UNLOCK"
        ),
        format!("GRANT ALL ON *.* TO {account} WITH GRANT OPTION"),
    ]
}

/// Writes the init file with mode 0600.
pub(crate) fn write(path: &Path, statements: &[String]) -> io::Result<()> {
    write_secret(path, &(statements.join(";\n") + ";\n"))
}

/// Replaces a file with one that has mode 0600.
pub(crate) fn write_secret(path: &Path, text: &str) -> io::Result<()> {
    match fs::remove_file(path) {
        Ok(()) => {}
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => return Err(error),
    }
    let mut file = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    file.write_all(text.as_bytes())
}
