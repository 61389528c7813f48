//! The side effects of a plan, which the operator should see before confirming it.

use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};

use super::blank_volume::{blank_volume, describe_volume};
use super::plan::{ReplacementPlan, member_ref};
use crate::model::ec2::ids::{MemberRef, VolumeId};
use crate::model::volume_plan::warnings::{
    default_encryption_warnings, discovery_warning, name_change_warning, predict_blank_discovery,
};
use crate::recover::observed::{ObservedCluster, RecoverySettings};

impl ReplacementPlan {
    pub(super) fn warnings(
        &self,
        observed: &ObservedCluster,
        settings: &RecoverySettings,
    ) -> Vec<Warning> {
        let mut warnings = self.restart_warnings(observed);
        warnings.extend(observed.status_checks.warning());
        warnings.extend(observed.encryption_warnings.clone());
        for (name, lost) in &self.lost {
            // The new member gets its data from whichever peer is the leader.
            warnings.extend(
                observed
                    .assess_members(name)
                    .divergence_warnings(|peer| *peer != self.member),
            );
            if let Some(old) = lost.volume.old()
                && self.new_volume(observed, name).is_none()
            {
                let member_ref = member_ref(observed, name, &self.member);
                warnings.extend(
                    blank_volume_warnings(observed, &member_ref, old, settings).unwrap_or_default(),
                );
            }
        }
        warnings
    }

    /// Warns about the node's other members that would not start on the next node.
    fn restart_warnings(&self, observed: &ObservedCluster) -> Vec<Warning> {
        let mut warnings = Vec::new();
        for name in self
            .peers
            .keys()
            .filter(|name| !self.lost.contains_key(*name))
        {
            let health = observed.assess_members(name);
            for (member, volume) in &health.member_list.volumes {
                if self.is_on_node(volume) && health.unable_to_start().contains(member) {
                    let id = &volume.id;
                    let message = text![
                        "member {member} of {name} is on the same node, and cannot start again from \
                         {id}. {name} keeps its quorum, but you must then replace that member too"
                    ];
                    warnings.push(
                        member_ref(observed, name, member)
                            .warning(WarningType::NodesAffected, message),
                    );
                }
            }
        }
        warnings
    }
}

fn blank_volume_warnings(
    observed: &ObservedCluster,
    member_ref: &MemberRef,
    old: &VolumeId,
    settings: &RecoverySettings,
) -> Option<Vec<Warning>> {
    let (_, old_tags) = describe_volume(observed, member_ref, old).ok()?;
    let new = blank_volume(observed, member_ref, old, settings).ok()?;
    let mut warnings = Vec::from_iter(name_change_warning(&old_tags, member_ref));
    if let Some(default) = &observed.encryption
        && default.is_enabled
        && !new.settings.encrypted
    {
        warnings.extend(default_encryption_warnings(
            member_ref,
            default.key.as_deref(),
        ));
    }
    let forecast = predict_blank_discovery(&observed.volumes, member_ref, old, &new);
    warnings.extend(discovery_warning(&member_ref.etcd_cluster, &forecast));
    Some(warnings)
}
