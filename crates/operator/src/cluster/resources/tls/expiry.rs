//! Reads certificate expiry times from a cluster's Secrets, skipping unparsable ones.

use manifests::names;
use wire::layout;

use crate::cluster::resources::owned_objects::OwnedObjects;
use crate::context::CertificateExpiries;
use crate::model::secrets::secret_value;
use crate::pki;

pub(crate) fn read_expiries(objects: &OwnedObjects, cluster: &str) -> CertificateExpiries {
    let expiry = |secret: &str| {
        let certificate = secret_value(&*objects.secret(secret)?, layout::TLS_CERT)?;
        Some(pki::expiry(&certificate).ok()?.unix_timestamp())
    };
    let instance_expiry = |ordinal: &u32| {
        let expiry = expiry(&names::tls_secret(cluster, *ordinal))?;
        Some((names::instance(cluster, *ordinal), expiry))
    };
    let supplied = objects.ordinals.iter().find_map(|ordinal| {
        let secret = objects.secret(&names::tls_secret(cluster, *ordinal))?;
        pki::validity(&secret_value(&secret, layout::TLS_SERVER_CERT)?)
    });
    CertificateExpiries {
        supplied,
        ca: expiry(&names::ca_secret(cluster)),
        instances: objects
            .ordinals
            .iter()
            .filter_map(instance_expiry)
            .collect(),
    }
}
