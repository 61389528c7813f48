//! Tests volume discovery against an independent implementation of the rules in the protokube,
//! etcd-manager and kops sources.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use super::*;
use crate::model::kops::acceptance::{ExpectedVolume, check_acceptance};
use crate::model::kops::discovery::claiming_volumes;
use crate::model::kops::generation::KopsGeneration;

/// Models protokube's `FindVolumes` and `ParseEtcdClusterSpec` on the control-plane node in `zone`.
fn protokube_finds(volume: &Volume, zone: &str, member: &str) -> bool {
    let tag = |key: &str| volume.tags.get(key).map(String::as_str);
    let passes_filters = tag("KubernetesCluster") == Some("k8s.example.com")
        && tag("k8s.io/role/master").is_some()
        && volume.zone.as_str() == zone;
    if !passes_filters {
        return false;
    }
    let Some(spec) = tag("k8s.io/etcd/main") else {
        return false;
    };
    let tokens: Vec<&str> = spec.trim().split('/').collect();
    tokens.len() == 2 && tokens[0] == member && tokens[1].split(',').any(|node| node == member)
}

/// Models etcd-manager's `--volume-tag` filters, as either kops generation passes them. The node
/// name is the part of the etcd tag before `/`.
fn etcd_manager_finds(volume: &Volume, zone: &str, member: &str, role: &str) -> bool {
    let filters = [
        "kubernetes.io/cluster/k8s.example.com=owned",
        "k8s.io/etcd/main",
        role,
    ];
    let matches = |filter: &&str| match filter.split_once('=') {
        Some((key, value)) => volume.tags.get(key).is_some_and(|found| found == value),
        None => volume.tags.contains_key(*filter),
    };
    let node = volume
        .tags
        .get("k8s.io/etcd/main")
        .map(|value| value.split('/').collect::<Vec<_>>()[0]);
    volume.zone.as_str() == zone && filters.iter().all(matches) && node == Some(member)
}

const ROLES: [&str; 2] = ["k8s.io/role/control-plane=1", "k8s.io/role/master=1"];

const GENERATIONS: [KopsGeneration; 3] = [
    KopsGeneration::UpTo1_8,
    KopsGeneration::UpTo1_25,
    KopsGeneration::From1_26,
];

/// Models the IAM policy that kops gives control-plane nodes for attaching volumes.
fn is_attachable(volume: &Volume) -> bool {
    let filters = [
        ("k8s.io/role/master", "1"),
        ("KubernetesCluster", "k8s.example.com"),
    ];
    filters
        .iter()
        .all(|(key, value)| volume.tags.get(*key).is_some_and(|found| found == value))
}

/// Models kops' `EBSVolume.Find`, which ignores the state and the zone.
fn kops_finds(volume: &Volume, member: &str) -> bool {
    let filters = [
        ("Name", format!("{member}.etcd-main.k8s.example.com")),
        ("KubernetesCluster", "k8s.example.com".into()),
    ];
    filters
        .iter()
        .all(|(key, value)| volume.tags.get(*key) == Some(value))
}

const ZONES: [&str; 2] = ["eu-central-1a", "eu-central-1b"];

/// Returns whether, across all zones, the only match is the expected volume in its expected zone.
fn is_only_match(
    volumes: &[Volume],
    expected: &ExpectedVolume,
    finds: impl Fn(&Volume, &str) -> bool,
) -> bool {
    let everywhere = ZONES
        .iter()
        .flat_map(|zone| volumes.iter().map(move |volume| (*zone, volume)));
    let found = everywhere
        .filter(|(zone, volume)| finds(volume, zone))
        .map(|(zone, volume)| (zone, volume.id.as_str()));
    found.collect::<Vec<_>>() == [(expected.zone.as_str(), expected.volume.as_str())]
}

/// Returns whether a node would start etcd for a member that is not in the member list of the
/// expected volume's etcd tag.
fn has_unlisted_member(volumes: &[Volume], expected: &ExpectedVolume) -> bool {
    const NAMES: [&str; 5] = ["a", "b", "aa", " a", ""];
    let own = volumes.iter().find(|volume| volume.id == expected.volume);
    let Some(Ok(own)) = own
        .and_then(|own| own.tags.get("k8s.io/etcd/main"))
        .map(|tag| Membership::parse(tag))
    else {
        return false;
    };
    let member = |volume: &Volume| {
        let zone = volume.zone.as_str();
        let by_etcd_manager = |name: &&str| {
            ROLES
                .iter()
                .any(|role| etcd_manager_finds(volume, zone, name, role))
        };
        let by_protokube = NAMES
            .into_iter()
            .find(|name| protokube_finds(volume, zone, name));
        by_protokube.or_else(|| NAMES.into_iter().find(by_etcd_manager))
    };
    volumes
        .iter()
        .filter_map(member)
        .any(|name| own.members.iter().all(|listed| listed.as_str() != name))
}

/// Generates a tag that usually has the value kops writes, sometimes a near miss, and is
/// occasionally absent.
fn tag_variants(
    key: &'static str,
    valid: &'static str,
    near_misses: &'static [&'static str],
) -> impl Strategy<Value = Option<(String, String)>> {
    let pair = move |value: &str| Some((key.to_owned(), value.to_owned()));
    prop_oneof![12 => Just(pair(valid)), 2 => select(near_misses.to_vec()).prop_map(pair), 1 => Just(None)]
}

fn tag_sets() -> impl Strategy<Value = Tags> {
    const NEAR_MISSES: [&str; 9] = [
        "b/a,b,c", " a/a ", "a/a/a", "a", "a/b,c", "a/ a", "", "a/b,a", "aa/aa",
    ];
    let tags = [
        tag_variants(
            "Name",
            "a.etcd-main.k8s.example.com",
            &[
                "b.etcd-main.k8s.example.com",
                "a.etcd-events.k8s.example.com",
            ],
        )
        .boxed(),
        tag_variants(
            "KubernetesCluster",
            "k8s.example.com",
            &["other.example.com", ""],
        )
        .boxed(),
        tag_variants("k8s.io/etcd/main", "a/a,b,c", &NEAR_MISSES).boxed(),
        tag_variants("k8s.io/role/master", "1", &["", "true"]).boxed(),
        tag_variants("k8s.io/role/control-plane", "1", &["", "0"]).boxed(),
        tag_variants(
            "kubernetes.io/cluster/k8s.example.com",
            "owned",
            &["shared", ""],
        )
        .boxed(),
    ];
    let kops_tags = tags
        .to_vec()
        .prop_map(|tags| tags.into_iter().flatten().collect());
    // Include unrelated volumes, so that enough cases have exactly one match.
    prop_oneof![1 => Just(Tags::new()), 1 => kops_tags]
}

fn volume_sets() -> impl Strategy<Value = Vec<Volume>> {
    let zones = prop_oneof![4 => Just(ZONES[0]), 1 => Just(ZONES[1])];
    let states = prop_oneof![
        8 => Just(VolumeState::Available),
        2 => Just(VolumeState::InUse),
        1 => Just(VolumeState::Deleting),
        1 => Just(VolumeState::Error),
        1 => Just(VolumeState::Creating),
    ];
    let volumes = vec((tag_sets(), zones, states), 1..4);
    volumes.prop_map(|volumes| {
        let volume = |(n, (tags, zone, state))| {
            let volume = old_volume("a")
                .with_id(&format!("vol-{n}"))
                .with_state(state);
            Volume {
                tags,
                zone: Zone::parse(zone).expect("a zone"),
                ..volume
            }
        };
        volumes.into_iter().enumerate().map(volume).collect()
    })
}

fn expected_for_member_a(volume: &str, generation: KopsGeneration) -> ExpectedVolume {
    ExpectedVolume {
        member_ref: member_ref("a"),
        volume: volume_id(volume),
        zone: Zone::parse(ZONES[0]).expect("a zone"),
        encrypted: None,
        generation: Some(generation),
        layout: None,
    }
}

fn verdicts(acceptance: &Acceptance) -> [bool; 3] {
    [
        &acceptance.protokube,
        &acceptance.etcd_manager,
        &acceptance.kops,
    ]
    .map(|actual| actual == "ok")
}

/// Returns whether protokube, etcd-manager and kops would each accept the volumes, according to the
/// reference rules.
fn reference_verdicts(
    volumes: &[Volume],
    expected: &ExpectedVolume,
    generation: KopsGeneration,
) -> [bool; 3] {
    let all_listed = !has_unlisted_member(volumes, expected);

    let protokube_matches = is_only_match(volumes, expected, |volume, zone| {
        protokube_finds(volume, zone, "a")
    });
    let protokube = generation == KopsGeneration::From1_26 || (protokube_matches && all_listed);

    let by_role = |role: &&str| {
        is_only_match(volumes, expected, |volume, zone| {
            etcd_manager_finds(volume, zone, "a", role)
        })
    };
    let attachable = volumes
        .iter()
        .any(|volume| volume.id == expected.volume && is_attachable(volume));
    let etcd_manager = match generation {
        KopsGeneration::UpTo1_8 => true,
        KopsGeneration::UpTo1_25 => by_role(&ROLES[1]) && attachable && all_listed,
        KopsGeneration::From1_26 => ROLES.iter().all(by_role) && attachable && all_listed,
    };

    // kops searches all zones. There must be exactly one volume, and the right one.
    let found_by_kops = volumes
        .iter()
        .filter(|volume| kops_finds(volume, "a"))
        .map(|volume| &volume.id);
    let is_in_zone = volumes
        .iter()
        .any(|volume| volume.id == expected.volume && volume.zone == expected.zone);
    let kops = found_by_kops.eq([&expected.volume]) && is_in_zone;

    [protokube, etcd_manager, kops]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2048))]

    #[test]
    fn acceptance_matches_reference_rules(
        volumes in volume_sets(), generation in select(GENERATIONS.to_vec()),
    ) {
        let expected = expected_for_member_a("vol-0", generation);
        let actual = check_acceptance(&volumes, std::slice::from_ref(&expected));
        let present: Vec<Volume> =
            volumes.into_iter().filter(|volume| !volume.is_deleting_or_deleted()).collect();
        let reference = reference_verdicts(&present, &expected, generation);
        prop_assert_eq!(verdicts(&actual), reference, "{:?}", actual);
        prop_assert_eq!(actual.is_ok(), reference == [true; 3]);
    }

    #[test]
    fn claimants_match_reference_rules(
        volumes in volume_sets(),
    ) {
        let reference = |volume: &&Volume| {
            let zone = volume.zone.as_str();
            !volume.is_deleting_or_deleted()
                && (protokube_finds(volume, zone, "a")
                    || ROLES.iter().any(|role| etcd_manager_finds(volume, zone, "a", role)))
        };
        let found: Vec<&Volume> = claiming_volumes(&volumes, &member_ref("a")).collect();
        prop_assert_eq!(found, volumes.iter().filter(reference).collect::<Vec<_>>());
    }
}

#[test]
fn rejection_messages_explain_discovery_failure() {
    let check = |generation, volumes: &[Volume]| {
        check_acceptance(volumes, &[expected_for_member_a("vol-a", generation)])
    };
    let none = check(KopsGeneration::UpTo1_8, &[]);
    let two = check(
        KopsGeneration::UpTo1_8,
        &[old_volume("a"), live_volume("a")],
    );
    let another = check(KopsGeneration::UpTo1_8, &[live_volume("a")]);
    let zone = Zone::parse(ZONES[1]).expect("a zone");
    let elsewhere = check(
        KopsGeneration::UpTo1_8,
        &[Volume {
            zone,
            ..old_volume("a")
        }],
    );
    let no_role = check(KopsGeneration::From1_26, &[]);
    let unattachable = check(
        KopsGeneration::From1_26,
        &[old_volume("a").without_tag(tags::CLUSTER)],
    );
    for (actual, expected) in [
        (none.protokube, "it does not find vol-a"),
        (none.kops, "it does not find vol-a"),
        (
            two.protokube,
            "it finds vol-a, vol-new-a: ambiguous, it may pick any of them",
        ),
        (
            two.kops,
            "it finds vol-a, vol-new-a: it fails with the error `found multiple Volumes with name`",
        ),
        (another.kops, "it finds vol-new-a, not vol-a"),
        (
            elsewhere.protokube,
            "it finds vol-a in eu-central-1b, while its control-plane node is in eu-central-1a",
        ),
        (
            no_role.etcd_manager,
            "looking for the tag `k8s.io/role/control-plane`, it does not find vol-a",
        ),
        (
            unattachable.etcd_manager,
            "its role is not allowed to attach vol-a, which lacks kops' tags",
        ),
    ] {
        assert_eq!(actual, format!("member a: {expected}"));
    }
}

#[test]
fn protokube_is_checked_only_for_legacy_generations() {
    // The tags that the kops documentation once recommended: protokube uses the volume,
    // etcd-manager does not.
    let legacy_tagged = old_volume("a")
        .with_id("vol-b")
        .without_tag("kubernetes.io/cluster/k8s.example.com");
    let volumes = [
        old_volume("a"),
        Volume {
            tags: legacy_tagged.tags,
            ..old_volume("b")
        }
        .without_tag(tags::NAME),
    ];
    let volumes = volumes.map(|volume| Volume {
        zone: Zone::parse(ZONES[0]).expect("a zone"),
        ..volume
    });
    let actual = check_acceptance(
        &volumes,
        &[expected_for_member_a("vol-a", KopsGeneration::From1_26)],
    );
    assert!(actual.is_ok(), "{actual:?}");
    let actual = check_acceptance(
        &volumes,
        &[expected_for_member_a("vol-a", KopsGeneration::UpTo1_25)],
    );
    assert_eq!(actual.etcd_manager, "ok");
    assert_eq!(
        actual.protokube,
        "member a: it finds vol-a, vol-b: ambiguous, it may pick any of them. This matters only \
         if the cluster has a legacy etcd, without etcd-manager"
    );
}
