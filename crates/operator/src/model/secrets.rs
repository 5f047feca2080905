//! Reads the values of Secrets.

use k8s_openapi::api::core::v1::Secret;
use wire::layout;

use crate::pki::CertificateAndKey;

pub(crate) fn certificate_and_key(secret: &Secret) -> Option<CertificateAndKey> {
    Some(CertificateAndKey {
        certificate: secret_value(secret, layout::TLS_CERT)?,
        key: secret_value(secret, layout::TLS_KEY)?,
    })
}

pub(crate) fn secret_value(secret: &Secret, key: &str) -> Option<String> {
    let bytes = secret.data.as_ref()?.get(key)?;
    String::from_utf8(bytes.0.clone())
        .ok()
        .filter(|text| !text.is_empty())
}
