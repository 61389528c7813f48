//! The state of one etcd cluster: its members, recovery points and unfinished restores.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::Warning;
use jiff::Timestamp;

use super::discovery::DiscoveredEtcdCluster;
use super::ignored::IgnoredSummary;
use super::member::{MemberHistory, MemberState};
use super::missing::ClusterRemains;
use super::shrinking::MembershipReduction;
use super::slot_snapshots::SlotSnapshots;
use crate::model::ec2::ids::{Cluster, EtcdClusterId, SnapshotId, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::lineage::regions::CopiedPoints;
use crate::model::lineage::{Lineage, LineageSources};
use crate::model::members::data::latest_point_with_data;
use crate::model::members::diagnosis::Lifecycle;
use crate::model::members::lost::MemberLoss;
use crate::model::members::{HealthSignals, MembershipHealth};
use crate::model::point::advice::{accept_deletion, accept_members};
use crate::model::point::divergence::Divergences;
use crate::model::point::grouping::exclude_leftovers;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::retention::KeepReason;
use crate::model::pruning::{PrunePlan, PruneProtections, plan_prune};
use crate::model::recovery::history;
use crate::model::recovery::record::RecoveryRecord;
use crate::model::recovery::unfinished::UnfinishedRecovery;
use crate::model::restore_tags::retirement::was_retired_from;
use crate::model::restores::in_progress::InProgressRestore;
use crate::model::settings::BackupSettings;

/// An etcd cluster's state at one slot.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the bools are independent")]
pub(crate) struct EtcdClusterState<'a> {
    pub etcd_cluster: EtcdClusterId,
    /// The members that a backup expects: every member in any tag, including on leftover volumes.
    pub members: Vec<MemberState<'a>>,
    /// The actual membership and each member's health.
    pub health: MembershipHealth<'a>,
    /// The members that have lost their data. `None` during a restore, when only that restore
    /// matters.
    pub lost: Option<MemberLoss>,
    /// The recovery points, newest first.
    pub points: Vec<RecoveryPoint>,
    /// The creation time of the oldest volume, or `None` if there are no volumes.
    pub oldest_volume: Option<Timestamp>,
    /// The unfinished recovery of this etcd cluster, if any.
    pub recovery: Option<UnfinishedRecovery>,
    /// Whether an operator confirmed that the etcd cluster was deleted intentionally after its
    /// latest point.
    pub is_deletion_accepted: bool,
    /// The request that confirms an intentional deletion, if the etcd cluster is reported as
    /// missing.
    pub accept_deletion: Option<Remedy>,
    /// Whether the membership recently shrank in a way that pauses pruning but does not fail the
    /// backup.
    pub has_shrunk: bool,
    /// The points according to their backup tags alone, including leftover volumes. `None` if equal
    /// to `points`.
    raw_points: Option<Vec<RecoveryPoint>>,
    slot: Slot,
    pub(super) restores: Vec<InProgressRestore>,
    /// The points retained because of a recovery.
    recovered: BTreeSet<Slot>,
    /// The records of the cluster's recoveries.
    records: Vec<RecoveryRecord>,
    copies: Vec<CopiedPoints>,
    lineage: OnceCell<Lineage>,
    has_trust_issues: bool,
    /// A description of the etcd cluster's ignored snapshots, with the remedy.
    ignored: Option<Text>,
    /// Whether the ignored snapshots indicate that the etcd cluster should still have volumes.
    ignored_imply_missing: bool,
}

/// The parts of a listing that belong to one etcd cluster.
pub(super) struct EtcdClusterListing<'a> {
    /// The discovered members, or `None` if the etcd cluster has no volumes.
    pub discovered: Option<DiscoveredEtcdCluster<'a>>,
    pub points: PointViews,
    pub copies: Vec<CopiedPoints>,
    pub ignored: Option<IgnoredSummary>,
    pub restores: Vec<InProgressRestore>,
    pub recovery: Option<UnfinishedRecovery>,
    /// Whether the etcd cluster's snapshot tags may have been tampered with.
    pub has_trust_issues: bool,
}

/// An etcd cluster's recovery points, newest first.
#[derive(Default)]
pub(super) struct PointViews {
    pub without_leftovers: Vec<RecoveryPoint>,
    /// The points including leftover volumes, or `None` if that makes no difference.
    raw_points: Option<Vec<RecoveryPoint>>,
}

impl PointViews {
    pub(super) fn new(raw_points: Vec<RecoveryPoint>) -> Self {
        match exclude_leftovers(&raw_points) {
            Some(without_leftovers) => Self {
                without_leftovers,
                raw_points: Some(raw_points),
            },
            None => Self {
                without_leftovers: raw_points,
                raw_points: None,
            },
        }
    }
}

/// The inputs shared by all etcd clusters' states.
pub(super) struct InventoryContext<'a, 's> {
    pub signals: HealthSignals<'a>,
    /// The records of all recoveries.
    pub records: &'s [RecoveryRecord],
    pub remains: ClusterRemains,
    /// Whether the kops clusters are listed by name, and so are expected to exist.
    pub names_clusters: bool,
    pub slot: Slot,
}

impl InventoryContext<'_, '_> {
    /// Returns whether something other than its backups shows that the kops cluster exists, since
    /// those may have been failing. `kops delete cluster` deletes the groups with the volumes.
    fn is_known_to_exist(&self, cluster: &Cluster) -> bool {
        let mut groups = self.signals.groups.into_iter().flatten();
        self.names_clusters || groups.any(|group| group.is_control_plane(cluster))
    }
}

/// The inputs to pruning other than the etcd cluster's state.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PruneConditions {
    /// Whether pruning was requested and the settings allow it.
    pub is_enabled: bool,
    /// Whether any member has a problem, including one found only while preparing its snapshot.
    pub has_member_problem: bool,
    /// Whether the locked snapshots could not be listed.
    pub locks_unknown: bool,
}

/// The run for which pruning is planned.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PruneRun<'a> {
    /// Whether no operator asked for it, so that it may fall into the middle of a restore.
    pub is_scheduled: bool,
    pub locked: &'a BTreeSet<SnapshotId>,
    /// See [`Ec2Listing::retired`](super::listing::Ec2Listing::retired).
    pub retired: &'a [Volume],
}

impl<'a> EtcdClusterState<'a> {
    /// Returns whether any recorded recovery has created the volume.
    pub(crate) fn is_from_recovery(&self, volume: &VolumeId) -> bool {
        let mut recorded = self.records.iter().flat_map(RecoveryRecord::new_volumes);
        recorded.any(|id| id == volume)
    }

    /// Returns whether a restore has stopped before the end of its first stage.
    pub(crate) fn has_interrupted_restore(&self) -> bool {
        self.restores.iter().any(|it| !it.is_between_stages)
    }

    pub(super) fn new(
        etcd_cluster: EtcdClusterId,
        listing: EtcdClusterListing<'a>,
        context: &InventoryContext<'a, '_>,
    ) -> Self {
        let PointViews {
            without_leftovers: points,
            raw_points,
        } = listing.points;
        let remains = &context.remains;
        let is_known_to_exist = context.is_known_to_exist(&etcd_cluster.cluster);
        let expects_volumes = |newest| {
            remains
                .deletion(&etcd_cluster, newest, is_known_to_exist)
                .is_none()
        };
        let ignored_imply_missing = listing
            .ignored
            .as_ref()
            .is_some_and(|ignored| expects_volumes(ignored.newest));
        let is_expected = points
            .first()
            .is_some_and(|newest| expects_volumes(Some(newest.slot.time())));
        let health = MembershipHealth::assess(&etcd_cluster, context.signals, &points);
        // Leftover volumes and volumes being deleted do not stop a cluster from counting as
        // deleted.
        let is_deleted_on_purpose = remains.is_deletion_accepted(&etcd_cluster)
            && !is_expected
            && health.member_list.volumes.is_empty();

        let records = context.records.iter();
        let records = records.filter(|record| record.cluster == etcd_cluster.cluster);
        let mut state = Self {
            recovered: history::retained_slots(
                context.records,
                &etcd_cluster,
                raw_points.as_ref().unwrap_or(&points),
            ),
            records: records.cloned().collect(),
            copies: listing.copies,
            lineage: OnceCell::new(),
            etcd_cluster,
            members: Vec::new(),
            health,
            lost: None,
            points,
            raw_points,
            oldest_volume: None,
            recovery: listing.recovery,
            is_deletion_accepted: is_deleted_on_purpose,
            accept_deletion: None,
            has_shrunk: false,
            slot: context.slot,
            restores: listing.restores,
            has_trust_issues: listing.has_trust_issues,
            ignored: listing.ignored.map(|ignored| ignored.message),
            ignored_imply_missing,
        };
        if is_deleted_on_purpose || (listing.discovered.is_none() && !is_expected) {
            return state;
        }
        if !state.is_being_restored() {
            state.lost = state.health.member_loss();
            state.accept_deletion = state.accept_deletion_remedy(remains);
        }
        match listing.discovered {
            Some(discovered) => state.add_discovered_members(discovered, context.records),
            None => {
                state.members = state
                    .health
                    .names()
                    .iter()
                    .map(MemberState::volumes_gone)
                    .collect();
            }
        }
        state
    }

    fn add_discovered_members(
        &mut self,
        mut discovered: DiscoveredEtcdCluster<'a>,
        records: &[RecoveryRecord],
    ) {
        self.oldest_volume = discovered.oldest_volume;
        let own_points = self.health.member_list.own_points(&self.points);
        if let Some(reduction) =
            MembershipReduction::detect(self.raw_points(), &discovered.members, self.slot)
        {
            if reduction.is_explained(&self.health.member_list, own_points) {
                self.has_shrunk = true;
            } else {
                discovered.members.extend(reduction.missing_members());
            }
        }
        let history = MemberHistory {
            points: own_points,
            restores: &self.restores,
            records,
            lost: self.lost.as_ref(),
            member_list: &self.health.member_list,
        };
        self.members = discovered
            .members
            .into_iter()
            .map(|member| history.member_state(member))
            .collect();
    }

    /// Returns the request that confirms an intentional deletion, if all of the etcd cluster's data
    /// is gone.
    fn accept_deletion_remedy(&self, remains: &ClusterRemains) -> Option<Remedy> {
        let MembershipHealth {
            etcd_cluster,
            member_list,
            ..
        } = &self.health;
        let EtcdClusterId { cluster, name } = etcd_cluster;
        if self.points.is_empty() {
            return None;
        }
        if !member_list.volumes.is_empty() {
            let is_recreated = self.lost.is_some()
                && member_list.is_all_blank_since(latest_point_with_data(&self.points)?);
            return is_recreated.then(|| accept_deletion(cluster, None));
        }
        if !remains.has_live_sibling(etcd_cluster) {
            return Some(accept_deletion(cluster, None));
        }
        (!etcd_cluster.is_main()).then(|| accept_deletion(cluster, Some(name)))
    }

    fn raw_points(&self) -> &[RecoveryPoint] {
        self.raw_points.as_ref().unwrap_or(&self.points)
    }

    /// Returns the recovery points, excluding those of a deleted cluster with the same name.
    pub(crate) fn own_points(&self) -> &[RecoveryPoint] {
        self.health.member_list.own_points(&self.points)
    }

    /// Returns whether this etcd cluster has an unfinished restore or recovery.
    pub(crate) fn is_being_restored(&self) -> bool {
        !self.restores.is_empty() || self.recovery.is_some()
    }

    pub(crate) fn lifecycle(&self) -> Lifecycle {
        if self.is_being_restored() {
            Lifecycle::Restoring
        } else if self.is_deleted() {
            Lifecycle::Deleted
        } else {
            Lifecycle::Running
        }
    }

    /// Returns the slot of the latest point that is a valid backup.
    pub(crate) fn newest_complete(&self) -> Option<Slot> {
        let point = self.own_points().iter().find(|point| point.is_valid())?;
        Some(point.slot)
    }

    /// Returns the slot of the latest verified point.
    pub(crate) fn newest_verified(&self) -> Option<Slot> {
        let point = self.own_points().iter().find(|point| point.is_verified())?;
        Some(point.slot)
    }

    pub(crate) fn lineage(&self) -> &Lineage {
        let members = &self.health.member_list;
        self.lineage
            .get_or_init(|| members.lineage(&self.points, self.lineage_sources()))
    }

    fn lineage_sources(&self) -> LineageSources<'_> {
        LineageSources::new(self.health.signals.volumes, &self.records, &self.copies)
    }

    /// Returns a warning if etcd's data was recently replaced and no operator has accepted the
    /// replacement. A restore clears the warning immediately, without waiting for the next recovery
    /// point.
    pub(crate) fn replaced_data_warning(&self) -> Option<Warning> {
        let replacement = self.lineage().unaccepted_replacement()?;
        Some(replacement.warning(&self.etcd_cluster))
    }

    /// Returns the warning about leftover volumes. It is suppressed while a recovery is needed,
    /// because no volume should be deleted then.
    pub(crate) fn leftover_warning(&self) -> Option<Warning> {
        if self.health.needs_recovery() {
            return None;
        }
        let remedy = text![
            "They are backed up until you delete them. After deleting them all, ",
            accept_members(&self.etcd_cluster.cluster)
        ];
        self.health
            .member_list
            .leftover_warning(&self.etcd_cluster, remedy)
    }

    /// Returns the snapshots that already exist for the current slot.
    pub(crate) fn slot_snapshots(&self) -> SlotSnapshots<'_> {
        SlotSnapshots::new(self.slot, self.raw_points(), &self.members)
    }

    /// Returns whether the etcd cluster has no volumes, and no recovery point suggests that it
    /// should still have any.
    pub(crate) fn is_deleted(&self) -> bool {
        self.members.is_empty() && self.oldest_volume.is_none()
    }

    /// Describes what remains of an etcd cluster that [is deleted](Self::is_deleted).
    pub(crate) fn describe_remains(&self) -> Text {
        let points = if self.points.is_empty() {
            "and no recovery points"
        } else {
            "any more; its recovery points are kept"
        };
        Text::from(format!("{} has no volumes {points}", self.etcd_cluster))
            .and(self.ignored.as_ref())
    }

    /// Describes the ignored snapshots and the remedy, if the volumes are lost and these are the
    /// only recent snapshots.
    pub(crate) fn ignored_snapshots_advice(&self) -> Option<Text> {
        if self.is_deleted() && self.ignored_imply_missing {
            Some(self.describe_remains())
        } else {
            None
        }
    }

    /// Returns the reason why pruning is paused for this etcd cluster, if it is.
    pub(crate) fn prune_pause_reason(&self, conditions: PruneConditions) -> Option<KeepReason> {
        if self.oldest_volume.is_none() {
            // An etcd cluster without volumes gets no new backups, so nothing would replace a
            // pruned point.
            return Some(KeepReason::MemberFailed);
        }
        if !conditions.is_enabled {
            Some(KeepReason::PruneOff)
        } else if conditions.has_member_problem || self.has_shrunk {
            Some(KeepReason::MemberFailed)
        } else if self.has_trust_issues {
            Some(KeepReason::DoubtfulSnapshots)
        } else if conditions.locks_unknown {
            Some(KeepReason::LocksUnknown)
        } else {
            None
        }
    }

    /// Plans which snapshots to delete, and records why the other points are kept.
    pub(crate) fn plan_prune(
        &self,
        paused: Option<KeepReason>,
        run: PruneRun<'_>,
        settings: &BackupSettings,
    ) -> PrunePlan {
        let listed = self.health.signals.volumes.iter().chain(run.retired);
        let retired = listed.filter(|volume| was_retired_from(volume, &self.etcd_cluster));
        let divergences = Divergences::find(&self.points, self.health.signals.volumes);
        let protections = PruneProtections {
            paused,
            restored_from: self
                .restores
                .iter()
                .flat_map(InProgressRestore::source_snapshots)
                .collect(),
            recovered: self.recovered.clone(),
            evidence: divergences.evidence(
                self.health
                    .member_list
                    .volumes
                    .iter()
                    .map(|(_, volume)| *volume),
            ),
            divergences,
            // The tag that marks a cluster as deleted may be forged, so it must hide no cut.
            lineage: LineageSources {
                members: &self.health.member_list.volumes,
                ..self.lineage_sources()
            },
            locked: run.locked.iter().collect(),
            retired: retired.collect(),
            lacks_attached_quorum: run.is_scheduled
                && !self.health.has_quorum_on(Volume::is_attached),
            ..PruneProtections::default()
        };
        let (policy, max_prune) = (&settings.policy, settings.max_prune);
        plan_prune(
            self.raw_points(),
            self.slot,
            policy,
            max_prune,
            &protections,
        )
    }
}
