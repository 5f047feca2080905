//! Mutual TLS configuration. The mounted certificates are reloaded when they change, so renewal
//! needs no restart.

use std::{
    io,
    path::PathBuf,
    sync::{Arc, Mutex},
    time::SystemTime,
};

use rustls::{
    ClientConfig, RootCertStore, ServerConfig,
    crypto::CryptoProvider,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    server::WebPkiClientVerifier,
};
use tokio_rustls::TlsAcceptor;
use wire::layout;

use crate::{lock, options::Options};

/// The certificates cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TlsError {
    #[error("failed to read {path}: {source}")]
    Read { path: PathBuf, source: io::Error },
    #[error("failed to load PEM file {path}: {source}")]
    Pem {
        path: PathBuf,
        source: rustls::pki_types::pem::Error,
    },
    #[error("invalid CA bundle: {0}")]
    Verifier(#[from] rustls::server::VerifierBuilderError),
    #[error(transparent)]
    Rustls(#[from] rustls::Error),
}

/// Server TLS configuration that is reloaded when a file changes.
pub(crate) struct Served {
    options: Options,
    current: Mutex<(Vec<Option<SystemTime>>, Arc<ServerConfig>)>,
}

impl Served {
    pub(crate) fn read(options: &Options) -> Result<Self, TlsError> {
        let current = Mutex::new((changed_at(options), Arc::new(server(options)?)));
        Ok(Self {
            options: options.clone(),
            current,
        })
    }

    /// Keeps the previous certificates if the new ones are invalid.
    pub(crate) fn acceptor(&self) -> TlsAcceptor {
        let mut current = lock(&self.current);
        let changed_at = changed_at(&self.options);
        if current.0 != changed_at {
            match server(&self.options) {
                Ok(config) => *current = (changed_at, Arc::new(config)),
                Err(error) => {
                    tracing::error!(%error, "failed to load new certificates; keeping the old ones");
                }
            }
        }
        TlsAcceptor::from(Arc::clone(&current.1))
    }
}

/// Returns the modification times of the TLS files.
pub(crate) fn changed_at(options: &Options) -> Vec<Option<SystemTime>> {
    [layout::TLS_CA, layout::TLS_CERT, layout::TLS_KEY]
        .iter()
        .map(|file| {
            std::fs::metadata(options.tls(file))
                .and_then(|meta| meta.modified())
                .ok()
        })
        .collect()
}

/// The parsed contents of the mounted TLS files.
struct Mounted {
    provider: Arc<CryptoProvider>,
    roots: RootCertStore,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
}

impl Mounted {
    fn read(options: &Options) -> Result<Self, TlsError> {
        let certificates = |file| -> Result<Vec<CertificateDer<'static>>, TlsError> {
            let path = options.tls(file);
            let pem = std::fs::read(&path).map_err(|source| TlsError::Read {
                path: path.clone(),
                source,
            })?;
            CertificateDer::pem_slice_iter(&pem)
                .collect::<Result<_, _>>()
                .map_err(|source| TlsError::Pem { path, source })
        };
        let mut roots = RootCertStore::empty();
        for certificate in certificates(layout::TLS_CA)? {
            roots.add(certificate)?;
        }
        let path = options.tls(layout::TLS_KEY);
        let key =
            PrivateKeyDer::from_pem_file(&path).map_err(|source| TlsError::Pem { path, source })?;
        Ok(Self {
            provider: Arc::new(rustls::crypto::ring::default_provider()),
            roots,
            chain: certificates(layout::TLS_CERT)?,
            key,
        })
    }
}

fn server(options: &Options) -> Result<ServerConfig, TlsError> {
    let Mounted {
        provider,
        roots,
        chain,
        key,
    } = Mounted::read(options)?;
    let verifier =
        WebPkiClientVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider))
            .build()?;
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_client_cert_verifier(verifier)
        .with_single_cert(chain, key)?;
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok(config)
}

/// Builds the configuration for requests to peer agents.
pub(crate) fn client(options: &Options) -> Result<ClientConfig, TlsError> {
    let Mounted {
        provider,
        roots,
        chain,
        key,
    } = Mounted::read(options)?;
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_client_auth_cert(chain, key)?;
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(config)
}
