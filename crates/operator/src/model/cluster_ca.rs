//! The contents of the CA Secret, which also holds the progress of a rotation.

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use serde_json::{Value, json};
use wire::layout;

use super::secrets::{certificate_and_key, secret_value};
use crate::pki::{self, CertificateAndKey};

const NEXT_CERTIFICATE: &str = "next.crt";
const NEXT_KEY: &str = "next.key";
const PREVIOUS_CERTIFICATE: &str = "previous.crt";
/// Annotation: the `spec.tls.caRotation` that the signing CA was generated for.
pub(crate) const ROTATION: &str = "mysql.katazuke.dev/ca-rotation";
const NEXT_ROTATION: &str = "mysql.katazuke.dev/next-ca-rotation";
const DISTRIBUTED_AT: &str = "mysql.katazuke.dev/ca-distributed-at";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ClusterCa {
    pub signer: CertificateAndKey,
    pub rotation: u32,
    pub phase: Phase,
    /// Since when every Secret and agent has the certificates of this phase, as a Unix time.
    pub distributed_at: Option<i64>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Only the signing CA is trusted.
    Single,
    /// The next CA is trusted, but signs nothing yet.
    Published {
        next: CertificateAndKey,
        rotation: u32,
    },
    /// The previous CA is trusted while its certificates are replaced.
    Switched { previous: String },
}

impl ClusterCa {
    pub(crate) const fn new(signer: CertificateAndKey, rotation: u32, phase: Phase) -> Self {
        Self {
            signer,
            rotation,
            phase,
            distributed_at: None,
        }
    }

    pub(crate) fn from_secret(secret: &Secret) -> Option<Self> {
        Some(Self::with_signer(certificate_and_key(secret)?, secret))
    }

    /// Reads everything except the signing CA. A damaged second CA is ignored, so that it cannot
    /// make `ca.crt` unreadable.
    pub(crate) fn with_signer(signer: CertificateAndKey, secret: &Secret) -> Self {
        let value = |key| secret_value(secret, key);
        let annotation = |key: &str| secret.annotations().get(key);
        let number = |key| annotation(key).and_then(|it| it.parse().ok()).unwrap_or(0);
        let next = value(NEXT_CERTIFICATE)
            .zip(value(NEXT_KEY))
            .map(|(certificate, key)| CertificateAndKey { certificate, key })
            .filter(pki::can_sign);
        let previous = value(PREVIOUS_CERTIFICATE).filter(|it| pki::expiry(it).is_ok());
        let phase = match (previous, next) {
            (Some(previous), _) => Phase::Switched { previous },
            (None, Some(next)) => Phase::Published {
                next,
                rotation: number(NEXT_ROTATION),
            },
            (None, None) => Phase::Single,
        };
        Self {
            signer,
            rotation: number(ROTATION),
            phase,
            distributed_at: annotation(DISTRIBUTED_AT).and_then(|it| it.parse().ok()),
        }
    }

    /// The trusted CAs as PEM. The signing CA comes first, as [`pki::is_signer_of`] requires.
    pub(crate) fn bundle(&self) -> String {
        let other = match &self.phase {
            Phase::Single => return self.signer.certificate.clone(),
            Phase::Published { next, .. } => &next.certificate,
            Phase::Switched { previous } => previous,
        };
        format!("{}\n{other}", self.signer.certificate.trim_end())
    }

    /// A merge patch that stores this state, and removes the keys of other phases.
    pub(crate) fn to_patch(&self) -> Value {
        let bytes = |text: &String| ByteString(text.as_bytes().to_vec());
        let (next, next_rotation, previous) = match &self.phase {
            Phase::Single => (None, None, None),
            Phase::Published { next, rotation } => (Some(next), Some(rotation.to_string()), None),
            Phase::Switched { previous } => (None, None, Some(previous)),
        };
        json!({
            "metadata": {"annotations": {
                ROTATION: self.rotation.to_string(),
                NEXT_ROTATION: next_rotation,
                DISTRIBUTED_AT: self.distributed_at.map(|time| time.to_string()),
            }},
            "data": {
                layout::TLS_CERT: bytes(&self.signer.certificate),
                layout::TLS_KEY: bytes(&self.signer.key),
                layout::TLS_CA: bytes(&self.bundle()),
                NEXT_CERTIFICATE: next.map(|next| bytes(&next.certificate)),
                NEXT_KEY: next.map(|next| bytes(&next.key)),
                PREVIOUS_CERTIFICATE: previous.map(bytes),
            },
        })
    }
}
