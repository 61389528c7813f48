//! Shows a person that the work goes on, and what it waits for.

use std::io::{self, Write};
use std::time::Duration;

use etcd_backup_contract::warning::Warning;
use etcd_backup_operations::blocks::bytes_fetched;
use etcd_backup_operations::sink::{MetricRecord, Progress, Sink};
use indicatif::{HumanBytes, ProgressBar, ProgressState, ProgressStyle};

use super::screen::shown;

/// One line on standard error, if that is a terminal: the time so far, what was read of snapshots,
/// and what happens now.
pub(super) struct Spinner {
    bar: ProgressBar,
    /// Whether each wait and each change also stays, as a line of its own.
    is_log: bool,
}

impl Spinner {
    pub(super) fn new(is_log: bool) -> Self {
        let read = |_: &ProgressState, line: &mut dyn std::fmt::Write| {
            if let bytes @ 1.. = bytes_fetched() {
                // A text always takes it.
                let _ = write!(line, ", {} read", HumanBytes(bytes));
            }
        };
        let style = ProgressStyle::with_template("[{elapsed}{read}] {wide_msg}");
        let style = style
            .unwrap_or_else(|_| ProgressStyle::default_spinner())
            .with_key("read", read);
        Self {
            bar: ProgressBar::new_spinner().with_style(style),
            is_log,
        }
    }

    /// Writes a line that stays.
    pub(super) fn note(&self, line: &str) {
        // Nobody has to read it.
        self.above(|| drop(writeln!(io::stderr(), "{}", shown(line))));
    }

    /// Lets the caller write lines that stay.
    pub(super) fn above(&self, write: impl FnOnce()) {
        self.bar.suspend(write);
    }

    /// Frees the line, until there is progress again.
    pub(super) fn clear(&self) {
        self.bar.disable_steady_tick();
        self.bar.finish_and_clear();
    }
}

impl Sink for Spinner {
    fn progress(&self, progress: Progress<'_>) {
        let message = shown(&progress.to_string());
        if let Progress::Passed(..) = progress {
            return self.note(&message);
        }
        if self.is_log && !matches!(progress, Progress::Doing(_)) && self.bar.message() != message {
            self.note(&message);
        }
        if self.bar.is_finished() {
            self.bar.reset();
        }
        self.bar.set_message(message);
        self.bar.enable_steady_tick(Duration::from_millis(250));
    }

    /// Only a function's log reaches CloudWatch.
    fn metrics(&self, _: &[MetricRecord]) -> Result<(), Warning> {
        Ok(())
    }
}
