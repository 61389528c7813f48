//! A clock shared by a scenario, the program under test and simulated AWS.
//!
//! The clock works like tokio's paused time, but across processes. It is frozen while any
//! participant has work to do, and jumps to the earliest timer when all are idle. A busy machine
//! therefore causes no timeouts, and long waits finish quickly. Each call to simulated AWS takes
//! one millisecond.
//!
//! A simulated clock is local to its scenario's thread. Real etcd and Kubernetes processes cannot
//! follow it, so in their scenarios and in the benchmarks, this module uses real time.

mod driver;
mod idleness;
mod preload;
mod shared;

use std::cell::{Cell, OnceCell};
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use jiff::Timestamp;
use tokio::time::Instant;

use self::idleness::ClockParticipants;
use self::shared::SharedClock;

/// How often a condition is checked in real time.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The default start of a simulated clock, so that no scenario depends on when it runs.
///
/// It is far from the end of a backup slot, a day, a week and a month, which a scenario therefore
/// crosses only on purpose. It is far ahead of the system clock, which exposes accidental use of
/// that clock.
const WEDNESDAY_MIDDAY: &str = "2070-06-11T12:10:00Z";

thread_local! {
    static SIMULATED: OnceCell<Arc<SharedClock>> = const { OnceCell::new() };
    static START_TIME: Cell<Timestamp> =
        Cell::new(WEDNESDAY_MIDDAY.parse().expect("the time should be valid"));
}

fn simulated() -> Option<Arc<SharedClock>> {
    SIMULATED.with(|clock| clock.get().cloned())
}

pub(crate) fn is_simulated() -> bool {
    simulated().is_some()
}

/// Installs a simulated clock on this thread, with the process `local_aws` as a participant.
/// Returns the directory through which other processes use the clock.
pub(crate) fn simulate(local_aws: u32) -> PathBuf {
    let (clock, timers) = SharedClock::starting_at(start_time());
    let clock = Arc::new(clock);
    driver::spawn(
        &clock,
        timers,
        ClockParticipants::for_current_thread(local_aws),
    );
    let directory = clock.directory().to_owned();
    let is_first = SIMULATED.with(|cell| cell.set(clock).is_ok());
    assert!(is_first, "a thread should have only one clock");
    directory
}

/// Returns the time at which the scenario's simulated clock starts.
pub fn start_time() -> Timestamp {
    START_TIME.get()
}

/// Starts the scenario's simulated clock at `time`, for data that a real program has just written.
pub fn start_at(time: Timestamp) {
    assert!(!is_simulated(), "the clock should not have started yet");
    START_TIME.set(time);
}

/// Returns the scenario's current wall-clock time.
pub fn now() -> Timestamp {
    simulated().map_or_else(Timestamp::now, |clock| clock.now())
}

/// The monotonic time, for measuring durations.
pub fn instant() -> Instant {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
    match simulated() {
        Some(clock) => *ORIGIN + clock.now().duration_since(start_time()).unsigned_abs(),
        None => Instant::now(),
    }
}

/// Sleeps for the given duration on the scenario's clock.
pub async fn sleep(time: Duration) {
    sleep_until(instant() + time).await;
}

/// Advances the simulated clock at once, whereas sleeping for an hour takes over a minute. Use it
/// only between invocations, because any call in progress would time out.
pub fn skip(time: Duration) {
    let clock = simulated().expect("only a simulated clock can skip time");
    clock.advance_to(clock.now() + time);
}

/// Sleeps until [`instant`] reaches `end`.
pub async fn sleep_until(end: Instant) {
    let remaining = end.saturating_duration_since(instant());
    if remaining.is_zero() {
        return;
    }
    match simulated() {
        Some(clock) => clock.sleep_until(clock.now() + remaining).await,
        None => tokio::time::sleep_until(end).await,
    }
}

/// Polls `search` until it returns a value.
///
/// With a simulated clock, simulated AWS holds each response until `search` has run again. The
/// scenario can therefore react to a call before the program sees its result.
pub(crate) async fn watch<T, F: Future<Output = Option<T>>>(mut search: impl FnMut() -> F) -> T {
    let clock = simulated();
    let watch = clock.as_deref().map(SharedClock::watch);
    loop {
        if let Some(found) = search().await {
            return found;
        }
        match &watch {
            Some(watch) => watch.next_tick().await,
            None => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}

/// Returns the environment variables that make `program` use the scenario's clock.
pub(crate) fn environment(program: &Path) -> Vec<(String, String)> {
    match simulated() {
        Some(clock) => preload::environment(program, clock.directory()),
        None => Vec::new(),
    }
}
