//! Runs the cleanup commands of `docs/deploy.md` as printed, with the real AWS CLI.

use std::collections::BTreeSet;

use scenarios::cli::TestShell;
use scenarios::{KopsCluster, LocalAccount, LocalAws, TestFunction, stack};
use serde_json::{Value, json};

const CLUSTER: &str = "k8s.example.com";
/// Clusters whose names end or begin with [`CLUSTER`].
const NEIGHBORS: [&str; 2] = ["eu.k8s.example.com", "k8s.example.com.au"];
const POINT: &str = "2026-11-23T18:00:00Z";

const DEPLOY_PAGE: &str = include_str!("../../docs/deploy.md");

/// The two command blocks of a section.
struct Cleanup {
    list: String,
    delete: String,
}

impl Cleanup {
    /// Reads the section that `anchor` links to.
    fn at(anchor: &str) -> Self {
        let is_linked = |section: &&str| {
            let heading = section.lines().next().unwrap();
            heading.to_lowercase().replace(' ', "-") == anchor
        };
        let section = DEPLOY_PAGE.split("\n## ").find(is_linked).unwrap();
        let blocks: Vec<&str> = section
            .split("```sh\n")
            .skip(1)
            .map(|rest| rest.split("```").next().unwrap())
            .collect();
        let [list, delete] = blocks[..] else {
            panic!("{anchor} should have two blocks: {blocks:?}");
        };
        Self {
            list: list.to_owned(),
            delete: delete.to_owned(),
        }
    }

    /// Follows the link in the last step of the restore procedure.
    fn after_restore() -> Self {
        let (_, link) = include_str!("../../docs/restore.md")
            .split_once("[Delete the old volumes](deploy.md#")
            .unwrap();
        Self::at(link.split(')').next().unwrap())
    }

    fn of_backups() -> Self {
        Self::at("delete-all-backups-of-a-cluster")
    }

    fn with_typed_name(mut self) -> Self {
        let typed = format!("DELETE_BACKUPS_OF={CLUSTER}");
        self.list = self.list.replacen("DELETE_BACKUPS_OF=", &typed, 1);
        self
    }

    /// Runs `earlier` and both blocks in one shell, and returns the deleted resources.
    async fn run_after(&self, account: &LocalAccount, earlier: &str) -> BTreeSet<String> {
        let before = resource_ids(account).await;
        run(account, &format!("{earlier}\n{}{}", self.list, self.delete)).await;
        &before - &resource_ids(account).await
    }

    /// Runs step 3 with the list that an earlier step 1 wrote to `file`, and returns the deleted
    /// resources. Each run has a new shell, so step 1 must run again for its definitions.
    async fn delete_listed(&self, account: &LocalAccount, file: &str) -> BTreeSet<String> {
        let with_earlier_list = Self {
            list: format!("{}mv earlier.txt {file}\n", self.list),
            delete: self.delete.clone(),
        };
        let save = format!("mv {file} earlier.txt");
        with_earlier_list.run_after(account, &save).await
    }
}

async fn run(account: &LocalAccount, commands: &str) {
    let aws = stack::python().with_file_name("aws");
    let script = format!("aws() {{ '{}' \"$@\"; }}\n{commands}", aws.display());
    let output = TestShell::new(account).run_shell(&script).await;
    assert_eq!(output.code, 0, "{output:?}");
}

async fn resource_ids(account: &LocalAccount) -> BTreeSet<String> {
    let volumes = account.volumes().await.into_iter().map(|it| it.id);
    let snapshots = account.snapshots().await.into_iter().map(|it| it.id);
    volumes.chain(snapshots).collect()
}

/// Plans a restore of `main` with these fields, and applies its first stage. Returns the response.
async fn restore(account: &LocalAccount, cluster: &str, mut event: Value) -> Value {
    event["cluster"] = json!(cluster);
    event["etcd_cluster"] = json!("main");
    event["recovery_point"] = json!(POINT);
    let plan = TestFunction::plan().account(account).start().await;
    let restore = TestFunction::named("restore")
        .account(account)
        .start()
        .await;
    let planned = plan.invoke(event).await.unwrap();
    assert!(planned["apply"].is_object(), "{planned:#}");
    restore.invoke(planned["apply"].clone()).await.unwrap()
}

async fn inspect(account: &LocalAccount, cluster: &str, member: &str) -> String {
    let event = json!({"members": [member], "cut_over": false});
    let applied = restore(account, cluster, event).await;
    applied["members"][0]["new_volume"]
        .as_str()
        .unwrap()
        .to_owned()
}

async fn tag(account: &LocalAccount, resource: &str, key: &str, value: &str) {
    let tags = [(key.to_owned(), value.to_owned())].into();
    account.tag(resource, &tags).await;
}

#[tokio::test]
async fn each_cleanup_between_two_stages_deletes_only_what_its_heading_says() {
    let account = LocalAws::account();
    for name in NEIGHBORS {
        let neighbor = KopsCluster::builder(name).create(&account).await;
        neighbor.verified_point("main", POINT).await;
        inspect(&account, name, "a").await;
        restore(&account, name, json!({"replace": true})).await;
    }

    let cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    let point = cluster.past_point("main", POINT).with_staged_start().await;
    tag(&account, &point["a"], "etcd-backup/keep", "false").await;
    let backups: BTreeSet<String> = point.into_values().collect();
    let inspected = inspect(&account, CLUSTER, "a").await;
    tag(&account, &inspected, "KubernetesClusterOwner", "ops").await;
    let mut old_volumes = BTreeSet::from([inspected]);

    // One snapshot's pin or lock protects its whole recovery point.
    let pinned = cluster.past_point("main", "2026-11-23T17:00:00Z").await;
    tag(&account, &pinned["b"], "Etcd-Backup/Keep", "true").await;
    let locked = cluster.past_point("main", "2026-11-23T16:00:00Z").await;
    account.lock_snapshot(&locked["c"]).await;
    let foreign = account.ec2().create_snapshot();
    let foreign = foreign.volume_id(cluster.volume("main", "a"));
    let foreign = foreign.send().await.unwrap().snapshot_id.unwrap();
    // Another tool's copy of a backup has our tags, but not our description.
    tag(&account, &foreign, "etcd-backup/cluster", CLUSTER).await;
    let attached = inspect(&account, CLUSTER, "b").await;
    account.attach_backdated(&[&attached], 90).await;
    let adopted = inspect(&account, CLUSTER, "c").await;

    restore(&account, CLUSTER, json!({"replace": true})).await;
    tag(&account, &adopted, "KubernetesCluster", CLUSTER).await;
    for member in ["a", "b", "c"] {
        old_volumes.insert(cluster.volume("main", member).to_owned());
    }

    // Each section runs in a shell in which the other has made its list.
    let volume_cleanup = Cleanup::after_restore();
    let backup_cleanup = Cleanup::of_backups().with_typed_name();
    let deleted = volume_cleanup.run_after(&account, &backup_cleanup.list);
    assert_eq!(deleted.await, old_volumes);
    inspect(&account, CLUSTER, "a").await;
    let deleted = backup_cleanup.run_after(&account, &volume_cleanup.list);
    assert_eq!(deleted.await, backups);
}

#[tokio::test]
async fn deletion_skips_what_was_removed_from_the_list_or_is_needed_again() {
    let account = LocalAws::account();
    let builder = KopsCluster::builder(CLUSTER).members(["a"]);
    let cluster = builder.create(&account).await;
    let pinned = cluster
        .verified_point("main", POINT)
        .await
        .remove("a")
        .unwrap();
    let unwanted = cluster.past_point("main", "2026-11-23T17:00:00Z").await;
    let inspected = inspect(&account, CLUSTER, "a").await;
    let kept = inspect(&account, CLUSTER, "a").await;
    let applied = restore(&account, CLUSTER, json!({"replace": true})).await;
    let volume_cleanup = Cleanup::after_restore();
    let backup_cleanup = Cleanup::of_backups().with_typed_name();
    let retired = cluster.volume("main", "a");
    let steps_1_and_2 = format!(
        "{}{}grep -v {kept} volumes.txt > edited.txt && mv edited.txt volumes.txt && \
         grep {retired} volumes.txt && grep {pinned} snapshots.txt",
        volume_cleanup.list, backup_cleanup.list
    );
    run(&account, &steps_1_and_2).await;

    let function = TestFunction::named("restore")
        .account(&account)
        .start()
        .await;
    function.invoke(applied["undo"].clone()).await.unwrap();
    tag(&account, &pinned, "etcd-backup/keep", "true").await;

    let deleted = volume_cleanup.delete_listed(&account, "volumes.txt").await;
    assert_eq!(deleted, BTreeSet::from([inspected]));
    let deleted = backup_cleanup
        .delete_listed(&account, "snapshots.txt")
        .await;
    assert_eq!(deleted, unwanted.into_values().collect());
}

#[tokio::test]
async fn backups_stay_without_a_typed_name_or_complete_listings() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    let unprotected = cluster.past_point("main", POINT).await;
    for time in ["2026-11-23T16:00:00Z", "2026-11-23T17:00:00Z"] {
        let locked = cluster.past_point("main", time).await;
        account.lock_snapshot(&locked["c"]).await;
    }
    let earlier_run = format!(
        "DELETE_BACKUPS_OF={CLUSTER} CLUSTER={CLUSTER}; echo {} > snapshots.txt",
        unprotected["a"]
    );
    let nothing = BTreeSet::new();

    let as_printed = Cleanup::of_backups();
    assert_eq!(as_printed.run_after(&account, &earlier_run).await, nothing);

    // The AWS CLI has no paginator for `DescribeLockedSnapshots`, so it returns one page.
    let cleanup = Cleanup::of_backups().with_typed_name();
    account.set_page_size(1).await;
    assert_eq!(cleanup.run_after(&account, &earlier_run).await, nothing);

    // The first page has only a part of a locked point.
    account.set_page_size(2).await;
    for (action, pages) in [("DescribeLockedSnapshots", 0), ("DescribeSnapshots", 1)] {
        let denial = account.fail_next(action).after(pages);
        denial.with_error("UnauthorizedOperation", 403).await;
        let deleted = cleanup.run_after(&account, &earlier_run).await;
        assert_eq!(deleted, nothing, "{action}");
    }
}
