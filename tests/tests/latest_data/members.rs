//! Snapshot selection when a member has stopped or the etcd cluster was rolled back.

use scenarios::DiskFixture;
use scenarios::bucket::TestBucket;

use super::*;
use crate::export::{export_function, verified_event};

pub(super) const STORE: &str = "s3://backups/{cluster}/{etcd_cluster}";

impl LatestDataFixture<'_> {
    /// Seeds points in which member a has stopped. The snapshot of its idle volume completes first.
    async fn with_stopped_member(self) -> Self {
        self.seed_point("11:37:40", &[STARTED, KILLED, ELECTED])
            .await;
        self.seed_point("11:50:00", &[STARTED, PENDING, PENDING])
            .await;
        self
    }

    pub(super) async fn create_store(&self) -> TestBucket {
        let bucket = self.account.bucket("backups").await;
        let spec = r#"{"memberCount": 3, "etcdVersion": "3.7.1"}"#;
        let spec_file = format!("{CLUSTER}/main/control/etcd-cluster-spec");
        bucket.put(&spec_file, spec).await;
        bucket
    }

    async fn export(&self, flags: &str) -> Value {
        self.create_store().await;
        let shell = self.shell.clone().env("STORE", STORE);
        let output = shell.run(&format!("export {flags} --json")).await;
        assert_eq!(output.code, 0, "{output:?}");
        serde_json::from_str(&output.stdout).unwrap()
    }
}

/// Returns the recovery point's time of day and the member that a result was read from.
fn source(result: &Value) -> (&str, &str) {
    let point = result["recovery_point"].as_str().unwrap();
    (&point[11..19], result["member"].as_str().unwrap())
}

#[tokio::test]
async fn lagging_member_is_read_only_on_request() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::with_three_members(&account)
        .await
        .with_stopped_member()
        .await;

    let listed = fixture.run_json("objects list").await;
    assert_eq!(source(&listed), ("11:37:40", "b"));
    assert!(
        warning_contains(&listed, "member a has fallen behind"),
        "{listed}"
    );

    let named = format!("objects list --recovery-point {}", timestamp("11:50:00"));
    let named = fixture.run_json(&named).await;
    assert_eq!(source(&named), ("11:50:00", "a"));
    assert!(
        warning_contains(&named, "does not have the newest data"),
        "{named}"
    );
}

#[tokio::test]
async fn history_skips_lagging_member() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::with_three_members(&account).await;
    fixture.seed_point("11:36:30", &[STARTED; 3]).await;
    let fixture = fixture.with_stopped_member().await;

    let log = fixture.run_json("objects log").await;
    assert_eq!(log["gaps"], json!([]), "{log}");
    assert!(
        warning_contains(&log, "member a has fallen behind"),
        "{log}"
    );
    fixture.assert_state_at(1000, "3.7").await;
}

#[tokio::test]
async fn export_skips_lagging_member() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::with_three_members(&account)
        .await
        .with_stopped_member()
        .await;
    let exported = fixture.export("--recovery-point latest").await;
    assert_eq!(source(&exported), ("11:37:40", "b"));
    assert!(
        warning_contains(&exported, "has fallen behind"),
        "{exported}"
    );
}

/// An automatic export must refuse instead of warning, even though its notification names the
/// recovery point explicitly, because no operator would see the warning.
#[tokio::test]
async fn automatic_export_refuses_lagging_member() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::with_three_members(&account)
        .await
        .with_stopped_member()
        .await;
    fixture.create_store().await;
    let function = export_function(&account)
        .env("STORE", STORE)
        .env("EXPORT", "all");
    let event = verified_event(&timestamp("11:50:00"));
    let failed = function.start().await.invoke(event).await.unwrap_err();
    assert!(
        failed.error_message.contains("has fallen behind"),
        "{failed:?}"
    );
}

#[tokio::test]
async fn export_and_objects_select_same_unverified_member() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::with_three_members(&account).await;
    fixture
        .seed_point("11:37:40", &[STARTED, ELECTED, KILLED])
        .await;
    assert_eq!(fixture.run_json("objects list").await["member"], "c");
    assert_eq!(
        fixture.export("--recovery-point latest").await["member"],
        "c"
    );
}

#[tokio::test]
async fn export_takes_the_only_readable_member_only_on_request() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::with_three_members(&account).await;
    let snapshots = fixture
        .seed_point("11:37:40", &[STARTED, KILLED, KILLED])
        .await;
    for member in ["b", "c"] {
        let fault = account.fail_next("ListSnapshotBlocks");
        let fault = fault.on_snapshot(&snapshots[member]).always();
        fault.with_error("AccessDeniedException", 403).await;
    }
    let bucket = fixture.create_store().await;
    let control_files = bucket.keys().await;
    let shell = fixture.shell.clone().env("STORE", STORE);

    let failed = shell.run("export --etcd-cluster main").await;
    assert_eq!(bucket.keys().await, control_files, "{failed:?}");

    let exported = shell.run_shell(failed.next_command()).await;
    assert_ne!(bucket.keys().await, control_files, "{exported:?}");
}

/// `verify` checks each snapshot as it completes, and an idle volume's snapshot completes first.
#[tokio::test]
async fn verified_but_stopped_member_is_not_preferred() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::with_three_members(&account).await;
    let snapshots = fixture
        .seed_point("11:37:40", &[STARTED, KILLED, KILLED])
        .await;
    let verify = format!("verify --snapshot {} --json", snapshots["a"]);
    fixture.shell.run(&verify).await;
    let verified = account.snapshot(&snapshots["a"]).await.unwrap();
    assert!(verified.tags["etcd-backup/verified"].contains("revision="));

    assert_eq!(fixture.run_json("objects list").await["member"], "b");
}

#[tokio::test]
async fn lower_revision_is_read_after_volume_restore() {
    let account = LocalAws::account();
    let mut fixture = LatestDataFixture::with_three_members(&account).await;
    fixture.seed_point("11:37:40", &[KILLED; 3]).await;
    for member in ["a", "b", "c"] {
        fixture.kops.replace("main", member).await;
    }
    fixture
        .seed_point("11:50:00", &[STARTED, PENDING, PENDING])
        .await;
    assert_eq!(
        source(&fixture.run_json("objects list").await),
        ("11:50:00", "a")
    );
}

/// etcd-manager restores a backup by creating a new etcd cluster on the same volumes
/// (`restoreBackupAndLiftQuarantine` in its `pkg/controller/restore.go`).
#[tokio::test]
async fn only_new_cluster_is_read_after_in_place_restore() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::with_three_members(&account).await;
    fixture.seed_point("11:37:00", &[ELECTED; 3]).await;
    fixture.seed_point("11:37:40", &[KILLED; 3]).await;
    fixture
        .seed_point("11:50:00", &["3.6-before", PENDING, PENDING])
        .await;

    assert_eq!(
        source(&fixture.run_json("objects list").await),
        ("11:50:00", "a")
    );
    // Both clusters reached revision 9, but only the abandoned one reached 500.
    fixture.assert_state_at(9, "3.6").await;
    let abandoned = fixture.shell.run("objects get --revision 500").await;
    assert_eq!((abandoned.code, abandoned.stdout.as_str()), (1, ""));
    let log = fixture.run_json("objects log").await;
    let old_deletion = log["deletions"].as_array().unwrap().last().unwrap();
    assert_eq!(old_deletion["before_restore"], true, "{log}");
}

#[tokio::test]
async fn history_warns_about_corrupt_member() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::new(&account, &["a"]).await;
    let snapshots = fixture
        .kops
        .past_point("main", &timestamp("11:50:00"))
        .await;
    let disk = DiskFixture::load("3.7-sent-db-c").blocks;
    fixture.put(&snapshots["a"], &disk).await;
    crate::objects::copy_data_directory(disk, &fixture.shell.file("etcd"));

    for command in ["objects log", "objects list --revision 1000"] {
        for files in ["", "--db etcd"] {
            let result = fixture.run_json(&format!("{command} {files}")).await;
            assert!(
                warning_contains(&result, "its verdict is corrupt"),
                "{result}"
            );
        }
    }
}
