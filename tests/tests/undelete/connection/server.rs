//! A server that answers a dry run as an API server without `ConfigMap`s would, and notes what it
//! is sent. It takes any credentials, unless a test says otherwise.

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

/// A request, as far as a test cares.
#[derive(Debug, Clone)]
pub(super) struct Visit {
    pub(super) at: Instant,
    /// With the query.
    pub(super) path: String,
    pub(super) sender: Sender,
}

/// All that says who has sent a request.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Sender {
    pub(super) authorization: Option<String>,
    pub(super) certificate: Option<Vec<u8>>,
    pub(super) impersonated: Option<String>,
}

/// A test's own response, or `None` for the usual one. It gets the earlier visits too.
type Script = dyn Fn(&Visit, &[Visit]) -> Option<Response<String>> + Send + Sync;

#[derive(Clone)]
pub(super) struct Server {
    pub(super) port: u16,
    script: Arc<Script>,
    visits: Arc<Mutex<Vec<Visit>>>,
}

impl Server {
    /// Without a certificate it speaks plain HTTP.
    pub(super) async fn start(
        certified: Option<CertifiedKey>,
        script: impl Fn(&Visit, &[Visit]) -> Option<Response<String>> + Send + Sync + 'static,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = Self {
            port: listener.local_addr().unwrap().port(),
            script: Arc::new(script),
            visits: Arc::default(),
        };
        let tls = certified.map(|certified| {
            let config = ServerConfig::builder()
                .with_client_cert_verifier(Arc::new(AnyClient))
                .with_cert_resolver(Arc::new(SingleCertAndKey::from(certified)));
            TlsAcceptor::from(Arc::new(config))
        });
        let serving = server.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serving.clone().greet(stream, tls.clone()));
            }
        });
        server
    }

    /// The visits since the last time.
    pub(super) fn take_visits(&self) -> Vec<Visit> {
        std::mem::take(&mut self.visits.lock().unwrap())
    }

    async fn greet(self, stream: TcpStream, tls: Option<TlsAcceptor>) {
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
        // A client may end without a farewell.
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
        let visit = Visit {
            at: clock::instant(),
            path: request.uri().to_string(),
            sender: Sender {
                authorization: header("authorization"),
                certificate,
                impersonated: header("impersonate-user"),
            },
        };
        let mut visits = self.visits.lock().unwrap();
        let scripted = (self.script)(&visit, &visits);
        visits.push(visit);
        scripted.unwrap_or_else(|| usual_response(request.uri().path()))
    }
}

fn usual_response(path: &str) -> Response<String> {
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
        _ => return refusal(404, "NotFound"),
    };
    success(&body)
}

pub(super) fn success(body: &Value) -> Response<String> {
    Response::new(body.to_string())
}

/// A `Status`, as `k8s.io/apimachinery/pkg/api/errors` makes it.
pub(super) fn refusal(code: u16, reason: &str) -> Response<String> {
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

/// A refusal with a `Retry-After`.
pub(super) fn come_back(code: u16, seconds: u64) -> Response<String> {
    let mut response = refusal(code, "TooManyRequests");
    response.headers_mut().insert("retry-after", seconds.into());
    response
}

/// Asks for a certificate, as the API server does, and takes any or none.
#[derive(Debug)]
struct AnyClient;

impl ClientCertVerifier for AnyClient {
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

/// A proxy of HTTP that leads only to one server.
pub(super) struct Proxy {
    pub(super) port: u16,
    /// For each tunnel, the credentials for the proxy, or an empty text.
    logins: Arc<Mutex<Vec<String>>>,
}

impl Proxy {
    pub(super) async fn before(server: &Server) -> Self {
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

    /// The login of the first tunnel since the last time.
    pub(super) fn take_login(&self) -> Option<String> {
        std::mem::take(&mut *self.logins.lock().unwrap())
            .into_iter()
            .next()
    }
}
