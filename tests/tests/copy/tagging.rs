//! The tags that a copy gets from its original.

use scenarios::tags;

use super::*;

#[tokio::test]
async fn copy_has_original_tags_except_verdict_and_pin() {
    let account = LocalAws::account();
    let cluster = create_source(&account).await;
    let point = cluster.verified_point("main", POINT);
    point.pinned().tagged("team", "storage").await;
    let copy = start_copy_with(&account, &[("SNAPSHOT_TAGS", "CostCenter=42")]).await;

    run_at(&account, &copy, FIRST_RUN).await.unwrap();

    let copies = standby_snapshots(&account).await;
    assert_eq!(copies.len(), 3);
    for snapshot in copies {
        let original = account.snapshot(original_of(&snapshot).unwrap()).await;
        let mut expected = original.unwrap().tags;
        expected.retain(|key, _| key != VERIFIED && key != "etcd-backup/keep");
        expected.extend(tags::from_pairs([
            (COPIED_FROM, REGION),
            ("CostCenter", "42"),
        ]));
        assert_eq!(snapshot.tags, expected);
    }
}

/// EC2 rejects a request that passes on `aws:` tags (cloud-custodian#6782).
#[tokio::test]
async fn reserved_and_surplus_tags_are_left_out() {
    let account = LocalAws::account();
    let (_, originals) = seed_source(&account).await;
    let mut full = account.snapshot(&originals["a"]).await.unwrap().tags;
    let required = full.clone();
    full.extend((required.len()..50).map(|number| (format!("Label-{number}"), "x".to_owned())));
    full.insert("aws:backup:source-resource".to_owned(), "x".to_owned());
    account.set_snapshot_tags(&originals["a"], &full).await;
    let copy = start_copy_with(&account, &[("SNAPSHOT_TAGS", "team=storage")]).await;

    run_at(&account, &copy, FIRST_RUN).await.unwrap();

    assert_copied_once(&account, originals.values()).await;
    let mut copies = standby_snapshots(&account).await;
    copies.retain(|snapshot| original_of(snapshot) == Some(originals["a"].as_str()));
    let tags = &copies[0].tags;
    // A verdict and a pin must still fit.
    assert_eq!(tags.len(), 48);
    for (key, value) in &required {
        assert_eq!(tags.get(key), Some(value), "{key}");
    }
    assert_eq!(tags[COPIED_FROM], REGION);
    assert_eq!(tags["team"], "storage");
}

#[tokio::test]
async fn tag_that_a_policy_forbids_is_left_out() {
    let account = LocalAws::account();
    let cluster = create_source(&account).await;
    let point = cluster.past_point("main", POINT);
    let originals = point.tagged("forbidden", "x").await;
    account
        .fail_next("CopySnapshot")
        .body_contains("Key=forbidden")
        .always()
        .with_error("UnauthorizedOperation", 403)
        .await;
    let copy = start_copy(&account).await;

    run_at(&account, &copy, FIRST_RUN).await.unwrap();

    assert_copied_once(&account, originals.values()).await;
}

#[tokio::test]
async fn denied_copy_is_tried_twice_at_most() {
    let account = LocalAws::account();
    seed_source(&account).await;
    account
        .fail_next("CopySnapshot")
        .always()
        .with_error("UnauthorizedOperation", 403)
        .await;
    let copy = start_copy(&account).await;

    let error = expect_incomplete(run_at(&account, &copy, FIRST_RUN).await);

    assert_eq!(actions(&error.result()), ["failed"; 3]);
    assert!(account.calls("CopySnapshot").await.len() <= 6);
}
