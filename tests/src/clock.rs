//! The clock that a scenario shares with the program under test and with the local AWS.
//!
//! It works like tokio's paused time, but across processes. It stands still while any of them has
//! work to do. When all of them wait, it jumps to the earliest timer. So a busy machine causes no
//! timeout, and a wait of minutes ends at once. Each call to the local AWS takes a millisecond.
//!
//! A simulated clock belongs to the thread of its scenario. Real etcds and Kubernetes cannot follow
//! it. In their scenarios and in the benchmarks, these functions use real time.

mod driver;
mod idleness;
mod preload;
mod shared;

use std::cell::OnceCell;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use jiff::{RoundMode, SignedDuration, Timestamp, TimestampRound, Unit};
use tokio::time::Instant;

use self::idleness::Participants;
use self::shared::SharedClock;

/// How often a condition is checked in real time.
const POLL: Duration = Duration::from_millis(50);

thread_local! {
    static SIMULATED: OnceCell<Arc<SharedClock>> = const { OnceCell::new() };
}

fn simulated() -> Option<Arc<SharedClock>> {
    SIMULATED.with(|clock| clock.get().cloned())
}

pub(crate) fn is_simulated() -> bool {
    simulated().is_some()
}

/// Gives this thread a simulated clock, which also waits for the process `local_aws`. Returns the
/// folder through which other processes use the clock.
pub(crate) fn simulate(local_aws: u32) -> PathBuf {
    let (clock, timers) = SharedClock::starting_at(start());
    let clock = Arc::new(clock);
    driver::spawn(&clock, timers, Participants::of_this_thread(local_aws));
    let folder = clock.folder().to_owned();
    let is_first = SIMULATED.with(|own| own.set(clock).is_ok());
    assert!(is_first, "a thread has only one clock");
    folder
}

/// When every simulated clock starts: ten minutes past the next full hour. So no scenario crosses
/// into the next backup slot by chance, and a mix-up with the machine's date shows at once.
pub fn start() -> Timestamp {
    static START: LazyLock<Timestamp> = LazyLock::new(|| {
        let up = TimestampRound::new()
            .smallest(Unit::Hour)
            .mode(RoundMode::Ceil);
        Timestamp::now().round(up).expect("a time") + SignedDuration::from_mins(10)
    });
    *START
}

/// The date and time.
pub fn now() -> Timestamp {
    simulated().map_or_else(Timestamp::now, |clock| clock.now())
}

/// The monotonic time, for measuring durations.
pub fn instant() -> Instant {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
    match simulated() {
        Some(clock) => *ORIGIN + clock.now().duration_since(start()).unsigned_abs(),
        None => Instant::now(),
    }
}

/// Lets this much time pass.
pub async fn sleep(time: Duration) {
    sleep_until(instant() + time).await;
}

/// Waits until this [`instant`].
pub async fn sleep_until(end: Instant) {
    let left = end.saturating_duration_since(instant());
    if left.is_zero() {
        return;
    }
    match simulated() {
        Some(clock) => clock.sleep_until(clock.now() + left).await,
        None => tokio::time::sleep_until(end).await,
    }
}

/// Repeats the search until it finds something.
///
/// With a simulated clock, the local AWS holds back each response until the search has run again.
/// So the scenario can act before the program learns the result of the call that it waited for.
pub(crate) async fn watch<T, F: Future<Output = Option<T>>>(mut search: impl FnMut() -> F) -> T {
    let clock = simulated();
    let watch = clock.as_deref().map(SharedClock::watch);
    loop {
        if let Some(found) = search().await {
            return found;
        }
        match &watch {
            Some(watch) => watch.next_turn().await,
            None => tokio::time::sleep(POLL).await,
        }
    }
}

/// The environment variables that make this program follow the clock.
pub(crate) fn environment(program: &Path) -> Vec<(String, String)> {
    match simulated() {
        Some(clock) => preload::environment(program, clock.folder()),
        None => Vec::new(),
    }
}
