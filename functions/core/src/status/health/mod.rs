//! Diagnoses one etcd cluster and its members, and determines the most urgent action.

mod findings;
mod steps;

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::point::PointState;
use etcd_backup_contract::status::{FindingKind, Need};
use etcd_backup_contract::text;
use jiff::{SignedDuration, Timestamp};

use self::findings::{findings_in_newest_point, latest_damage, newest_point};
use self::steps::add_failover;
use super::alarm::raises_quorum_alarm;
use super::health_report::{HealthReport, MemberHealth, Urgency};
use super::missing_groups::add_missing_groups;
use super::need::Symptoms;
use super::restores::{RestoreIndex, UnfinishedRestore};
use super::stopped::{is_only_stopped, rank_last};
use crate::model::catalog::failover::standby_etcd_clusters;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::{Slot, SlotInterval};
use crate::model::ec2::tags::Tags;
use crate::model::inventory::account::AccountInventory;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::inventory::member::MemberState;
use crate::model::inventory::problem::MemberProblem;
use crate::model::inventory::snapshot_tags::tag_limit_problem;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::inventory::unmigrated;
use crate::model::members::diagnosis::{EtcdClusterDiagnosis, Lifecycle, Treatment, diagnose};
use crate::model::members::lost::MemberLoss;
use crate::model::members::{HealthFault, HealthSignals, MembershipHealth, QuorumState};
use crate::model::point::advice::verify_event;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::removal;
use crate::model::recovery::finished::{FinishedRecovery, last_finished_recovery};

/// Time after which a pending recovery point may be stuck.
const SNAPSHOT_COPY_TIMEOUT: SignedDuration = SignedDuration::from_hours(1);

/// Determines the health of the etcd clusters in a listing.
pub(super) struct HealthAssessor<'a> {
    listing: &'a Ec2Listing,
    signals: HealthSignals<'a>,
    scope: &'a Scope,
    period: SlotInterval,
    /// The tags required on every snapshot, if known. They count toward the tag limit.
    required_tags: Tags,
    now: Timestamp,
    restores: RestoreIndex<'a>,
    /// Migration advice for each etcd cluster with recovery points from version 0.1.
    migrations: BTreeMap<&'a EtcdClusterId, Text>,
}

impl<'a> HealthAssessor<'a> {
    pub(super) fn new(
        listing: &'a Ec2Listing,
        scope: &'a Scope,
        period: SlotInterval,
        now: Timestamp,
    ) -> Self {
        let in_scope = |etcd_cluster: &EtcdClusterId| scope.contains(etcd_cluster);
        Self {
            listing,
            signals: listing.signals(),
            scope,
            period,
            required_tags: Tags::new(),
            now,
            restores: RestoreIndex::from_listing(listing, now),
            migrations: unmigrated::advice_by_etcd_cluster(&listing.snapshots.untrusted, in_scope),
        }
    }

    /// Treats the Auto Scaling groups as unknown if the listing has none, for one that may not have
    /// requested them.
    pub(super) fn with_optional_groups(mut self) -> Self {
        self.signals.groups = self.signals.groups.filter(|groups| !groups.is_empty());
        self
    }

    pub(super) fn with_required_tags(mut self, required_tags: &Tags) -> Self {
        self.required_tags.clone_from(required_tags);
        self
    }

    /// Returns the current state of each etcd cluster in scope.
    pub(super) fn states(&self) -> Vec<EtcdClusterState<'a>> {
        self.states_in(self.scope)
    }

    fn states_in<'s>(&self, scope: &'s Scope) -> Vec<EtcdClusterState<'s>>
    where
        'a: 's,
    {
        AccountInventory::new(
            self.signals,
            self.listing.snapshots.clone(),
            scope,
            self.now,
        )
        .into_states(Slot::at(self.now))
    }

    /// Returns the health and next steps of each given etcd cluster. The steps take the cluster's
    /// other etcd clusters into account, even if they are out of scope.
    pub(super) fn assess_all(&self, states: &[EtcdClusterState<'_>]) -> Vec<HealthReport> {
        let whole_clusters = Scope {
            etcd_cluster: None,
            ..self.scope.clone()
        };
        let mut out_of_scope = Vec::new();
        if self.scope.etcd_cluster.is_some() {
            out_of_scope = self.states_in(&whole_clusters);
            out_of_scope.retain(|state| !self.scope.contains(&state.etcd_cluster));
        }
        let all_states = states.iter().chain(&out_of_scope);
        let diagnoses = diagnose(
            all_states
                .clone()
                .map(|state| (&state.health, self.lifecycle(state))),
        );
        let all: Vec<_> = all_states.zip(&diagnoses).collect();
        let mut standby =
            standby_etcd_clusters(&self.listing.snapshots, &self.listing.volumes, self.now);
        standby.retain(|standby| standby.is_failing_over || standby.local.exists());
        let mut reports = Vec::new();
        let mut stopped = BTreeSet::new();
        for (state, diagnosis) in states.iter().zip(&diagnoses) {
            let mut report = self.health(state, diagnosis, diagnosis.need);
            let mut on_nodes = all.clone();
            on_nodes.retain(|(other, _)| other.etcd_cluster.cluster == state.etcd_cluster.cluster);
            self.add_steps(&mut report, state, diagnosis, &on_nodes);
            let cluster = &state.etcd_cluster.cluster;
            if is_only_stopped(on_nodes.iter().map(|(_, it)| *it), self.signals) {
                stopped.insert(cluster);
            }
            let is_parked = stopped.contains(cluster) && self.scope.clusters.is_parked(cluster);
            if is_parked && report.need == Need::Start && !report.has_closing_steps {
                report = self.health(state, diagnosis, None);
                self.add_steps(&mut report, state, diagnosis, &on_nodes);
                if report.need == Need::Nothing {
                    report.finding = Some(FindingKind::Parked);
                }
            }
            add_failover(&mut report, &standby);
            // Another etcd cluster's steps come first, because kops would give it blank volumes.
            if on_nodes.iter().all(|(_, other)| other.need.is_none()) {
                add_missing_groups(&mut report, diagnosis.health, self.listing.signals());
            }
            reports.push(report);
        }
        rank_last(&mut reports, stopped);
        reports
    }

    fn last_recovery(&self, state: &EtcdClusterState<'_>) -> Option<FinishedRecovery> {
        last_finished_recovery(
            &self.listing.snapshots.recoveries,
            &state.etcd_cluster,
            &self.listing.volumes,
        )
    }

    fn lifecycle(&self, state: &EtcdClusterState<'_>) -> Lifecycle {
        let finished = self
            .restores
            .finished(state, self.last_recovery(state).as_ref());
        if finished.iter().any(|restore| restore.is_undo_started) {
            return Lifecycle::Restoring;
        }
        state.lifecycle()
    }

    /// Each member's health, and whether a backup would fail for one of them.
    fn members(
        &self,
        state: &EtcdClusterState<'_>,
        faults: &[HealthFault],
    ) -> (Vec<MemberHealth>, bool) {
        let mut members = Vec::new();
        let mut has_member_problem = false;
        for member in &state.members {
            let problem = self.problem(state, member);
            has_member_problem |= problem.is_some();
            let is_leftover = member
                .volume
                .is_some_and(|volume| state.health.member_list.is_leftover(&volume.id));
            if is_leftover && problem.is_none() {
                continue;
            }
            members.push(MemberHealth {
                member: member.member.clone(),
                volume: member.volume.map(|volume| volume.id.clone()),
                zone: member.volume.map(|volume| volume.zone.clone()),
                problem: match problem {
                    Some(problem) => Some(problem.message()),
                    None => describe_member_fault(member, state.lost.as_ref(), faults),
                },
            });
        }
        (members, has_member_problem)
    }

    /// `diagnosed` is the action that the members need.
    fn health(
        &self,
        state: &EtcdClusterState<'_>,
        diagnosis: &EtcdClusterDiagnosis<'_>,
        diagnosed: Option<Need>,
    ) -> HealthReport {
        let faults: Vec<HealthFault> = state.health.faults().cloned().collect();
        let (mut members, has_member_problem) = self.members(state, &faults);
        let restores = self.restores.unfinished(state);
        mark_waiting_members(&mut members, &restores);
        let last_recovery = self.last_recovery(state);
        let finished = self.restores.finished(state, last_recovery.as_ref());
        let migration = self.migrations.get(&state.etcd_cluster);
        let replacement = state.lineage().unaccepted_replacement();
        let replaced_data = replacement.map(|it| it.explanation(&state.etcd_cluster));
        let damage = latest_damage(state);
        let symptoms = Symptoms {
            has_member_problem,
            diagnosed,
            migration,
            replaced_data: replaced_data.as_ref(),
            damage: damage.as_ref(),
        };
        let need = super::need::most_urgent_need(state, &symptoms, self.period, self.now);
        let explanation = match need {
            Need::Migrate => symptoms.migration.cloned(),
            Need::Compare => symptoms.replaced_data.cloned(),
            Need::Recount => state.ignored_snapshots_advice(),
            Need::Backup => super::need::repeated_failure(state),
            Need::Verify => findings_in_newest_point(state),
            Need::Correct => symptoms.damage.cloned(),
            _ => None,
        };
        let prerequisite = diagnosis.prerequisite;
        let late_undos = state.lineage().late_undos();

        HealthReport {
            etcd_cluster: state.etcd_cluster.clone(),
            need,
            cautions: Vec::new(),
            steps: Vec::new(),
            has_closing_steps: false,
            finding: diagnosis.finding(),
            newest: state.newest_complete(),
            verified: newest_verified_before_wipe(state),
            explanation,
            members,
            lost: state.lost.clone(),
            repair: diagnosis.repair.clone(),
            replaced_before_repair: symptoms
                .replaced_data
                .filter(|_| diagnosis.treatment == Some(Treatment::Repair))
                .cloned(),
            has_fresh_wipe: state.lineage().has_fresh_wipe(),
            left_behind: late_undos.iter().map(|undo| undo.left.last).collect(),
            urgency: Urgency {
                need: prerequisite
                    .and_then(MembershipHealth::need)
                    .map_or(need, |other| need.max(other)),
                is_waiting: prerequisite.is_some(),
                may_be_intended: false,
                lacks_quorum: false,
                are_groups_gone: false,
            },
            faults,
            verify_first: point_to_verify_first(state, need)
                .map(|slot| verify_first_advice(&state.etcd_cluster, slot)),
            unread_partial: unread_partial_point(state),
            accept_deletion: state.accept_deletion.clone(),
            is_deletion_accepted: state.is_deletion_accepted,
            has_unlisted_members: state
                .members
                .iter()
                .any(|member| member.problem == Some(MemberProblem::MembersShrunk)),
            recovery: state.recovery.clone(),
            execution: self.listing.execution_for(&state.etcd_cluster.cluster),
            restores,
            last_recovery,
            finished,
            raises_quorum_alarm: raises_quorum_alarm(state, self.now),
            etcdctl: state.health.etcdctl,
            next_backup: self.period.slot(self.now).time() + self.period.length(),
            has_member_problem,
            member_count: if state.is_deleted() {
                0
            } else {
                state.health.names().len()
            },
            point_count: state.points.len(),
            is_being_copied: self.is_being_copied(state),
            is_unsupported: newest_point(state).is_some_and(RecoveryPoint::is_unsupported),
        }
    }

    /// Returns the problem that a backup would report for this member now. Exceeding the tag limit
    /// counts as a problem only if the member has no snapshot in the current slot yet.
    fn problem(
        &self,
        state: &EtcdClusterState<'_>,
        member: &MemberState<'_>,
    ) -> Option<MemberProblem> {
        if let Some(source) = &member.snapshot_target
            && let Some(too_many) = tag_limit_problem(source.volume, &self.required_tags)
            && state.slot_snapshots().find_snapshot(source).is_none()
        {
            return Some(too_many);
        }
        member.problem.clone()
    }

    fn is_being_copied(&self, state: &EtcdClusterState<'_>) -> bool {
        state.points.first().is_some_and(|newest| {
            let age = self.now.duration_since(newest.slot.time());
            newest.state() == PointState::Pending && age < SNAPSHOT_COPY_TIMEOUT
        })
    }
}

/// A member whose restored volume has no kops tags yet only looks lost.
fn mark_waiting_members(members: &mut [MemberHealth], restores: &[UnfinishedRestore]) {
    for member in members {
        let waiting = restores
            .iter()
            .find_map(|it| it.waiting.get(member.member.as_ref()?));
        if let Some(waiting) = waiting
            && member
                .volume
                .as_ref()
                .is_none_or(|volume| volume == waiting)
        {
            member.volume = Some(waiting.clone());
            member.problem = Some("its restored volume waits for its stage of the restore".into());
        }
    }
}

fn verify_first_advice(etcd_cluster: &EtcdClusterId, slot: Slot) -> Text {
    let time = slot.readable();
    text![
        "Change nothing yet: recovery point {time} may show that members were removed, or are \
         working again. To verify it, ",
        Remedy::send(verify_event(etcd_cluster, slot))
    ]
}

/// Returns the newest point if it is partial and unverified. `verify` reads such a point only when
/// given its time.
fn unread_partial_point(state: &EtcdClusterState<'_>) -> Option<Slot> {
    let newest = state.points.first()?;
    (newest.state() == PointState::Partial && newest.lacks_verdict()).then_some(newest.slot)
}

/// Returns the point to verify before any other step (see [`HealthReport::verify_first`]).
/// `recover` reads such a point itself.
fn point_to_verify_first(state: &EtcdClusterState<'_>, need: Need) -> Option<Slot> {
    let newest = state.points.first()?;
    let waits_for_verify = unread_partial_point(state).is_some();
    if need == Need::Restore && state.health.finding_kind() == Some(FindingKind::UnreadVolumes) {
        let in_point = newest.source_volumes();
        let mut current = state.health.member_list.volumes.iter();
        let covers_all_volumes = current.all(|(_, volume)| in_point.contains(&volume.id));
        return (waits_for_verify && covers_all_volumes).then_some(newest.slot);
    }
    if !matches!(
        need,
        Need::Start | Need::Attach | Need::Outage | Need::Rejoin | Need::Repair
    ) {
        return None;
    }
    if let Some(point) = removal::point_to_verify(&state.points) {
        return Some(point.slot);
    }
    // If the outage was diagnosed only from symptoms in `verify`'s verdicts, only verifying a newer
    // point can show that it is over.
    let depends_on_verdicts = need == Need::Outage
        && state.health.quorum() == QuorumState::Down
        && state.health.faults().all(|fault| fault.symptom.is_some());
    (depends_on_verdicts && waits_for_verify).then_some(newest.slot)
}

/// A verified point of a new etcd that nobody has accepted is no backup of the wanted data.
fn newest_verified_before_wipe(state: &EtcdClusterState<'_>) -> Option<Slot> {
    match state.lineage().unaccepted_replacement() {
        Some(replacement) => Some(replacement.before),
        None => state.newest_verified(),
    }
}

/// Describes the fault of a member that can be backed up but is not working.
fn describe_member_fault(
    state: &MemberState<'_>,
    lost: Option<&MemberLoss>,
    faults: &[HealthFault],
) -> Option<Text> {
    let member = state.member.as_ref()?;
    if let Some(fault) = faults.iter().find(|fault| fault.member == *member) {
        return Some(fault.describe().into());
    }
    if lost.is_some_and(|lost| lost.strays.contains(member)) {
        return Some("it runs an etcd of its own, with another cluster ID".into());
    }
    if lost.is_some_and(|lost| lost.members.contains(member)) {
        return Some("its volume was created blank, and `verify` has not found etcd on it".into());
    }
    None
}
