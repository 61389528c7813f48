//! The control API of simulated AWS: JSON over HTTP, with one base URL per account.

use axum::body::{Body, to_bytes};
use axum::http::{Method, Request};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use serde_json::Value;

use crate::wait;

/// A client for `{url}/_local/{account}/…`.
pub(crate) struct ControlClient {
    base: String,
    http: Client<HttpConnector, Body>,
}

impl ControlClient {
    pub(crate) fn new(url: &str, account: &str) -> Self {
        // Connections are not reused, because a connection would be bound to one test's tokio
        // runtime.
        let http = Client::builder(TokioExecutor::new())
            .pool_max_idle_per_host(0)
            .build_http();
        Self {
            base: format!("{url}/_local/{account}"),
            http,
        }
    }

    pub(crate) async fn get(&self, path: &str) -> Value {
        self.send(Method::GET, path, None).await
    }

    pub(crate) async fn put(&self, path: &str, body: &Value) -> Value {
        self.send(Method::PUT, path, Some(body)).await
    }

    pub(crate) async fn post(&self, path: &str, body: &Value) -> Value {
        self.send(Method::POST, path, Some(body)).await
    }

    pub(crate) async fn patch(&self, path: &str, body: &Value) -> Value {
        self.send(Method::PATCH, path, Some(body)).await
    }

    pub(crate) async fn delete(&self, path: &str) -> Value {
        self.send(Method::DELETE, path, None).await
    }

    async fn send(&self, method: Method, path: &str, body: Option<&Value>) -> Value {
        let url = format!("{}/{path}", self.base);
        let label = format!("{method} {url}");
        let request = Request::builder()
            .method(method)
            .uri(url)
            .header("Content-Type", "application/json");
        let request = request.body(body.map_or_else(Body::empty, |body| body.to_string().into()));
        let response = self
            .http
            .request(request.expect("the request should be valid"));
        let response = wait::with_timeout(&format!("{label} returns"), response).await;
        let response = response.unwrap_or_else(|error| panic!("{label}: {error:?}"));
        let status = response.status();
        let text = to_bytes(Body::new(response.into_body()), usize::MAX).await;
        let text = text.unwrap_or_else(|error| panic!("{label}: {error:?}"));
        assert!(
            status.is_success(),
            "{label} with {body:?} returned {status}: {text:?}"
        );
        if text.trim_ascii().is_empty() {
            return Value::Null;
        }
        serde_json::from_slice(&text)
            .unwrap_or_else(|error| panic!("{label} returned {text:?}: {error}"))
    }
}
