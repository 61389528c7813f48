//! The fields that the manual or a message says to add, each added to the event that the operator
//! holds at that moment.

use super::joint::{OLDER_POINT, live_volumes, rollback_event, six_volumes};
use super::*;

const BOTH: [&str; 2] = ["main", "events"];
const OLD_ZONE: &str = "eu-central-1a";
const NEW_ZONE: &str = "eu-central-1b";
const KEY: &str = "arn:aws:kms:eu-central-1:123456789012:key/0a1b2c3d-0a1b-0a1b-0a1b-0a1b2c3d4e5f";

/// Creates one node with the volumes of both etcd clusters. `events` has its point at this time.
async fn running_node<'a>(account: &'a LocalAccount, events_point: &str) -> KopsCluster<'a> {
    account.freeze_clock("2026-11-01T00:00:00Z").await;
    let cluster = KopsCluster::builder(CLUSTER).single_node();
    let cluster = cluster.create(account).await;
    account.reset_clock().await;
    cluster.verified_point("main", POINT).await;
    cluster.verified_point("events", events_point).await;
    let node = cluster.attach("main", "a").await;
    let events = cluster.volume("events", "a");
    account.attach(events, &node, "/dev/xvdv").await;
    cluster
}

async fn destroy_all(cluster: &mut KopsCluster<'_>) {
    for etcd in BOTH {
        for member in MEMBERS {
            cluster.destroy_volume(etcd, member).await;
        }
    }
}

/// Sends the event, and then each response's `plan`, until one has an `apply`. Returns that plan.
async fn plan_until_ready(restore: &RunningFunction, mut event: Value) -> Value {
    for _ in 0..4 {
        let planned = restore.invoke(event).await.unwrap();
        if planned["apply"].is_object() {
            return planned;
        }
        assert!(planned["plan"].is_object(), "{planned:#}");
        event = planned["plan"].clone();
    }
    panic!("the suggested events should lead to an apply");
}

async fn restore_from(restore: &RunningFunction, event: Value) {
    let planned = plan_until_ready(restore, event).await;
    restore.invoke(planned["apply"].clone()).await.unwrap();
}

/// Returns the event that an operator has after the first message that says how to plan again:
/// the message's own, or else the response's `plan` with the message's fields.
fn advised_event(planned: &Value, list: &str) -> Value {
    let messages = planned[list].as_array().unwrap().iter();
    let pieces = messages.flat_map(|it| it["advice"].as_array().into_iter().flatten());
    for remedy in pieces.map(|piece| &piece["do"]) {
        if remedy["send"]["restore"].is_object() {
            return remedy["send"]["restore"].clone();
        }
        if remedy["plan_again"].is_object() {
            return with_fields(&planned["plan"], remedy["plan_again"].clone());
        }
    }
    panic!("no advice in {list}: {planned:#}");
}

/// Returns a property of each restored volume that a node would use for this etcd cluster.
async fn restored<T>(
    account: &LocalAccount,
    etcd: &str,
    property: impl Fn(SimulatedVolume) -> T,
) -> Vec<T> {
    let mut volumes = live_volumes(account).await;
    let key = format!("k8s.io/etcd/{etcd}");
    volumes.retain(|it| it.snapshot.is_some() && it.tags.contains_key(&key));
    volumes.into_iter().map(property).collect()
}

/// docs/restore.md, "Move a single member to another zone".
#[tokio::test]
async fn zone_moves_every_etcd_cluster_of_the_node() {
    for events_point in [POINT, OLDER_POINT] {
        let account = LocalAws::account();
        running_node(&account, events_point).await;
        let restore = start_restore(&account).await;
        let typed = main_event(json!({"etcd_cluster": "main,events"}));
        let suggested = restore.invoke(typed).await.unwrap()["plan"].take();
        let added = json!({"replace": true, "zone": NEW_ZONE, "allow_attached": true});

        restore_from(&restore, with_fields(&suggested, added)).await;

        for etcd in BOTH {
            let zones = restored(&account, etcd, |it| it.zone).await;
            assert_eq!(zones, [NEW_ZONE], "{etcd} with {suggested}");
        }
    }
}

#[tokio::test]
async fn zones_of_one_part_are_refused_with_the_event_for_all() {
    let account = LocalAws::account();
    six_volumes(&account, "").await;
    let restore = start_restore(&account).await;
    let moved = json!({"etcd_cluster": "events", "replace": true, "zones": {"a": NEW_ZONE}});
    let event = main_event(json!({"replace": true, "also": [moved]}));

    let refused = restore.invoke(event).await.unwrap();

    assert_eq!(refusal_types(&refused), ["ZonesSplit"]);
    assert_eq!(refused.get("apply"), None);
    restore_from(&restore, advised_event(&refused, "refusals")).await;
    let zones = live_volumes(&account).await.into_iter().map(|it| it.zone);
    assert_eq!(zones.filter(|zone| zone == OLD_ZONE).count(), 0);
}

#[tokio::test]
async fn etcd_cluster_that_stays_in_the_other_zone_is_named_until_both_have_moved() {
    let account = LocalAws::account();
    running_node(&account, POINT).await;
    let restore = start_restore(&account).await;
    let rollback =
        main_event(json!({"replace": true, "allow_attached": true, "allow_split_zones": true}));
    let moved = with_fields(&rollback, json!({"zone": NEW_ZONE}));
    let names = |planned: &Value, etcd: &str| {
        let mut warnings = planned["warnings"].as_array().unwrap().iter();
        let phrase = format!("etcd {etcd} stays in");
        text(&planned["summary"]).contains(&phrase)
            && warnings.any(|it| text(&it["message"]).contains(&phrase))
    };

    let main = restore.invoke(moved.clone()).await.unwrap();
    assert!(names(&main, "events"), "{main:#}");
    restore.invoke(main["apply"].clone()).await.unwrap();

    for (event, is_split) in [(rollback, true), (moved, false)] {
        let event = with_fields(&event, json!({"etcd_cluster": "events"}));
        let planned = restore.invoke(event).await.unwrap();
        assert_eq!(names(&planned, "main"), is_split, "{planned:#}");
    }
}

#[tokio::test]
async fn current_size_reaches_only_the_etcd_clusters_that_were_enlarged() {
    for (enlarged, is_lost) in [(&BOTH[..1], false), (&BOTH[1..], true), (&BOTH[..], false)] {
        let account = LocalAws::account();
        let mut cluster = six_volumes(&account, "").await;
        for etcd in enlarged {
            for member in MEMBERS {
                let modify = account.ec2().modify_volume().size(40);
                let modify = modify.volume_id(cluster.volume(etcd, member));
                modify.send().await.unwrap();
            }
            cluster.verified_point(etcd, "2026-11-23T03:00:00Z").await;
        }
        if is_lost {
            destroy_all(&mut cluster).await;
        }
        let restore = start_restore(&account).await;
        let event = with_fields(&rollback_event(), json!({"recovery_point": POINT}));
        restore_from(&restore, event).await;

        for etcd in BOTH {
            let size = if enlarged.contains(&etcd) { 40 } else { 20 };
            let sizes = restored(&account, etcd, |it| it.size).await;
            assert_eq!(sizes, [size; 3], "{etcd}, after enlarging {enlarged:?}");
        }
    }
}

#[tokio::test]
async fn lost_volumes_that_were_encrypted_since_the_point_get_their_key_again() {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    let volumes: Vec<String> = cluster.volumes().map(|it| it.id.clone()).collect();
    for (key, point) in [(None, OLDER_POINT), (Some(KEY), POINT)] {
        for volume in &volumes {
            account.change_volumes(volume).encrypted_with(key).await;
        }
        for etcd in BOTH {
            for snapshot in cluster.verified_point(etcd, point).await.values() {
                account.change_snapshots(snapshot).encrypted_with(key).await;
            }
        }
    }
    destroy_all(&mut cluster).await;
    let restore = start_restore(&account).await;
    let event = json!({"etcd_cluster": "main,events", "recovery_point": OLDER_POINT});

    restore_from(&restore, main_event(event)).await;

    for etcd in BOTH {
        let keys = restored(&account, etcd, |it| it.kms_key.unwrap_or_default()).await;
        assert_eq!(keys, [KEY; 3], "{etcd}");
    }
}

#[tokio::test]
async fn suggested_members_reach_only_the_etcd_cluster_with_the_bad_snapshot() {
    let point = "2026-11-23T03:00:00Z";
    let corrupt = tags::from_pairs([("etcd-backup/verified", "corrupt reason=no WAL")]);
    for is_missing in [true, false] {
        let account = LocalAws::account();
        let cluster = six_volumes(&account, "").await;
        cluster.verified_point("main", point).await;
        let events = cluster.verified_point("events", point);
        if is_missing {
            events.without_member("a").await;
        } else {
            account.tag(&events.await["a"], &corrupt).await;
        }
        let restore = start_restore(&account).await;
        let event = with_fields(&rollback_event(), json!({"recovery_point": point}));
        let mut refused = restore.invoke(event).await.unwrap();

        // Added to a list of names, these fields would leave out a member of `main` too.
        assert!(!refused["refusals"].to_string().contains("`members`"));
        restore_from(&restore, refused["plan"].take()).await;
        assert_eq!(restored(&account, "main", |_| ()).await.len(), 3);
        assert_eq!(restored(&account, "events", |_| ()).await.len(), 2);
    }
}

/// docs/restore.md, "Plan options" and "Restore during a zone outage".
#[tokio::test]
async fn options_of_the_manual_reach_both_etcd_clusters_of_the_suggested_event() {
    let settings = json!({"size": 30, "volume_type": "io2", "iops": 1000, "kms_key": KEY});
    let first_stage = json!({"members": ["b", "c"], "others": "empty"});
    let zones = json!({"zones": {"b": OLD_ZONE}, "allow_unordered": true});
    let account = LocalAws::account();
    destroy_all(&mut six_volumes(&account, "main").await).await;
    let restore = start_restore(&account).await;
    let listed = restore.invoke(json!({})).await.unwrap();
    let added = with_fields(&with_fields(&settings, first_stage), zones);

    restore_from(&restore, with_fields(&listed["plan"], added)).await;

    for etcd in BOTH {
        let describe = |it: SimulatedVolume| {
            let key = it.kms_key.unwrap_or_default();
            format!(
                "{} {} {} {:?} {key}",
                it.zone, it.size, it.volume_type, it.iops
            )
        };
        let mut volumes = restored(&account, etcd, describe).await;
        volumes.sort();
        let expected =
            [OLD_ZONE, "eu-central-1c"].map(|it| format!("{it} 30 io2 Some(1000) {KEY}"));
        assert_eq!(volumes, expected, "{etcd}");
    }
}
