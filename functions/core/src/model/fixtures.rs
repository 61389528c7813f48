//! Test builders for volumes, snapshots and recovery points.

use std::fmt::Debug;
use std::str::FromStr;
use std::sync::Arc;

use jiff::SignedDuration;

use crate::model::ec2::ids::Region;
use crate::model::ec2::ids::{
    Cluster, EtcdCluster, EtcdClusterId, Member, MemberRef, SnapshotId, VolumeId, Zone,
};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::slot::{Slot, SlotInterval};
use crate::model::ec2::tags::{self, Membership, Tags};
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::groups::ScalingGroup;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::retention::RetentionPolicy;
use crate::model::raft::verdict::{Verdict, VerdictTag};
use crate::model::raft::{LogEnd, RaftPosition, Voters};
use crate::model::recovery::record::GroupSize;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::backup_tags::{
    BackupTags, SnapshotDescription, digest, encode_volume_tags, etcd_cluster_digest,
};
use crate::model::snapshot::scheduled_copy::{Acceptances, CopyDescription};
use crate::model::snapshot::{ManagedSnapshot, Snapshot, SnapshotState};

pub(crate) const MEMBERS: [&str; 3] = ["a", "b", "c"];

pub(crate) fn main_etcd_cluster() -> EtcdClusterId {
    etcd_cluster("k8s.example.com", "main")
}

pub(crate) fn etcd_cluster(cluster: &str, name: &str) -> EtcdClusterId {
    EtcdClusterId {
        cluster: Cluster::parse(cluster).expect("a cluster"),
        name: EtcdCluster::parse(name).expect("an etcd cluster"),
    }
}

/// Builds a managed snapshot for one of three members, started at the slot's time.
pub(crate) fn managed_snapshot(slot: &str, member: &str, state: SnapshotState) -> ManagedSnapshot {
    let slot = Slot::parse(slot).expect("a slot");
    ManagedSnapshot {
        id: SnapshotId::parse(&format!("snap-{member}-{slot}")).expect("an id"),
        member_ref: Arc::new(MemberRef {
            etcd_cluster: main_etcd_cluster(),
            member: Member::parse(member).expect("a member"),
        }),
        members: Arc::new(
            MEMBERS
                .iter()
                .map(|member| Member::parse(member).expect("a member"))
                .collect(),
        ),
        slot,
        volume: Arc::new(RecordedVolume {
            created_blank: false,
            is_clone: false,
            source: None,
            ..Volume::for_member(member).to_recorded()
        }),
        state,
        state_message: None,
        started: slot.time(),
        archived: false,
        pinned: false,
        verified: None,
        request: "another".to_owned(),
        accepts_members: false,
        manual: false,
        data_accepted: false,
        deletion_accepted: None,
    }
}

/// Returns the `ok` verdict tag for one of three members, in term 2 and with its entire log
/// applied.
pub(crate) fn ok_verdict_tag(member: &str, last: u64, commit: u64) -> String {
    let id = |member: &str| {
        MEMBERS
            .iter()
            .position(|name| *name == member)
            .map_or(0xa4, |n| 0xa1 + n as u64)
    };
    let position = RaftPosition {
        last: LogEnd {
            term: 2,
            index: last,
        },
        term: 2,
        commit,
        commit_term: 2,
        revision: i64::try_from(last).ok(),
        index: Some(last),
        cluster: Some(0xc1),
        member: Some(id(member)),
        voters: Some(Voters::from_ids(MEMBERS.map(id))),
        can_start: true,
    };
    let at = "2026-11-23T02:01:07Z".parse().expect("a time");
    VerdictTag {
        position: Some(position),
        ..VerdictTag::new(Verdict::Ok, at)
    }
    .to_string()
}

/// Builds a recovery point whose members a, b, ... have snapshots in the given states.
pub(crate) fn point(slot: &str, states: &[SnapshotState]) -> RecoveryPoint {
    let snapshots = MEMBERS
        .iter()
        .zip(states)
        .map(|(member, state)| managed_snapshot(slot, member, *state));
    RecoveryPoint::new(Slot::parse(slot).expect("a slot"), snapshots.collect())
}

impl RecoveryPoint {
    /// Delays the last member's snapshot by the given number of milliseconds.
    pub(crate) fn with_skew_ms(mut self, delay_ms: i64) -> Self {
        let snapshot = self.snapshots.last_mut().expect("a snapshot");
        snapshot.started += SignedDuration::from_millis(delay_ms);
        self
    }

    /// Pins one of the point's snapshots.
    pub(crate) fn pinned(mut self) -> Self {
        self.snapshots.last_mut().expect("a snapshot").pinned = true;
        self
    }

    /// Sets the verdict tag on `member`'s snapshots.
    pub(crate) fn with_verdict(mut self, member: &str, verified: &str) -> Self {
        for snapshot in self
            .snapshots
            .iter_mut()
            .filter(|snapshot| snapshot.member_ref.member.as_str() == member)
        {
            snapshot.verified = Some(verified.to_owned().into());
        }
        self
    }

    /// Marks member b's snapshots as corrupt.
    pub(crate) fn corrupt(self) -> Self {
        self.with_verdict(
            "b",
            "corrupt at=2026-11-23T02:01:07Z reason=both bbolt metas are broken",
        )
    }

    /// Marks all members as `ok`, at the same Raft position.
    pub(crate) fn verified(self) -> Self {
        MEMBERS
            .into_iter()
            .fold(self, |point, member| point.with_position(member, 100, 100))
    }

    /// Marks `member` as `ok`, with its log ending at `last` and committed up to `commit`.
    pub(crate) fn with_position(self, member: &str, last: u64, commit: u64) -> Self {
        self.with_verdict(member, &ok_verdict_tag(member, last, commit))
    }

    /// Marks `member` as `ok`, but with a different etcd cluster ID from the others.
    pub(crate) fn with_other_cluster_id(self, member: &str) -> Self {
        self.with_verdict(
            member,
            &ok_verdict_tag(member, 100, 100).replace("cluster=c1", "cluster=c2"),
        )
    }

    /// Marks all members as `ok`, with the given etcd cluster ID and revision.
    pub(crate) fn with_etcd_state(self, cluster: &str, revision: u64) -> Self {
        let verdict_tag = |member| {
            ok_verdict_tag(member, revision, revision)
                .replace("cluster=c1", &format!("cluster={cluster}"))
        };
        MEMBERS.into_iter().fold(self, |point, member| {
            point.with_verdict(member, &verdict_tag(member))
        })
    }

    /// Sets the source volume of `member`'s snapshots.
    pub(crate) fn with_volume(mut self, member: &str, volume: &str) -> Self {
        for snapshot in self
            .snapshots
            .iter_mut()
            .filter(|snapshot| snapshot.member_ref.member.as_str() == member)
        {
            Arc::make_mut(&mut snapshot.volume).id = VolumeId::parse(volume).expect("an id");
        }
        self
    }
}

impl BackupSettings {
    /// Creates settings that prune by `policy` with no deletion limit, and allow five seconds of
    /// skew.
    pub(crate) fn from_policy(policy: RetentionPolicy) -> Self {
        Self {
            policy,
            prune: true,
            interval: SlotInterval::new(SignedDuration::from_hours(1)).expect("a period"),
            max_prune: usize::MAX,
            max_skew: SignedDuration::from_secs(5),
            required_tags: Tags::new(),
            copy_custom_tags: true,
            has_invalid_setting: false,
            is_standby: false,
            verification_lag: Some(SignedDuration::ZERO),
        }
    }

    /// Like [`Self::from_policy`], but parses the policy from `RETENTION` syntax.
    pub(crate) fn from_retention(policy: &str) -> Self {
        Self::from_policy(RetentionPolicy::parse(policy).expect("a policy"))
    }

    /// Limits the number of snapshots deleted per etcd cluster.
    pub(crate) fn with_max_prune(mut self, max_prune: usize) -> Self {
        self.max_prune = max_prune;
        self
    }
}

impl ManagedSnapshot {
    /// Moves the snapshot to another etcd cluster, with distinct snapshot and volume IDs.
    pub(crate) fn with_etcd_cluster(mut self, etcd_cluster: &EtcdClusterId) -> Self {
        let EtcdClusterId { cluster, name } = etcd_cluster;
        self.id = SnapshotId::parse(&format!("{}-{name}-{cluster}", self.id)).expect("an id");
        let volume = Arc::make_mut(&mut self.volume);
        volume.id = VolumeId::parse(&format!("{}-{name}-{cluster}", volume.id)).expect("an id");
        Arc::make_mut(&mut self.member_ref).etcd_cluster = etcd_cluster.clone();
        self
    }

    /// Returns the snapshot as EC2 would list it.
    pub(crate) fn to_ec2_snapshot(&self) -> Snapshot {
        let membership = Membership {
            member: self.member_ref.member.clone(),
            members: (*self.members).clone(),
        };
        let etcd_cluster = &self.member_ref.etcd_cluster;
        let EtcdClusterId { cluster, name } = etcd_cluster;
        let volume = Tags::from([
            (
                tags::NAME.to_owned(),
                etcd_cluster.volume_name(self.member_ref.member.as_str()),
            ),
            (tags::CLUSTER.to_owned(), cluster.to_string()),
            (etcd_cluster.etcd_key(), membership.to_string()),
            (tags::ROLE_MASTER.to_owned(), tags::ROLE_VALUE.to_owned()),
            (
                tags::ROLE_CONTROL_PLANE.to_owned(),
                tags::ROLE_VALUE.to_owned(),
            ),
            (etcd_cluster.owned_key(), tags::OWNED.to_owned()),
        ]);
        let trigger = if self.manual { "manual" } else { "schedule" };
        let mut tags = Tags::from([
            (tags::SNAPSHOT_CLUSTER.to_owned(), cluster.to_string()),
            (tags::SNAPSHOT_ETCD_CLUSTER.to_owned(), name.to_string()),
            (tags::SNAPSHOT_MEMBER.to_owned(), membership.to_string()),
            (tags::RECOVERY_POINT.to_owned(), self.slot.to_string()),
            (tags::VOLUME.to_owned(), self.volume.to_string()),
            (tags::TRIGGER.to_owned(), trigger.to_owned()),
        ]);
        tags.extend(encode_volume_tags(&volume));
        let description = SnapshotDescription {
            request: self.request.clone(),
            etcd_cluster: etcd_cluster_digest(etcd_cluster),
            tags_digest: digest(&tags),
            accepts_members: self.accepts_members,
        };
        if self.pinned {
            tags.insert(tags::KEEP.to_owned(), "true".to_owned());
        }
        if let Some(verified) = &self.verified {
            tags.insert(tags::VERIFIED.to_owned(), verified.to_string());
        }
        Snapshot {
            id: self.id.clone(),
            volume: self.volume.id.clone(),
            state: self.state,
            state_message: self.state_message.clone(),
            started: self.started,
            description: description.to_string(),
            is_owned_by_account: true,
            owner: "123456789012".to_owned(),
            size_gib: self.volume.size_gib,
            encrypted: self.volume.encrypted,
            kms_key: self.volume.kms_key.clone(),
            archived: self.archived,
            tags,
            copied_from: None,
        }
    }
}

impl RecoveryPoint {
    /// Returns the point's snapshots as EC2 would list them.
    pub(crate) fn to_ec2_snapshots(&self) -> Vec<Snapshot> {
        self.snapshots
            .iter()
            .map(ManagedSnapshot::to_ec2_snapshot)
            .collect()
    }
}

impl Snapshot {
    pub(crate) fn with_tag(mut self, key: &str, value: &str) -> Self {
        self.tags.insert(key.to_owned(), value.to_owned());
        self
    }

    pub(crate) fn without_tag(mut self, key: &str) -> Self {
        self.tags.remove(key).expect("the tag");
        self
    }

    pub(crate) fn started_at(self, time: &str) -> Self {
        Self {
            started: time.parse().expect("a time"),
            ..self
        }
    }

    /// Turns the snapshot into a copy, with a new ID and the placeholder volume ID that EC2 gives
    /// copies.
    pub(crate) fn into_copy(self) -> Self {
        let id = format!("{}-copy", self.id);
        self.into_copy_with_id(&id)
    }

    pub(crate) fn into_copy_with_id(mut self, id: &str) -> Self {
        self.id = SnapshotId::parse(id).expect("an id");
        self.volume = VolumeId::parse("vol-ffffffff").expect("an id");
        self
    }

    /// Returns the scheduled copy from `us-east-1`, as EC2 lists it. Its ID ends with `-copy`.
    pub(crate) fn into_scheduled_copy(self) -> Self {
        let digests = SnapshotDescription::parse_with_tags(&self.description, &self.tags)
            .expect("a managed snapshot");
        let description = CopyDescription {
            account: self.owner.clone(),
            region: Region::parse("us-east-1").expect("a region"),
            // A local snapshot of the same hour may have the ID without a suffix.
            original: SnapshotId::parse(&format!("{}-original", self.id)).expect("an id"),
            taken: self.started,
            etcd_cluster: digests.etcd_cluster,
            tags_digest: digests.tags_digest,
            interval: SlotInterval::new(SignedDuration::from_hours(1)).expect("an interval"),
            acceptances: Acceptances::default(),
        };
        let id = format!("{}-copy", self.id);
        let copy = self.into_copy_with_id(&id);
        Self {
            description: description.to_string(),
            started: description.taken + SignedDuration::from_mins(15),
            ..copy.with_tag(tags::COPIED_FROM, description.region.as_str())
        }
    }

    /// Sets the request ID of the invocation that created the snapshot.
    pub(crate) fn with_request_id(mut self, request: &str) -> Self {
        let mut description = SnapshotDescription::parse_with_tags(&self.description, &self.tags)
            .expect("a managed snapshot");
        description.request = request.to_owned();
        self.description = description.to_string();
        self
    }

    /// Replaces the saved volume tags, as if the source volume had had `tags`.
    pub(crate) fn with_volume_tags(mut self, tags: &Tags) -> Self {
        self.tags
            .retain(|key, _| !key.starts_with(tags::ORIGINAL_TAGS_PREFIX));
        self.tags.extend(encode_volume_tags(tags));
        self.with_backup_tags(&[])
    }

    /// Sets backup tags and updates the description's digests to match, as if this tool had written
    /// them.
    pub(crate) fn with_backup_tags(mut self, overrides: &[(&str, &str)]) -> Self {
        self.tags.extend(
            overrides
                .iter()
                .map(|(key, value)| ((*key).to_owned(), (*value).to_owned())),
        );
        let mut description = SnapshotDescription::parse_with_tags(&self.description, &self.tags)
            .expect("a managed snapshot");
        let backup_tags = BackupTags::parse(&self.tags).expect("valid backup tags");
        description.etcd_cluster = etcd_cluster_digest(&backup_tags.member_ref.etcd_cluster);
        description.tags_digest = digest(&self.tags);
        self.description = description.to_string();
        self
    }
}

impl Volume {
    /// Builds an in-use volume for one of three members.
    pub(crate) fn for_member(member: &str) -> Self {
        let tags = [
            (tags::CLUSTER, "k8s.example.com"),
            (
                "k8s.io/etcd/main",
                &format!("{member}/{}", MEMBERS.join(",")),
            ),
        ];
        Self {
            id: VolumeId::parse(&format!("vol-{member}")).expect("an id"),
            state: VolumeState::InUse,
            zone: Zone::parse(&format!("eu-central-1{member}")).expect("a zone"),
            size_gib: 20,
            volume_type: "gp3".to_owned(),
            iops: Some(3000),
            throughput: Some(125),
            encrypted: true,
            kms_key: None,
            created: "2026-01-01T00:00:00Z".parse().expect("a time"),
            snapshot: None,
            attached_to: Vec::new(),
            attached_since: None,
            cloned_from: None,
            tags: tags
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .into(),
        }
    }

    /// Moves the volume to the same member of another etcd cluster, with a distinct volume ID.
    pub(crate) fn with_etcd_cluster(mut self, etcd_cluster: &EtcdClusterId) -> Self {
        let EtcdClusterId { cluster, name } = etcd_cluster;
        let members = self.tags.remove("k8s.io/etcd/main").expect("the tag");
        let id = format!("{}-{name}-{cluster}", self.id);
        self.with_id(&id)
            .with_tag(tags::CLUSTER, cluster.as_str())
            .with_tag(&etcd_cluster.etcd_key(), &members)
    }

    pub(crate) fn with_id(mut self, id: &str) -> Self {
        self.id = VolumeId::parse(id).expect("an id");
        self
    }

    pub(crate) fn with_state(mut self, state: VolumeState) -> Self {
        self.state = state;
        self
    }

    pub(crate) fn with_tag(mut self, key: &str, value: &str) -> Self {
        self.tags.insert(key.to_owned(), value.to_owned());
        self
    }

    pub(crate) fn without_tag(mut self, key: &str) -> Self {
        self.tags.remove(key).expect("the tag");
        self
    }
}

impl ScalingGroup {
    /// Builds the control-plane group for a member's zone, scaled to 0.
    pub(crate) fn stopped(member: &str) -> Self {
        let tags = [(tags::CLUSTER, "k8s.example.com"), (tags::ROLE_MASTER, "1")];
        Self {
            name: format!("master-{member}.masters.k8s.example.com"),
            tags: tags
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .into(),
            zones: [Volume::for_member(member).zone].into(),
            size: GroupSize::default(),
            max: 1,
            suspended: [].into(),
            has_warm_pool: false,
            members: Vec::new(),
            failed_launch: None,
            activities_error: None,
        }
    }
}

/// Returns the number in an environment variable that selects a model test's cases.
#[expect(
    clippy::disallowed_methods,
    reason = "the environment only selects the cases"
)]
pub(crate) fn env_number<T: FromStr<Err: Debug>>(variable: &str) -> Option<T> {
    Some(std::env::var(variable).ok()?.parse().expect(variable))
}
