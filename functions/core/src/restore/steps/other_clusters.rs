//! Finds the cluster's other etcd clusters that still need a restore. They share its nodes, so all
//! first stages come before the nodes start, and all second stages before kops runs again.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Remedy, Request, Step, Text, join};
use etcd_backup_contract::restore::{Event, Mode, foreign_snapshot_caution};
use etcd_backup_contract::text;
use jiff::Timestamp;

use crate::model::ec2::ids::{EtcdCluster, EtcdClusterId, Member, Zone};
use crate::model::inventory::classified::ClassifiedSnapshots;
use crate::model::inventory::ignored::NotFoundHints;
use crate::model::kops::discovery::{listed_members, live_member_volumes};
use crate::model::members::data::is_blank;
use crate::model::members::diagnosis::EtcdClusterDiagnosis;
use crate::model::point::candidate::restore_candidates;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::startable::startup_blocker;
use crate::model::point::time_limit::{describe_time_limit, is_within_time_limit};
use crate::model::raft::quorum;
use crate::model::restores::in_progress::restores_in_progress;
use crate::model::volume_plan::source::RestoreSources;
use crate::restore::evidence::{ClusterEvidence, EtcdClusterEvidence};
use crate::restore::observed::RestoreObservation;
use crate::restore::request::to_event::{move_members, to_string_map};
use crate::restore::request::validated::{RestorePointSelector, RestoreRequest, SourceSelector};
use crate::restore::selection::selected::RestoreSelection;

/// The work that remains in the other etcd clusters.
#[derive(Debug, Default)]
pub(crate) struct OtherEtcdClusters {
    /// The etcd clusters without quorum, each with the event that plans its restore, if any can.
    lost: Vec<(EtcdCluster, Option<Event>)>,
    /// The etcd clusters that are between two stages, each with the event for the second.
    waiting: Vec<(EtcdCluster, Event)>,
    /// The time after which their points must have no data.
    limit: Option<Timestamp>,
}

impl OtherEtcdClusters {
    /// `diagnoses` are those of `evidence.others`.
    pub(crate) fn find(
        observed: &RestoreObservation,
        request: &RestoreRequest,
        selection: &RestoreSelection<'_>,
        evidence: &ClusterEvidence<'_>,
        diagnoses: &[EtcdClusterDiagnosis<'_>],
    ) -> Self {
        let (volumes, snapshots) = (&observed.volumes, &evidence.snapshots);
        let restores = restores_in_progress(volumes);
        let limit = time_limit(request, selection, &evidence.own.points);
        let zones = request.chosen_zones(&selection.sources);

        let mut others = Self {
            limit,
            ..Self::default()
        };
        for (other, diagnosis) in evidence.others.iter().zip(diagnoses) {
            if other.has_unfinished_recovery {
                continue;
            }
            let id = &other.health.etcd_cluster;
            if let Some(restore) = restores.iter().find(|restore| restore.etcd_cluster == *id) {
                let from_point = restore
                    .next_events(volumes, &snapshots.trusted)
                    .second_stage;
                if let Some(event) = from_point.or_else(|| restore.second_stage_by_ids(volumes)) {
                    others.waiting.push((id.name.clone(), event));
                }
                continue;
            }
            let has_copies = other.points.is_empty()
                && snapshots
                    .etcd_clusters()
                    .into_iter()
                    .any(|known| known == id);
            let event = if has_copies && is_missing_from_copy(id, observed, &selection.sources) {
                plan_from_copies(id, snapshots)
            } else if diagnosis.is_lost() {
                plan_from_points(other, limit, request)
            } else {
                continue;
            };
            others.lost.push((
                id.name.clone(),
                event.map(|event| with_zones(event, &zones, other, limit)),
            ));
        }
        others
    }

    pub(crate) fn lost_names(&self) -> String {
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
        let Some((name, Some(event))) = self.lost.iter().find(|(_, event)| event.is_some()) else {
            let names = self.lost_names();
            let limit = describe_time_limit(self.limit);
            return Some(text![
                "No recovery point{limit} is usable. Decide which snapshots to restore {names} from"
            ]);
        };
        let mut advice = Text::default();
        if let Some(limit) = event.at.as_ref().or(event.next_at.as_ref()) {
            advice.push(format!("{name} is also limited to data up to {limit}. "));
        }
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

/// Returns the time limit for the other etcd clusters. A point that was chosen over a later one
/// also counts as a limit.
fn time_limit(
    request: &RestoreRequest,
    selection: &RestoreSelection<'_>,
    points: &[RecoveryPoint],
) -> Option<Timestamp> {
    let wants_latest = matches!(
        request.selector,
        SourceSelector::Point {
            point: RestorePointSelector::Latest { .. },
            ..
        }
    );
    if request.next_at.is_some() || wants_latest {
        return request.next_at;
    }
    let selected = selection.trusted_slot()?;
    let latest = restore_candidates(points).next()?.point.slot;
    (latest > selected).then(|| selected.time())
}

/// Moves the members to the zones that the request chose, because they share their nodes.
fn with_zones(
    mut event: Event,
    zones: &BTreeMap<Member, Zone>,
    other: &EtcdClusterEvidence<'_>,
    limit: Option<Timestamp>,
) -> Event {
    if zones.is_empty() {
        return event;
    }
    if let Some(snapshots) = &event.snapshots {
        let mut listed = to_string_map(zones);
        listed.retain(|member, _| snapshots.contains_key(member));
        event.zones.get_or_insert_default().extend(listed);
        return event;
    }
    if let [member] = &Vec::from_iter(other.health.names())[..] {
        event.zone = zones.get(member).map(Zone::to_string);
        return event;
    }
    match restore_candidates(&other.points)
        .find(|candidate| is_within_time_limit(candidate.point, limit))
    {
        Some(candidate) => move_members(event, &candidate, zones),
        None => event,
    }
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
    other: &EtcdClusterEvidence<'_>,
    limit: Option<Timestamp>,
    request: &RestoreRequest,
) -> Option<Event> {
    let mut event = other.health.etcd_cluster.event(Mode::Plan);
    // Before anything is restored, that etcd cluster's own plan decides whether to offer `replace`.
    let has_volumes = !other.health.member_list.volumes.is_empty();
    event.replace = (has_volumes && request.apply.is_some()).then_some(true);

    let is_in_time = |point: &&RecoveryPoint| is_within_time_limit(point, limit);
    let valid = other
        .points
        .iter()
        .filter(|point| point.is_valid())
        .filter(is_in_time);
    if valid
        .clone()
        .any(|point| !point.lacks_verdict() && startup_blocker(point).is_none())
    {
        event.at = limit.map(|limit| limit.to_string());
        return Some(event);
    }
    // Without a verified point, `latest` may be an error. The plan for a named point says what to do.
    let candidates = restore_candidates(&other.points).map(|candidate| candidate.point);
    event.recovery_point = Some(candidates.chain(valid).find(is_in_time)?.slot.to_string());
    event.next_at = limit.map(|limit| limit.to_string());
    Some(event)
}
