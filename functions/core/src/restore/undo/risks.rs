//! Warnings about an undo that is allowed to proceed.

use etcd_backup_contract::advice::{Text, join};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{humanize, text};

use super::undo_plan::MemberUndoPlan;
use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::lineage::{Lineage, LineageSources};
use crate::restore::observed::RestoreObservation;

/// Returns warnings about what the undo loses, and about members that several volumes will claim
/// again after the undo.
pub(super) fn undo_warnings(
    etcd_cluster: &EtcdClusterId,
    members: &[MemberUndoPlan],
    observed: &RestoreObservation,
) -> Vec<Warning> {
    let (volumes, points) = (&observed.volumes, observed.snapshots.points(etcd_cluster));
    let mut warnings = Vec::new();
    for member in members {
        if member.old.len() > 1 {
            warnings.push(multiple_old_volumes_warning(member));
        }
    }

    let message = text![
        "etcd loses everything written to the restored volumes of ",
        Text::subject(etcd_cluster.name.as_str()),
        " since the apply"
    ];
    warnings.push(etcd_cluster.warning(WarningType::WritesLost, message));
    let restored = members.iter().filter_map(|it| it.new.as_ref()).collect();
    let lineage = Lineage::without_volumes(points, LineageSources::default());
    warnings.extend(lineage.undo_alarm_warning(etcd_cluster, points, &restored));

    // A member with no old volume to reinstate may still have a volume: if the restore stopped
    // after creating the new volumes, it never retired the old ones.
    let without_volume: Vec<&Member> = members
        .iter()
        .filter(|member| member.old.is_empty() && !member.has_other_claimant(volumes))
        .map(|member| &member.member_ref.member)
        .collect();
    if !without_volume.is_empty() {
        let members = format!(
            "{} of {}",
            humanize::members(without_volume),
            etcd_cluster.name
        );
        let message = text![
            "the undo leaves ",
            Text::subject(members),
            " without a volume, as before the restore. kops would create blank ones"
        ];
        warnings.push(etcd_cluster.warning(WarningType::NotFound, message));
    }
    warnings
}

fn multiple_old_volumes_warning(member: &MemberUndoPlan) -> Warning {
    let message = format!(
        "{} all had the tags of {} before the restore, and have them again. A control-plane node \
         may pick any of them: remove the etcd tag from all but one",
        join(member.old_ids()),
        member.member_ref
    );
    member
        .member_ref
        .warning(WarningType::VolumeTagsUnclear, message)
}
