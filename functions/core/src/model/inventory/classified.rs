//! Classifies snapshots as trusted, untrusted or foreign while they are being listed.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use etcd_backup_contract::warning::Warning;
use jiff::Timestamp;

use crate::model::ec2::ids::{EtcdClusterId, Member, MemberRef, Region, SnapshotId};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Membership};
use crate::model::inventory::unmigrated::migration_warnings;
use crate::model::recovery::record::RecoveryRecord;
use crate::model::snapshot::backup_tags::ResourceIdentity;
use crate::model::snapshot::provenance::{Provenance, TrustIssue, UntrustedSnapshot, provenance};
use crate::model::snapshot::source_details::SourceDetails;
use crate::model::snapshot::{ManagedSnapshot, Snapshot};

/// A listing's snapshots, classified by provenance. An account can have a hundred thousand
/// snapshots, so tags are discarded and equal values are interned to save memory.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ClassifiedSnapshots {
    /// This tool's snapshots that pass all trust checks.
    pub trusted: Vec<ManagedSnapshot>,
    /// Snapshots that look like this tool's but fail a trust check.
    pub untrusted: Vec<UntrustedSnapshot>,
    /// Manual copies and other tools' snapshots whose tags identify an etcd cluster.
    pub foreign: Vec<ForeignSnapshot>,
    /// The scheduled copies, as EC2 lists them.
    pub copies: Vec<Snapshot>,
    /// The recovery records stored in the trusted snapshots' tags.
    pub recoveries: Vec<RecoveryRecord>,
    interner: SnapshotInterner,
}

/// A snapshot of an etcd cluster that this tool did not take.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ForeignSnapshot {
    /// The snapshot ID.
    pub snapshot: SnapshotId,
    /// The time at which the snapshot was created or copied, according to EC2.
    pub started: Timestamp,
    /// The etcd cluster identified by the snapshot's tags.
    pub etcd_cluster: Arc<EtcdClusterId>,
    /// The member identified by the snapshot's tags.
    pub member: Option<Member>,
    /// The original's slot, if this is a copy of one of this tool's snapshots.
    pub slot: Option<Slot>,
    /// What a restore from the snapshot needs to know.
    pub source: Arc<SourceDetails>,
    /// Whether the snapshot is a copy, in which case its volume may be in another region.
    pub is_copy: bool,
    /// Whether the snapshot has backup tags, which makes it a copy of one of this tool's snapshots.
    pub has_backup_tags: bool,
}

impl ClassifiedSnapshots {
    /// Merges another listing, removing duplicate snapshots. A snapshot whose backup tags changed
    /// between the listings ends up both trusted and untrusted, which pauses pruning for its etcd
    /// cluster.
    pub fn merge(&mut self, other: Self) {
        self.trusted.extend(other.trusted);
        self.trusted.sort_unstable_by(|a, b| a.id.cmp(&b.id));
        self.trusted.dedup_by(|a, b| a.id == b.id);
        self.untrusted.extend(other.untrusted);
        self.untrusted
            .sort_unstable_by(|a, b| a.snapshot.cmp(&b.snapshot));
        self.untrusted.dedup_by(|a, b| a.snapshot == b.snapshot);
        self.foreign.extend(other.foreign);
        self.foreign
            .sort_unstable_by(|a, b| a.snapshot.cmp(&b.snapshot));
        self.foreign.dedup_by(|a, b| a.snapshot == b.snapshot);
        self.copies.extend(other.copies);
        self.copies.sort_unstable_by(|a, b| a.id.cmp(&b.id));
        self.copies.dedup_by(|a, b| a.id == b.id);
        self.recoveries.extend(other.recoveries);
        self.interner.member_refs.extend(other.interner.member_refs);
    }

    /// Returns every etcd cluster that has a snapshot, trusted or not.
    #[must_use]
    pub fn etcd_clusters(&self) -> BTreeSet<&EtcdClusterId> {
        let trusted = self
            .interner
            .member_refs
            .iter()
            .map(|member_ref| &member_ref.etcd_cluster);
        let untrusted = self
            .untrusted
            .iter()
            .filter_map(|snapshot| snapshot.etcd_cluster.as_ref());
        trusted
            .chain(untrusted)
            .chain(self.foreign.iter().map(|foreign| &*foreign.etcd_cluster))
            .collect()
    }

    /// Returns the selected etcd clusters' trusted snapshots, and
    /// [warnings](Self::untrusted_warnings) about their untrusted ones.
    pub(crate) fn into_trusted(
        self,
        is_selected: impl Fn(&EtcdClusterId) -> bool,
    ) -> (Vec<ManagedSnapshot>, Vec<Warning>) {
        let warnings = self.untrusted_warnings(&is_selected);
        let mut trusted = self.trusted;
        trusted.retain(|snapshot| is_selected(&snapshot.member_ref.etcd_cluster));
        (trusted, warnings)
    }

    /// Returns warnings about untrusted snapshots that may belong to the selected etcd clusters.
    /// Version 0.1 snapshots come first, with one warning per etcd cluster.
    pub(crate) fn untrusted_warnings(
        &self,
        is_selected: impl Fn(&EtcdClusterId) -> bool,
    ) -> Vec<Warning> {
        let mut warnings = migration_warnings(&self.untrusted, &is_selected);
        for snapshot in &self.untrusted {
            let may_be_selected = snapshot.etcd_cluster.as_ref().is_none_or(&is_selected);
            if snapshot.issue != TrustIssue::Unmigrated && may_be_selected {
                warnings.push(snapshot.warning());
            }
        }
        warnings
    }

    /// Returns each etcd cluster that the scheduled copies' tags name, with their regions.
    pub(crate) fn copied_etcd_clusters(&self) -> BTreeMap<EtcdClusterId, BTreeSet<Region>> {
        let mut copied: BTreeMap<EtcdClusterId, BTreeSet<Region>> = BTreeMap::new();
        for copy in &self.copies {
            let names = ResourceIdentity::from_tags(&copy.tags);
            if let Some(id) = names.and_then(ResourceIdentity::etcd_cluster)
                && let Some(description) = copy.copy_description()
            {
                copied.entry(id).or_default().insert(description.region);
            }
        }
        copied
    }

    fn add(&mut self, snapshot: &Snapshot) {
        if snapshot.copy_description().is_some() {
            self.copies.push(snapshot.clone());
            return;
        }
        match provenance(snapshot) {
            Provenance::Managed(mut trusted) => {
                self.interner.intern(&mut trusted);
                self.trusted.push(*trusted);
                self.recoveries.extend(RecoveryRecord::parse_all(snapshot));
            }
            Provenance::Untrusted(mut untrusted) => {
                if let Some(keys) = &mut untrusted.disqualifying_tags {
                    intern(&mut self.interner.kops_tags, keys);
                }
                intern(&mut self.interner.sources, &mut untrusted.source);
                self.untrusted.push(untrusted);
            }
            provenance @ (Provenance::Copy | Provenance::Foreign) => {
                if let Some(mut foreign) = ForeignSnapshot::from_snapshot(snapshot, &provenance) {
                    intern(&mut self.interner.etcd_clusters, &mut foreign.etcd_cluster);
                    intern(&mut self.interner.sources, &mut foreign.source);
                    self.foreign.push(foreign);
                }
            }
        }
    }
}

impl ForeignSnapshot {
    /// Parses a foreign snapshot's tags. Returns `None` if they identify no etcd cluster.
    fn from_snapshot(snapshot: &Snapshot, provenance: &Provenance) -> Option<Self> {
        let names = ResourceIdentity::from_tags(&snapshot.tags)?;
        let membership = names.member.and_then(|value| Membership::parse(value).ok());
        let slot = snapshot.tags.get(tags::RECOVERY_POINT);
        Some(Self {
            snapshot: snapshot.id.clone(),
            started: snapshot.started,
            etcd_cluster: Arc::new(names.etcd_cluster()?),
            member: membership.map(|membership| membership.member),
            slot: slot.and_then(|slot| Slot::parse(slot)),
            source: Arc::new(SourceDetails::from_snapshot(snapshot)),
            is_copy: snapshot.is_copy(),
            has_backup_tags: matches!(provenance, Provenance::Copy),
        })
    }
}

impl<S: Borrow<Snapshot>> Extend<S> for ClassifiedSnapshots {
    fn extend<T: IntoIterator<Item = S>>(&mut self, snapshots: T) {
        for snapshot in snapshots {
            self.add(snapshot.borrow());
        }
    }
}

impl<S: Borrow<Snapshot>> FromIterator<S> for ClassifiedSnapshots {
    fn from_iter<T: IntoIterator<Item = S>>(snapshots: T) -> Self {
        let mut classified = Self::default();
        classified.extend(snapshots);
        classified
    }
}

/// Interned values shared between snapshots.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
struct SnapshotInterner {
    member_refs: BTreeSet<Arc<MemberRef>>,
    members: BTreeSet<Arc<BTreeSet<Member>>>,
    volumes: BTreeSet<Arc<RecordedVolume>>,
    etcd_clusters: BTreeSet<Arc<EtcdClusterId>>,
    kops_tags: BTreeSet<Arc<BTreeSet<String>>>,
    sources: BTreeSet<Arc<SourceDetails>>,
}

impl SnapshotInterner {
    fn intern(&mut self, snapshot: &mut ManagedSnapshot) {
        intern(&mut self.member_refs, &mut snapshot.member_ref);
        intern(&mut self.members, &mut snapshot.members);
        intern(&mut self.volumes, &mut snapshot.volume);
    }
}

/// Replaces `value` with an equal stored value, or stores it if there is none.
fn intern<T: Ord>(stored: &mut BTreeSet<Arc<T>>, value: &mut Arc<T>) {
    if let Some(equal) = stored.get(value) {
        *value = Arc::clone(equal);
    } else {
        stored.insert(Arc::clone(value));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::fixtures::managed_snapshot;
    use crate::model::snapshot::SnapshotState::Completed;

    fn snapshot_at(hour: u8) -> Snapshot {
        managed_snapshot(&format!("2026-11-23T0{hour}:00:00Z"), "a", Completed).to_ec2_snapshot()
    }

    #[test]
    fn shared_snapshot_values_are_interned() {
        let classified: ClassifiedSnapshots =
            [snapshot_at(1), snapshot_at(2)].into_iter().collect();
        let [first, second] = &classified.trusted[..] else {
            panic!("{classified:?}")
        };
        assert_eq!(Some(first), snapshot_at(1).to_managed().as_ref());
        assert!(Arc::ptr_eq(&first.member_ref, &second.member_ref));
        assert!(Arc::ptr_eq(&first.members, &second.members));
        assert!(Arc::ptr_eq(&first.volume, &second.volume));
    }

    #[test]
    fn merging_listings_deduplicates_snapshots() {
        let untrusted = snapshot_at(3).with_tag("etcd-backup/volume", "?");
        let mut classified: ClassifiedSnapshots =
            [&snapshot_at(2), &untrusted, &snapshot_at(1).into_copy()]
                .into_iter()
                .collect();
        classified.merge(
            [
                snapshot_at(1),
                snapshot_at(2),
                untrusted,
                snapshot_at(1).into_copy(),
            ]
            .iter()
            .collect(),
        );
        assert_eq!(
            classified.trusted,
            [snapshot_at(1), snapshot_at(2)]
                .map(|snapshot| snapshot.to_managed().expect("a managed snapshot"))
        );
        assert_eq!(
            (classified.untrusted.len(), classified.foreign.len()),
            (1, 1)
        );
    }
}
