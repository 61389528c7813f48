//! An operator exports without naming a recovery point.

use etcd_backup_etcd::etcd_manager::BackupName;
use scenarios::disk::history_volume;
use scenarios::{KopsCluster, LocalAws};
use serde_json::json;

use super::*;
use crate::etcds::CLUSTER;
use crate::export::export_function;

const STORE: &str = "s3://backups/{cluster}/{etcd_cluster}";
const POINTS: [&str; 2] = ["2026-12-27T11:37:40Z", "2026-12-27T11:50:00Z"];

#[derive(Clone, Copy)]
enum ExportSituation {
    /// `verify` has found that the revision fell between the points.
    Wipe,
    /// Member a has stopped, and only its snapshot in the second point has completed.
    PendingPoint,
}

impl ExportSituation {
    /// Returns the name of each snapshot's data, by snapshot ID.
    async fn create(self, account: &LocalAccount) -> BTreeMap<String, &'static str> {
        account.freeze_clock("2026-12-27T12:00:00Z").await;
        let kops = KopsCluster::builder(CLUSTER).etcd(["main"]);
        let kops = kops.create(account).await;
        let (first, second) = match self {
            Self::Wipe => (
                kops.verified_point("main", POINTS[0])
                    .with_revision_offset(1000),
                kops.verified_point("main", POINTS[1]),
            ),
            Self::PendingPoint => (
                kops.past_point("main", POINTS[0]),
                kops.past_point("main", POINTS[1])
                    .with_state("b", "pending")
                    .with_state("c", "pending"),
            ),
        };
        let mut disks = BTreeMap::new();
        for (member, snapshot) in first.await {
            let has_stopped = member == "a" && matches!(self, Self::PendingPoint);
            disks.insert(
                snapshot,
                if has_stopped {
                    "3.7-started"
                } else {
                    "3.7-killed"
                },
            );
        }
        disks.extend(second.await.into_values().map(|id| (id, "3.7-started")));
        for (snapshot, disk) in &disks {
            account.put_disk(snapshot, &history_volume(disk)).await;
        }
        disks
    }
}

/// Returns the data that the store gets without a fault.
async fn export_with_each_fault(situation: ExportSituation) -> Vec<String> {
    let offer = fail_each_action(async |fault| {
        let account = LocalAws::account();
        let disks = situation.create(&account).await;
        let bucket = account.bucket("backups").await;
        let spec = r#"{"memberCount": 3, "etcdVersion": "3.7.1"}"#;
        let spec_file = format!("{CLUSTER}/main/control/etcd-cluster-spec");
        bucket.put(&spec_file, spec).await;
        let export = export_function(&account).env("STORE", STORE).start().await;

        let operator = async {
            let event = json!({"cluster": CLUSTER, "etcd_cluster": "main"});
            drop(export.invoke_with_timeout(FUNCTION_TIMEOUT, event).await);
            Offer::default()
        };
        let mut attempt = attempt(&account, fault, operator).await;
        // Even a run that fails may have written data.
        let keys = bucket.keys().await.concat();
        for snapshot in account.snapshots().await {
            let name = BackupName::for_snapshot(&snapshot.id, snapshot.start_time);
            if keys.contains(&name.to_string()) {
                let disk = disks[&snapshot.id].to_owned();
                attempt.offer.data.insert("main".to_owned(), disk);
            }
        }
        account.close().await;
        attempt
    });
    offer.await.data.into_values().collect()
}

#[tokio::test]
async fn slow_no_fault_exports_the_etcd_after_a_wipe() {
    assert!(
        export_with_each_fault(ExportSituation::Wipe)
            .await
            .is_empty()
    );
}

#[tokio::test]
async fn slow_no_fault_exports_the_stopped_member_of_a_pending_point() {
    let exported = export_with_each_fault(ExportSituation::PendingPoint).await;
    assert_eq!(exported, ["3.7-killed"]);
}
