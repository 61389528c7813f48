//! The time limits of a run.

use std::time::{Duration, SystemTime};

use tokio::time::Instant;

/// The most time that is reserved to finish and report.
const LONGEST_MARGIN: Duration = Duration::from_secs(10);
/// What a last call gets even if the time is up.
const A_MOMENT: Duration = Duration::from_millis(50);

/// The time limits of a run.
#[derive(Debug, Clone, Copy)]
pub struct Deadline {
    /// After this, nothing new is started.
    pub(crate) stop_starting: Instant,
    /// After this, the function waits for no response.
    pub stop_waiting: Instant,
    /// The run must have answered by then.
    pub(crate) end: Instant,
}

impl Deadline {
    /// Reserves a fifth of the time, at most ten seconds, to finish and report.
    #[must_use]
    pub fn new(end: SystemTime) -> Self {
        Self::after(end.duration_since(SystemTime::now()).unwrap_or_default())
    }

    /// For a person, who can stop it herself: as long as reading a database of 8 GiB takes over a
    /// line with 1 Mbit/s.
    #[must_use]
    pub fn patient() -> Self {
        Self::after(Duration::from_hours(24))
    }

    /// These limits, or those for this remaining time if they end earlier.
    #[must_use]
    pub fn at_most(self, left: Duration) -> Self {
        let other = Self::after(left);
        if other.end < self.end { other } else { self }
    }

    fn after(left: Duration) -> Self {
        let margin = (left / 5).min(LONGEST_MARGIN);
        let end = Instant::now() + left;
        Self {
            stop_starting: end - margin,
            stop_waiting: end - margin / 2,
            end: end - margin / 8,
        }
    }

    /// The remaining time to answer: at least a moment.
    #[must_use]
    pub(crate) fn left(&self) -> Duration {
        self.end.duration_since(Instant::now()).max(A_MOMENT)
    }
}
