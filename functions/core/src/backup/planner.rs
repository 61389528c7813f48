//! Makes the plan from what was observed, the request and `now`.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::discovery::{self, FoundEtcdCluster};
use super::members::Context;
use super::plan::{BackupPlan, EtcdClusterPlan, MemberPlan, Observed, Step};
use super::problem::MemberProblem;
use super::prune::{Protections, plan_prune};
use super::request::{Request, Trigger};
use super::slot_snapshots::{Seen, SlotSnapshots};
use crate::contract::advice::Text;
use crate::contract::point::PointState;
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::inventory::missed::is_recent;
use crate::model::inventory::uncounted::{Existing, Uncounted};
use crate::model::point::lost::Lost;
use crate::model::point::recovery_point::{RecoveryPoint, group};
use crate::model::point::retention::KeepReason;
use crate::model::recovery::history;
use crate::model::recovery::unfinished::{Unfinished, unfinished};
use crate::model::restores::under_way::{UnderWay, under_way};
use crate::model::settings::BackupSettings;
use crate::model::snapshot::marks::Named;
use crate::model::snapshot::{OurSnapshot, SnapshotState};

/// Decides a run.
#[must_use]
pub fn plan(
    observed: Observed,
    request: &Request,
    settings: &BackupSettings,
    now: Timestamp,
) -> BackupPlan {
    let locks_warning = observed.locks_warning();
    let Observed {
        volumes,
        snapshots,
        locked,
        locks_unknown,
        unreadable: mut warnings,
        ..
    } = observed;
    let mut existing = Existing::of(&snapshots);
    existing.names.extend(
        volumes
            .iter()
            .filter_map(|volume| Named::by(&volume.tags)?.etcd_cluster()),
    );
    let records = snapshots.recoveries.clone();
    let mut seen = Seen::of(snapshots, &request.scope);
    warnings.append(&mut seen.warnings);
    let slot = taken_slot(&seen.ours, request).unwrap_or_else(|| request.slot(settings, now));
    let mut discovery = discovery::discover(&volumes, &request.scope);
    warnings.append(&mut discovery.warnings);
    existing.uncounted.retain(|etcd_cluster, one| {
        // If others of its cluster have volumes, nobody misses an etcd cluster that was removed
        // long ago.
        let is_left = || {
            !discovery
                .etcd_clusters
                .keys()
                .any(|other| other.cluster == etcd_cluster.cluster)
        };
        request.scope.contains(etcd_cluster)
            && (one.newest.is_some_and(|newest| is_recent(newest, now)) || is_left())
    });
    let mut recoveries = unfinished(&records, &volumes);
    recoveries.retain(|etcd_cluster, _| request.scope.contains(etcd_cluster));
    warnings.extend(
        recoveries
            .iter()
            .map(|(etcd_cluster, recovery)| recovery.warning(etcd_cluster)),
    );
    let restores = restores((&volumes, &seen.ours), &recoveries, request, &mut warnings);
    let pending = seen
        .ours
        .iter()
        .filter(|snapshot| snapshot.state == SnapshotState::Pending);
    let pending = pending.map(|snapshot| snapshot.id.clone()).collect();
    let mut points = group(std::mem::take(&mut seen.ours));
    let ids: BTreeSet<EtcdClusterId> = discovery
        .etcd_clusters
        .keys()
        .chain(points.keys())
        .chain(existing.uncounted.keys())
        .cloned()
        .collect();
    let not_found = not_found(&ids, &existing, request);
    let mut etcd_clusters = Vec::new();
    for etcd_cluster in ids {
        let points = points.remove(&etcd_cluster).unwrap_or_default();
        let restores = restores.get(&etcd_cluster).map_or(&[][..], Vec::as_slice);
        let touched = seen.is_touched(&etcd_cluster);
        let context = Context {
            etcd_cluster: &etcd_cluster,
            slot,
            request,
            settings,
            now,
            volumes: &volumes,
            records: &records,
            points: &points,
            restores,
            recovery: recoveries.get(&etcd_cluster),
            recovered: history::kept(&records, &etcd_cluster, &points),
            locked: &locked,
            locks_unknown: locks_unknown.is_some(),
            touched,
        };
        let planned = match discovery.etcd_clusters.remove(&etcd_cluster) {
            Some(found) => context.with_volumes(found, &mut warnings),
            None => {
                context.without_volumes(existing.uncounted.remove(&etcd_cluster), &mut warnings)
            }
        };
        etcd_clusters.push(planned);
    }
    warnings.extend(locks_warning.filter(|_| request.prune && settings.prune));
    if request.trigger == Trigger::Manual && request.prune && !settings.prune {
        let message = "PRUNE=off pauses all pruning: nothing was pruned";
        warnings.push(Warning::new(WarningType::PruningPaused, message));
    }
    if etcd_clusters.is_empty() && not_found.is_empty() {
        let message = format!(
            "no volume has both the tag `{}` and a tag `{}<name>`: there is nothing to back up",
            tags::CLUSTER,
            tags::ETCD_PREFIX
        );
        warnings.push(Warning::new(WarningType::NotFound, message));
    }
    BackupPlan {
        slot,
        dry_run: request.dry_run,
        etcd_clusters,
        not_found,
        pending,
        doubtful: seen.doubtful,
        warnings,
    }
}

/// The unfinished restores. Each one causes a warning, unless it is part of a recovery.
fn restores(
    (volumes, ours): (&[Volume], &[OurSnapshot]),
    recoveries: &BTreeMap<EtcdClusterId, Unfinished>,
    request: &Request,
    warnings: &mut Vec<Warning>,
) -> BTreeMap<EtcdClusterId, Vec<UnderWay>> {
    let mut restores: BTreeMap<EtcdClusterId, Vec<UnderWay>> = BTreeMap::new();
    for restore in under_way(volumes)
        .into_iter()
        .filter(|restore| request.scope.contains(&restore.etcd_cluster))
    {
        warnings.extend(
            restore
                .is_by_hand(recoveries)
                .then(|| restore.warning(volumes, ours)),
        );
        restores
            .entry(restore.etcd_cluster.clone())
            .or_default()
            .push(restore);
    }
    restores
}

/// The slot that the same invocation chose when Lambda delivered it before. For a backup by hand,
/// `now` would give another slot.
fn taken_slot(ours: &[OurSnapshot], request: &Request) -> Option<Slot> {
    let taken = ours
        .iter()
        .filter(|snapshot| snapshot.request == request.id);
    taken
        .map(|snapshot| snapshot.slot)
        .min()
        .filter(|_| request.trigger == Trigger::Manual)
}

/// Warnings about named clusters for which nothing was found.
fn not_found(
    found: &BTreeSet<EtcdClusterId>,
    existing: &Existing,
    request: &Request,
) -> Vec<Warning> {
    let not_found = |missing: Scope| {
        let (what, tag) = match &missing.etcd_cluster {
            Some(_) => (
                "volumes of an etcd cluster",
                format!("{}<name>", tags::ETCD_PREFIX),
            ),
            None => ("etcd volumes of a cluster", tags::CLUSTER.to_owned()),
        };
        let message =
            format!("there are no {what} {missing}. Give the name that the tag `{tag}` has");
        missing.warning(
            WarningType::NotFound,
            Text::from(message).and(existing.alike(&missing)),
        )
    };
    request
        .scope
        .missing(&found.iter().collect())
        .into_iter()
        .map(not_found)
        .collect()
}

impl Context<'_> {
    fn with_volumes(
        &self,
        found: FoundEtcdCluster<'_>,
        warnings: &mut Vec<Warning>,
    ) -> EtcdClusterPlan {
        let lost = self.lost(&found.members);
        warnings.extend(
            found
                .members
                .iter()
                .filter_map(|member| self.replaced_volume(member, lost.as_ref())),
        );
        let shrunk = self.shrunk(&found);
        let has = SlotSnapshots::of(self.slot, self.points, &found.members);
        let found_members = found.members.into_iter().chain(shrunk);
        let mut members: Vec<MemberPlan> = found_members
            .map(|member| self.member(member, has, warnings))
            .collect();
        if self.request.only_prune {
            // A problem still makes the run fail, and nothing of the etcd cluster is pruned.
            members.retain(|member| member.problem.is_some());
            for member in members
                .iter_mut()
                .filter(|member| matches!(member.step, Step::Create(_)))
            {
                member.step = Step::Nothing;
            }
        }
        let paused = if !self.settings.prune || !self.request.prune {
            Some(KeepReason::PruneOff)
        } else if members.iter().any(|member| member.problem.is_some()) {
            Some(KeepReason::MemberFailed)
        } else if self.touched {
            let message = format!(
                "{}: nothing is pruned, because snapshots that do not count may be backups of \
                 this etcd cluster. Undo the changes that the warnings name. If a migration \
                 stopped half-way, repeat it. Delete a snapshot only if you know that it is no \
                 backup of yours",
                self.etcd_cluster
            );
            warnings.push(
                self.etcd_cluster
                    .warning(WarningType::PruningPaused, message),
            );
            Some(KeepReason::DoubtfulSnapshots)
        } else if self.locks_unknown {
            Some(KeepReason::LocksUnknown)
        } else {
            None
        };
        EtcdClusterPlan {
            lost,
            ..self.etcd_cluster(members, found.oldest_volume, paused, warnings)
        }
    }

    fn without_volumes(
        &self,
        uncounted: Option<Uncounted>,
        warnings: &mut Vec<Warning>,
    ) -> EtcdClusterPlan {
        let named = matches!(self.request.scope.clusters, ClusterSet::Named(_));
        let newest = self.points.first();
        let is_missed = |newest: Option<Timestamp>| {
            named || newest.is_some_and(|newest| is_recent(newest, self.now))
        };
        let expected = newest.filter(|point| is_missed(Some(point.slot.time())));
        let expected = expected.map(RecoveryPoint::expected).unwrap_or_default();
        let mut only_uncounted = None;
        if expected.is_empty() {
            let points = if newest.is_some() {
                "any more; its recovery points are kept"
            } else {
                "and no recovery points"
            };
            let mut message = Text::from(format!("{} has no volumes {points}", self.etcd_cluster));
            if let Some(Uncounted { told, newest }) = uncounted {
                message = message.and(Some(told));
                only_uncounted = is_missed(newest).then(|| message.clone());
            }
            warnings.push(self.etcd_cluster.warning(WarningType::NotFound, message));
        }
        let lost =
            Lost::among(expected.iter().copied(), |_| false).filter(|_| !self.is_being_restored());
        let members = expected.into_iter().map(|member| MemberPlan {
            known: true,
            member: Some(member.clone()),
            zone: None,
            volume: None,
            step: Step::Nothing,
            ailment: None,
            problem: Some(MemberProblem::VolumesGone),
        });
        let plan = self.etcd_cluster(
            members.collect(),
            None,
            Some(KeepReason::MemberFailed),
            warnings,
        );
        EtcdClusterPlan {
            lost,
            only_uncounted,
            ..plan
        }
    }

    fn etcd_cluster(
        &self,
        members: Vec<MemberPlan>,
        oldest_volume: Option<Timestamp>,
        paused: Option<KeepReason>,
        warnings: &mut Vec<Warning>,
    ) -> EtcdClusterPlan {
        let restored_from = self.restores.iter().flat_map(UnderWay::made_from).collect();
        let protections = Protections {
            paused,
            restored_from,
            recovered: self.recovered.clone(),
            locked: self.locked.iter().collect(),
        };
        let prune = plan_prune(self.points, self.slot, self.settings, &protections);
        let stuck = prune
            .stuck
            .iter()
            .map(|why| format!("{}: nothing can be pruned: {why}", self.etcd_cluster));
        warnings.extend(stuck.map(|message| {
            self.etcd_cluster
                .warning(WarningType::PruningPaused, message)
        }));
        let newest_complete = self.newest(RecoveryPoint::counts).map(|point| point.slot);
        let newest_verified = self
            .newest(RecoveryPoint::is_verified)
            .map(|point| point.slot);
        let is_young =
            |point: &RecoveryPoint| point.state() == PointState::Pending && point.slot <= self.slot;
        let first = self.points.last().map_or(self.slot, |point| point.slot);
        let etcd_cluster = self.etcd_cluster.clone();
        EtcdClusterPlan {
            etcd_cluster,
            members,
            lost: None,
            recovery: self.recovery.cloned(),
            prune,
            newest_complete,
            first: self.points.iter().all(is_young).then_some(first),
            newest_verified,
            oldest_volume,
            last_taken: self.last_taken(),
            only_uncounted: None,
        }
    }

    /// The newest point before this slot, and when its last snapshot was taken.
    fn last_taken(&self) -> Option<(Slot, Timestamp)> {
        let point = self.points.iter().find(|point| point.slot < self.slot)?;
        Some((
            point.slot,
            point
                .snapshots
                .iter()
                .map(|snapshot| snapshot.started)
                .max()?,
        ))
    }

    /// The newest point for which `is_one` is true.
    pub(super) fn newest(&self, is_one: impl Fn(&RecoveryPoint) -> bool) -> Option<&RecoveryPoint> {
        self.points.iter().find(|point| is_one(point))
    }
}
