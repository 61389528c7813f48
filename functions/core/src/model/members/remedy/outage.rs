//! Remedies for an outage in which enough members have volumes, but too few are working.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::advice::{Precondition, Text, join};
use etcd_backup_contract::recover::Recover;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::status::{Need, TroubleKind};
use etcd_backup_contract::{humanize, links, text};

use super::steps::{describe_faults, impairment_remedies, is_unstartable, repair_files_step};
use crate::model::ec2::commands;
use crate::model::ec2::ids::{Cluster, Member};
use crate::model::ec2::volume::Volume;
use crate::model::members::assessment::MembershipHealth;
use crate::model::members::fault::HealthFault;
use crate::model::members::quorum_state::QuorumState;
use crate::model::members::repair::{Repair, confirm_fix_step};
use crate::model::members::replacement::TaggedVolume;

impl MembershipHealth<'_> {
    pub(super) fn outage_steps(&self) -> Repair {
        if let Some(finding) = self.finding() {
            return self.finding_steps(&finding).into();
        }
        let faults = self.disabling_faults();
        if faults.iter().copied().all(is_unstartable) {
            return self.in_place_repair_steps(&faults).into();
        }
        let mut symptoms = describe_faults(&faults);
        if let Some(lost) = self.member_loss() {
            symptoms.push(format!(
                ". Also, the data of {} is lost",
                join(&lost.members)
            ));
        }
        if self.quorum() == QuorumState::Damaged {
            return Repair::from([text![symptoms, ". ", self.damage_advice()]]);
        }

        let mut steps = Repair::from([text![
            symptoms,
            ". etcd regains quorum, with all its data, when enough of these members come back. Do \
             not replace a member until then"
        ]]);
        steps.append(impairment_remedies(&faults));
        if faults
            .iter()
            .any(|fault| fault.kind() != TroubleKind::Impaired)
        {
            steps.push(self.health_check_step());
            if faults.iter().copied().any(is_unstartable) {
                steps.push(repair_files_step());
            }
            steps.push(confirm_fix_step(&self.etcd_cluster));
        }
        steps.push(self.last_resort_advice(&faults));
        steps
    }

    fn damage_advice(&self) -> Text {
        let survivors = self.survivors();
        if survivors.is_empty() {
            return text![
                "No member would survive a restart. If etcd is still running, do not restart any \
                 node, and first save its data ",
                self.etcdctl
                    .save_instructions(&self.etcd_cluster.name, self.layout),
                ". ",
                self.rollback_advice()
            ];
        }
        let survivors = humanize::members(&survivors);
        text![
            "Do not restart any node, because a damaged member may still be running. A recovery \
             checks that, and rebuilds etcd from {survivors}. To plan it, ",
            commands::recover(&self.etcd_cluster.cluster)
        ]
    }

    fn last_resort_advice(&self, faults: &[&HealthFault]) -> Text {
        // Do not suggest `recover` while a zone may be down, because it would refuse to run.
        if faults.iter().any(|fault| fault.suggests_zone_outage()) {
            return text![
                "If you cannot wait for the zone, restore etcd without it (",
                links::ZONE_LOST,
                ")"
            ];
        }
        let advice = if self.working().is_empty() {
            self.rollback_advice()
        } else {
            self.abandon_members_advice(faults)
        };
        text![
            Precondition::StillNoQuorum,
            ", recover without them. ",
            advice
        ]
    }

    /// Warns that this etcd cluster has too many damaged members to regain quorum on new nodes.
    pub(crate) fn restart_risk_message(&self) -> Text {
        let name = &self.etcd_cluster.name;
        text![
            "{name} is damaged, and would have no quorum on the new nodes. If it is still \
             running, first save its data ",
            self.etcdctl.save_instructions(name, self.layout)
        ]
    }

    /// Returns repairs that preserve the data of survivors that cannot start.
    pub(crate) fn survivor_repairs(&self) -> Repair {
        let mut steps = Repair::default();
        if !self.faults_by_kind(&[TroubleKind::Full]).is_empty() {
            steps.append(self.repair_for(Need::Enlarge));
        }
        if !self.faults_by_kind(&[TroubleKind::Unstartable]).is_empty() {
            steps.push(repair_files_step());
        }
        steps
    }

    /// Returns advice on rolling back, including the data that would be lost.
    pub(crate) fn rollback_advice(&self) -> Text {
        if !self.has_point_with_data {
            return "No recovery point of this cluster has data to roll back to. Read \
                    `/var/log/etcd*.log` on the control-plane nodes"
                .into();
        }
        let rollback = if self.signals.is_recover_off {
            Remedy::send(Event {
                replace: Some(true),
                ..self.etcd_cluster.event(Mode::Plan)
            })
        } else {
            Remedy::Recover(Box::new(Recover {
                etcd_cluster: Some(self.etcd_cluster.name.to_string()),
                replace: true,
                ..commands::recover(&self.etcd_cluster.cluster)
            }))
        };
        text![
            "To roll back to the last verified recovery point, which loses all later writes, ",
            rollback
        ]
    }

    /// Returns [`abandon_members_advice`] for the members with the given faults.
    pub(crate) fn abandon_members_advice(&self, faults: &[&HealthFault]) -> Text {
        let volumes: Vec<_> = faults
            .iter()
            .map(|fault| (&fault.member, &fault.volume))
            .collect();
        abandon_members_advice(&self.etcd_cluster.cluster, &volumes)
    }

    /// Returns the steps that replace the next member, for an etcd cluster whose quorum depends on
    /// damaged members that are still running. Picks a lost member first, and otherwise prefers a
    /// damaged member that is not running.
    pub(crate) fn next_replacement_steps(&self) -> Repair {
        let running = self.serving();
        let (members, resources) = if let Some(lost) = self.member_loss() {
            (lost.members, lost.resources)
        } else {
            let damaged = self.damaged().into_iter().map(|fault| &fault.member);
            let first = BTreeSet::from_iter(
                damaged
                    .min_by_key(|member| running.contains(*member))
                    .cloned(),
            );
            let resources = self.resources(&first, |_| true);
            (first, resources)
        };
        let names = humanize::members(&members);
        let mut steps = Repair::from([text![
            "Replace the members one at a time. These steps replace {names}"
        ]]);
        steps.append(resources.store_check_step());
        steps.push(self.health_check_step());
        steps.append(self.replacement_steps(&members, &resources));
        steps
    }
}

/// Returns advice on recovering without these members, including the data that would be lost.
pub(crate) fn abandon_members_advice(cluster: &Cluster, volumes: &[(&Member, &Volume)]) -> Text {
    let members = humanize::members(volumes.iter().map(|(member, _)| member));
    let untag = volumes
        .iter()
        .map(|(_, volume)| TaggedVolume::new(volume).untag_command());
    text![
        "To continue without {members}, which loses the writes that no other member has, remove \
         kops' tags: ",
        Text::join(untag, ", "),
        ". Then ",
        commands::recover(cluster)
    ]
}
