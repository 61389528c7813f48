//! A stub API server that has no `ConfigMap`s, supports a dry run and records all requests. It
//! accepts any credentials unless a test overrides that.

use std::convert::Infallible;
use std::sync::{Arc, Mutex};

use axum::http::{Request, Response};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, ServerConfig, SignatureScheme};
use scenarios::clock;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::Instant;
use tokio_rustls::TlsAcceptor;

/// The parts of a received request that tests inspect.
#[derive(Debug, Clone)]
pub(super) struct RecordedApiRequest {
    pub(super) received_at: Instant,
    /// The request path, including the query string.
    pub(super) path: String,
    pub(super) identity: RequestIdentity,
}

/// The credentials and impersonation header that identify a request's sender.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RequestIdentity {
    pub(super) authorization: Option<String>,
    pub(super) certificate: Option<Vec<u8>>,
    pub(super) impersonated: Option<String>,
}

/// A callback that overrides a response, or returns `None` for the default. It also receives the
/// earlier requests.
type ResponseOverride =
    dyn Fn(&RecordedApiRequest, &[RecordedApiRequest]) -> Option<Response<String>> + Send + Sync;

#[derive(Clone)]
pub(super) struct StubApiServer {
    pub(super) port: u16,
    response_override: Arc<ResponseOverride>,
    requests: Arc<Mutex<Vec<RecordedApiRequest>>>,
}

impl StubApiServer {
    /// Starts the server, using plain HTTP if no certificate is given.
    pub(super) async fn start(
        certified: Option<CertifiedKey>,
        response_override: impl Fn(
            &RecordedApiRequest,
            &[RecordedApiRequest],
        ) -> Option<Response<String>>
        + Send
        + Sync
        + 'static,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = Self {
            port: listener.local_addr().unwrap().port(),
            response_override: Arc::new(response_override),
            requests: Arc::default(),
        };
        let tls = certified.map(|certified| {
            #[expect(deprecated, reason = "so is `ring::default_provider`, the alternative")]
            let config = ServerConfig::builder()
                .with_client_cert_verifier(Arc::new(AcceptAnyClientCert))
                .with_cert_resolver(Arc::new(SingleCertAndKey::from(certified)));
            TlsAcceptor::from(Arc::new(config))
        });
        let serving = server.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serving.clone().handle_connection(stream, tls.clone()));
            }
        });
        server
    }

    /// Returns and clears the recorded requests.
    pub(super) fn take_requests(&self) -> Vec<RecordedApiRequest> {
        std::mem::take(&mut self.requests.lock().unwrap())
    }

    async fn handle_connection(self, stream: TcpStream, tls: Option<TlsAcceptor>) {
        let Some(tls) = tls else {
            return self.serve(stream, None).await;
        };
        if let Ok(stream) = tls.accept(stream).await {
            let chain = stream.get_ref().1.peer_certificates();
            let certificate = chain.map(|chain| chain[0].to_vec());
            self.serve(stream, certificate).await;
        }
    }

    async fn serve(
        self,
        stream: impl AsyncRead + AsyncWrite + Unpin,
        certificate: Option<Vec<u8>>,
    ) {
        let service = service_fn(|request| {
            let response = self.respond(&request, certificate.clone());
            async { Ok::<_, Infallible>(response) }
        });
        // Ignore errors, because a client may exit without closing the connection cleanly.
        drop(
            http1::Builder::new()
                .serve_connection(TokioIo::new(stream), service)
                .await,
        );
    }

    fn respond(
        &self,
        request: &Request<Incoming>,
        certificate: Option<Vec<u8>>,
    ) -> Response<String> {
        let header = |name: &str| Some(request.headers().get(name)?.to_str().unwrap().to_owned());
        let recorded = RecordedApiRequest {
            received_at: clock::instant(),
            path: request.uri().to_string(),
            identity: RequestIdentity {
                authorization: header("authorization"),
                certificate,
                impersonated: header("impersonate-user"),
            },
        };
        let mut requests = self.requests.lock().unwrap();
        let scripted = (self.response_override)(&recorded, &requests);
        requests.push(recorded);
        scripted.unwrap_or_else(|| default_response(request.uri().path()))
    }
}

fn default_response(path: &str) -> Response<String> {
    let resource = |plural: &str, kind: &str| {
        json!({
            "name": plural,
            "singularName": "",
            "kind": kind,
            "namespaced": kind != "Namespace",
            "verbs": [],
        })
    };
    let body = match path {
        "/version" => json!({"gitVersion": "v1.34.0"}),
        "/apis" => json!({"groups": []}),
        "/api/v1" => {
            let resources = [
                resource("namespaces", "Namespace"),
                resource("configmaps", "ConfigMap"),
            ];
            json!({"groupVersion": "v1", "resources": resources})
        }
        "/api/v1/namespaces/shop" => json!({"metadata": {"name": "shop", "uid": "1"}}),
        _ if path.ends_with("/selfsubjectaccessreviews") => json!({"status": {"allowed": true}}),
        _ => return status_response(404, "NotFound"),
    };
    success_response(&body)
}

pub(super) fn success_response(body: &Value) -> Response<String> {
    Response::new(body.to_string())
}

/// Builds a failure `Status` response in the format of `k8s.io/apimachinery/pkg/api/errors`.
pub(super) fn status_response(code: u16, reason: &str) -> Response<String> {
    let status = json!({
        "kind": "Status",
        "status": "Failure",
        "code": code,
        "reason": reason,
        "message": reason,
    });
    Response::builder()
        .status(code)
        .body(status.to_string())
        .unwrap()
}

/// Builds an error response with a `Retry-After` header.
pub(super) fn retry_after_response(code: u16, seconds: u64) -> Response<String> {
    let mut response = status_response(code, "TooManyRequests");
    response.headers_mut().insert("retry-after", seconds.into());
    response
}

/// A verifier that requests a client certificate, as the API server does, and accepts any or none.
#[derive(Debug)]
struct AcceptAnyClientCert;

impl ClientCertVerifier for AcceptAnyClientCert {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![
            SignatureScheme::ECDSA_NISTP256_SHA256,
            SignatureScheme::ECDSA_NISTP521_SHA512,
            SignatureScheme::RSA_PSS_SHA256,
        ]
    }
}

/// An HTTP proxy that tunnels every connection to one server.
pub(super) struct TunnelProxy {
    pub(super) port: u16,
    /// The `Proxy-Authorization` header of each tunnel, or an empty string if it had none.
    logins: Arc<Mutex<Vec<String>>>,
}

impl TunnelProxy {
    pub(super) async fn start(server: &StubApiServer) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let proxy = Self {
            port: listener.local_addr().unwrap().port(),
            logins: Arc::default(),
        };
        let logins = proxy.logins.clone();
        let server_port = server.port;
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let mut client = BufReader::new(client);
                let mut head = String::new();
                while !head.ends_with("\r\n\r\n") && client.read_line(&mut head).await.unwrap() > 0
                {
                }
                let login = head
                    .lines()
                    .find_map(|line| line.strip_prefix("Proxy-Authorization: "));
                logins
                    .lock()
                    .unwrap()
                    .push(login.unwrap_or_default().to_owned());
                client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
                let mut server = TcpStream::connect(("127.0.0.1", server_port))
                    .await
                    .unwrap();
                tokio::spawn(async move {
                    tokio::io::copy_bidirectional(&mut client, &mut server).await
                });
            }
        });
        proxy
    }

    /// Returns the proxy credentials of the first recorded tunnel, and clears the record.
    pub(super) fn take_login(&self) -> Option<String> {
        std::mem::take(&mut *self.logins.lock().unwrap())
            .into_iter()
            .next()
    }
}
