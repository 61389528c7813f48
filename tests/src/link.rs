//! A bandwidth-limited loopback proxy between the program and a server. All connections share the
//! bandwidth.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::Instant;

use crate::clock;

/// The number of bytes that a connection forwards at a time.
const CHUNK_SIZE: usize = 4096;
/// Allowance for real timers firing late, which would otherwise reduce the bandwidth.
const TIMER_SLACK: Duration = Duration::from_millis(20);
/// On a simulated clock, data is sent in bursts at this interval, because a simulated timer for
/// each chunk would be too expensive.
const BURST_INTERVAL: Duration = Duration::from_secs(1);

/// A throttled proxy. Dropping it closes all connections.
pub struct ThrottledLink {
    url: String,
    state: Arc<LinkState>,
    server: JoinHandle<()>,
}

struct LinkState {
    time_per_byte: Duration,
    opened_at: Instant,
    /// The time at which all queued data will have been transmitted.
    busy_until: Mutex<Instant>,
    /// The number of large transfers that are still to be stalled midway.
    stalls: AtomicUsize,
    is_down: AtomicBool,
}

impl ThrottledLink {
    /// Starts a proxy to `url` with the given bandwidth.
    pub async fn start(url: &str, bits_per_second: u32) -> Self {
        let time_per_byte = Duration::from_secs(8) / bits_per_second;
        let state = Arc::new(LinkState {
            time_per_byte,
            opened_at: clock::instant(),
            busy_until: Mutex::new(clock::instant()),
            stalls: AtomicUsize::new(0),
            is_down: AtomicBool::new(false),
        });
        let listener = TcpListener::bind("127.0.0.1:0")
            .await
            .expect("a port should be free");
        let (upstream, shared) = (
            url.trim_start_matches("http://").to_owned(),
            Arc::clone(&state),
        );
        let url = format!(
            "http://{}",
            listener.local_addr().expect("the socket should be bound")
        );
        let server = tokio::spawn(async move {
            let mut tasks = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                let upstream = TcpStream::connect(&upstream)
                    .await
                    .expect("the server should be listening");
                client
                    .set_nodelay(true)
                    .and(upstream.set_nodelay(true))
                    .expect("TCP_NODELAY should be set");
                let ((requests, to_program), (responses, to_server)) =
                    (client.into_split(), upstream.into_split());
                tasks.spawn(Arc::clone(&shared).forward(requests, to_server));
                tasks.spawn(Arc::clone(&shared).forward(responses, to_program));
            }
        });
        Self { url, state, server }
    }

    /// Returns the proxy's URL, for clients to connect to.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Simulates an outage of the given length, during which every connection breaks as soon as it
    /// is used.
    pub async fn simulate_outage(&self, time: Duration) {
        self.state.is_down.store(true, Ordering::Relaxed);
        clock::sleep(time).await;
        self.state.is_down.store(false, Ordering::Relaxed);
    }

    /// Makes the given number of connections hang permanently in the middle of a block.
    pub fn stall(&self, connections: usize) {
        self.state.stalls.store(connections, Ordering::Relaxed);
    }
}

impl Drop for ThrottledLink {
    fn drop(&mut self) {
        self.server.abort();
    }
}

impl LinkState {
    async fn forward(self: Arc<Self>, mut from: OwnedReadHalf, mut to: OwnedWriteHalf) {
        let (mut chunk, mut forwarded) = (vec![0; CHUNK_SIZE], 0);
        while let Ok(length @ 1..) = from.read(&mut chunk).await {
            if self.is_down.load(Ordering::Relaxed) {
                break;
            }
            forwarded += length;
            let decrement = |stalls: usize| stalls.checked_sub(1).filter(|_| forwarded > 300_000);
            if self
                .stalls
                .fetch_update(Ordering::Relaxed, Ordering::Relaxed, decrement)
                .is_ok()
            {
                return std::future::pending().await;
            }
            let delivered_at = {
                let mut busy_until = self.busy_until.lock().await;
                *busy_until = (*busy_until).max(clock::instant() - TIMER_SLACK)
                    + self.time_per_byte * u32::try_from(length).expect("the size should fit");
                *busy_until
            };
            if clock::is_simulated() {
                let bursts = (delivered_at - self.opened_at)
                    .div_duration_f64(BURST_INTERVAL)
                    .floor();
                clock::sleep_until(self.opened_at + BURST_INTERVAL.mul_f64(bursts)).await;
                // Let the other connections send during this burst.
                tokio::task::yield_now().await;
            } else {
                clock::sleep_until(delivered_at).await;
            }
            if to.write_all(&chunk[..length]).await.is_err() {
                break;
            }
        }
    }
}
