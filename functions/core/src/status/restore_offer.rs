//! The step for an etcd cluster that has lost quorum. It offers first what works as deployed.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Precondition, Remedy, Step, Text};
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::status::FindingKind;
use etcd_backup_contract::{humanize, links, text};
use jiff::Timestamp;

use super::health_report::HealthReport;
use crate::model::catalog::DataRequest;
use crate::model::ec2::commands;
use crate::model::ec2::ids::Member;
use crate::model::evidence::ClusterEvidence;
use crate::model::members::{MembershipHealth, unverified_volumes_advice};
use crate::model::point::advice::manual_restore_advice;

/// The ways to restore an etcd cluster, together with the others on its nodes that need it.
pub(super) struct RestoreOffer {
    plan: Event,
    is_recover_off: bool,
    may_recovery_keep_more: bool,
    /// The members whose volumes may have newer data than any recovery point.
    survivors: BTreeSet<Member>,
    /// Whether kops must create a group before any node could run the restored etcd.
    lacks_group: bool,
}

impl RestoreOffer {
    pub(super) fn new(evidence: &ClusterEvidence<'_>, lacks_group: bool, now: Timestamp) -> Self {
        let own = &evidence.own;
        let lost_too = evidence.others.iter().filter(|it| it.joins_restore(None));
        let restorable = lost_too.clone().filter(|other| {
            let best = other.catalog.recommend(&DataRequest::default());
            best.is_some_and(|best| best.entry.point.is_some())
        });
        let mut parts: Vec<_> = restorable.chain([own]).collect();
        parts.sort_by_key(|part| part.health.etcd_cluster.main_first());
        let plans = parts.iter().map(|part| {
            let health = &part.health;
            // Whether another etcd cluster's unverified volumes may be replaced is for the plan to say.
            let may_replace = (health.etcd_cluster == own.health.etcd_cluster
                || health.finding_kind() != Some(FindingKind::UnreadVolumes))
                && !part.has_open_question(now);
            let has_volumes = !health.member_list.volumes.is_empty();
            Event {
                replace: (has_volumes && may_replace).then_some(true),
                ..health.etcd_cluster.event(Mode::Plan)
            }
        });
        let mut lost = lost_too.chain([own]);
        let sources = own.health.rebuild_sources().into_iter();
        Self {
            plan: Event::join(plans).unwrap_or_default(),
            is_recover_off: own.health.signals.is_recover_off,
            may_recovery_keep_more: lost.any(|it| may_recovery_keep_more(&it.health)),
            survivors: sources.map(|(member, _)| member.clone()).collect(),
            lacks_group,
        }
    }

    fn kops_advice(&self) -> Text {
        if !self.lacks_group {
            return "Do not run `kops update` or `kops reconcile`: they create blank volumes"
                .into();
        }
        text![
            "An Auto Scaling group is missing. Run kops only as ",
            links::DELETED_CLUSTER,
            " says, or it starts an empty etcd"
        ]
    }

    /// Returns the step that says this, and then offers the plan.
    pub(super) fn plan_step(&self, advice: impl Into<Text>) -> Step {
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
            let step = self.plan_step(self.kops_advice());
            return step.with_details(details(text!["To automate the restore instead, ", recover]));
        }
        let mut summary = text![self.kops_advice(), ". To review a recovery plan, ", recover];
        if health.finding == Some(FindingKind::UnreadVolumes) {
            summary = text![
                unverified_volumes_advice(&health.etcd_cluster),
                ". ",
                Precondition::ClusterIsLost,
                ", recover it. ",
                summary
            ];
        } else if !self.survivors.is_empty() {
            let members = humanize::members(&self.survivors);
            summary = text!["A recovery can keep any newer data of {members}. ", summary];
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
fn may_recovery_keep_more(health: &MembershipHealth<'_>) -> bool {
    !health.rebuild_sources().is_empty()
        || health.finding_kind() == Some(FindingKind::UnreadVolumes)
}
