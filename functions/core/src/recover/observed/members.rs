//! Assesses each etcd cluster's members from AWS state and the snapshots that this run has read.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::ObservedCluster;
use crate::model::ec2::ids::{EtcdCluster, VolumeId};
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::inventory::snapshot_listing::SnapshotListing;
use crate::model::members::fresh::FreshReads;
use crate::model::members::{HealthSignals, MemberList, MembershipHealth, TagCorrections};
use crate::model::raft::findings::verdict_tag;
use crate::model::raft::verdict::{self, Verdict};
use crate::model::recovery::record::RecoveryRecord;
use crate::model::snapshot::Snapshot;

impl ObservedCluster {
    /// Returns the snapshots with this run's findings applied as verdict tags, in memory only.
    /// Writing the tags would make the `verify` function skip those snapshots and raise no alarm.
    pub(crate) fn snapshots_with_verdicts(&self) -> Cow<'_, SnapshotListing> {
        let mut snapshots = Cow::Borrowed(&self.snapshots);
        for (index, snapshot) in self.snapshots.iter().enumerate() {
            let verdict = self.current_verdict(snapshot);
            if verdict.as_ref() == snapshot.tags.get(tags::VERIFIED) {
                continue;
            }
            let tags = &mut snapshots.to_mut()[index].tags;
            match verdict {
                Some(verdict) => tags.insert(tags::VERIFIED.to_owned(), verdict),
                None => tags.remove(tags::VERIFIED),
            };
        }
        snapshots
    }

    /// Returns the value that the snapshot's verdict tag would have after this run's read.
    fn current_verdict(&self, snapshot: &Snapshot) -> Option<String> {
        // Drop outdated verdicts. This run reads every snapshot before restoring it anyway.
        let stored = snapshot.tags.get(tags::VERIFIED);
        let stored = stored.filter(|stored| !verdict::is_outdated(stored));
        // Keep a `corrupt` verdict, because `verify` may have read deeper than this run.
        let is_corrupt = stored.and_then(|it| verdict::parse_verdict(it)) == Some(Verdict::Corrupt);
        match self.findings.get(&snapshot.id) {
            Some(findings) if !is_corrupt => {
                Some(verdict_tag(findings, snapshot.started).to_string())
            }
            _ => stored.cloned(),
        }
    }

    pub(crate) fn health_signals(&self) -> HealthSignals<'_> {
        HealthSignals {
            volumes: &self.volumes,
            status_checks: Some(&self.status_checks),
            inactive_nodes: Some(&self.inactive_nodes),
            groups: Some(&self.groups),
            fresh: Some(self.fresh_reads()),
            is_recover_off: false,
        }
    }

    pub(crate) fn fresh_reads(&self) -> FreshReads<'_> {
        FreshReads {
            snapshots: &self.snapshots,
            findings: &self.findings,
        }
    }

    pub(crate) fn assess_members(&self, name: &EtcdCluster) -> MembershipHealth<'_> {
        let snapshots = self.snapshots_with_verdicts();
        let id = self.etcd_cluster_id(name);
        MembershipHealth::assess(&id, self.health_signals(), snapshots.points(&id))
    }

    /// Assesses the members of every etcd cluster that has volumes.
    pub(crate) fn assess_live_clusters(&self) -> Vec<MembershipHealth<'_>> {
        self.live_etcd_clusters()
            .iter()
            .map(|name| self.assess_members(name))
            .collect()
    }

    /// The volumes of removed members that this recovery has retired, or will retire.
    pub(crate) fn leftover_volumes(
        &self,
        record: &RecoveryRecord,
        name: &EtcdCluster,
    ) -> BTreeSet<&VolumeId> {
        let members = record.etcd_cluster_members(name);
        let is_retired = |volume: &&Volume| {
            let replaced = volume.role().replaced_by_restore(record.id.as_str());
            replaced.is_some_and(|replaced| {
                replaced.joins_empty
                    && members
                        .iter()
                        .filter_map(|member| member.new)
                        .any(|new| new.as_str() == replaced.replacement)
            })
        };
        let mut volumes: Vec<&Volume> = self.volumes.iter().filter(is_retired).collect();
        volumes.extend(
            self.member_list(name)
                .leftover
                .iter()
                .map(|(_, volume)| volume),
        );
        volumes.into_iter().map(|volume| &volume.id).collect()
    }

    pub(crate) fn member_list(&self, name: &EtcdCluster) -> MemberList<'_> {
        // Fast path: this runs on every poll, and recovery points matter only if the tags disagree
        // or list no peers.
        let id = self.etcd_cluster_id(name);
        let by_tags = MemberList::from_volumes(&id, &self.volumes, &TagCorrections::default());
        if by_tags.members.len() != 1 && by_tags.is_consistent(&id) {
            return by_tags;
        }
        let corrections = TagCorrections::from_points(self.snapshots_with_verdicts().points(&id));
        MemberList::from_volumes(&id, &self.volumes, &corrections)
    }
}
