//! The elements of the bucket `key`, as etcd's package `mvcc` writes them.

use crate::bbolt::{Element, value};
use crate::protobuf::{bytes, number};

/// The key of a change. `sub` counts the changes within the revision `main`.
pub fn revision(main: u64, sub: u64) -> Vec<u8> {
    [&main.to_be_bytes()[..], b"_", &sub.to_be_bytes()].concat()
}

/// The deletion of a key, as the first change of this revision.
pub fn deleted(main: u64, key: &str) -> Element {
    let tombstone = [&revision(main, 0)[..], b"t"].concat();
    value(&tombstone, &bytes(1, key.as_bytes()))
}

/// A version of a key, an `mvccpb.KeyValue`.
#[derive(Default)]
pub struct KeyValue<'a> {
    /// The key as etcd's clients know it.
    pub key: &'a [u8],
    /// The revision that created the key.
    pub created: u64,
    /// The revision of this version.
    pub modified: u64,
    /// How many versions the key has had.
    pub version: u64,
    /// What the client has written.
    pub value: &'a [u8],
    /// The id of the key's lease, or 0.
    pub lease: u64,
}

impl<'a> KeyValue<'a> {
    /// A version whose numbers do not matter. All of them are 0.
    pub fn new(key: &'a [u8], value: &'a [u8]) -> Self {
        Self {
            key,
            value,
            ..Self::default()
        }
    }

    /// This version as the first change of a revision.
    pub fn at(&self, main: u64) -> Element {
        let unless_zero = |field, value| match value {
            0 => Vec::new(),
            _ => number(field, value),
        };
        let fields = [
            bytes(1, self.key),
            unless_zero(2, self.created),
            unless_zero(3, self.modified),
            unless_zero(4, self.version),
            bytes(5, self.value),
            unless_zero(6, self.lease),
        ];
        value(&revision(main, 0), &fields.concat())
    }
}
