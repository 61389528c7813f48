//! The inputs from which a confirmed replacement decides each action.

use jiff::Timestamp;

use super::evidence::{Check, Sampler};
use super::plan::ReplacementPlan;
use crate::model::ec2::volume::Volume;
use crate::recover::action::RecoveryPhase;
use crate::recover::job::RecoveryJob;
use crate::recover::observed::{ObservedCluster, RecoverySettings};

#[derive(Clone, Copy)]
pub(super) struct ReplacementRun<'a> {
    pub plan: &'a ReplacementPlan,
    pub observed: &'a ObservedCluster,
    pub job: &'a RecoveryJob,
    pub settings: &'a RecoverySettings,
    pub now: Timestamp,
}

impl<'a> ReplacementRun<'a> {
    pub(super) fn phase_start(self, phase: RecoveryPhase) -> Option<Timestamp> {
        self.job
            .current
            .filter(|current| current.phase == phase)
            .map(|current| current.since)
    }

    pub(super) fn sampler(self, check: Check<'a>, volumes: Vec<&'a Volume>) -> Sampler<'a> {
        Sampler {
            observed: self.observed,
            settings: self.settings,
            member: &self.plan.member,
            run_started: Some(self.job.confirmed_at),
            check,
            volumes,
            now: self.now,
        }
    }

    pub(super) fn new_volumes(self) -> impl Iterator<Item = &'a Volume> {
        self.plan
            .lost
            .keys()
            .filter_map(move |name| self.plan.new_volume(self.observed, name))
    }
}
