//! A slow line on loopback, between the program and a server. All connections share it.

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

/// How many bytes a connection sends when it is its turn.
const PIECE: usize = 4096;
/// A real timer is this late, which must not make the line slower.
const SLACK: Duration = Duration::from_millis(20);
/// On a simulated clock, data arrives in bursts this far apart, because its timers are expensive.
const BURSTS: Duration = Duration::from_secs(1);

/// A line. Dropping it cuts it.
pub struct Link {
    url: String,
    line: Arc<Line>,
    server: JoinHandle<()>,
}

struct Line {
    /// The time for one byte.
    each: Duration,
    opened: Instant,
    /// When all that was sent so far has passed.
    free: Mutex<Instant>,
    /// How many more long answers stop halfway.
    stalls: AtomicUsize,
    is_down: AtomicBool,
}

impl Link {
    /// A line to this server with so many bits a second.
    pub async fn to(url: &str, bits: u32) -> Self {
        let each = Duration::from_secs(8) / bits;
        let line = Arc::new(Line {
            each,
            opened: clock::instant(),
            free: Mutex::new(clock::instant()),
            stalls: AtomicUsize::new(0),
            is_down: AtomicBool::new(false),
        });
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let (far, shared) = (
            url.trim_start_matches("http://").to_owned(),
            Arc::clone(&line),
        );
        let url = format!("http://{}", listener.local_addr().expect("a bound address"));
        let server = tokio::spawn(async move {
            let mut carried = JoinSet::new();
            while let Ok((near, _)) = listener.accept().await {
                let far = TcpStream::connect(&far).await.expect("the server listens");
                near.set_nodelay(true)
                    .and(far.set_nodelay(true))
                    .expect("two connections");
                let ((calls, to_program), (answers, to_server)) =
                    (near.into_split(), far.into_split());
                carried.spawn(Arc::clone(&shared).carry(calls, to_server));
                carried.spawn(Arc::clone(&shared).carry(answers, to_program));
            }
        });
        Self { url, line, server }
    }

    /// The near end.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// For this long, every connection breaks as soon as it is used.
    pub async fn down_for(&self, time: Duration) {
        self.line.is_down.store(true, Ordering::Relaxed);
        clock::sleep(time).await;
        self.line.is_down.store(false, Ordering::Relaxed);
    }

    /// So many connections stop for ever in the middle of a block.
    pub fn stall(&self, connections: usize) {
        self.line.stalls.store(connections, Ordering::Relaxed);
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.server.abort();
    }
}

impl Line {
    async fn carry(self: Arc<Self>, mut from: OwnedReadHalf, mut to: OwnedWriteHalf) {
        let (mut piece, mut carried) = (vec![0; PIECE], 0);
        while let Ok(length @ 1..) = from.read(&mut piece).await {
            if self.is_down.load(Ordering::Relaxed) {
                break;
            }
            carried += length;
            let one_less = |stalls: usize| stalls.checked_sub(1).filter(|_| carried > 300_000);
            if self
                .stalls
                .fetch_update(Ordering::Relaxed, Ordering::Relaxed, one_less)
                .is_ok()
            {
                return std::future::pending().await;
            }
            let passed = {
                let mut free = self.free.lock().await;
                *free = (*free).max(clock::instant() - SLACK)
                    + self.each * u32::try_from(length).expect("a piece");
                *free
            };
            if clock::is_simulated() {
                let bursts = (passed - self.opened).div_duration_f64(BURSTS).floor();
                clock::sleep_until(self.opened + BURSTS.mul_f64(bursts)).await;
                // The other connections get their turn in this burst.
                tokio::task::yield_now().await;
            } else {
                clock::sleep_until(passed).await;
            }
            if to.write_all(&piece[..length]).await.is_err() {
                break;
            }
        }
    }
}
