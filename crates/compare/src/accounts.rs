//! Reads accounts from the grant tables. `SHOW GRANTS` would depend on the version and on
//! `mandatory_roles`.

use std::collections::BTreeSet;

use wire::quote;

use crate::objects::{Aspect, Objects};
use crate::server::{Error, Row, Server};
use crate::settle::{Digests, Probe, Servers};

const DATABASE_PRIVILEGES: &str = "select_priv, insert_priv, update_priv, delete_priv, \
     create_priv, drop_priv, grant_priv, references_priv, index_priv, alter_priv, \
     create_tmp_table_priv, lock_tables_priv, create_view_priv, show_view_priv, \
     create_routine_priv, alter_routine_priv, execute_priv, event_priv, trigger_priv";
const SERVER_PRIVILEGES: &str = "reload_priv, shutdown_priv, process_priv, file_priv, \
     show_db_priv, super_priv, repl_slave_priv, repl_client_priv, create_user_priv, \
     create_tablespace_priv, create_role_priv, drop_role_priv";
/// The server hashes the password hashes again, so that they never leave it.
const AUTHENTICATION: &str = "plugin, SHA2(IFNULL(authentication_string, ''), 256), \
     SHA2(user_attributes->>'$.additional_password', 256)";
const OPTIONS: &str = "account_locked, password_expired, password_lifetime, ssl_type, ssl_cipher, \
     x509_issuer, x509_subject, max_questions, max_updates, max_connections, \
     max_user_connections, password_reuse_history, password_reuse_time, password_require_current, \
     IFNULL(user_attributes->>'$.Password_locking.failed_login_attempts', '0'), \
     IFNULL(user_attributes->>'$.Password_locking.password_lock_time_days', '0'), \
     IFNULL(user_attributes->>'$.metadata', '{}')";
/// The queries that are the same on both servers. Each starts with the user and host. MySQL keeps
/// the privileges on a dropped table or column, but cannot grant them again.
const QUERIES: [(&str, &str); 7] = [
    (
        "privileges",
        "SELECT user, host, db, table_name, table_priv FROM mysql.tables_priv p \
         WHERE table_priv<>'' AND EXISTS (SELECT 1 FROM information_schema.tables t \
         WHERE t.table_schema=p.db AND t.table_name=p.table_name)",
    ),
    (
        "privileges",
        "SELECT user, host, db, table_name, LOWER(column_name), column_priv \
         FROM mysql.columns_priv p WHERE column_priv<>'' AND EXISTS (SELECT 1 \
         FROM information_schema.columns c WHERE c.table_schema=p.db AND c.table_name=p.table_name \
         AND CAST(LOWER(c.column_name) AS BINARY)=CAST(LOWER(p.column_name) AS BINARY))",
    ),
    (
        "privileges",
        "SELECT user, host, db, LOWER(routine_name), routine_type, proc_priv \
         FROM mysql.procs_priv p WHERE proc_priv<>'' AND EXISTS (SELECT 1 \
         FROM information_schema.routines r WHERE r.routine_schema=p.db \
         AND CAST(LOWER(r.routine_name) AS BINARY)=CAST(LOWER(p.routine_name) AS BINARY))",
    ),
    (
        "privileges",
        "SELECT user, host, proxied_user, LOWER(proxied_host), with_grant FROM mysql.proxies_priv",
    ),
    (
        "privileges",
        "SELECT user, host, r.db, r.privilege FROM mysql.user, JSON_TABLE(user_attributes, \
         '$.Restrictions[*]' COLUMNS (db TEXT CHARSET utf8mb4 PATH '$.Database', \
         NESTED PATH '$.Privileges[*]' COLUMNS (privilege TEXT CHARSET utf8mb4 PATH '$'))) r",
    ),
    (
        "roles",
        "SELECT to_user, to_host, from_user, LOWER(from_host), with_admin_option \
         FROM mysql.role_edges",
    ),
    (
        "default roles",
        "SELECT user, host, default_role_user, LOWER(default_role_host) FROM mysql.default_roles",
    ),
];

pub(crate) struct Accounts<'a> {
    /// A condition on `user` and `host`.
    selection: &'a str,
    /// The privileges that both servers know, as a list of literals.
    shared_privileges: String,
    /// Accounts with one of these plugins cannot log in on the standby, and are only placeholders.
    missing_plugins: BTreeSet<String>,
}

impl<'a> Accounts<'a> {
    pub(crate) async fn new(servers: &mut Servers, selection: &'a str) -> Result<Self, Error> {
        let source = servers.source.query_texts("SHOW PRIVILEGES").await?;
        let standby = servers.standby.query_texts("SHOW PRIVILEGES").await?;
        let shared = source.iter().filter(|it| standby.contains(it));
        let shared_privileges = quote::literals(shared);
        let query = "SELECT plugin_name FROM information_schema.plugins \
             WHERE plugin_type='AUTHENTICATION' AND plugin_status='ACTIVE'";
        let active = servers.standby.query_texts(query).await?;
        let query = "SELECT DISTINCT plugin FROM mysql.user";
        let used = servers.source.query_texts(query).await?;
        Ok(Self {
            selection,
            shared_privileges,
            missing_plugins: used.into_iter().filter(|it| !active.contains(it)).collect(),
        })
    }

    /// Returns the login settings of the accounts whose plugin the standby lacks.
    pub(crate) async fn placeholder_aspects(
        &self,
        source: &mut Server,
    ) -> Result<BTreeSet<Aspect>, Error> {
        let mut aspects = BTreeSet::new();
        let add = |row: Row| {
            if self.missing_plugins.contains(&row.text(2)) {
                aspects.extend(["authentication", "options"].map(|it| (account(&row), it)));
            }
        };
        source
            .for_each("SELECT user, host, plugin FROM mysql.user", add)
            .await?;
        Ok(aspects)
    }
}

impl Probe for Accounts<'_> {
    type Key = Aspect;

    async fn read(
        &self,
        server: &mut Server,
        _only: Option<&BTreeSet<Aspect>>,
    ) -> Result<Digests<Aspect>, Error> {
        let mut objects = Objects::default();
        let global = format!("{DATABASE_PRIVILEGES}, {SERVER_PRIVILEGES}");
        for (aspect, columns) in [
            ("authentication", AUTHENTICATION),
            ("options", OPTIONS),
            ("privileges", &global),
        ] {
            let selection = self.selection;
            let query = format!("SELECT user, host, {columns} FROM mysql.user WHERE {selection}");
            let add = |row: Row| objects.add(&account(&row), aspect, row.0.get(2..));
            server.for_each(&query, add).await?;
        }
        let on_databases = format!(
            "SELECT user, host, db, {DATABASE_PRIVILEGES} FROM mysql.db \
             WHERE 'Y' IN ({DATABASE_PRIVILEGES})"
        );
        let dynamic = format!(
            "SELECT user, host, priv, with_grant_option FROM mysql.global_grants \
             WHERE priv IN ({})",
            self.shared_privileges
        );
        let privileges = [&on_databases, &dynamic].map(|it| ("privileges", it.as_str()));
        for (index, (aspect, query)) in privileges.into_iter().chain(QUERIES).enumerate() {
            let add = |row: Row| {
                let account = account(&row);
                if objects.contains(&account) {
                    objects.add(&account, aspect, (index, row.0.get(2..)));
                }
            };
            server.for_each(query, add).await?;
        }
        Ok(objects.0)
    }
}

fn account(row: &Row) -> String {
    let name = quote::account(&row.text(0), &row.text(1).to_lowercase());
    format!("account {name}")
}

/// Returns the global privileges of the connection's account, including those of its active roles.
pub(crate) async fn global_privileges(server: &mut Server) -> Result<BTreeSet<String>, Error> {
    let grants = server.query_texts("SHOW GRANTS").await?;
    let lists = grants.iter().filter_map(|grant| {
        let (list, _) = grant.strip_prefix("GRANT ")?.split_once(" ON *.* TO ")?;
        Some(list.split(',').map(|it| it.trim().to_owned()))
    });
    Ok(lists.flatten().collect())
}
