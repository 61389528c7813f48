//! Tests that retiring and reinstating a volume loses no tag and never exceeds the tag limit.

use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use proptest::sample::Index;

use super::*;
use crate::model::restore_tags::retirement::{
    TagChange, TagsError, decode_saved_tags, discovery_tags, restore_original_tags, retire,
};

/// Generates strings that would break a naive encoding.
fn tricky_strings(min: usize, max: usize) -> impl Strategy<Value = String> {
    prop_oneof![
        vec(any::<char>(), min..=max).prop_map(String::from_iter),
        vec(
            prop::sample::select(vec!['0', '1', '2', ':', ';', '/', 'ä', '🦀']),
            min..=max
        )
        .prop_map(String::from_iter),
        vec(Just('𝄞'), max).prop_map(String::from_iter),
        vec(
            prop::sample::select(vec!['0', '1', '2', ':', ';']),
            min..=(min + 4)
        )
        .prop_map(String::from_iter),
    ]
}

/// Generates kops discovery tags, with values up to EC2's length limit.
fn arb_discovery_tags() -> impl Strategy<Value = Tags> {
    let keys = prop_oneof![
        Just(tags::NAME.to_owned()),
        Just(tags::CLUSTER.to_owned()),
        tricky_strings(0, 116).prop_map(|rest| format!("{}{rest}", tags::ETCD_PREFIX)),
        tricky_strings(0, 106).prop_map(|rest| format!("{}{rest}", tags::OWNED_PREFIX)),
        tricky_strings(0, 116).prop_map(|rest| format!("{}{rest}", tags::ROLE_PREFIX)),
    ];
    btree_map(keys, tricky_strings(0, 256), 0..12)
}

/// Generates non-discovery tags: custom tags, AWS tags and this tool's other tags.
fn arb_other_tags(max: usize) -> impl Strategy<Value = Tags> {
    let keys = prop_oneof![
        8 => tricky_strings(1, 128),
        1 => tricky_strings(1, 100).prop_map(|rest| format!("aws:{rest}")),
        1 => tricky_strings(1, 100).prop_map(|rest| format!("etcd-backup/x{rest}")),
        1 => prop::sample::select(vec!["etcd-backup/keep", "etcd-backup/verified", "k8s.io/x"])
            .prop_map(str::to_owned),
    ];
    btree_map(keys, tricky_strings(0, 256), 0..=max).prop_map(|tags| {
        tags.into_iter()
            .filter(|(key, _)| !tags::is_discovery_key(key))
            .collect()
    })
}

fn tag_sets() -> impl Strategy<Value = Tags> {
    let sets = (
        prop_oneof![2 => Just(old_volume("a").tags), 3 => arb_discovery_tags()],
        arb_other_tags(40),
    );
    let sets = sets.prop_map(|(discovery, other)| {
        discovery
            .into_iter()
            .chain(other)
            .take(60)
            .collect::<Tags>()
    });
    sets.prop_filter("the tags must be valid in EC2", |tags| {
        tags::count(tags.keys()) <= tags::MAX_TAGS
    })
}

fn volume_with_tags(tags: Tags) -> Volume {
    Volume {
        tags,
        ..old_volume("a")
    }
}

fn try_retire(volume: &Volume) -> Result<TagChange, TagsError> {
    retire(volume, Some(&id()), Some(&volume_id("vol-new")), now())
}

fn after_write(mut volume: Volume, change: &TagChange) -> Volume {
    volume.write_tags(change);
    volume
}

fn reinstate(volume: Volume) -> Volume {
    let change = restore_original_tags(&volume).expect("readable tags");
    volume.with_tag_change(&change)
}

fn tag_count(volume: &Volume) -> usize {
    tags::count(volume.tags.keys())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn retire_and_reinstate_round_trips(tags in tag_sets()) {
        let before = volume_with_tags(tags);
        let Ok(retirement) = try_retire(&before) else { return Ok(()) };
        for (key, value) in &retirement.write {
            let fits = value.encode_utf16().count() <= 256;
            prop_assert!(fits && key.starts_with(tags::TOOL_PREFIX), "{key}");
        }
        let saved = after_write(before.clone(), &retirement);
        prop_assert!(tag_count(&saved) <= tags::MAX_TAGS, "written: {}", tag_count(&saved));
        prop_assert_eq!(decode_saved_tags(&saved.tags), Some(discovery_tags(&before.tags)));
        let retired = saved.with_tag_change(&retirement);
        prop_assert!(retired.is_retired() && discovery_tags(&retired.tags).is_empty());
        prop_assert!(tag_count(&retired) <= tags::MAX_TAGS, "retired: {}", tag_count(&retired));
        let reinstatement = restore_original_tags(&retired).expect("readable saved tags");
        let rewritten = after_write(retired.clone(), &reinstatement);
        prop_assert!(
            tag_count(&rewritten) <= tags::MAX_TAGS,
            "reinstated: {}",
            tag_count(&rewritten)
        );
        // Resume as if the undo had been interrupted here.
        prop_assert_eq!(reinstate(rewritten), before);
    }

    #[test]
    fn reported_tag_excess_is_exact(
        tags in tag_sets(), free_tags in 0..14_usize,
    ) {
        let bare = volume_with_tags(tags);
        let fillers = tags::MAX_TAGS.saturating_sub(free_tags + tag_count(&bare));
        let filled = |fillers| {
            (0..fillers).fold(bare.clone(), |volume, n| volume.with_tag(&format!("filler-{n}"), "x"))
        };
        let full = filled(fillers);
        prop_assert!(tag_count(&full) <= tags::MAX_TAGS);
        let Err(TagsError::TooManyTags(excess)) = try_retire(&full) else { return Ok(()) };
        prop_assume!(excess <= fillers);
        prop_assert_eq!(try_retire(&filled(fillers - excess + 1)), Err(TagsError::TooManyTags(1)));
        prop_assert!(try_retire(&filled(fillers - excess)).is_ok());
    }

    #[test]
    fn interrupted_retirement_resumes_without_losing_tags(
        tags in tag_sets(), removed in vec(any::<Index>(), 0..12),
    ) {
        let before = volume_with_tags(tags);
        let Ok(first) = try_retire(&before) else { return Ok(()) };
        let mut half_retired = after_write(before.clone(), &first);
        let keys: Vec<&String> = first.remove.keys().collect();
        if !keys.is_empty() {
            for index in removed {
                half_retired.tags.remove(*index.get(keys.as_slice()));
            }
        }
        let again = try_retire(&half_retired).expect("the tags should still fit");
        prop_assert!(again.write.is_empty(), "saved tags should not be rewritten");
        let retired = half_retired.with_tag_change(&again);
        prop_assert!(discovery_tags(&retired.tags).is_empty());
        prop_assert_eq!(reinstate(retired), before);
    }

    #[test]
    fn missing_or_truncated_saved_tag_is_detected(
        tags in tag_sets(), pick: Index, truncate_at in prop::option::of(any::<Index>()),
    ) {
        let before = volume_with_tags(tags);
        let Ok(retirement) = try_retire(&before) else { return Ok(()) };
        let mut retired = before.with_tag_change(&retirement);
        let keys: Vec<String> =
            retired.tags.keys().filter(|key| key.starts_with(tags::REMOVED_TAGS_PREFIX)).cloned().collect();
        let key = pick.get(keys.as_slice());
        let value = retired.tags.remove(key).expect("the entry should exist");
        if let Some(truncate_at) = truncate_at {
            let length = truncate_at.index(value.chars().count());
            retired.tags.insert(key.clone(), value.chars().take(length).collect());
        }
        prop_assert_eq!(decode_saved_tags(&retired.tags), None);
        prop_assert_eq!(restore_original_tags(&retired), None);
    }
}

#[test]
fn saved_kops_tags_are_human_readable() {
    let retirement =
        try_retire(&old_volume("a").with_tag("team", "x")).expect("the tags should fit");
    assert_eq!(retirement.remove, kops_tags("a"));
    let encoded = "6;\
               17:15:KubernetesClusterk8s.example.com\
               4:27:Namea.etcd-main.k8s.example.com\
               16:7:k8s.io/etcd/maina/a,b,c\
               25:1:k8s.io/role/control-plane1\
               18:1:k8s.io/role/master1\
               37:5:kubernetes.io/cluster/k8s.example.comowned";
    let expected = tag_map([
        ("etcd-backup/retired-at", "2026-11-23T02:30:00Z"),
        ("etcd-backup/restore", ID),
        ("etcd-backup/replaced-by", "vol-new"),
        ("etcd-backup/was/1", encoded),
    ]);
    assert_eq!(retirement.write, expected);
}

#[test]
fn malformed_saved_tags_are_detected() {
    let longer = format!("{}x", retired_volume("a").tags["etcd-backup/was/1"]);
    for (key, value) in [
        ("1", longer.as_str()),
        ("2", "1:1:kv"),
        ("x", ""),
        ("1", ""),
        ("1", "99999999999999999999;"),
        ("1", "1;99:1:kv"),
    ] {
        let changed = retired_volume("a").with_tag(&format!("etcd-backup/was/{key}"), value);
        assert_eq!(
            (
                decode_saved_tags(&changed.tags),
                restore_original_tags(&changed)
            ),
            (None, None),
            "{:?}",
            changed.tags
        );
    }
}

#[test]
fn stale_saved_tags_are_ignored_and_removed() {
    let before = old_volume("a");
    let stale = (1..=4).fold(before.clone(), |volume, n| {
        volume.with_tag(&format!("etcd-backup/was/{n}"), "old")
    });
    let retirement = try_retire(&stale).expect("the tags should fit");
    let written = after_write(stale, &retirement);
    assert_eq!(
        decode_saved_tags(&written.tags),
        Some(discovery_tags(&before.tags))
    );
    assert_eq!(reinstate(written.with_tag_change(&retirement)), before);
}

#[test]
fn tags_changed_during_retirement_are_preserved() {
    let first = try_retire(&old_volume("a")).expect("the tags should fit");
    let half_retired = after_write(old_volume("a"), &first);
    // A tag changed after it was saved is restored with its latest value.
    let renamed = half_retired.clone().with_tag(tags::NAME, "another");
    let retired = renamed
        .clone()
        .with_tag_change(&try_retire(&renamed).expect("the tags should fit"));
    assert!(discovery_tags(&retired.tags).is_empty());
    assert_eq!(
        reinstate(retired),
        old_volume("a").with_tag(tags::NAME, "another")
    );
    // If a tag's value changes just before the call that removes it, the tag stays on the volume.
    let changed = renamed.with_tag_change(&first);
    assert_eq!(
        discovery_tags(&changed.tags),
        tag_map([(tags::NAME, "another")])
    );
    assert!(!first.is_removed(std::slice::from_ref(&half_retired)) && first.is_removed(&[changed]));
    // Unreadable saved tags are not overwritten, because they are the only copy of some originals.
    let unreadable = half_retired
        .without_tag(tags::NAME)
        .with_tag("etcd-backup/was/1", "changed");
    assert!(try_retire(&unreadable).is_err());
}
