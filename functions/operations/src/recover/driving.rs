//! The loop of a confirmed recovery: look, decide, act.

use std::time::Duration;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::text;
use etcd_backup_core::model::recovery::consistency::LAG;
use etcd_backup_core::recover::{Action, CurrentPhase, Job, Next, Observed, Phase, Settings};
use jiff::{SignedDuration, Timestamp};
use tokio::time::sleep;

use super::failure::Interruption;
use super::patience::SHORT_PAUSE;
use super::recovery::Recovery;
use super::streak::{LongWait, Streak, fingerprint};
use crate::aws::error::{AwsError, Meaning};
use crate::sink::Progress;

/// The pause between two looks while the API does not wait for the run.
const LONG_PAUSE: Duration = Duration::from_secs(3);
/// How long a call is repeated that fails for now, or has no effect.
const REPEATED_FOR: SignedDuration = SignedDuration::from_mins(15);

/// A function of the core that makes the next action.
pub(super) type Decide<'a> = &'a dyn Fn(&Observed, &Job, &Settings, Timestamp) -> Next;

/// Shows the operator advice while a run waits.
pub(super) type Advise<'a> = &'a dyn Fn(Text);

impl Recovery<'_> {
    /// Does what `decide` says, until that is done or has to stop.
    pub(super) async fn drive(
        &mut self,
        decide: Decide<'_>,
        job: &mut Job,
        advise: Advise<'_>,
    ) -> Result<(), Interruption> {
        let ended = self.repeat(decide, job, advise).await;
        // If a deadline cancels the loop, the streaks are not reset, so the next step continues them.
        self.memory.same_action = Streak::Empty;
        self.memory.same_failure = Streak::Empty;
        ended
    }

    /// The loop always ends. The core limits each wait, and this limits how long the same call is
    /// repeated, whether it fails or has no effect.
    async fn repeat(
        &mut self,
        decide: Decide<'_>,
        job: &mut Job,
        advise: Advise<'_>,
    ) -> Result<(), Interruption> {
        let mut long_wait = LongWait::new();
        loop {
            let Next { phase, action } = match self.look_and_decide(decide, job).await {
                Ok(next) => next,
                Err(failure) => {
                    self.pause_or_fail(failure).await?;
                    continue;
                }
            };
            match action {
                Action::Done => {
                    self.leave_phase(job, self.ec2.now());
                    return Ok(());
                }
                Action::Stop { why, probes } => {
                    self.delete_probes(&probes).await;
                    return Err(Interruption::GaveUp(why));
                }
                Action::Refuse { refusals, probes } => {
                    self.delete_probes(&probes).await;
                    return Err(Interruption::Refused(refusals));
                }
                Action::Read(_) | Action::Call { .. } | Action::Wait { .. } | Action::Adopt(_) => {}
            }

            self.enter_phase(job, phase);
            if let Some(advice) = long_wait.advice(&action, self.ec2.now()) {
                advise(advice);
            }
            if let Some(repeated_for) = self
                .memory
                .same_action
                .again(fingerprint(&action), self.ec2.now())
                && !matches!(action, Action::Wait { .. })
            {
                sleep(SHORT_PAUSE).await;
                // If the call has failed, its failure is the better reason to give up.
                if repeated_for > REPEATED_FOR && self.memory.same_failure.is_empty() {
                    let why = "AWS accepted a change, but it has not taken effect. Is something \
                               else reverting it?";
                    return Err(Interruption::GaveUp(why.into()));
                }
            }
            match self.act(action, job, phase).await {
                Ok(()) => self.memory.same_failure = Streak::Empty,
                Err(failure) => self.pause_or_fail(failure).await?,
            }
        }
    }

    /// Pauses before the next try, unless the failure has lasted too long.
    ///
    /// Every failure gets a second try. A second operator may have been faster, and then the next
    /// look leads to another action. Or a request has expired on its way, while the laptop slept.
    async fn pause_or_fail(&mut self, failure: AwsError) -> Result<(), AwsError> {
        if let Some(has_lasted) = self
            .memory
            .same_failure
            .again(failure.meaning, self.ec2.now())
        {
            let may_pass = failure.is_passing() && failure.meaning != Meaning::Expired;
            if !may_pass || has_lasted > REPEATED_FOR {
                return Err(failure);
            }
        }
        self.sink.progress(Progress::Waiting(&failure.message));
        sleep(SHORT_PAUSE).await;
        Ok(())
    }

    async fn look_and_decide(&mut self, decide: Decide<'_>, job: &Job) -> Result<Next, AwsError> {
        let phase = job.phase().unwrap_or(Phase::Prepare);
        self.look(phase).await?;

        // The core would ask for a second snapshot if it did not see the one that was just taken.
        let listed = &self.observed.snapshots;
        self.memory.unlisted.retain(|id, taken| {
            let is_listed = listed.iter().any(|snapshot| snapshot.id == *id);
            !is_listed && Timestamp::now().duration_since(*taken) < LAG
        });
        if let Some(snapshot) = self.memory.unlisted.keys().next() {
            let action = Action::Wait {
                why: text!["EC2 does not list {snapshot} yet"],
                help: None,
            };
            return Ok(Next { phase, action });
        }
        Ok(decide(&self.observed, job, &self.settings, self.ec2.now()))
    }

    /// Carries out an action after which the loop goes on.
    async fn act(&mut self, action: Action, job: &mut Job, phase: Phase) -> Result<(), AwsError> {
        match action {
            Action::Read(snapshots) => self.read(&snapshots).await?,
            Action::Call {
                asked,
                optional,
                needed,
            } => {
                self.ask(&asked).await?;
                self.try_optional(&optional).await;
                self.make_needed(&needed).await?;
            }
            Action::Wait { why, .. } => {
                self.sink.progress(Progress::Waiting(&why));
                sleep(pause_in(phase)).await;
            }
            Action::Adopt(other) => {
                job.id = other;
                // This run made these volumes for its own record, and has since retired them.
                self.observed.created.clear();
            }
            Action::Stop { .. } | Action::Refuse { .. } | Action::Done => {}
        }
        Ok(())
    }

    /// If this is another phase than the run's present one: shows that one as passed, and this one
    /// as begun.
    fn enter_phase(&self, job: &mut Job, phase: Phase) {
        if job.phase() == Some(phase) {
            return;
        }
        let now = self.ec2.now();
        self.leave_phase(job, now);
        job.current = Some(CurrentPhase { phase, since: now });
        self.sink.progress(Progress::Doing(phase.title(job.way)));
    }

    /// Shows the run's present phase as passed.
    fn leave_phase(&self, job: &mut Job, now: Timestamp) {
        if let Some(CurrentPhase { phase, since }) = job.current.take() {
            let seconds = now.duration_since(since).as_secs().max(0);
            self.sink
                .progress(Progress::Passed(phase.title(job.way), seconds));
        }
    }
}

/// A run looks more often while the API is down only because it has not acted yet.
fn pause_in(phase: Phase) -> Duration {
    match phase {
        Phase::Judge | Phase::Stop | Phase::GiveBack | Phase::CutOver => SHORT_PAUSE,
        Phase::Prepare | Phase::Start | Phase::Join | Phase::CleanUp => LONG_PAUSE,
    }
}
