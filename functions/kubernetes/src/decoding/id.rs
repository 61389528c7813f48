//! Numbers that stand for keys, uids and names, of which a history can have a million.

use std::hash::{DefaultHasher, Hash, Hasher};

/// A hash of 64 bits. Among a million of them, two are equal in one of 37 million histories.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Id(u64);

impl Id {
    pub(crate) fn of(thing: &(impl Hash + ?Sized)) -> Self {
        let mut hasher = DefaultHasher::new();
        thing.hash(&mut hasher);
        Self(hasher.finish())
    }
}
