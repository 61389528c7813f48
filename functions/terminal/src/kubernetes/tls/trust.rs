//! Rejects every server that kubectl would reject (`Certificate.Verify` in Go's `crypto/x509`).
//!
//! rustls checks signatures, names, name constraints and the leaf certificate. This module covers
//! the differences: rustls treats a trust anchor as just a name and a key, ignores key usage, and
//! does not accept the server's own certificate as a trust anchor.

use std::sync::Arc;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{self, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, DigitallySignedStruct, Error, OtherError, RootCertStore, SignatureScheme,
};

use super::certificate::{CertificateInfo, CertificateRole};

/// The reason why a certificate is invalid.
#[derive(Debug, thiserror::Error)]
pub(super) enum CertificateDefect {
    #[error("cannot be read")]
    Unreadable,
    #[error("expired on {}", .0.date())]
    Expired(DateTime),
    #[error("is not valid before {0} UTC")]
    NotYetValid(DateTime),
    #[error("is not meant for servers (extended key usage)")]
    NotForServers,
    #[error("has an unknown critical extension")]
    UnknownExtension,
    #[error("is not marked as a CA (basic constraints)")]
    NotCa,
    #[error("may not sign certificates (key usage)")]
    SigningNotAllowed,
    #[error("has unsupported key type {0}. Use P-256, P-384 or RSA-2048")]
    UnsupportedKey(String),
}

/// The reason why a server is not trusted.
#[derive(Debug, thiserror::Error)]
enum ServerTrustError {
    #[error("its certificate {0}")]
    Server(CertificateDefect),
    #[error("its CA certificate {0}")]
    Authority(CertificateDefect),
}

impl From<ServerTrustError> for Error {
    fn from(trust_error: ServerTrustError) -> Self {
        Self::Other(OtherError(Arc::new(trust_error)))
    }
}

#[derive(Debug)]
pub(super) struct KubectlCertVerifier {
    authorities: Vec<TrustedCa>,
    algorithms: WebPkiSupportedAlgorithms,
}

#[derive(Debug)]
struct TrustedCa {
    encoded: CertificateDer<'static>,
    fields: CertificateInfo,
    /// A root store with only this CA, to identify which CA signed a chain.
    store: RootCertStore,
}

impl KubectlCertVerifier {
    /// Creates a verifier that trusts these CAs. Returns `None` if none of them can be parsed.
    pub(super) fn from_certificates(
        certificates: Vec<CertificateDer<'static>>,
        algorithms: WebPkiSupportedAlgorithms,
    ) -> Option<Self> {
        let authorities: Vec<_> = certificates
            .into_iter()
            .filter_map(TrustedCa::from_der)
            .collect();
        if authorities.is_empty() {
            return None;
        }
        Some(Self {
            authorities,
            algorithms,
        })
    }

    /// Verifies that the server's certificate chains to a CA that is permitted to sign it.
    fn verify_chain(
        &self,
        leaf: &ParsedCertificate<'_>,
        presented: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        let mut intermediates = presented.to_vec();
        intermediates.retain(|encoded| {
            CertificateInfo::from_der(encoded)
                .is_ok_and(|fields| check_issuer(&fields, now).is_ok())
        });
        let mut last_error = CertificateError::UnknownIssuer.into();
        for TrustedCa { fields, store, .. } in &self.authorities {
            // Enforce the CA's path length limit by passing rustls at most that many intermediates.
            let mut allowed = intermediates.clone();
            if let CertificateRole::Authority {
                max_intermediates: Some(limit),
            } = fields.role
            {
                allowed.truncate(limit);
            }
            let algorithms = self.algorithms.all;
            let signed =
                verify_server_cert_signed_by_trust_anchor(leaf, store, &allowed, now, algorithms);
            if signed == Err(CertificateError::UnknownIssuer.into()) {
                continue;
            }
            last_error = match (check_issuer(fields, now), signed) {
                (Ok(()), Ok(())) => return Ok(()),
                (Err(defect), _) => ServerTrustError::Authority(defect).into(),
                (Ok(()), Err(error)) => error,
            };
        }
        Err(last_error)
    }
}

impl TrustedCa {
    fn from_der(encoded: CertificateDer<'static>) -> Option<Self> {
        let mut store = RootCertStore::empty();
        store.add(encoded.clone()).ok()?;
        Some(Self {
            fields: CertificateInfo::from_der(&encoded).ok()?,
            encoded,
            store,
        })
    }
}

/// Checks the requirements that apply to every certificate in a chain.
fn check_certificate(
    certificate: &CertificateInfo,
    now: UnixTime,
) -> Result<(), CertificateDefect> {
    let seconds = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    let now = Offset::UTC.to_datetime(Timestamp::from_second(seconds).unwrap_or(Timestamp::MAX));
    if now < certificate.not_before {
        return Err(CertificateDefect::NotYetValid(certificate.not_before));
    }
    if now > certificate.not_after {
        return Err(CertificateDefect::Expired(certificate.not_after));
    }
    if !certificate.allows_server_auth {
        return Err(CertificateDefect::NotForServers);
    }
    if certificate.has_unknown_critical_extension {
        return Err(CertificateDefect::UnknownExtension);
    }
    match &certificate.unsupported_key {
        Some(kind) => Err(CertificateDefect::UnsupportedKey(kind.clone())),
        None => Ok(()),
    }
}

/// Checks the requirements for a certificate that signs another one.
fn check_issuer(certificate: &CertificateInfo, now: UnixTime) -> Result<(), CertificateDefect> {
    if certificate.role == CertificateRole::Leaf {
        return Err(CertificateDefect::NotCa);
    }
    if !certificate.can_sign {
        return Err(CertificateDefect::SigningNotAllowed);
    }
    check_certificate(certificate, now)
}

impl ServerCertVerifier for KubectlCertVerifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        presented: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let fields = CertificateInfo::from_der(leaf)
            .map_err(|_| ServerTrustError::Server(CertificateDefect::Unreadable))?;
        check_certificate(&fields, now).map_err(ServerTrustError::Server)?;
        let parsed = ParsedCertificate::try_from(leaf)?;
        // A directly trusted certificate needs no chain, because the handshake proves that the
        // server has its key.
        let is_directly_trusted = self
            .authorities
            .iter()
            .any(|trusted| trusted.encoded == *leaf);
        if !is_directly_trusted {
            self.verify_chain(&parsed, presented, now)?;
        }
        verify_server_name(&parsed, name)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        crypto::verify_tls12_signature(message, leaf, signed, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        crypto::verify_tls13_signature(message, leaf, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
