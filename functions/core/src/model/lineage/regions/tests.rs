//! The choice of a region, in each state of the two. A failover at 02:00 has restored the copy of
//! 00:00, which has revision 100.

use super::WantedRegion::{ProbablyThis, Source, This, Unknown};
use super::*;
use crate::model::ec2::ids::{Member, SnapshotId};
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::fixtures::MEMBERS;
use crate::model::lineage::LineageSources;
use crate::model::lineage::tests::{point_at, restored_from};

const COPY: &str = "snap-copy";

/// What this region has.
struct Standby {
    /// The state of the restored volumes, if they exist.
    volumes: Option<VolumeState>,
    newest_first: Vec<RecoveryPoint>,
}

fn standby_in(state: LocalState) -> Standby {
    let backup = |id, revision| restored_from(COPY, point_at(3).with_etcd_state(id, revision));
    let (volumes, newest_first) = match state {
        LocalState::NeverRan => (VolumeState::Available, vec![]),
        LocalState::Idle => (VolumeState::InUse, vec![backup("c1", 100)]),
        LocalState::Wiped => (VolumeState::InUse, vec![backup("c2", 3)]),
        LocalState::Wrote => (VolumeState::InUse, vec![backup("c1", 120)]),
    };
    Standby {
        volumes: Some(volumes),
        newest_first,
    }
}

fn newest_copy_in(state: SourceState) -> RecoveryPoint {
    match state {
        SourceState::Idle => point_at(5).with_etcd_state("c1", 100),
        SourceState::MayHaveWritten => point_at(5),
        SourceState::Wrote => point_at(5).with_etcd_state("c1", 110),
    }
}

fn wanted_region(standby: &Standby, later_copies: &[RecoveryPoint]) -> WantedRegion {
    let mut restored = point_at(0).with_etcd_state("c1", 100);
    restored.snapshots[0].id = SnapshotId::parse(COPY).unwrap();
    let copies = [CopiedPoints {
        region: Region::parse("eu-west-1").unwrap(),
        points: [later_copies, &[restored]].concat(),
    }];
    let mut volumes = Vec::new();
    if let Some(state) = standby.volumes {
        volumes.extend(MEMBERS.map(|member| {
            Volume {
                created: point_at(2).started(),
                snapshot: SnapshotId::parse(COPY).ok(),
                ..Volume::for_member(member)
                    .with_id(&format!("vol-{member}-new"))
                    .with_state(state)
            }
        }));
    }
    let names = MEMBERS.map(|member| Member::parse(member).unwrap());
    let members: Vec<_> = names.into_iter().zip(&volumes).collect();
    let sources = LineageSources {
        members: &members,
        ..LineageSources::new(&volumes, &[], &copies)
    };
    let source = Lineage::without_volumes(&copies[0].points, LineageSources::default());
    Lineage::trace(&standby.newest_first, sources).wanted_region(&copies[0].region, &source, None)
}

#[test]
fn region_that_has_written_since_the_failover_is_wanted() {
    let source_states = [
        SourceState::Idle,
        SourceState::MayHaveWritten,
        SourceState::Wrote,
    ];
    for (local, expected) in [
        (LocalState::NeverRan, [Source, Source, Source]),
        (LocalState::Idle, [This, ProbablyThis, Unknown]),
        (LocalState::Wiped, [This, Source, Source]),
        (LocalState::Wrote, [This, ProbablyThis, Unknown]),
    ] {
        let standby = standby_in(local);
        let found = source_states.map(|source| wanted_region(&standby, &[newest_copy_in(source)]));
        assert_eq!(found, expected, "{local:?}");
    }
}

#[test]
fn region_is_unknown_if_no_failover_links_the_two() {
    let standby = Standby {
        volumes: None,
        newest_first: vec![point_at(3).with_etcd_state("c1", 120)],
    };
    assert_eq!(
        wanted_region(&standby, &[newest_copy_in(SourceState::Idle)]),
        Unknown
    );
}

/// The standby's last point, of 03:00, has revision 120.
#[test]
fn source_is_wanted_after_a_deletion_only_if_it_continues_the_standbys_writes() {
    let mut standby = Standby {
        volumes: None,
        ..standby_in(LocalState::Wrote)
    };
    standby.newest_first[0].snapshots[0].deletion_accepted = Some(point_at(4).started().into());
    let copy = |hour, revision| point_at(hour).with_etcd_state("c1", revision);
    for (case, copies, expected) in [
        ("failback", vec![copy(6, 130), copy(5, 120)], Source),
        ("no writes", vec![copy(6, 100), copy(5, 100)], Unknown),
        ("fewer writes", vec![copy(6, 110), copy(5, 105)], Unknown),
        (
            "writes at any time since 00:00",
            vec![copy(6, 130)],
            Unknown,
        ),
    ] {
        assert_eq!(wanted_region(&standby, &copies), expected, "{case}");
    }
}
