//! A client of etcd's JSON gateway. It speaks HTTP/1.0, whose answers have no chunks.

use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::Value;

/// How long a response may take on a busy machine.
const PATIENCE: Duration = Duration::from_mins(1);

/// An address of the loopback network that no other process of the tests uses.
pub(crate) fn host() -> Ipv4Addr {
    let [_, high, middle, low] = std::process::id().to_be_bytes();
    Ipv4Addr::new(127, high + 1, middle, low)
}

/// The gateway of a member on this machine.
#[derive(Clone, Copy)]
pub(crate) struct Gateway {
    pub(crate) port: u16,
    /// The first part of each path.
    pub(crate) api: &'static str,
}

impl Gateway {
    /// The response, unless etcd refuses the request or does not answer.
    pub(crate) fn call(self, path: &str, request: &Value) -> Option<Value> {
        self.call_within(PATIENCE, path, request)
    }

    pub(crate) fn call_within(
        self,
        patience: Duration,
        path: &str,
        request: &Value,
    ) -> Option<Value> {
        self.post(patience, path, request)?.next()
    }

    /// The answers of a stream.
    pub(crate) fn stream(self, path: &str, request: &Value) -> impl Iterator<Item = Value> + use<> {
        self.post(PATIENCE, path, request)
            .expect("etcd opens the stream")
    }

    /// Whether the leader has set the cluster's version. A new leader usually sets it at once, but
    /// sometimes serves for four seconds without one (`etcdserver/server.go`, `monitorVersions`).
    pub(crate) fn has_a_cluster_version(self) -> bool {
        let answers = self.send(PATIENCE, "GET /version", "");
        let Some(versions) = answers.and_then(|mut answers| answers.next()) else {
            return false;
        };
        let version = versions["etcdcluster"].as_str().expect("a text");
        version != "not_decided"
    }

    fn post(
        self,
        patience: Duration,
        path: &str,
        request: &Value,
    ) -> Option<impl Iterator<Item = Value> + use<>> {
        let method_and_path = format!("POST /{}/{path}", self.api);
        self.send(patience, &method_and_path, &request.to_string())
    }

    fn send(
        self,
        patience: Duration,
        method_and_path: &str,
        body: &str,
    ) -> Option<impl Iterator<Item = Value> + use<>> {
        let mut socket = TcpStream::connect((host(), self.port)).ok()?;
        socket.set_read_timeout(Some(patience)).ok()?;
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
        // etcd 3.2 and 3.3 do not end each answer with a newline.
        let answers = serde_json::Deserializer::from_reader(response).into_iter();
        Some(answers.map_while(Result::ok))
    }
}

/// Bytes, as the gateway takes them.
pub(crate) fn encoded(text: &str) -> String {
    BASE64_STANDARD.encode(text)
}

/// The bytes of a field. The gateway leaves empty ones out.
pub(crate) fn decoded(field: &Value) -> Vec<u8> {
    BASE64_STANDARD
        .decode(field.as_str().unwrap_or_default())
        .expect("base64")
}

/// The gateway writes numbers of 64 bits as text.
pub(crate) fn number(field: &Value) -> i64 {
    field.as_str().expect("a text").parse().expect("a number")
}
