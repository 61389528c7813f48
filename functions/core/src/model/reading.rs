//! Chooses the snapshot in which etcd's database is read, for an export or for its objects.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use jiff::Timestamp;

use crate::contract::advice::{Text, about};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::warning::Warning;
use crate::model::ec2::fields::WhichPoint;
use crate::model::ec2::ids::{EtcdClusterId, Lineage, Member, SnapshotId};
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::Slot;
use crate::model::inventory::own_and_doubtful::OwnAndDoubtful;
use crate::model::inventory::uncounted::remedy;
use crate::model::point::recovery_point::{RecoveryPoint, group};
use crate::model::raft::verdict::Verdict;
use crate::model::snapshot::provenance::{Provenance, provenance};
use crate::model::snapshot::{OurSnapshot, Snapshot};
use crate::{field, text};

/// What was listed.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Observed {
    /// The snapshots.
    pub snapshots: Vec<Snapshot>,
    /// Snapshots that could not be read.
    pub unreadable: Vec<Warning>,
}

impl Observed {
    /// The etcd clusters of a scope that have recovery points, and the one that the scope names.
    #[must_use]
    pub fn etcd_clusters(&self, scope: &Scope) -> BTreeSet<EtcdClusterId> {
        let named = match (&scope.clusters, &scope.etcd_cluster) {
            (ClusterSet::Named(clusters), Some(etcd_cluster)) => clusters
                .iter()
                .map(|cluster| EtcdClusterId {
                    cluster: cluster.clone(),
                    name: etcd_cluster.clone(),
                })
                .collect(),
            _ => BTreeSet::new(),
        };
        let snapshots: OwnAndDoubtful = self.snapshots.iter().collect();
        snapshots
            .ours
            .iter()
            .map(|one| one.lineage.etcd_cluster.clone())
            .filter(|etcd_cluster| scope.contains(etcd_cluster))
            .chain(named)
            .collect()
    }

    /// The times of the oldest and of the newest point of each etcd cluster.
    #[must_use]
    pub fn points(&self) -> BTreeMap<EtcdClusterId, RangeInclusive<Timestamp>> {
        let snapshots: OwnAndDoubtful = self.snapshots.iter().collect();
        let mut points = BTreeMap::new();
        for one in snapshots.ours {
            let time = one.slot.time();
            let span = points
                .entry(one.lineage.etcd_cluster.clone())
                .or_insert(time..=time);
            *span = time.min(*span.start())..=time.max(*span.end());
        }
        points
    }
}

/// A snapshot that could be exported.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    /// The snapshot.
    pub snapshot: SnapshotId,
    /// Of which member.
    pub lineage: Lineage,
    /// Of which point.
    pub slot: Slot,
    /// The moment that it captured.
    pub started: Timestamp,
}

/// The candidates, best first. If one turns out not to be a sound etcd, the next one is tried.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Choice {
    /// Never empty.
    pub candidates: Vec<Candidate>,
    /// What the operator should know.
    pub warnings: Vec<Warning>,
}

/// Chooses the snapshots that could be exported.
pub fn choose(
    observed: &Observed,
    which: &WhichSnapshot,
    clusters: &ClusterSet,
) -> Result<Choice, Refusal> {
    match which {
        WhichSnapshot::Snapshot(id) => named(observed, id, clusters),
        WhichSnapshot::Point {
            etcd_cluster,
            point,
            member,
        } => of_point(observed, etcd_cluster, *point, member.as_ref()),
    }
}

fn named(observed: &Observed, id: &SnapshotId, clusters: &ClusterSet) -> Result<Choice, Refusal> {
    let snapshot = observed
        .snapshots
        .iter()
        .find(|snapshot| snapshot.id == *id)
        .ok_or_else(|| {
            let message = about(
                field!(export.snapshot),
                format!("this account has no {id} in this region"),
            );
            Refusal::new(RefusalKind::NoSuchRecoveryPoint, message)
        })?;
    let refused = |kind, message: Text| Err(Refusal::new(kind, message).and(remedy(snapshot)));
    let ours = match provenance(snapshot) {
        Provenance::Ours(ours) => ours,
        Provenance::Doubtful(doubtful) => {
            return refused(RefusalKind::Foreign, doubtful.to_string().into());
        }
        Provenance::Copy | Provenance::Foreign => {
            let message = about(
                field!(export.snapshot),
                format!("{id} is not one that `backup` took in this account"),
            );
            return refused(RefusalKind::NotOurs, message);
        }
    };
    clusters
        .named(ours.lineage.etcd_cluster.cluster.as_str())
        .map_err(Refusal::invalid)?;
    if let Some(refusal) = snapshot.unready() {
        return Err(refusal);
    }
    Ok(Choice {
        candidates: vec![candidate(&ours)],
        warnings: observed.unreadable.clone(),
    })
}

fn of_point(
    observed: &Observed,
    etcd_cluster: &EtcdClusterId,
    which: WhichPoint,
    member: Option<&Member>,
) -> Result<Choice, Refusal> {
    let snapshots: OwnAndDoubtful = observed.snapshots.iter().collect();
    let (ours, of_doubtful) = snapshots.within(|one| one == etcd_cluster);
    let warnings = [observed.unreadable.clone(), of_doubtful].concat();
    let points = group(ours).remove(etcd_cluster).unwrap_or_default();
    let is_meant = |point: &&RecoveryPoint| match which {
        WhichPoint::Latest => point.flaw().is_none() && !ranked(observed, point, member).is_empty(),
        WhichPoint::Slot(slot) => point.slot == slot,
    };
    let point = points
        .iter()
        .find(is_meant)
        .ok_or_else(|| none(etcd_cluster, which, member))?;
    if let Some(flaw) = point.flaw() {
        return Err(Refusal::new(
            RefusalKind::IncompleteRecoveryPoint,
            text![
                format!("{}: {flaw}. Name a ", point.slot),
                field!(export.snapshot),
                " instead"
            ],
        ));
    }
    let candidates = ranked(observed, point, member);
    if candidates.is_empty() {
        return Err(unusable(observed, point, member));
    }
    Ok(Choice {
        candidates: candidates.into_iter().map(candidate).collect(),
        warnings,
    })
}

/// The members' snapshots that could be exported, best first: those found `ok` come before those
/// that nobody has read, and among these the one with the highest revision is first. Corrupt and
/// unreadable snapshots are left out.
fn ranked<'p>(
    observed: &Observed,
    point: &'p RecoveryPoint,
    member: Option<&Member>,
) -> Vec<&'p OurSnapshot> {
    let chosen = point.chosen().into_values();
    let is_meant = |one: &&OurSnapshot| member.is_none_or(|member| one.lineage.member == *member);
    let can_be_read = |one: &&OurSnapshot| {
        one.verdict().is_none_or(Verdict::is_restorable) && unready(observed, one).is_none()
    };
    let mut ranked: Vec<&OurSnapshot> = chosen.filter(is_meant).filter(can_be_read).collect();
    let rank = |one: &&OurSnapshot| {
        let position = one.position();
        let revision = position.map_or((None, None), |at| (at.revision, at.index));
        (
            one.verdict()
                .map_or(1, |verdict| if verdict == Verdict::Ok { 0 } else { 2 }),
            Reverse(revision),
        )
    };
    ranked.sort_by_key(|one| (rank(one), one.lineage.member.clone()));
    ranked
}

/// Why the snapshot cannot be read now. It may be in the archive tier.
fn unready(observed: &Observed, ours: &OurSnapshot) -> Option<Refusal> {
    observed
        .snapshots
        .iter()
        .find(|snapshot| snapshot.id == ours.id)?
        .unready()
}

fn candidate(ours: &OurSnapshot) -> Candidate {
    Candidate {
        snapshot: ours.id.clone(),
        lineage: (*ours.lineage).clone(),
        slot: ours.slot,
        started: ours.started,
    }
}

fn none(etcd_cluster: &EtcdClusterId, which: WhichPoint, member: Option<&Member>) -> Refusal {
    let whose = member.map_or(String::new(), |member| {
        format!(" with a snapshot of member {member}")
    });
    let message = match which {
        WhichPoint::Latest => {
            format!(
                "{etcd_cluster} has no recovery point{whose} that can be read, in this account \
                 and region"
            )
        }
        WhichPoint::Slot(slot) => {
            format!("{etcd_cluster} has no recovery point of {slot} in this account and region")
        }
    };
    Refusal::new(RefusalKind::NoSuchRecoveryPoint, message)
}

fn unusable(observed: &Observed, point: &RecoveryPoint, member: Option<&Member>) -> Refusal {
    let chosen = point.chosen();
    let unusable: Vec<_> = chosen
        .values()
        .filter(|one| member.is_none_or(|member| one.lineage.member == *member))
        .collect();
    if unusable.is_empty() {
        let whose = member.map_or("any member".to_owned(), |member| format!("member {member}"));
        let message = format!("{}: there is no completed snapshot of {whose}", point.slot);
        return Refusal::new(RefusalKind::IncompleteRecoveryPoint, message);
    }
    if let Some(unready) = unusable.iter().find_map(|one| unready(observed, one)) {
        return unready;
    }
    let is_corrupt = unusable
        .iter()
        .any(|one| one.verdict() == Some(Verdict::Corrupt));
    let kind = if is_corrupt {
        RefusalKind::CorruptSnapshot
    } else {
        RefusalKind::UnsupportedSnapshot
    };
    let verdict = |one: &OurSnapshot| one.verdict().map_or("unread", Verdict::name);
    let found = unusable.iter().map(|one| {
        format!(
            "{} of member {} is {}",
            one.id,
            one.lineage.member,
            verdict(one)
        )
    });
    let found = found.collect::<Vec<_>>().join(", ");
    Refusal::new(
        kind,
        format!("{}: {found}; take another point or member", point.slot),
    )
}

/// Which snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WhichSnapshot {
    /// A snapshot of a recovery point.
    Point {
        /// Of this etcd cluster.
        etcd_cluster: EtcdClusterId,
        /// Which point.
        point: WhichPoint,
        /// The snapshot of this member; if `None`, the best one.
        member: Option<Member>,
    },
    /// This snapshot.
    Snapshot(SnapshotId),
}
