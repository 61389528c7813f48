//! Metrics of a backup run, per etcd cluster.

use std::collections::BTreeSet;

use etcd_backup_contract::backup::{Action, PointReport};
use etcd_backup_contract::metric::Metric;
use etcd_backup_contract::point::PointState;
use etcd_backup_contract::status::FindingKind;
use jiff::{SignedDuration, Timestamp};

use super::outcomes::{EtcdClusterOutcome, MemberBackupOutcome};
use super::plan::{EtcdClusterBackupPlan, MemberBackupPlan, SnapshotAction};
use crate::model::ec2::ids::{Cluster, EtcdClusterId};
use crate::model::ec2::outcomes::zip_outcomes;
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::{Slot, SlotInterval};
use crate::model::inventory::problem::MemberProblem;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::members::diagnosis::{EtcdClusterDiagnosis, diagnose};
use crate::model::pruning::DeletionOutcome;

/// The metrics of one etcd cluster after a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EtcdClusterMetrics {
    /// The etcd cluster.
    pub etcd_cluster: EtcdClusterId,
    /// The number of snapshots that this run created.
    pub created: usize,
    /// The number of members left without a usable snapshot.
    pub failed: usize,
    /// Snapshots that this run deleted.
    pub pruned: usize,
    /// The number of expired snapshots not deleted, because they exceed `MAX_PRUNE` or the deletion
    /// failed or was skipped.
    pub backlog: usize,
    /// Expected members without a volume that could be snapshotted.
    pub missing: usize,
    /// The number of members whose Raft log did not advance while the others' did.
    pub stalled: usize,
    /// The number of members that have their volumes but are unhealthy, excluding stalled ones.
    pub not_working: usize,
    /// The age of the latest valid recovery point, or of the oldest volume if there is no such
    /// point. For a new etcd cluster whose points are all still pending, this is the age of its
    /// first point.
    pub age: Option<SignedDuration>,
    /// The age of the latest verified recovery point, or of the oldest volume if there is none.
    pub verified_age: Option<SignedDuration>,
    /// Whether there is a complete recovery point for `verify` to read.
    pub has_complete_point: bool,
    /// Skew of this run's point.
    pub skew_ms: Option<i64>,
}

impl EtcdClusterMetrics {
    /// Returns whether no member is missing and the age is at most two backup intervals. Only
    /// unhealthy etcd clusters get their own metrics, because CloudWatch charges for each hour in
    /// which a metric is written.
    #[must_use]
    pub fn is_healthy(&self, interval: SlotInterval) -> bool {
        self.missing == 0 && self.age.is_some_and(|age| age <= interval.length() * 2)
    }

    /// Returns the metrics published for this etcd cluster individually.
    #[must_use]
    #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
    pub fn per_cluster_values(&self) -> Vec<(Metric, f64)> {
        let mut values = vec![(Metric::MembersMissing, self.missing as f64)];
        values.extend(self.age.map(|age| (Metric::RecoveryPointAge, seconds(age))));
        values
    }

    /// Returns this etcd cluster's contribution to the aggregate metrics.
    #[must_use]
    #[expect(
        clippy::cast_precision_loss,
        reason = "counts and milliseconds are far below 2^52"
    )]
    pub fn aggregate_values(&self) -> Vec<(Metric, f64)> {
        let mut values = self.per_cluster_values();
        values.extend([
            (Metric::MembersStalled, self.stalled as f64),
            (Metric::MembersNotWorking, self.not_working as f64),
            (Metric::SnapshotsCreated, self.created as f64),
            (Metric::SnapshotsFailed, self.failed as f64),
            (Metric::SnapshotsPruned, self.pruned as f64),
            (Metric::PruneBacklog, self.backlog as f64),
        ]);
        values.extend(
            self.verified_age
                .map(|age| (Metric::VerifiedPointAge, seconds(age))),
        );
        values.extend(
            self.skew_ms
                .map(|skew| (Metric::RecoveryPointSkew, skew as f64)),
        );
        values
    }

    pub(super) fn new(
        plan: &EtcdClusterBackupPlan,
        outcome: &EtcdClusterOutcome,
        point: &PointReport,
        now: Timestamp,
    ) -> Self {
        let created = outcome
            .members
            .iter()
            .filter(|member| matches!(member, MemberBackupOutcome::Created(_)))
            .count();
        let pruned = outcome
            .deletions
            .iter()
            .filter(|deletion| **deletion == DeletionOutcome::Deleted)
            .count();
        let failed = zip_outcomes(&plan.members, &point.members)
            .filter(|(_, reported)| reported.action == Action::Failed)
            .map(|(planned, _)| planned);
        let missing = plan.members.iter().filter(|planned| is_missing(planned));

        let age = |newest: Option<Slot>| {
            let since = newest.map(Slot::time).or(plan.oldest_volume)?;
            Some(now.duration_since(since).max(SignedDuration::ZERO))
        };
        // EBS takes minutes to copy a new etcd cluster's first snapshots, so count them while they
        // are still pending. Otherwise they would count only in the next run, an hour later, and
        // every new stack would begin with an alarm.
        let newest = match plan.newest_complete {
            None if point.state == PointState::Pending => plan.first_pending,
            newest => newest,
        };
        Self {
            etcd_cluster: plan.etcd_cluster.clone(),
            created,
            failed: count_members(failed),
            pruned,
            backlog: plan.prune.backlog + plan.prune.deletions.len() - pruned,
            missing: count_members(missing),
            stalled: plan.stalled,
            not_working: plan.not_working,
            age: age(newest),
            verified_age: age(plan.newest_verified),
            has_complete_point: plan.newest_complete.is_some(),
            skew_ms: point.skew_ms,
        }
    }
}

/// Returns the parked clusters that have no unfinished restore or recovery. Snapshots cannot tell
/// their stopped members from failed ones, so no alarm counts either.
pub(super) fn parked_clusters(states: &[EtcdClusterState<'_>], scope: &Scope) -> BTreeSet<Cluster> {
    let clusters = states.iter().map(|state| &state.etcd_cluster.cluster);
    let parked = clusters.filter(|cluster| scope.clusters.is_parked(cluster));
    let mut parked: BTreeSet<Cluster> = parked.cloned().collect();
    for state in states.iter().filter(|state| state.is_being_restored()) {
        parked.remove(&state.etcd_cluster.cluster);
    }
    parked
}

/// Counts each etcd cluster's members that have their volumes but are unhealthy. `restoring` holds the
/// kops clusters with a recent restore, whose volumes may be detached on purpose.
pub(super) fn not_working_counts(
    states: &[EtcdClusterState<'_>],
    restoring: &BTreeSet<Cluster>,
    parked: &BTreeSet<Cluster>,
    now: Timestamp,
) -> Vec<usize> {
    let diagnoses = diagnose(
        states
            .iter()
            .map(|state| (&state.health, state.lifecycle())),
    );
    states
        .iter()
        .zip(&diagnoses)
        .map(|(state, diagnosis)| count_not_working(state, diagnosis, restoring, parked, now))
        .collect()
}

fn count_not_working(
    state: &EtcdClusterState<'_>,
    diagnosis: &EtcdClusterDiagnosis<'_>,
    restoring: &BTreeSet<Cluster>,
    parked: &BTreeSet<Cluster>,
    now: Timestamp,
) -> usize {
    let mut not_working = diagnosis.faulty_members();
    // A restore stops the nodes on purpose.
    if state.is_exempt_from_monitoring(now) {
        return not_working.len();
    }
    not_working.extend(state.health.stuck_on_blank_volumes(state.own_points(), now));
    let survivors = state.health.survivors();
    let finding = state.health.finding_kind();
    if finding == Some(FindingKind::MissingVoters) {
        not_working.extend(&survivors);
    }
    if parked.contains(&state.etcd_cluster.cluster) {
        return not_working.len();
    }
    if finding == Some(FindingKind::NoProgress) {
        not_working.extend(&survivors);
    }
    // `backup` does not see the Auto Scaling groups, so it cannot recognize a rolling update, which
    // detaches one volume at a time. Detached members therefore count only if the remaining members
    // have no quorum.
    let detached = state.health.detached();
    if !restoring.contains(&state.etcd_cluster.cluster)
        && !state.health.has_quorum_without(detached.len())
    {
        not_working.extend(detached);
    }
    not_working.len()
}

/// Returns whether the member has no volume to snapshot. A late run plans no snapshots, and neither
/// does a prune-only run for a member with two volumes, but those members are not missing.
fn is_missing(planned: &MemberBackupPlan) -> bool {
    let has_volume = matches!(
        planned.problem,
        Some(
            MemberProblem::DuplicateClaim { .. }
                | MemberProblem::MultipleEtcdTags { .. }
                | MemberProblem::OutsideSlotWindow
        )
    );
    planned.action == SnapshotAction::Skip && !has_volume
}

fn seconds(age: SignedDuration) -> f64 {
    age.as_secs_f64().round()
}

/// Counts distinct members. Several volumes may claim the same member, and volumes with an invalid
/// etcd tag are ignored.
fn count_members<'a>(plans: impl Iterator<Item = &'a MemberBackupPlan>) -> usize {
    let members: BTreeSet<_> = plans.filter_map(|plan| plan.member.as_ref()).collect();
    members.len()
}
