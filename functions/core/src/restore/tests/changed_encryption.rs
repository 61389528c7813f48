//! What a plan says if a new volume will not be encrypted like those that kops made.

use std::sync::Arc;

use super::*;
use crate::model::restoration::encryption::DefaultEncryption;
use crate::model::settings::ForeignSnapshots;
use crate::model::settings::RestoreSettings;

const NOW_ENCRYPTED: &str = "are encrypted, as EBS does here by default, but the old ones were not";
const NOT_ENCRYPTED: &str = "are not encrypted, but those of the etcd cluster are";
const OTHER_KEY: &str = "are encrypted with another key than the old ones";
const ANOTHERS_KEY: &str = "belong to another account and are encrypted with its key";

fn with_key(key: Option<&str>) -> impl Fn(Volume) -> Volume {
    move |volume| Volume {
        encrypted: key.is_some(),
        kms_key: key.map(str::to_owned),
        ..volume
    }
}

/// Which of the warnings above a plan of the whole point has, and whether kops would accept the new
/// volumes.
fn warned(
    volumes: Vec<Volume>,
    snapshots: Vec<Snapshot>,
    is_on: bool,
) -> (Vec<&'static str>, bool) {
    warned_of(&of_slot(), volumes, snapshots, is_on)
}

/// `is_on`: EBS encrypts every new volume, with the key `arn:default`.
fn warned_of(
    request: &RestoreRequest,
    volumes: Vec<Volume>,
    snapshots: Vec<Snapshot>,
    is_on: bool,
) -> (Vec<&'static str>, bool) {
    let encryption = Some(DefaultEncryption {
        is_on,
        key: Some("arn:default".to_owned()),
    });
    let observed = Observed {
        encryption,
        ..observed(volumes, snapshots)
    };
    let settings = RestoreSettings {
        foreign: ForeignSnapshots::Any,
        ..settings()
    };
    let plan = plan(&observed, request, &settings, now()).expect("a plan");
    let is_warned = |text: &&str| warns(&plan.warnings, WarningType::NewVolumeDiffers, text);
    let warned = [NOW_ENCRYPTED, NOT_ENCRYPTED, OTHER_KEY, ANOTHERS_KEY]
        .into_iter()
        .filter(is_warned)
        .collect();
    (warned, plan.forecast.is_ok())
}

/// The point's snapshots, of volumes that were encrypted with this key or not at all.
fn of_key(key: Option<&str>) -> Vec<Snapshot> {
    let mut point = verified_point();
    for snapshot in &mut point.snapshots {
        let volume = Arc::make_mut(&mut snapshot.volume);
        (volume.encrypted, volume.kms_key) = (key.is_some(), key.map(str::to_owned));
    }
    point.observed()
}

#[test]
fn a_new_volume_is_compared_with_the_clusters_volumes_as_they_are_now() {
    let of = |key: Option<&'static str>| {
        old_volumes()
            .into_iter()
            .map(with_key(key))
            .collect::<Vec<_>>()
    };
    assert_eq!(warned(of(None), of_key(None), false), (vec![], true));
    assert_eq!(
        warned(of(None), of_key(None), true),
        (vec![NOW_ENCRYPTED], false)
    );
    // Since the snapshot, the cluster was changed to encrypted volumes.
    assert_eq!(
        warned(of(Some("arn:default")), of_key(None), false),
        (vec![NOT_ENCRYPTED], false)
    );
    assert_eq!(
        warned(of(Some("arn:default")), of_key(None), true),
        (vec![], true)
    );
    assert_eq!(
        warned(of(Some("arn:old")), of_key(Some("arn:old")), false),
        (vec![], true)
    );
    assert_eq!(
        warned(of(Some("arn:new")), of_key(Some("arn:old")), false),
        (vec![OTHER_KEY], true)
    );
}

#[test]
fn without_the_members_volume_another_members_shows_it_and_no_other_clusters() {
    let of_a = with_key(Some("arn:default"))(old_volume("a"));
    assert_eq!(
        warned(vec![of_a.clone()], of_key(None), false),
        (vec![NOT_ENCRYPTED], false)
    );
    let of_another = of_a
        .without_tag("kubernetes.io/cluster/k8s.example.com")
        .tagged(tags::CLUSTER, "other.example.com");
    assert_eq!(
        warned(vec![of_another], of_key(None), false),
        (vec![], true),
        "the snapshots' records"
    );
}

#[test]
fn whose_key_will_encrypt_a_volume_is_said_where_another_account_owns_the_snapshot() {
    let theirs = Snapshot {
        is_of_account: false,
        ..of_key(Some("arn:theirs")).remove(0)
    };
    let request = of_snapshot(theirs.id.as_str(), Described::default())
        .replacing()
        .allowing(Allow::Foreign);
    let volumes = old_volumes()
        .into_iter()
        .map(with_key(Some("arn:default")))
        .collect();
    let (warned, _) = warned_of(&request, volumes, vec![theirs], false);
    assert_eq!(warned, [ANOTHERS_KEY]);
}

#[test]
fn a_key_that_ec2_chose_is_named_after_the_restore() {
    let planned_with = |volumes, key: Option<&str>| {
        let encryption = Some(DefaultEncryption {
            is_on: true,
            key: key.map(str::to_owned),
        });
        let observed = Observed {
            encryption,
            ..observed(volumes, of_key(None))
        };
        plan(&observed, &of_slot(), &settings(), now()).expect("a plan")
    };
    let live = [live_volume("a"), live_volume("b")].map(with_key(Some("arn:chosen")));
    let unforeseen = |plan: &RestorePlan| plan.unforeseen_keys(&made(&["a", "b"]), &live);
    // EBS encrypts by default, but the function may not read with which key.
    let warnings = unforeseen(&planned_with(old_volumes(), None));
    assert_eq!(warnings.len(), 2);
    assert!(
        warnings[0]
            .message
            .contains("has encrypted vol-new-a with the key arn:chosen"),
        "{}",
        warnings[0]
    );
    // The default key of AWS has only an alias in EC2's answer. It may be the key that the volumes
    // have already.
    let encrypted: Vec<Volume> = old_volumes()
        .into_iter()
        .map(with_key(Some("arn:chosen")))
        .collect();
    let by_alias = planned_with(encrypted, Some("alias/aws/ebs"));
    assert!(!warns(
        &by_alias.warnings,
        WarningType::NewVolumeDiffers,
        OTHER_KEY
    ));
    assert_eq!(unforeseen(&by_alias), []);
    let known = planned(&of_slot(), old_volumes(), of_key(Some("arn:own")));
    assert_eq!(unforeseen(&known), [], "the plan named the key");
}
