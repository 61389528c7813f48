//! Classifies a snapshot as managed, untrusted, a copy or foreign. Every decision about a snapshot
//! builds on this.
//!
//! Anyone with permission can write tags, so tags alone prove nothing. Only EC2 sets a snapshot's
//! owner, volume, size, start time and encryption, and the description is immutable. A tag is
//! trusted only if it is consistent with these.

use std::collections::BTreeSet;
use std::sync::Arc;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{links, text};
use jiff::{SignedDuration, Timestamp};

use super::backup_tags::{
    BackupTags, InvalidBackupTag, ResourceIdentity, SnapshotDescription, digest,
};
use super::listed::Snapshot;
use super::managed::ManagedSnapshot;
use super::scheduled_copy::CopyDescription;
use super::source_details::SourceDetails;
use crate::model::ec2::ids::{EtcdClusterId, Member, SnapshotId};
use crate::model::ec2::slot::{MAX_CLOCK_SKEW, Slot};
use crate::model::ec2::tags;
use crate::model::ec2::tags::Membership;

/// The volume IDs that EC2 reports for copied snapshots (EBS User Guide, "Copy an Amazon EBS
/// snapshot").
const COPY_VOLUME_IDS: [&str; 2] = ["vol-ffffffff", "vol-ffff"];
/// The maximum age of a scheduled event when EventBridge delivers it, as configured in the stack.
const MAX_EVENT_AGE: SignedDuration = SignedDuration::from_hours(6);
/// Lambda's maximum run time, which bounds how long after its start a run can take snapshots.
const MAX_RUN_DURATION: SignedDuration = SignedDuration::from_mins(15);
/// The margin between the last `CreateSnapshot` request and the end of the slot's time window. It
/// allows for clock skew and a call of up to 20 s.
const DEADLINE_MARGIN: SignedDuration = SignedDuration::from_secs(30);

/// A snapshot's origin, which determines whether this tool trusts it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Provenance {
    /// Taken by this tool, with its backup tags unchanged. Counts as a backup, and may be pruned.
    Managed(Box<ManagedSnapshot>),
    /// Looks like this tool's snapshot, but fails a check. Never counted as a backup or deleted.
    Untrusted(UntrustedSnapshot),
    /// A copy of one of this tool's snapshots. Restorable, but never counted as a backup of this
    /// region. Only [scheduled copies](super::scheduled_copy) are ever deleted.
    Copy,
    /// Taken by another tool, or owned by another account.
    Foreign,
}

/// A snapshot that looks like this tool's, but fails a trust check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UntrustedSnapshot {
    /// The snapshot ID.
    pub snapshot: SnapshotId,
    /// When the snapshot was taken, according to EC2.
    pub started: Timestamp,
    /// The etcd cluster, according to the snapshot's tags.
    pub etcd_cluster: Option<EtcdClusterId>,
    /// The member, according to the snapshot's tags.
    pub member: Option<Member>,
    /// The slot, according to the snapshot's tags.
    pub slot: Option<Slot>,
    /// What a restore from the snapshot needs to know.
    pub source: Arc<SourceDetails>,
    /// The check that the snapshot failed.
    pub issue: TrustIssue,
    /// The etcd cluster [digest](crate::model::snapshot::backup_tags::etcd_cluster_digest) from the
    /// description. If there is a digest, this may be one of this tool's snapshots that was
    /// tampered with, so that etcd cluster's snapshots are not pruned. If there is none, version
    /// 0.1 or another tool took the snapshot.
    pub etcd_cluster_digest: Option<String>,
    /// The keys of the snapshot's kops tags, if those tags are the only reason it is untrusted.
    /// With current kops policies, any snapshot that control-plane nodes forge must have kops
    /// tags, and they cannot remove those tags.
    pub disqualifying_tags: Option<Arc<BTreeSet<String>>>,
}

/// The reason why a snapshot is untrusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TrustIssue {
    /// The snapshot has a kops tag that lets control-plane nodes modify it.
    KopsTag,
    /// A backup tag is missing or invalid.
    InvalidTag(InvalidBackupTag),
    /// The description was not written by this tool.
    ForeignDescription,
    /// The snapshot was taken by version 0.1 and has not been migrated.
    Unmigrated,
    /// The snapshot was taken by version 0.1, and its cluster or recovery point tag has been
    /// removed.
    UnmigratedMissingTag,
    /// The tags do not match the digest in the description.
    DigestMismatch,
    /// The volume recorded in the tags differs from the one that EC2 reports.
    VolumeMismatch,
    /// The snapshot was taken outside its slot's time window.
    TimeMismatch,
}

impl From<InvalidBackupTag> for TrustIssue {
    fn from(error: InvalidBackupTag) -> Self {
        Self::InvalidTag(error)
    }
}

impl TrustIssue {
    /// Describes the issue, with a remedy if there is one.
    #[must_use]
    pub fn message(self) -> Text {
        match self {
            Self::KopsTag => text![
                "it has one of kops' own tags, which lets the cluster's control-plane nodes \
                 change and delete it"
            ],
            Self::InvalidTag(error) => text!["{error}"],
            Self::ForeignDescription => text!["its description is not one that this tool writes"],
            Self::Unmigrated => text![
                "it was taken by version 0.1. Migrate it: ",
                links::UPGRADE_FROM_0_1
            ],
            Self::UnmigratedMissingTag => text![
                format!(
                    "it was taken by version 0.1, but its `{}` or `{}` tag was removed. Copy the \
                     tag from its volume or from the recovery point's other snapshots, then \
                     migrate the snapshot: ",
                    tags::CLUSTER,
                    tags::RECOVERY_POINT
                ),
                links::UPGRADE_FROM_0_1
            ],
            Self::DigestMismatch => text!["its tags were changed after it was taken"],
            Self::VolumeMismatch => text![format!(
                "its `{}` tag does not match the volume that EC2 reports. If the volume was \
                 resized while the snapshot was taken, delete the snapshot",
                tags::VOLUME
            )],
            Self::TimeMismatch => text![format!(
                "its `{}` tag does not match the time when EC2 took it",
                tags::RECOVERY_POINT
            )],
        }
    }
}

impl UntrustedSnapshot {
    /// Explains why the snapshot is untrusted, and the consequences.
    #[must_use]
    pub fn message(&self) -> Text {
        let snapshot = &self.snapshot;
        text![
            "snapshot {snapshot} is untrusted, so it is ignored and is not deleted: ",
            self.issue.message()
        ]
    }

    /// Returns a warning about the untrusted snapshot.
    #[must_use]
    pub fn warning(&self) -> Warning {
        let kind = WarningType::SnapshotDoubtful;
        match &self.etcd_cluster {
            Some(etcd_cluster) => etcd_cluster.warning(kind, self.message()),
            None => Warning::new(kind, self.message()),
        }
    }
}

/// Classifies a snapshot as managed, untrusted, a copy or foreign.
#[must_use]
pub fn provenance(snapshot: &Snapshot) -> Provenance {
    let description = SnapshotDescription::parse_with_tags(&snapshot.description, &snapshot.tags);
    let is_legacy = SnapshotDescription::legacy_request_id(&snapshot.description).is_some();
    let looks_managed = description.is_some()
        || is_legacy
        || CopyDescription::parse(&snapshot.description).is_some()
        || snapshot.tags.contains_key(tags::RECOVERY_POINT);
    if !snapshot.is_owned_by_account || !looks_managed {
        return Provenance::Foreign;
    }
    if snapshot.is_copy() {
        return Provenance::Copy;
    }
    let kops_tags: BTreeSet<String> = snapshot
        .tags
        .keys()
        .filter(|key| tags::grants_node_access(key))
        .cloned()
        .collect();
    let mut disqualifying_tags = None;
    let issue = match parse_managed(snapshot, description.as_ref()) {
        Ok(managed) if kops_tags.is_empty() => return Provenance::Managed(Box::new(managed)),
        // A version 0.1 snapshot whose migration is not complete. The migration may have written
        // the backup tags without removing the kops tags yet, or EC2 may still list the old tags.
        _ if is_legacy && (description.is_none() || !kops_tags.is_empty()) => {
            let has_tag = |key: &&str| snapshot.tags.contains_key(*key);
            let is_identifiable =
                description.is_some() || [tags::CLUSTER, tags::RECOVERY_POINT].iter().all(has_tag);
            if is_identifiable {
                TrustIssue::Unmigrated
            } else {
                TrustIssue::UnmigratedMissingTag
            }
        }
        Ok(_) => {
            disqualifying_tags = Some(Arc::new(kops_tags));
            TrustIssue::KopsTag
        }
        Err(issue) if kops_tags.is_empty() => issue,
        Err(_) => TrustIssue::KopsTag,
    };
    Provenance::Untrusted(UntrustedSnapshot {
        snapshot: snapshot.id.clone(),
        source: Arc::new(SourceDetails::from_snapshot(snapshot)),
        started: snapshot.started,
        etcd_cluster: ResourceIdentity::from_tags(&snapshot.tags)
            .and_then(ResourceIdentity::etcd_cluster),
        member: ResourceIdentity::from_tags(&snapshot.tags)
            .and_then(|names| Membership::parse(names.member?).ok())
            .map(|membership| membership.member),
        slot: snapshot
            .tags
            .get(tags::RECOVERY_POINT)
            .and_then(|slot| Slot::parse(slot)),
        issue,
        etcd_cluster_digest: description.map(|description| description.etcd_cluster),
        disqualifying_tags,
    })
}

/// Returns whether a snapshot taken at `started` can belong to the slot.
#[must_use]
pub fn is_within_slot_window(slot: Slot, manual: bool, started: Timestamp) -> bool {
    let delay = started.duration_since(slot.time());
    (-MAX_CLOCK_SKEW..=max_slot_delay(manual)).contains(&delay)
}

/// Returns the deadline, by EC2's clock, for requesting a snapshot for this slot.
#[must_use]
pub fn snapshot_deadline(slot: Slot, manual: bool) -> Timestamp {
    slot.time()
        .checked_add(max_slot_delay(manual) - DEADLINE_MARGIN)
        .unwrap_or(Timestamp::MAX)
}

/// Returns how long after its slot a snapshot may be taken.
fn max_slot_delay(manual: bool) -> SignedDuration {
    if manual {
        MAX_RUN_DURATION
    } else {
        MAX_EVENT_AGE + MAX_RUN_DURATION
    }
}

impl Snapshot {
    /// Returns whether the snapshot is a copy, possibly from another region.
    pub(crate) fn is_copy(&self) -> bool {
        let has_no_volume = COPY_VOLUME_IDS.contains(&self.volume.as_str());
        self.copied_from.is_none() && (has_no_volume || self.copy_description().is_some())
    }

    /// Returns the parsed snapshot if this tool took it and it is trusted.
    #[must_use]
    pub fn to_managed(&self) -> Option<ManagedSnapshot> {
        match provenance(self) {
            Provenance::Managed(managed) => Some(*managed),
            Provenance::Untrusted(_) | Provenance::Copy | Provenance::Foreign => None,
        }
    }
}

/// Parses a snapshot's backup tags and validates them against the attributes that only EC2 sets.
/// Ignores kops tags.
fn parse_managed(
    snapshot: &Snapshot,
    description: Option<&SnapshotDescription>,
) -> Result<ManagedSnapshot, TrustIssue> {
    let backup_tags = BackupTags::parse(&snapshot.tags)?;
    let recorded = &backup_tags.volume;
    let matches_volume = recorded.id == snapshot.volume
        && recorded.size_gib == snapshot.size_gib
        // A region can force encryption on copies.
        && (recorded.encrypted == snapshot.encrypted || snapshot.copied_from.is_some());
    if !matches_volume {
        return Err(TrustIssue::VolumeMismatch);
    }
    if !is_within_slot_window(backup_tags.slot, backup_tags.manual, snapshot.started) {
        return Err(TrustIssue::TimeMismatch);
    }
    let description = description.ok_or(TrustIssue::ForeignDescription)?;
    let lacks_copy_tag = snapshot
        .copied_from
        .as_ref()
        .is_some_and(|region| !tags::has_value(&snapshot.tags, tags::COPIED_FROM, region.as_str()));
    if lacks_copy_tag || description.tags_digest != digest(&snapshot.tags) {
        return Err(TrustIssue::DigestMismatch);
    }
    Ok(ManagedSnapshot {
        id: snapshot.id.clone(),
        member_ref: Arc::new(backup_tags.member_ref),
        members: Arc::new(backup_tags.members),
        slot: backup_tags.slot,
        volume: Arc::new(backup_tags.volume),
        state: snapshot.state,
        archived: snapshot.archived,
        state_message: snapshot.state_message.clone(),
        started: snapshot.started,
        pinned: tags::is_pinned(&snapshot.tags),
        verified: snapshot.tags.get(tags::VERIFIED).cloned().map(Into::into),
        request: description.request.clone(),
        accepts_members: description.accepts_members,
        manual: backup_tags.manual,
        data_accepted: snapshot.tags.contains_key(tags::DATA_ACCEPTED),
        deletion_accepted: snapshot
            .tags
            .get(tags::DELETION_ACCEPTED)
            .and_then(|time| time.parse().ok())
            .map(Box::new),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::ec2::ids::VolumeId;
    use crate::model::fixtures::managed_snapshot;
    use crate::model::snapshot::SnapshotState::Completed;

    const SLOT: &str = "2026-11-23T02:00:00Z";

    fn valid_snapshot() -> Snapshot {
        managed_snapshot(SLOT, "a", Completed).to_ec2_snapshot()
    }

    /// Asserts that a snapshot is untrusted for the given reason, and checks whether its
    /// description still identifies its etcd cluster.
    #[track_caller]
    fn assert_untrusted(snapshot: &Snapshot, reason: &str, was_managed: bool) {
        let Provenance::Untrusted(untrusted) = provenance(snapshot) else {
            panic!("{snapshot:?}")
        };
        assert!(untrusted.issue.message().contains(reason), "{untrusted:?}");
        assert_eq!(untrusted.etcd_cluster_digest.is_some(), was_managed);
    }

    #[test]
    fn unmodified_snapshot_is_trusted_and_parsed() {
        assert_eq!(
            valid_snapshot().to_managed(),
            Some(managed_snapshot(SLOT, "a", Completed))
        );
        // Custom tags, pins and verdicts are written after the snapshot is created, so they must
        // not make it untrusted.
        for value in ["true", "", "2026", "False", "false"] {
            let pinned = valid_snapshot()
                .with_tag("team", "x")
                .with_tag(tags::KEEP, value);
            assert_eq!(
                pinned.to_managed().map(|managed| managed.pinned),
                Some(value != "false"),
                "{value:?}"
            );
        }
    }

    #[test]
    fn modified_snapshot_is_untrusted() {
        let other = managed_snapshot("2026-11-23T03:00:00Z", "b", Completed).to_ec2_snapshot();
        for (key, value) in &valid_snapshot().tags {
            assert_untrusted(&valid_snapshot().without_tag(key), "", true);
            if other.tags[key] != *value {
                assert_untrusted(&valid_snapshot().with_tag(key, &other.tags[key]), "", true);
            }
        }
        for kops in [
            "KubernetesCluster",
            "k8s.io/etcd/main",
            "kubernetes.io/cluster/x",
            "kubernetescluster",
            "K8S.io/x",
        ] {
            assert_untrusted(
                &valid_snapshot().with_tag(kops, "x"),
                "it has one of kops' own tags",
                true,
            );
        }
        let volume = VolumeId::parse("vol-b").expect("an id");
        // A snapshot can also become untrusted without tampering.
        let resized = "does not match the volume that EC2 reports. If the volume was resized \
                       while the snapshot was taken, delete the snapshot";
        for (changed, reason) in [
            (
                valid_snapshot().with_tag("etcd-backup/tags/2", ""),
                "its tags were changed after it was taken",
            ),
            (
                valid_snapshot().without_tag(tags::RECOVERY_POINT),
                "`etcd-backup/recovery-point` tag is missing or cannot be read",
            ),
            (
                Snapshot {
                    volume,
                    ..valid_snapshot()
                },
                resized,
            ),
            (
                Snapshot {
                    size_gib: 21,
                    ..valid_snapshot()
                },
                resized,
            ),
            (
                Snapshot {
                    encrypted: false,
                    ..valid_snapshot()
                },
                resized,
            ),
            (
                valid_snapshot().started_at("2026-11-22T02:00:00Z"),
                "does not match the time when EC2 took it",
            ),
        ] {
            assert_untrusted(&changed, reason, true);
        }
    }

    #[test]
    fn foreign_and_copied_snapshots_are_not_managed() {
        let foreign = Snapshot {
            description: "mine".to_owned(),
            ..valid_snapshot()
        };
        assert_untrusted(
            &foreign,
            "its description is not one that this tool writes",
            false,
        );
        assert_eq!(
            provenance(&foreign.without_tag(tags::RECOVERY_POINT)),
            Provenance::Foreign
        );
        assert_eq!(
            provenance(&Snapshot {
                is_owned_by_account: false,
                ..valid_snapshot()
            }),
            Provenance::Foreign
        );
        assert_eq!(provenance(&valid_snapshot().into_copy()), Provenance::Copy);
    }

    #[test]
    fn snapshot_must_start_within_slot_window() {
        let slot = Slot::parse(SLOT).expect("a slot");
        let at = |text: &str| text.parse::<Timestamp>().expect("a time");
        for (started, schedule, manual) in [
            ("2026-11-23T01:59:54Z", false, false),
            ("2026-11-23T01:59:55Z", true, true),
            ("2026-11-23T02:15:00Z", true, true),
            ("2026-11-23T02:15:01Z", true, false),
            ("2026-11-23T08:15:00Z", true, false),
            ("2026-11-23T08:15:01Z", false, false),
        ] {
            assert_eq!(
                [false, true].map(|is_manual| is_within_slot_window(slot, is_manual, at(started))),
                [schedule, manual],
                "{started}"
            );
        }
        for (manual, until) in [
            (false, "2026-11-23T08:14:30Z"),
            (true, "2026-11-23T02:14:30Z"),
        ] {
            assert_eq!(snapshot_deadline(slot, manual), at(until));
            assert!(
                is_within_slot_window(slot, manual, at(until) + SignedDuration::from_secs(20)),
                "the window should allow for EC2's delay after the deadline"
            );
        }
    }
}
