//! Tests that tampering with tags can block deletions, but never cause additional ones.

use std::collections::BTreeSet;
use std::sync::Arc;

use proptest::prelude::*;
use proptest::sample::Index;

use super::super::BackupRunRequest;
use super::histories::{RunInput, run_inputs};
use super::plans::{self, SLOT, plan_with_settings};
use crate::model::ec2::ids::{SnapshotId, VolumeId};
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::fixtures::{MEMBERS, etcd_cluster};
use crate::model::point::recovery_point::{PointState, RecoveryPoint};
use crate::model::point::retention::RetentionPolicy;
use crate::model::point::retention::tests::policies::policies;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::{Snapshot, SnapshotState};

const CLUSTERS: [&str; 2] = ["one", "two"];
/// The tags that an operator or `verify` adds after a backup. They are left alone here, because
/// removing them legitimately removes a point's protection.
const PROTECTIVE_TAGS: [&str; 2] = [tags::KEEP, tags::VERIFIED];

/// The volumes and snapshots in the simulated account.
#[derive(Debug, Clone, Default)]
struct AccountResources {
    volumes: Vec<Volume>,
    snapshots: Vec<Snapshot>,
}

/// A tag modification. Each `Index` selects an existing resource or tag.
#[derive(Debug, Clone)]
enum TagMutation {
    /// Removes one tag from a snapshot.
    Remove(Index, Index),
    /// Copies one tag from another snapshot.
    CopyOne(Index, Index, Index),
    /// Replaces a snapshot's tags with those of another.
    CopyAll(Index, Index),
    /// Removes all tags from a snapshot.
    Clear(Index),
    /// Adds this tag to a snapshot.
    Add(Index, &'static str, &'static str),
    /// Removes a volume's etcd tag.
    RemoveEtcdTag(Index),
    /// Sets an etcd tag on a volume.
    SetEtcdTag(Index, &'static str, &'static str),
}

fn tag_mutations() -> impl Strategy<Value = Vec<TagMutation>> {
    let index = any::<Index>;
    let added = prop::sample::select(vec![
        (tags::CLUSTER, "one"),
        ("k8s.io/etcd/main", "a/a"),
        (tags::RECOVERY_POINT, "2096-01-01T00:00:00Z"),
        (tags::RECOVERY_POINT, "2026-02-27T20:00:00Z"),
        (tags::SNAPSHOT_CLUSTER, "elsewhere"),
        (tags::SNAPSHOT_MEMBER, "a/a"),
        (tags::SNAPSHOT_MEMBER, "b/a,b,c,d"),
        (tags::TRIGGER, "manual"),
        ("etcd-backup/tags/9", "x"),
    ]);
    let claimed = prop::sample::select(vec![
        ("k8s.io/etcd/main", "a/a"),
        ("k8s.io/etcd/main", "b/a,b"),
        ("k8s.io/etcd/main", "d/a,b,c,d"),
        ("k8s.io/etcd/main", "?"),
        ("k8s.io/etcd/x", "a/a"),
    ]);
    let mutation = prop_oneof![
        3 => (index(), index()).prop_map(|(target, key)| TagMutation::Remove(target, key)),
        3 => (index(), index(), index()).prop_map(|(target, other, key)| TagMutation::CopyOne(target, other, key)),
        2 => (index(), index()).prop_map(|(target, other)| TagMutation::CopyAll(target, other)),
        2 => index().prop_map(TagMutation::Clear),
        4 => (index(), added).prop_map(|(target, (key, value))| TagMutation::Add(target, key, value)),
        1 => index().prop_map(TagMutation::RemoveEtcdTag),
        1 => (index(), claimed).prop_map(|(target, (key, value))| TagMutation::SetEtcdTag(target, key, value)),
    ];
    prop::collection::vec(mutation, 1..6)
}

impl TagMutation {
    fn apply(&self, account: &mut AccountResources) {
        let snapshots = &mut account.snapshots;
        match self {
            Self::Remove(target, key) => {
                let tags = &mut target.get_mut(snapshots).tags;
                let mut keys: Vec<String> = tags.keys().cloned().collect();
                keys.retain(|key| !PROTECTIVE_TAGS.contains(&key.as_str()));
                if !keys.is_empty() {
                    tags.remove(key.get(&keys));
                }
            }
            Self::CopyOne(target, other, key) => {
                let mut other = other.get(snapshots).tags.clone();
                other.retain(|key, _| !PROTECTIVE_TAGS.contains(&key.as_str()));
                let pairs: Vec<_> = other.into_iter().collect();
                if !pairs.is_empty() {
                    target
                        .get_mut(snapshots)
                        .tags
                        .extend([key.get(&pairs).clone()]);
                }
            }
            Self::CopyAll(target, other) => {
                let other = other.get(snapshots).tags.clone();
                let tags = &mut target.get_mut(snapshots).tags;
                tags.retain(|key, _| PROTECTIVE_TAGS.contains(&key.as_str()));
                tags.extend(
                    other
                        .into_iter()
                        .filter(|(key, _)| !PROTECTIVE_TAGS.contains(&key.as_str())),
                );
            }
            Self::Clear(target) => {
                target
                    .get_mut(snapshots)
                    .tags
                    .retain(|key, _| PROTECTIVE_TAGS.contains(&key.as_str()));
            }
            Self::Add(target, key, value) => {
                target
                    .get_mut(snapshots)
                    .tags
                    .insert((*key).to_owned(), (*value).to_owned());
            }
            Self::RemoveEtcdTag(target) => {
                target
                    .get_mut(&mut account.volumes)
                    .tags
                    .remove("k8s.io/etcd/main");
            }
            Self::SetEtcdTag(target, key, value) => {
                target
                    .get_mut(&mut account.volumes)
                    .tags
                    .insert((*key).to_owned(), (*value).to_owned());
            }
        }
    }
}

/// Generates two clusters, each with its own history and a full set of volumes.
fn accounts() -> impl Strategy<Value = AccountResources> {
    let history = || (run_inputs(), prop::option::of(any::<Index>()));
    (history(), history()).prop_map(|(history, other_history)| {
        let mut account = AccountResources::default();
        for (cluster, (RunInput { mut points, .. }, shrinks)) in
            CLUSTERS.into_iter().zip([history, other_history])
        {
            if let Some(first) = shrinks {
                shrink(&mut points, first);
            }
            let etcd_cluster = etcd_cluster(cluster, "main");
            let snapshots = points.into_iter().flat_map(|point| point.snapshots);
            account.snapshots.extend(
                snapshots
                    .map(|snapshot| snapshot.with_etcd_cluster(&etcd_cluster).to_ec2_snapshot()),
            );
            account.volumes.extend(
                MEMBERS.map(|member| Volume::for_member(member).with_etcd_cluster(&etcd_cluster)),
            );
        }
        account
    })
}

/// Reduces the etcd cluster to member a from one point onward. The reduced points are marked as
/// accepting the new membership, up to and including the first complete point. The points are
/// sorted newest first.
fn shrink(points: &mut [RecoveryPoint], first: Index) {
    let mut is_accepted = false;
    let first = first.index(points.len());
    for point in points[..=first].iter_mut().rev() {
        point
            .snapshots
            .retain(|snapshot| snapshot.member_ref.member.as_str() == "a");
        for snapshot in &mut point.snapshots {
            Arc::make_mut(&mut snapshot.members).retain(|member| member.as_str() == "a");
            snapshot.accepts_members = !is_accepted;
        }
        is_accepted |= !point.snapshots.is_empty() && point.state() == PointState::Complete;
    }
}

/// Returns the IDs of the snapshots that a run would delete.
fn planned_deletions(
    account: &AccountResources,
    policy: RetentionPolicy,
    request: &BackupRunRequest,
) -> BTreeSet<SnapshotId> {
    let AccountResources { volumes, snapshots } = account.clone();
    plans::deleted_ids(&plan_with_settings(
        &BackupSettings::from_policy(policy),
        request,
        volumes,
        snapshots,
    ))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(256))]

    #[test]
    fn tag_tampering_never_adds_deletions(
        account in accounts(), mutations in tag_mutations(), policy in policies(), all: bool,
    ) {
        let request = BackupRunRequest::scheduled(SLOT);
        let request = if all { request } else { request.with_clusters(&["one"]) };
        let mut rewritten = account.clone();
        for mutation in &mutations {
            mutation.apply(&mut rewritten);
        }
        let extra = &planned_deletions(&rewritten, policy, &request) - &planned_deletions(&account, policy, &request);
        prop_assert!(extra.is_empty(), "{extra:?}");
    }

    /// An attacker with the permissions that kops grants can snapshot their own volumes and make
    /// the snapshots look exactly like this tool's.
    #[test]
    fn forged_snapshots_never_add_deletions(
        mut account in accounts(), targets in prop::collection::vec(any::<Index>(), 1..6), policy in policies(),
    ) {
        // Remove the verdicts, because a verified point is protected only if each member's
        // snapshots come from a single volume.
        account.snapshots.iter_mut().for_each(|snapshot| { snapshot.tags.remove(tags::VERIFIED); });
        let genuine = planned_deletions(&account, policy, &BackupRunRequest::scheduled(SLOT));
        let completed = account.snapshots.iter().filter(|snapshot| snapshot.state == SnapshotState::Completed);
        let completed: Vec<Snapshot> = completed.cloned().collect();
        prop_assume!(!completed.is_empty());
        account.snapshots.extend(targets.iter().enumerate().map(|(n, target)| forge_snapshot(n, target.get(&completed))));
        let mut extra = &planned_deletions(&account, policy, &BackupRunRequest::scheduled(SLOT)) - &genuine;
        extra.retain(|id| !id.as_str().starts_with("snap-stranger"));
        prop_assert!(extra.is_empty(), "{extra:?}");
    }
}

/// Forges a snapshot of an unrelated volume, with the same slot and member as `snapshot`.
fn forge_snapshot(n: usize, snapshot: &Snapshot) -> Snapshot {
    let mut forged = snapshot.to_managed().expect("a managed snapshot");
    forged.id = SnapshotId::parse(&format!("snap-stranger-{n}")).expect("an id");
    Arc::make_mut(&mut forged.volume).id =
        VolumeId::parse(&format!("vol-stranger-{n}")).expect("an id");
    forged.to_ec2_snapshot()
}
