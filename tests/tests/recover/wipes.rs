//! The question that `recover` asks after etcd was wiped.

use std::time::Duration;

use scenarios::DiskFixture;

use super::*;

const BOTH: [&str; 2] = ["main", "events"];

/// Takes a backup, and another after each wipe of the listed etcd clusters. Returns the points.
async fn wipe_in_turn(plane: &ControlPlane<'_>, wipes: &[&[&str]]) -> Vec<Value> {
    let shell = plane.cli();
    let mut points = Vec::new();
    for wiped in [&[][..]].iter().chain(wipes) {
        for etcd in *wiped {
            for member in ALL_MEMBERS {
                let volume = plane.kops.volume(etcd, member);
                let new_etcd = DiskFixture::for_member(member);
                plane.overwrite(volume, &new_etcd.blocks).await;
            }
        }
        points.push(shell.run_json("backup").await["slot"].take());
        shell.run_json("verify --etcd-cluster main").await;
        shell.run_json("verify --etcd-cluster events").await;
        clock::skip(Duration::from_mins(10));
    }
    points
}

#[tokio::test]
async fn answer_covers_each_etcd_cluster_that_was_wiped_in_the_same_interval() {
    let (main, events) = (&BOTH[..1], &BOTH[1..]);
    for (wipes, expected) in [
        (&[&BOTH[..]][..], &[("main", 0), ("events", 0)]),
        (&[events, main], &[("main", 1), ("events", 0)]),
    ] {
        let account = LocalAws::account();
        let cluster = KopsCluster::builder(CLUSTER).create(&account).await;
        let old_etcd = |member: &str| DiskFixture::from_set("3.5-close-0", member);
        let plane = cluster.start_with_disks(old_etcd).await;
        let points = wipe_in_turn(&plane, wipes).await;
        let recover = plane.recover_function().start().await;

        let asked = recover.invoke(json!({})).await.unwrap();

        let questions = asked["refusals"].as_array().unwrap();
        assert_eq!(questions.len(), wipes.len(), "{asked:#}");
        let mut planned = Vec::new();
        for question in questions {
            let mut pieces = question["advice"].as_array().unwrap().iter();
            let oldest = pieces.rfind(|it| it["do"]["recover"].is_object()).unwrap();
            let plan = recover
                .invoke(oldest["do"]["recover"].clone())
                .await
                .unwrap();
            assert_eq!(plan["outcome"], "planned", "{plan:#}");
            planned.extend(plan["etcd_clusters"].as_array().unwrap().clone());
        }
        planned.retain(|it| it["recovery_point"].is_string());
        for (etcd, index) in expected {
            let plan = planned.iter().find(|it| it["etcd_cluster"] == *etcd);
            assert_eq!(plan.unwrap()["recovery_point"], points[*index], "{etcd}");
        }
    }
}
