//! Loads the real etcd volumes in the `functions/etcd` fixtures.

mod damage;
mod upload;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs;
use std::io::Read;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

use axum::body::Bytes;
use serde_json::Value;

use crate::local_aws::repository;

/// The size of an EBS block in bytes.
pub const BLOCK_SIZE: usize = 524_288;

/// A volume's nonzero blocks, by index. Most of a volume is never written.
pub type SparseBlocks = BTreeMap<usize, Vec<u8>>;

/// Reads the nonzero blocks of a volume image.
pub fn read_sparse_blocks(mut image: impl Read) -> SparseBlocks {
    let zeros = vec![0; BLOCK_SIZE];
    let mut blocks = SparseBlocks::new();
    for index in 0.. {
        let mut block = Vec::with_capacity(BLOCK_SIZE);
        image
            .by_ref()
            .take(BLOCK_SIZE as u64)
            .read_to_end(&mut block)
            .expect("the image should be readable");
        if block.is_empty() {
            break;
        }
        block.resize(BLOCK_SIZE, 0);
        // Compare whole slices, because a byte-by-byte loop takes seconds in a debug build.
        if block != zeros {
            blocks.insert(index, block);
        }
    }
    blocks
}

/// A volume fixture, with the ground truth reported by etcd and the kernel.
#[derive(Clone, Debug)]
pub struct DiskFixture {
    /// The volume's contents.
    pub blocks: SparseBlocks,
    /// The expected values, described in the fixtures' README.
    pub ground_truth: Value,
}

impl DiskFixture {
    /// Loads the fixture called `name`.
    pub fn load(name: &str) -> Self {
        Self {
            blocks: load_image(name),
            ground_truth: load_ground_truth(name),
        }
    }

    /// Loads member `a`, `b` or `c` of the default etcd cluster. Most scenarios use these volumes,
    /// so their ext4 journals are already replayed, which saves two thirds of the block reads.
    pub fn for_member(member: impl Display) -> Self {
        Self {
            blocks: load_image(&format!("replayed/member-{member}")),
            ground_truth: load_ground_truth(&format!("member-{member}")),
        }
    }

    /// Loads one member of a set of three real etcd volumes that were copied at different times.
    /// The ground truth describes the whole set.
    pub fn from_set(set: &str, member: &str) -> Self {
        Self {
            blocks: load_image(&format!("sets/{set}-{member}")),
            ground_truth: load_ground_truth(&format!("sets/{set}")),
        }
    }
}

/// Loads an etcd volume with Kubernetes objects, `before` or `after` the `payments` namespace was
/// deleted.
pub fn objects_volume(when: &str) -> SparseBlocks {
    load_image(&format!("objects/{when}"))
}

/// Returns the path of a snapshot file with the `before` state of [`objects_volume`].
pub fn objects_db_path() -> PathBuf {
    repository().join("functions/etcd/tests/fixtures/objects/before.db.gz")
}

/// Loads an etcd 3.6 or 3.7 volume. See "Histories" in the fixtures' README.
pub fn history_volume(copy: &str) -> SparseBlocks {
    load_image(&format!("history/{copy}"))
}

/// Loads an etcd 2.2.1 or 3.3 volume. See "protokube" in the fixtures' README.
pub fn protokube_volume(member: &str) -> SparseBlocks {
    load_image(&format!("protokube/{member}"))
}

/// Returns the `ConfigMap` writes recorded for a history fixture, each as its revision, name and
/// value (`None` for a deletion).
pub fn history_writes(name: &str) -> Vec<(i64, String, Option<String>)> {
    serde_json::from_value(load_ground_truth(&format!("history/{name}")))
        .expect("the watch should parse")
}

/// A fixture that contains only the non-empty blocks of a volume.
#[derive(Clone, Debug)]
pub struct LargeDisk {
    /// The non-empty blocks by index.
    pub blocks: BTreeMap<u64, Bytes>,
    /// Size of the volume.
    pub volume_gib: u64,
    /// The expected values, described in the fixtures' README.
    pub ground_truth: Value,
}

impl LargeDisk {
    /// Loads the fixture called `name`.
    pub fn load(name: &str) -> Self {
        let mut blocks = Vec::new();
        decompress(&read_fixture(name, "blocks.zst"))
            .read_to_end(&mut blocks)
            .expect("the fixture should decompress");
        Self::new(load_ground_truth(name), &Bytes::from(blocks))
    }

    /// Loads a disk from outside the repository, which `make fixtures` wrote uncompressed to
    /// `<path>.blocks` and `<path>.json`.
    pub fn from_path(path: &str) -> Self {
        let read = |kind: &str| {
            fs::read(format!("{path}.{kind}"))
                .unwrap_or_else(|error| panic!("{path}.{kind}: {error}"))
        };
        Self::new(
            serde_json::from_slice(&read("json")).expect("the JSON should parse"),
            &Bytes::from(read("blocks")),
        )
    }

    fn new(ground_truth: Value, bytes: &Bytes) -> Self {
        let indexes = ground_truth["blocks"]
            .as_array()
            .expect("the fixture should list blocks")
            .iter()
            .map(|index| index.as_u64().expect("the index should be a number"));
        let blocks: BTreeMap<u64, Bytes> = indexes
            .enumerate()
            .map(|(position, index)| {
                (
                    index,
                    bytes.slice(position * BLOCK_SIZE..(position + 1) * BLOCK_SIZE),
                )
            })
            .collect();
        assert_eq!(
            bytes.len(),
            blocks.len() * BLOCK_SIZE,
            "the block count should match the fixture's list"
        );
        Self {
            blocks,
            volume_gib: ground_truth["volume_gib"]
                .as_u64()
                .expect("the fixture should have a size"),
            ground_truth,
        }
    }
}

fn read_fixture(name: &str, extension: &str) -> Vec<u8> {
    let path = repository().join(format!("functions/etcd/tests/fixtures/{name}.{extension}"));
    fs::read(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn decompress(compressed: &[u8]) -> impl Read {
    ruzstd::decoding::StreamingDecoder::new(compressed).expect("the fixture should decompress")
}

/// Loads a fixture image. Images are cached, because decompressing a gigabyte of zeros takes a
/// second.
fn load_image(name: &str) -> SparseBlocks {
    static CACHE: Mutex<BTreeMap<String, SparseBlocks>> = Mutex::new(BTreeMap::new());
    let mut cache = CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    cache
        .entry(name.to_owned())
        .or_insert_with(|| read_sparse_blocks(decompress(&read_fixture(name, "img.zst"))))
        .clone()
}

fn load_ground_truth(name: &str) -> Value {
    serde_json::from_slice(&read_fixture(name, "json")).expect("the JSON should parse")
}
