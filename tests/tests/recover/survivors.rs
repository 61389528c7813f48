//! A recovery that continues from a survivor. Of the simulated members, c has the longest log.

use super::deaths::{at_each_change, step_by_step};
use super::flows::confirming_with;
use super::interference::killed_at;
use super::*;

async fn only_c_survives(account: &Account) -> (ControlPlane<'_>, Terminal, String) {
    let (plane, shell) = running(account, &["main"]).await;
    plane.lose("main", &["a", "b"]).await;
    let survivor = plane.live("main", "c").await.unwrap();
    (plane, shell, survivor)
}

async fn was_ever_retagged(account: &Account, volume: &str) -> bool {
    let writes = account.writes().await;
    let mut taggings = writes.iter().filter(|call| call.action.ends_with("Tags"));
    taggings.any(|call| call.params.values().any(|value| value == volume))
}

#[tokio::test]
async fn it_goes_on_if_each_run_dies_at_its_first_change_and_the_survivors_snapshot_is_kept() {
    let account = LocalAws::account();
    let (plane, shell, survivor) = only_c_survives(&account).await;
    assert!(step_by_step(&account, &shell, "recover --yes").await > 25);
    let answer = succeeds(&shell, "", "recovered").await;
    assert_eq!(answer["etcd_clusters"][0]["continued_from"], json!(["c"]));
    assert_eq!(has_ended_well(&account, &plane).await, 1);
    assert!(!was_ever_retagged(&account, &survivor).await);

    for hours in [30, 60] {
        later(&account, hours * 60).await;
        shell.answer("backup --retention keep-last=1").await;
    }
    let snapshots = account.snapshots().await;
    let is_its = |key: &String| key.ends_with("/survivor");
    assert_eq!(
        snapshots
            .iter()
            .filter(|one| one.tags.keys().any(is_its))
            .count(),
        1
    );
}

#[tokio::test]
async fn one_that_dies_at_any_change_can_be_withdrawn_until_it_has_a_quorum() {
    let changes = at_each_change(async |nth| {
        let account = LocalAws::account();
        let (plane, shell, survivor) = only_c_survives(&account).await;
        let before = live(&plane).await;
        account.dying(&shell, "recover --yes", nth).await;
        let has_begun = is_marked(&account, "intent").await;
        let has_quorum = is_marked(&account, "recover-quorum").await;
        let ran = shell.run("recover --undo --yes").await;
        assert_eq!(ran.code == 0, has_begun && !has_quorum, "{nth}: {ran:?}");
        if !has_quorum {
            assert_eq!(live(&plane).await, before, "{nth}");
        }
        assert!(!was_ever_retagged(&account, &survivor).await, "{nth}");
        account.close().await;
        !has_quorum
    });
    assert!(changes.await > 15);
}

#[tokio::test]
async fn a_run_that_is_not_confirmed_leaves_no_snapshot() {
    let account = LocalAws::account();
    let (_plane, shell, _) = only_c_survives(&account).await;
    account.forget_calls().await;
    assert_eq!(shell.run("recover --dry-run").await.code, 0);
    assert_eq!(shell.run("recover").await.code, 1, "it has no terminal");
    assert!(account.writes().await.is_empty());

    let declined = confirming_with(&shell, "no").await;
    let words = declined.words();
    let place = |said: &str| {
        words
            .find(said)
            .unwrap_or_else(|| panic!("{said}: {words}"))
    };
    let order = [
        "takes a probe",
        " --at ",
        "member c",
        "type the cluster's name",
    ];
    assert!(order.map(place).is_sorted(), "{words}");
    assert_eq!(account.snapshots().await.len(), 3);
}

#[tokio::test]
async fn whoever_cannot_wait_for_the_probe_goes_back_to_the_point_as_the_screen_says() {
    let account = LocalAws::account();
    let (plane, shell, _) = only_c_survives(&account).await;
    account.snapshots_stay_pending().await;
    account.forget_calls().await;
    let has_probe = async {
        while account.snapshots().await.len() == 3 {
            tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        }
    };
    let ran = shell.interrupted("recover --yes", has_probe).await;
    assert!(ran.words().contains("Only probes were taken"), "{ran:?}");

    let way_back = ran
        .err
        .lines()
        .find(|line| line.contains(" --at "))
        .unwrap();
    let command = format!("{way_back} --yes");
    let complete_snapshots = async {
        loop {
            account.settle_snapshots().await;
            tokio::time::sleep(std::time::Duration::from_millis(200)).await;
        }
    };
    let ran = tokio::select! {
        ran = shell.line(&command) => ran,
        never = complete_snapshots => never,
    };
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(is_restored(&account, &plane, "main").await);
    assert_eq!(has_ended_well(&account, &plane).await, 1);
}

#[tokio::test]
async fn after_a_total_loss_the_newer_backup_is_named_and_a_denial_only_warns() {
    let account = LocalAws::account();
    let (plane, shell) = running(&account, &["main"]).await;
    let folder = format!("{CLUSTER}/backups/etcd/main/");
    let back_up_in = async |minutes| {
        let time = Timestamp::now() + SignedDuration::from_mins(minutes);
        let name = format!("{}-000001", time.strftime("%FT%TZ"));
        for file in ["etcd.backup.gz", "_etcd_backup.meta"] {
            plane
                .state
                .put(&format!("{folder}{name}/{file}"), "x")
                .await;
        }
        name
    };
    let newer = back_up_in(10).await;
    plane.lose("main", &ALL).await;
    later(&account, 20).await;

    let listing = account.fail_next("ListObjectsV2").on("Prefix", &folder);
    listing.with("AccessDenied", 403).await;
    let ran = shell.run("recover --dry-run").await;
    assert!(
        ran.code == 0 && ran.words().contains("cannot be listed"),
        "{ran:?}"
    );

    let answer = succeeds(&shell, "", "recovered").await;
    assert_eq!(answer["etcd_clusters"][0]["newer_backup"], newer);
    back_up_in(25).await;
    let store = "--store 's3://state-store/{cluster}/backups/etcd/{etcd_cluster}'";
    let list = format!("etcd-backup export --mode list {store}");
    let listed = shell.line(&list).await;
    assert!(listed.next_command().contains(&newer), "{listed:?}");

    // The plan finds that backup, and reads that it is only an `x`.
    let ended = shell.run("recover").await;
    let mut lines = ended.out.lines().map(str::trim);
    let plan = lines.find(|line| line.starts_with("etcd-backup export"));
    let planned = shell.line(plan.unwrap()).await;
    assert!(
        planned.code != 2 && planned.words().contains(&newer),
        "{planned:?}"
    );
}

/// `RELEASED_PROGRAM` is the program of version 0.4 or 0.5.
#[tokio::test]
#[ignore = "needs a released program"]
async fn an_earlier_version_does_no_harm_at_any_milestone() {
    let program = std::env::var_os("RELEASED_PROGRAM").expect("it names the program");
    let marks = [
        "intent",
        "volumes",
        "recover-down",
        "continue-cut",
        "recover-started",
        "recover-quorum",
        "recover-proven",
        "recover-ended",
    ];
    for mark in marks {
        let account = LocalAws::account();
        let (plane, shell, survivor) = only_c_survives(&account).await;
        let earlier = plane.terminal().at(program.clone().into());
        killed_at(&account, &shell, "", mark).await;
        let snapshots = account.snapshots().await;

        account.forget_calls().await;
        let ran = earlier.run("recover --yes").await;
        assert!(account.writes().await.is_empty(), "{mark}: {ran:?}");

        // Only complete points let older ones be pruned.
        for hours in [30, 60] {
            let slot = Timestamp::now() + SignedDuration::from_hours(hours);
            account.clock(&slot.to_string()).await;
            earlier.run("backup --retention keep-last=1").await;
        }
        account.real_clock().await;
        for snapshot in snapshots {
            assert!(
                account.snapshot(&snapshot.id).await.is_some(),
                "{mark}: {snapshot:?}"
            );
        }

        let has_quorum = is_marked(&account, "recover-quorum").await;
        let ran = earlier.run("recover --undo --yes").await;
        assert_eq!(ran.code == 0, !has_quorum, "{mark}: {ran:?}");
        let_the_hooks_end(&plane).await;
        let answer = succeeds(&shell, "", "recovered").await;
        assert_eq!(
            answer["etcd_clusters"][0]["continued_from"],
            json!(["c"]),
            "{mark}"
        );
        assert!(!was_ever_retagged(&account, &survivor).await, "{mark}");
        account.close().await;
    }
}
