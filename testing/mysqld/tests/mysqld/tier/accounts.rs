//! Connections for the test-only MySQL accounts that the mysqld wrapper script creates.

use mysql_async::{Conn, OptsBuilder};

use super::instance::Instance;

impl Instance {
    /// Connects with the global SELECT privilege.
    pub async fn auditor_client(&self) -> Result<Conn, mysql_async::Error> {
        self.connect_as("auditor").await
    }

    /// Connects with all privileges.
    pub async fn admin_client(&self) -> Result<Conn, mysql_async::Error> {
        self.connect_as("hand").await
    }

    /// Connects over the Unix socket, using the user name as the password.
    async fn connect_as(&self, name: &str) -> Result<Conn, mysql_async::Error> {
        let options = OptsBuilder::default()
            .socket(Some(self.path("run/mysqld.sock").to_string_lossy()))
            .user(Some(name))
            .pass(Some(name))
            .prefer_socket(false);
        Conn::new(options).await
    }
}
