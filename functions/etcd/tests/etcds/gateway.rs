//! A client for etcd's JSON gateway. It uses HTTP/1.0 to avoid chunked responses.

use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::Value;

/// The response timeout, which allows for a busy machine.
const RESPONSE_TIMEOUT: Duration = Duration::from_mins(1);

/// Returns a loopback address that is unique to this test process.
pub(crate) fn host() -> Ipv4Addr {
    let [_, high, middle, low] = std::process::id().to_be_bytes();
    Ipv4Addr::new(127, high + 1, middle, low)
}

/// A client for the JSON gateway of a local etcd member.
#[derive(Clone, Copy)]
pub(crate) struct GatewayClient {
    pub(crate) port: u16,
    /// The API version prefix of request paths.
    pub(crate) api: &'static str,
}

impl GatewayClient {
    /// Sends a request. Returns `None` if etcd rejects it or does not respond.
    pub(crate) fn call(self, path: &str, request: &Value) -> Option<Value> {
        self.call_with_timeout(RESPONSE_TIMEOUT, path, request)
    }

    pub(crate) fn call_with_timeout(
        self,
        timeout: Duration,
        path: &str,
        request: &Value,
    ) -> Option<Value> {
        self.post(timeout, path, request)?.next()
    }

    /// Opens a streaming request and returns its responses.
    pub(crate) fn stream(self, path: &str, request: &Value) -> impl Iterator<Item = Value> + use<> {
        self.post(RESPONSE_TIMEOUT, path, request)
            .expect("etcd should open the stream")
    }

    /// Returns whether the leader has set the cluster version. A new leader usually sets it
    /// immediately, but can serve for four seconds without one (`monitorVersions` in
    /// `etcdserver/server.go`).
    pub(crate) fn has_cluster_version(self) -> bool {
        let responses = self.send(RESPONSE_TIMEOUT, "GET /version", "");
        let Some(versions) = responses.and_then(|mut responses| responses.next()) else {
            return false;
        };
        let version = versions["etcdcluster"]
            .as_str()
            .expect("the version should be a string");
        version != "not_decided"
    }

    fn post(
        self,
        timeout: Duration,
        path: &str,
        request: &Value,
    ) -> Option<impl Iterator<Item = Value> + use<>> {
        let method_and_path = format!("POST /{}/{path}", self.api);
        self.send(timeout, &method_and_path, &request.to_string())
    }

    fn send(
        self,
        timeout: Duration,
        method_and_path: &str,
        body: &str,
    ) -> Option<impl Iterator<Item = Value> + use<>> {
        let mut socket = TcpStream::connect((host(), self.port)).ok()?;
        socket.set_read_timeout(Some(timeout)).ok()?;
        let head = format!(
            "{method_and_path} HTTP/1.0\r\nHost: 127.0.0.1\r\nContent-Length: {}",
            body.len()
        );
        socket
            .write_all(format!("{head}\r\n\r\n{body}").as_bytes())
            .ok()?;
        let mut response = BufReader::new(socket);
        let mut lines = (&mut response).lines().map_while(Result::ok);
        if !lines.next()?.contains(" 200 ") {
            return None;
        }
        lines.find(String::is_empty)?;
        // etcd 3.2 and 3.3 do not end each response with a newline.
        let messages = serde_json::Deserializer::from_reader(response).into_iter();
        Some(messages.map_while(Result::ok))
    }
}

/// Encodes text in base64, as the gateway expects for bytes fields.
pub(crate) fn encode_base64(text: &str) -> String {
    BASE64_STANDARD.encode(text)
}

/// Decodes a bytes field. The gateway omits empty ones.
pub(crate) fn decode_base64(field: &Value) -> Vec<u8> {
    BASE64_STANDARD
        .decode(field.as_str().unwrap_or_default())
        .expect("the field should be base64")
}

/// Parses a 64-bit integer, which the gateway encodes as a string.
pub(crate) fn parse_i64(field: &Value) -> i64 {
    field
        .as_str()
        .expect("the field should be a string")
        .parse()
        .expect("the field should be a number")
}
