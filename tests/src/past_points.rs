//! Seeds recovery points as if earlier `backup` runs had created them.
//!
//! Await a point to create it and get its snapshot IDs by member: `cluster.past_point("main",
//! "2026-11-22T02:00:00Z").await`. By default the point is complete, and has no skew and no
//! verdicts.

use std::collections::BTreeMap;
use std::future::{Future, IntoFuture};
use std::pin::Pin;

use jiff::{SignedDuration, Timestamp};

use crate::RawSnapshot;
use crate::kops::{KopsCluster, KopsVolume};
use crate::resources::SimulatedVolume;
use crate::tags::{self, TagMap};

/// Builder for a past recovery point, which is created when awaited.
#[must_use = "the recovery point is created only when awaited"]
pub struct PastPointBuilder<'a> {
    cluster: &'a KopsCluster<'a>,
    etcd: String,
    slot: Timestamp,
    omitted_members: Vec<String>,
    states: BTreeMap<String, String>,
    start_delays: BTreeMap<String, SignedDuration>,
    /// Overrides of the last log index and commit index, by member.
    positions: BTreeMap<String, (u64, u64)>,
    /// The difference between etcd's revision and the last log index.
    revision_offset: u64,
    is_verified: bool,
    tags: TagMap,
}

impl<'a> KopsCluster<'a> {
    /// Builds a recovery point of an etcd cluster's current volumes for `slot` (RFC 3339).
    pub fn past_point(&'a self, etcd: &str, slot: &str) -> PastPointBuilder<'a> {
        PastPointBuilder {
            cluster: self,
            etcd: etcd.to_owned(),
            slot: slot.parse().expect("the slot should be an RFC 3339 time"),
            omitted_members: Vec::new(),
            states: BTreeMap::new(),
            start_delays: BTreeMap::new(),
            positions: BTreeMap::new(),
            revision_offset: 0,
            is_verified: false,
            tags: TagMap::new(),
        }
    }

    /// Builds a recovery point whose members are all verified `ok` at the same Raft position.
    pub fn verified_point(&'a self, etcd: &str, slot: &str) -> PastPointBuilder<'a> {
        PastPointBuilder {
            is_verified: true,
            ..self.past_point(etcd, slot)
        }
    }

    /// Seeds `count` complete hourly recovery points of an etcd cluster, the latest in the slot
    /// `newest`.
    pub async fn seed_hourly_points(&self, etcd: &str, newest: &str, count: u32) {
        let newest: Timestamp = newest.parse().expect("the slot should be an RFC 3339 time");
        for hours in 0..count {
            let slot = newest - SignedDuration::from_hours(hours.into());
            self.past_point(etcd, &slot.to_string()).await;
        }
    }
}

impl PastPointBuilder<'_> {
    /// Omits a member's snapshot.
    pub fn without_member(mut self, member: &str) -> Self {
        self.omitted_members.push(member.to_owned());
        self
    }

    /// Sets the state of this member's snapshot.
    pub fn with_state(mut self, member: &str, state: &str) -> Self {
        self.states.insert(member.to_owned(), state.to_owned());
        self
    }

    /// Starts this member's snapshot later than the others.
    pub fn with_delay(mut self, member: &str, delay: SignedDuration) -> Self {
        self.start_delays.insert(member.to_owned(), delay);
        self
    }

    /// Sets a member's last log index and commit index, and marks the point as verified.
    pub fn with_position(mut self, member: &str, last: u64, commit: u64) -> Self {
        self.positions.insert(member.to_owned(), (last, commit));
        self.is_verified = true;
        self
    }

    /// Raises etcd's revision by `revisions`. The revision must never fall between points, because
    /// that looks like data loss.
    pub fn with_revision_offset(mut self, revisions: u64) -> Self {
        self.revision_offset = revisions;
        self
    }

    /// Sets positions that require a two-stage start. Members c and a must be healthy before b
    /// starts, or c could get stuck.
    pub fn with_staged_start(self) -> Self {
        self.with_position("a", 584, 584)
            .with_position("b", 528, 524)
            .with_position("c", 648, 645)
    }

    /// Adds a tag to every snapshot.
    pub fn tagged(mut self, key: &str, value: &str) -> Self {
        self.tags.insert(key.to_owned(), value.to_owned());
        self
    }

    /// Pins the point.
    pub fn pinned(self) -> Self {
        self.tagged("etcd-backup/keep", "true")
    }

    fn snapshot(&self, member: &KopsVolume, volume: &SimulatedVolume) -> RawSnapshot {
        let slot = self.slot.to_string();
        let start = self.slot + SignedDuration::from_secs(2);
        let start = start
            + self
                .start_delays
                .get(&member.member)
                .copied()
                .unwrap_or_default();
        let state = self
            .states
            .get(&member.member)
            .map_or("completed", String::as_str);
        RawSnapshot::new(&member.id, &start.to_string())
            .state(state)
            .tags(&tags::snapshot(
                &member.tags,
                &slot,
                &volume_tag_value(volume),
            ))
            .with_request_id("of-the-past")
            .tags(&self.verdict(&member.member, state))
            .tags(&self.tags)
    }
}

impl PastPointBuilder<'_> {
    /// Returns the tag that `verify` writes for an intact member in term 2, if the snapshot is
    /// verified.
    fn verdict(&self, member: &str, state: &str) -> TagMap {
        if !self.is_verified || state != "completed" {
            return TagMap::new();
        }
        let (last, commit) = self.positions.get(member).copied().unwrap_or((100, 100));
        let id = member
            .bytes()
            .fold(0xa0_u64, |id, byte| id << 4 ^ u64::from(byte));
        let value = format!(
            "ok at=2026-11-23T02:10:00Z revision={} index={last} term=2 last=2.{last} \
             commit={commit} cluster=c1 member={id:x}",
            last + self.revision_offset
        );
        tags::from_pairs([("etcd-backup/verified", value.as_str())])
    }
}

impl<'a> IntoFuture for PastPointBuilder<'a> {
    type Output = BTreeMap<String, String>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let account = self.cluster.account;
            let volumes = account.volumes().await;
            let (members, snapshots): (Vec<_>, Vec<_>) = self
                .cluster
                .volumes()
                .filter(|member| {
                    member.etcd == self.etcd && !self.omitted_members.contains(&member.member)
                })
                .map(|member| {
                    let volume = volumes
                        .iter()
                        .find(|volume| volume.id == member.id)
                        .expect("the volume should exist");
                    (member.member.clone(), self.snapshot(member, volume))
                })
                .unzip();
            let ids = account.seed_snapshots(&snapshots).await;
            assert_eq!(
                ids.len(),
                members.len(),
                "every member should have a snapshot"
            );
            members.into_iter().zip(ids).collect()
        })
    }
}

/// Formats the value of the `etcd-backup/volume` tag.
fn volume_tag_value(volume: &SimulatedVolume) -> String {
    let SimulatedVolume {
        id,
        volume_type,
        size,
        zone,
        ..
    } = volume;
    let mut fields = vec![format!("id={id} type={volume_type} size={size}")];
    fields.extend(volume.iops.map(|iops| format!("iops={iops}")));
    fields.extend(
        volume
            .throughput
            .map(|throughput| format!("throughput={throughput}")),
    );
    fields.push(format!("zone={zone} encrypted={}", volume.encrypted));
    if volume.encrypted {
        fields.extend(volume.kms_key.as_ref().map(|key| format!("kms={key}")));
    }
    fields.extend(volume.snapshot.is_none().then(|| "made=blank".to_owned()));
    fields.join(" ")
}
