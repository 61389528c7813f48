//! Builds the backup plan from the observed state, the request and `now`.

use std::collections::BTreeSet;

use etcd_backup_contract::point::PointState;
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::Timestamp;

use super::members::MemberBackupPlanner;
use super::metrics::{not_working_counts, parked_clusters};
use super::plan::{
    BackupPlan, EtcdClusterBackupPlan, MemberBackupPlan, PreviousBackup, SnapshotAction,
};
use super::request::BackupRunRequest;
use super::warnings;
use crate::model::ec2::ids::{Cluster, SnapshotId};
use crate::model::ec2::slot::Slot;
use crate::model::inventory::account::AccountInventory;
use crate::model::inventory::exemption::clusters_with_recent_restore;
use crate::model::inventory::left_out::left_out_clusters;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::inventory::new_snapshot::BackupTrigger;
use crate::model::inventory::problem::MemberProblem;
use crate::model::inventory::state::{EtcdClusterState, PruneConditions, PruneRun};
use crate::model::members::HealthSignals;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::retention::KeepReason;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::{ManagedSnapshot, SnapshotState};

/// Plans a backup run.
#[must_use]
pub fn plan(
    listing: Ec2Listing,
    request: &BackupRunRequest,
    settings: &BackupSettings,
    now: Timestamp,
) -> BackupPlan {
    let locks_warning = listing.locks_warning();
    let restoring = clusters_with_recent_restore(&listing, now);
    let inventory = AccountInventory::new(
        HealthSignals::from_volumes(&listing.volumes),
        listing.snapshots,
        &request.scope,
        now,
    );
    let mut warnings = listing.parse_warnings;
    warnings.extend(warnings::for_inventory(&inventory, &request.scope));

    let slot = previous_delivery_slot(&inventory.trusted, request)
        .unwrap_or_else(|| request.slot(settings, now));
    let pending = pending_ids(&inventory.trusted);
    let untrusted = inventory.untrusted.in_scope.len();
    let untrusted_clusters = inventory.untrusted.clusters.clone();
    let existing = inventory.hints.clone();
    let states = inventory.into_states(slot);
    let mut not_found = warnings::not_found(&states, &existing, &request.scope);
    if settings.is_standby {
        // These clusters may run in the source region. `copy` reports a name that neither has.
        let excused = std::mem::take(&mut not_found);
        if request.trigger == BackupTrigger::Manual {
            warnings.extend(excused);
        }
    }

    let parked = parked_clusters(&states, &request.scope);
    let planner = BackupPlanner {
        parked: &parked,
        slot,
        request,
        settings,
        now,
        prune_run: PruneRun {
            is_scheduled: request.trigger != BackupTrigger::Manual,
            locked: &listing.locked,
            retired: &listing.retired,
        },
        locks_unknown: listing.locks_error.is_some(),
    };
    let mut etcd_clusters = Vec::new();
    let not_working = not_working_counts(&states, &restoring, &parked, now);
    for (state, not_working) in states.into_iter().zip(not_working) {
        etcd_clusters.push(planner.plan_etcd_cluster(state, not_working, &mut warnings));
    }

    if request.prune && settings.prune {
        warnings.extend(locks_warning);
    }
    if request.trigger == BackupTrigger::Manual && request.prune && !settings.prune {
        let cause = if settings.has_invalid_setting {
            "an invalid setting"
        } else {
            "PRUNE=off"
        };
        let message = format!("{cause} pauses all pruning: nothing was pruned");
        warnings.push(Warning::new(WarningType::PruningPaused, message));
    }
    let mut left_out = left_out_clusters(&listing.volumes, &request.scope);
    // A request that names an excluded cluster does back it up.
    left_out.retain(|it| {
        etcd_clusters
            .iter()
            .all(|own| own.etcd_cluster.cluster.as_str() != it.cluster)
    });
    if etcd_clusters.is_empty() && not_found.is_empty() && !settings.is_standby {
        warnings.push(warnings::nothing_to_back_up(&left_out));
    }
    BackupPlan {
        slot,
        dry_run: request.dry_run,
        etcd_clusters,
        not_found,
        pending,
        untrusted,
        untrusted_clusters,
        left_out,
        warnings,
    }
}

/// Returns the slot used by an earlier delivery of the same Lambda invocation. Without this, a
/// redelivered manual backup would get a new slot from `now`.
fn previous_delivery_slot(managed: &[ManagedSnapshot], request: &BackupRunRequest) -> Option<Slot> {
    if request.trigger != BackupTrigger::Manual {
        return None;
    }
    managed
        .iter()
        .filter(|snapshot| snapshot.request == request.id)
        .map(|snapshot| snapshot.slot)
        .min()
}

fn pending_ids(managed: &[ManagedSnapshot]) -> BTreeSet<SnapshotId> {
    managed
        .iter()
        .filter(|snapshot| snapshot.state == SnapshotState::Pending)
        .map(|snapshot| snapshot.id.clone())
        .collect()
}

/// The inputs shared by the plans of all etcd clusters.
struct BackupPlanner<'a> {
    slot: Slot,
    request: &'a BackupRunRequest,
    settings: &'a BackupSettings,
    now: Timestamp,
    prune_run: PruneRun<'a>,
    parked: &'a BTreeSet<Cluster>,
    /// Whether the locked snapshots could not be listed.
    locks_unknown: bool,
}

impl BackupPlanner<'_> {
    fn plan_etcd_cluster(
        &self,
        state: EtcdClusterState<'_>,
        not_working: usize,
        warnings: &mut Vec<Warning>,
    ) -> EtcdClusterBackupPlan {
        let etcd_cluster = &state.etcd_cluster;
        if state.is_deleted() && !state.is_deletion_accepted {
            warnings.push(etcd_cluster.warning(WarningType::NotFound, state.describe_remains()));
        }
        for member in &state.members {
            warnings.extend(warnings::replaced_volume(&state, member));
        }
        let stalled = if self.parked.contains(&etcd_cluster.cluster) {
            Vec::new()
        } else {
            warnings::stalled_members(&state)
        };
        warnings.extend_from_slice(&stalled);
        warnings.extend(state.leftover_warning());
        if state.has_shrunk && !self.request.accept_members {
            warnings.push(warnings::paused_by_fewer_members(etcd_cluster));
        }
        let members = self.plan_members(&state, warnings);

        let paused = state.prune_pause_reason(PruneConditions {
            is_enabled: self.settings.prune && self.request.prune,
            has_member_problem: members.iter().any(|member| member.problem.is_some()),
            locks_unknown: self.locks_unknown,
        });
        if paused == Some(KeepReason::DoubtfulSnapshots) {
            warnings.push(warnings::paused_by_untrusted_snapshots(etcd_cluster));
        }
        let prune = state.plan_prune(paused, self.prune_run, self.settings);
        if let Some(reason) = &prune.stuck_reason {
            let message = format!("{etcd_cluster}: nothing can be pruned: {reason}");
            warnings.push(etcd_cluster.warning(WarningType::PruningPaused, message));
        }

        EtcdClusterBackupPlan {
            members,
            prune,
            newest_complete: state.newest_complete(),
            newest_verified: state.newest_verified(),
            first_pending: self.first_pending(state.own_points()),
            previous_backup: self.previous_backup(&state.points),
            ignored_snapshots_error: state.ignored_snapshots_advice(),
            not_working,
            oldest_volume: state.oldest_volume,
            stalled: stalled.len(),

            lost: state.lost,
            recovery: state.recovery,
            etcd_cluster: state.etcd_cluster,
        }
    }

    fn plan_members(
        &self,
        state: &EtcdClusterState<'_>,
        warnings: &mut Vec<Warning>,
    ) -> Vec<MemberBackupPlan> {
        let planner = MemberBackupPlanner {
            etcd_cluster: &state.etcd_cluster,
            run: self.request.backup_run(self.slot),
            in_slot: state.slot_snapshots(),
            settings: self.settings,
            now: self.now,
        };
        let mut members = Vec::new();
        for member in &state.members {
            let is_removal_accepted =
                self.request.accept_members && member.problem == Some(MemberProblem::MembersShrunk);
            if !is_removal_accepted {
                members.push(planner.plan(member, warnings));
            }
        }
        if self.request.only_prune {
            // Keep the members that have a problem. Even in a prune-only run, a problem fails the
            // run and prevents pruning of the etcd cluster.
            members.retain(|member| member.problem.is_some());
            for member in &mut members {
                if matches!(member.action, SnapshotAction::Create(_)) {
                    member.action = SnapshotAction::Skip;
                }
            }
        }
        members
    }

    /// Returns the slot of the oldest point if all points are pending, or this run's slot if there
    /// are none yet.
    fn first_pending(&self, newest_first: &[RecoveryPoint]) -> Option<Slot> {
        let all_pending = newest_first
            .iter()
            .all(|point| point.state() == PointState::Pending && point.slot <= self.slot);
        if !all_pending {
            return None;
        }
        Some(newest_first.last().map_or(self.slot, |oldest| oldest.slot))
    }

    /// Returns the latest point before this slot, with the time of its last snapshot.
    fn previous_backup(&self, newest_first: &[RecoveryPoint]) -> Option<PreviousBackup> {
        let point = newest_first.iter().find(|point| point.slot < self.slot)?;
        let last_snapshot_at = point
            .snapshots
            .iter()
            .map(|snapshot| snapshot.started)
            .max()?;
        Some(PreviousBackup {
            slot: point.slot,
            last_snapshot_at,
        })
    }
}
