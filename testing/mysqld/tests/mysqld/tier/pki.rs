//! A per-cluster test CA that issues certificates like the operator's.

use std::{fs, path::Path, sync::Arc};

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, SanType,
};
use rustls::{
    ClientConfig, RootCertStore,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
};
use wire::layout;

/// The name of the primary Service, which the certificate of every instance has.
pub const PRIMARY_SERVICE: &str = "shop-primary.test.svc";

pub struct TestCa {
    issuer: CertifiedIssuer<'static, KeyPair>,
}

impl TestCa {
    pub fn new() -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params
            .distinguished_name
            .push(DnType::CommonName, "a cluster's authority");
        let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        Self { issuer }
    }

    /// Issues a certificate and returns it with its key, both as PEM.
    fn issue(&self, common_name: &str, organisation: Option<&str>) -> (String, String) {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::default();
        if let Some(organisation) = organisation {
            params
                .distinguished_name
                .push(DnType::OrganizationName, organisation);
        }
        params
            .distinguished_name
            .push(DnType::CommonName, common_name);
        params.subject_alt_names = vec![
            SanType::IpAddress([127, 0, 0, 1].into()),
            SanType::DnsName(common_name.try_into().unwrap()),
        ];
        if organisation == Some(layout::INSTANCE_ORGANIZATION) {
            let service = SanType::DnsName(PRIMARY_SERVICE.try_into().unwrap());
            params.subject_alt_names.push(service);
        }
        params.extended_key_usages = vec![
            ExtendedKeyUsagePurpose::ServerAuth,
            ExtendedKeyUsagePurpose::ClientAuth,
        ];
        // The operator sets this too. Without it, OpenSSL picks the first of two CAs with the same
        // name as the issuer, and mysqld rejects the certificate.
        params.use_authority_key_identifier_extension = true;
        let certificate = params.signed_by(&key, &self.issuer).unwrap();
        (certificate.pem(), key.serialize_pem())
    }

    /// Writes the files of an instance's TLS Secret to `directory`.
    pub fn write_tls_files(&self, directory: &Path, instance: &str) {
        self.write_tls_files_in_organization(directory, instance, layout::INSTANCE_ORGANIZATION);
    }

    /// Writes the files of a TLS Secret with the given subject to `directory`.
    pub fn write_tls_files_in_organization(
        &self,
        directory: &Path,
        common_name: &str,
        organization: &str,
    ) {
        let (certificate, key) = self.issue(common_name, Some(organization));
        fs::create_dir_all(directory).unwrap();
        fs::write(directory.join(layout::TLS_CA), self.issuer.pem()).unwrap();
        fs::write(directory.join(layout::TLS_CERT), certificate).unwrap();
        fs::write(directory.join(layout::TLS_KEY), key).unwrap();
    }

    /// Returns a TLS client with the given common name.
    pub fn client(&self, common_name: &str) -> Arc<ClientConfig> {
        self.client_in_organization(common_name, None)
    }

    /// Returns a TLS client with the given common name and organization.
    pub fn client_in_organization(
        &self,
        common_name: &str,
        organisation: Option<&str>,
    ) -> Arc<ClientConfig> {
        client_config(&self.pem(), self.issue(common_name, organisation))
    }

    /// Returns a TLS client and its PEM certificate.
    pub fn client_with_certificate(&self, common_name: &str) -> (Arc<ClientConfig>, String) {
        let (certificate, key) = self.issue(common_name, None);
        (
            client_config(&self.pem(), (certificate.clone(), key)),
            certificate,
        )
    }

    /// Returns a TLS client that is signed by this CA but trusts the `trusted` CA.
    pub fn client_trusting(&self, trusted: &str, common_name: &str) -> Arc<ClientConfig> {
        client_config(trusted, self.issue(common_name, None))
    }

    pub fn pem(&self) -> String {
        self.issuer.pem()
    }
}

fn client_config(trusted: &str, (certificate, key): (String, String)) -> Arc<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots
        .add(CertificateDer::from_pem_slice(trusted.as_bytes()).unwrap())
        .unwrap();
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_client_auth_cert(
            vec![CertificateDer::from_pem_slice(certificate.as_bytes()).unwrap()],
            PrivateKeyDer::from_pem_slice(key.as_bytes()).unwrap(),
        )
        .unwrap();
    config.alpn_protocols = vec![b"h2".to_vec()];
    Arc::new(config)
}
