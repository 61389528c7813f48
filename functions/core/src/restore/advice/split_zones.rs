//! Warns if a plan separates a node's volumes from those of an etcd cluster that it leaves out.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::humanize::format_list;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};

use crate::model::ec2::ids::{EtcdClusterId, MemberRef, Zone};
use crate::model::members::diagnosis::Lifecycle;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::volume_plan::last_backups::LastBackups;
use crate::model::volume_plan::member_plan::MemberRestorePlan;
use crate::restore::evidence::EtcdClusterEvidence;
use crate::restore::situation::Situation;

/// A restored member's namesake in another etcd cluster, which stays in another zone.
struct Split<'a> {
    restored: &'a MemberRestorePlan,
    namesake: MemberRef,
    zone: Zone,
}

/// Returns a warning for each volume that would be out of its node's reach.
pub(crate) fn warnings(situation: &Situation<'_>, members: &[MemberRestorePlan]) -> Vec<Warning> {
    let splits = find_splits(situation, members);
    let plan = situation.resolved.plan();
    let mut joining: BTreeMap<&EtcdClusterId, Event> = BTreeMap::new();
    for Split {
        restored, namesake, ..
    } in &splits
    {
        let part = joining.entry(&namesake.etcd_cluster).or_insert(Event {
            replace: Some(true),
            allow_attached: plan.allow_attached,
            ..namesake.etcd_cluster.event(Mode::Plan)
        });
        let zones = part.zones.get_or_insert_default();
        zones.insert(namesake.member.to_string(), restored.new.zone.to_string());
    }
    let joint = plan.with_parts(joining.into_values());

    let mut warnings = Vec::new();
    for split in &splits {
        let (own, new_zone) = (&split.restored.member_ref, &split.restored.new.zone);
        let (member, name) = (&own.member, &own.etcd_cluster.name);
        let (other, zone) = (&split.namesake.etcd_cluster.name, &split.zone);
        let message = text![
            "member {member} of etcd {name} gets its volume in {new_zone}, but that of etcd {other} \
             stays in {zone}. No node can attach both. To plan the restore of both in one zone, ",
            Remedy::send(joint.clone())
        ];
        warnings.push(own.warning(WarningType::NewVolumeDiffers, message));
    }
    warnings
}

/// Returns the warnings' gist, as a whole sentence.
pub(super) fn gist(situation: &Situation<'_>, members: &[MemberRestorePlan]) -> Option<String> {
    let splits = find_splits(situation, members).into_iter();
    let mut names: Vec<_> = splits.map(|it| it.namesake.etcd_cluster.name).collect();
    names.dedup();
    if names.is_empty() {
        return None;
    }
    let names = format_list(names);
    Some(format!(
        "etcd {names} stays in another zone, and no node can attach both volumes."
    ))
}

fn find_splits<'a>(situation: &Situation<'_>, members: &'a [MemberRestorePlan]) -> Vec<Split<'a>> {
    let mut splits = Vec::new();
    if !situation.request.cut_over {
        return splits;
    }
    for other in &situation.evidence.others {
        let id = &other.health.etcd_cluster;
        if situation.parts.contains(id) || other.lifecycle == Lifecycle::Deleted {
            continue;
        }
        let backups = LastBackups::from_points(&other.points);
        for restored in members {
            let namesake = MemberRef {
                etcd_cluster: id.clone(),
                member: restored.member_ref.member.clone(),
            };
            let (volumes, restore) = (&situation.observed.volumes, &situation.request.id);
            if let Some(zone) = backups.target_zone(&namesake, volumes, restore)
                && *zone != restored.new.zone
                && has_shared_zone(restored, other, zone)
            {
                let zone = zone.clone();
                splits.push(Split {
                    restored,
                    namesake,
                    zone,
                });
            }
        }
    }
    splits
}

/// Returns whether the two members were in one zone until either of them moved. Members that never
/// were run on different nodes, whatever their names.
fn has_shared_zone(
    restored: &MemberRestorePlan,
    other: &EtcdClusterEvidence<'_>,
    current_zone: &Zone,
) -> bool {
    let snapshots = other.points.iter().flat_map(RecoveryPoint::all_snapshots);
    let own = snapshots.filter(|it| it.member_ref.member == restored.member_ref.member);
    let mut zones = own.map(|it| &it.volume.zone).chain([current_zone]);
    zones.any(|zone| Some(zone) == restored.previous_zone.as_ref())
}
