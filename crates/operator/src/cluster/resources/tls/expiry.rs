//! Reads certificate expiry times from a cluster's Secrets, skipping unparsable ones.

use std::collections::BTreeMap;
use std::fmt::Debug;

use manifests::names;
use wire::layout;

use crate::cluster::resources::owned_objects::OwnedObjects;
use crate::cluster::resources::secrets::secret_value;
use crate::pki;

/// Certificate expiry times as Unix timestamps.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CertificateExpiries {
    /// Expiry of the CA certificate.
    pub ca: Option<i64>,
    /// Expiry of each instance's certificate, by instance name.
    pub instances: BTreeMap<String, i64>,
}

pub(crate) fn read_expiries(objects: &OwnedObjects, cluster: &str) -> CertificateExpiries {
    let expiry = |secret: &str| {
        let certificate = secret_value(&*objects.secret(secret)?, layout::TLS_CERT)?;
        Some(pki::expiry(&certificate).ok()?.unix_timestamp())
    };
    let instance_expiry = |ordinal: &u32| {
        let expiry = expiry(&names::tls_secret(cluster, *ordinal))?;
        Some((names::instance(cluster, *ordinal), expiry))
    };
    CertificateExpiries {
        ca: expiry(&names::ca_secret(cluster)),
        instances: objects
            .ordinals
            .iter()
            .filter_map(instance_expiry)
            .collect(),
    }
}
