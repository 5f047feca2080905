//! Test doubles for the operator: an in-memory API server (`fake_api`), simulated clusters
//! (`test_env`) and operator processes (`operator_process`), all in virtual time. `agent` and
//! `tls_env` cover real TLS on loopback.

pub(crate) mod agent;
pub(crate) mod life;
pub(crate) mod log;
pub(crate) mod scene;
pub(crate) mod wire;
pub(crate) mod world;

/// Simulates config validation, rejecting only the misspelled variable `max_conections`.
fn tried(body: &[u8]) -> bytes::Bytes {
    let trial: ::wire::Trial = serde_json::from_slice(body).unwrap();
    let typo = trial.my_cnf.contains("max_conections");
    let refused = typo.then(|| "unknown variable 'max_conections=50'.".to_owned());
    serde_json::to_vec(&::wire::Tried { refused })
        .unwrap()
        .into()
}
