//! Runs SQL that must succeed. A failure ends the test and names the statement.

use mysql_async::{
    Conn,
    prelude::{FromRow, Queryable},
};

use super::Cluster;

pub trait Sql {
    /// Runs statements that are separated by semicolons, one query for each.
    async fn run(&mut self, script: impl AsRef<str>);

    /// Sends the text as one query, even if it contains semicolons.
    async fn run_verbatim(&mut self, text: impl AsRef<str>);

    /// Returns the first row, which must exist.
    async fn value<T: FromRow + Send + 'static>(&mut self, query: impl AsRef<str>) -> T;

    async fn rows<T: FromRow + Send + 'static>(&mut self, query: impl AsRef<str>) -> Vec<T>;

    async fn global_status(&mut self, name: &str) -> u64 {
        let query = format!("SHOW GLOBAL STATUS LIKE '{name}'");
        self.value::<(String, u64)>(query).await.1
    }
}

impl Sql for Conn {
    async fn run(&mut self, script: impl AsRef<str>) {
        for statement in script.as_ref().split(';') {
            self.run_verbatim(statement).await;
        }
    }

    async fn run_verbatim(&mut self, text: impl AsRef<str>) {
        let text = text.as_ref();
        self.query_drop(text).await.expect(text);
    }

    async fn value<T: FromRow + Send + 'static>(&mut self, query: impl AsRef<str>) -> T {
        let query = query.as_ref();
        let row = self.query_first(query).await.expect(query);
        row.unwrap_or_else(|| panic!("no row from {query}"))
    }

    async fn rows<T: FromRow + Send + 'static>(&mut self, query: impl AsRef<str>) -> Vec<T> {
        let query = query.as_ref();
        self.query(query).await.expect(query)
    }
}

impl Cluster {
    /// Opens a session with all privileges.
    pub async fn admin(&self, ordinal: usize) -> Conn {
        self.instances[ordinal].admin_client().await.unwrap()
    }

    /// Opens a session as the application user, in the database `shop`.
    pub async fn app(&self, ordinal: usize) -> Conn {
        self.instances[ordinal].client().await.unwrap()
    }

    /// Returns the first row, from a new session with all privileges.
    pub async fn value<T: FromRow + Send + 'static>(&self, ordinal: usize, query: &str) -> T {
        self.admin(ordinal).await.value(query).await
    }

    /// Returns all rows, from a new session with all privileges.
    pub async fn rows<T: FromRow + Send + 'static>(&self, ordinal: usize, query: &str) -> Vec<T> {
        self.admin(ordinal).await.rows(query).await
    }
}

/// Runs statements that are separated by semicolons, in a new session with all privileges.
pub async fn run_as_admin(cluster: &Cluster, ordinal: usize, script: &str) {
    cluster.admin(ordinal).await.run(script).await;
}
