//! Waits with a timeout. The timeout only turns a hang into a failure, so no test should rely on
//! it.
//!
//! A hang in real time exits the process with the scenario's name. After a mere panic, each further
//! case or test with the same hang would wait just as long, and CI would end without a report.

use std::cell::Cell;
use std::io::{self, Write};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use std::{process, thread};

use crate::clock;

/// The longest wait for a condition, by the scenario's clock.
const CONDITION_TIMEOUT: Duration = Duration::from_mins(20);

/// The longest wait in real time. It should be at least three times as long as the slowest test
/// takes in CI, and short enough for CI to report a hang.
static HANG_TIMEOUT: Mutex<Duration> = Mutex::new(Duration::from_mins(15));

thread_local! {
    static SCENARIO_WATCHDOG: Cell<Option<Watchdog>> = const { Cell::new(None) };
}

pub(crate) fn hang_timeout() -> Duration {
    *HANG_TIMEOUT.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Changes the longest wait in real time. Benchmarks use this to raise it.
pub fn set_hang_timeout(timeout: Duration) {
    *HANG_TIMEOUT.lock().unwrap_or_else(PoisonError::into_inner) = timeout;
}

/// Awaits `work` with a timeout. `description` completes the message "gave up waiting until …".
pub async fn with_timeout<T>(description: &str, work: impl Future<Output = T>) -> T {
    let timeout = hang_timeout();
    let result = tokio::time::timeout(timeout, work).await;
    result.unwrap_or_else(|_| exit_after_hang(&scenario_name(), description, timeout))
}

/// Runs a blocking call with a timeout.
pub fn blocking<T>(description: &str, work: impl FnOnce() -> T) -> T {
    let _watchdog = Watchdog::start(description, hang_timeout());
    work()
}

/// Exits the process unless this thread ends, or calls this again, in time. That catches the hangs
/// that no wait covers, such as an endless loop.
///
/// The limit is a little longer than a wait's, so that an early wait can report what it waited for.
pub(crate) fn watch_scenario() {
    let watchdog = Watchdog::start("the scenario ends", hang_timeout() * 11 / 10);
    SCENARIO_WATCHDOG.set(Some(watchdog));
}

/// Returns a builder for a thread that reports a hang under the current scenario's name.
pub fn scenario_thread() -> thread::Builder {
    thread::Builder::new().name(scenario_name())
}

/// The test runner names each thread after its test.
fn scenario_name() -> String {
    thread::current().name().unwrap_or("a scenario").to_owned()
}

/// Exits the process with the scenario's name, unless it is dropped in time.
struct Watchdog {
    _cancel: mpsc::Sender<()>,
}

impl Watchdog {
    fn start(description: &str, timeout: Duration) -> Self {
        let (cancel, canceled) = mpsc::channel();
        let (name, description) = (scenario_name(), description.to_owned());
        thread::spawn(move || {
            if canceled.recv_timeout(timeout) == Err(RecvTimeoutError::Timeout) {
                exit_after_hang(&name, &description, timeout);
            }
        });
        Self { _cancel: cancel }
    }
}

fn exit_after_hang(scenario: &str, description: &str, timeout: Duration) -> ! {
    let message = timeout_message(description, timeout);
    // Write to stderr directly, because the test runner would capture `eprintln!` output and never
    // show it.
    let _ = writeln!(io::stderr(), "{scenario} FAILED: {message}");
    process::exit(1)
}

fn timeout_message(description: &str, timeout: Duration) -> String {
    format!("gave up waiting until {description}, after {timeout:?}")
}

/// Polls `search` until it returns a value.
pub async fn until_some<T, F>(description: &str, search: impl Fn() -> F) -> T
where
    F: Future<Output = Option<T>>,
{
    // Also check the simulated clock, which reaches the timeout much sooner than real time does.
    let deadline = clock::instant() + CONDITION_TIMEOUT;
    let watching = clock::watch(|| {
        assert!(
            clock::instant() < deadline,
            "{}",
            timeout_message(description, CONDITION_TIMEOUT)
        );
        search()
    });
    with_timeout(description, watching).await
}

/// Waits until the condition holds.
pub async fn until<F: Future<Output = bool>>(description: &str, holds: impl Fn() -> F) {
    until_some(description, || async { holds().await.then_some(()) }).await;
}
