//! The moments of a procedure at which a scheduled backup can run.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use scenarios::clock;
use tokio::sync::Mutex;

use super::site::Site;

/// Shorter than the timeout of a call.
const LONG_DELAY: Duration = Duration::from_secs(12);
const SHORT_DELAY: Duration = Duration::from_secs(2);
/// Lets a manual point begin in a later second than the scheduled one.
const MANUAL_DELAY: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Gap {
    /// Between two of the operator's steps, after this many.
    AfterSteps(usize),
    /// Before this call, while those that run concurrently wait too.
    BeforeCall(Call),
    /// The backup lists the volumes before this call, which begins a step. Its snapshots start
    /// after the step.
    AroundStep(Call),
}

/// What follows the backup in a gap.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Retry {
    None,
    /// Lambda delivers the scheduled event again after the operator's next step.
    Plain,
    /// The same, but the gap also has a manual backup.
    AfterManualBackup,
}

/// A call that changes something.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Call {
    action: String,
    /// How many calls of this action the procedure has made before.
    index: usize,
}

/// Runs the backup in a procedure's gap, or else finds its gaps.
pub(super) struct Schedule<'a> {
    site: &'a Site<'a>,
    gap: Option<&'a Gap>,
    retry: Retry,
    /// The point whose scheduled event is yet to be retried.
    due_retry: Cell<Option<String>>,
    steps: Cell<usize>,
    /// The number of changes that came before each step.
    step_starts: RefCell<Vec<usize>>,
    /// Held during the backup, because the operator's steps skip time.
    is_running: Mutex<()>,
}

impl<'a> Schedule<'a> {
    pub(super) fn new(site: &'a Site<'a>, gap: Option<&'a Gap>, retry: Retry) -> Self {
        Self {
            site,
            gap,
            retry,
            due_retry: Cell::default(),
            steps: Cell::new(0),
            step_starts: RefCell::default(),
            is_running: Mutex::default(),
        }
    }

    /// Runs the part of a procedure that has the gaps.
    pub(super) async fn during<T>(&self, procedure: impl Future<Output = T>) -> T {
        let account = self.site.account;
        account.clear_calls().await;
        let (call, delay) = match self.gap {
            Some(Gap::BeforeCall(call)) => (call, LONG_DELAY),
            Some(Gap::AroundStep(call)) => (call, SHORT_DELAY),
            Some(Gap::AfterSteps(_)) | None => return procedure.await,
        };
        let earlier = u32::try_from(call.index).unwrap();
        let held = account.on_next(&call.action).after(earlier);
        held.times(u32::MAX).delay_request(delay).await;

        let has_ended = Cell::new(false);
        let procedure = async {
            let result = procedure.await;
            has_ended.set(true);
            result
        };
        let backup = async {
            while account.calls(&call.action).await.len() <= call.index {
                assert!(!has_ended.get(), "the procedure should reach {call:?}");
                clock::sleep(POLL_INTERVAL).await;
            }
            let _running = self.is_running.lock().await;
            account.clear_faults().await;
            if matches!(self.gap, Some(Gap::AroundStep(_))) {
                let volumes = self.site.live_volumes().await;
                for volume in &volumes {
                    let snapshot = account.on_next("CreateSnapshot").on_volume(volume);
                    snapshot.delay_request(LONG_DELAY).await;
                }
            }
            self.back_up().await;
        };
        tokio::join!(procedure, backup).0
    }

    async fn back_up(&self) {
        let point = self.site.back_up().await;
        self.site.account.clear_faults().await;
        if self.retry == Retry::AfterManualBackup {
            clock::sleep(MANUAL_DELAY).await;
            self.site.back_up_manually().await;
        }
        if self.retry != Retry::None {
            self.due_retry.set(Some(point));
        }
    }

    pub(super) async fn retry_if_due(&self) {
        if let Some(point) = self.due_retry.take() {
            self.site.retry(&point).await;
        }
    }

    /// Marks the end of one of the operator's steps.
    pub(super) async fn end_step(&self) {
        let _running = self.is_running.lock().await;
        self.retry_if_due().await;
        if self.gap == Some(&Gap::AfterSteps(self.steps.get())) {
            self.back_up().await;
        }
        self.steps.set(self.steps.get() + 1);
        if self.gap.is_none() {
            let changes = self.site.account.writes().await.len();
            self.step_starts.borrow_mut().push(changes);
        }
    }

    /// Returns the gaps of a run without a backup.
    pub(super) async fn gaps(&self) -> Vec<Gap> {
        let mut gaps: Vec<Gap> = (0..self.steps.get()).map(Gap::AfterSteps).collect();
        let changes = self.site.account.writes().await;
        // `recover` stops the nodes itself, and its next change begins the cutover.
        let is_stop = |position: usize| changes[position].action == "TerminateInstances";
        let first = (0..changes.len()).find(|position| is_stop(*position));
        for position in first.map_or(0, |stop| stop + 1)..changes.len() {
            let action = changes[position].action.clone();
            let earlier = changes[..position].iter().filter(|it| it.action == action);
            let call = Call {
                index: earlier.count(),
                action,
            };
            let follows_stop = position > 0 && is_stop(position - 1) && !is_stop(position);
            if follows_stop || self.step_starts.borrow().contains(&position) {
                gaps.push(Gap::AroundStep(call.clone()));
            }
            gaps.push(Gap::BeforeCall(call));
        }
        gaps
    }
}
