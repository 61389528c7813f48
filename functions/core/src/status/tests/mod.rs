mod member_faults;

use jiff::Timestamp;

use super::{Assessment, EtcdClusterDetails, Need, assess};
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::fixtures::{MEMBERS, point};
use crate::model::inventory::listing::Ec2Listing;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::retention::KeepReason;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::{Snapshot, SnapshotState};

const SLOT: &str = "2026-11-23T02:00:00Z";
const RESTORE_ID: &str = "20261123T021500.041Z-1a2b3c4d";

fn complete_point(slot: &str) -> RecoveryPoint {
    point(slot, &[SnapshotState::Completed; 3])
}

fn volumes(members: &[&str]) -> Vec<Volume> {
    members
        .iter()
        .map(|member| Volume::for_member(member))
        .collect()
}

fn assess_at(volumes: Vec<Volume>, snapshots: Vec<Snapshot>, now: &str) -> Assessment {
    let observed = Ec2Listing {
        volumes,
        snapshots: snapshots.into_iter().collect(),
        ..Ec2Listing::default()
    };
    let scope = Scope {
        clusters: ClusterSet::ALL,
        etcd_cluster: None,
    };
    let now: Timestamp = now.parse().expect("a time");
    assess(
        &observed,
        &scope,
        &BackupSettings::from_retention("keep-last=1"),
        now,
    )
}

fn assess_single(volumes: Vec<Volume>, snapshots: Vec<Snapshot>, now: &str) -> EtcdClusterDetails {
    let [details] = assess_at(volumes, snapshots, now)
        .etcd_clusters
        .try_into()
        .expect("one etcd cluster");
    details
}

#[test]
fn need_depends_on_remaining_volumes_and_points() {
    let read = complete_point(SLOT).verified().to_ec2_snapshots();
    let unread = complete_point(SLOT).to_ec2_snapshots();
    for (members, snapshots, now, need) in [
        (&MEMBERS[..], &read, "2026-11-23T02:30:00Z", Need::Nothing),
        (&MEMBERS, &unread, "2026-11-23T02:30:00Z", Need::Verify),
        (&MEMBERS, &read, "2026-11-23T05:00:01Z", Need::Backup),
        (&MEMBERS, &Vec::new(), "2026-11-23T02:30:00Z", Need::Backup),
        // Two of three members are a quorum, but one is not.
        (&["a", "b"], &read, "2026-11-23T02:30:00Z", Need::Rejoin),
        (&["a"], &read, "2026-11-23T02:30:00Z", Need::Restore),
        (&[], &read, "2026-11-23T02:30:00Z", Need::Restore),
        (&[], &read, "2026-12-23T02:30:00Z", Need::Deleted),
    ] {
        let details = assess_single(volumes(members), snapshots.clone(), now);
        assert_eq!(details.health.need, need, "{members:?} at {now}");
    }
}

#[test]
fn pending_point_suggests_waiting_instead_of_backup() {
    let pending = point(SLOT, &[SnapshotState::Pending; 3]).to_ec2_snapshots();
    for (now, step) in [
        ("2026-11-23T02:30:00Z", "Wait: "),
        ("2026-11-23T03:30:00Z", "To take a backup now"),
    ] {
        let status = assess_at(volumes(&MEMBERS), pending.clone(), now)
            .into_status(now.parse().expect("a time"));
        assert!(
            status.etcd_clusters[0].next_steps[0].what.starts_with(step),
            "{status:?}"
        );
    }
}

/// kops creates a blank volume for a member that has none, but the member is still lost.
#[test]
fn blank_or_deleting_volume_counts_as_lost() {
    let read = complete_point(SLOT).verified().to_ec2_snapshots();
    let blank = |member: &str| {
        let created = "2026-11-23T02:10:00Z".parse().expect("a time");
        Volume {
            created,
            ..Volume::for_member(member).with_id(&format!("vol-blank-{member}"))
        }
    };
    let leaving = Volume::for_member("c").with_state(VolumeState::Deleting);
    for (intact, others, need) in [
        (&["a", "b"][..], vec![blank("c")], Need::Rejoin),
        (&["a", "b"], vec![leaving.clone()], Need::Rejoin),
        (&["a"], vec![blank("b")], Need::Restore),
        (&["a"], vec![blank("b"), leaving], Need::Restore),
        (&[], MEMBERS.map(blank).to_vec(), Need::Restore),
    ] {
        let details = assess_single(
            [volumes(intact), others].concat(),
            read.clone(),
            "2026-11-23T02:30:00Z",
        );
        assert_eq!(details.health.need, need, "{:?}", details.health.members);
        let healthy: Vec<_> = details
            .health
            .members
            .iter()
            .filter(|member| member.problem.is_none())
            .collect();
        assert_eq!(healthy.len(), intact.len(), "{healthy:?}");
    }
}

/// The hourly backup also snapshots blank volumes, and those snapshots look valid until `verify`
/// reads them.
#[test]
fn backup_of_blank_volumes_does_not_hide_loss() {
    let blank = |member: &str| {
        let created = "2026-11-23T02:10:00Z".parse().expect("a time");
        Volume {
            created,
            ..Volume::for_member(member).with_id(&format!("vol-blank-{member}"))
        }
    };
    let next = |lost: &[&str]| {
        let mut next = complete_point("2026-11-23T03:00:00Z");
        for snapshot in next
            .snapshots
            .iter_mut()
            .filter(|snapshot| lost.contains(&snapshot.member_ref.member.as_str()))
        {
            snapshot.volume = blank(snapshot.member_ref.member.as_str())
                .to_recorded()
                .into();
        }
        next
    };
    for (lost, read, need) in [
        (&["c"][..], None, Need::Rejoin),
        (&["c"], Some("c1"), Need::Nothing),
        (&MEMBERS, None, Need::Restore),
        (&MEMBERS, Some("c2"), Need::Compare),
    ] {
        let next = next(lost);
        let next = if let Some(cluster) = read {
            next.with_etcd_state(cluster, 200)
        } else {
            next
        };
        let snapshots = [complete_point(SLOT).verified(), next]
            .iter()
            .flat_map(RecoveryPoint::to_ec2_snapshots)
            .collect();
        let intact: Vec<&str> = MEMBERS
            .into_iter()
            .filter(|member| !lost.contains(member))
            .collect();
        let volumes = volumes(&intact)
            .into_iter()
            .chain(lost.iter().map(|member| blank(member)));
        let details = assess_single(volumes.collect(), snapshots, "2026-11-23T03:30:00Z");
        assert_eq!(details.health.need, need, "{lost:?} {read:?}");
        assert_eq!(details.health.explanation.is_some(), need == Need::Compare);
    }
}

#[test]
fn cluster_with_only_untrusted_snapshots_needs_attention() {
    let tagged = || {
        complete_point(SLOT)
            .to_ec2_snapshots()
            .into_iter()
            .map(|snapshot| snapshot.with_tag("KubernetesCluster", "x"))
            .collect()
    };
    let details = assess_single(Vec::new(), tagged(), "2026-11-23T02:30:00Z");
    assert_eq!(details.health.need, Need::Recount);
    assert!(
        details
            .health
            .explanation
            .is_some_and(|explanation| explanation.contains("aws ec2 delete-tags"))
    );
    assert_eq!(
        assess_single(Vec::new(), tagged(), "2026-12-23T02:30:00Z")
            .health
            .need,
        Need::Deleted
    );
}

#[test]
fn duplicate_member_volumes_need_fix_not_restore() {
    let mut volumes = volumes(&MEMBERS);
    volumes.push(Volume::for_member("a").with_id("vol-another"));
    let details = assess_single(
        volumes,
        complete_point(SLOT).verified().to_ec2_snapshots(),
        "2026-11-23T02:30:00Z",
    );
    assert_eq!(details.health.need, Need::Mend);
    let problem = details
        .health
        .members
        .iter()
        .filter_map(|member| member.problem.as_deref())
        .collect::<String>();
    assert!(problem.contains("all have this member's tag"), "{problem}");
}

#[test]
fn unfinished_restore_takes_priority_and_offers_undo() {
    let staged = Volume::for_member("b")
        .with_id("vol-new")
        .without_tag("k8s.io/etcd/main");
    let staged = staged
        .with_tag("etcd-backup/restore", RESTORE_ID)
        .with_tag("etcd-backup/lineage", "main/b");
    let details = assess_single(
        vec![staged],
        complete_point(SLOT).verified().to_ec2_snapshots(),
        "2026-11-23T02:30:00Z",
    );
    assert_eq!(details.health.need, Need::FinishRestore);
    let [restore] = details.health.restores.try_into().expect("one restore");
    let waiting: Vec<_> = restore
        .waiting
        .iter()
        .map(|(member, volume)| (member.as_str(), volume.as_str()))
        .collect();
    assert_eq!(
        (restore.id.as_str(), waiting),
        (RESTORE_ID, vec![("b", "vol-new")])
    );
    assert!(
        restore
            .next
            .undo
            .to_string()
            .contains(r#""volumes": {"b": "vol-new"}"#),
        "{}",
        restore.next.undo
    );
}

/// Returns a volume of member a that a restore has retired in favor of `vol-new`.
fn retired_volume(id: &str) -> Volume {
    let saved_tags = "3;17:15:KubernetesClusterk8s.example.com16:7:k8s.io/etcd/maina/a,b,c\
                      18:1:k8s.io/role/master1";
    let mut volume = Volume::for_member("a").with_id(id);
    volume.tags.clear();
    let volume = volume
        .with_tag("etcd-backup/retired-at", "2026-11-23T02:15:00Z")
        .with_tag("etcd-backup/restore", RESTORE_ID);
    volume
        .with_tag("etcd-backup/replaced-by", "vol-new")
        .with_tag("etcd-backup/was/1", saved_tags)
}

#[test]
fn undo_ignores_volume_with_forged_tags() {
    let new = Volume::for_member("a")
        .with_id("vol-new")
        .with_tag("k8s.io/role/master", "1");
    let from_other_member = Volume {
        snapshot: Some(complete_point(SLOT).snapshots[1].id.clone()),
        ..retired_volume("vol-other")
    };
    let forged = retired_volume("vol-forged");
    let all = vec![new, retired_volume("vol-a"), forged, from_other_member];
    let details = assess_single(
        all,
        complete_point(SLOT).verified().to_ec2_snapshots(),
        "2026-11-23T02:30:00Z",
    );
    let [restore] = details.health.finished.try_into().expect("one restore");
    assert!(!restore.is_undo_started);
    assert!(
        restore
            .undo
            .to_string()
            .contains(r#""old_volumes": ["vol-a"]"#),
        "{}",
        restore.undo
    );
}

#[test]
fn interrupted_undo_takes_priority_over_restore() {
    let mut new = Volume::for_member("a").with_id("vol-new");
    new.tags.clear();
    let new = new.with_tag("etcd-backup/retired-at", "2026-11-23T02:20:00Z");
    let details = assess_single(
        vec![new, retired_volume("vol-a")],
        complete_point(SLOT).verified().to_ec2_snapshots(),
        "2026-11-23T02:30:00Z",
    );
    assert_eq!(details.health.need, Need::FinishRestore);
    let [restore] = details.health.finished.try_into().expect("one restore");
    assert!(restore.is_undo_started);
    assert!(
        restore
            .undo
            .to_string()
            .contains(r#""volumes": {"a": "vol-new"}, "old_volumes": ["vol-a"]"#),
        "{}",
        restore.undo
    );
}

#[test]
fn each_point_lists_its_keep_reasons() {
    let older = "2026-11-22T02:00:00Z";
    let snapshots = [
        complete_point(SLOT).verified().to_ec2_snapshots(),
        complete_point(older).pinned().to_ec2_snapshots(),
    ]
    .concat();
    let details = assess_single(volumes(&MEMBERS), snapshots, "2026-11-23T02:30:00Z");
    let reasons = |n: usize| {
        details.points[n]
            .keep_reasons
            .iter()
            .copied()
            .collect::<Vec<_>>()
    };
    assert_eq!(
        reasons(0),
        [
            KeepReason::KeepLast,
            KeepReason::NewestComplete,
            KeepReason::NewestVerified
        ]
    );
    assert_eq!(reasons(1), [KeepReason::Pinned]);
    assert_eq!(
        (
            details.health.newest.map(Slot::time),
            details.health.verified
        ),
        (
            Some(details.points[0].listed.recovery_point),
            details.health.newest
        )
    );
}

#[test]
fn untrusted_snapshot_is_listed_separately_with_reason() {
    let mut snapshots = complete_point(SLOT).verified().to_ec2_snapshots();
    snapshots.extend(
        complete_point("2026-11-23T01:00:00Z")
            .to_ec2_snapshots()
            .into_iter()
            .take(1)
            .map(|snapshot| {
                snapshot.with_tag(
                    "etcd-backup/volume",
                    "id=vol-a type=gp3 size=21 zone=eu-central-1a encrypted=true",
                )
            }),
    );
    let without_cluster_tag = complete_point("2026-11-23T00:00:00Z")
        .to_ec2_snapshots()
        .swap_remove(0)
        .without_tag("etcd-backup/cluster");
    snapshots.push(without_cluster_tag);
    let details = assess_single(volumes(&MEMBERS), snapshots, "2026-11-23T02:30:00Z");
    assert_eq!(details.points.len(), 1);
    let reasons: Vec<&str> = details
        .untrusted
        .iter()
        .map(|snapshot| snapshot.reason.as_str())
        .collect();
    assert!(
        reasons[0].contains("If the volume was resized"),
        "{reasons:?}"
    );
    assert!(
        reasons[1].contains("`etcd-backup/cluster` tag is missing"),
        "{reasons:?}"
    );
}

#[test]
fn too_many_required_tags_is_member_problem() {
    let listing = Ec2Listing {
        volumes: volumes(&MEMBERS),
        snapshots: complete_point(SLOT)
            .verified()
            .to_ec2_snapshots()
            .into_iter()
            .collect(),
        ..Ec2Listing::default()
    };
    let scope = Scope {
        clusters: ClusterSet::ALL,
        etcd_cluster: None,
    };
    let settings = BackupSettings {
        required_tags: (0..45)
            .map(|n| (format!("required-{n}"), "yes".to_owned()))
            .collect(),
        ..BackupSettings::from_retention("keep-last=1")
    };
    let now = "2026-11-23T02:30:00Z".parse().expect("a time");
    let assessment = assess(&listing, &scope, &settings, now);
    assert_eq!(assessment.etcd_clusters[0].health.need, Need::Mend);
}
