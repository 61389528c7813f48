//! Restores in the standby region, with the source region gone.

use std::collections::BTreeSet;
use std::time::Duration;

use scenarios::disk::protokube_volume;
use scenarios::kops::KopsClusterBuilder;
use scenarios::{DiskFixture, clock};

use super::regions::{
    ETCD_CLUSTERS, Operator, POINT_AGE, assert_not_called, assert_restored_from, back_up,
    create_cluster, destroy_volumes, etcd_of, events_by_source, live_volumes, lose_region,
    main_event, mark_verified, member_of, point_of, put_disks, refusal_message, restored_snapshots,
    run_copy, seed_copies, seed_points, seed_standby, snapshots,
};
use super::*;
use crate::backup::hours_ago;

/// The zones of members a, b and c, in an order that no guess would have.
const SPEC_ZONES: [&str; 3] = ["eu-west-1c", "eu-west-1a", "eu-west-1b"];

/// Describes the volumes that `kops update cluster` creates in the standby.
fn blank_cluster() -> KopsClusterBuilder {
    KopsCluster::builder(CLUSTER)
        .zones(SPEC_ZONES)
        .members(["a", "b", "c"])
}

async fn zones_of_main(account: &LocalAccount) -> Vec<String> {
    let mut live = live_volumes(account).await;
    live.retain(|(etcd, _), _| *etcd == "main");
    live.into_values().map(|volume| volume.zone).collect()
}

fn first_step(response: &Value) -> &str {
    response["next_steps"][0].as_str().unwrap()
}

#[tokio::test]
async fn lost_region_is_restored_in_no_more_events_than_lost_volumes() {
    for is_verified in [true, false] {
        let source = LocalAws::account();
        let standby = source.in_region(STANDBY_REGION);
        let cluster = create_cluster(&source, KopsCluster::builder(CLUSTER), 24).await;
        seed_points(&cluster, POINT_AGE).await;
        if !is_verified {
            put_disks(&source, |snapshot| {
                DiskFixture::for_member(member_of(snapshot)).blocks
            })
            .await;
        }
        run_copy(&source, &standby, json!({})).await;
        if is_verified {
            mark_verified(&source, 0).await;
            mark_verified(&standby, 0).await;
        }
        destroy_volumes(&source).await;
        let local = Operator::start(&source).await.follow(json!({})).await;
        lose_region(&source).await;

        let responses = Operator::start(&standby).await.follow(json!({})).await;

        assert_restored_from(&standby, REGION, POINT_AGE).await;
        assert_not_called(&source).await;
        assert!(responses.len() <= local.len(), "{responses:#?}");
        for response in responses.iter().filter(|each| each["apply"].is_object()) {
            assert_eq!(response["source_region"], REGION);
            assert_eq!(response["apply"]["source_region"], REGION);
            assert!(response["apply"]["zones"].is_object(), "{response:#}");
        }
        let live = live_volumes(&standby).await;
        for original in cluster.volumes() {
            let name = &original.tags["Name"];
            let restored = live.values().find(|volume| volume.tags["Name"] == *name);
            for (key, value) in &original.tags {
                assert_eq!(restored.unwrap().tags.get(key), Some(value), "{name}");
            }
        }
    }
}

#[tokio::test]
async fn starting_over_after_first_stage_of_main_leads_to_events() {
    let source = LocalAws::account();
    let standby = source.in_region(STANDBY_REGION);
    seed_standby(&source, &standby, KopsCluster::builder(CLUSTER)).await;
    let operator = Operator::start(&standby).await;
    let main = operator.follow_to_plan(json!({})).await;
    assert_eq!(main["etcd_cluster"], "main");
    let applied = operator.send("restore", &main["apply"]).await;
    assert_eq!(applied["stage"], 1);
    assert_eq!(applied["source_region"], REGION);

    operator.follow(json!({})).await;

    assert_restored_from(&standby, REGION, POINT_AGE).await;
}

#[tokio::test]
async fn single_protokube_member_is_restored() {
    let source = LocalAws::account();
    let standby = source.in_region(STANDBY_REGION);
    let single = KopsCluster::builder(CLUSTER).single_node().etcd(["main"]);
    seed_points(&create_cluster(&source, single, 24).await, POINT_AGE).await;
    put_disks(&source, |_| protokube_volume("2.2.1-a")).await;
    run_copy(&source, &standby, json!({})).await;
    lose_region(&source).await;

    let responses = Operator::start(&standby).await.follow(json!({})).await;

    assert_eq!(responses.last().unwrap()["acceptance"]["protokube"], "ok");
    let restored = restored_snapshots(&standby, "main").await;
    assert_eq!(restored, snapshots(&standby).await);
    assert_not_called(&source).await;
}

#[tokio::test]
async fn region_lost_during_copy_restores_one_point_for_each_etcd_cluster() {
    for (unfinished, is_pending) in [("c", false), ("c", true), ("abc", true)] {
        let source = LocalAws::account();
        let standby = source.in_region(STANDBY_REGION);
        let cluster = seed_standby(&source, &standby, KopsCluster::builder(CLUSTER)).await;
        seed_points(&cluster, 1).await;
        run_copy(&source, &standby, json!({"etcd_cluster": "main"})).await;
        for copy in snapshots(&standby).await {
            if point_of(&copy) != hours_ago(1) || !unfinished.contains(member_of(&copy)) {
                continue;
            }
            if is_pending {
                standby.change_snapshots(&copy.id).state("pending").await;
            } else {
                let delete = standby.ec2().delete_snapshot().snapshot_id(&copy.id);
                delete.send().await.unwrap();
            }
        }
        mark_verified(&standby, 1000).await;
        lose_region(&source).await;

        Operator::start(&standby).await.follow(json!({})).await;

        for etcd in ETCD_CLUSTERS {
            let restored = restored_snapshots(&standby, etcd).await;
            let points: Vec<&str> = restored.iter().map(point_of).collect();
            // A quorum of the newer point is also a correct choice.
            assert!(
                points == vec![hours_ago(POINT_AGE); 3] || points == vec![hours_ago(1); 2],
                "{etcd}: {points:?}"
            );
        }
        assert_not_called(&source).await;
    }
}

#[tokio::test]
async fn blank_volumes_and_their_backups_hide_no_copy() {
    for (is_backed_up, is_verified) in [(false, false), (true, false), (true, true)] {
        let source = LocalAws::account();
        let standby = source.in_region(STANDBY_REGION);
        seed_standby(&source, &standby, KopsCluster::builder(CLUSTER)).await;
        lose_region(&source).await;
        create_cluster(&standby, blank_cluster(), 1).await;
        let operator = Operator::start(&standby).await;
        if is_backed_up {
            back_up(&standby, 0).await;
        }
        if is_verified {
            for etcd in ETCD_CLUSTERS {
                let local = json!({"source_region": STANDBY_REGION});
                let event = events::for_etcd_cluster(CLUSTER, etcd, local);
                operator.send("verify", &event).await;
            }
        }

        operator.follow(json!({})).await;

        assert_restored_from(&standby, REGION, POINT_AGE).await;
        assert_eq!(zones_of_main(&standby).await, SPEC_ZONES);
        assert_not_called(&source).await;
    }
}

#[tokio::test]
async fn policy_check_comes_before_source_is_stopped() {
    let source = LocalAws::account();
    let standby = source.in_region(STANDBY_REGION);
    seed_standby(&source, &standby, KopsCluster::builder(CLUSTER)).await;
    let operator = Operator::start(&standby).await;

    let plan = operator.follow_to_plan(json!({})).await;

    assert!(first_step(&plan).contains("policy"), "{plan:#}");
}

#[tokio::test]
async fn undo_brings_back_blank_volumes_and_copies_are_offered_again() {
    let source = LocalAws::account();
    let standby = source.in_region(STANDBY_REGION);
    seed_standby(&source, &standby, KopsCluster::builder(CLUSTER)).await;
    lose_region(&source).await;
    create_cluster(&standby, blank_cluster(), 1).await;
    let before = live_volumes(&standby).await;
    let operator = Operator::start(&standby).await;
    let plan = operator.follow_to_plan(json!({})).await;
    let applied = operator.send("restore", &plan["apply"]).await;
    assert_ne!(live_volumes(&standby).await, before);

    let undone = operator.send("restore", &applied["undo"]).await;

    assert_eq!(undone["outcome"], "undone");
    assert!(first_step(&undone).contains("blank"), "{undone:#}");
    assert_eq!(live_volumes(&standby).await, before);
    let again = operator.follow_to_plan(json!({})).await;
    assert_eq!(again["apply"]["source_region"], REGION, "{again:#}");
    assert_not_called(&source).await;
}

#[tokio::test]
async fn after_failover_status_is_true_and_local_backups_win() {
    let source = LocalAws::account();
    let standby = source.in_region(STANDBY_REGION);
    seed_standby(&source, &standby, KopsCluster::builder(CLUSTER)).await;
    lose_region(&source).await;
    let operator = Operator::start(&standby).await;
    operator.follow(json!({})).await;
    clock::skip(Duration::from_hours(1));

    back_up(&standby, -1).await;
    mark_verified(&standby, 1000).await;

    let status = standby_shell(&standby).run_json("status").await;
    let etcd_clusters = status["etcd_clusters"].as_array().unwrap();
    assert_eq!(etcd_clusters.len(), 2, "{status:#}");
    for etcd in etcd_clusters {
        assert_eq!(etcd["need"], "nothing", "{status:#}");
        assert_eq!([&etcd["volumes"], &etcd["points"]], [3, 1]);
        assert_eq!(etcd["verified"], hours_ago(-1));
    }

    destroy_volumes(&standby).await;
    for first in [json!({}), main_event(json!({}))] {
        let plan = operator.follow_to_plan(first).await;
        assert!(plan["apply"].is_object(), "{plan:#}");
        assert_eq!(plan["recovery_point"], hours_ago(-1));
        assert_eq!(plan.get("source_region"), None);
    }
    assert_not_called(&source).await;
}

#[tokio::test]
async fn guessed_zones_exist_unless_lookup_fails() {
    // This region has no zone b.
    const TOKYO: &str = "ap-northeast-1";
    const LOOKUP: &str = "DescribeAvailabilityZones";
    let source = LocalAws::account();
    let standby = source.in_region(TOKYO);
    let main = KopsCluster::builder(CLUSTER).etcd(["main"]);
    seed_standby(&source, &standby, main).await;
    let operator = Operator::start(&standby).await;
    let assert_guess = async |letters: [&str; 3]| {
        let event = main_event(json!({"source_region": REGION}));
        let refused = operator.send("plan", &event).await;
        assert_eq!(refused.get("apply"), None, "{refused:#}");
        let guess = refused["plan"]["zones"].as_object().unwrap().values();
        let guess: BTreeSet<String> = guess.map(|zone| zone.as_str().unwrap().into()).collect();
        let expected = letters.map(|letter| format!("{TOKYO}{letter}"));
        assert_eq!(guess, BTreeSet::from(expected));
    };

    assert_guess(["a", "c", "d"]).await;

    let lookups = standby.fail_next(LOOKUP).always();
    lookups.with_error("UnauthorizedOperation", 403).await;
    assert_guess(["a", "b", "c"]).await;

    standby.clear_faults().await;
    let lookups = standby.on_next(LOOKUP).always();
    lookups.delay_request(Duration::from_hours(1)).await;
    assert_guess(["a", "b", "c"]).await;
}

#[tokio::test]
async fn zones_come_from_event_and_then_from_other_etcd_cluster() {
    const TYPED_ZONES: [&str; 3] = ["eu-west-1b", "eu-west-1c", "eu-west-1a"];
    let source = LocalAws::account();
    let standby = source.in_region(STANDBY_REGION);
    let cluster = create_cluster(&source, KopsCluster::builder(CLUSTER), 24).await;
    seed_copies(&cluster, &source, &standby, POINT_AGE).await;
    mark_verified(&standby, 0).await;
    create_cluster(&standby, blank_cluster().etcd(["events"]), 1).await;
    let operator = Operator::start(&standby).await;
    let by_member = |zones: [&str; 3]| json!({"a": zones[0], "b": zones[1], "c": zones[2]});

    let mut event = main_event(json!({"source_region": REGION}));
    let inferred = operator.send("plan", &event).await;
    event["zones"] = by_member(TYPED_ZONES);
    let typed = operator.send("plan", &event).await;

    assert_eq!(inferred["apply"]["zones"], by_member(SPEC_ZONES));
    assert_eq!(typed["apply"]["zones"], by_member(TYPED_ZONES));
}

#[tokio::test]
async fn readiness_check_fails_if_policy_denies_volumes_from_copies() {
    let source = LocalAws::account();
    let standby = source.in_region(STANDBY_REGION);
    seed_standby(&source, &standby, KopsCluster::builder(CLUSTER)).await;
    lose_region(&source).await;
    let restore = standby_function("restore", &standby).start().await;

    let ready = restore.invoke(json!({"check": true})).await.unwrap();

    assert_eq!(ready["outcome"], "ready", "{ready:#}");
    let checked = ready["checked"].as_array().unwrap();
    for etcd in ETCD_CLUSTERS {
        let fields = json!({"source_region": REGION, "recovery_point": hours_ago(POINT_AGE)});
        let expected = events::for_etcd_cluster(CLUSTER, etcd, fields);
        assert!(checked.contains(&expected), "{ready:#}");
    }

    for copy in snapshots(&standby).await {
        if etcd_of(&copy) == "events" {
            let calls = standby.fail_next("CreateVolume").on_snapshot(&copy.id);
            let denial = calls.always().with_error("UnauthorizedOperation", 403);
            denial.await;
        }
    }
    let denied = restore.invoke(json!({"check": true})).await.unwrap();
    assert_eq!(denied["outcome"], "not_ready", "{denied:#}");
    assert_eq!(denied["problems"][0]["cluster"], CLUSTER);
    assert_eq!(restore.metric("NotReady", &[]), [0.0, 1.0]);
    assert!(standby.writes().await.is_empty());
    assert_not_called(&source).await;
}

#[tokio::test]
async fn recover_with_only_copies_refuses_and_names_plan_event() {
    let source = LocalAws::account();
    let standby = source.in_region(STANDBY_REGION);
    seed_standby(&source, &standby, KopsCluster::builder(CLUSTER)).await;
    lose_region(&source).await;
    let recover = standby_function("recover", &standby);
    let store = "s3://state/{cluster}/backups/etcd/{etcd_cluster}";
    let recover = recover.env("STORE", store).start().await;

    let refused = recover.invoke(json!({"cluster": CLUSTER})).await.unwrap();
    let check = recover.invoke(json!({"check": true})).await.unwrap();

    assert_eq!(check["outcome"], "ready", "{check:#}");
    assert_eq!(check["checked"], json!([]));
    let suggested = events_by_source(refusal_message(&refused, "NoSuchRecoveryPoint"));
    let operator = Operator::start(&standby).await;
    let plan = operator.follow_to_plan(suggested[REGION].clone()).await;
    assert_eq!(plan["apply"]["source_region"], REGION, "{plan:#}");
    assert!(standby.writes().await.is_empty());
}

#[tokio::test]
async fn etcd_cluster_without_copies_holds_back_the_nodes() {
    let source = LocalAws::account();
    let standby = source.in_region(STANDBY_REGION);
    seed_standby(
        &source,
        &standby,
        KopsCluster::builder(CLUSTER).etcd(["main"]),
    )
    .await;
    create_cluster(&standby, blank_cluster(), 0).await;
    let operator = Operator::start(&standby).await;

    let plan = operator.follow_to_plan(json!({})).await;
    let applied = operator.send("restore", &plan["apply"]).await;

    let suggestion = applied["suggestion"].to_string();
    assert!(suggestion.contains("events"), "{applied:#}");
}

/// Returns a joint event without its other etcd clusters.
fn first_part(event: &Value) -> Value {
    let mut first = event.clone();
    first.as_object_mut().unwrap().remove("also").unwrap();
    first
}

#[tokio::test]
async fn interrupted_restore_of_main_holds_back_the_nodes() {
    let source = LocalAws::account();
    let standby = source.in_region(STANDBY_REGION);
    seed_standby(&source, &standby, KopsCluster::builder(CLUSTER)).await;
    let operator = Operator::start(&standby).await;
    let main = operator.follow_to_plan(json!({})).await;
    let copy = main["apply"]["snapshots"]["c"].as_str().unwrap();
    let calls = standby.fail_next("CreateVolume").on_snapshot(copy);
    calls
        .always()
        .with_error("UnauthorizedOperation", 403)
        .await;
    let interrupted = operator.restore.invoke(first_part(&main["apply"])).await;
    assert_eq!(interrupted.unwrap_err().error_type, "RestoreInterrupted");

    let events = operator.follow_to_plan(json!({})).await;
    let applied = operator.send("restore", &events["apply"]).await;

    assert_eq!(applied["etcd_cluster"], "events");
    assert_eq!(applied["plan"]["etcd_cluster"], "main", "{applied:#}");
}

#[tokio::test]
async fn readiness_check_fails_without_a_usable_copy() {
    let source = LocalAws::account();
    let standby = source.in_region(STANDBY_REGION);
    let main = create_cluster(&source, KopsCluster::builder(CLUSTER).etcd(["main"]), 48).await;
    seed_copies(&main, &source, &standby, 30).await;
    for copy in snapshots(&standby).await {
        standby.change_snapshots(&copy.id).state("error").await;
    }
    let restore = standby_function("restore", &standby).start().await;

    let checked = restore.invoke(json!({"check": true})).await.unwrap();

    assert_eq!(checked["outcome"], "not_ready", "{checked:#}");
}

#[tokio::test]
async fn wiped_cluster_of_the_standby_comes_before_a_healthy_source() {
    const OWN: &str = "own.example.com";
    let source = LocalAws::account();
    let standby = source.in_region(STANDBY_REGION);
    let own = KopsCluster::builder(OWN).zones(SPEC_ZONES).etcd(["main"]);
    let own = create_cluster(&standby, own, 24).await;
    seed_points(&own, 1).await;
    mark_verified(&standby, 1000).await;
    seed_points(&own, 0).await;
    seed_standby(&source, &standby, KopsCluster::builder(CLUSTER)).await;

    let listed = Operator::start(&standby)
        .await
        .send("plan", &json!({}))
        .await;

    assert_eq!(listed["plan"]["cluster"], OWN, "{listed:#}");
    assert_eq!(listed["plan"]["recovery_point"], hours_ago(1));
}

#[tokio::test]
async fn copy_that_arrives_during_a_failover_repeats_no_restore() {
    for has_time_limit in [false, true] {
        let source = LocalAws::account();
        let standby = source.in_region(STANDBY_REGION);
        let cluster = seed_standby(&source, &standby, KopsCluster::builder(CLUSTER)).await;
        let operator = Operator::start(&standby).await;
        let limit = has_time_limit.then(|| hours_ago(POINT_AGE - 1));
        let first = main_event(json!({"source_region": REGION, "at": limit}));
        let copy_later_point = async || {
            clock::skip(Duration::from_mins(1));
            seed_points(&cluster, 0).await;
            run_copy(&source, &standby, json!({})).await;
            mark_verified(&standby, 1000).await;
        };
        let main = operator.follow_to_plan(first).await;
        let main = operator.send("restore", &first_part(&main["apply"])).await;
        if has_time_limit {
            copy_later_point().await;
        }
        let events = operator.follow_to_plan(main["plan"].clone()).await;
        let events = operator.send("restore", &events["apply"]).await;
        assert_eq!(events.get("plan"), None, "{events:#}");
        let first_stages = live_volumes(&standby).await;
        let ids: Vec<&str> = first_stages.values().map(|it| it.id.as_str()).collect();
        standby.attach_backdated(&ids, 90).await;
        if !has_time_limit {
            copy_later_point().await;
        }

        operator.send("restore", &main["then"]).await;
        let last = operator.send("restore", &events["then"]).await;

        assert_eq!(last.get("plan"), None, "{last:#}");
        assert_restored_from(&standby, REGION, POINT_AGE).await;
    }
}
