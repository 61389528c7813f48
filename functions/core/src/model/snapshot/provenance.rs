//! Decides whether a snapshot is ours, doubtful, a copy or foreign. Every decision about a snapshot
//! starts here.
//!
//! Anybody with the permission can write tags, so tags alone prove nothing. Only EC2 writes a
//! snapshot's owner, volume, size, start and encryption, and nobody can change its description. A
//! tag counts only if it does not contradict these.

use std::collections::BTreeSet;
use std::sync::Arc;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{links, text};
use jiff::{SignedDuration, Timestamp};

use super::listed::Snapshot;
use super::marks::{Description, Marks, NamesInTags, Unmarked, digest};
use super::ours::OurSnapshot;
use crate::model::ec2::ids::{EtcdClusterId, SnapshotId};
use crate::model::ec2::slot::{CLOCKS_DIFFER, Slot};
use crate::model::ec2::tags;

/// The volume id that EC2 gives to copies of snapshots.
const OF_A_COPY: &str = "vol-ffffffff";
/// How old a scheduled event can be when EventBridge delivers it, as the stack sets it.
const OLDEST_EVENT: SignedDuration = SignedDuration::from_hours(6);
/// A run can take snapshots up to this long after its start: Lambda's limit.
const LONGEST_RUN: SignedDuration = SignedDuration::from_mins(15);
/// A run asks for a snapshot at least this long before the latest moment that `fits` accepts. The
/// call takes up to 20 s, and the clocks differ.
const BEFORE_LATEST: SignedDuration = SignedDuration::from_secs(30);

/// Whether a snapshot is ours.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Provenance {
    /// This tool took it, and its marks are unchanged. It counts, and may be deleted.
    Ours(Box<OurSnapshot>),
    /// It has our marks, but something is wrong. It does not count, and is never deleted.
    Doubtful(Doubtful),
    /// Some tool copied one of ours. The copy can be restored, but does not count and is never
    /// deleted.
    Copy,
    /// Somebody else took it.
    Foreign,
}

/// A snapshot that has our marks, but is not ours.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Doubtful {
    /// The snapshot.
    pub snapshot: SnapshotId,
    /// When it was taken, according to EC2.
    pub started: Timestamp,
    /// The etcd cluster that its tags name.
    pub etcd_cluster: Option<EtcdClusterId>,
    /// The slot that its tags name.
    pub slot: Option<Slot>,
    /// What is wrong.
    pub doubt: Doubt,
    /// The [digest](crate::model::snapshot::marks::etcd_cluster_digest) of the etcd cluster in its
    /// description. If there is one, somebody may have changed a snapshot of ours, so nothing of
    /// that etcd cluster is pruned. If not, version 0.1 or somebody else made it.
    pub etcd_cluster_digest: Option<String>,
    /// If only its tags of kops' keep it from being ours: the keys of these tags. Masters can forge
    /// such a snapshot, but not without these tags, and they cannot remove them.
    pub only_kops_tags: Option<Arc<BTreeSet<String>>>,
}

/// What is wrong with a doubtful snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Doubt {
    /// It has a tag that gives a cluster's masters rights over it.
    KopsTag,
    /// A mark is missing or cannot be read.
    Unmarked(Unmarked),
    /// This tool did not write its description.
    OtherDescription,
    /// Version 0.1 took it, and nobody has taken it over yet.
    Former,
    /// The same, but somebody has removed a tag that says what it is of.
    FormerChanged,
    /// Its tags do not match the digest in its description.
    Changed,
    /// Its tags and EC2 disagree about its volume.
    OtherVolume,
    /// It was not taken when its slot was due.
    OtherTime,
}

impl From<Unmarked> for Doubt {
    fn from(unmarked: Unmarked) -> Self {
        Self::Unmarked(unmarked)
    }
}

impl Doubt {
    /// What is wrong, and what to do about it.
    #[must_use]
    pub fn message(self) -> Text {
        match self {
            Self::KopsTag => text![
                "it has one of kops' own tags, which lets the cluster's control-plane nodes \
                 change and delete it"
            ],
            Self::Unmarked(unmarked) => text!["{unmarked}"],
            Self::OtherDescription => text!["its description is not one that this tool writes"],
            Self::Former => text![
                "it was taken by version 0.1. Migrate it: ",
                links::UPGRADE_FROM_0_1
            ],
            Self::FormerChanged => text![
                format!(
                    "it was taken by version 0.1, but its `{}` or `{}` tag was removed. Copy the \
                     tag from its volume or from the recovery point's other snapshots, then \
                     migrate the snapshot: ",
                    tags::CLUSTER,
                    tags::RECOVERY_POINT
                ),
                links::UPGRADE_FROM_0_1
            ],
            Self::Changed => text!["its tags were changed after it was taken"],
            Self::OtherVolume => text![format!(
                "its `{}` tag does not match the volume that EC2 reports. If the volume was \
                 resized while the snapshot was taken, delete the snapshot",
                tags::VOLUME
            )],
            Self::OtherTime => text![format!(
                "its `{}` tag does not match the time when EC2 took it",
                tags::RECOVERY_POINT
            )],
        }
    }
}

impl Doubtful {
    /// What is wrong with it, and what follows from that.
    #[must_use]
    pub fn message(&self) -> Text {
        let snapshot = &self.snapshot;
        text![
            "snapshot {snapshot} is untrusted, so it is ignored and is not deleted: ",
            self.doubt.message()
        ]
    }

    /// The warning about it.
    #[must_use]
    pub fn warning(&self) -> Warning {
        let kind = WarningType::SnapshotDoubtful;
        match &self.etcd_cluster {
            Some(etcd_cluster) => etcd_cluster.warning(kind, self.message()),
            None => Warning::new(kind, self.message()),
        }
    }
}

/// Decides whether a snapshot is ours.
#[must_use]
pub fn provenance(snapshot: &Snapshot) -> Provenance {
    let description = Description::of(&snapshot.description, &snapshot.tags);
    let is_former = Description::former_request(&snapshot.description).is_some();
    let is_marked =
        description.is_some() || is_former || snapshot.tags.contains_key(tags::RECOVERY_POINT);
    if !snapshot.is_of_account || !is_marked {
        return Provenance::Foreign;
    }
    if snapshot.is_copy() {
        return Provenance::Copy;
    }
    let kops_tags: BTreeSet<String> = snapshot
        .tags
        .keys()
        .filter(|key| tags::gives_rights(key))
        .cloned()
        .collect();
    let mut only_kops_tags = None;
    let doubt = match read_ours(snapshot, description.as_ref()) {
        Ok(ours) if kops_tags.is_empty() => return Provenance::Ours(Box::new(ours)),
        // Version 0.1 took it, and its migration has not begun or not ended. The migration may have
        // written the marks, but not yet removed kops' tags. Or EC2 still shows the old marks.
        _ if is_former && (description.is_none() || !kops_tags.is_empty()) => {
            let has = |key: &&str| snapshot.tags.contains_key(*key);
            let is_named =
                description.is_some() || [tags::CLUSTER, tags::RECOVERY_POINT].iter().all(has);
            if is_named {
                Doubt::Former
            } else {
                Doubt::FormerChanged
            }
        }
        Ok(_) => {
            only_kops_tags = Some(Arc::new(kops_tags));
            Doubt::KopsTag
        }
        Err(doubt) if kops_tags.is_empty() => doubt,
        Err(_) => Doubt::KopsTag,
    };
    Provenance::Doubtful(Doubtful {
        snapshot: snapshot.id.clone(),
        started: snapshot.started,
        etcd_cluster: NamesInTags::by(&snapshot.tags).and_then(NamesInTags::etcd_cluster),
        slot: snapshot
            .tags
            .get(tags::RECOVERY_POINT)
            .and_then(|slot| Slot::parse(slot)),
        doubt,
        etcd_cluster_digest: description.map(|description| description.etcd_cluster),
        only_kops_tags,
    })
}

/// Whether a snapshot of this moment can belong to this slot.
#[must_use]
pub fn fits(slot: Slot, by_hand: bool, started: Timestamp) -> bool {
    let late = started.duration_since(slot.time());
    (-CLOCKS_DIFFER..=latest(by_hand)).contains(&late)
}

/// The latest moment, by EC2's clock, to ask for a snapshot of this slot.
#[must_use]
pub fn asked_until(slot: Slot, by_hand: bool) -> Timestamp {
    slot.time()
        .checked_add(latest(by_hand) - BEFORE_LATEST)
        .unwrap_or(Timestamp::MAX)
}

/// How long after its slot a snapshot may be taken.
fn latest(by_hand: bool) -> SignedDuration {
    if by_hand {
        LONGEST_RUN
    } else {
        OLDEST_EVENT + LONGEST_RUN
    }
}

impl Snapshot {
    /// Whether it was copied, perhaps from another region.
    pub(crate) fn is_copy(&self) -> bool {
        self.volume.as_str() == OF_A_COPY
    }

    /// The snapshot, if it is ours.
    #[must_use]
    pub fn ours(&self) -> Option<OurSnapshot> {
        match provenance(self) {
            Provenance::Ours(ours) => Some(*ours),
            Provenance::Doubtful(_) | Provenance::Copy | Provenance::Foreign => None,
        }
    }
}

/// Reads the marks of a snapshot, and compares them with what EC2 alone writes. It ignores kops'
/// tags.
fn read_ours(snapshot: &Snapshot, description: Option<&Description>) -> Result<OurSnapshot, Doubt> {
    let marks = Marks::read(&snapshot.tags)?;
    let recorded = &marks.volume;
    let is_of_volume = recorded.id == snapshot.volume
        && recorded.size_gib == snapshot.size_gib
        && recorded.encrypted == snapshot.encrypted;
    if !is_of_volume {
        return Err(Doubt::OtherVolume);
    }
    if !fits(marks.slot, marks.by_hand, snapshot.started) {
        return Err(Doubt::OtherTime);
    }
    let description = description.ok_or(Doubt::OtherDescription)?;
    if description.marks != digest(&snapshot.tags) {
        return Err(Doubt::Changed);
    }
    Ok(OurSnapshot {
        id: snapshot.id.clone(),
        member_ref: Arc::new(marks.member_ref),
        members: Arc::new(marks.members),
        slot: marks.slot,
        volume: Arc::new(marks.volume),
        state: snapshot.state,
        state_message: snapshot.state_message.clone(),
        started: snapshot.started,
        pinned: snapshot
            .tags
            .get(tags::KEEP)
            .is_some_and(|value| value != "false"),
        verified: snapshot.tags.get(tags::VERIFIED).cloned(),
        request: description.request.clone(),
        accepts_members: description.accepts_members,
        by_hand: marks.by_hand,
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
    use crate::model::fixtures::our_snapshot;
    use crate::model::snapshot::SnapshotState::Completed;

    const SLOT: &str = "2026-11-23T02:00:00Z";

    fn ours() -> Snapshot {
        our_snapshot(SLOT, "a", Completed).observed()
    }

    /// Checks that a snapshot is doubtful for this reason, and whether its description still says
    /// whose it was.
    #[track_caller]
    fn assert_doubtful(snapshot: &Snapshot, why: &str, was_ours: bool) {
        let Provenance::Doubtful(doubtful) = provenance(snapshot) else {
            panic!("{snapshot:?}")
        };
        assert!(doubtful.doubt.message().contains(why), "{doubtful:?}");
        assert_eq!(doubtful.etcd_cluster_digest.is_some(), was_ours);
    }

    #[test]
    fn what_this_tool_wrote_is_ours_and_says_what_it_is_of() {
        assert_eq!(ours().ours(), Some(our_snapshot(SLOT, "a", Completed)));
        // Custom tags, pins and verdicts are written later.
        for value in ["true", "", "2026", "False", "false"] {
            let pinned = ours().tagged("team", "x").tagged(tags::KEEP, value);
            assert_eq!(
                pinned.ours().map(|ours| ours.pinned),
                Some(value != "false"),
                "{value:?}"
            );
        }
    }

    #[test]
    fn whatever_is_changed_makes_it_doubtful() {
        let other = our_snapshot("2026-11-23T03:00:00Z", "b", Completed).observed();
        for (key, value) in &ours().tags {
            assert_doubtful(&ours().without_tag(key), "", true);
            if other.tags[key] != *value {
                assert_doubtful(&ours().tagged(key, &other.tags[key]), "", true);
            }
        }
        for kops in [
            "KubernetesCluster",
            "k8s.io/etcd/main",
            "kubernetes.io/cluster/x",
            "kubernetescluster",
            "K8S.io/x",
        ] {
            assert_doubtful(
                &ours().tagged(kops, "x"),
                "it has one of kops' own tags",
                true,
            );
        }
        let volume = VolumeId::parse("vol-b").expect("an id");
        // An honest snapshot may be doubtful too.
        let resized = "does not match the volume that EC2 reports. If the volume was resized \
                       while the snapshot was taken, delete the snapshot";
        for (changed, why) in [
            (
                ours().tagged("etcd-backup/tags/2", ""),
                "its tags were changed after it was taken",
            ),
            (
                ours().without_tag(tags::RECOVERY_POINT),
                "`etcd-backup/recovery-point` tag is missing or cannot be read",
            ),
            (Snapshot { volume, ..ours() }, resized),
            (
                Snapshot {
                    size_gib: 21,
                    ..ours()
                },
                resized,
            ),
            (
                Snapshot {
                    encrypted: false,
                    ..ours()
                },
                resized,
            ),
            (
                ours().started_at("2026-11-22T02:00:00Z"),
                "does not match the time when EC2 took it",
            ),
        ] {
            assert_doubtful(&changed, why, true);
        }
    }

    #[test]
    fn what_others_made_is_not_ours() {
        let by_others = Snapshot {
            description: "mine".to_owned(),
            ..ours()
        };
        assert_doubtful(
            &by_others,
            "its description is not one that this tool writes",
            false,
        );
        assert_eq!(
            provenance(&by_others.without_tag(tags::RECOVERY_POINT)),
            Provenance::Foreign
        );
        assert_eq!(
            provenance(&Snapshot {
                is_of_account: false,
                ..ours()
            }),
            Provenance::Foreign
        );
        assert_eq!(provenance(&ours().copied()), Provenance::Copy);
    }

    #[test]
    fn a_snapshot_is_taken_when_its_slot_is_due() {
        let slot = Slot::parse(SLOT).expect("a slot");
        let at = |text: &str| text.parse::<Timestamp>().expect("a time");
        for (started, schedule, by_hand) in [
            ("2026-11-23T01:59:54Z", false, false),
            ("2026-11-23T01:59:55Z", true, true),
            ("2026-11-23T02:15:00Z", true, true),
            ("2026-11-23T02:15:01Z", true, false),
            ("2026-11-23T08:15:00Z", true, false),
            ("2026-11-23T08:15:01Z", false, false),
        ] {
            assert_eq!(
                [false, true].map(|is_by_hand| fits(slot, is_by_hand, at(started))),
                [schedule, by_hand],
                "{started}"
            );
        }
        for (by_hand, until) in [
            (false, "2026-11-23T08:14:30Z"),
            (true, "2026-11-23T02:14:30Z"),
        ] {
            assert_eq!(asked_until(slot, by_hand), at(until));
            assert!(
                fits(slot, by_hand, at(until) + SignedDuration::from_secs(20)),
                "EC2 has as long to take it"
            );
        }
    }
}
