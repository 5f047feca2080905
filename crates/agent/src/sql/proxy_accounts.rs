//! What a proxy needs to know about an account before it logs a client in. Nothing is cached, so a
//! change to an account applies to the next login.

use mysql_async::Row;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use session::{Columns, column_texts};
use wire::login::{Account, Digest, NativeProof, Request};

use super::quote;
use super::session::{Session, SqlError};

/// A proxy runs in another Pod, so `localhost` matches neither it nor its clients.
const IS_REMOTE: &str = "host<>'localhost'";
const IS_RESTRICTED: &str = "(host NOT IN ('%','') OR ssl_type IN ('X509','SPECIFIED'))";

/// Reads every account.
pub(crate) async fn restricted_users(session: &mut Session) -> Result<Vec<String>, SqlError> {
    let query = format!(
        "SELECT DISTINCT CONVERT(user USING utf8mb4) COLLATE utf8mb4_bin AS name \
         FROM mysql.user WHERE {IS_REMOTE} AND {IS_RESTRICTED}"
    );
    Ok(column_texts(&session.query(&query).await?, "name"))
}

/// The only index of `mysql.user` is on `(host, user)`, so this looks the name up once per distinct
/// host. It does the same for the anonymous account, which matches every name.
pub(crate) async fn look_up(session: &mut Session, request: &Request) -> Result<Account, SqlError> {
    let query = format!(
        "SELECT {IS_RESTRICTED} AS restricted, plugin, \
         UNHEX(SUBSTR(authentication_string,2)) AS primary_hash, \
         UNHEX(SUBSTR(user_attributes->>'$.additional_password',2)) AS secondary_hash \
         FROM (SELECT DISTINCT host AS pattern FROM mysql.user) AS patterns \
         STRAIGHT_JOIN (SELECT CONVERT({} USING utf8mb3) COLLATE utf8mb3_bin AS name \
         UNION ALL SELECT '') AS names \
         STRAIGHT_JOIN mysql.user FORCE INDEX (PRIMARY) ON host=pattern AND user=name \
         WHERE {IS_REMOTE} ORDER BY restricted DESC, host DESC, user DESC LIMIT 1",
        quote::literal(&request.user)
    );
    // Without a restricted account, the order is mysqld's: `%` before the empty host, and a named
    // account before the anonymous one.
    let rows = session.query(&query).await?;
    let account = rows.first().map(|row| describe(row, request.proof));
    Ok(account.unwrap_or_default())
}

fn describe(row: &Row, proof: Option<NativeProof>) -> Account {
    let is_restricted = !row.has("restricted", "0");
    let is_native = row.has("plugin", "mysql_native_password");
    let proof = proof.filter(|_| is_native && !is_restricted);
    let recover = |column| recover_digest(&proof?, row.bytes(column)?);
    Account {
        is_restricted,
        is_native,
        password_digest: recover("primary_hash").or_else(|| recover("secondary_hash")),
    }
}

/// The scramble is `SHA1(password) XOR SHA1(nonce, hash)`, and the hash is `SHA1(SHA1(password))`.
/// The result is therefore only what the client has shown that it knows.
fn recover_digest(proof: &NativeProof, hash: &[u8]) -> Option<Digest> {
    let sha1 = |bytes: &[u8]| digest(&SHA1_FOR_LEGACY_USE_ONLY, bytes);
    let mask = sha1(&[&proof.nonce, hash].concat());
    let candidate: Digest = std::array::from_fn(|at| proof.scramble[at] ^ mask.as_ref()[at]);
    // The caller cannot predict the candidate, so the time of this comparison reveals nothing.
    (sha1(&candidate).as_ref() == hash).then_some(candidate)
}
