//! What an apply names of its plan, so that it does exactly what the plan showed, or nothing: the
//! snapshots, the volumes to retire, and a digest of everything else.

use std::collections::BTreeSet;

use super::restore_plan::{EmptiedPlan, MemberPlan, MemberState, RestorePlan};
use crate::contract::advice::join;
use crate::contract::restore::VolumeSettings;
use crate::model::ec2::digest::Digest;
use crate::model::ec2::ids::{SnapshotId, VolumeId};
use crate::model::ec2::tags::Tags;
use crate::restore::request::accepted::Pins;

/// Takes from a plan what its apply has to name.
pub(crate) fn pins(plan: &RestorePlan) -> Pins {
    let snapshots = plan
        .members
        .iter()
        .map(|one| (one.lineage.member.clone(), one.new.snapshot.clone()));
    let digest = Some(digest(plan, &plan.retire));
    Pins {
        snapshots: snapshots.collect(),
        retire: plan.retire.clone(),
        digest,
        are_missing: false,
    }
}

/// All volumes that a plan retires or has retired.
pub(crate) fn retired(members: &[MemberPlan], emptied: &[EmptiedPlan]) -> BTreeSet<VolumeId> {
    let of_members = members
        .iter()
        .flat_map(|one| one.old.iter().chain(&one.retired));
    let of_emptied = emptied
        .iter()
        .flat_map(|one| one.old.iter().chain(&one.retired));
    of_members.chain(of_emptied).cloned().collect()
}

/// How a new plan differs from the one that the apply names, if it does. After the restore has
/// begun, volumes that the plan named may be retired or deleted.
pub(crate) fn changed(
    plan: &RestorePlan,
    supplanted: Option<&String>,
    pinned: &Pins,
) -> Option<String> {
    let planned = pinned.digest.as_ref()?;
    let has_begun = plan.members.iter().any(|one| one.state != MemberState::New);
    if let Some(supplanted) = supplanted.filter(|_| !has_begun) {
        return Some(supplanted.clone());
    }
    let now = pins(plan);
    if let Some((member, snapshot)) = now
        .snapshots
        .iter()
        .find(|(member, id)| pinned.snapshots.get(*member) != Some(*id))
    {
        let was = pinned
            .snapshots
            .get(member)
            .map_or("none", SnapshotId::as_str);
        return Some(format!(
            "member {member} would now be restored from {snapshot}, the plan showed {was}"
        ));
    }
    // After the restore has begun, a volume that the plan did not show is ignored, even if it has
    // the marks of a retired one.
    let old = plan
        .members
        .iter()
        .map(|one| &one.old)
        .chain(plan.emptied.iter().map(|one| &one.old));
    let old: BTreeSet<&VolumeId> = if has_begun {
        old.flatten().collect()
    } else {
        now.retire.iter().collect()
    };
    let more: Vec<&VolumeId> = old
        .into_iter()
        .filter(|volume| !pinned.retire.contains(*volume))
        .collect();
    if !more.is_empty() {
        return Some(format!(
            "{} would be retired too, which the plan did not show",
            join(more)
        ));
    }
    let fewer: Vec<&VolumeId> = pinned
        .retire
        .difference(&now.retire)
        .filter(|_| !has_begun)
        .collect();
    if !fewer.is_empty() {
        return Some(format!("{} would no longer be retired", join(fewer)));
    }
    let is_same = digest(plan, &pinned.retire) == *planned;
    (!is_same).then(|| {
        "settings, tags, zones or members are no longer those that the plan showed".to_owned()
    })
}

/// A digest of everything that a plan would do. It does not cover the plan's id, nor the progress
/// of an earlier try.
fn digest(plan: &RestorePlan, retire: &BTreeSet<VolumeId>) -> String {
    let mut hash = Digest::new();
    hash.text(&EDITION);
    hash.text(&plan.etcd_cluster);
    hash.text(&plan.slot.map(|slot| slot.to_string()).unwrap_or_default());
    hash.text(&plan.cut_over);
    for member in &plan.members {
        let new = &member.new;
        hash.text(&member.lineage);
        hash.text(&member.stage);
        hash.text(&new.snapshot);
        hash.text(&new.zone);
        settings(&mut hash, &new.settings);
        hash.text(&new.kms_key.as_deref().unwrap_or_default());
        tags(&mut hash, &member.full);
        tags(&mut hash, &new.labels);
        tags(&mut hash, &new.required);
    }
    // Only its volumes show a member that does not join, and they follow.
    for emptied in plan.emptied.iter().filter(|one| one.joins) {
        hash.text(&emptied.lineage);
    }
    for volume in retire {
        hash.text(volume);
    }
    hash.finish()
}

/// The edition of the digest's contents. If it changes, older plans have to be made again.
const EDITION: u8 = 2;

fn settings(digest: &mut Digest, settings: &VolumeSettings) {
    let VolumeSettings {
        volume_type,
        size_gib,
        iops,
        throughput,
        encrypted,
        kms_key,
        initialization_rate,
    } = settings;
    digest.text(volume_type);
    digest.text(size_gib);
    for number in [iops, throughput, initialization_rate] {
        digest.text(&number.unwrap_or_default());
    }
    digest.text(encrypted);
    digest.text(&kms_key.as_deref().unwrap_or_default());
}

fn tags(digest: &mut Digest, tags: &Tags) {
    for (key, value) in tags {
        digest.text(key);
        digest.text(value);
    }
    digest.end();
}
