//! TLS configuration: server verification and the client certificate.

mod certificate;
mod trust;

use std::sync::Arc;

use etcd_backup_contract::error::InvalidInput;
use http::Uri;
use kube::client::ConfigExt;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, crypto};

use self::certificate::CertificateInfo;
use self::trust::{CertificateDefect, KubectlCertVerifier};

/// Which servers are trusted.
pub(super) enum ServerTrust {
    /// Trust the certificate authorities in this PEM data.
    Authorities(Vec<u8>),
    /// Trust the system's certificate authorities.
    System,
    /// Trust any server (`insecure-skip-tls-verify`).
    Insecure,
}

/// A client's certificate with its key.
#[derive(Clone)]
pub(super) struct ClientCertificate(Arc<CertifiedKey>);

impl ClientCertificate {
    /// Parses a PEM certificate chain and key. The rustls loader is not used, because it rejects
    /// X.509 version 1 certificates, which `openssl x509 -req` has long produced.
    pub(super) fn from_pem(certificates: &[u8], key: &[u8]) -> Result<Self, InvalidInput> {
        let describe = |defect: CertificateDefect| format!("the client certificate {defect}");
        let chain = certificate::parse_pem(certificates);
        let Some(Ok(leaf)) = chain.first().map(|leaf| CertificateInfo::from_der(leaf)) else {
            return Err(describe(CertificateDefect::Unreadable).into());
        };
        if let Some(kind) = leaf.unsupported_key {
            return Err(describe(CertificateDefect::UnsupportedKey(kind)).into());
        }
        let key = PrivateKeyDer::from_pem_slice(key)
            .map_err(|_| "the client key is not in PEM format, or has a passphrase")?;
        let key = crypto::ring::sign::any_supported_type(&key)
            .map_err(|_| "the client key is damaged or of an unsupported type")?;
        if !key
            .public_key()
            .is_some_and(|public| leaf.matches_key(&public))
        {
            return Err("the client key does not match the client certificate"
                .to_owned()
                .into());
        }
        Ok(Self(Arc::new(CertifiedKey::new(chain, key))))
    }
}

pub(super) fn client_config(
    trust: &ServerTrust,
    identity: Option<&ClientCertificate>,
) -> Result<ClientConfig, InvalidInput> {
    // Start from a `kube` configuration that trusts no server, or every server if verification is
    // disabled. Trusted CAs are added below. The URL is unused.
    let mut config = kube::Config::new(Uri::default());
    config.root_cert = Some(Vec::new());
    config.accept_invalid_certs = matches!(trust, ServerTrust::Insecure);
    let mut settings = config
        .rustls_client_config()
        .map_err(|error| error.to_string())?;

    let algorithms = settings.crypto_provider().signature_verification_algorithms;
    let verifier = match trust {
        ServerTrust::Authorities(pem) => Some(
            KubectlCertVerifier::from_certificates(certificate::parse_pem(pem), algorithms)
                .ok_or("the certificate authority has no certificate in PEM format")?,
        ),
        // If the system has no CA certificates, no server is trusted.
        ServerTrust::System => {
            let certificates = rustls_native_certs::load_native_certs().certs;
            KubectlCertVerifier::from_certificates(certificates, algorithms)
        }
        ServerTrust::Insecure => None,
    };
    if let Some(verifier) = verifier {
        settings
            .dangerous()
            .set_certificate_verifier(Arc::new(verifier));
    }
    if let Some(ClientCertificate(certified)) = identity {
        settings.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(certified.clone()));
    }
    Ok(settings)
}
