//! Keeps a plan from separating a node's volumes from those of an etcd cluster that it leaves out.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::humanize::format_list;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};

use crate::model::catalog::DataRequest;
use crate::model::ec2::ids::{EtcdClusterId, MemberRef, Zone};
use crate::model::evidence::EtcdClusterEvidence;
use crate::model::members::diagnosis::Lifecycle;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::time_input::format_as_minute;
use crate::model::volume_plan::last_backups::LastBackups;
use crate::model::volume_plan::member_plan::MemberRestorePlan;
use crate::restore::request::validated::AllowedRisk;
use crate::restore::situation::Situation;

/// A restored member's namesake in another etcd cluster, which stays in another zone.
struct Split<'a> {
    restored: &'a MemberRestorePlan,
    namesake: MemberRef,
    zone: Zone,
    /// Whether the plan is refused for this. The other etcd cluster must have data to restore.
    is_refused: bool,
}

/// Refuses the volumes that would be out of their nodes' reach, with the event that moves all.
pub(crate) fn refusal(situation: &Situation<'_>, members: &[MemberRestorePlan]) -> Option<Refusal> {
    let mut splits = find_splits(situation, members);
    splits.retain(|split| split.is_refused);
    let first = splits.first()?.describe();

    let plan = situation.resolved.plan();
    let mut joining: BTreeMap<&EtcdClusterId, Event> = BTreeMap::new();
    for Split {
        restored, namesake, ..
    } in &splits
    {
        let id = &namesake.etcd_cluster;
        let mut others = situation.evidence.others.iter();
        let must_ask =
            others.any(|it| it.health.etcd_cluster == *id && it.data_on_volumes().is_some());
        let part = joining.entry(id).or_insert(Event {
            replace: (!must_ask).then_some(true),
            allow_attached: plan.allow_attached,
            at: situation.wanted.limit.map(format_as_minute),
            source_region: plan.source_region.clone(),
            ..id.event(Mode::Plan)
        });
        let zones = part.zones.get_or_insert_default();
        zones.insert(namesake.member.to_string(), restored.new.zone.to_string());
    }
    let message = text![
        first,
        ". To restore both in one zone, which rolls both back, ",
        Remedy::send(plan.with_parts(joining.into_values()))
    ];
    Some(Refusal::new(RefusalKind::ZonesSplit, message))
}

/// Returns a warning for each such volume that the plan creates anyway.
pub(crate) fn warnings(situation: &Situation<'_>, members: &[MemberRestorePlan]) -> Vec<Warning> {
    let splits = find_splits(situation, members).into_iter();
    let accepted = splits.filter(|split| !split.is_refused);
    let warning = |split: Split<'_>| {
        let own = &split.restored.member_ref;
        own.warning(WarningType::NewVolumeDiffers, split.describe())
    };
    accepted.map(warning).collect()
}

impl Split<'_> {
    fn describe(&self) -> Text {
        let (own, new_zone) = (&self.restored.member_ref, &self.restored.new.zone);
        let (member, name) = (&own.member, &own.etcd_cluster.name);
        let (other, zone) = (&self.namesake.etcd_cluster.name, &self.zone);
        text![
            "Member {member} of etcd {name} gets its volume in {new_zone}, but that of etcd \
             {other} stays in {zone}. No node can attach both"
        ]
    }
}

/// Returns the warnings' gist, as a whole sentence.
pub(super) fn gist(situation: &Situation<'_>, members: &[MemberRestorePlan]) -> Option<String> {
    let splits = find_splits(situation, members)
        .into_iter()
        .filter(|it| !it.is_refused);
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
        let is_refused = situation.diagnosis.is_some()
            && !situation.request.allows(AllowedRisk::SplitZones)
            && can_be_restored(other);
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
                    is_refused,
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

fn can_be_restored(other: &EtcdClusterEvidence<'_>) -> bool {
    let copies = other.catalog.copies.iter().map(|copies| &copies.catalog);
    let mut all = copies.chain([&other.catalog]);
    all.any(|catalog| catalog.recommend(&DataRequest::default()).is_some())
}
