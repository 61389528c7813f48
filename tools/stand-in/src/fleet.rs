//! The volumes and snapshots of many kops clusters.

use jiff::{SignedDuration, Timestamp};
use scenarios::clock;
use scenarios::tags::{self, TagMap};
use tokio::time::Instant;

const MEMBERS: [&str; 3] = ["a", "b", "c"];

/// An attached 20 GiB gp3 volume.
#[derive(Clone, Debug)]
pub struct StubVolume {
    /// The volume ID (`vol-…`).
    pub id: String,
    /// The Availability Zone, e.g. `eu-central-1a`.
    pub zone: String,
    /// The ID of the control-plane node that the volume is attached to.
    pub instance: String,
    /// The Kubernetes and etcd cluster names, e.g. `k8s.example.com/main`.
    pub etcd_cluster: String,
    /// The tags that kops writes.
    pub tags: TagMap,
}

/// A snapshot of one of the fleet's volumes.
#[derive(Clone, Debug)]
pub struct StubSnapshot {
    /// The snapshot ID (`snap-…`).
    pub id: String,
    /// The source volume's ID.
    pub volume: String,
    /// The time at which the snapshot stops being pending, or `None` for a seeded snapshot.
    pub completes_at: Option<Instant>,
    /// When the snapshot was started.
    pub start_time: Timestamp,
    /// The description from the request, or a generated one for a seeded snapshot.
    pub description: String,
    /// The tags from the request, or generated ones for a seeded snapshot.
    pub tags: TagMap,
}

/// The volumes and snapshots that the stub serves.
#[derive(Clone, Debug, Default)]
pub struct StubFleet {
    /// The volumes, in listing order.
    pub volumes: Vec<StubVolume>,
    /// The snapshots, in listing order.
    pub snapshots: Vec<StubSnapshot>,
    snapshots_created: usize,
}

impl StubFleet {
    /// Creates `count` clusters. Each has six volumes: three members each for `main` and `events`.
    pub fn with_clusters(count: usize) -> Self {
        let mut fleet = Self::default();
        let members = MEMBERS.map(str::to_owned);
        for number in 0..count {
            let cluster = format!("k8s-{number:03}.example.com");
            for etcd in ["main", "events"] {
                for member in MEMBERS {
                    fleet.volumes.push(StubVolume {
                        id: format!("vol-0{:016x}", fleet.volumes.len() + 1),
                        zone: format!("eu-central-1{member}"),
                        instance: format!("i-0{number:015x}{member}"),
                        etcd_cluster: format!("{cluster}/{etcd}"),
                        tags: tags::kops(&cluster, etcd, member, &members),
                    });
                }
            }
        }
        fleet
    }

    /// Adds a completed snapshot of every volume for each of the `hours` hours before `slot` (RFC
    /// 3339).
    pub fn with_hourly_snapshots(mut self, slot: &str, hours: u32) -> Self {
        let slot: Timestamp = slot.parse().expect("the slot should be an RFC 3339 time");
        for hour in 1..=hours {
            let slot = slot - SignedDuration::from_hours(hour.into());
            for volume in self.volumes.clone() {
                let StubVolume { id, zone, .. } = &volume;
                let volume_tag = format!(
                    "id={id} type=gp3 size=20 iops=3000 throughput=125 zone={zone} encrypted=false"
                );
                let tags = tags::snapshot(&volume.tags, &slot.to_string(), &volume_tag);
                let description = tags::description(&tags, "of-the-past");
                self.add_snapshot(&volume, description, tags).start_time =
                    slot + SignedDuration::from_secs(2);
            }
        }
        self
    }

    pub(super) fn volume(&self, id: &str) -> Option<&StubVolume> {
        self.volumes.iter().find(|volume| volume.id == id)
    }

    /// Deletes a snapshot. Returns whether it existed.
    pub(super) fn delete_snapshot(&mut self, id: &str) -> bool {
        self.snapshot_index(id)
            .map(|index| self.snapshots.remove(index))
            .is_some()
    }

    /// Returns a snapshot's index in the list, which is sorted by ID.
    pub(super) fn snapshot_index(&self, id: &str) -> Option<usize> {
        self.snapshots
            .binary_search_by(|snapshot| snapshot.id.as_str().cmp(id))
            .ok()
    }

    /// Adds a completed snapshot that was started now.
    pub(super) fn add_snapshot(
        &mut self,
        volume: &StubVolume,
        description: String,
        tags: TagMap,
    ) -> &mut StubSnapshot {
        self.snapshots_created += 1;
        let (id, volume) = (
            format!("snap-0{:016x}", self.snapshots_created),
            volume.id.clone(),
        );
        let start_time = clock::now();
        self.snapshots.push(StubSnapshot {
            id,
            volume,
            completes_at: None,
            start_time,
            description,
            tags,
        });
        self.snapshots.last_mut().expect("a snapshot should exist")
    }
}
