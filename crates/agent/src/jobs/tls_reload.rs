//! Makes a running mysqld load the mounted certificates.

use wire::layout;

use crate::options::Options;
use crate::sql::quote;
use crate::sql::session::SqlError;
use crate::state::running::RunningMysqld;

const RELOAD: &str = "ALTER INSTANCE RELOAD TLS";
/// The end of error 3888 if the files load, but `ssl_ca` does not verify `ssl_cert`.
const UNVERIFIED_CERTIFICATE: &str = "Invalid certificates";
/// With this variable, a forced reload would turn TLS off.
const IS_VALIDATION_ENFORCED: &str = "SELECT 1 WHERE @@global.tls_certificates_enforced_validation";

/// Also selects the files again, because a user-supplied certificate may have come or gone.
pub(crate) async fn reload(options: &Options, running: &RunningMysqld) -> Result<(), SqlError> {
    let files = options.server_tls_files();
    let [ca, certificate, key] =
        files.map(|file| quote::literal(&options.tls_path(file).to_string_lossy()));
    let select =
        format!("SET GLOBAL ssl_ca={ca}, GLOBAL ssl_cert={certificate}, GLOBAL ssl_key={key}");
    let mut session = running.command_session.lock().await;
    session.execute(&select).await?;
    let Err(error) = session.execute(RELOAD).await else {
        return Ok(());
    };
    // `ssl_ca` omits the user's CA on purpose, because it also verifies clients.
    let is_expected = files.contains(&layout::TLS_SERVER_CERT)
        && error.to_string().contains(UNVERIFIED_CERTIFICATE)
        && session.query(IS_VALIDATION_ENFORCED).await?.is_empty();
    if !is_expected {
        return Err(error);
    }
    session
        .execute(&format!("{RELOAD} NO ROLLBACK ON ERROR"))
        .await
}
