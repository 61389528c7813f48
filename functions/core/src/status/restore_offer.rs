//! The step for an etcd cluster that has lost quorum. It offers first what works as deployed.

use etcd_backup_contract::advice::{Precondition, Remedy, Step, Text};
use etcd_backup_contract::point::PointState;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::status::{FindingKind, Need};
use etcd_backup_contract::{humanize, text};

use super::health_report::HealthReport;
use crate::model::ec2::commands;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::members::diagnosis::{EtcdClusterDiagnosis, Treatment};
use crate::model::members::unverified_volumes_advice;
use crate::model::point::advice::manual_restore_advice;

const PAUSE_KOPS: &str = "Do not run `kops update` or `kops reconcile`: they create blank volumes";

/// The ways to restore an etcd cluster, together with the others on its nodes that need it.
pub(super) struct RestoreOffer {
    plan: Event,
    is_recover_off: bool,
    may_recovery_keep_more: bool,
}

impl RestoreOffer {
    pub(super) fn new(
        own: &EtcdClusterDiagnosis<'_>,
        all: &[(&EtcdClusterState<'_>, &EtcdClusterDiagnosis<'_>)],
        is_recover_off: bool,
    ) -> Self {
        let id = &own.health.etcd_cluster;
        let lost_too = all.iter().filter(|(state, other)| {
            (other.need == Some(Need::Restore) || state.lineage().has_fresh_wipe())
                && state.etcd_cluster.cluster == id.cluster
                && state.etcd_cluster != *id
        });
        let restorable = lost_too
            .clone()
            .filter(|(state, _)| state.newest_complete().is_some());
        let mut parts: Vec<_> = restorable.map(|(_, other)| *other).chain([own]).collect();
        parts.sort_by_key(|part| part.health.etcd_cluster.main_first());
        let plans = parts.iter().map(|part| {
            // Whether another etcd cluster's unverified volumes may be replaced is for the plan to say.
            let may_replace = (part.health.etcd_cluster == *id
                || part.finding() != Some(FindingKind::UnreadVolumes))
                && !has_question(part, all);
            let has_volumes = !part.health.member_list.volumes.is_empty();
            Event {
                replace: (has_volumes && may_replace).then_some(true),
                ..part.health.etcd_cluster.event(Mode::Plan)
            }
        });
        let mut lost = lost_too.map(|(_, other)| *other).chain([own]);
        Self {
            plan: Event::join(plans).unwrap_or_default(),
            is_recover_off,
            may_recovery_keep_more: lost.any(may_recovery_keep_more),
        }
    }

    /// Returns the step that says this, and then offers the plan.
    pub(super) fn plan_step(&self, advice: &str) -> Step {
        Step::new(Text::from_steps([advice.into(), self.plan_advice()]))
    }

    pub(super) fn plan_advice(&self) -> Text {
        text!["To plan a restore, ", Remedy::send(self.plan.clone())]
    }

    pub(super) fn step(&self, health: &HealthReport) -> Step {
        let recover = commands::recover(&health.etcd_cluster.cluster);
        let accept_deletion = health
            .accept_deletion
            .clone()
            .map(|event| text![Precondition::DeletedOnPurpose, ", ", event]);
        // Do not print the accept-deletion command last, because it silences the alarm.
        let details = |other: Text| Text::from_steps(accept_deletion.into_iter().chain([other]));
        if self.is_recover_off && !self.may_recovery_keep_more {
            let step = self.plan_step(PAUSE_KOPS);
            return step.with_details(details(text!["To automate the restore instead, ", recover]));
        }
        let mut summary = text!["{PAUSE_KOPS}. To review a recovery plan, ", recover];
        if health.finding == Some(FindingKind::UnreadVolumes) {
            summary = text![
                unverified_volumes_advice(&health.etcd_cluster),
                ". ",
                Precondition::ClusterIsLost,
                ", recover it. ",
                summary
            ];
        } else if !health.may_have_joined.is_empty() {
            let members = humanize::members(&health.may_have_joined);
            summary = text![
                "The new volume of {members} is not counted, but may have the latest data, which a \
                 recovery keeps. ",
                summary
            ];
        }
        let manual = manual_restore_advice(self.plan.clone().into());
        if self.is_recover_off {
            // The step itself must have a way that works as deployed.
            return Step::new(Text::from_steps([summary, details(manual)]));
        }
        Step::new(summary).with_details(details(manual))
    }
}

/// A recovery reads the remaining volumes, and keeps the writes on them.
fn may_recovery_keep_more(diagnosis: &EtcdClusterDiagnosis<'_>) -> bool {
    diagnosis.treatment == Some(Treatment::Rebuild)
        || diagnosis.finding() == Some(FindingKind::UnreadVolumes)
        || !diagnosis.health.may_have_joined().is_empty()
}

/// Returns whether a plan may ask the operator something, which `replace` must not precede.
fn has_question(
    own: &EtcdClusterDiagnosis<'_>,
    all: &[(&EtcdClusterState<'_>, &EtcdClusterDiagnosis<'_>)],
) -> bool {
    let mut states = all.iter().map(|(state, _)| state);
    let state = states.find(|state| state.etcd_cluster == own.health.etcd_cluster);
    own.health.has_data_to_keep()
        || state.is_some_and(|state| {
            let newest = state.points.first();
            state.lineage().branch(None).rival().is_some()
                || newest.is_some_and(|point| point.state() == PointState::Pending)
        })
}
