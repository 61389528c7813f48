//! The thread that advances a simulated clock whenever all of its participants wait.

use std::io::{ErrorKind, Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use jiff::Timestamp;

use super::idleness::ClockParticipants;
use super::shared::{NEXT_TICK, SharedClock, timestamp};

/// The minimum real time between idleness checks. The interval doubles while the participants are
/// busy.
const MIN_POLL_INTERVAL: Duration = Duration::from_millis(1);
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(32);

/// Maximum ratio of simulated time to real time.
///
/// All processes can look idle while the kernel is still holding data for one of them, e.g. for 40
/// ms on a delayed ACK. The simulated clock keeps advancing during such a stall. At this speed and
/// with jumps of at most a second, it advances no further than the program's shortest request
/// timeout of 3 s.
const MAX_SPEEDUP: u32 = 50;
const MAX_JUMP: Duration = Duration::from_secs(1);

/// Drives the clock until it is dropped.
pub(super) fn spawn(
    clock: &Arc<SharedClock>,
    listener: UnixListener,
    mut participants: ClockParticipants,
) {
    listener
        .set_nonblocking(true)
        .expect("the socket should be open");
    let clock = Arc::downgrade(clock);
    let mut timers = TimerQueue {
        listener,
        waiting: Vec::new(),
        watches_polled: false,
    };
    thread::spawn(move || {
        let mut interval = MIN_POLL_INTERVAL;
        loop {
            thread::sleep(interval);
            let Some(clock) = clock.upgrade() else { return };
            // Check idleness before reading the timers. Idle participants have already sent all
            // their timers, so `update` cannot miss any.
            let are_idle = participants.are_idle();
            timers.update();
            interval = if are_idle && !timers.waiting.is_empty() {
                (timers.fire_next(&clock) / MAX_SPEEDUP).max(MIN_POLL_INTERVAL)
            } else {
                (interval * 2).min(MAX_POLL_INTERVAL)
            };
        }
    });
}

struct TimerQueue {
    listener: UnixListener,
    waiting: Vec<Timer>,
    watches_polled: bool,
}

impl TimerQueue {
    /// Accepts new timers and removes canceled ones.
    fn update(&mut self) {
        self.waiting.retain_mut(Timer::receive);
        while let Ok((client, _)) = self.listener.accept() {
            client
                .set_nonblocking(true)
                .expect("the socket should be open");
            let mut timer = Timer {
                client,
                received: Vec::new(),
            };
            if timer.receive() {
                self.waiting.push(timer);
            }
        }
    }

    /// Alternates between two actions on successive calls: letting the scenario recheck the
    /// conditions that it is waiting for, and advancing the clock. Returns how far the clock moved.
    fn fire_next(&mut self, clock: &SharedClock) -> Duration {
        let times = || self.waiting.iter().filter_map(Timer::time);
        if !self.watches_polled && times().any(|time| time == NEXT_TICK) {
            self.watches_polled = true;
            self.fire(|time| time == NEXT_TICK);
            return Duration::ZERO;
        }

        let before = clock.now();
        let after = times()
            .filter(|time| *time != NEXT_TICK)
            .fold(before + MAX_JUMP, Timestamp::min)
            .max(before);
        clock.advance_to(after);
        self.watches_polled = false;
        self.fire(|time| time != NEXT_TICK && time <= after);
        after.duration_since(before).unsigned_abs()
    }

    fn fire(&mut self, is_due: impl Fn(Timestamp) -> bool) {
        let due = |timer: &mut Timer| timer.time().is_some_and(&is_due);
        for mut timer in self.waiting.extract_if(.., due) {
            // An error means that the client has just canceled the timer.
            let _ = timer.client.write_all(&[1]);
        }
    }
}

struct Timer {
    client: UnixStream,
    received: Vec<u8>,
}

impl Timer {
    /// Reads any available bytes, and returns whether the client is still connected.
    fn receive(&mut self) -> bool {
        let result = self.client.read_to_end(&mut self.received);
        result.is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
    }

    fn time(&self) -> Option<Timestamp> {
        let bytes = self.received.as_slice().try_into().ok()?;
        Some(timestamp(i64::from_ne_bytes(bytes)))
    }
}
