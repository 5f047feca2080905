//! Test doubles for the operator: an in-memory API server (`fake_api`), simulated clusters
//! (`test_env`) and operator processes (`operator_process`), all in virtual time. `agent` and
//! `tls_env` cover real TLS on loopback.

pub(crate) mod agent;
pub(crate) mod handshake;
pub(crate) mod images;
pub(crate) mod log;
pub(crate) mod operator_process;
pub(crate) mod sql_objects;
pub(crate) mod test_env;
pub(crate) mod tls_env;

/// Simulates config validation, rejecting only the misspelled variable `max_conections`.
fn validate_config(body: &[u8]) -> bytes::Bytes {
    let request: wire::ConfigValidationRequest = serde_json::from_slice(body).unwrap();
    let typo = request.my_cnf.contains("max_conections");
    let error = typo.then(|| "unknown variable 'max_conections=50'.".to_owned());
    serde_json::to_vec(&wire::ConfigValidationResponse { error })
        .unwrap()
        .into()
}
