//! Tests of copying the database from volumes written by real etcd.

use std::sync::Arc;

use etcd_backup_etcd::{EtcdDatabase, check_db, files};
use sha2::{Digest, Sha256};

use crate::fixtures::to_hex;
use crate::image::fixtures;

/// A snapshot file is the database followed by its SHA-256. The fixtures record the files that
/// etcdutl accepted and the revisions it reported.
#[test]
fn copy_matches_snapshot_accepted_by_etcdutl() {
    let mut compared = 0;
    for fixture in fixtures()
        .iter()
        .filter(|fixture| !["corrupt", "unsupported"].contains(&fixture.expected_verdict()))
    {
        let (name, export) = (&fixture.name, &fixture.ground_truth["export"]);
        let files = files::mount(Arc::new(fixture.image())).expect(name);
        let db = EtcdDatabase::open(
            files.as_ref(),
            fixture
                .text("data_dir")
                .expect("data_dir should be recorded"),
        )
        .expect(name);
        let mut file = Vec::new();
        db.copy(|chunk| {
            file.extend_from_slice(chunk);
            Ok::<_, files::DataError>(())
        })
        .expect(name);
        assert_eq!(file.len() as u64, db.size(), "{name}");
        let (facts, hash) = (
            check_db(db.into_file().as_ref()).expect(name),
            Sha256::digest(&file),
        );
        file.extend_from_slice(&hash);
        assert_eq!(Some(file.len() as u64), export["bytes"].as_u64(), "{name}");
        assert_eq!(
            Some(&*to_hex(&Sha256::digest(&file))),
            export["sha256"].as_str(),
            "{name}"
        );
        assert_eq!(
            Some(facts.revision),
            export["restored_revision"].as_i64(),
            "{name}"
        );
        assert_eq!(
            Some(facts.consistent_index),
            fixture.number("consistent_index"),
            "{name}"
        );
        let version = fixture
            .text("etcd_version")
            .expect("the version should be recorded");
        assert!(
            version.starts_with(&facts.etcd_version.expect("the db should have a version")),
            "{name}"
        );
        compared += 1;
    }
    assert!(compared > 20, "{compared}");
}
