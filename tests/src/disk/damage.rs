//! Modifies the database pages on a volume to simulate corruption or tampering.

use super::{BLOCK_SIZE, DiskFixture, read_sparse_blocks};

/// The size of a page header in bytes. A leaf element has the same size: 4 bytes each for flags,
/// position, key length and value length.
const HEADER_SIZE: usize = 16;

impl DiskFixture {
    /// Destroys both meta pages of every database on the volume.
    pub fn without_meta_pages(mut self) -> Self {
        // bbolt's magic number, in the byte order of the disk. It follows the header of a page.
        const MAGIC: [u8; 4] = 0xED0C_DAED_u32.to_le_bytes();
        let mut pages: Vec<_> = self
            .pages_mut()
            .filter(|page| page[HEADER_SIZE..].starts_with(&MAGIC))
            .collect();
        assert!(pages.len() >= 2, "the db should have two meta pages");
        for page in &mut pages {
            page[HEADER_SIZE..].fill(0);
        }
        self
    }

    /// Removes the cluster version from the database, as in a cluster that started seconds ago.
    pub fn without_version(self) -> Self {
        self.with_replaced(b"clusterVersion", b"clusterVersio_")
    }

    /// Destroys a leaf page in the middle of the `key` bucket.
    pub fn with_corrupt_leaf(mut self) -> Self {
        let key = |page: &[u8]| {
            let offset = 16 + usize::from(page[20]) + usize::from(page[21]) * 256;
            let is_leaf = page[8..10] == [2, 0]
                && page[10] > 1
                && page[24] == 17
                && page.get(offset + 8) == Some(&b'_');
            is_leaf.then(|| page[offset..offset + 17].to_vec())
        };
        let mut keys: Vec<Vec<u8>> = self.pages_mut().filter_map(|page| key(page)).collect();
        keys.sort();
        let middle = Some(keys.swap_remove(keys.len() / 2));
        // Free pages may hold old copies of the leaf, so destroy every leaf with this key to be
        // sure of hitting the live one.
        self.pages_mut()
            .filter(|page| key(page) == middle)
            .for_each(|page| page.fill(0));
        self
    }

    /// Replaces large values in the database with random bytes, to make it nearly incompressible.
    pub fn with_random_values(self) -> Self {
        // Join the blocks into one buffer, because the largest values span several blocks.
        let (last, _) = self
            .blocks
            .last_key_value()
            .expect("the volume should have blocks");
        let mut volume = vec![0; (last + 1) * BLOCK_SIZE];
        for (index, block) in &self.blocks {
            volume[index * BLOCK_SIZE..][..BLOCK_SIZE].copy_from_slice(block);
        }
        let number = |volume: &[u8], offset: usize| {
            u32::from_le_bytes(
                volume[offset..offset + 4]
                    .try_into()
                    .expect("the slice should have 4 bytes"),
            ) as usize
        };
        let mut random = 1_u64;
        for page in (0..volume.len()).step_by(4096) {
            if !is_leaf(&volume[page..page + 4096]) {
                continue;
            }
            let elements = usize::from(volume[page + 10]) + usize::from(volume[page + 11]) * 256;
            for element in (1..=elements).map(|index| page + HEADER_SIZE * index) {
                let [key, key_bytes, value_bytes] =
                    [4, 8, 12].map(|offset| number(&volume, element + offset));
                let value = element + key + key_bytes;
                // A revision key is two 8-byte numbers separated by `_`. Its value starts with the
                // Kubernetes object's name and ends with the lease, so preserve both ends.
                if key_bytes == 17 && volume[element + key + 8] == b'_' && value_bytes > 256 {
                    for byte in &mut volume[value + 128..value + value_bytes - 16] {
                        random = random
                            .wrapping_mul(6_364_136_223_846_793_005)
                            .wrapping_add(1);
                        *byte = random.to_be_bytes()[0];
                    }
                }
            }
        }
        Self {
            blocks: read_sparse_blocks(&volume[..]),
            ..self
        }
    }

    /// Raises the last revision of the database by `more`, and keeps its consistent index.
    pub fn with_more_revisions(self, more: i64) -> Self {
        let last = self.ground_truth["revision"]
            .as_i64()
            .expect("the fixture should have a revision");
        // The prefix of a key in etcd's `key` bucket.
        let key = |revision: i64| [&revision.to_be_bytes()[..], b"_"].concat();
        self.with_replaced(&key(last), &key(last + more))
    }

    /// Replaces every occurrence of `old` with `new`. This goes undetected, because bbolt data
    /// pages have no checksum.
    fn with_replaced(mut self, old: &[u8], new: &[u8]) -> Self {
        let mut replaced = 0;
        for page in self.pages_mut() {
            while let Some(offset) = page.windows(old.len()).position(|bytes| bytes == old) {
                page[offset..offset + new.len()].copy_from_slice(new);
                replaced += 1;
            }
        }
        assert!(
            replaced > 0,
            "the volume should contain the bytes to replace"
        );
        self
    }

    fn pages_mut(&mut self) -> impl Iterator<Item = &mut [u8]> {
        self.blocks
            .values_mut()
            .flat_map(|block| block.chunks_exact_mut(4096))
    }
}

/// Whether this is a leaf page of a bbolt database: a page with keys and values. Checks the flags,
/// and the position of the first key, which bbolt puts after the last element.
fn is_leaf(page: &[u8]) -> bool {
    let number = |offset: usize, bytes: usize| {
        page[offset..offset + bytes]
            .iter()
            .rev()
            .fold(0, |n, byte| n << 8 | usize::from(*byte))
    };
    let (flags, count, first) = (number(8, 2), number(10, 2), number(HEADER_SIZE + 4, 4));
    flags == 2 && count > 0 && first == count * HEADER_SIZE
}
