//! Tests for the tags that policies require at volume creation, and for their removal.

use super::*;
use crate::model::ec2::required_tags;
use crate::model::restore_tags::retirement::TagChange;
use crate::model::settings::RestoreSettings;

/// Returns settings that require these tags.
fn settings_requiring(required: &str) -> RestoreSettings {
    RestoreSettings {
        required_tags: required_tags::parse(required).expect("tags"),
        ..settings()
    }
}

/// Plans the restore of a single member whose volume had the custom tags `team=etcd` and
/// `stage=live`.
fn plan_with_settings(settings: &RestoreSettings, volumes: Vec<Volume>) -> RestorePlan {
    let (_, snapshot) = single_member_cluster();
    let snapshot = snapshot.with_volume_tags(&tag_map([("team", "etcd"), ("stage", "live")]));
    plan(
        &observation(volumes, vec![snapshot]),
        &replace_request(),
        settings,
        now(),
    )
    .expect("a plan")
}

#[test]
fn required_tags_are_always_set_at_creation() {
    let new = &plan_with_settings(
        &settings_requiring("CostCenter=42,Team=platform"),
        Vec::new(),
    )
    .members[0]
        .new;
    let all = new.all_tags();
    assert_eq!(
        (all["CostCenter"].as_str(), all["stage"].as_str()),
        ("42", "live")
    );
    assert_eq!(
        (all["Team"].as_str(), all.get("team")),
        ("platform", None),
        "keys that differ only in case should be merged, as in IAM"
    );
    let without_custom_tags = new.without_custom_tags().all_tags();
    assert!(
        without_custom_tags.contains_key("CostCenter")
            && !without_custom_tags.contains_key("stage")
    );
    let not_copying = RestoreSettings {
        copy_custom_tags: false,
        ..settings_requiring("CostCenter=42")
    };
    let without_copies = plan_with_settings(&not_copying, Vec::new()).members[0]
        .new
        .all_tags();
    assert!(without_copies.contains_key("CostCenter") && !without_copies.contains_key("stage"));
}

#[test]
fn required_tags_are_removed_unless_inherited_or_changed() {
    let volume = new_volume("a", ID)
        .with_tag("CostCenter", "42")
        .with_tag("team", "platform")
        .with_tag("Owner", "changed");
    let volume = volume.with_tag("k8s.io/etcd/main", "a/a");
    let plan = plan_with_settings(
        &settings_requiring("CostCenter=42,team=platform,Owner=x"),
        vec![volume.clone()],
    );
    let remove = tag_map([("CostCenter", "42")]);
    let expected = TagChange {
        volume: volume_id("vol-new-a"),
        write: Tags::new(),
        remove,
    };
    assert_eq!(
        plan.required_tag_removals(&new_volume_ids(&["a"]), &[volume]),
        [(member("a"), expected)]
    );
}

#[test]
fn required_tags_count_toward_tag_limit() {
    let required = |tags: usize| {
        (0..tags)
            .map(|n| format!("required-{n}=x"))
            .collect::<Vec<_>>()
            .join(",")
    };
    assert_eq!(
        refusal_kinds(&plan_with_settings(
            &settings_requiring(&required(37)),
            Vec::new()
        )),
        NO_REFUSALS
    );
    let plan = plan_with_settings(&settings_requiring(&required(40)), Vec::new());
    assert_eq!(refusal_kinds(&plan), ["TooManyTags"]);
    assert!(
        plan.refusals[0]
            .message
            .contains("tags from the VolumeTags stack parameter"),
        "{}",
        plan.refusals[0]
    );
}
