//! Property tests in which members stop, lag and complete their snapshots in any order, with
//! rollbacks between points.

use std::sync::Arc;

use etcd_backup_contract::position::DbPosition;
use proptest::prelude::*;

use super::*;
use crate::model::ec2::ids::VolumeId;
use crate::model::fixtures::{managed_snapshot, ok_verdict_tag};
use crate::model::raft::quorum;
use crate::model::snapshot::SnapshotState;

const MEMBER_NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];

/// The simulated activity leading up to one recovery point.
#[derive(Debug, Clone)]
struct HourlyActivity {
    event: HourlyEvent,
    writes: i64,
    members: [MemberBehavior; 5],
}

#[derive(Debug, Clone, Copy)]
enum HourlyEvent {
    Nothing,
    /// All members get volumes created from older snapshots.
    VolumeRestore,
    /// etcd-manager creates a new etcd cluster on the same volumes. The first member may miss it.
    EtcdManagerRestore {
        is_missed: bool,
    },
    /// The member at this index rejoins on a blank volume.
    Replacement(usize),
}

/// One member's simulated progress and snapshot result for an hour.
#[derive(Debug, Clone, Copy)]
struct MemberBehavior {
    /// The share of its backlog that the member applies, in quarters: 0 if stopped, 4 if running
    /// normally.
    catch_up_quarters: i64,
    state: SnapshotState,
    is_verified: bool,
    /// Whether the snapshot has damage that only a full read reveals.
    is_damaged: bool,
}

fn arb_hour() -> impl Strategy<Value = HourlyActivity> {
    let event = prop_oneof![
        8 => Just(HourlyEvent::Nothing),
        1 => Just(HourlyEvent::VolumeRestore),
        1 => any::<bool>().prop_map(|is_missed| HourlyEvent::EtcdManagerRestore { is_missed }),
        1 => (0..3_usize).prop_map(HourlyEvent::Replacement),
    ];
    let quarters = prop_oneof![4 => Just(4), 1 => Just(0), 1 => 1..4_i64];
    let state = prop_oneof![
        3 => Just(SnapshotState::Completed),
        2 => Just(SnapshotState::Pending),
        1 => Just(SnapshotState::Error),
    ];
    let behavior = (quarters, state, any::<bool>(), prop::bool::weighted(0.15)).prop_map(
        |(catch_up_quarters, state, is_verified, is_damaged)| MemberBehavior {
            catch_up_quarters,
            state,
            is_verified,
            is_damaged,
        },
    );
    (event, 0..200_i64, prop::array::uniform5(behavior)).prop_map(|(event, writes, members)| {
        HourlyActivity {
            event,
            writes,
            members,
        }
    })
}

/// A simulated volume's contents. The selection code sees neither the timeline nor the damage.
#[derive(Debug, Clone, Copy)]
struct SimulatedContents {
    timeline: usize,
    position: DbPosition,
    is_damaged: bool,
}

struct HourlySimulation {
    timeline: usize,
    committed: i64,
    members: Vec<HourlyMemberState>,
    snapshots: Vec<Snapshot>,
    /// The data in the completed snapshots.
    contents: BTreeMap<SnapshotId, SimulatedContents>,
}

struct HourlyMemberState {
    volume: VolumeId,
    created_blank: bool,
    data: SimulatedContents,
}

impl HourlyMemberState {
    fn set_revision(&mut self, revision: i64) {
        self.data.position.revision = revision;
        self.data.position.index = revision.cast_unsigned();
    }
}

fn volume(member: usize, hour: usize) -> VolumeId {
    VolumeId::parse(&format!("vol-{member}-{hour}")).unwrap()
}

impl HourlySimulation {
    fn new(size: usize) -> Self {
        let member = |index: usize| HourlyMemberState {
            volume: volume(index, 0),
            created_blank: true,
            data: SimulatedContents {
                timeline: 0,
                position: DbPosition {
                    revision: 100,
                    index: 100,
                    cluster: Some(0),
                    member: Some(index as u64),
                },
                is_damaged: false,
            },
        };
        Self {
            timeline: 0,
            committed: 100,
            members: (0..size).map(member).collect(),
            snapshots: Vec::new(),
            contents: BTreeMap::new(),
        }
    }

    fn apply_event(&mut self, event: HourlyEvent, hour: usize) {
        let has_stale_member = self.members[0].data.timeline != self.timeline;
        match event {
            HourlyEvent::Nothing => {}
            HourlyEvent::VolumeRestore => {
                let cluster = self.members[1].data.position.cluster;
                self.roll_back(0, cluster);
                for (index, member) in self.members.iter_mut().enumerate() {
                    member.volume = volume(index, hour);
                    member.created_blank = false;
                }
            }
            HourlyEvent::EtcdManagerRestore { is_missed } => {
                self.roll_back(usize::from(is_missed), Some(hour as u64));
            }
            HourlyEvent::Replacement(_) if has_stale_member => {}
            HourlyEvent::Replacement(index) => {
                // A quorum must commit the change of members, so the others have caught up.
                for member in &mut self.members {
                    member.set_revision(self.committed);
                }
                let new = &mut self.members[index];
                new.volume = volume(index, hour);
                new.created_blank = true;
                new.data.position.member = Some(100 + hour as u64);
                new.set_revision(1);
            }
        }
    }

    fn roll_back(&mut self, first_member: usize, cluster: Option<u64>) {
        self.timeline += 1;
        self.committed = self.committed / 3 + 1;
        for member in &mut self.members[first_member..] {
            member.data.timeline = self.timeline;
            member.data.position.cluster = cluster;
            member.set_revision(self.committed);
        }
    }

    /// Applies the hour's writes, which commit only if a quorum is running.
    fn write(&mut self, hour: &HourlyActivity) {
        let quorum = quorum(self.members.len());
        let mut members: Vec<_> = self.members.iter_mut().zip(hour.members).collect();
        members.retain(|(member, _)| member.data.timeline == self.timeline);
        if members
            .iter()
            .filter(|(_, behavior)| behavior.catch_up_quarters == 4)
            .count()
            >= quorum
        {
            self.committed += hour.writes;
        }
        for (member, behavior) in members {
            let own = member.data.position.revision;
            member.set_revision(own + (self.committed - own) * behavior.catch_up_quarters / 4);
        }
    }

    fn back_up(&mut self, behaviors: [MemberBehavior; 5], hour: usize) {
        let names = &MEMBER_NAMES[..self.members.len()];
        let members = names.iter().map(|name| Member::parse(name).unwrap());
        let members = Arc::new(members.collect::<BTreeSet<_>>());
        for ((member, behavior), name) in self.members.iter().zip(behaviors).zip(names) {
            let mut snapshot = managed_snapshot(
                &format!("2026-11-23T{hour:02}:00:00Z"),
                name,
                behavior.state,
            );
            snapshot.members = Arc::clone(&members);
            let volume = Arc::make_mut(&mut snapshot.volume);
            volume.id = member.volume.clone();
            volume.created_blank = member.created_blank;
            if behavior.state == SnapshotState::Completed {
                if behavior.is_verified {
                    snapshot.verified = Some(verdict(name, member.data.position).into());
                }
                let data = SimulatedContents {
                    is_damaged: behavior.is_damaged,
                    ..member.data
                };
                self.contents.insert(snapshot.id.clone(), data);
            }
            self.snapshots.push(snapshot.to_ec2_snapshot());
        }
    }

    /// Returns the data that is eventually read, selecting again after each damaged snapshot.
    fn read_latest(&self) -> Option<SimulatedContents> {
        let observed = listing(self.snapshots.clone());
        let latest = main_selector(PointSelector::Latest, None);
        let mut cache = ReadCache::new();
        loop {
            let inspect = |id: &SnapshotId| ReadCacheEntry::Position(self.contents[id].position);
            let selection = run_selection(&observed, &latest, &mut cache, inspect).ok()?;
            let best = &selection.best().snapshot;
            if !self.contents[best].is_damaged {
                return Some(self.contents[best]);
            }
            let refusal = Refusal::new(RefusalKind::CorruptSnapshot, "it is damaged");
            cache.insert(best.clone(), ReadCacheEntry::Refused(refusal));
        }
    }
}

/// Returns the tag that `verify` would write for this position.
fn verdict(member: &str, position: DbPosition) -> String {
    use crate::model::raft::verdict::VerdictTag;

    let mut verified =
        VerdictTag::parse(&ok_verdict_tag(member, position.index, position.index)).unwrap();
    let stored = verified.position.as_mut().unwrap();
    stored.cluster = position.cluster;
    stored.member = position.member;
    verified.to_string()
}

#[test]
fn member_that_missed_a_restore_is_found_behind_a_point_with_one_snapshot() {
    use SnapshotState::{Completed, Pending};

    let backup = |states: [SnapshotState; 3]| {
        std::array::from_fn(|index| MemberBehavior {
            catch_up_quarters: 4,
            state: states[index % 3],
            is_verified: false,
            is_damaged: false,
        })
    };
    let mut etcd = HourlySimulation::new(3);
    etcd.back_up(backup([Pending, Completed, Pending]), 1);
    etcd.apply_event(HourlyEvent::EtcdManagerRestore { is_missed: true }, 2);
    etcd.back_up(backup([Completed, Completed, Pending]), 2);

    assert_eq!(etcd.read_latest().unwrap().timeline, 1);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    #[test]
    fn selected_snapshot_has_latest_readable_data(
        size in prop_oneof![3 => Just(3_usize), 1 => Just(5)],
        hours in prop::collection::vec(arb_hour(), 1..7),
    ) {
        let mut etcd = HourlySimulation::new(size);
        for (index, hour) in hours.iter().enumerate() {
            etcd.apply_event(hour.event, index + 1);
            etcd.write(hour);
            etcd.back_up(hour.members, index + 1);
        }
        let mut readable: Vec<SimulatedContents> = etcd.contents.values().copied().collect();
        readable.retain(|data| !data.is_damaged);
        let Some(selected) = etcd.read_latest() else {
            prop_assert!(readable.is_empty(), "one of {readable:?} should be selected");
            return Ok(());
        };
        // A member that missed a restore is detectable only if enough snapshots have completed.
        let is_missed = |hour: &HourlyActivity| matches!(hour.event, HourlyEvent::EtcdManagerRestore { is_missed: true });
        let may_be_unclear = hours.iter().any(is_missed);
        for other in readable {
            if other.timeline == selected.timeline {
                prop_assert!(other.position.revision <= selected.position.revision, "{selected:?} {other:?}");
            } else if !may_be_unclear {
                prop_assert!(other.timeline < selected.timeline, "{selected:?} {other:?}");
            }
        }
    }
}
