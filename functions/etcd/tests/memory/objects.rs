//! Memory use with as many Kubernetes objects as the largest clusters have. A query for one
//! namespace must not use memory for the others.

use std::fs::File;
use std::io::Read;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;

use std::sync::Arc;

use etcd_backup_etcd::files::{self, DataError};
use etcd_backup_etcd::history::History;
use etcd_backup_kubernetes::timeline::Timeline;
use etcd_backup_kubernetes::{GetOptions, ObjectFilter, ObjectIndex};
use etcd_writers::bbolt::{LeafItem, PAGE_SIZE};
use etcd_writers::database;
use etcd_writers::mvcc::KeyValueSpec;
use flate2::read::GzDecoder;
use proptest::prelude::*;
use proptest::sample;
use proptest::test_runner::TestRunner;

use crate::db::metadata_buckets;
use crate::{MAX_MEMORY_BYTES, peak_memory};

/// Key versions per leaf page. bbolt's limit is 65,535.
const VERSIONS_PER_PAGE: u64 = 50_000;
const PAGES: u64 = 40;
/// Approximate size of the largest request that the API server accepts (etcd's
/// `--max-request-bytes`).
const LARGE_OBJECT_BYTES: usize = 1_500_000;

/// Builds an object version as the API server and etcd would store it.
fn object_version(position: u64, namespace: &str, name: &str, text: &str) -> LeafItem {
    let object = format!(
        r#"{{"apiVersion":"example.com/v1","kind":"Order","metadata":{{"name":"{name}","namespace":"{namespace}"}},"text":"{text}"}}"#
    );
    let key = format!("/registry/example.com/orders/{namespace}/{name}");
    KeyValueSpec::new(key.as_bytes(), object.as_bytes()).at_revision(position)
}

/// Writes a database with a million objects in one namespace. A second namespace has a million
/// versions of one object, and one large object.
fn write_large_db(path: &Path) {
    let small = |position: u64| match position / VERSIONS_PER_PAGE % 2 {
        0 => object_version(position, "catalog", &format!("order-{position}"), ""),
        _ => object_version(position, "payments", "often", &position.to_string()),
    };
    let large = object_version(
        PAGES * VERSIONS_PER_PAGE,
        "payments",
        "large",
        &"x".repeat(LARGE_OBJECT_BYTES),
    );
    let versions = (0..PAGES * VERSIONS_PER_PAGE).map(small).chain([large]);
    let per_leaf = usize::try_from(VERSIONS_PER_PAGE).expect("the count should fit");
    database::write(path, versions, per_leaf, &metadata_buckets(1))
        .expect("the db should be written");
}

#[test]
fn slow_namespace_among_a_million_versions_uses_little_memory() {
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("many-objects.db");
    write_large_db(&file);
    let mut command = crate::test_subprocess();
    command
        .args(["--exact", "objects::measured", "--ignored", "--nocapture"])
        .env("MANY_OBJECTS", &file);
    let status = command.status().expect("the child test should start");
    std::fs::remove_file(file).expect("the file should be removed");
    assert!(status.success());
}

#[test]
#[ignore = "run by the test above, in a process of its own"]
fn measured() {
    let path = std::env::var_os("MANY_OBJECTS").expect("the parent test should set the variable");
    let index = |wanted: &ObjectFilter| {
        ObjectIndex::from_database(
            Box::new(DiskFile(File::open(&path).expect("the file should open"))),
            wanted,
        )
        .expect("the db should be readable")
    };
    let before = peak_memory();
    let mut texts = Vec::new();
    let result = index(&ObjectFilter {
        namespaces: ["payments".to_owned()].into(),
        ..ObjectFilter::default()
    })
    .get(GetOptions::default(), |object| {
        texts.push(object["text"].clone());
        Ok::<_, DataError>(())
    });
    result.expect("the objects should be readable");
    let used = peak_memory() - before;
    assert_eq!(
        texts,
        [
            "x".repeat(LARGE_OBJECT_BYTES),
            (PAGES * VERSIONS_PER_PAGE - 1).to_string()
        ]
    );
    println!("one namespace: {} MiB", used >> 20);
    assert!(used <= MAX_MEMORY_BYTES / 4, "{} MiB", used >> 20);

    let db = DiskFile(File::open(&path).expect("the file should open"));
    let history = History::from_database(Arc::new(db)).expect("the db should open");
    let mut timeline = Timeline::new(&ObjectFilter::default());
    timeline
        .add_earlier(&history)
        .expect("the db should be readable");
    let warnings = timeline.warnings().concat();
    assert!(
        warnings.contains("only their deletions are known"),
        "{warnings}"
    );
    assert!(timeline.check_has_all_changes().is_err());
    let used = peak_memory() - before;
    println!("timeline: {} MiB", used >> 20);
    assert!(used <= MAX_MEMORY_BYTES / 2, "{} MiB", used >> 20);

    let (all, mut count) = (index(&ObjectFilter::default()), 0);
    assert_eq!(
        all.counts().iter().map(|row| row.count).collect::<Vec<_>>(),
        [PAGES / 2 * VERSIONS_PER_PAGE, 2]
    );
    let result = all.get(GetOptions::default(), |_| {
        count += 1;
        Ok::<_, DataError>(())
    });
    assert_eq!(
        (result.is_ok(), count),
        (true, PAGES / 2 * VERSIONS_PER_PAGE + 2)
    );
    let used = peak_memory() - before;
    println!("all objects: {} MiB", used >> 20);
    assert!(used <= MAX_MEMORY_BYTES, "{} MiB", used >> 20);
}

#[test]
fn corrupted_objects_are_read_in_bounded_memory() {
    let mut command = crate::test_subprocess();
    assert!(
        command
            .args(["--exact", "objects::changed", "--ignored"])
            .status()
            .expect("the child test should start")
            .success()
    );
}

/// Reads randomly corrupted databases. Values have no checksum, so the corrupted bytes reach the
/// protobuf and JSON parsers.
#[test]
#[ignore = "run by the test above, in a process of its own"]
fn changed() {
    let mut intact = Vec::new();
    GzDecoder::new(&include_bytes!("../fixtures/objects/before.db.gz")[..])
        .read_to_end(&mut intact)
        .expect("the fixture should decompress");
    let nonzero_offsets: Vec<usize> = (2 * PAGE_SIZE..intact.len() - 8)
        .filter(|offset| intact[*offset] != 0)
        .collect();
    let bytes = prop_oneof![
        prop::collection::vec(any::<u8>(), 1..4),
        // Maximum length prefixes, and JSON delimiters.
        sample::select(vec![
            vec![0xff; 8],
            vec![0xff, 0xff, 0xff, 0xff, 7],
            b"[[[[".to_vec(),
            b"\"".to_vec(),
            b"}".to_vec()
        ]),
    ];
    let changes = prop::collection::vec((sample::select(nonzero_offsets), bytes), 1..6);
    let (path, before) = (
        Path::new(env!("CARGO_TARGET_TMPDIR")).join("changed-objects.db"),
        peak_memory(),
    );
    let mut runner = TestRunner::new(ProptestConfig {
        failure_persistence: None,
        ..ProptestConfig::with_cases(2048)
    });
    let result = runner.run(&(changes, any::<bool>()), |(changes, as_stored)| {
        let mut file = intact.clone();
        for (offset, bytes) in changes {
            file[offset..offset + bytes.len()].copy_from_slice(&bytes);
        }
        std::fs::write(&path, file).expect("the file should be writable");
        let Ok(index) = ObjectIndex::from_database(
            Box::new(DiskFile(File::open(&path).expect("the file should open"))),
            &ObjectFilter::default(),
        ) else {
            return Ok(());
        };
        let warnings = index
            .get(
                GetOptions {
                    secrets: true,
                    as_stored,
                },
                |_| Ok::<_, DataError>(()),
            )
            .expect("an indexed db should be readable");
        prop_assert!(
            warnings
                .iter()
                .all(|warning| !warning.message.contains(char::is_control)),
            "{warnings:?}"
        );
        prop_assert!(index.into_digests().is_ok());
        prop_assert!(peak_memory() - before <= 16 << 20);
        Ok(())
    });
    result.expect("every case should pass");
}

struct DiskFile(File);

impl files::ReadOnlyFile for DiskFile {
    fn size(&self) -> u64 {
        self.0
            .metadata()
            .expect("the file should have metadata")
            .len()
    }

    fn read_at(&self, offset: u64, into: &mut [u8]) -> Result<(), DataError> {
        self.0
            .read_exact_at(into, offset)
            .expect("the file should be readable");
        Ok(())
    }

    fn prefetch(&self, _: &[Range<u64>]) {}
}
