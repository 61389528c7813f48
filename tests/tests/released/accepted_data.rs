//! A data replacement that was accepted with a released version stays accepted.

use scenarios::cli::TestShell;

use super::*;
use crate::backup::new_data::set_up_replaced_data;

pub(super) async fn record() {
    let account = LocalAws::account();
    set_up_replaced_data(&account).await;
    let before = account.dump_state().await;
    let shell = TestShell::new(&account);
    shell
        .run_json(&format!("backup --cluster {CLUSTER} --accept-data"))
        .await;
    let after = account.dump_state().await;
    cases::add("accepted-data", [json!({"before": before, "after": after})]);
}

#[tokio::test]
async fn status_reports_data_replacement_until_accepted() {
    for recorded in cases("accepted-data") {
        for (state, exit_code) in [("before", 1), ("after", 0)] {
            let account = LocalAws::account();
            account.load_state(&recorded[state]).await;
            // The recordings have no nodes, which the status would report.
            for volume in account.volumes().await {
                if volume.tags.contains_key("k8s.io/etcd/main") {
                    let node = account.run_instance(&volume.zone).await;
                    account.attach(&volume.id, &node, "/dev/xvdu").await;
                }
            }
            let status = TestShell::new(&account).run("status").await;
            assert_eq!(status.code, exit_code, "{}: {status:?}", recorded.version);
        }
    }
}
