//! Builds an incident's volumes and snapshots.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use etcd_backup_contract::findings::{EtcdId, Findings};
use etcd_backup_contract::point::Verdict;
use jiff::{SignedDuration, Timestamp};

use super::case::{Backup, HOURS, Incident, LocalState, Place, Volumes};
use crate::model::ec2::ids::{SnapshotId, Zone};
use crate::model::ec2::slot::SlotInterval;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::fixtures::{etcd_cluster, managed_snapshot};
use crate::model::raft::findings::verdict_tag;
use crate::model::snapshot::{Snapshot, SnapshotState};
use crate::restore::tests::fixtures::{kops_tags, member};

pub(super) const CLUSTER: &str = "k8s.example.com";
pub(super) const REGION: &str = "eu-central-1";
/// The region that all copies come from.
pub(super) const SOURCE_REGION: &str = "us-east-1";

/// The end of a scheduled copy's snapshot ID.
const COPY_SUFFIX: &str = "-copy";

/// The cluster ID of the etcd that has the operator's data.
const REAL_ETCD: u64 = 0xc1;

pub(super) fn time(hour: u8, minute: u8) -> Timestamp {
    let time = format!("2026-11-23T{hour:02}:{minute:02}:00Z");
    time.parse().expect("a time")
}

pub(super) fn now() -> Timestamp {
    time(12, 45)
}

pub(super) fn hourly() -> SlotInterval {
    SlotInterval::new(SignedDuration::from_hours(1)).expect("an interval")
}

/// Returns the ID under which the operator finds one of an incident's backups.
pub(super) fn snapshot_id(place: Place, etcd: &str, hour: u8, member: &str) -> String {
    let suffix = if place.is_standby() { COPY_SUFFIX } else { "" };
    format!("snap-{etcd}-{hour}-{member}{suffix}")
}

pub(super) fn is_scheduled_copy(id: &str) -> bool {
    id.ends_with(COPY_SUFFIX)
}

fn zone(region: &str, member: &str) -> Zone {
    Zone::parse(&format!("{region}{member}")).expect("a zone")
}

/// Returns the hour in an ID from [`snapshot_id`].
pub(super) fn snapshot_hour(id: &str) -> u8 {
    let hour = id.split('-').nth(2).expect("an hour");
    hour.parse().expect("a number")
}

#[derive(Clone, Default, PartialEq)]
pub(super) struct Account {
    pub volumes: Vec<Volume>,
    /// Shared until a verdict is written, which keeps copies of an account cheap.
    pub snapshots: Rc<Vec<Snapshot>>,
    /// What `verify` would find in each snapshot.
    pub disks: Rc<BTreeMap<SnapshotId, Findings>>,
    /// The region's zones. Empty if they are not looked up.
    pub zones: Vec<Zone>,
}

/// One etcd cluster's volumes at some time, and the etcd that runs on them.
struct Generation<'a> {
    etcd: &'a str,
    members: &'a [&'a str],
    region: &'a str,
    volumes: Vec<Volume>,
    cluster_id: u64,
    backup_minute: u8,
}

impl Account {
    pub(super) fn new(incident: &Incident) -> Self {
        let mut account = Self::default();
        let region = if incident.place.is_standby() {
            SOURCE_REGION
        } else {
            REGION
        };
        let [mut main, mut events] = Generation::main_and_events(incident, region, time(0, 0));
        for (hour, backup) in incident.history() {
            main.advance_to(hour, backup);
            account.back_up(&main, hour, backup);
        }
        for hour in HOURS {
            account.back_up(&events, hour, Backup::Whole);
        }
        if let Place::Standby(state) = incident.place {
            account.add_local_state(incident, state);
            return account;
        }
        main.damage(incident.volumes);
        if incident.is_events_lost {
            events.damage(Volumes::AllLost);
        }
        account.volumes = [main.volumes, events.volumes].concat();
        account
    }

    /// Adds what a standby has besides the copies.
    fn add_local_state(&mut self, incident: &Incident, state: LocalState) {
        self.zones = ["a", "b", "c"].map(|letter| zone(REGION, letter)).into();
        let after_copies = time(HOURS[2], 20);
        let (created, backups) = match state {
            LocalState::Nothing => return,
            LocalState::Blank => (after_copies, Vec::new()),
            LocalState::BlankUnverified => {
                (after_copies, vec![(HOURS[2], Backup::UnverifiedCorrupt)])
            }
            LocalState::BlankCorrupt => (after_copies, vec![(HOURS[2], Backup::Corrupt)]),
            LocalState::Stale => (time(1, 0), HOURS.map(|hour| (hour, Backup::Whole)).to_vec()),
        };
        for mut generation in Generation::main_and_events(incident, REGION, created) {
            generation.backup_minute = incident.place.local_backup_minute();
            for &(hour, backup) in &backups {
                self.back_up(&generation, hour, backup);
            }
            self.volumes.extend(generation.volumes);
        }
    }

    fn back_up(&mut self, generation: &Generation<'_>, hour: u8, backup: Backup) {
        for (name, volume) in generation.members.iter().zip(&generation.volumes) {
            if backup == Backup::Absent || (backup == Backup::Quorum && *name == "b") {
                continue;
            }
            let disk = generation.disk(name, hour, backup);
            let mut snapshot = generation.snapshot(name, volume, hour, backup);
            if generation.region == SOURCE_REGION {
                snapshot = snapshot.into_scheduled_copy();
            }
            let snapshot = match backup {
                Backup::Unverified | Backup::UnverifiedCorrupt | Backup::Recreated => snapshot,
                Backup::OtherTool => Snapshot {
                    description: "Created for policy: policy-0123".to_owned(),
                    tags: volume.tags.clone(),
                    ..snapshot
                },
                _ => snapshot.with_tag(tags::VERIFIED, &verdict_tag(&disk, now()).to_string()),
            };
            Rc::make_mut(&mut self.disks).insert(snapshot.id.clone(), disk);
            Rc::make_mut(&mut self.snapshots).push(snapshot);
        }
    }

    pub(super) fn is_known_corrupt(&self, place: Place, hour: u8) -> bool {
        let id = snapshot_id(place, "main", hour, "a");
        self.snapshots.iter().any(|snapshot| {
            let verdict = snapshot.tags.get(tags::VERIFIED);
            snapshot.id.as_str() == id && verdict.is_some_and(|tag| tag.starts_with("corrupt"))
        })
    }
}

impl<'a> Generation<'a> {
    fn main_and_events(incident: &Incident, region: &'a str, created: Timestamp) -> [Self; 2] {
        [
            Self::new("main", incident.members(), region, created),
            Self::new("events", &["a"], region, created),
        ]
    }

    fn new(etcd: &'a str, members: &'a [&'a str], region: &'a str, created: Timestamp) -> Self {
        let mut generation = Self {
            etcd,
            members,
            region,
            volumes: Vec::new(),
            cluster_id: REAL_ETCD,
            backup_minute: 0,
        };
        generation.replace_volumes(created, None);
        generation
    }

    fn replace_volumes(&mut self, created: Timestamp, source: Option<&str>) {
        let (etcd, region, members) = (self.etcd, self.region, self.members.join(","));
        let new_volume = |name: &&str| {
            let mut tags = kops_tags(name);
            tags.remove("k8s.io/etcd/main");
            tags.insert(format!("k8s.io/etcd/{etcd}"), format!("{name}/{members}"));
            tags.insert("Name".to_owned(), format!("{name}.etcd-{etcd}.{CLUSTER}"));
            Volume {
                tags,
                zone: zone(region, name),
                created,
                attached_since: Some(created),
                snapshot: source.map(|id| SnapshotId::parse(id).expect("an id")),
                ..Volume::for_member(name)
                    .with_id(&format!("vol-{etcd}-{name}-{}", created.as_second()))
                    .attached_to(&format!("i-{name}"))
            }
        };
        self.volumes = self.members.iter().map(new_volume).collect();
    }

    /// Applies what must have happened for this backup to be taken.
    fn advance_to(&mut self, hour: u8, backup: Backup) {
        let just_before = time(hour - 1, 30);
        let is_empty = self.cluster_id != REAL_ETCD;
        if backup == Backup::Recreated {
            self.replace_volumes(just_before, None);
            self.cluster_id = u64::from(hour);
        } else if backup == Backup::Wiped && !is_empty {
            self.cluster_id = u64::from(hour);
        } else if is_empty && backup.is_trusted() && !backup.is_empty_etcd() {
            self.replace_volumes(just_before, Some("snap-pruned"));
            self.cluster_id = REAL_ETCD;
        }
    }

    fn damage(&mut self, damage: Volumes) {
        match damage {
            Volumes::Healthy => {}
            Volumes::OneLost => drop(self.volumes.remove(1)),
            Volumes::TwoLost => self.volumes.truncate(1),
            Volumes::AllLost => self.volumes.clear(),
            Volumes::Blank => self.replace_volumes(time(12, 10), None),
            Volumes::Untagged => {
                for volume in &mut self.volumes {
                    volume.tags = Tags::new();
                }
            }
        }
    }

    fn disk(&self, name: &str, hour: u8, backup: Backup) -> Findings {
        let verdict = match backup {
            Backup::Corrupt | Backup::UnverifiedCorrupt => Verdict::Corrupt,
            Backup::Unsupported => Verdict::Unsupported,
            Backup::Degraded => Verdict::Degraded,
            _ => Verdict::Ok,
        };
        if !verdict.is_restorable() {
            return Findings {
                verdict,
                ..Findings::default()
            };
        }
        let writes_per_hour: u16 = if self.cluster_id == REAL_ETCD {
            1000
        } else {
            1
        };
        let writes = u16::from(hour) * writes_per_hour;
        let member_id = |name: &str| EtcdId(self.cluster_id * 256 + u64::from(name.as_bytes()[0]));
        Findings {
            verdict,
            cluster_id: Some(EtcdId(self.cluster_id)),
            member_id: Some(member_id(name)),
            voters: Some(self.members.iter().copied().map(member_id).collect()),
            revision: Some(writes.into()),
            consistent_index: Some(writes.into()),
            wal_last_index: Some(writes.into()),
            commit: Some(writes.into()),
            wal_last_term: Some(2),
            term: Some(2),
            commit_term: Some(2),
            ..Findings::default()
        }
    }

    fn snapshot(&self, name: &str, volume: &Volume, hour: u8, backup: Backup) -> Snapshot {
        let slot = time(hour, self.backup_minute).to_string();
        let mut managed = managed_snapshot(&slot, name, SnapshotState::Completed);
        let id = snapshot_id(Place::Local, self.etcd, hour, name);
        managed.id = SnapshotId::parse(&id).expect("an id");
        managed.manual = self.backup_minute != 0;
        managed.members = Arc::new(self.members.iter().copied().map(member).collect());
        managed.volume = Arc::new(volume.to_recorded());
        Arc::make_mut(&mut managed.member_ref).etcd_cluster = etcd_cluster(CLUSTER, self.etcd);
        if backup != Backup::Copy {
            return managed.to_ec2_snapshot();
        }
        Arc::make_mut(&mut managed.volume).zone = zone(SOURCE_REGION, name);
        Snapshot {
            started: now() - SignedDuration::from_mins(hour.into()),
            ..managed
                .to_ec2_snapshot()
                .into_copy_with_id(managed.id.as_str())
        }
    }
}
