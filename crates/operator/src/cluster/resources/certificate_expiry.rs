//! Reads certificate expiry times from a cluster's Secrets, skipping unparsable ones.

use std::collections::BTreeMap;

use manifests::names;
use wire::layout;

use super::fetch::OwnedObjects;
use super::secrets::secret_value;
use crate::pki;

/// Certificate expiry times as Unix timestamps.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CertificateExpiries {
    /// Expiry of the CA certificate.
    pub ca: Option<i64>,
    /// Expiry of each instance's certificate, by instance name.
    pub instances: BTreeMap<String, i64>,
}

impl CertificateExpiries {
    pub(super) fn from_secrets(objects: &OwnedObjects, cluster: &str) -> Self {
        let expiry = |secret: &str| {
            let certificate = secret_value(&*objects.secret(secret)?, layout::TLS_CERT)?;
            Some(pki::expiry(&certificate).ok()?.unix_timestamp())
        };
        let instance_expiry = |ordinal: &u32| {
            let expiry = expiry(&names::tls_secret(cluster, *ordinal))?;
            Some((names::instance(cluster, *ordinal), expiry))
        };
        Self {
            ca: expiry(&names::ca_secret(cluster)),
            instances: objects
                .ordinals
                .iter()
                .filter_map(instance_expiry)
                .collect(),
        }
    }
}
