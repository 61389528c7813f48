//! Lists the recovery points.

use std::collections::BTreeMap;

use etcd_backup_contract::copy::CopyStatus;
use etcd_backup_contract::point::SetReport;
use etcd_backup_contract::restore::{
    ListOutcome, ListResult, ListedMember, ListedPoint, ListedState,
};
use jiff::{SignedDuration, Timestamp};

use super::copies::CopyInventory;
use super::ignored::NotFoundHints;
use super::left_out::left_out_clusters;
use super::listing::Ec2Listing;
use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::ec2::scope::Scope;
use crate::model::lineage::LineageSources;
use crate::model::lineage::late_undo::late_undo_warnings;
use crate::model::lineage::regions::CopiedPoints;
use crate::model::members::{MemberList, TagCorrections};
use crate::model::point::grouping::group_points;
use crate::model::point::recovery_point::{RecoveryPoint, to_millis};
use crate::model::recovery::unfinished::unfinished_recoveries;
use crate::model::restores::in_progress::restores_in_progress;
use crate::model::snapshot::{ManagedSnapshot, SnapshotState};

/// Options for listing recovery points.
#[derive(Debug, Clone, Copy)]
pub struct ListOptions<'a> {
    /// The etcd clusters to list.
    pub scope: &'a Scope,
    /// The maximum number of recovery points per etcd cluster.
    pub limit: usize,
    /// `MAX_SKEW`: a point with a larger skew is shown as skewed.
    pub max_skew: SignedDuration,
}

/// Lists the latest recovery points in scope, including those of clusters without volumes. The
/// listing's volumes are used only to find unfinished restores.
#[must_use]
pub fn list_points(listing: Ec2Listing, options: ListOptions<'_>, now: Timestamp) -> ListResult {
    let ListOptions {
        scope,
        limit,
        max_skew,
    } = options;
    let Ec2Listing {
        mut snapshots,
        volumes,
        parse_warnings: mut warnings,
        ..
    } = listing;
    let hints = NotFoundHints::from_snapshots(&snapshots);
    let scheduled_copies = std::mem::take(&mut snapshots.copies);
    let standby = CopyInventory::new(&scheduled_copies, scope, now);
    let recoveries = unfinished_recoveries(&snapshots.recoveries, &volumes);
    let records = snapshots.recoveries.clone();
    let (trusted, untrusted_warnings) =
        snapshots.into_trusted(|etcd_cluster| scope.contains(etcd_cluster));
    for restore in restores_in_progress(&volumes) {
        if scope.contains(&restore.etcd_cluster) && restore.is_manual(&recoveries) {
            warnings.push(restore.warning(&volumes, &trusted));
        }
    }

    let points: BTreeMap<EtcdClusterId, Vec<RecoveryPoint>> = group_points(trusted);
    let found = points.keys().chain(standby.etcd_clusters()).collect();
    warnings.extend(hints.warnings(scope, &found));
    let copied_points = CopiedPoints::by_etcd_cluster(&scheduled_copies);
    let (mut recovery_points, mut late_undos) = (Vec::new(), Vec::new());
    for (etcd_cluster, points) in &points {
        let corrections = TagCorrections::from_points(points);
        let members = MemberList::from_volumes(etcd_cluster, &volumes, &corrections);
        let copies = copied_points
            .get(etcd_cluster)
            .map_or(&[][..], Vec::as_slice);
        let sources = LineageSources::new(&volumes, &records, copies);
        let lineage = members.lineage(points, sources);
        warnings.extend(lineage.replacement(None).map(|it| it.warning(etcd_cluster)));
        late_undos.extend(
            lineage
                .late_undos()
                .into_iter()
                .map(|undo| (etcd_cluster, undo)),
        );
        for point in points.iter().take(limit) {
            recovery_points.push(listed_point(etcd_cluster, point, max_skew, now));
        }
    }
    warnings.extend(late_undo_warnings(&late_undos));
    let mut copies = Vec::new();
    for history in &standby.histories {
        let list = |point| listed_point(&history.etcd_cluster, point, max_skew, now);
        copies.push(CopyStatus {
            recovery_points: history.points.iter().take(limit).map(list).collect(),
            ..standby.status(history, now)
        });
    }
    // The warnings about untrusted snapshots come last, because there may be thousands.
    warnings.extend(untrusted_warnings);
    ListResult {
        outcome: ListOutcome::Listed,
        recovery_points,
        etcd_clusters: Vec::new(),
        copies,
        left_out: left_out_clusters(&volumes, scope),
        suggestion: None,
        suggests_copies: false,
        warnings,
    }
}

/// Builds the list entry for a recovery point.
pub(crate) fn listed_point(
    etcd_cluster: &EtcdClusterId,
    point: &RecoveryPoint,
    max_skew: SignedDuration,
    now: Timestamp,
) -> ListedPoint {
    let skew = point.skew();
    let selected = point.selected_snapshots();
    let mut members = Vec::new();
    for member in point.expected_members() {
        let shown = selected
            .get(member)
            .copied()
            .or_else(|| fallback_snapshot(point, member));
        members.push(listed_member(member, shown));
    }
    ListedPoint {
        cluster: etcd_cluster.cluster.to_string(),
        etcd_cluster: etcd_cluster.name.to_string(),
        recovery_point: point.slot.time(),
        taken: point.last_start(),
        state: point.state(),
        flaw: point.defect().map(|flaw| flaw.to_string()),
        age_seconds: now.duration_since(point.slot.time()).as_secs(),
        skew_ms: skew.map(to_millis),
        skewed: skew.is_some_and(|skew| skew > max_skew),
        pinned: point.is_pinned(),
        verified: point.verdict(),
        set: SetReport::from(&point.assess_startup()),
        members,
    }
}

/// Returns the snapshot to list for a member if the point has no selected snapshot for that member.
/// Prefers a pending snapshot.
fn fallback_snapshot<'a>(point: &'a RecoveryPoint, member: &Member) -> Option<&'a ManagedSnapshot> {
    let snapshots = || {
        point
            .snapshots
            .iter()
            .filter(|snapshot| snapshot.member_ref.member == *member)
    };
    let pending = snapshots().find(|snapshot| snapshot.state == SnapshotState::Pending);
    pending.or_else(|| snapshots().next())
}

fn listed_member(member: &Member, shown: Option<&ManagedSnapshot>) -> ListedMember {
    ListedMember {
        member: member.to_string(),
        snapshot: shown.map(|snapshot| snapshot.id.to_string()),
        volume: shown.map(|snapshot| snapshot.volume.id.to_string()),
        zone: shown.map(|snapshot| snapshot.volume.zone.to_string()),
        size_gib: shown.map(|snapshot| snapshot.volume.size_gib),
        state: shown.map_or(ListedState::Missing, |snapshot| {
            listed_state(snapshot.state)
        }),
        verified: shown.and_then(|snapshot| snapshot.verified.as_deref().map(str::to_owned)),
    }
}

fn listed_state(state: SnapshotState) -> ListedState {
    match state {
        SnapshotState::Completed => ListedState::Completed,
        SnapshotState::Pending => ListedState::Pending,
        SnapshotState::Error => ListedState::Error,
        SnapshotState::Other => ListedState::Other,
    }
}
