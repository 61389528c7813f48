//! Members that have their volumes and do not work, and the commands that replace one.

use etcd_backup_contract::warning::WarningType;

use super::*;
use crate::model::ec2::ids::{EtcdCluster, InstanceId, VolumeId};
use crate::model::ec2::status_checks::{StatusChecks, VolumeFault};
use crate::model::fixtures::{etcd_cluster, ok_verdict_tag};
use crate::model::groups::{GroupLifecycle, GroupMember, ScalingGroup};

const NOW: &str = "2026-11-23T02:30:00Z";
const PREVIOUS_SLOT: &str = "2026-11-23T01:00:00Z";

fn node(member: &str) -> InstanceId {
    InstanceId::parse(&format!("i-{member}")).expect("an id")
}

/// Returns a listing in which these members are running and both recovery points are verified.
fn healthy_listing(members: &[&str]) -> Ec2Listing {
    let attached = |member: &&str| Volume {
        attached_to: [node(member)].into(),
        ..Volume::for_member(member).with_state(VolumeState::InUse)
    };
    let volumes = members.iter().map(attached).collect();
    with_newest(
        Ec2Listing {
            volumes,
            ..Ec2Listing::default()
        },
        &complete_point(SLOT).with_etcd_state("c1", 150),
    )
}

fn with_newest(observed: Ec2Listing, newest: &RecoveryPoint) -> Ec2Listing {
    let snapshots = [
        complete_point(PREVIOUS_SLOT).verified().to_ec2_snapshots(),
        newest.to_ec2_snapshots(),
    ]
    .concat();
    Ec2Listing {
        snapshots: snapshots.into_iter().collect(),
        ..observed
    }
}

fn with_checks(
    members: &[&str],
    volumes: &[(&str, VolumeFault)],
    bad_hosts: &[&str],
) -> Ec2Listing {
    let volume = |member: &str| VolumeId::parse(&format!("vol-{member}")).expect("an id");
    let status_checks = StatusChecks {
        volumes: volumes
            .iter()
            .map(|(member, fault)| (volume(member), *fault))
            .collect(),
        impaired_hosts: bad_hosts.iter().map(|member| node(member)).collect(),
        ..StatusChecks::default()
    };
    Ec2Listing {
        status_checks,
        ..healthy_listing(members)
    }
}

fn assess_listing(observed: &Ec2Listing) -> Assessment {
    let scope = Scope {
        clusters: ClusterSet::ALL,
        etcd_cluster: None,
    };
    assess(
        observed,
        &scope,
        &BackupSettings::from_retention("keep-last=5"),
        NOW.parse().expect("a time"),
    )
}

/// Returns the required action and the next steps, one per line.
fn advice(observed: &Ec2Listing) -> (Need, String) {
    let status = assess_listing(observed).into_status(NOW.parse().expect("a time"));
    let steps: Vec<&str> = status.etcd_clusters[0]
        .next_steps
        .iter()
        .map(|step| step.what.as_str())
        .collect();
    (status.etcd_clusters[0].need, steps.join("\n"))
}

fn assert_in_order(text: &str, parts: &[&str]) {
    let mut rest = text;
    for part in parts {
        rest = rest
            .split_once(part)
            .unwrap_or_else(|| panic!("`{part}` is missing or out of order in:\n{text}"))
            .1;
    }
}

#[test]
fn impaired_member_is_unavailable_but_not_lost() {
    use VolumeFault::{IoDisabled, Stalled};
    for (observed, need, expected) in [
        (
            with_checks(&MEMBERS, &[("a", Stalled)], &["a"]),
            Need::Impaired,
            "so eu-central-1a may be down",
        ),
        (
            with_checks(&MEMBERS, &[("a", IoDisabled)], &[]),
            Need::Impaired,
            "enable-volume-io --volume-id vol-a`, `aws ec2 reboot-instances --instance-ids i-a`",
        ),
        (
            with_checks(&MEMBERS, &[], &["a"]),
            Need::Impaired,
            "terminate-instances --instance-ids i-a",
        ),
        // The volume of b is gone.
        (
            with_checks(&["a", "c"], &[("a", Stalled)], &["a"]),
            Need::Outage,
            "Do not replace a member until then",
        ),
        (
            with_checks(&MEMBERS, &[("a", Stalled), ("b", Stalled)], &[]),
            Need::Outage,
            "vol-b is not lost",
        ),
    ] {
        let (actual, steps_text) = advice(&observed);
        assert_eq!(actual, need, "{steps_text}");
        assert!(
            steps_text.contains(expected) && !steps_text.contains("kops update"),
            "{steps_text}"
        );
    }
    assert_eq!(
        advice(&with_checks(
            &MEMBERS,
            &[("of-a-pod", Stalled)],
            &["worker"]
        ))
        .0,
        Need::Nothing
    );
}

#[test]
fn unavailable_status_checks_produce_warning() {
    let mut observed = healthy_listing(&MEMBERS);
    observed.status_checks.read_error = Some("It lacks ec2:DescribeVolumeStatus".to_owned());
    let assessment = assess_listing(&observed);
    assert_eq!(assessment.etcd_clusters[0].health.need, Need::Nothing);
    assert_eq!(
        assessment.warnings[0].kind,
        WarningType::StatusChecksUnknown
    );
}

/// The old volume must be untagged first, because kops creates no blank volume while a tagged one
/// exists in any state (kops#6392). The node must be terminated, because once it has mounted the
/// old volume it does not look for another.
#[test]
fn replacement_untags_then_runs_kops_then_terminates() {
    let mut failed = healthy_listing(&MEMBERS);
    failed.volumes[1].state = VolumeState::Error;
    let damaged = with_newest(
        healthy_listing(&MEMBERS),
        &complete_point(SLOT).verified().corrupt(),
    );
    let stalled = with_newest(
        healthy_listing(&MEMBERS),
        &complete_point(SLOT)
            .verified()
            .with_position("a", 139, 139)
            .with_position("c", 139, 139),
    );
    for (observed, need) in [
        (failed, Need::Rejoin),
        (damaged, Need::Repair),
        (stalled, Need::Repair),
    ] {
        let (actual, steps_text) = advice(&observed);
        assert_eq!(actual, need, "{steps_text}");
        let commands = [
            "etcdctl endpoint health",
            "aws ec2 delete-tags --resources vol-b",
            "k8s.io/etcd/main",
            "kops update cluster",
            "aws ec2 terminate-instances --instance-ids i-b`",
        ];
        assert_in_order(&steps_text, &commands);
    }
}

#[test]
fn full_volume_needs_resize_and_reboot() {
    let full = ok_verdict_tag("b", 100, 100).replacen("ok", "degraded full=yes", 1);
    let only_point = complete_point(SLOT)
        .verified()
        .with_verdict("b", &full)
        .to_ec2_snapshots();
    let (need, steps_text) = advice(&Ec2Listing {
        snapshots: only_point.into_iter().collect(),
        ..healthy_listing(&MEMBERS)
    });
    assert_eq!(need, Need::Enlarge);
    assert_in_order(
        &steps_text,
        &[
            "`volumeSize: 40`",
            "kops update cluster",
            "reboot-instances --instance-ids i-b`",
        ],
    );
}

#[test]
fn degraded_point_suggests_new_backup() {
    let alarm = ok_verdict_tag("b", 100, 100).replacen("ok", "degraded", 1)
        + " reason=the alarm NOSPACE is set";
    let only_point = complete_point(SLOT)
        .verified()
        .with_verdict("b", &alarm)
        .to_ec2_snapshots();
    let (need, steps_text) = advice(&Ec2Listing {
        snapshots: only_point.into_iter().collect(),
        ..healthy_listing(&MEMBERS)
    });
    assert_eq!(need, Need::Verify);
    assert_in_order(
        &steps_text,
        &["the alarm NOSPACE is set", "with a new backup"],
    );
}

#[test]
fn stranded_node_is_reported_only_for_lost_member() {
    let with_retired = |member: &str| {
        let old = Volume {
            attached_to: [node("old")].into(),
            ..Volume::for_member(member).with_id("vol-old")
        };
        let mut observed = healthy_listing(&["b", "c"]);
        let retired = old.replaced_by("vol-new", "20261123T021500.041Z-1a2b3c4d");
        observed.volumes.push(retired);
        advice(&observed).1
    };
    assert_in_order(
        &with_retired("a"),
        &["until i-old is terminated", "may still run there"],
    );
    let steps_text = with_retired("b");
    assert!(!steps_text.contains("i-old"), "{steps_text}");
}

/// Returns a listing in which these members' volumes are detached and their groups are at 0.
fn with_stopped_members(members: &[&str]) -> Ec2Listing {
    let mut observed = healthy_listing(&MEMBERS);
    for (volume, member) in observed.volumes.iter_mut().zip(MEMBERS) {
        if members.contains(&member) {
            *volume = Volume::for_member(member).with_state(VolumeState::Available);
            observed.groups.push(ScalingGroup::stopped(member));
        }
    }
    observed
}

#[test]
fn empty_groups_need_start_not_restore() {
    for members in [&MEMBERS[..], &["a", "b"], &["b"]] {
        let (need, steps_text) = advice(&with_stopped_members(members));
        assert_eq!(need, Need::Start, "{steps_text}");
        for member in MEMBERS {
            let start = format!(
                "--auto-scaling-group-name master-{member}.masters.k8s.example.com --min-size 1 \
                 --desired-capacity 1`"
            );
            assert_eq!(
                steps_text.contains(&start),
                members.contains(&member),
                "{steps_text}"
            );
        }
        assert!(!steps_text.contains("--replace"), "{steps_text}");
    }
}

#[test]
fn empty_group_needs_start_despite_attached_volume() {
    let mut observed = healthy_listing(&MEMBERS);
    observed.groups.push(ScalingGroup {
        members: vec![GroupMember {
            id: node("b"),
            lifecycle: GroupLifecycle::Terminating,
            template_version: None,
        }],
        ..ScalingGroup::stopped("b")
    });
    assert_eq!(advice(&observed).0, Need::Start);

    observed.groups[0].size.desired = 1;
    assert_eq!(
        advice(&observed).0,
        Need::Nothing,
        "a rolling update should need no action"
    );
}

/// `UpdateAutoScalingGroup` refuses a desired capacity above the maximum (its API reference).
#[test]
fn start_command_raises_zero_max_size() {
    let mut observed = with_stopped_members(&["b"]);
    observed.groups[0].max = 0;
    assert_in_order(
        &advice(&observed).1,
        &["--desired-capacity 1 --max-size 1`"],
    );
}

/// kops terminates one node, and its group launches the next (kops' `rolling-update.md`).
#[test]
fn detached_volume_is_tolerated_during_node_replacement() {
    let mut observed = with_stopped_members(&["b"]);
    observed.groups[0].size.desired = 1;
    let (need, steps_text) = advice(&observed);
    assert_eq!(need, Need::Start, "an empty group should need a start");
    assert_in_order(&steps_text, &["describe-scaling-activities", "master-b."]);

    observed.groups[0].members.push(GroupMember {
        id: node("new"),
        lifecycle: GroupLifecycle::InService,
        template_version: None,
    });
    assert_eq!(advice(&observed).0, Need::Nothing);

    observed.groups.push(ScalingGroup::stopped("b"));
    assert_eq!(
        advice(&observed).0,
        Need::Nothing,
        "a spare group should be ignored"
    );
    observed.groups[0].members[0].id = node("a");
    assert_eq!(
        advice(&observed).0,
        Need::Start,
        "another member's node should not count"
    );
}

#[test]
fn groups_of_other_clusters_or_zones_are_ignored() {
    let mut other_cluster = with_stopped_members(&["b"]);
    other_cluster.groups[0].name = "master-b.masters.other.example.com".to_owned();
    let mut other_zone = with_stopped_members(&["b"]);
    other_zone.groups = vec![ScalingGroup::stopped("a")];
    for observed in [other_cluster, other_zone] {
        assert_eq!(advice(&observed).0, Need::Nothing);
    }
}

#[test]
fn nodes_stay_stopped_until_sibling_is_restored() {
    let events = etcd_cluster("k8s.example.com", "events");
    let events_snapshots = complete_point(SLOT)
        .snapshots
        .into_iter()
        .map(|snapshot| snapshot.with_etcd_cluster(&events).to_ec2_snapshot());
    let main_snapshots = complete_point(SLOT).verified().to_ec2_snapshots();
    let observed = Ec2Listing {
        snapshots: events_snapshots.chain(main_snapshots).collect(),
        ..with_stopped_members(&MEMBERS)
    };
    let only_main = Scope {
        clusters: ClusterSet::ALL,
        etcd_cluster: EtcdCluster::parse("main").ok(),
    };
    let settings = BackupSettings::from_retention("keep-last=5");
    let now = NOW.parse().expect("a time");
    let assessment = assess(&observed, &only_main, &settings, now);
    assert_eq!(
        assessment.etcd_clusters[0]
            .health
            .steps
            .iter()
            .map(|step| step.what.as_str())
            .collect::<Vec<_>>(),
        ["Do not start any node until events of k8s.example.com is restored"]
    );
}

#[test]
fn unknown_groups_warn_only_if_volume_detached() {
    for (members, warnings) in [(&[][..], 0), (&MEMBERS, 1)] {
        let assessment = assess_listing(&Ec2Listing {
            groups: Vec::new(),
            groups_error: Some("It lacks the permission".to_owned()),
            ..with_stopped_members(members)
        });
        assert_eq!(assessment.etcd_clusters[0].health.need, Need::Nothing);
        let kinds: Vec<_> = assessment
            .warnings
            .iter()
            .map(|warning| warning.kind)
            .collect();
        assert_eq!(kinds, vec![WarningType::GroupsUnknown; warnings]);
    }
}

/// Returns a listing whose previous point is intact, and whose newest has these members `degraded`
/// with the given verdict details.
fn with_degraded_members(members: &[&str], details: &str) -> Ec2Listing {
    let mut newest = complete_point(SLOT).verified();
    for member in members {
        let verdict = ok_verdict_tag(member, 100, 100).replacen("ok", "degraded", 1);
        newest = newest.with_verdict(member, &format!("{verdict} {details}"));
    }
    with_newest(healthy_listing(&MEMBERS), &newest)
}

/// The steps follow the order in etcd's maintenance guide, "Space quota".
#[test]
fn full_database_needs_compaction_despite_earlier_intact_point() {
    let (need, steps_text) = advice(&with_degraded_members(&MEMBERS, "nospace=yes"));
    assert_eq!(need, Need::Compact);
    let steps = [
        "NOSPACE",
        "Compact and defragment",
        "#the-database-is-full",
        "etcdctl alarm disarm",
        "with a new backup",
    ];
    assert_in_order(&steps_text, &steps);
}

#[test]
fn unstartable_member_is_replaced_only_with_quorum() {
    let (need, steps_text) = advice(&with_degraded_members(&["b"], "starts=no"));
    assert_eq!(need, Need::Repair);
    let steps = [
        "cannot start",
        "first minute",
        "Do not repair the files",
        "delete-tags --resources vol-b",
    ];
    assert_in_order(&steps_text, &steps);

    let (need, steps_text) = advice(&with_degraded_members(&["a", "b"], "starts=no"));
    assert_eq!(need, Need::Outage);
    let steps = ["Do not replace a member", "first minute", "repair `state`"];
    assert_in_order(&steps_text, &steps);
    assert!(
        !steps_text.contains("delete-tags") && !steps_text.contains("--replace"),
        "{steps_text}"
    );
}

/// Up to version 0.5, `verify` recorded etcd's NOSPACE alarm only in the `reason` text of the
/// verdict tag.
#[test]
fn damage_clears_with_intact_snapshot_or_new_volume() {
    let mut observed = with_degraded_members(&["b"], "reason=the alarm NOSPACE is set");
    let (need, steps_text) = advice(&observed);
    assert_eq!(need, Need::Correct);
    assert_in_order(
        &steps_text,
        &["the alarm NOSPACE is set", "with a new backup"],
    );

    let damaged = ok_verdict_tag("b", 100, 100).replacen("ok", "degraded", 1);
    let before = complete_point(PREVIOUS_SLOT)
        .verified()
        .with_verdict("b", &damaged);
    for (newest, need) in [
        (complete_point(SLOT), Need::Verify),
        (complete_point(SLOT).verified(), Need::Nothing),
    ] {
        let snapshots = [before.to_ec2_snapshots(), newest.to_ec2_snapshots()].concat();
        let observed = Ec2Listing {
            snapshots: snapshots.into_iter().collect(),
            ..healthy_listing(&MEMBERS)
        };
        assert_eq!(advice(&observed).0, need);
    }

    observed.volumes[1] = Volume::for_member("b").with_id("vol-restored");
    assert_eq!(advice(&observed).0, Need::Nothing);
}
