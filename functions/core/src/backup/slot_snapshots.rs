//! The snapshots that a slot already has, and what the earlier ones show.

use std::collections::{BTreeMap, BTreeSet};

use super::discovery::FoundMember;
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::ec2::printable;
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::inventory::former::waiting;
use crate::model::inventory::own_and_doubtful::OwnAndDoubtful;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::snapshot::marks::etcd_cluster_digest;
use crate::model::snapshot::provenance::{Doubt, Doubtful};
use crate::model::snapshot::{OurSnapshot, SnapshotState};

#[derive(Debug, Clone, Copy)]
pub(super) struct SlotSnapshots<'a> {
    slot: Slot,
    point: Option<&'a RecoveryPoint>,
    /// Whether every member already had its snapshot when the first volume newer than the slot was
    /// made.
    was_whole: bool,
}

impl<'a> SlotSnapshots<'a> {
    pub(super) fn of(slot: Slot, points: &'a [RecoveryPoint], found: &[FoundMember<'_>]) -> Self {
        let mut has = Self {
            slot,
            point: points.iter().find(|point| point.slot == slot),
            was_whole: false,
        };
        let volumes = || {
            found
                .iter()
                .filter(|one| one.take_snapshot)
                .filter_map(|one| Some((one.member.as_ref()?, one.volume?)))
        };
        let first_made = volumes()
            .filter(|(_, volume)| has.predates(volume))
            .map(|(_, volume)| volume.created)
            .min();
        has.was_whole = has.point.zip(first_made).is_some_and(|(point, made)| {
            let is_its = |one: &OurSnapshot, volume: &Volume| {
                one.volume.id == volume.id || has.predates(volume)
            };
            volumes().all(|(member, volume)| {
                good(point, member).any(|one| one.started < made && is_its(one, volume))
            })
        });
        has
    }

    /// Whether the slot is older than the volume: the member had another one then.
    fn predates(self, volume: &Volume) -> bool {
        volume.created > self.slot.time()
    }

    /// The good snapshot of the member's present volume. That of another volume counts only if the
    /// present one is newer than the slot, and the point was whole before: a restore may have
    /// replaced the volume. If the present volume existed at the slot's time, anybody may have
    /// taken the other snapshot.
    pub(super) fn of_member(self, member: &Member, volume: &Volume) -> Option<&'a OurSnapshot> {
        let point = self.point?;
        let may_be_anothers = self.was_whole && self.predates(volume);
        let is_its = |taken: &&OurSnapshot| taken.volume.id == volume.id || may_be_anothers;
        let taken = point.taken().get(member).copied().filter(is_its);
        taken.or_else(|| {
            good(point, member)
                .filter(is_its)
                .min_by_key(|one| (one.started, &one.id))
        })
    }
}

fn good<'a>(point: &'a RecoveryPoint, member: &Member) -> impl Iterator<Item = &'a OurSnapshot> {
    point
        .snapshots
        .iter()
        .filter(move |one| one.lineage.member == *member && one.state.is_good())
}

/// How many doubtful snapshots get a warning each.
const TOLD: usize = 10;

/// Our snapshots, and warnings about the others.
#[derive(Debug, Default)]
pub(super) struct Seen {
    pub(super) ours: Vec<OurSnapshot>,
    pub(super) doubtful: usize,
    /// The [digests](etcd_cluster_digest) of the etcd clusters whose snapshots somebody may have
    /// changed.
    touched: BTreeSet<String>,
    pub(super) warnings: Vec<Warning>,
}

impl Seen {
    pub(super) fn of(snapshots: OwnAndDoubtful, scope: &Scope) -> Self {
        let mut seen = Self::default();
        let OwnAndDoubtful {
            ours: mut all,
            doubtful,
            ..
        } = snapshots;
        seen.warnings = waiting(&doubtful, |etcd_cluster| scope.contains(etcd_cluster));
        let (former, doubtful): (Vec<Doubtful>, Vec<Doubtful>) = doubtful
            .into_iter()
            .partition(|one| one.doubt == Doubt::Former);
        seen.migrating(&former, &all);
        let known: BTreeSet<&EtcdClusterId> =
            all.iter().map(|ours| &ours.lineage.etcd_cluster).collect();
        let known = known
            .into_iter()
            .map(|etcd_cluster| (etcd_cluster_digest(etcd_cluster), etcd_cluster))
            .collect();
        for one in &doubtful {
            seen.doubt(one, &known, scope);
        }
        if seen.doubtful > TOLD {
            let message = format!(
                "there are more doubtful snapshots: {}",
                seen.doubtful - TOLD
            );
            seen.warnings
                .push(Warning::new(WarningType::SnapshotDoubtful, message));
        }
        all.retain(|ours| scope.contains(&ours.lineage.etcd_cluster));
        seen.warnings.extend(all.iter().filter_map(failed));
        seen.ours = all;
        seen
    }

    /// Whether somebody may have changed snapshots of this etcd cluster. If so, nothing of it is
    /// pruned.
    pub(super) fn is_touched(&self, etcd_cluster: &EtcdClusterId) -> bool {
        self.touched.contains(&etcd_cluster_digest(etcd_cluster))
    }

    /// If a migration has taken over only a part of a recovery point, its etcd cluster is not
    /// pruned: the part would look like the remains of a failed backup. What is left beside a whole
    /// point does not matter: anybody could have made it.
    fn migrating(&mut self, former: &[Doubtful], ours: &[OurSnapshot]) {
        let mut missing: BTreeMap<Slot, BTreeMap<&EtcdClusterId, BTreeSet<&Member>>> =
            BTreeMap::new();
        for one in ours {
            let of_slot = missing.entry(one.slot).or_default();
            of_slot
                .entry(&one.lineage.etcd_cluster)
                .or_insert_with(|| one.members.iter().collect());
        }
        for one in ours {
            let of_point = missing
                .get_mut(&one.slot)
                .and_then(|of_slot| of_slot.get_mut(&one.lineage.etcd_cluster));
            of_point.map(|members| members.remove(&one.lineage.member));
        }
        for one in former {
            let of_slot = one
                .slot
                .and_then(|slot| missing.get(&slot))
                .into_iter()
                .flatten();
            let of_slot = of_slot
                .filter(|(_, members)| !members.is_empty())
                .map(|(etcd_cluster, _)| etcd_cluster);
            let is_its = |of_slot: &&&EtcdClusterId| {
                one.etcd_cluster.as_ref().is_none_or(|its| its == **of_slot)
            };
            self.touched.extend(
                of_slot
                    .filter(is_its)
                    .map(|etcd_cluster| etcd_cluster_digest(etcd_cluster)),
            );
        }
    }

    fn doubt(&mut self, one: &Doubtful, known: &BTreeMap<String, &EtcdClusterId>, scope: &Scope) {
        self.touched.extend(one.etcd_cluster_digest.clone());
        // Somebody may have changed the tags, so the description counts too.
        let taken_of = one
            .etcd_cluster_digest
            .as_ref()
            .and_then(|digest| known.get(digest).copied());
        let mut etcd_clusters = taken_of.into_iter().chain(&one.etcd_cluster).peekable();
        if etcd_clusters.peek().is_some()
            && !etcd_clusters.any(|etcd_cluster| scope.contains(etcd_cluster))
        {
            return;
        }
        self.doubtful += 1;
        if self.doubtful <= TOLD {
            let message = format!(
                "{one}. CloudTrail shows who made or changed it: look for CreateSnapshot, \
                 CreateTags and DeleteTags"
            );
            self.warnings.push(Warning {
                message: message.into(),
                ..one.warning()
            });
        }
    }
}

fn failed(snapshot: &OurSnapshot) -> Option<Warning> {
    (snapshot.state == SnapshotState::Error).then(|| {
        let message = format!(
            "snapshot {} ({}, {}) failed: {}. It counts towards EC2's limit on concurrent \
             snapshots of a volume: if EC2 refuses new ones, delete it",
            snapshot.id,
            snapshot.lineage,
            snapshot.slot,
            printable::sentence(
                snapshot
                    .state_message
                    .as_deref()
                    .unwrap_or("EC2 does not say why")
            )
        );
        snapshot
            .lineage
            .warning(WarningType::SnapshotFailed, message)
    })
}
