//! Tests that `--save` never overwrites an undo event, and never leaves a stale plan at the target
//! path.

use scenarios::cli::TestShell;
use scenarios::disk::objects_db_path;
use scenarios::{KopsCluster, LocalAccount, LocalAws};

use crate::etcds::{CLUSTER, POINT};

/// Returns a shell with plans saved in `main.json` and `events.json`. The plan for `main` needs two
/// stages.
async fn shell_with_plans(account: &LocalAccount) -> TestShell {
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main", "events"])
        .create(account)
        .await;
    cluster.past_point("main", POINT).with_staged_start().await;
    cluster.verified_point("events", POINT).await;
    let shell = TestShell::new(account);
    for name in ["main", "events"] {
        shell
            .run_json(&format!(
                "plan --cluster {CLUSTER} --etcd-cluster {name} --replace --save {name}.json"
            ))
            .await;
    }
    shell
}

#[tokio::test]
async fn failed_plan_moves_stale_plan_aside() {
    let account = LocalAws::account();
    let shell = shell_with_plans(&account).await;
    let plan = std::fs::read(shell.file("main.json")).unwrap();
    for (failing, number) in [
        "plan --cluster other.example.com --etcd-cluster main --save p.json",
        "plan --cluster other.example.com --save p.json",
        "plan --event nothing.json --save p.json",
        "plan --clutser other.example.com --save=p.json",
    ]
    .into_iter()
    .zip(1..)
    {
        std::fs::write(shell.file("p.json"), &plan).unwrap();
        let (output, kept) = (shell.run(failing).await, format!("p.{number}.json"));
        assert!(
            output.code != 0 && output.stderr.contains(&format!("Saved as {kept}")),
            "{output:?}"
        );
        assert_eq!(std::fs::read(shell.file(&kept)).unwrap(), plan);
        let applied = shell.run("apply p.json").await;
        assert!(
            applied.code == 2 && applied.stderr.contains(&kept),
            "{applied:?}"
        );
    }
    assert!(
        account
            .writes()
            .await
            .iter()
            .all(|call| call.action != "CreateVolume" || call.param("SnapshotId").is_none())
    );
}

#[tokio::test]
async fn save_never_overwrites_undo_event() {
    let account = LocalAws::account();
    let shell = shell_with_plans(&account).await;
    let before = account.volumes().await;
    shell.run_json("apply main.json --save applied.json").await;

    let early = shell.run("apply applied.json --save applied.json").await;
    assert!(
        early.code == 1 && shell.file("applied.json").exists(),
        "the command should fail and keep its input file for a retry: {early:?}"
    );
    let other = shell.run("apply events.json --save applied.json").await;
    assert!(
        other.code == 0 && other.stderr.contains("Saved as applied.1.json"),
        "{other:?}"
    );

    account.clear_calls().await;
    account
        .on_next("DescribeVolumes")
        .always()
        .drop_request()
        .await;
    let stopped = shell
        .run_and_interrupt(
            "apply events.json --save applied.json",
            account.wait_for_calls("DescribeVolumes", 2),
        )
        .await;
    assert!(
        stopped.code == 1 && stopped.stderr.contains("Saved as applied.2.json"),
        "{stopped:?}"
    );
    account.clear_faults().await;

    for kept in ["applied.1.json", "applied.2.json"] {
        assert_eq!(
            shell.run_json(&format!("undo {kept}")).await["outcome"],
            "undone"
        );
    }
    let after = account.volumes().await;
    assert!(before.iter().all(|old| after.contains(old)));
    assert_eq!(
        shell.run_shell("LC_ALL=C ls -A").await.stdout,
        "applied.1.json\napplied.2.json\nevents.json\nmain.json\n"
    );
}

/// Only root can create a file for another user, and root may change any such file's mode. So this
/// uses one that Linux lets a process write, but nobody `chmod` (`proc_setattr`, `fs/proc/base.c`).
#[tokio::test]
async fn file_that_cannot_be_written_or_made_private_is_refused_before_the_apply() {
    let account = LocalAws::account();
    let shell = shell_with_plans(&account).await;
    let before = account.volumes().await;

    shell.run_shell("ln -s missing/file dangling").await;

    for path in ["/proc/self/comm", "missing/", "dangling"] {
        let refused = shell.run(&format!("apply events.json --save {path}")).await;

        assert_eq!(account.volumes().await, before, "{refused:?}");
        assert_eq!(refused.code, 2, "{refused:?}");
    }
    shell.run_json("apply events.json --save new.json").await;
    assert_eq!(shell.run_json("undo new.json").await["outcome"], "undone");
}

#[tokio::test]
async fn save_overwrites_other_files_and_supports_symlinks_and_pipes() {
    let shell = TestShell::new(&LocalAws::account());
    let output = shell
        .run_shell(
            "echo old > list; ln -s list link; etcd-backup list --save link >&2; cat list; ls",
        )
        .await;
    assert!(
        output.stdout.starts_with('{') && output.stdout.ends_with("}\nlink\nlist\n"),
        "{output:?}"
    );
    let output = shell
        .run_shell(
            r#"echo '{"mode": "undo"}' > list; etcd-backup list --save link >&2; cat list.1 list"#,
        )
        .await;
    assert!(
        output.stdout.contains("undo")
            && output.stdout.contains("outcome")
            && shell.file("link").is_symlink(),
        "{output:?}"
    );
    assert!(
        shell
            .run_shell("etcd-backup list --save /dev/stdout | cat")
            .await
            .stdout
            .contains("\"outcome\"")
    );
}

#[tokio::test]
async fn failed_get_moves_stale_objects_aside() {
    let shell = TestShell::new(&LocalAws::account());
    shell
        .run(&format!(
            "objects get --db {} --save o.json",
            objects_db_path().display()
        ))
        .await;
    // A file that is moved aside gets a number above all existing ones.
    std::fs::write(shell.file("o.7.json"), "").unwrap();
    let output = shell.run("objects get --db nothing.db --save o.json").await;
    assert!(
        output.stderr.contains("Saved as o.8.json") && !shell.file("o.json").exists(),
        "{output:?}"
    );
}
