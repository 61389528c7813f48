//! Detects volumes that only appear lost because their tags were removed.

use etcd_backup_contract::advice::{Shell, Tool};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::text;
use serde_json::{Value, json};

use super::outcome::ProposalError;
use super::target::RecoveryTarget;
use crate::model::ec2::tags;
use crate::model::ec2::volume::VolumeState;
use crate::model::kops::discovery::{claiming_volumes, claims_member};
use crate::model::members::MembershipHealth;
use crate::model::members::data::latest_point_with_data;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::snapshot::ManagedSnapshot;
use crate::model::snapshot::backup_tags::decode_volume_tags;
use crate::recover::observed::ObservedCluster;
use crate::recover::points::PointCatalog;

/// Returns a refusal for each member whose data volume still exists but has lost its tags.
pub(super) fn refusals(
    RecoveryTarget { points, members }: &RecoveryTarget<'_>,
) -> Result<Vec<Refusal>, ProposalError> {
    let Some(before) = latest_point_with_data(members.member_list.own_points(&points.all)) else {
        return Ok(Vec::new());
    };
    let mut refusals = Vec::new();
    for (member, snapshot) in before.selected_snapshots() {
        let mut claiming = claiming_volumes(&points.observed.volumes, &snapshot.member_ref);
        let has_data_volume = claiming.any(|volume| members.volumes_with_data.contains(&volume.id));
        if members.names().contains(member)
            && !has_data_volume
            && let Some(refusal) = untagged_volume_refusal(points.observed, snapshot)
            && !is_intentionally_untagged(points, members, snapshot)?
        {
            refusals.push(refusal);
        }
    }
    Ok(refusals)
}

/// Returns whether the volume appears to have been untagged on purpose. When there is a survivor,
/// this tool advises untagging a broken member's volume.
fn is_intentionally_untagged(
    points: &PointCatalog<'_>,
    members: &MembershipHealth<'_>,
    snapshot: &ManagedSnapshot,
) -> Result<bool, ProposalError> {
    let observed = points.observed;
    let Some(volume) = observed.volume(&snapshot.volume.id) else {
        return Ok(false);
    };
    // Read the volume's last snapshot again. An earlier run may have found it damaged, but that
    // run's findings are not available here.
    let includes_volume = |point: &&RecoveryPoint| {
        point
            .selected_snapshots()
            .values()
            .any(|snapshot| snapshot.volume.id == volume.id)
    };
    if let Some(last) = points.all.iter().find(includes_volume) {
        points.read_unless_archived(last)?;
    }
    let problem = observed.health_signals().detect_fault(
        &observed.cluster,
        &snapshot.member_ref.member,
        volume,
        &points.all,
    );
    let Some(problem) = problem else {
        return Ok(false);
    };
    if members.survivors().is_empty() {
        // The volume may hold the last copy of the data, unless it is both damaged and detached.
        return Ok(problem.is_damaged() && !volume.is_attached());
    }
    Ok(problem.may_be_permanent())
}

/// Returns a refusal if the snapshot's source volume still exists and has lost its tags without
/// being retired. That volume has newer data than the snapshot.
pub(in crate::recover) fn untagged_volume_refusal(
    observed: &ObservedCluster,
    snapshot: &ManagedSnapshot,
) -> Option<Refusal> {
    let member_ref = &snapshot.member_ref;
    let volume = observed.volume(&snapshot.volume.id)?;
    if volume.is_retired()
        || volume.state == VolumeState::Error
        || claims_member(&volume.tags, member_ref)
    {
        return None;
    }

    let former_tags = decode_volume_tags(&observed.snapshot(&snapshot.id)?.tags)?;
    let to_write: Value = tags::filter_by_key(&former_tags, tags::is_discovery_key)
        .iter()
        .map(|(key, value)| json!({"Key": key, "Value": value}))
        .collect();

    let id = &volume.id;
    let mut message = text![
        "{id} of {member_ref} is not lost: it has only lost its tags. If its data is bad, delete \
         it. Otherwise tag it again"
    ];
    let live = observed.live_member_volumes(&member_ref.etcd_cluster.name);
    if let Some(blank) = live
        .iter()
        .find(|live| live.member == member_ref.member.as_str())
    {
        message.push(format!(
            ", and delete {}, which kops created in its place",
            blank.volume.id
        ));
    }
    let tag_args = [
        "ec2",
        "create-tags",
        "--resources",
        id.as_str(),
        "--tags",
        &to_write.to_string(),
    ];
    message.push(text![": ", Shell::new(Tool::Aws, tag_args)]);
    Some(Refusal::new(RefusalKind::NothingLost, message))
}
