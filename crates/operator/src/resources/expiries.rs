//! Reads certificate expiry times from a cluster's Secrets, skipping unparsable ones.

use std::collections::BTreeMap;

use manifests::names;
use wire::layout;

use super::fetch::Fetched;
use super::secrets::text;
use crate::pki;

/// Certificate expiry times as Unix timestamps.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Expiries {
    /// Expiry of the CA certificate.
    pub authority: Option<i64>,
    /// Expiry of each instance's certificate, by instance name.
    pub instances: BTreeMap<String, i64>,
}

impl Expiries {
    pub(super) fn of(fetched: &Fetched, cluster: &str) -> Self {
        let expiry = |secret: &str| {
            let certificate = text(&*fetched.secret(secret)?, layout::TLS_CERT)?;
            Some(pki::expiry(&certificate).ok()?.unix_timestamp())
        };
        let leaf = |ordinal: &u32| {
            let expiry = expiry(&names::tls_secret(cluster, *ordinal))?;
            Some((names::instance(cluster, *ordinal), expiry))
        };
        Self {
            authority: expiry(&names::ca_secret(cluster)),
            instances: fetched.ordinals.iter().filter_map(leaf).collect(),
        }
    }
}
