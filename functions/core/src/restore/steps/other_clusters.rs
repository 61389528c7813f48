//! Finds the cluster's other etcd clusters that still need a restore. They share its nodes, so all
//! first stages come before the nodes start, and all second stages before kops runs again.

use etcd_backup_contract::advice::{Remedy, Request, Step, Text, join};
use etcd_backup_contract::restore::{Event, Mode, foreign_snapshot_caution};
use etcd_backup_contract::text;

use crate::model::ec2::ids::{EtcdCluster, EtcdClusterId};
use crate::model::inventory::classified::ClassifiedSnapshots;
use crate::model::inventory::ignored::NotFoundHints;
use crate::model::kops::discovery::{listed_members, live_member_volumes};
use crate::model::members::data::is_blank;
use crate::model::members::{HealthSignals, MembershipHealth};
use crate::model::point::deletion::{ASSUME_DELETED_AFTER, accepted_at};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::startable::startup_blocker;
use crate::model::raft::quorum;
use crate::model::recovery::unfinished::unfinished_recoveries;
use crate::model::restores::in_progress::restores_in_progress;
use crate::model::volume_plan::point::RecoveryPoints;
use crate::model::volume_plan::source::RestoreSources;
use crate::restore::observed::RestoreObservation;

/// The work that remains in the other etcd clusters.
#[derive(Debug, Default)]
pub(crate) struct OtherEtcdClusters {
    /// The etcd clusters without quorum, each with the event that plans its restore, if any can.
    lost: Vec<(EtcdCluster, Option<Event>)>,
    /// The etcd clusters that are between two stages, each with the event for the second.
    waiting: Vec<(EtcdCluster, Event)>,
}

impl OtherEtcdClusters {
    pub(crate) fn find(observed: &RestoreObservation, sources: &RestoreSources<'_>) -> Self {
        let (own, volumes) = (&sources.etcd_cluster, &observed.volumes);
        let snapshots: ClassifiedSnapshots = observed.snapshots.iter().collect();
        let recoveries = unfinished_recoveries(&snapshots.recoveries, volumes);
        let restores = restores_in_progress(volumes);

        let mut others = Self::default();
        for other in snapshots.etcd_clusters() {
            if other.cluster != own.cluster || other == own || recoveries.contains_key(other) {
                continue;
            }
            let name = other.name.clone();
            if let Some(restore) = restores
                .iter()
                .find(|restore| restore.etcd_cluster == *other)
            {
                let from_point = restore
                    .next_events(volumes, &snapshots.trusted)
                    .second_stage;
                if let Some(event) = from_point.or_else(|| restore.second_stage_by_ids(volumes)) {
                    others.waiting.push((name, event));
                }
                continue;
            }
            let points = RecoveryPoints::new(other, &observed.snapshots).newest_first;
            if points.is_empty() {
                if is_missing_from_copy(other, observed, sources) {
                    others
                        .lost
                        .push((name, plan_from_copies(other, &snapshots)));
                }
                continue;
            }
            let health =
                MembershipHealth::assess(other, HealthSignals::from_volumes(volumes), &points);
            let has_volumes = !health.member_list.volumes.is_empty();
            if health.needs_recovery() && (has_volumes || !was_removed(&points, own, observed)) {
                others
                    .lost
                    .push((name, plan_from_points(other, &points, has_volumes)));
            }
        }
        others
    }

    fn lost_names(&self) -> String {
        join(self.lost.iter().map(|(name, _)| name))
    }

    /// Returns the condition for starting the nodes.
    pub(super) fn before_start(&self) -> Text {
        if self.lost.is_empty() {
            return "First restore any other etcd cluster that needs it".into();
        }
        let names = self.lost_names();
        text!["First restore etcd {names}, which also lost quorum"]
    }

    /// Returns the step that holds back kops while another restore waits for its second stage.
    pub(super) fn finish_step(&self) -> Option<Step> {
        if self.waiting.is_empty() {
            return None;
        }
        let names = join(self.waiting.iter().map(|(name, _)| name));
        Some(Step::new(format!(
            "Finish the restore of etcd {names} before you continue"
        )))
    }

    /// Returns the advice to restore the next etcd cluster that has lost quorum.
    pub(crate) fn next_plan(&self) -> Option<Text> {
        if self.lost.is_empty() {
            return None;
        }
        let names = self.lost_names();
        let mut advice = text![
            "Do not start any node yet, because etcd {names} also lost quorum. Keep these steps for \
             later. "
        ];
        let Some((name, Some(event))) = self.lost.iter().find(|(_, event)| event.is_some()) else {
            return Some(text![advice, "Decide which snapshots to restore it from"]);
        };
        if event.replace == Some(true) {
            advice.push(format!(
                "Restoring {name} discards the data on its current volumes. "
            ));
        }
        if event.allow_foreign == Some(true) {
            advice.push(text![foreign_snapshot_caution(), ". "]);
        }
        Some(text![
            advice,
            "To plan the restore of {name}, ",
            Remedy::send(event.clone())
        ])
    }

    /// Returns the advice to apply the next second stage that is waiting.
    pub(crate) fn next_stage(&self) -> Option<Text> {
        let (name, event) = self.waiting.first()?;
        let first_stage = join(event.stages.as_ref()?.first()?);
        Some(text![
            "The restore of etcd {name} is not finished. Follow the steps until the nodes are \
             running. Only when members {first_stage} of {name} are healthy, ",
            Remedy::send(event.clone())
        ])
    }
}

/// Returns whether the etcd cluster with these points was removed while `own` lived on. If the
/// whole cluster was deleted, it needs all of its etcd clusters back.
fn was_removed(
    points: &[RecoveryPoint],
    own: &EtcdClusterId,
    observed: &RestoreObservation,
) -> bool {
    let own_points = RecoveryPoints::new(own, &observed.snapshots).newest_first;
    let (Some(last), Some(own_last)) = (points.first(), own_points.first()) else {
        return false;
    };
    let is_accepted = accepted_at(last).is_some() && accepted_at(own_last).is_none();
    is_accepted || own_last.slot.since(last.slot) >= ASSUME_DELETED_AFTER
}

/// Returns whether the cluster is being rebuilt from copies or another tool's snapshots, and too
/// few volumes of `other` have data to form a quorum.
fn is_missing_from_copy(
    other: &EtcdClusterId,
    observed: &RestoreObservation,
    sources: &RestoreSources<'_>,
) -> bool {
    sources.members.iter().any(|source| {
        let survivors: Vec<_> = live_member_volumes(&observed.volumes, other)
            .filter(|(volume, _)| !is_blank(volume, source.snapshot.started))
            .collect();
        let has_quorum = survivors
            .iter()
            .filter_map(|(volume, _)| listed_members(&volume.tags, other))
            .any(|members| survivors.len() >= quorum(members.len()));
        source.snapshot.to_managed().is_none() && !has_quorum
    })
}

fn plan_from_copies(other: &EtcdClusterId, snapshots: &ClassifiedSnapshots) -> Option<Event> {
    let hint = NotFoundHints::from_snapshots(snapshots).hint_for(other)?;
    // Another tool's snapshots record no zones, so the operator has to write that event.
    if hint.requires_setting() {
        return None;
    }
    match hint.requests().next()? {
        Request::Restore(event) => Some(event.clone()),
        _ => None,
    }
}

fn plan_from_points(
    other: &EtcdClusterId,
    points: &[RecoveryPoint],
    replace: bool,
) -> Option<Event> {
    let mut valid = points.iter().filter(|point| point.is_valid()).peekable();
    let newest = valid.peek()?.slot;
    let mut event = other.event(Mode::Plan);
    event.replace = replace.then_some(true);
    // Without a verified point, `latest` may be an error. The plan for a named point says what to do.
    if !valid.any(|point| !point.lacks_verdict() && startup_blocker(point).is_none()) {
        event.recovery_point = Some(newest.to_string());
    }
    Some(event)
}
