//! The operator's client certificate for the agents of one cluster. It exists only in memory.

use std::sync::Arc;

use dial::TlsCredentials;
use rustls::ClientConfig;
use time::OffsetDateTime;
use tokio::sync::watch;

use crate::model::cluster_ca::ClusterCa;
use crate::pki::{self, CertificateAndKey, PkiError};

pub(super) struct ClientIdentity {
    ca: ClusterCa,
    issued_at: OffsetDateTime,
    /// Links read it for each new connection, so a renewal interrupts none.
    pub(super) tls: watch::Sender<Arc<ClientConfig>>,
}

impl ClientIdentity {
    pub(super) fn issue(ca: &ClusterCa, now: OffsetDateTime) -> Result<Self, PkiError> {
        Ok(Self {
            ca: ca.clone(),
            issued_at: now,
            tls: watch::Sender::new(operator_tls_config(&ca.signer, &ca.bundle(), now)?),
        })
    }

    /// Renews the certificate if the CAs have changed, half its lifetime has passed or the clock was
    /// set back. On error, the current certificate is kept.
    pub(super) fn refresh(&mut self, ca: &ClusterCa, now: OffsetDateTime) -> Result<(), PkiError> {
        let due_at = self.issued_at + pki::OPERATOR_CERTIFICATE_VALIDITY / 2_i32;
        if self.ca != *ca || !(self.issued_at..due_at).contains(&now) {
            let tls = operator_tls_config(&ca.signer, &ca.bundle(), now)?;
            self.tls.send_replace(tls);
            self.ca = ca.clone();
            self.issued_at = now;
        }
        Ok(())
    }
}

/// Issues a client certificate from `signer`. Agents are verified with the CAs in `trusted`.
pub(crate) fn operator_tls_config(
    signer: &CertificateAndKey,
    trusted: &str,
    now: OffsetDateTime,
) -> Result<Arc<ClientConfig>, PkiError> {
    let client = pki::issue_operator_certificate(signer, now)?;
    let credentials = TlsCredentials {
        ca: trusted,
        certificate: &client.certificate,
        key: &client.key,
    };
    dial::tls_client_config(credentials).map_err(|error| PkiError::Parse {
        subject: "the cluster CA",
        reason: error.to_string(),
    })
}
