//! The cross-process representation of a simulated clock: a directory with a file and a Unix
//! socket. The other clients are `preload.c` and `tools/local-aws/clock.py`.
//!
//! - The `state` file holds one native-endian 64-bit integer per [`ClockField`]. Each has a single
//!   writer.
//! - To set a timer, a client connects to the `timers` socket and sends the deadline in nanoseconds
//!   since the Unix epoch. It receives one byte when the timer fires. Disconnecting cancels the
//!   timer.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::os::unix::net::UnixListener;
use std::path::Path;

use jiff::Timestamp;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;

const STATE_FILE: &str = "state";
const TIMER_SOCKET: &str = "timers";

/// Sentinel deadline for a timer that fires just before the clock next advances.
pub(super) const NEXT_TICK: Timestamp = Timestamp::UNIX_EPOCH;

/// Byte offsets in the state file. The current time is the sum of the first two fields.
#[derive(Clone, Copy)]
enum ClockField {
    /// The start time plus all jumps, in nanoseconds. The driver writes it.
    Base = 0,
    /// Accumulated call latency in nanoseconds, written by simulated AWS.
    Latency = 8,
    /// How many conditions the scenario is waiting for.
    Watches = 16,
}

pub(super) struct SharedClock {
    directory: TempDir,
    state: File,
}

impl SharedClock {
    /// Creates a clock and the socket that receives its timers.
    pub(super) fn starting_at(start: Timestamp) -> (Self, UnixListener) {
        let directory = TempDir::with_prefix("clock-").expect("the directory should be created");
        let timers = UnixListener::bind(directory.path().join(TIMER_SOCKET))
            .expect("the socket should be created");
        let state = File::create_new(directory.path().join(STATE_FILE))
            .expect("the file should be created");
        let clock = Self { directory, state };
        clock.write(ClockField::Base, nanoseconds(start));
        clock.write(ClockField::Latency, 0);
        clock.write(ClockField::Watches, 0);
        (clock, timers)
    }

    pub(super) fn directory(&self) -> &Path {
        self.directory.path()
    }

    pub(super) fn now(&self) -> Timestamp {
        timestamp(self.read(ClockField::Base) + self.read(ClockField::Latency))
    }

    /// Advances the clock to `time`, unless that is in the past.
    pub(super) fn advance_to(&self, time: Timestamp) {
        let ahead = nanoseconds(time) - nanoseconds(self.now());
        self.add(ClockField::Base, ahead.max(0));
    }

    pub(super) async fn sleep_until(&self, time: Timestamp) {
        let fired = async {
            let mut timer = UnixStream::connect(self.directory().join(TIMER_SOCKET)).await?;
            timer.write_all(&nanoseconds(time).to_ne_bytes()).await?;
            timer.read_u8().await
        };
        fired
            .await
            .expect("the driver should run as long as its clock");
    }

    pub(super) fn watch(&self) -> WatchGuard<'_> {
        self.add(ClockField::Watches, 1);
        WatchGuard(self)
    }

    fn add(&self, field: ClockField, amount: i64) {
        self.write(field, self.read(field) + amount);
    }

    fn read(&self, field: ClockField) -> i64 {
        let mut bytes = [0; 8];
        self.state
            .read_exact_at(&mut bytes, field as u64)
            .expect("the clock state should be readable");
        i64::from_ne_bytes(bytes)
    }

    fn write(&self, field: ClockField, value: i64) {
        self.state
            .write_all_at(&value.to_ne_bytes(), field as u64)
            .expect("the clock state should be writable");
    }
}

/// While this guard exists, simulated AWS waits on a timer before each response, so that the
/// scenario can check its condition first.
pub(super) struct WatchGuard<'a>(&'a SharedClock);

impl WatchGuard<'_> {
    pub(super) async fn next_tick(&self) {
        self.0.sleep_until(NEXT_TICK).await;
    }
}

impl Drop for WatchGuard<'_> {
    fn drop(&mut self) {
        self.0.add(ClockField::Watches, -1);
    }
}

fn nanoseconds(time: Timestamp) -> i64 {
    i64::try_from(time.as_nanosecond()).expect("the time should be before the year 2262")
}

pub(super) fn timestamp(nanoseconds: i64) -> Timestamp {
    Timestamp::from_nanosecond(nanoseconds.into()).expect("any i64 should be a valid time")
}
