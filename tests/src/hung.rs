//! Endpoints that hang instead of responding.

use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::JoinHandle;

use crate::clock::sleep;

/// How an endpoint hangs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HangMode {
    /// Never accepts a connection.
    Unreachable,
    /// Reads the request, but never responds.
    Silent,
    /// Responds at one byte per second.
    Trickling,
}

/// A hanging endpoint, which is closed on drop.
pub struct HungEndpoint {
    url: String,
    server: JoinHandle<()>,
}

impl HungEndpoint {
    /// Starts an endpoint with the given hang mode.
    pub async fn start(mode: HangMode) -> Self {
        let socket = TcpSocket::new_v4().expect("the socket should be created");
        socket
            .bind("127.0.0.1:0".parse().expect("the address should parse"))
            .expect("a port should be free");
        let listener = socket
            .listen(if mode == HangMode::Unreachable {
                0
            } else {
                1024
            })
            .expect("the socket should listen");
        let address = listener.local_addr().expect("the socket should be bound");
        let server = match mode {
            HangMode::Unreachable => {
                // Fill the listener's backlog, which holds one connection.
                let waiting = TcpStream::connect(address)
                    .await
                    .expect("the first connection should be queued");
                tokio::spawn(async move {
                    let _kept = (listener, waiting);
                    std::future::pending::<()>().await;
                })
            }
            HangMode::Silent => tokio::spawn(serve(listener, None)),
            HangMode::Trickling => tokio::spawn(serve(listener, Some(Duration::from_secs(1)))),
        };
        Self {
            url: format!("http://{address}"),
            server,
        }
    }

    /// The endpoint's URL.
    pub fn url(&self) -> &str {
        &self.url
    }
}

impl Drop for HungEndpoint {
    fn drop(&mut self) {
        self.server.abort();
    }
}

async fn serve(listener: TcpListener, delay: Option<Duration>) {
    let mut connections = tokio::task::JoinSet::new();
    while let Ok((connection, _)) = listener.accept().await {
        connections.spawn(hang(connection, delay));
    }
}

async fn hang(mut connection: TcpStream, delay: Option<Duration>) {
    let mut call = vec![0; 65_536];
    let _ = connection.read(&mut call).await;
    let Some(delay) = delay else {
        return std::future::pending().await;
    };
    let head = b"HTTP/1.1 200 OK\r\ncontent-type: text/xml\r\ncontent-length: 524288\r\n\r\n";
    let mut is_open = connection.write_all(head).await.is_ok();
    while is_open {
        sleep(delay).await;
        is_open = connection.write_all(b" ").await.is_ok();
    }
}
