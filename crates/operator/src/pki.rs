//! Issues and inspects a cluster's PEM certificates: the CA, one certificate per instance, the
//! operator's in-memory client certificate and the optional game day client certificate. Callers
//! handle storage.

use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use time::{Duration, OffsetDateTime};
use wire::layout::{GAMEDAY_COMMON_NAME, INSTANCE_ORGANISATION, OPERATOR_COMMON_NAME};

const AUTHORITY_LIFE: Duration = Duration::days(3650);
/// Validity of instance and game day certificates. They are renewed after two thirds of it.
const LEAF_LIFE: Duration = Duration::days(90);
/// Validity of the operator's client certificate. It is renewed after two thirds of it.
pub(crate) const CLIENT_LIFE: Duration = Duration::days(7);
/// Certificates are backdated by this much to tolerate clock skew between nodes.
const CLOCK_TOLERANCE: Duration = Duration::minutes(10);

/// A certificate and its private key, as PEM.
#[derive(Clone, PartialEq, Eq)]
pub struct Pair {
    /// The certificate.
    pub certificate: String,
    /// The private key.
    pub key: String,
}

/// Omits the fields so that keys cannot be logged.
impl std::fmt::Debug for Pair {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Pair").finish_non_exhaustive()
    }
}

/// The parts of an instance's DNS names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InstanceName<'a> {
    /// `<cluster>-<ordinal>`.
    pub instance: &'a str,
    /// The name of the cluster and of its headless Service.
    pub cluster: &'a str,
    /// Namespace.
    pub namespace: &'a str,
}

impl InstanceName<'_> {
    /// The TLS server name that the operator verifies.
    pub fn server_name(&self) -> String {
        format!("{}.{}.{}.svc", self.instance, self.cluster, self.namespace)
    }

    /// All subject alternative names that the certificate needs.
    pub fn all(&self, ordinal: u32) -> Vec<String> {
        manifests::names::certificate(self.namespace, self.cluster, ordinal)
    }
}

/// A failure to issue or parse a certificate.
#[derive(Debug, thiserror::Error)]
pub enum PkiError {
    /// Key generation or signing failed.
    #[error("failed to generate {what}: {source}")]
    Make {
        /// Describes the certificate.
        what: &'static str,
        /// The underlying error.
        source: rcgen::Error,
    },
    /// The stored text is not a certificate or key.
    #[error("failed to parse {what}: {why}")]
    Read {
        /// Describes the certificate.
        what: &'static str,
        /// The parser's error message.
        why: String,
    },
}

/// Generates a self-signed CA.
pub fn authority(cluster: &str, now: OffsetDateTime) -> Result<Pair, PkiError> {
    let made = |source| PkiError::Make {
        what: "the certificate authority",
        source,
    };
    let mut params = CertificateParams::new(Vec::new()).map_err(made)?;
    params
        .distinguished_name
        .push(DnType::CommonName, format!("katazuke {cluster}"));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    valid(&mut params, now, AUTHORITY_LIFE);
    let key = KeyPair::generate().map_err(made)?;
    let certificate = params.self_signed(&key).map_err(made)?;
    Ok(Pair {
        certificate: certificate.pem(),
        key: key.serialize_pem(),
    })
}

/// Issues an instance's server and client certificate, used by both the agent and mysqld.
pub fn instance_leaf(
    authority: &Pair,
    ordinal: u32,
    name: InstanceName<'_>,
    now: OffsetDateTime,
) -> Result<Pair, PkiError> {
    let made = |source| PkiError::Make {
        what: "an instance's certificate",
        source,
    };
    let mut params = CertificateParams::new(name.all(ordinal)).map_err(made)?;
    params
        .distinguished_name
        .push(DnType::CommonName, name.instance);
    params
        .distinguished_name
        .push(DnType::OrganizationName, INSTANCE_ORGANISATION);
    params.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    valid(&mut params, now, LEAF_LIFE);
    sign(authority, params, made)
}

/// Issues the operator's client certificate.
pub fn operator_client(authority: &Pair, now: OffsetDateTime) -> Result<Pair, PkiError> {
    let made = |source| PkiError::Make {
        what: "the operator's certificate",
        source,
    };
    client(authority, OPERATOR_COMMON_NAME, (now, CLIENT_LIFE), made)
}

/// Issues the game day controller's client certificate.
pub fn game_day_client(authority: &Pair, now: OffsetDateTime) -> Result<Pair, PkiError> {
    let made = |source| PkiError::Make {
        what: "the game day client certificate",
        source,
    };
    client(authority, GAMEDAY_COMMON_NAME, (now, LEAF_LIFE), made)
}

/// Omits the organization, which marks a certificate as an instance's.
fn client(
    authority: &Pair,
    common_name: &str,
    (now, life): (OffsetDateTime, Duration),
    made: impl Fn(rcgen::Error) -> PkiError + Copy,
) -> Result<Pair, PkiError> {
    let mut params = CertificateParams::new(Vec::new()).map_err(made)?;
    params
        .distinguished_name
        .push(DnType::CommonName, common_name);
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    valid(&mut params, now, life);
    sign(authority, params, made)
}

fn valid(params: &mut CertificateParams, now: OffsetDateTime, life: Duration) {
    params.not_before = now - CLOCK_TOLERANCE;
    params.not_after = now + life;
}

fn sign(
    authority: &Pair,
    mut params: CertificateParams,
    made: impl Fn(rcgen::Error) -> PkiError + Copy,
) -> Result<Pair, PkiError> {
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.use_authority_key_identifier_extension = true;
    let signer = KeyPair::from_pem(&authority.key).map_err(made)?;
    let issuer = Issuer::from_ca_cert_pem(&authority.certificate, signer).map_err(made)?;
    let key = KeyPair::generate().map_err(made)?;
    let certificate = params.signed_by(&key, &issuer).map_err(made)?;
    Ok(Pair {
        certificate: certificate.pem(),
        key: key.serialize_pem(),
    })
}

/// Whether the CA's certificate and key can both be parsed.
pub fn can_sign(authority: &Pair) -> bool {
    let key = KeyPair::from_pem(&authority.key);
    key.is_ok_and(|key| Issuer::from_ca_cert_pem(&authority.certificate, key).is_ok())
}

/// Why a stored certificate must be reissued.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Renewal {
    /// The certificate, key or CA certificate is missing.
    Missing,
    /// It was stored with a different CA.
    OtherAuthority,
    /// The certificate or key cannot be parsed.
    Unreadable,
    /// A required DNS name is missing.
    OtherNames,
    /// Two thirds of the validity period have passed.
    Due,
}

/// Returns why a stored certificate must be reissued at `now`, if it must.
pub fn renewal(
    stored: Option<(&Pair, &str)>,
    authority: &str,
    names: &[String],
    now: OffsetDateTime,
) -> Option<Renewal> {
    let Some((leaf, trusted)) = stored else {
        return Some(Renewal::Missing);
    };
    if trusted != authority {
        return Some(Renewal::OtherAuthority);
    }
    let Ok(read) = read(&leaf.certificate) else {
        return Some(Renewal::Unreadable);
    };
    if KeyPair::from_pem(&leaf.key).is_err() {
        return Some(Renewal::Unreadable);
    }
    if names.iter().any(|wanted| !read.names.contains(wanted)) {
        return Some(Renewal::OtherNames);
    }
    due(read.not_before, read.not_after, now).then_some(Renewal::Due)
}

/// Returns the certificate's expiry time.
pub fn expiry(certificate: &str) -> Result<OffsetDateTime, PkiError> {
    Ok(read(certificate)?.not_after)
}

/// Returns the expiry time if the certificate has expired.
pub fn expired(certificate: &str, now: OffsetDateTime) -> Result<Option<OffsetDateTime>, PkiError> {
    let until = expiry(certificate)?;
    Ok((now >= until).then_some(until))
}

/// Whether two thirds of the validity period have passed.
fn due(not_before: OffsetDateTime, not_after: OffsetDateTime, now: OffsetDateTime) -> bool {
    now >= not_before + (not_after - not_before) * 2 / 3
}

struct Read {
    names: Vec<String>,
    not_before: OffsetDateTime,
    not_after: OffsetDateTime,
}

fn read(pem: &str) -> Result<Read, PkiError> {
    let unreadable = |why: String| PkiError::Read {
        what: "a stored certificate",
        why,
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
            .filter_map(|name| {
                if let x509_parser::extensions::GeneralName::DNSName(dns) = name {
                    Some((*dns).to_owned())
                } else {
                    None
                }
            })
            .collect(),
        Ok(None) => Vec::new(),
        Err(error) => return Err(unreadable(error.to_string())),
    };
    Ok(Read {
        names,
        not_before: certificate.validity().not_before.to_datetime(),
        not_after: certificate.validity().not_after.to_datetime(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAME: InstanceName<'static> = InstanceName {
        instance: "shop-1",
        cluster: "shop",
        namespace: "db",
    };

    fn at(day: i64) -> OffsetDateTime {
        OffsetDateTime::UNIX_EPOCH + Duration::days(20_000 + day)
    }

    #[test]
    fn a_fresh_leaf_is_kept_until_two_thirds_of_its_life() {
        let ca = authority("shop", at(0)).unwrap();
        let leaf = instance_leaf(&ca, 1, NAME, at(0)).unwrap();
        let stored = Some((&leaf, ca.certificate.as_str()));
        assert_eq!(renewal(stored, &ca.certificate, &NAME.all(1), at(0)), None);
        assert_eq!(renewal(stored, &ca.certificate, &NAME.all(1), at(59)), None);
        assert_eq!(
            renewal(stored, &ca.certificate, &NAME.all(1), at(60)),
            Some(Renewal::Due)
        );
        assert_eq!(
            renewal(stored, &ca.certificate, &NAME.all(1), at(400)),
            Some(Renewal::Due)
        );
    }

    /// Agents distinguish the operator, instances and game days only by certificate subject.
    #[test]
    fn a_client_has_its_common_name_and_no_organisation_and_is_no_server() {
        let ca = authority("shop", at(0)).unwrap();
        for (pair, name) in [
            (operator_client(&ca, at(0)).unwrap(), OPERATOR_COMMON_NAME),
            (game_day_client(&ca, at(0)).unwrap(), GAMEDAY_COMMON_NAME),
        ] {
            let (_, block) = x509_parser::pem::parse_x509_pem(pair.certificate.as_bytes()).unwrap();
            let certificate = block.parse_x509().unwrap();
            assert_eq!(certificate.subject().to_string(), format!("CN={name}"));
            let usage = certificate.extended_key_usage().unwrap().unwrap().value;
            assert_eq!((usage.client_auth, usage.server_auth), (true, false));
        }
    }

    #[test]
    fn the_certificate_for_game_days_is_renewed_like_a_leaf() {
        let ca = authority("shop", at(0)).unwrap();
        let client = game_day_client(&ca, at(0)).unwrap();
        let stored = Some((&client, ca.certificate.as_str()));
        let renewal = |day| renewal(stored, &ca.certificate, &[], at(day));
        assert_eq!((renewal(59), renewal(60)), (None, Some(Renewal::Due)));
    }

    #[test]
    fn an_authority_is_expired_from_the_end_of_its_life_on() {
        let ca = authority("shop", at(0)).unwrap().certificate;
        let end = at(0) + AUTHORITY_LIFE;
        assert_eq!(expired(&ca, end - Duration::seconds(1)).unwrap(), None);
        assert_eq!(expired(&ca, end).unwrap(), Some(end));
        assert!(expired("corrupt", end).is_err());
    }

    #[test]
    fn a_leaf_of_another_authority_or_name_or_none_is_made_anew() {
        let ca = authority("shop", at(0)).unwrap();
        let other = authority("shop", at(0)).unwrap();
        let leaf = instance_leaf(&ca, 1, NAME, at(0)).unwrap();
        let stored = Some((&leaf, ca.certificate.as_str()));
        assert_eq!(
            renewal(None, &ca.certificate, &NAME.all(1), at(0)),
            Some(Renewal::Missing)
        );
        assert_eq!(
            renewal(stored, &other.certificate, &NAME.all(1), at(0)),
            Some(Renewal::OtherAuthority)
        );
        let moved = InstanceName {
            namespace: "elsewhere",
            ..NAME
        };
        assert_eq!(
            renewal(stored, &ca.certificate, &moved.all(1), at(0)),
            Some(Renewal::OtherNames)
        );
        let torn = Pair {
            certificate: "corrupt".into(),
            key: leaf.key.clone(),
        };
        assert_eq!(
            renewal(
                Some((&torn, &ca.certificate)),
                &ca.certificate,
                &NAME.all(1),
                at(0)
            ),
            Some(Renewal::Unreadable)
        );
    }
}
