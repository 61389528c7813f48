//! Tests of `objects`, which retrieves a deleted namespace without a restore: no control-plane node
//! stops, and nothing changes in AWS.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;

use etcd_backup_etcd::files::mount;
use etcd_backup_etcd::{BlockSource, BlockSourceError};
use etcd_backup_kubernetes::json::parse;
use scenarios::cli::TestShell;
use scenarios::disk::{BLOCK_SIZE, SparseBlocks, objects_db_path, objects_volume};
use scenarios::{DiskFixture, KopsCluster, LocalAws, database, wait};
use serde_json::{Map, Value, json};
use tokio::process::Command;

const CLUSTER_FLAG: &str = "--cluster k8s.example.com";
const BEFORE: &str = "2026-11-23T14:00:00Z";
const AFTER: &str = "2026-11-23T15:00:00Z";

#[tokio::test]
async fn deleted_namespace_is_found_and_retrieved() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder("k8s.example.com")
        .etcd(["main"])
        .single_node()
        .create(&account)
        .await;
    for (slot, when) in [(BEFORE, "before"), (AFTER, "after")] {
        for snapshot in cluster.past_point("main", slot).await.values() {
            account.put_disk(snapshot, &objects_volume(when)).await;
        }
    }
    // The latest recovery point is unreadable.
    cluster.past_point("main", "2026-11-23T16:00:00Z").await;
    account.clear_calls().await;
    let shell = TestShell::new(&account);

    let wanted = "--namespace payments --kind deploy --name checkout";
    let found = shell
        .run(&format!("objects find {CLUSTER_FLAG} {wanted}"))
        .await;
    assert!(
        found.code == 0
            && found.next_command().starts_with("etcd-backup objects get")
            && found.next_command().contains(BEFORE),
        "{found:?}"
    );
    let none = shell
        .run(&format!(
            "objects find {CLUSTER_FLAG} {wanted} --before {BEFORE}"
        ))
        .await;
    assert!(
        none.code == 1
            && none
                .text()
                .contains("has no readable recovery point before"),
        "{none:?}"
    );

    let latest = shell
        .run_json(&format!("objects list {CLUSTER_FLAG}"))
        .await;
    assert_eq!(latest["recovery_point"], AFTER);
    assert!(
        latest["warnings"]
            .to_string()
            .contains("was skipped: 2026-11-23T16:00:00Z"),
        "{latest}"
    );
    let no_tmp = shell
        .clone()
        .env("TMPDIR", "nowhere")
        .run(&format!("objects list {CLUSTER_FLAG}"))
        .await;
    assert!(
        no_tmp.code == 1 && no_tmp.text().contains("set TMPDIR"),
        "{no_tmp:?}"
    );

    let changed = shell
        .run_json(&format!(
            "objects diff {CLUSTER_FLAG} --recovery-point {BEFORE} --to {AFTER}"
        ))
        .await;
    assert_eq!(changed["changed"][0]["name"], "kept");
    assert!(
        changed["removed"]
            .as_array()
            .unwrap()
            .iter()
            .any(|object| object["kind"] == "Namespace"),
        "{changed}"
    );

    let get = format!("objects get {CLUSTER_FLAG} --recovery-point {BEFORE} --namespace payments");
    let yaml = shell.run(&get).await;
    assert!(
        yaml.code == 0
            && yaml
                .stdout
                .starts_with("---\napiVersion: v1\nkind: Namespace\n"),
        "{yaml:?}"
    );
    assert!(
        !yaml.stdout.contains("kind: Secret")
            && yaml.text().contains("Secret payments/checkout-db"),
        "{yaml:?}"
    );
    let with_secrets = shell.run(&format!("{get} --secrets")).await;
    assert!(
        with_secrets.stdout.contains("kind: Secret")
            && !with_secrets.stderr.contains("Y29ycmVjdCB"),
        "{with_secrets:?}"
    );

    let found = shell
        .run(&format!(
            "objects find {CLUSTER_FLAG} --kind namespace --name payments"
        ))
        .await;
    assert_eq!(
        shell.run_shell(found.next_command()).await.stdout,
        yaml.stdout,
        "the suggested command should return the namespace and all of its objects"
    );
    assert!(account.writes().await.is_empty());
}

#[tokio::test]
async fn readable_database_on_corrupt_volume_warns() {
    let account = LocalAws::account();
    let snapshot =
        crate::etcds::seed_single_member(&account, &DiskFixture::load("3.7-sent-db-c").blocks)
            .await;
    let listed = TestShell::new(&account)
        .run_json(&format!("objects list --snapshot {snapshot}"))
        .await;
    assert!(
        listed["warnings"]
            .to_string()
            .contains("may be outdated, because its verdict is corrupt"),
        "{listed}"
    );
}

/// Reads a snapshot file without AWS, as written by `etcdctl snapshot save`, k3s or etcd-manager.
#[tokio::test]
async fn snapshot_file_is_read_without_aws() {
    let account = LocalAws::account();
    let shell = TestShell::new(&account)
        .without_env("AWS_ACCESS")
        .without_env("AWS_REGION");
    let file = objects_db_path();
    let file = file.to_str().unwrap();
    let list: Value = serde_json::from_str(
        &shell
            .run(&format!("objects get --db {file} --kind cm --json"))
            .await
            .stdout,
    )
    .unwrap();
    assert_eq!(
        (&list["kind"], list["items"].as_array().unwrap().len()),
        (&"List".into(), 2)
    );
    let same = shell
        .run(&format!("objects diff --db {file} --to-db {file}"))
        .await;
    assert_eq!(
        (same.code, same.stdout.as_str()),
        (0, "No object differs.\n")
    );
    let typo = shell
        .run(&format!(
            "objects diff --db {file} --to-db {file} --namespace paymnets"
        ))
        .await;
    assert!(typo.stdout.contains("no object was found"), "{typo:?}");
    let wrong = shell
        .run(&format!("objects diff --db {file} --to-db /proc/version"))
        .await;
    assert!(
        wrong.code == 2
            && wrong
                .stderr
                .starts_with("Refused: /proc/version: is neither a database of etcd"),
        "{wrong:?}"
    );
    database::write(&shell.file("v2.db"), []);
    let empty = shell
        .run(&format!("objects diff --db v2.db --to-db {file}"))
        .await;
    assert!(
        empty.code == 1
            && empty
                .stderr
                .starts_with("Refused: v2.db: the database has no keys"),
        "{empty:?}"
    );
}

#[tokio::test]
async fn get_warns_about_wrong_file_checksum() {
    let shell = TestShell::new(&LocalAws::account()).env("GZ", objects_db_path().to_str().unwrap());
    assert_eq!(shell.run_shell("gzip -dc $GZ > sound.db").await.code, 0);
    let mut bytes = std::fs::read(shell.file("sound.db")).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    std::fs::write(shell.file("changed.db"), bytes).unwrap();

    let intact = shell.run("objects get --kind cm --db sound.db").await;
    assert_eq!(intact.stderr, "");
    let changed = shell.run("objects get --kind cm --db changed.db").await;
    assert_eq!((changed.code, &changed.stdout), (0, &intact.stdout));
    assert!(
        changed.stderr.contains("changed.db") && changed.stderr.contains("SHA-256"),
        "{changed:?}"
    );
}

/// The archives are created with external tools.
#[tokio::test]
async fn pipes_directories_archives_and_s3_match_plain_file() {
    let account = LocalAws::account();
    let shell = TestShell::new(&account).env("GZ", objects_db_path().to_str().unwrap());
    let bucket = account.bucket("backups").await;
    for name in ["2026-11-23T01:00:00Z-000001", "2026-11-23T02:00:00Z-000002"] {
        bucket
            .put(
                &format!("main/{name}/etcd.backup.gz"),
                std::fs::read(objects_db_path()).unwrap(),
            )
            .await;
        bucket
            .put(&format!("main/{name}/_etcd_backup.meta"), "{}")
            .await;
    }
    let plain = shell
        .run_shell(
            "mkdir b && echo x > b/a && gzip -dc $GZ > b/db && etcd-backup objects get --db b/db",
        )
        .await;
    assert!(
        plain.code == 0 && plain.stdout.contains("payments"),
        "{plain:?}"
    );
    for line in [
        "etcd-backup objects get --db b",
        "etcd-backup objects get --db - < b/db",
        "tar -cz b | etcd-backup objects get --db -",
        "cat $GZ | etcd-backup objects get --db /dev/stdin",
        "python3 -m zipfile -c b.zip b && etcd-backup objects get --db b.zip",
        "etcd-backup objects get --db s3://backups/main/2026-11-23T01:00:00Z-000001/etcd.backup.gz",
        "etcd-backup objects get --db s3://backups/main/2026-11-23T01:00:00Z-000001",
    ] {
        let output = shell.run_shell(line).await;
        assert_eq!(
            (output.code, &output.stdout, &output.stderr),
            (0, &plain.stdout, &plain.stderr),
            "{line}"
        );
    }
    let notes = "import zipfile as z; z.ZipFile('b.zip', 'a', z.ZIP_BZIP2).writestr('notes', 'x')";
    let output = shell
        .run_shell(&format!(
            "python3 -c \"{notes}\" && etcd-backup objects get --db b.zip"
        ))
        .await;
    assert!(
        output.stdout == plain.stdout && output.text().contains("but not b.zip: notes"),
        "{output:?}"
    );
    for (arguments, expected) in [
        (
            "list --db s3://backups/main/",
            "has 2 files, and only one can be read. Specify one: 2026-11-23T02:00:00Z-000002/",
        ),
        (
            "list --db s3://backups/mian",
            "s3://backups/mian: there is no such object or folder",
        ),
        ("diff --db - --to-db -", "--db already reads standard input"),
    ] {
        let output = shell.run(&format!("objects {arguments}")).await;
        assert!(
            output.code == 2 && output.text().contains(expected),
            "{output:?}"
        );
    }
}

/// A killed etcd can have acknowledged writes that are only in its WAL.
#[tokio::test]
async fn data_directory_warns_when_wal_is_ahead() {
    let shell = TestShell::new(&LocalAws::account());
    copy_data_directory(
        DiskFixture::load(CRASHED_FIXTURE).blocks,
        &shell.file("etcd"),
    );
    assert_eq!(shell.run_shell("tar -czf etcd.tgz etcd").await.code, 0);
    for path in ["etcd", "etcd/member/snap/db", "etcd.tgz"] {
        let listed = shell.run_json(&format!("objects list --db {path}")).await;
        assert!(
            listed["warnings"]
                .to_string()
                .contains("the member's log is ahead of its database by"),
            "{listed}"
        );
    }
}

const CRASHED_FIXTURE: &str = "3.7-purged-crash";

/// Extracts a volume's data directory into `to`.
pub(crate) fn copy_data_directory(disk: SparseBlocks, to: &Path) {
    let files = mount(Arc::new(SparseVolume(disk))).unwrap();
    let data_dir = format!("data/{}", files.list("data").unwrap()[0].name);
    for directory in ["member/snap", "member/wal"] {
        std::fs::create_dir_all(to.join(directory)).unwrap();
        for entry in files.list(&format!("{data_dir}/{directory}")).unwrap() {
            let file = files
                .open(&format!("{data_dir}/{directory}/{}", entry.name))
                .unwrap();
            let mut bytes = vec![0; usize::try_from(file.size()).unwrap()];
            file.read_at(0, &mut bytes).unwrap();
            std::fs::write(to.join(directory).join(entry.name), bytes).unwrap();
        }
    }
}

struct SparseVolume(SparseBlocks);

impl BlockSource for SparseVolume {
    fn size(&self) -> u64 {
        20 << 30
    }

    fn read_at(&self, offset: u64, mut into: &mut [u8]) -> Result<(), BlockSourceError> {
        let mut position = usize::try_from(offset).unwrap();
        while !into.is_empty() {
            let (part, rest) =
                into.split_at_mut(into.len().min(BLOCK_SIZE - position % BLOCK_SIZE));
            match self.0.get(&(position / BLOCK_SIZE)) {
                Some(block) => part.copy_from_slice(&block[position % BLOCK_SIZE..][..part.len()]),
                None => part.fill(0),
            }
            (position, into) = (position + part.len(), rest);
        }
        Ok(())
    }
}

#[tokio::test]
async fn suggested_flag_selects_one_of_two_key_prefixes() {
    let shell = TestShell::new(&LocalAws::account());
    let tenant_entry = |tenant| {
        (
            format!("/{tenant}/configmaps/shop/a"),
            database::config_map("shop", "a", &[("of", tenant)]),
        )
    };
    database::write(&shell.file("db"), ["one", "two"].map(tenant_entry));
    let refused = shell.run("objects get --db db").await;
    assert!(
        refused.code == 2 && refused.stdout.is_empty() && refused.text().contains("/one, /two"),
        "{refused:?}"
    );
    let selected = shell
        .run_json(refused.next_command().trim_start_matches("etcd-backup "))
        .await;
    assert_eq!(
        (
            &selected["items"][0]["data"]["of"],
            selected["items"].get(1)
        ),
        (&"one".into(), None)
    );
}

/// `PyYAML` reads YAML 1.1, as kubectl does.
#[tokio::test]
async fn unusual_values_match_in_yaml_and_json() {
    let shell = TestShell::new(&LocalAws::account());
    let texts = [
        "a\n",
        "a\n\n",
        " a\nb",
        "a\r\nb",
        "a \n",
        "\n",
        "\ta",
        "a: b #c",
        "=",
        "<<",
        "\u{85}\u{2028}\u{feff}\u{7f}\0",
        "0o7",
        "0b1",
    ];
    let long = format!("{}\n {}", "word  ".repeat(40), "x".repeat(200));
    let keys: Map<String, Value> = texts
        .iter()
        .chain(&["yes", "1", "null", &long])
        .map(|key| ((*key).to_owned(), json!(key)))
        .collect();
    let deep = (0..300).fold(json!(1), |inner, _| json!({"a": inner}));
    let spec = json!({"keys": keys, "floats": [12.088_995_980_580_641, 1e21, 1e-7, -0.5], "large": i64::MAX, "deep": deep});
    let object = json!({"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "x"}, "spec": spec});
    database::write(
        &shell.file("db"),
        [(
            "/registry/example.com/widgets/x".to_owned(),
            object.to_string().into_bytes(),
        )],
    );
    let output = shell
        .run_shell("etcd-backup objects get --db db --save all.json > all.yaml")
        .await;
    let saved = parse(&std::fs::read(shell.file("all.json")).unwrap()).unwrap();
    assert_eq!(
        (output.code, output.stderr.as_str(), &saved["items"][0]),
        (0, "", &object)
    );
    validate_output(&shell).await;
}

#[tokio::test]
async fn yaml_output_passes_external_validation() {
    let shell = TestShell::new(&LocalAws::account());
    let output = shell
        .run(&format!(
            "objects get --db {} --secrets --save all.json",
            objects_db_path().display()
        ))
        .await;
    assert_eq!(
        shell.file("all.json").metadata().unwrap().mode() & 0o077,
        0,
        "a file with Secrets should be accessible only to its owner"
    );
    std::fs::write(shell.file("all.yaml"), output.stdout).unwrap();
    assert!(validate_output(&shell).await.lines().count() >= 13);
}

/// Compares `all.yaml` with `all.json`, and returns the kinds of the objects that Kubernetes'
/// schemas accept.
async fn validate_output(shell: &TestShell) -> String {
    let mut validate = Command::new(scenarios::stack::python());
    validate.arg(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../tools/objects/validate.py"
    ));
    validate.args([shell.file("all.yaml"), shell.file("all.json")]);
    let output = wait::with_timeout("the objects are validated", validate.output())
        .await
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8_lossy(&output.stdout).into_owned()
}
