//! Surveys each etcd cluster, for the dashboard and for `status`: what there is, and what has to be
//! done.
//!
//! This module judges nothing a second time. The plan of a backup says what is wrong with a member
//! and why a point is kept. The list of `plan` says how a point can be restored.

mod need;
mod report;
#[cfg(test)]
mod tests;
mod trouble;

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use need::Signs;

use crate::backup::{
    self, EtcdClusterPlan, MemberPlan, MemberProblem, Observed, PlannedPoint, Request, Trigger,
};
use crate::contract::advice::Text;
use crate::contract::restore::ListedPoint;
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{EtcdClusterId, Member, SnapshotId, VolumeId, Zone};
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::inventory::list::list;
use crate::model::point::lost::Lost;
use crate::model::point::retention::KeepReason;
use crate::model::recovery::unfinished::Unfinished;
use crate::model::restores::finished::{Finished, finished};
use crate::model::restores::under_way::{NextEvents, UnderWay, under_way};
use crate::model::settings::BackupSettings;
use crate::model::snapshot::OurSnapshot;
use crate::model::snapshot::marks::etcd_cluster_digest;
use crate::model::snapshot::provenance::Doubtful;

pub use crate::contract::status::{EtcdClusterStatus, Need, Status};
pub use report::of_list;
pub use trouble::Trouble;

/// All etcd clusters of a scope, the most urgent first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Survey {
    /// The etcd clusters.
    pub etcd_clusters: Vec<Surveyed>,
    /// Other warnings for the operator, as `plan` reports them.
    pub warnings: Vec<Warning>,
}

/// One etcd cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Surveyed {
    /// Which one.
    pub etcd_cluster: EtcdClusterId,
    /// The most urgent thing to do.
    pub need: Need,
    /// The newest complete point that counts.
    pub newest: Option<Slot>,
    /// The newest point that `verify` found sound, and that can be restored.
    pub verified: Option<Slot>,
    /// What is wrong and what to do, if a warning says it: for [`Need::Migrate`], [`Need::Compare`]
    /// and [`Need::Recount`].
    pub told: Option<Text>,
    /// The members that it should have.
    pub members: Vec<SurveyedMember>,
    /// Those that have lost their data, with what to do about them.
    pub lost: Option<Lost>,
    /// Those that have their volumes, and are in trouble all the same.
    pub troubles: Vec<Trouble>,
    /// What to do about them, if they are the most urgent thing.
    pub against_troubles: Vec<Text>,
    /// Its recovery points, newest first.
    pub points: Vec<SurveyedPoint>,
    /// Snapshots with this tool's marks that cannot be trusted.
    pub doubtful: Vec<DoubtfulSnapshot>,
    /// The recovery that is restoring it.
    pub recovery: Option<Unfinished>,
    /// Unfinished restores, except for that.
    pub restores: Vec<SurveyedRestore>,
    /// Finished restores that can still be undone.
    pub finished: Vec<Finished>,
}

/// A member's current state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SurveyedMember {
    /// The member, if its volume's tag names one.
    pub member: Option<Member>,
    /// Its volume.
    pub volume: Option<VolumeId>,
    /// That volume's zone.
    pub zone: Option<Zone>,
    /// What is wrong with it.
    pub wrong: Option<Text>,
}

/// A recovery point.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SurveyedPoint {
    /// As `plan` lists it.
    pub listed: ListedPoint,
    /// Why the next backup keeps it. Empty if the next backup deletes it.
    pub kept: BTreeSet<KeepReason>,
}

/// A snapshot that has this tool's marks, but is not one of ours.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DoubtfulSnapshot {
    /// The snapshot.
    pub snapshot: SnapshotId,
    /// When it was taken, according to EC2.
    pub started: Timestamp,
    /// What is wrong.
    pub why: String,
}

/// A restore that is not finished.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SurveyedRestore {
    /// Its id, as the volumes' tags contain it. Everybody who may write tags can have written it.
    pub id: String,
    /// The recovery point that it restores, if its snapshots still exist.
    pub point: Option<Slot>,
    /// The volumes that wait, by member.
    pub waiting: BTreeMap<Member, VolumeId>,
    /// The events that continue or undo it.
    pub next: NextEvents,
}

/// Surveys everything. Like the plans that it uses, it is pure and changes nothing. Finished
/// restores can only be found among the volumes that they retired, so `observed` must contain those
/// too.
#[must_use]
pub fn survey(
    observed: &Observed,
    scope: &Scope,
    settings: &BackupSettings,
    now: Timestamp,
) -> Survey {
    let planned = backup::plan(observed.clone(), &dry_run(scope), settings, now);
    let Observed {
        snapshots,
        volumes,
        unreadable,
        ..
    } = observed;
    // Without volumes, `list` reports no restores. Each restore is shown with its etcd cluster
    // instead.
    let listed = list(
        (snapshots.clone(), &[], unreadable.clone()),
        scope,
        usize::MAX,
        settings.max_skew,
        now,
    );
    let mut points: BTreeMap<(String, String), Vec<ListedPoint>> = BTreeMap::new();
    for point in listed.recovery_points {
        points
            .entry((point.cluster.clone(), point.etcd_cluster.clone()))
            .or_default()
            .push(point);
    }
    let volumes = &believed(volumes, &snapshots.ours);
    let restores = under_way(volumes);
    let surveyed = |plan: EtcdClusterPlan| {
        let is_by_hand = |restore: &&UnderWay| {
            plan.recovery
                .as_ref()
                .is_none_or(|recovery| recovery.id != restore.id)
        };
        let restores = restores
            .iter()
            .filter(|restore| restore.etcd_cluster == plan.etcd_cluster)
            .filter(is_by_hand);
        let restores: Vec<SurveyedRestore> = restores
            .map(|restore| unfinished(restore, volumes, &snapshots.ours))
            .collect();
        let finished = if plan.recovery.is_some() {
            Vec::new()
        } else {
            finished(&plan.etcd_cluster, volumes)
        };
        let is_under_way = plan.recovery.is_some()
            || !restores.is_empty()
            || finished.iter().any(|restore| restore.is_undo_begun);
        let names = (
            plan.etcd_cluster.cluster.to_string(),
            plan.etcd_cluster.name.to_string(),
        );
        let warned = |kind: WarningType| {
            let is_it = |one: &&Warning| {
                let of = (one.cluster.as_ref(), one.etcd_cluster.as_ref());
                one.kind == kind && of == (Some(&names.0), Some(&names.1))
            };
            listed
                .warnings
                .iter()
                .find(is_it)
                .map(|warning| warning.message.clone())
        };
        let (former, replaced) = (
            warned(WarningType::MigrationNeeded),
            warned(WarningType::DataReplaced),
        );
        let troubles = Trouble::all(&plan, observed);
        let signs = Signs {
            troubles: &troubles,
            is_being_restored: is_under_way,
            has_former_points: former.is_some(),
            is_replaced: replaced.is_some(),
        };
        let need = Need::of(&plan, &signs, settings.period, now);
        Surveyed {
            need,
            against_troubles: trouble::steps(need, &plan, &troubles, &observed.volumes),
            newest: plan.newest_complete,
            verified: plan.newest_verified,
            told: match need {
                Need::Migrate => former,
                Need::Compare => replaced,
                Need::Recount => plan.only_uncounted,
                _ => None,
            },
            members: plan
                .members
                .iter()
                .map(|one| member(one, plan.lost.as_ref(), &troubles))
                .collect(),
            troubles,
            lost: plan.lost,
            points: with_reasons(
                points.remove(&names).unwrap_or_default(),
                &plan.prune.points,
            ),
            doubtful: doubtful_of(&snapshots.doubtful, &plan.etcd_cluster),
            finished,
            recovery: plan.recovery,
            restores,
            etcd_cluster: plan.etcd_cluster,
        }
    };
    let mut etcd_clusters: Vec<Surveyed> =
        planned.etcd_clusters.into_iter().map(surveyed).collect();
    etcd_clusters.sort_by_key(|one| one.need);
    let warnings = listed
        .warnings
        .into_iter()
        .chain(observed.locks_warning())
        .chain(observed.status_checks.warning())
        .collect();
    Survey {
        etcd_clusters,
        warnings,
    }
}

/// A backup by hand that would prune.
fn dry_run(scope: &Scope) -> Request {
    Request {
        prune: true,
        dry_run: true,
        ..Request::new("", Trigger::Manual, scope.clone())
    }
}

fn member(plan: &MemberPlan, lost: Option<&Lost>, troubles: &[Trouble]) -> SurveyedMember {
    let is_blank = || {
        lost.zip(plan.member.as_ref())
            .is_some_and(|(lost, member)| lost.members.contains(member))
    };
    let trouble = troubles
        .iter()
        .find(|trouble| plan.member.as_ref() == Some(&trouble.member));
    let problem = plan
        .problem
        .as_ref()
        .map(MemberProblem::message)
        .or_else(|| Some(trouble?.seen().into()));
    SurveyedMember {
        member: plan.member.clone(),
        volume: plan.volume.clone(),
        zone: plan.zone.clone(),
        wrong: problem.or_else(|| {
            is_blank()
                .then(|| "its volume was made blank, and `verify` has found no etcd on it".into())
        }),
    }
}

/// Both lists are about the same points.
fn with_reasons(listed: Vec<ListedPoint>, planned: &[PlannedPoint]) -> Vec<SurveyedPoint> {
    let reasons: BTreeMap<Timestamp, &BTreeSet<KeepReason>> = planned
        .iter()
        .map(|point| (point.slot.time(), &point.reasons))
        .collect();
    let with_reasons = |listed: ListedPoint| {
        let kept = reasons
            .get(&listed.recovery_point)
            .map(|reasons| (*reasons).clone())
            .unwrap_or_default();
        SurveyedPoint { listed, kept }
    };
    listed.into_iter().map(with_reasons).collect()
}

fn doubtful_of(doubtful: &[Doubtful], etcd_cluster: &EtcdClusterId) -> Vec<DoubtfulSnapshot> {
    let digest = etcd_cluster_digest(etcd_cluster);
    let of_it = doubtful.iter().filter(|one| {
        one.etcd_cluster.as_ref() == Some(etcd_cluster)
            || one.etcd_cluster_digest.as_ref() == Some(&digest)
    });
    let surveyed = |one: &Doubtful| DoubtfulSnapshot {
        snapshot: one.snapshot.clone(),
        started: one.started,
        why: one.doubt.to_string(),
    };
    of_it.map(surveyed).collect()
}

/// The volumes without those that only look like a restore's old volumes because of their tags.
/// Otherwise somebody who may write tags could make an undo give one of their own volumes to a
/// member. The member's snapshots show which volumes it really had, because EC2 records them.
fn believed(volumes: &[Volume], ours: &[OurSnapshot]) -> Vec<Volume> {
    let known: BTreeSet<&VolumeId> = ours.iter().map(|snapshot| &snapshot.volume.id).collect();
    let is_believed =
        |volume: &&Volume| volume.role().replaced().is_none() || known.contains(&volume.id);
    volumes.iter().filter(is_believed).cloned().collect()
}

fn unfinished(restore: &UnderWay, volumes: &[Volume], ours: &[OurSnapshot]) -> SurveyedRestore {
    let of_point = ours
        .iter()
        .find(|one| restore.made_from().any(|id| *id == one.id));
    SurveyedRestore {
        id: restore.id.clone(),
        point: of_point.map(|one| one.slot),
        waiting: restore
            .waiting
            .iter()
            .map(|(member, (volume, _))| (member.clone(), volume.clone()))
            .collect(),
        next: restore.next_events(volumes, ours),
    }
}
