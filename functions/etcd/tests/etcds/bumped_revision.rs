//! Tests an etcd that was restored with `etcdutl snapshot restore --bump-revision`.

use etcd_backup_etcd::Verdict;
use etcd_backup_etcd::history::History;

use crate::binary::EtcdBinary;
use crate::copy::MemberCopy;
use crate::single::{SingleMemberEtcd, key};
use crate::volume::{DirectoryVolume, run};

const REVISION_BUMP: i64 = 1_000_000_000;

fn restore_with_bump(program: &EtcdBinary, original: &DirectoryVolume) -> DirectoryVolume {
    let restored = DirectoryVolume::blank();
    run(program
        .etcdutl()
        .args(["snapshot", "restore", "--skip-hash-check"])
        .arg(original.db())
        .args([
            "--bump-revision",
            &REVISION_BUMP.to_string(),
            "--mark-compacted",
        ])
        .arg("--data-dir")
        .arg(restored.data_dir()));
    restored
}

/// Returns the revision and key of each version.
fn versions(history: &History) -> Vec<(i64, String)> {
    let mut versions = Vec::new();
    let result = history.for_each_version(i64::MAX, &mut |version| {
        let key = String::from_utf8_lossy(version.key).into_owned();
        versions.push((version.revision, key));
        Ok(())
    });
    result.expect("the versions should be readable");
    versions
}

#[test]
#[ignore = "needs etcd 3.5: make test-etcd"]
fn bumped_revision_is_read_and_replayed() {
    let program = EtcdBinary::for_minor_version(5);
    let start = |volume: &DirectoryVolume| {
        SingleMemberEtcd::start(&program, volume, &[]).expect("etcd should start")
    };
    let write = |etcd: &SingleMemberEtcd, i| {
        assert!(etcd.put(&key(i)));
        (etcd.revision(), key(i))
    };

    let original = DirectoryVolume::blank();
    let etcd = start(&original);
    let mut written = vec![write(&etcd, 0)];
    etcd.stop();

    let restored = restore_with_bump(&program, &original);
    let etcd = start(&restored);
    let bumped_revision = etcd.revision();
    assert!(bumped_revision > REVISION_BUMP);
    etcd.stop();
    let earlier = MemberCopy::from_data_dir(&restored.data_dir());
    let history = History::from_database(earlier.db()).expect("the db should open");
    assert_eq!(history.coverage().last, bumped_revision);
    assert_eq!(versions(&history), written);

    // The database record that `--bump-revision` wrote survives compaction.
    let etcd = start(&restored);
    written.push(write(&etcd, 1));
    etcd.compact();
    written.push(write(&etcd, 2));
    let last_revision = etcd.revision();
    etcd.stop();
    let later = MemberCopy::from_data_dir(&restored.data_dir());
    let replayed = History::replay_between(earlier.db(), later.db(), &later.log_after(&earlier));
    assert_eq!(
        versions(&replayed.expect("the replay should succeed")),
        written
    );
    for findings in restored.inspect() {
        assert_eq!(findings.verdict, Verdict::Ok, "{findings:?}");
        assert_eq!(findings.revision, Some(last_revision));
    }
}
