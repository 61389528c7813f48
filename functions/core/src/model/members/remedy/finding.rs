//! Warnings and remedies for cluster-wide conditions that no single member explains.

use etcd_backup_contract::advice::{Precondition, Text, join};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{links, text};

use super::steps::{describe_faults, is_unstartable, repair_files_step};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::ids::{Member, MemberRef};
use crate::model::members::assessment::MembershipHealth;
use crate::model::members::evidence::WriteStall;
use crate::model::members::quorum_state::{ClusterFinding, QuorumState};
use crate::model::point::advice::back_up_and_verify;
use crate::model::point::divergence;
use crate::model::point::symptom::MemberSymptom;

impl MembershipHealth<'_> {
    /// Returns a warning for each of the members that would supply data and has diverged.
    pub(crate) fn divergence_warnings(
        &self,
        supplies_data: impl Fn(&Member) -> bool,
    ) -> Vec<Warning> {
        let mut warnings = Vec::new();
        for fault in self.faults().filter(|fault| supplies_data(&fault.member)) {
            if let Some(MemberSymptom::Diverged { point }) = fault.symptom {
                let member_ref = MemberRef {
                    etcd_cluster: self.etcd_cluster.clone(),
                    member: fault.member.clone(),
                };
                warnings.push(divergence::warning(&member_ref, point));
            }
        }
        warnings
    }

    /// Returns the cluster-wide finding as a warning for a plan. It does not block the plan.
    pub(crate) fn warning(&self) -> Option<Warning> {
        let Some(finding) = self.finding() else {
            return self.blank_volumes_warning();
        };
        let kind = match finding {
            ClusterFinding::MissingVoters(..) => WarningType::VotersMissing,
            ClusterFinding::NoProgress(_) => WarningType::NoProgress,
            ClusterFinding::UnverifiedVolumes => WarningType::VolumesUnread,
        };
        let etcd_cluster = &self.etcd_cluster;
        Some(etcd_cluster.warning(kind, text!["{etcd_cluster}: ", self.describe(&finding)]))
    }

    /// Warns that apparently blank volumes may hold data. etcd-manager may have restored a backup
    /// onto them, even if they are now detached.
    fn blank_volumes_warning(&self) -> Option<Warning> {
        if self.quorum() != QuorumState::Lost {
            return None;
        }
        let etcd_cluster = &self.etcd_cluster;
        if !self.unverified.is_empty() {
            let volumes = join(self.unverified.values().map(|volume| &volume.id));
            let message = text![
                "{etcd_cluster} has new volumes that have not been verified: {volumes}. If etcd \
                 has run on them, they have newer data than any recovery point. To find out, ",
                back_up_and_verify(etcd_cluster)
            ];
            return Some(etcd_cluster.warning(WarningType::VolumesUnread, message));
        }
        if !self.has_quorum_on(|volume| volume.state.can_be_snapshotted()) {
            return None;
        }
        let message = text![
            "the new volumes of {etcd_cluster} were blank when they were last verified. If \
             etcd-manager has restored a backup onto them since, take a backup instead"
        ];
        Some(etcd_cluster.warning(WarningType::VolumeReplaced, message))
    }

    pub(super) fn finding_steps(&self, finding: &ClusterFinding<'_>) -> Vec<Text> {
        let mut steps = vec![self.describe(finding)];
        let faults = self.disabling_faults();
        if !faults.is_empty() {
            steps.push(describe_faults(&faults));
        }
        steps.push(self.health_check_step());
        if faults.into_iter().any(is_unstartable) {
            steps.push(repair_files_step());
        }
        steps.push(text![
            "A new verified backup clears this report. When etcd works again, ",
            back_up_and_verify(&self.etcd_cluster)
        ]);
        if matches!(finding, ClusterFinding::MissingVoters(..)) {
            steps.push(text![
                Precondition::StillNoQuorum,
                ", recover without them. ",
                self.rollback_advice()
            ]);
        }
        steps
    }

    fn describe(&self, finding: &ClusterFinding<'_>) -> Text {
        match finding {
            ClusterFinding::MissingVoters(change, no_majority) => {
                let point = change.point;
                let missing = &change.known_voters - &self.survivors();
                let mut message = text!["The recovery point of {point} shows that {no_majority}. "];
                if !missing.is_empty() {
                    message.push(format!("Missing members: {}. ", join(&missing)));
                }
                text![
                    message,
                    "Starting the missing members keeps all data (",
                    links::MISSING_VOTERS,
                    ")"
                ]
            }
            ClusterFinding::NoProgress(WriteStall { from, to }) => text![
                format!(
                    "No member wrote anything between {} and {}",
                    from.readable(),
                    to.readable()
                ),
                ", although enough volumes are \
                 attached and intact. Do not restore, which would bring back the same files. Read \
                 `/var/log/etcd*.log` and `/var/log/kube-apiserver.log` as root on the \
                 control-plane nodes"
            ],
            ClusterFinding::UnverifiedVolumes => unverified_volumes_advice(&self.etcd_cluster),
        }
    }
}

/// Returns the advice to give before suggesting a recovery, if the new volumes are assumed to be
/// blank but `verify` has not confirmed that.
pub(crate) fn unverified_volumes_advice(etcd_cluster: &EtcdClusterId) -> Text {
    text![
        "The new volumes have not been verified, so they may hold a working etcd. ",
        Precondition::ClusterWorks,
        ", take a backup instead of recovering. To take one, ",
        back_up_and_verify(etcd_cluster)
    ]
}
