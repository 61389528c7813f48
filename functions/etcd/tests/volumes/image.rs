//! Loads the volume images in `tests/fixtures`, which were written by real etcd.

use std::collections::{BTreeMap, HashMap};
use std::io::Read;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use etcd_backup_etcd::{BlockSource, BlockSourceError, Findings, InspectionDepth, files, inspect};
use serde_json::Value;

/// Size of a stored chunk in bytes. All-zero chunks are not stored.
const CHUNK_SIZE: usize = 64 << 10;
/// The size in bytes of a block in the EBS direct APIs.
pub(crate) const EBS_BLOCK_SIZE: u64 = 512 << 10;

/// A sparse in-memory volume that records all reads.
#[derive(Clone, Default)]
pub(crate) struct VolumeImage {
    size: u64,
    chunks: HashMap<u64, Arc<[u8]>>,
    /// The ranges read so far.
    reads: Arc<Mutex<Vec<Range<u64>>>>,
    /// The ranges prefetched so far.
    prefetches: Arc<Mutex<Vec<Range<u64>>>>,
}

impl VolumeImage {
    /// Reads a compressed image.
    pub(crate) fn open(path: &Path) -> Self {
        let file = std::fs::File::open(path).expect("the image should open");
        let mut stream =
            ruzstd::decoding::StreamingDecoder::new(file).expect("the fixture should decompress");
        let mut image = Self::default();
        let (mut chunk, zeros) = (vec![0; CHUNK_SIZE], vec![0; CHUNK_SIZE]);
        loop {
            let mut filled = 0;
            while filled < CHUNK_SIZE {
                match stream
                    .read(&mut chunk[filled..])
                    .expect("the fixture should decompress")
                {
                    0 => break,
                    read => filled += read,
                }
            }
            chunk[filled..].fill(0);
            // This compares whole chunks, because comparing single bytes is slow.
            if chunk != zeros {
                image
                    .chunks
                    .insert(image.size / CHUNK_SIZE as u64, chunk.clone().into());
            }
            image.size += filled as u64;
            if filled < CHUNK_SIZE {
                return image;
            }
        }
    }

    /// Overwrites the bytes starting at `offset`.
    pub(crate) fn write(&mut self, offset: u64, bytes: &[u8]) {
        let mut rest = bytes;
        let mut at = offset;
        while !rest.is_empty() {
            let within = usize::try_from(at).expect("the offset should fit") % CHUNK_SIZE;
            let (head, tail) = rest.split_at(rest.len().min(CHUNK_SIZE - within));
            let mut chunk = self
                .chunks
                .get(&(at / CHUNK_SIZE as u64))
                .map_or(vec![0; CHUNK_SIZE], |chunk| chunk.to_vec());
            chunk[within..within + head.len()].copy_from_slice(head);
            self.chunks.insert(at / CHUNK_SIZE as u64, chunk.into());
            at += head.len() as u64;
            rest = tail;
        }
    }

    /// Creates an all-zero volume of `size` bytes.
    pub(crate) fn zeroed(size: u64) -> Self {
        Self {
            size,
            ..Self::default()
        }
    }

    /// Returns a copy of the volume with no recorded reads or prefetches.
    pub(crate) fn fresh_copy(&self) -> Self {
        Self {
            reads: Arc::default(),
            prefetches: Arc::default(),
            ..self.clone()
        }
    }

    /// Overwrites the bytes starting at `offset`, truncating the write at the end of the volume.
    pub(crate) fn write_truncated(&mut self, offset: u64, bytes: &[u8]) {
        let available = usize::try_from(self.size - offset).expect("the size should fit");
        self.write(offset, &bytes[..bytes.len().min(available)]);
    }

    /// Returns the ranges read so far, sorted and deduplicated.
    pub(crate) fn ranges_read(&self) -> Vec<Range<u64>> {
        let mut ranges = self
            .reads
            .lock()
            .expect("the lock should not be poisoned")
            .clone();
        ranges.sort_by_key(|range| (range.start, range.end));
        ranges.dedup();
        ranges
    }

    pub(crate) fn bytes_read(&self) -> u64 {
        self.reads
            .lock()
            .expect("the lock should not be poisoned")
            .iter()
            .map(|range| range.end - range.start)
            .sum()
    }

    /// Returns the volume offset of a byte range in a file. The range must be contiguous on the
    /// volume.
    pub(crate) fn physical_offset(&self, path: &str, bytes: Range<u64>) -> u64 {
        let image = self.fresh_copy();
        let prefetches = image.prefetches.clone();
        let files = files::mount(Arc::new(image)).expect("the image should mount");
        prefetches
            .lock()
            .expect("the lock should not be poisoned")
            .clear();
        files
            .open(path)
            .expect("the file should open")
            .prefetch(std::slice::from_ref(&bytes));
        let pieces = prefetches.lock().expect("the lock should not be poisoned");
        assert!(
            pieces.len() == 1 && pieces[0].end - pieces[0].start == bytes.end - bytes.start,
            "{path}: {pieces:?}"
        );
        pieces[0].start
    }

    /// Whether this range contains data.
    pub(crate) fn has_data(&self, range: Range<u64>) -> bool {
        (range.start / CHUNK_SIZE as u64..range.end.div_ceil(CHUNK_SIZE as u64))
            .any(|chunk| self.chunks.contains_key(&chunk))
    }
}

impl BlockSource for VolumeImage {
    fn size(&self) -> u64 {
        self.size
    }

    fn read_at(&self, offset: u64, into: &mut [u8]) -> Result<(), BlockSourceError> {
        let end = offset + into.len() as u64;
        assert!(end <= self.size, "read past the end: {offset} to {end}");
        self.reads
            .lock()
            .expect("the lock should not be poisoned")
            .push(offset..end);
        let mut at = offset;
        while at < end {
            let within = usize::try_from(at).expect("the offset should fit") % CHUNK_SIZE;
            let from = usize::try_from(at - offset).expect("the offset should fit");
            let length = (CHUNK_SIZE - within).min(into.len() - from);
            match self.chunks.get(&(at / CHUNK_SIZE as u64)) {
                Some(chunk) => {
                    into[from..from + length].copy_from_slice(&chunk[within..within + length]);
                }
                None => into[from..from + length].fill(0),
            }
            at += length as u64;
        }
        Ok(())
    }

    fn prefetch(&self, ranges: &[Range<u64>]) {
        for range in ranges {
            assert!(
                range.start < range.end && range.end <= self.size,
                "prefetch past the end: {range:?}"
            );
            self.prefetches
                .lock()
                .expect("the lock should not be poisoned")
                .push(range.clone());
        }
    }
}

pub(crate) fn inspect_image(image: &VolumeImage, depth: InspectionDepth) -> Findings {
    inspect(Arc::new(image.clone()), depth).expect("the inspection should run")
}

/// A volume image, with the ground truth that independent tools reported for it.
pub(crate) struct VolumeFixture {
    pub(crate) name: String,
    pub(crate) ground_truth: Value,
    image: PathBuf,
}

impl VolumeFixture {
    /// Returns the volume image. Decompression dominates test time, so it is done once per process.
    pub(crate) fn image(&self) -> VolumeImage {
        static CACHE: Mutex<BTreeMap<PathBuf, VolumeImage>> = Mutex::new(BTreeMap::new());
        let mut cache = CACHE.lock().expect("the lock should not be poisoned");
        cache
            .entry(self.image.clone())
            .or_insert_with(|| VolumeImage::open(&self.image))
            .fresh_copy()
    }

    pub(crate) fn text(&self, key: &str) -> Option<&str> {
        self.ground_truth[key].as_str()
    }

    pub(crate) fn number(&self, key: &str) -> Option<u64> {
        self.ground_truth[key].as_u64()
    }

    pub(crate) fn expected_verdict(&self) -> &str {
        self.ground_truth["expected"]["verdict"]
            .as_str()
            .expect("the fixture should have a verdict")
    }
}

/// Returns all fixtures, sorted by name.
pub(crate) fn fixtures() -> Vec<VolumeFixture> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures");
    let entries = std::fs::read_dir(&directory).expect("the directory should exist");
    let mut paths: Vec<PathBuf> = entries
        .map(|entry| entry.expect("the entry should be readable").path())
        .collect();
    paths.retain(|path| path.to_string_lossy().ends_with(".img.zst"));
    paths.sort();
    assert!(!paths.is_empty(), "no fixture in {}", directory.display());
    let fixture = |image: PathBuf| {
        let name = image
            .file_name()
            .expect("the image should have a file name")
            .to_string_lossy()
            .trim_end_matches(".img.zst")
            .to_owned();
        let truth = std::fs::read(directory.join(format!("{name}.json")))
            .expect("the image should have a JSON file");
        VolumeFixture {
            ground_truth: serde_json::from_slice(&truth).expect("the JSON should parse"),
            name,
            image,
        }
    };
    paths.into_iter().map(fixture).collect()
}

/// Returns the fixture called `name`.
pub(crate) fn fixture(name: &str) -> VolumeFixture {
    fixtures()
        .into_iter()
        .find(|fixture| fixture.name == name)
        .expect("the fixture should exist")
}
