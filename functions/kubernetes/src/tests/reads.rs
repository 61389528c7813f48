//! Databases that change between one read and the next.

use std::ops::Range;
use std::sync::atomic::AtomicI64;
use std::sync::atomic::Ordering::Relaxed;

use etcd_backup_etcd::files::ReadOnlyFile;

use super::*;
use crate::testing::db_at_transaction;

/// A file that switches to its second version after a given number of reads, to simulate a
/// concurrent writer.
struct ChangingFile {
    versions: [InMemoryFile<Vec<u8>>; 2],
    reads_left: AtomicI64,
}

impl ReadOnlyFile for ChangingFile {
    fn size(&self) -> u64 {
        self.versions[0].size()
    }

    fn read_at(&self, offset: u64, buf: &mut [u8]) -> Result<(), DataError> {
        self.versions[usize::from(self.reads_left.fetch_sub(1, Relaxed) <= 0)].read_at(offset, buf)
    }

    fn prefetch(&self, _: &[Range<u64>]) {}
}

/// bbolt reuses the pages of earlier transactions unless a reader in the same process holds them
/// (`freelist.go`).
#[test]
fn concurrent_write_yields_consistent_read_or_error() {
    let version = |name: &str, transaction| {
        let key = format!("/registry/configmaps/a/{name}");
        InMemoryFile(db_at_transaction(
            transaction,
            [put(2, &key, &config_map(name))],
        ))
    };
    let outcomes = (0..12).map(|reads| {
        let file = ChangingFile {
            versions: [version("old", 10), version("new", 12)],
            reads_left: AtomicI64::new(reads),
        };
        let index = ObjectIndex::from_database(Box::new(file), &ObjectFilter::default())?;
        let mut names = format!("{} ", index.headers()[0].identity.name);
        index.get(GetOptions::default(), |object| {
            names.push_str(object["metadata"]["name"].as_str().unwrap());
            Ok::<_, IndexError>(())
        })?;
        Ok(names)
    });
    let describe = |outcome: Result<String, IndexError>| match outcome {
        Err(IndexError::Data(DataError::Unreadable(unreadable))) => {
            unreadable.reason[..38].to_owned()
        }
        outcome => outcome.unwrap(),
    };
    let mut outcomes: Vec<String> = outcomes.map(describe).collect();
    outcomes.dedup();
    assert_eq!(
        outcomes,
        [
            "new new",
            "the database changed while it was read",
            "old old"
        ]
    );
}

#[test]
fn skipped_objects_are_not_read_again() {
    let owned = br#"{"apiVersion":"v1","kind":"Pod","metadata":{"name":"x","ownerReferences":[{"controller":true}]}}"#;
    let secret = encode_envelope("v1", "Secret", &bytes(1, &bytes(1, b"x")));
    let file = db(vec![
        put(2, "/registry/pods/x", owned),
        put(3, "/registry/secrets/x", &secret),
    ]);
    // The file turns into zeros after the minimum number of reads needed to build an index.
    let index = (0..20).find_map(|reads| {
        let file = ChangingFile {
            versions: [
                InMemoryFile(file.clone()),
                InMemoryFile(vec![0; file.len()]),
            ],
            reads_left: AtomicI64::new(reads),
        };
        ObjectIndex::from_database(Box::new(file), &ObjectFilter::default()).ok()
    });
    let warnings = index
        .expect("the database should be valid")
        .get(GetOptions::default(), |_| Ok::<_, DataError>(()));
    assert_eq!(
        warnings
            .expect("get should succeed without reading any values")
            .len(),
        2
    );
}
