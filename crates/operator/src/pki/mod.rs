//! Issues and inspects a cluster's PEM certificates: the CA, one certificate per instance, the
//! operator's in-memory client certificate and the optional game day, backup and proxy
//! certificates. Callers handle storage.

pub(crate) mod supplied;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::Range;

use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use time::{Duration, OffsetDateTime};
use wire::layout::{GAMEDAY_COMMON_NAME, INSTANCE_ORGANIZATION, OPERATOR_COMMON_NAME};
use x509_parser::extensions::GeneralName;

const CA_VALIDITY: Duration = Duration::days(3650);
/// Validity of instance and game day certificates. They are renewed after two thirds of it.
const CERTIFICATE_VALIDITY: Duration = Duration::days(90);
/// Validity of the operator's client certificate. It is renewed after half of it.
pub(crate) const OPERATOR_CERTIFICATE_VALIDITY: Duration = Duration::days(7);
/// Certificates are backdated by this much to tolerate clock skew between nodes.
const CLOCK_TOLERANCE: Duration = Duration::minutes(10);

/// A certificate and its private key, as PEM.
#[derive(Clone, PartialEq, Eq)]
pub struct CertificateAndKey {
    pub certificate: String,
    pub key: String,
}

/// Omits the fields so that keys cannot be logged.
impl std::fmt::Debug for CertificateAndKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CertificateAndKey").finish_non_exhaustive()
    }
}

/// The parts of an instance's DNS names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InstanceName<'a> {
    /// `<cluster>-<ordinal>`.
    pub instance: &'a str,
    /// The name of the cluster and of its headless Service.
    pub cluster: &'a str,
    pub namespace: &'a str,
}

impl InstanceName<'_> {
    /// The TLS server name that the operator verifies.
    pub fn server_name(&self) -> String {
        format!("{}.{}.{}.svc", self.instance, self.cluster, self.namespace)
    }
}

#[derive(Debug, thiserror::Error)]
pub enum PkiError {
    #[error("failed to generate {subject}: {source}")]
    Generate {
        subject: &'static str,
        source: rcgen::Error,
    },
    #[error("failed to parse {subject}: {reason}")]
    Parse {
        subject: &'static str,
        reason: String,
    },
}

pub fn generate_ca(cluster: &str, now: OffsetDateTime) -> Result<CertificateAndKey, PkiError> {
    let to_error = |source| PkiError::Generate {
        subject: "the certificate authority",
        source,
    };
    let mut params = CertificateParams::new(Vec::new()).map_err(to_error)?;
    params
        .distinguished_name
        .push(DnType::CommonName, format!("katazuke {cluster}"));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    set_validity(&mut params, now, CA_VALIDITY);
    let key = KeyPair::generate().map_err(to_error)?;
    let certificate = params.self_signed(&key).map_err(to_error)?;
    Ok(CertificateAndKey {
        certificate: certificate.pem(),
        key: key.serialize_pem(),
    })
}

/// Issues an instance's server and client certificate, used by both the agent and mysqld.
pub fn issue_instance_certificate(
    ca: &CertificateAndKey,
    instance: &str,
    alternative_names: Vec<String>,
    now: OffsetDateTime,
) -> Result<CertificateAndKey, PkiError> {
    let to_error = |source| PkiError::Generate {
        subject: "an instance's certificate",
        source,
    };
    let subject = (instance, INSTANCE_ORGANIZATION);
    issue_server_certificate(ca, subject, alternative_names, now, to_error)
}

/// Issues the certificate that proxies present to clients and agents. Its organization keeps agents
/// and mysqld from accepting it as an instance's.
pub fn issue_proxy_certificate(
    ca: &CertificateAndKey,
    cluster: &str,
    alternative_names: Vec<String>,
    now: OffsetDateTime,
) -> Result<CertificateAndKey, PkiError> {
    let to_error = |source| PkiError::Generate {
        subject: "the proxy's certificate",
        source,
    };
    let common_name = wire::proxy::common_name(cluster);
    let subject = (common_name.as_str(), wire::proxy::ORGANIZATION);
    issue_server_certificate(ca, subject, alternative_names, now, to_error)
}

fn issue_server_certificate(
    ca: &CertificateAndKey,
    (common_name, organization): (&str, &str),
    alternative_names: Vec<String>,
    now: OffsetDateTime,
    to_error: impl Fn(rcgen::Error) -> PkiError + Copy,
) -> Result<CertificateAndKey, PkiError> {
    let mut params = CertificateParams::new(alternative_names).map_err(to_error)?;
    let subject = &mut params.distinguished_name;
    subject.push(DnType::CommonName, common_name);
    subject.push(DnType::OrganizationName, organization);
    params.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    set_validity(&mut params, now, CERTIFICATE_VALIDITY);
    sign(ca, params, to_error)
}

pub fn issue_operator_certificate(
    ca: &CertificateAndKey,
    now: OffsetDateTime,
) -> Result<CertificateAndKey, PkiError> {
    let to_error = |source| PkiError::Generate {
        subject: "the operator's certificate",
        source,
    };
    issue_client_certificate(
        ca,
        OPERATOR_COMMON_NAME,
        now,
        OPERATOR_CERTIFICATE_VALIDITY,
        to_error,
    )
}

pub fn issue_game_day_certificate(
    ca: &CertificateAndKey,
    now: OffsetDateTime,
) -> Result<CertificateAndKey, PkiError> {
    let to_error = |source| PkiError::Generate {
        subject: "the game day client certificate",
        source,
    };
    issue_client_certificate(ca, GAMEDAY_COMMON_NAME, now, CERTIFICATE_VALIDITY, to_error)
}

/// Issues the client certificate of the archiver and backup Jobs. mysqld compares the whole
/// subject, which has the same form as an instance's.
pub fn issue_backup_certificate(
    ca: &CertificateAndKey,
    cluster: &str,
    now: OffsetDateTime,
) -> Result<CertificateAndKey, PkiError> {
    let to_error = |source| PkiError::Generate {
        subject: "the backup client certificate",
        source,
    };
    let mut params = CertificateParams::new(Vec::new()).map_err(to_error)?;
    let subject = &mut params.distinguished_name;
    subject.push(
        DnType::CommonName,
        wire::backup::backup_common_name(cluster),
    );
    subject.push(DnType::OrganizationName, INSTANCE_ORGANIZATION);
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    set_validity(&mut params, now, CERTIFICATE_VALIDITY);
    sign(ca, params, to_error)
}

/// Omits the organization, which marks a certificate as an instance's.
fn issue_client_certificate(
    ca: &CertificateAndKey,
    common_name: &str,
    now: OffsetDateTime,
    validity: Duration,
    to_error: impl Fn(rcgen::Error) -> PkiError + Copy,
) -> Result<CertificateAndKey, PkiError> {
    let mut params = CertificateParams::new(Vec::new()).map_err(to_error)?;
    params
        .distinguished_name
        .push(DnType::CommonName, common_name);
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    set_validity(&mut params, now, validity);
    sign(ca, params, to_error)
}

fn set_validity(params: &mut CertificateParams, now: OffsetDateTime, validity: Duration) {
    params.not_before = now - CLOCK_TOLERANCE;
    params.not_after = now + validity;
}

fn sign(
    ca: &CertificateAndKey,
    mut params: CertificateParams,
    to_error: impl Fn(rcgen::Error) -> PkiError + Copy,
) -> Result<CertificateAndKey, PkiError> {
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.use_authority_key_identifier_extension = true;
    let signer = KeyPair::from_pem(&ca.key).map_err(to_error)?;
    let issuer = Issuer::from_ca_cert_pem(&ca.certificate, signer).map_err(to_error)?;
    let key = KeyPair::generate().map_err(to_error)?;
    let certificate = params.signed_by(&key, &issuer).map_err(to_error)?;
    Ok(CertificateAndKey {
        certificate: certificate.pem(),
        key: key.serialize_pem(),
    })
}

/// Whether the CA's certificate and key can both be parsed.
pub fn can_sign(ca: &CertificateAndKey) -> bool {
    let key = KeyPair::from_pem(&ca.key);
    key.is_ok_and(|key| Issuer::from_ca_cert_pem(&ca.certificate, key).is_ok())
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RenewalReason {
    /// The certificate, key or CA certificate is missing.
    Missing,
    /// It was stored with a different CA.
    CaChanged,
    /// The certificate or key cannot be parsed.
    Unreadable,
    /// The subject alternative names differ from the required ones.
    NamesChanged,
    /// Two thirds of the validity period have passed.
    Due,
    /// It was issued while the clock was ahead.
    NotYetValid,
}

/// Returns why a stored certificate must be reissued at `now`, if it must.
pub fn renewal_reason(
    stored: Option<(&CertificateAndKey, &str)>,
    ca: &str,
    names: &[String],
    now: OffsetDateTime,
) -> Option<RenewalReason> {
    let Some((issued, trusted)) = stored else {
        return Some(RenewalReason::Missing);
    };
    if !is_signer_of(ca, trusted) {
        return Some(RenewalReason::CaChanged);
    }
    let Ok(parsed) = parse_certificate(&issued.certificate) else {
        return Some(RenewalReason::Unreadable);
    };
    if KeyPair::from_pem(&issued.key).is_err() {
        return Some(RenewalReason::Unreadable);
    }
    if parsed.names != names.iter().cloned().collect() {
        return Some(RenewalReason::NamesChanged);
    }
    // If the CA is not valid yet either, this clock may be behind, and a new certificate could
    // already have expired.
    if now < parsed.not_before && future_start(ca, now).is_none() {
        return Some(RenewalReason::NotYetValid);
    }
    is_renewal_due(parsed.not_before, parsed.not_after, now).then_some(RenewalReason::Due)
}

/// Whether `ca` signed the certificate that is stored with `bundle`, which starts with its signer.
pub(crate) fn is_signer_of(ca: &str, bundle: &str) -> bool {
    bundle.starts_with(ca.trim_end())
}

/// Returns the start of the validity period if it is after `now`.
pub(crate) fn future_start(certificate: &str, now: OffsetDateTime) -> Option<OffsetDateTime> {
    let start = parse_certificate(certificate).ok()?.not_before;
    (now < start).then_some(start)
}

/// Returns the validity period as Unix times.
pub(crate) fn validity(certificate: &str) -> Option<Range<i64>> {
    let parsed = parse_certificate(certificate).ok()?;
    Some(parsed.not_before.unix_timestamp()..parsed.not_after.unix_timestamp())
}

pub fn expiry(certificate: &str) -> Result<OffsetDateTime, PkiError> {
    Ok(parse_certificate(certificate)?.not_after)
}

/// Returns the expiry time if the certificate has expired.
pub fn expired_at(
    certificate: &str,
    now: OffsetDateTime,
) -> Result<Option<OffsetDateTime>, PkiError> {
    let until = expiry(certificate)?;
    Ok((now >= until).then_some(until))
}

/// Whether two thirds of the validity period have passed.
fn is_renewal_due(
    not_before: OffsetDateTime,
    not_after: OffsetDateTime,
    now: OffsetDateTime,
) -> bool {
    now >= not_before + (not_after - not_before) * 2 / 3
}

struct ParsedCertificate {
    names: BTreeSet<String>,
    not_before: OffsetDateTime,
    not_after: OffsetDateTime,
}

fn parse_certificate(pem: &str) -> Result<ParsedCertificate, PkiError> {
    let unreadable = |reason: String| PkiError::Parse {
        subject: "a stored certificate",
        reason,
    };
    let (_, block) = x509_parser::pem::parse_x509_pem(pem.as_bytes())
        .map_err(|error| unreadable(error.to_string()))?;
    let certificate = block
        .parse_x509()
        .map_err(|error| unreadable(error.to_string()))?;
    let names = match certificate.subject_alternative_name() {
        Ok(Some(names)) => names
            .value
            .general_names
            .iter()
            .filter_map(alternative_name)
            .collect(),
        Ok(None) => BTreeSet::new(),
        Err(error) => return Err(unreadable(error.to_string())),
    };
    Ok(ParsedCertificate {
        names,
        not_before: certificate.validity().not_before.to_datetime(),
        not_after: certificate.validity().not_after.to_datetime(),
    })
}

fn alternative_name(name: &GeneralName<'_>) -> Option<String> {
    if let GeneralName::DNSName(name) = name {
        return Some((*name).to_owned());
    }
    let GeneralName::IPAddress(bytes) = name else {
        return None;
    };
    let v4 = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
    let address = v4.or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from));
    Some(address.ok()?.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names() -> Vec<String> {
        ["shop-1.shop.db.svc", "192.0.2.10", "2001:db8::1"]
            .map(str::to_owned)
            .into()
    }

    fn at_day(day: i64) -> OffsetDateTime {
        OffsetDateTime::UNIX_EPOCH + Duration::days(20_000 + day)
    }

    #[test]
    fn renews_certificate_after_two_thirds_of_validity() {
        let ca = generate_ca("shop", at_day(0)).unwrap();
        let issued = issue_instance_certificate(&ca, "shop-1", names(), at_day(0)).unwrap();
        let stored = Some((&issued, ca.certificate.as_str()));
        assert_eq!(
            renewal_reason(stored, &ca.certificate, &names(), at_day(0)),
            None
        );
        assert_eq!(
            renewal_reason(stored, &ca.certificate, &names(), at_day(59)),
            None
        );
        assert_eq!(
            renewal_reason(stored, &ca.certificate, &names(), at_day(60)),
            Some(RenewalReason::Due)
        );
        assert_eq!(
            renewal_reason(stored, &ca.certificate, &names(), at_day(400)),
            Some(RenewalReason::Due)
        );
    }

    /// Agents distinguish the operator, instances and game days only by certificate subject.
    #[test]
    fn client_certificate_has_only_common_name_and_client_usage() {
        let ca = generate_ca("shop", at_day(0)).unwrap();
        for (pair, name) in [
            (
                issue_operator_certificate(&ca, at_day(0)).unwrap(),
                OPERATOR_COMMON_NAME,
            ),
            (
                issue_game_day_certificate(&ca, at_day(0)).unwrap(),
                GAMEDAY_COMMON_NAME,
            ),
        ] {
            let (_, block) = x509_parser::pem::parse_x509_pem(pair.certificate.as_bytes()).unwrap();
            let certificate = block.parse_x509().unwrap();
            assert_eq!(certificate.subject().to_string(), format!("CN={name}"));
            let usage = certificate.extended_key_usage().unwrap().unwrap().value;
            assert_eq!((usage.client_auth, usage.server_auth), (true, false));
        }
    }

    #[test]
    fn proxy_certificate_has_its_own_subject() {
        let ca = generate_ca("shop", at_day(0)).unwrap();
        let issued = issue_proxy_certificate(&ca, "shop", names(), at_day(0)).unwrap();
        let (_, pem) = x509_parser::pem::parse_x509_pem(issued.certificate.as_bytes()).unwrap();
        let subject = pem.parse_x509().unwrap().subject().to_string();
        assert_eq!(subject, "CN=shop-proxy, O=katazuke-proxy");
    }

    #[test]
    fn renews_game_day_certificate_on_same_schedule() {
        let ca = generate_ca("shop", at_day(0)).unwrap();
        let client = issue_game_day_certificate(&ca, at_day(0)).unwrap();
        let stored = Some((&client, ca.certificate.as_str()));
        let renewal = |day| renewal_reason(stored, &ca.certificate, &[], at_day(day));
        assert_eq!((renewal(59), renewal(60)), (None, Some(RenewalReason::Due)));
    }

    #[test]
    fn ca_expires_at_end_of_validity() {
        let ca = generate_ca("shop", at_day(0)).unwrap().certificate;
        let end = at_day(0) + CA_VALIDITY;
        assert_eq!(expired_at(&ca, end - Duration::seconds(1)).unwrap(), None);
        assert_eq!(expired_at(&ca, end).unwrap(), Some(end));
        assert!(expired_at("corrupt", end).is_err());
    }

    #[test]
    fn reissues_missing_mismatched_or_corrupt_certificate() {
        let ca = generate_ca("shop", at_day(0)).unwrap();
        let other = generate_ca("shop", at_day(0)).unwrap();
        let issued = issue_instance_certificate(&ca, "shop-1", names(), at_day(0)).unwrap();
        let stored = Some((&issued, ca.certificate.as_str()));
        assert_eq!(
            renewal_reason(None, &ca.certificate, &names(), at_day(0)),
            Some(RenewalReason::Missing)
        );
        assert_eq!(
            renewal_reason(stored, &other.certificate, &names(), at_day(0)),
            Some(RenewalReason::CaChanged)
        );
        let more = [names(), vec!["db.example.com".to_owned()]].concat();
        for changed in [&more[..], &more[1..3]] {
            assert_eq!(
                renewal_reason(stored, &ca.certificate, changed, at_day(0)),
                Some(RenewalReason::NamesChanged)
            );
        }
        let corrupt = CertificateAndKey {
            certificate: "corrupt".into(),
            key: issued.key.clone(),
        };
        assert_eq!(
            renewal_reason(
                Some((&corrupt, &ca.certificate)),
                &ca.certificate,
                &names(),
                at_day(0)
            ),
            Some(RenewalReason::Unreadable)
        );
    }
}
