//! Assesses each etcd cluster's members from AWS state and the snapshots that this run has read.

use std::collections::BTreeSet;

use super::ObservedCluster;
use crate::model::ec2::ids::{EtcdCluster, VolumeId};
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::members::fresh::FreshReads;
use crate::model::members::{HealthSignals, MemberList, MembershipHealth, TagCorrections};
use crate::model::raft::findings::verdict_tag;
use crate::model::raft::verdict::{self, Verdict};
use crate::model::recovery::record::RecoveryRecord;
use crate::model::snapshot::Snapshot;
use crate::model::volume_plan::point::RecoveryPoints;

impl ObservedCluster {
    /// Returns the snapshots with this run's findings applied as verdict tags, in memory only.
    /// Writing the tags would make the `verify` function skip those snapshots and raise no alarm.
    pub(crate) fn snapshots_with_verdicts(&self) -> Vec<Snapshot> {
        let mut snapshots = self.snapshots.clone();
        for snapshot in &mut snapshots {
            // Drop outdated verdicts. This run reads every snapshot before restoring it anyway.
            let stored = snapshot.tags.get(tags::VERIFIED);
            if stored.is_some_and(|stored| verdict::is_outdated(stored)) {
                snapshot.tags.remove(tags::VERIFIED);
            }
            let Some(findings) = self.findings.get(&snapshot.id) else {
                continue;
            };
            // Keep a `corrupt` verdict, because `verify` may have read deeper than this run.
            let tagged = snapshot
                .tags
                .get(tags::VERIFIED)
                .and_then(|value| verdict::parse_verdict(value));
            if tagged != Some(Verdict::Corrupt) {
                snapshot.tags.insert(
                    tags::VERIFIED.to_owned(),
                    verdict_tag(findings, snapshot.started).to_string(),
                );
            }
        }
        snapshots
    }

    pub(crate) fn health_signals(&self) -> HealthSignals<'_> {
        HealthSignals {
            volumes: &self.volumes,
            status_checks: Some(&self.status_checks),
            inactive_nodes: Some(&self.inactive_nodes),
            groups: Some(&self.groups),
            fresh: Some(self.fresh_reads()),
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
        let points = RecoveryPoints::new(&self.etcd_cluster_id(name), &snapshots);
        MembershipHealth::assess(
            &points.etcd_cluster,
            self.health_signals(),
            &points.newest_first,
        )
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
        let by_tags = MemberList::from_volumes(
            &self.etcd_cluster_id(name),
            &self.volumes,
            &TagCorrections::default(),
        );
        if by_tags.members.len() != 1 && by_tags.is_consistent(&self.etcd_cluster_id(name)) {
            return by_tags;
        }
        let snapshots = self.snapshots_with_verdicts();
        let points = RecoveryPoints::new(&self.etcd_cluster_id(name), &snapshots);
        MemberList::from_volumes(
            &points.etcd_cluster,
            &self.volumes,
            &TagCorrections::from_points(&points.newest_first),
        )
    }
}
