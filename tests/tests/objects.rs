//! Somebody has deleted a namespace. It comes back without a restore: no master stops, and nothing changes in AWS.

use std::os::unix::fs::MetadataExt;

use scenarios::disk::{file_of_objects, of_objects};
use scenarios::terminal::Terminal;
use scenarios::{Disk, Kops, LocalAws};
use serde_json::Value;
use tokio::process::Command;

const CLUSTER: &str = "--cluster k8s.example.com";
const BEFORE: &str = "2026-11-23T14:00:00Z";
const AFTER: &str = "2026-11-23T15:00:00Z";

#[tokio::test]
async fn a_deleted_namespace_is_found_and_given_back() {
    let account = LocalAws::account();
    let cluster = Kops::cluster("k8s.example.com").etcd(["main"]).single_master().create(&account).await;
    for (slot, when) in [(BEFORE, "before"), (AFTER, "after")] {
        for snapshot in cluster.past_point("main", slot).await.values() {
            account.put_disk(snapshot, &of_objects(when)).await;
        }
    }
    // Nobody can read the newest point.
    cluster.past_point("main", "2026-11-23T16:00:00Z").await;
    account.forget_calls().await;
    let shell = Terminal::of(&account);

    let wanted = "--namespace payments --kind deploy --name checkout";
    let found = shell.run(&format!("objects find {CLUSTER} {wanted}")).await;
    assert!(
        found.code == 0 && found.out.contains(BEFORE) && found.out.contains("`etcd-backup objects get"),
        "{found:?}"
    );
    let none = shell.run(&format!("objects find {CLUSTER} {wanted} --before {BEFORE}")).await;
    assert!(none.code == 1 && none.err.contains("has no recovery point before"), "{none:?}");

    let latest = shell.answer(&format!("objects list {CLUSTER}")).await;
    assert_eq!(latest["recovery_point"], AFTER);
    assert!(latest["warnings"].to_string().contains("was skipped: 2026-11-23T16:00:00Z"), "{latest}");
    let no_room = shell.clone().env("TMPDIR", "nowhere").run(&format!("objects list {CLUSTER}")).await;
    assert!(no_room.code == 1 && no_room.err.contains("set TMPDIR"), "{no_room:?}");

    let changed = shell.answer(&format!("objects diff {CLUSTER} --recovery-point {BEFORE} --to {AFTER}")).await;
    assert_eq!(changed["changed"][0]["name"], "kept");
    assert!(changed["removed"].as_array().unwrap().iter().any(|one| one["kind"] == "Namespace"), "{changed}");

    let get = format!("objects get {CLUSTER} --recovery-point {BEFORE} --namespace payments");
    let yaml = shell.run(&get).await;
    assert!(yaml.code == 0 && yaml.out.starts_with("---\napiVersion: v1\nkind: Namespace\n"), "{yaml:?}");
    assert!(!yaml.out.contains("kind: Secret") && yaml.err.contains("Secret payments/checkout-db"), "{yaml:?}");
    let with_secrets = shell.run(&format!("{get} --secrets")).await;
    assert!(with_secrets.out.contains("kind: Secret") && !with_secrets.err.contains("Y29ycmVjdCB"), "{with_secrets:?}");
    assert!(account.writes().await.is_empty());
}

#[tokio::test]
async fn a_database_that_can_be_read_on_a_corrupt_volume_comes_with_a_warning() {
    let account = LocalAws::account();
    let snapshot = crate::etcds::one(&account, &Disk::fixture("3.7-sent-db-c").bytes).await;
    let listed = Terminal::of(&account).answer(&format!("objects list --snapshot {snapshot}")).await;
    assert!(listed["warnings"].to_string().contains("may be outdated, because it is corrupt"), "{listed}");
}

/// The same from a file, without AWS: that of `etcdctl snapshot save`, of k3s or of etcd-manager.
#[tokio::test]
async fn a_snapshot_file_of_any_etcd_gives_the_same() {
    let account = LocalAws::account();
    let shell = Terminal::of(&account).without("AWS_ACCESS").without("AWS_REGION");
    let file = file_of_objects();
    let file = file.to_str().unwrap();
    let list: Value =
        serde_json::from_str(&shell.run(&format!("objects get --db {file} --kind cm --json")).await.out).unwrap();
    assert_eq!((&list["kind"], list["items"].as_array().unwrap().len()), (&"List".into(), 2));
    let same = shell.run(&format!("objects diff --db {file} --to-db {file}")).await;
    assert_eq!((same.code, same.out.as_str()), (0, "Nothing\n"));
    let typo = shell.run(&format!("objects diff --db {file} --to-db {file} --namespace paymnets")).await;
    assert!(typo.out.contains("no object was found"), "{typo:?}");
    let zip = "import gzip, sys, zipfile as z; z.ZipFile(sys.argv[2], 'w', z.ZIP_DEFLATED).writestr('db', gzip.open(sys.argv[1]).read())";
    Command::new("python3").args(["-c", zip, file]).arg(shell.file("db.zip")).status().await.unwrap();
    assert_eq!(shell.run(&format!("objects diff --db {file} --to-db db.zip")).await.out, "Nothing\n");
    let mut damaged = std::fs::read(shell.file("db.zip")).unwrap();
    damaged[14] ^= 1;
    std::fs::write(shell.file("db.zip"), damaged).unwrap();
    assert!(shell.run("objects list --db db.zip").await.err.contains("its checksum is wrong"));
    let no_db = shell.run("objects list --db /proc/version").await;
    assert!(no_db.code == 2 && no_db.err.contains("is no database of etcd"), "{no_db:?}");
}

#[tokio::test]
async fn others_read_the_yaml_as_the_same_objects_and_find_them_valid() {
    let shell = Terminal::of(&LocalAws::account());
    let got = shell.run(&format!("objects get --db {} --secrets --save all.json", file_of_objects().display())).await;
    assert_eq!(shell.file("all.json").metadata().unwrap().mode() & 0o077, 0, "it has Secrets");
    std::fs::write(shell.file("all.yaml"), got.out).unwrap();
    let mut validate = Command::new(scenarios::stack::python());
    validate.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/../infra/objects/validate.py"));
    let said = validate.args([shell.file("all.yaml"), shell.file("all.json")]).output().await.unwrap();
    let (valid, why) = (String::from_utf8_lossy(&said.stdout), String::from_utf8_lossy(&said.stderr));
    assert!(said.status.success() && valid.lines().count() >= 13, "{valid}{why}");
}
