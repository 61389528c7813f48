//! The operator's steps after a replacement has ended or was refused.

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::recover::Recover;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::{backup, links, text};
use jiff::Timestamp;

use super::backups::MemberBackups;
use super::checks::check_no_restore;
use super::plan::{ReplacementPlan, member_ref};
use crate::model::ec2::commands;
use crate::model::ec2::ids::{Member, MemberRef};
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::kops::terraform::import_advice;
use crate::model::members::diagnosis::{EtcdClusterDiagnosis, Lifecycle, diagnose};
use crate::model::members::{MembershipHealth, QuorumState};
use crate::recover::observed::ObservedCluster;

fn most_urgent<'a>(all: &'a [MembershipHealth<'a>]) -> Option<EtcdClusterDiagnosis<'a>> {
    diagnose(all.iter().map(|health| (health, Lifecycle::Running)))
        .into_iter()
        .filter(|diagnosis| diagnosis.need.is_some())
        .min_by_key(|diagnosis| (diagnosis.need, !diagnosis.health.etcd_cluster.is_main()))
}

/// Returns the steps for the cluster's most urgent problem, which may no longer be this member.
pub(super) fn repair_steps(observed: &ObservedCluster, retry: Option<Recover>) -> Vec<Text> {
    let cluster = &observed.cluster;
    if check_no_restore(observed).is_err() {
        let list = Event {
            mode: Some(Mode::List),
            cluster: Some(cluster.to_string()),
            ..Event::default()
        };
        return vec![text![
            "To see how to finish or undo it, ",
            Remedy::send(list)
        ]];
    }
    let all = observed.assess_live_clusters();
    let has_main = all.iter().any(|health| health.etcd_cluster.is_main());
    if !has_main || all.iter().any(MembershipHealth::needs_recovery) {
        return vec![text![
            "Do not run kops, and do not restart any node. The status may be outdated until the \
             next verified backup. A recovery checks whether etcd has lost quorum, and keeps a \
             survivor's data if it can. To plan it, ",
            commands::recover(cluster)
        ]];
    }
    let mut steps =
        Vec::from_iter(retry.map(|retry| text!["To continue once the cause is fixed, ", retry]));
    match most_urgent(&all) {
        Some(outage) if outage.health.quorum() != QuorumState::Available => {
            steps.splice(0..0, outage.standalone_steps());
        }
        Some(diagnosis) => {
            steps.push(
                "The manual alternative follows. Any risk reported above applies to it too".into(),
            );
            steps.extend(diagnosis.standalone_steps());
        }
        None => steps.push(text![
            "If the member does not work, replace it manually (",
            links::ONE_MEMBER_LOST,
            ")"
        ]),
    }
    steps
}

/// Returns the first steps after the member has joined. Another one may have failed meanwhile.
pub(super) fn steps_after_join(observed: &ObservedCluster) -> Vec<Text> {
    let mut steps = Vec::new();
    let all = observed.assess_live_clusters();
    if let Some(diagnosis) = most_urgent(&all) {
        let first_step = diagnosis.repair.first().cloned();
        let advice = first_step
            .unwrap_or_else(|| text!["To plan a recovery, ", commands::recover(&observed.cluster)]);
        steps.push(text![
            "Another problem remains: ",
            diagnosis.headline(),
            " ",
            advice
        ]);
    }
    let back_up = backup::Event {
        cluster: Some(observed.cluster.to_string()),
        ..backup::Event::default()
    };
    steps.push(text![
        "The status shows the member again after the next verified backup. To take one sooner, wait \
         two minutes, and then ",
        Remedy::send(back_up)
    ]);
    steps
}

/// A member's blank volumes, and those of their predecessors that still exist.
#[derive(Default)]
pub(super) struct VolumeChange<'a> {
    new: Vec<(MemberRef, &'a str)>,
    pub old: Vec<&'a Volume>,
}

impl<'a> VolumeChange<'a> {
    pub(super) fn find(
        observed: &'a ObservedCluster,
        member: &Member,
        plan: Option<&ReplacementPlan>,
        now: Timestamp,
    ) -> Self {
        let mut change = Self::default();
        for name in observed.live_etcd_clusters() {
            let backups = MemberBackups::new(observed, member_ref(observed, &name, member));
            let volumes = match plan {
                Some(plan) if plan.lost.contains_key(&name) => plan.new_volumes(observed, &name),
                Some(_) => continue,
                None => Vec::from_iter(backups.recent_blank_volume(now)),
            };
            if let [new] = volumes[..]
                && new.was_created_blank()
                && new.state != VolumeState::Error
            {
                change.old.extend(
                    backups
                        .previous_volume(Some(&new.id))
                        .and_then(|id| observed.volume(id)),
                );
                change.new.push((backups.member_ref, new.id.as_str()));
            }
        }
        change
    }

    pub(super) fn steps(self, has_joined: bool) -> Vec<Text> {
        if self.new.is_empty() {
            return Vec::new();
        }
        let mut steps = vec![text![
            "If Terraform manages this cluster, import the new volume. ",
            import_advice(self.new.into_iter())
        ]];
        for Volume { id, .. } in self.old {
            let disposal = if has_joined {
                "Delete it when you no longer need it"
            } else {
                "Keep it until the member has joined"
            };
            steps.push(text!["Never tag the old volume {id} again. {disposal}"]);
        }
        steps
    }
}
