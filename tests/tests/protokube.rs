//! Tests with recorded volumes of the etcd versions that protokube runs: 2.2.1 and 3.3.

use scenarios::cli::TestShell;
use scenarios::contract::has_warning;
use scenarios::disk::{SparseBlocks, protokube_volume};
use scenarios::{KopsCluster, LocalAccount, LocalAws, TestFunction};
use serde_json::{Value, json};

use crate::etcds::{CLUSTER, POINT, seed_single_member};
use crate::export;

fn main_event() -> Value {
    json!({"cluster": CLUSTER, "etcd_cluster": "main"})
}

/// Loads an etcd 2 member's volume. The cluster was idle, so every WAL ends at entry 99. The WALs
/// of a and b are truncated inside an earlier entry, as if their snapshots had started sooner.
fn member_volume(member: &str) -> SparseBlocks {
    const WAL_PREFIX: &[u8] = b"\x04\0\0\0\0\0\0\0\x08\x04";
    const A_ENTRY_98_OFFSET: usize = 12_896;
    const B_ENTRY_97_OFFSET: usize = 12_697;

    let mut blocks = protokube_volume(&format!("2.2.1-{member}"));
    let frame = match member {
        "a" => A_ENTRY_98_OFFSET,
        "b" => B_ENTRY_97_OFFSET,
        _ => return blocks,
    };
    for block in blocks.values_mut() {
        if let Some(page) = block
            .chunks(4096)
            .position(|page| page.starts_with(WAL_PREFIX))
        {
            let length_past_eof = 1000_u64.to_le_bytes();
            block[page * 4096 + frame..][..8].copy_from_slice(&length_past_eof);
        }
    }
    blocks
}

/// Creates a three-member etcd 2 cluster with verified recovery points in the given slots.
async fn create_etcd_2_cluster<'a>(account: &'a LocalAccount, points: &[&str]) -> KopsCluster<'a> {
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(account)
        .await;
    let verify = TestFunction::named("verify").account(account).start().await;
    for point in points {
        for (member, snapshot) in cluster.past_point("main", point).await {
            account.put_disk(&snapshot, &member_volume(&member)).await;
        }
        let response = verify.invoke(main_event()).await.unwrap();
        assert_eq!(response["outcome"], "verified", "{response:#}");
        assert!(
            response["warnings"].as_array().is_none_or(Vec::is_empty),
            "{response:#}"
        );
    }
    cluster
}

#[tokio::test]
async fn etcd_2_restores_in_stages_without_override() {
    let account = LocalAws::account();
    let mut cluster = create_etcd_2_cluster(&account, &["2026-11-23T01:00:00Z", POINT]).await;
    for member in ["a", "b", "c"] {
        cluster.destroy_volume("main", member).await;
    }
    let restore = TestFunction::named("restore")
        .account(&account)
        .start()
        .await;
    let plan = restore.invoke(main_event()).await.unwrap();
    assert_eq!(plan.get("refusals"), None, "{plan:#}");
    assert_eq!(plan["recovery_point"], POINT);
    assert_eq!(plan["stages"], json!([["c", "a"], ["b"]]));
    let first = restore.invoke(plan["apply"].clone()).await.unwrap();
    let steps = first["next_steps"].to_string();
    assert!(
        steps.contains("etcdctl cluster-health") && !steps.contains("etcdctl endpoint"),
        "{steps}"
    );
    for volume in account.volumes().await {
        if volume.tags.contains_key("k8s.io/etcd/main") {
            account.attach_backdated(&[&volume.id], 90).await;
        }
    }
    let done = restore.invoke(first["then"].clone()).await.unwrap();
    assert_eq!(done["acceptance"]["protokube"], "ok", "{done:#}");
}

/// No real etcd 2 runs in this test, so it checks only the plan.
#[tokio::test]
async fn etcd_2_recovery_rolls_back_despite_survivor() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    let plane = cluster.start().await;
    plane
        .set_stalled_members(&["main/a", "main/b", "main/c"])
        .await;
    for volume in plane.kops.volumes() {
        plane
            .overwrite(&volume.id, &member_volume(&volume.member))
            .await;
    }
    let spec = json!({"memberCount": 3, "etcdVersion": "2.2.1"}).to_string();
    plane
        .state
        .put(&plane.control_key("main", "etcd-cluster-spec"), spec)
        .await;
    let shell = plane.cli();
    shell.run_json("backup").await;
    for (lost, has_survivor) in [(&["a", "b"][..], true), (&["c"], false)] {
        plane.destroy_volumes("main", lost).await;
        let plan = shell.run_json("recover --dry-run").await;
        let main = &plan["etcd_clusters"][0];
        assert_eq!(plan["outcome"], "planned", "{plan:#}");
        assert_eq!(main["continued_from"], json!([]), "{plan:#}");
        assert_eq!(plan["refusals"], json!([]));
        assert_eq!(
            has_warning(&plan, "WritesLost", &[]),
            has_survivor,
            "{plan:#}"
        );
    }
    account.close().await;
}

#[tokio::test]
async fn objects_and_export_refuse_etcd_2() {
    let account = LocalAws::account();
    create_etcd_2_cluster(&account, &[POINT]).await;
    let snapshot = &account.snapshots().await[0].id;
    let bucket = account.bucket("backups").await;
    let shell = TestShell::new(&account).env("STORE", "s3://backups/{cluster}/{etcd_cluster}");
    let reason = etcd_backup_etcd::files::DataError::Etcd2.to_string();
    for command in [
        &format!("export --at {POINT}"),
        &format!("export --snapshot {snapshot}"),
        "objects list",
        &format!("objects list --snapshot {snapshot}"),
        "objects log",
    ] {
        let output = shell.run(command).await;
        assert!(
            output.code == 1 && output.text().contains(&reason),
            "{output:?}"
        );
    }
    assert!(bucket.keys().await.is_empty());
}

#[tokio::test]
async fn etcd_3_3_export_requires_matching_store_spec() {
    let account = LocalAws::account();
    seed_single_member(&account, &protokube_volume("3.3-a")).await;
    let shell = TestShell::new(&account);
    shell.run_json("verify --etcd-cluster main").await;
    let listed = shell.run_json("objects list").await;
    assert_eq!(listed["objects"][0]["count"], 70, "{listed:#}");

    let bucket = account.bucket("backups").await;
    let export = export::export_function(&account).start().await;
    let refused = export.invoke(main_event()).await.unwrap_err();
    assert_eq!(refused.error_type, "StoreNotEtcdManagers", "{refused}");

    let spec = json!({"memberCount": 1, "etcdVersion": "3.3.10"}).to_string();
    bucket
        .put(
            &format!("{CLUSTER}/backups/etcd/main/control/etcd-cluster-spec"),
            spec,
        )
        .await;
    let exported = export.invoke(main_event()).await.unwrap();
    assert_eq!(exported["etcd_version"], "3.3.10", "{exported:#}");
}
