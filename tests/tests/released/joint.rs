//! Records a joint restore, and tests that a later version can apply, finish and undo it.

use jiff::Timestamp;
use scenarios::resources::SimulatedVolume;
use scenarios::{DiskFixture, KopsCluster, events};

use super::cases::add;
use super::*;

const POINT: &str = "2026-11-22T11:00:00Z";

/// `main` needs two stages, and `events` one.
const DISK_SETS: [(&str, &str); 2] = [("main", "3.5-skewed-1"), ("events", "3.5-close-0")];

pub(super) async fn record() {
    let account = LocalAws::account();
    account.freeze_clock("2026-11-21T12:00:00Z").await;
    let cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    let start = async |name| TestFunction::named(name).account(&account).start().await;
    account.freeze_clock("2026-11-22T11:00:02Z").await;
    let backup = start("backup").await;
    backup.invoke(events::scheduled(POINT)).await.unwrap();
    let snapshots = account.snapshots().await;
    let verify = start("verify").await;
    for (etcd, set) in DISK_SETS {
        for member in MEMBERS {
            let volume = cluster.volume(etcd, member);
            let snapshot = snapshots.iter().find(|it| it.volume == volume).unwrap();
            let disk = DiskFixture::from_set(set, member);
            account.put_disk(&snapshot.id, &disk.blocks).await;
        }
        let event = events::for_etcd_cluster(CLUSTER, etcd, json!({}));
        verify.invoke(event).await.unwrap();
    }

    let before = account.dump_state().await;
    let restore = start("restore").await;
    let event = json!({"cluster": CLUSTER, "etcd_cluster": "main,events", "replace": true});
    let apply = restore.invoke(event).await.unwrap()["apply"].take();
    let first = restore.invoke(apply.clone()).await.unwrap();
    assert!(first["then"].is_object(), "{first:#}");
    let volumes = account.dump_state().await["volumes"].take();
    let recording = json!({
        "account": before, "apply": apply,
        "volumes": volumes, "then": first["then"], "undo": first["undo"]
    });
    add("joint", [recording]);
}

async fn live_volumes(account: &LocalAccount) -> Vec<SimulatedVolume> {
    let is_etcd_tag = |key: &String| key.starts_with("k8s.io/etcd/");
    let mut volumes = account.volumes().await;
    volumes.retain(|volume| volume.tags.keys().any(is_etcd_tag));
    volumes
}

async fn restored_count(account: &LocalAccount) -> usize {
    let live = live_volumes(account).await;
    live.iter().filter(|it| it.snapshot.is_some()).count()
}

#[tokio::test]
async fn saved_events_apply_finish_and_undo_a_joint_restore() {
    for recorded in cases("joint") {
        let account = load_account(&recorded).await;
        let before = live_volumes(&account).await;
        // A plan is valid for one day, and its ID starts with its creation time.
        let id = recorded["apply"]["id"].as_str().unwrap();
        let planned: Timestamp = id.split_once('-').unwrap().0.parse().unwrap();
        let restore = TestFunction::named("restore").account(&account);
        let restore = restore.with_start_time(planned).start().await;
        restore.invoke(recorded["apply"].clone()).await.unwrap();
        assert_eq!(restored_count(&account).await, 5, "{}", recorded.version);

        let account = load_account_with_volumes(&recorded, &recorded["volumes"]).await;
        let restore = start_restore(&account).await;
        let mut then = recorded["then"].clone();
        then["allow_unattached"] = json!(true);
        restore.invoke(then).await.unwrap();
        assert_eq!(restored_count(&account).await, 6, "{}", recorded.version);

        restore.invoke(recorded["undo"].clone()).await.unwrap();
        assert_eq!(live_volumes(&account).await, before, "{}", recorded.version);
    }
}
