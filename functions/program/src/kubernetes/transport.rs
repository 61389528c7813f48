//! The connection to an API server. It is that of `kube`'s own builder, but trusts the same
//! certificates as kubectl.

use std::sync::Arc;

use http::Uri;
use hyper::rt::{Read, Write};
use hyper_rustls::{FixedServerNameResolver, HttpsConnectorBuilder};
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::client::legacy::connect::{Connection, HttpConnector};
use hyper_util::client::proxy::matcher::Matcher;
use hyper_util::rt::TokioExecutor;
use kube::client::{Body, ConfigExt};
use kube::{Client, Config};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
};
use tower::{BoxError, Service, ServiceBuilder};

use super::retry::CONNECTING;

/// It runs the kubeconfig's plugin for credentials, if that has one.
pub(super) fn client(config: &Config) -> Result<Client, BoxError> {
    let mut tls = config.rustls_client_config()?;
    if !config.accept_invalid_certs
        && let Some(roots) = &config.root_cert
    {
        let verifier = Arc::new(KubectlVerifier::of(roots)?);
        tls.dangerous().set_certificate_verifier(verifier);
    }
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_nodelay(true);
    tcp.set_connect_timeout(Some(CONNECTING));
    match &config.proxy_url {
        Some(proxy) => client_behind(proxy, tcp, tls, config),
        None => client_over(tcp, tls, config),
    }
}

/// Reaches the API server through a proxy, of SOCKS or of HTTP.
fn client_behind(
    proxy: &Uri,
    tcp: HttpConnector,
    tls: ClientConfig,
    config: &Config,
) -> Result<Client, BoxError> {
    let matcher = Matcher::builder().all(proxy.to_string()).build();
    let Some(proxy) = matcher.intercept(&config.cluster_url) else {
        return Err(
            "the address of the proxy must begin with http://, https:// or socks5://".into(),
        );
    };
    let scheme = proxy.uri().scheme_str().unwrap_or_default();
    if scheme.starts_with("socks") {
        let mut socks = SocksV5::new(proxy.uri().clone(), tcp);
        if let Some((user, password)) = proxy.raw_auth() {
            socks = socks.with_auth(user.into(), password.into());
        }
        return client_over(socks, tls, config);
    }
    let to_proxy = HttpsConnectorBuilder::new()
        .with_tls_config(tls.clone())
        .https_or_http()
        .enable_http1();
    let mut tunnel = Tunnel::new(proxy.uri().clone(), to_proxy.wrap_connector(tcp));
    if let Some(credentials) = proxy.basic_auth() {
        tunnel = tunnel.with_auth(credentials.clone());
    }
    client_over(tunnel, tls, config)
}

/// Adds TLS, the credentials and the headers to a connection that reaches the API server.
fn client_over<C>(connector: C, tls: ClientConfig, config: &Config) -> Result<Client, BoxError>
where
    C: Service<Uri, Future: Send, Error: Into<BoxError>> + Clone + Send + Sync + 'static,
    C::Response: Connection + Read + Write + Send + Unpin,
{
    let mut https = HttpsConnectorBuilder::new()
        .with_tls_config(tls)
        .https_or_http();
    if let Some(name) = &config.tls_server_name {
        https =
            https.with_server_name_resolver(FixedServerNameResolver::new(name.clone().try_into()?));
    }
    let http = hyper_util::client::legacy::Client::builder(TokioExecutor::new());
    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .option_layer(config.auth_layer()?)
        .layer(config.extra_headers_layer()?)
        .map_err(BoxError::from)
        .service(http.build::<_, Body>(https.enable_http1().wrap_connector(connector)));
    Ok(Client::new(service, &config.default_namespace))
}

/// Trusts the kubeconfig's authorities. Go also takes one of them as the server's own certificate,
/// which is what `openssl req -x509` makes. rustls refuses that.
#[derive(Debug)]
struct KubectlVerifier {
    roots: Vec<CertificateDer<'static>>,
    usual: Arc<WebPkiServerVerifier>,
}

impl KubectlVerifier {
    fn of(roots: &[Vec<u8>]) -> Result<Self, BoxError> {
        let roots: Vec<_> = roots.iter().cloned().map(CertificateDer::from).collect();
        let mut store = RootCertStore::empty();
        store.add_parsable_certificates(roots.clone());
        Ok(Self {
            roots,
            usual: WebPkiServerVerifier::builder(Arc::new(store)).build()?,
        })
    }
}

impl ServerCertVerifier for KubectlVerifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match self.usual.verify_server_cert(own, chain, name, ocsp, now) {
            // The dates are checked first, and have errors of their own.
            Err(Error::InvalidCertificate(CertificateError::Other(_)))
                if self.roots.iter().any(|root| root == own) =>
            {
                verify_server_name(&ParsedCertificate::try_from(own)?, name)
                    .map(|()| ServerCertVerified::assertion())
            }
            verdict => verdict,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.usual.verify_tls12_signature(message, own, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.usual.verify_tls13_signature(message, own, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.usual.supported_verify_schemes()
    }
}
