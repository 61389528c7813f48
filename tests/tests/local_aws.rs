//! Tests of the harness itself: the scenarios rely on what it sets up.

use std::time::Duration;

use jiff::SignedDuration;
use scenarios::disk::{BLOCK_SIZE, SparseBlocks};
use scenarios::{KopsCluster, LocalAws, RawSnapshot, RawVolume, tags};

#[tokio::test]
async fn cluster_has_tagged_volume_per_member() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder("k8s.example.com")
        .create(&account)
        .await;

    let volumes = account.volumes().await;

    assert_eq!(volumes.len(), 6);
    let volume = volumes
        .iter()
        .find(|volume| volume.id == cluster.volume("events", "b"))
        .unwrap();
    assert_eq!(
        volume.tags,
        tags::from_pairs([
            ("Name", "b.etcd-events.k8s.example.com"),
            ("KubernetesCluster", "k8s.example.com"),
            ("k8s.io/etcd/events", "b/a,b,c"),
            ("k8s.io/role/master", "1"),
            ("k8s.io/role/control-plane", "1"),
            ("kubernetes.io/cluster/k8s.example.com", "owned"),
        ])
    );
    assert_eq!(
        (
            volume.zone.as_str(),
            volume.volume_type.as_str(),
            volume.size
        ),
        ("eu-central-1b", "gp3", 20)
    );
    assert_eq!(
        (volume.iops, volume.throughput, volume.encrypted),
        (Some(3000), Some(125), true)
    );
}

#[tokio::test]
async fn accounts_are_isolated() {
    let (first, second) = (LocalAws::account(), LocalAws::account());
    KopsCluster::builder("k8s.example.com").create(&first).await;

    assert!(second.volumes().await.is_empty());
    assert!(
        second
            .all_calls()
            .await
            .iter()
            .all(|call| call.action == "DescribeVolumes")
    );
}

#[tokio::test]
async fn volumes_can_be_destroyed_replaced_and_attached() {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder("k8s.example.com")
        .single_node()
        .create(&account)
        .await;
    assert_eq!(cluster.get("main", "a").tags["k8s.io/etcd/main"], "a/a");

    let lost = cluster.destroy_volume("main", "a").await;
    let before = cluster.volume("events", "a").to_owned();
    let new = cluster.replace("events", "a").await;
    let instance = cluster.attach("events", "a").await;

    assert!(account.volume(&lost).await.is_none() && account.volume(&before).await.is_none());
    let volume = account.volume(&new).await.unwrap();
    assert_eq!(
        (volume.instance.as_deref(), volume.state.as_str()),
        (Some(instance.as_str()), "in-use")
    );
}

#[tokio::test]
async fn seeded_points_match_backup_format() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder("k8s.example.com")
        .cloud_labels([("team", "x")])
        .create(&account)
        .await;
    account.set_page_size(2).await;

    let late = SignedDuration::from_secs(7);
    let point = cluster
        .past_point("main", "2026-11-22T02:00:00Z")
        .without_member("c")
        .with_delay("b", late)
        .pinned()
        .await;
    cluster
        .seed_hourly_points("events", "2026-11-22T02:00:00Z", 2)
        .await;

    let snapshots = account.snapshots().await;
    assert_eq!(snapshots.len(), 2 + 6);
    let b = snapshots
        .iter()
        .find(|snapshot| snapshot.id == point["b"])
        .unwrap();
    assert_eq!(b.volume, cluster.volume("main", "b"));
    assert_eq!(
        (b.state.as_str(), b.start_time.to_string().as_str()),
        ("completed", "2026-11-22T02:00:09Z")
    );
    assert_eq!(
        (b.tags["team"].as_str(), b.tags["etcd-backup/keep"].as_str()),
        ("x", "true")
    );
    assert_eq!(b.tags["etcd-backup/recovery-point"], "2026-11-22T02:00:00Z");
    let (volume_tag, settings) = (
        &b.tags["etcd-backup/volume"],
        "type=gp3 size=20 iops=3000 throughput=125",
    );
    let start = format!(
        "id={} {settings} zone=eu-central-1b encrypted=true kms=",
        b.volume
    );
    assert!(
        volume_tag.starts_with(&start) && volume_tag.ends_with(" made=blank"),
        "{volume_tag}"
    );
    assert_eq!(b.owner, account.id());
}

#[tokio::test]
async fn snapshots_can_be_seeded_for_deleted_volumes() {
    let account = LocalAws::account();

    let owned = RawSnapshot::new("vol-0aaaaaaaaaaaaaaaa", "2026-11-22T02:00:00Z")
        .tagged([("k", "v")])
        .state("error");
    let shared =
        RawSnapshot::new("vol-0bbbbbbbbbbbbbbbb", "2026-11-22T03:00:00Z").owned_by("999988887777");
    let ids = account.seed_snapshots(&[owned, shared]).await;
    account
        .set_snapshot_tags(
            &ids[0],
            &tags::from_pairs([("aws:backup:source-resource", "x")]),
        )
        .await;
    let changed = account
        .change_snapshots(&ids[1])
        .state("completed")
        .start_time("2026-11-22T04:00:00Z")
        .await;

    let snapshots = account.snapshots().await;
    assert_eq!(changed, [ids[1].clone()]);
    assert_eq!(
        (&snapshots[0].id, snapshots[0].state.as_str()),
        (&ids[0], "error")
    );
    assert_eq!(
        snapshots[0].tags,
        tags::from_pairs([("aws:backup:source-resource", "x")])
    );
    assert_eq!(
        (snapshots[1].owner.as_str(), snapshots[1].volume.as_str()),
        ("999988887777", "vol-0bbbbbbbbbbbbbbbb")
    );
    assert_eq!(snapshots[1].start_time.to_string(), "2026-11-22T04:00:00Z");
}

/// Simulated AWS remembers each disk for later scenarios. With another disk's WAL in it, their
/// members would hold their elections in the wrong file, and never seem to have a leader.
#[tokio::test]
async fn remembered_disk_has_no_block_of_the_volume_that_it_first_replaced() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder("k8s.example.com").etcd(["main"]);
    let plane = cluster.single_node().create(&account).await.start().await;
    // No other scenario uses this disk, so this is its first upload.
    let disk = SparseBlocks::from([(1000, vec![7; BLOCK_SIZE])]);
    plane.overwrite(plane.kops.volume("main", "a"), &disk).await;

    let blank = RawVolume::in_zone("eu-central-1a").create(&account).await;
    let request = account.ec2().create_snapshot().volume_id(blank);
    let snapshot = request.send().await.unwrap().snapshot_id.unwrap();
    account.put_disk(&snapshot, &disk).await;

    let request = account.ebs().list_snapshot_blocks().snapshot_id(snapshot);
    let blocks = request.send().await.unwrap().blocks.unwrap();
    let indexes: Vec<_> = blocks.iter().map(|block| block.block_index).collect();
    assert_eq!(indexes, [Some(1000)]);
}

#[tokio::test]
async fn faults_respect_target_and_count() {
    let account = LocalAws::account();
    let volume = RawVolume::in_zone("eu-central-1a").create(&account).await;
    let other = RawVolume::in_zone("eu-central-1a")
        .tagged([("k", "v")])
        .create(&account)
        .await;
    account.keep_snapshots_pending().await;
    account.freeze_clock("2026-11-23T02:00:00Z").await;
    account.clear_calls().await;
    let snapshot = async |volume: &str| {
        account
            .ec2()
            .create_snapshot()
            .volume_id(volume)
            .send()
            .await
    };

    account
        .fail_next("CreateSnapshot")
        .on_volume(&volume)
        .with_error("RequestLimitExceeded", 503)
        .times(2)
        .await;
    assert!(snapshot(&other).await.is_ok());
    for _ in 0..2 {
        let error = snapshot(&volume).await.unwrap_err().into_service_error();
        assert_eq!(error.meta().code(), Some("RequestLimitExceeded"));
    }
    account.fail_next("CreateSnapshot").drop_response().await;
    assert!(
        snapshot(&volume)
            .await
            .unwrap_err()
            .into_service_error()
            .meta()
            .code()
            .is_none()
    );
    account
        .on_next("CreateSnapshot")
        .delay_response(Duration::from_millis(50))
        .await;
    assert!(snapshot(&volume).await.is_ok());

    let snapshots = account.snapshots().await;
    assert_eq!(
        snapshots
            .iter()
            .filter(|snapshot| snapshot.volume == volume)
            .count(),
        2
    );
    assert!(snapshots.iter().all(|snapshot| snapshot.state == "pending"));
    assert!(
        snapshots
            .iter()
            .all(|snapshot| snapshot.start_time.to_string() == "2026-11-23T02:00:00Z")
    );
    assert_eq!(account.settle_snapshots().await.len(), 3);

    let calls = account.calls("CreateSnapshot").await;
    let statuses: Vec<_> = calls.iter().map(|call| call.status).collect();
    assert_eq!(statuses, [Some(200), Some(503), Some(503), None, Some(200)]);
    assert_eq!(calls[1].error.as_deref(), Some("RequestLimitExceeded"));
    assert_eq!(calls[0].param("VolumeId"), Some(other.as_str()));
    let elapsed = calls[4].ended.unwrap() - calls[4].started;
    assert!((0.049..0.06).contains(&elapsed), "{elapsed}");
    assert_eq!(account.writes().await.len(), 5);
}
