//! Visits every page of a bucket, level by level, and the pages of each level in the order of the
//! file.
//!
//! In a database that was rewritten often, the order of the keys jumps back and forth in the file.
//! Over a network, each block would be read many times. So the pages of a level are listed first
//! and then read in the order of the file: each block is read once per level.

use std::ops::Range;

use super::level::Level;
use super::meta::SMALLEST_PAGE;
use super::node::{Content, Node};
use super::{Bucket, DEEPEST, Db};
use crate::error::{DataError, broken, index};

/// Is called with each key of a bucket, its contents, and their offset for [`Bucket::read_at`]. The
/// keys of a page come in their order, and the pages in the walk's [`Order`].
pub(super) type Visit<'v> = &'v mut dyn FnMut(&[u8], Content<'_>, u64) -> Result<(), DataError>;

/// Is called with a bucket's name (in a form that is safe to show), each of its keys, and the
/// value.
pub(crate) type VisitKey<'v> = &'v mut dyn FnMut(&str, &[u8], &[u8]) -> Result<(), DataError>;

/// The most top-level buckets. etcd has a dozen.
const MOST_BUCKETS: usize = 64;
/// The most memory, in bytes, for the lists of pages that are still to be visited. An entry takes
/// some 40 bytes, so this is enough for two million pages, which is a database of 8 GB.
const MOST_PENDING: usize = 96 << 20;
/// When the lists reach this size in bytes, the listed pages are visited before more are listed.
const ENOUGH: usize = 72 << 20;
/// How many bytes are fetched in advance.
const WINDOW: u64 = 32 << 20;
/// What a snapshot's source fetches for a single page: a block of EBS, in bytes.
const BLOCK: u64 = 512 << 10;
/// The largest gap between two pages, in bytes, that needs no separate hint.
const GAP: u64 = 64 << 10;

/// The order in which a walk visits the pages of a level.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    /// Each block of the file is read once.
    OfFile,
    /// The keys ascend, but a block may be read many times.
    OfKeys,
}

/// What all levels of a walk share.
struct Walk {
    order: Order,
    visited: VisitedPages,
}

impl Walk {
    fn new(order: Order) -> Self {
        Self {
            order,
            visited: VisitedPages::default(),
        }
    }
}

impl Db<'_> {
    /// Visits every key of a bucket, and thereby reads each of its pages.
    pub(super) fn walk(
        &self,
        bucket: &Bucket,
        order: Order,
        visit: Visit<'_>,
    ) -> Result<(), DataError> {
        self.walk_once(bucket, &mut Walk::new(order), visit)
    }

    /// Visits every key and value of a bucket, with the value's offset.
    pub fn each(
        &self,
        bucket: &Bucket,
        visit: impl FnMut(&[u8], &[u8], u64) -> Result<(), DataError>,
    ) -> Result<(), DataError> {
        self.each_in(Order::OfFile, bucket, visit)
    }

    /// The same in a chosen order.
    pub(crate) fn each_in(
        &self,
        order: Order,
        bucket: &Bucket,
        mut visit: impl FnMut(&[u8], &[u8], u64) -> Result<(), DataError>,
    ) -> Result<(), DataError> {
        self.walk(bucket, order, &mut |key, content, offset| match content {
            Content::Value(value) => visit(key, value, offset),
            Content::Bucket(_) => Ok(()),
        })
    }

    /// Visits every key of every top-level bucket, by the bucket's name. A page that belongs to two
    /// trees, or twice to one, is broken; bbolt's own `Check` reports it too.
    pub(crate) fn every_key(&self, visit: VisitKey<'_>) -> Result<(), DataError> {
        let mut walk = Walk::new(Order::OfFile);
        let mut buckets = Vec::new();
        self.walk_once(&self.root(), &mut walk, &mut |name, content, _| {
            if let Content::Bucket(bucket) = content {
                buckets.push((bucket_name(name), bucket));
            }
            if buckets.len() > MOST_BUCKETS {
                return Err(DataError::Unsupported(format!(
                    "more than {MOST_BUCKETS} buckets"
                )));
            }
            Ok(())
        })?;
        for (name, bucket) in buckets {
            let walked = self.walk_once(&bucket, &mut walk, &mut |key, content, _| match content {
                Content::Value(value) => visit(name, key, value),
                Content::Bucket(_) => Err(DataError::Unsupported(
                    "a bucket within a bucket: etcd has none".to_owned(),
                )),
            });
            walked.map_err(|fault| fault.within(&format!("bucket {name}")))?;
        }
        Ok(())
    }

    fn walk_once(
        &self,
        bucket: &Bucket,
        walk: &mut Walk,
        visit: Visit<'_>,
    ) -> Result<(), DataError> {
        match bucket {
            Bucket::Paged(root) => self.level(Level::root(*root), 0, 0, walk, visit),
            Bucket::Inline(_) => leaf(&self.load(bucket)?, 0, visit),
        }
    }

    /// Visits the pages of a level, and everything below them. `held` is the memory that the levels
    /// above use.
    fn level(
        &self,
        mut level: Level,
        depth: usize,
        held: usize,
        walk: &mut Walk,
        visit: Visit<'_>,
    ) -> Result<(), DataError> {
        if depth > DEEPEST {
            return Err(broken(format!("a tree deeper than {DEEPEST} pages")));
        }
        if walk.order == Order::OfFile {
            level.sort();
        }
        let held = held + level.weight();
        let mut next = Level::default();
        let mut ahead = Ahead::default();
        for at in 0..level.len() {
            self.hint(&level, at, &mut ahead);
            let place = level.place(at);
            walk.visited.mark(place.page)?;
            let node = self.page(place.page)?;
            // If pages could share their overflow, a small file could take hours.
            for overflow in 1..node.bytes() / self.meta.page_size {
                walk.visited.mark(place.page + overflow)?;
            }
            let within = |fault: DataError| fault.within(&format!("page {}", place.page));
            if !place.has(&node) {
                return Err(within(broken("keys that belong elsewhere in the tree")));
            }
            if node.is_leaf {
                leaf(&node, place.page * self.meta.page_size, visit).map_err(within)?;
                continue;
            }
            next.add(&node, place.below);
            let weight = held + next.weight();
            if weight > MOST_PENDING {
                return Err(within(DataError::Unsupported(
                    "branches of more keys than are kept in memory".to_owned(),
                )));
            }
            if weight > ENOUGH {
                self.level(std::mem::take(&mut next), depth + 1, held, walk, visit)?;
            }
        }
        if next.len() > 0 {
            self.level(next, depth + 1, held, walk, visit)
        } else {
            Ok(())
        }
    }

    /// Hints at the next pages, as soon as half of those before are visited.
    fn hint(&self, level: &Level, at: usize, ahead: &mut Ahead) {
        let size = self.meta.page_size;
        let fetched = |at: usize| match at.checked_sub(1) {
            Some(before) => level
                .page(at)
                .abs_diff(level.page(before))
                .saturating_mul(size)
                .min(BLOCK),
            None => BLOCK,
        };
        ahead.bytes = ahead.bytes.saturating_sub(fetched(at));
        if at < ahead.hinted && ahead.bytes > WINDOW / 2 {
            return;
        }
        let mut end = ahead.hinted.max(at);
        let mut ranges: Vec<Range<u64>> = Vec::new();
        while end < level.len() && level.page(end) < self.meta.high_water && ahead.bytes < WINDOW {
            let page = level.page(end) * size..(level.page(end) + 1) * size;
            match ranges.last_mut() {
                Some(last) if (last.end..=last.end + GAP).contains(&page.start) => {
                    last.end = page.end;
                }
                _ => ranges.push(page),
            }
            ahead.bytes += fetched(end);
            end += 1;
        }
        ahead.hinted = end;
        if !ranges.is_empty() {
            self.file.prefetch(&ranges);
        }
    }
}

/// How far the hints go: up to which page of a level, and how many bytes are fetched for those that
/// are still to be visited.
#[derive(Default)]
struct Ahead {
    hinted: usize,
    bytes: u64,
}

/// Visits the keys of a leaf that begins at this offset.
fn leaf(leaf: &Node, offset: u64, visit: Visit<'_>) -> Result<(), DataError> {
    for at in 0..leaf.len() {
        visit(
            leaf.key(at),
            leaf.content(at)?,
            offset + leaf.value_offset(at),
        )?;
    }
    Ok(())
}

/// A bucket's name that is safe to show: one of etcd's (`schema/bucket.go`). On a damaged page the
/// name may be any data of the cluster, even the hash of a password.
fn bucket_name(name: &[u8]) -> &'static str {
    const OF_ETCD: [&str; 11] = [
        "alarm",
        "auth",
        "authRoles",
        "authUsers",
        "cluster",
        "key",
        "lease",
        "members",
        "members_removed",
        "meta",
        "test",
    ];
    OF_ETCD
        .into_iter()
        .find(|known| known.as_bytes() == name)
        .unwrap_or("that is not etcd's")
}

/// The pages that were met so far, with one bit for each.
#[derive(Default)]
struct VisitedPages(Vec<u64>);

impl VisitedPages {
    /// Pages beyond the last one also arrive here. They are refused when they are read.
    fn mark(&mut self, page: u64) -> Result<(), DataError> {
        if page > super::LARGEST / SMALLEST_PAGE {
            return Err(broken(format!("page {page}: beyond the size of any db")));
        }
        let word = index(page / 64)?;
        let bit = 1 << (page % 64);
        if self.0.len() <= word {
            self.0.resize(word + 1, 0);
        }
        if self.0[word] & bit != 0 {
            return Err(broken(format!("page {page}: reached twice")));
        }
        self.0[word] |= bit;
        Ok(())
    }
}

#[cfg(test)]
mod tests;
