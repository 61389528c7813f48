//! A snapshot as a disk. Blocks are fetched when they are needed or a little before, and are kept
//! within a limit of memory.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use etcd_backup_core::model::ec2::ids::SnapshotId;
use etcd_backup_etcd::{Blocks, Unreadable};
use lru::LruCache;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};

use crate::aws::ebs::{BlockFailure, BlockList, Ebs};
use crate::aws::failure::Failure;

/// The most blocks of a snapshot: 128 GiB. etcd's volumes have 20 GiB.
const MOST_BLOCKS: usize = 262_144;

static BYTES_FETCHED: AtomicU64 = AtomicU64::new(0);

/// How many bytes this process has fetched, of all snapshots.
pub(crate) fn bytes_fetched() -> u64 {
    BYTES_FETCHED.load(Ordering::Relaxed)
}

/// The limits of the reading.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReadLimits {
    /// The most calls that run at once.
    pub(crate) concurrency: usize,
    /// The most bytes of blocks that are kept.
    pub(crate) memory: usize,
    /// No block is requested after this.
    pub(crate) deadline: Instant,
}

/// A snapshot's blocks. They are read from a thread that may block, while the runtime fetches them.
#[derive(Clone)]
pub(crate) struct SnapshotBlocks(Arc<Shared>);

struct Shared {
    ebs: Ebs,
    snapshot: SnapshotId,
    handle: Handle,
    in_flight: Semaphore,
    deadline: Instant,
    block_size: u64,
    volume_size: u64,
    state: Mutex<State>,
    changed: Condvar,
    listing: tokio::sync::Mutex<()>,
    fetched: AtomicU64,
}

struct State {
    list: BlockList,
    /// How often the blocks were listed again because their tokens had expired.
    listed: u64,
    blocks: LruCache<u64, Bytes>,
    fetching: BTreeSet<u64>,
    /// Blocks that could not be fetched, with the reasons. A missing or truncated block gives no
    /// verdict: only the read that needs it fails.
    failed: BTreeMap<u64, Unreadable>,
}

impl SnapshotBlocks {
    /// Lists the snapshot's blocks.
    pub(crate) async fn open(
        ebs: &Ebs,
        snapshot: &SnapshotId,
        bounds: ReadLimits,
    ) -> Result<Self, Unreadable> {
        let ReadLimits {
            concurrency,
            memory,
            deadline,
        } = bounds;
        let list = timeout_at(deadline, ebs.list(snapshot, MOST_BLOCKS)).await;
        let list = list
            .map_err(|_| Unreadable::for_now("EBS did not list the blocks before the deadline"))?;
        let list = list.map_err(|failure| unreadable(&failure))?;
        if list.tokens.len() > MOST_BLOCKS {
            let why =
                format!("it has more than {MOST_BLOCKS} blocks, too many for a volume of etcd");
            return Err(Unreadable::for_good(why));
        }
        let most = (memory / list.block_size).max(2);
        let (block_size, volume_size) = (list.block_size as u64, list.volume_size);
        let blocks = LruCache::new(NonZeroUsize::new(most).unwrap_or(NonZeroUsize::MIN));
        Ok(Self(Arc::new(Shared {
            ebs: ebs.clone(),
            snapshot: snapshot.clone(),
            handle: Handle::current(),
            in_flight: Semaphore::new(concurrency),
            deadline,
            block_size,
            volume_size,
            state: Mutex::new(State {
                list,
                listed: 0,
                blocks,
                fetching: BTreeSet::new(),
                failed: BTreeMap::new(),
            }),
            changed: Condvar::new(),
            listing: tokio::sync::Mutex::default(),
            fetched: AtomicU64::new(0),
        })))
    }

    /// Stops fetching. Blocks that were to be read ahead are not needed any more.
    pub(crate) fn close(&self) {
        self.0.in_flight.close();
    }

    /// How many blocks were read so far.
    #[must_use]
    pub(crate) fn blocks_read(&self) -> u64 {
        self.0.fetched.load(Ordering::Relaxed)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The block, or `None` if it was never written.
    fn block(&self, index: u64) -> Result<Option<Bytes>, Unreadable> {
        let mut state = self.state();
        let mut again = true;
        loop {
            self.go_on()?;
            if let Some(block) = state.blocks.get(&index) {
                return Ok(Some(block.clone()));
            }
            if !state.list.tokens.contains_key(&index) {
                return Ok(None);
            }
            if let Some(why) = state.failed.remove(&index) {
                // The block may have failed when many blocks were read ahead at once, so it is
                // requested once more.
                if !std::mem::take(&mut again) {
                    return Err(why);
                }
            }
            self.start(&mut state, index);
            let waited = self
                .0
                .changed
                .wait_timeout(state, Duration::from_millis(100));
            state = waited.unwrap_or_else(PoisonError::into_inner).0;
        }
    }

    /// Fetches a block, unless it is already being fetched.
    fn start(&self, state: &mut State, index: u64) {
        if state.fetching.insert(index) {
            let this = self.clone();
            self.0.handle.spawn(async move { this.fetch(index).await });
        }
    }

    async fn fetch(self, index: u64) {
        let fetched = timeout_at(self.0.deadline, self.fetched(index)).await;
        let fetched = fetched.unwrap_or_else(|_| {
            Err(Unreadable::for_now(
                "EBS did not respond before the deadline",
            ))
        });
        let mut state = self.state();
        state.fetching.remove(&index);
        match fetched {
            Ok(block) => {
                self.0.fetched.fetch_add(1, Ordering::Relaxed);
                BYTES_FETCHED.fetch_add(self.0.block_size, Ordering::Relaxed);
                state.blocks.put(index, block);
            }
            Err(Unreadable { why, is_passing }) => {
                state.failed.insert(
                    index,
                    Unreadable {
                        why: format!("block {index}: {why}"),
                        is_passing,
                    },
                );
            }
        }
        self.0.changed.notify_all();
    }

    async fn fetched(&self, index: u64) -> Result<Bytes, Unreadable> {
        let (token, listed) = self.token(index)?;
        let mut block = self
            .0
            .ebs
            .block(&self.0.snapshot, index, &token, &self.0.in_flight)
            .await;
        if block == Err(BlockFailure::Expired) {
            self.list_anew(listed).await?;
            let (token, _) = self.token(index)?;
            block = self
                .0
                .ebs
                .block(&self.0.snapshot, index, &token, &self.0.in_flight)
                .await;
        }
        let block = block.map_err(|failure| match failure {
            BlockFailure::Expired => Unreadable::for_now(failure.to_string()),
            BlockFailure::Failed(failure) => unreadable(&failure),
        })?;
        // Missing bytes must not be read as zeros.
        let is_whole = block.len() as u64 == self.0.block_size;
        let short = || {
            format!(
                "GetSnapshotBlock: {} bytes, not {}",
                block.len(),
                self.0.block_size
            )
        };
        if is_whole {
            Ok(block)
        } else {
            Err(Unreadable::for_now(short()))
        }
    }

    /// The token with which EBS gives out the block, and the number of the list that it is from.
    fn token(&self, index: u64) -> Result<(String, u64), Unreadable> {
        let state = self.state();
        let token = state.list.tokens.get(&index).cloned();
        Ok((
            token.ok_or_else(|| Unreadable::for_now("EBS no longer lists this block"))?,
            state.listed,
        ))
    }

    /// Lists the blocks again, but only once for all readers whose tokens expired at the same time.
    async fn list_anew(&self, listed: u64) -> Result<(), Unreadable> {
        let _alone = self.0.listing.lock().await;
        if self.state().listed > listed {
            return Ok(());
        }
        let list = self
            .0
            .ebs
            .list(&self.0.snapshot, MOST_BLOCKS)
            .await
            .map_err(|failure| unreadable(&failure))?;
        let mut state = self.state();
        // A missing block would be read as zeros.
        if !list.tokens.keys().eq(state.list.tokens.keys()) {
            return Err(Unreadable::for_now("EBS lists other blocks than before"));
        }
        state.list = list;
        state.listed = listed + 1;
        Ok(())
    }
}

/// Converts a failed call into the error of the readers.
fn unreadable(failure: &Failure) -> Unreadable {
    Unreadable {
        why: failure.to_string(),
        is_passing: failure.is_passing(),
    }
}

impl Blocks for SnapshotBlocks {
    fn size(&self) -> u64 {
        self.0.volume_size
    }

    fn read_at(&self, offset: u64, into: &mut [u8]) -> Result<(), Unreadable> {
        let end = offset
            .checked_add(into.len() as u64)
            .filter(|end| *end <= self.0.volume_size);
        end.ok_or_else(|| {
            Unreadable::for_good(format!(
                "{offset} and {} bytes lie beyond the volume's end",
                into.len()
            ))
        })?;
        let size = self.0.block_size;
        let mut done = 0;
        while done < into.len() {
            let at = offset + done as u64;
            let within = usize::try_from(at % size).unwrap_or_default();
            let block = self.block(at / size)?;
            let take =
                (usize::try_from(size).unwrap_or(usize::MAX) - within).min(into.len() - done);
            let part = &mut into[done..done + take];
            match block {
                Some(block) => part.copy_from_slice(&block[within..within + take]),
                None => part.fill(0),
            }
            done += take;
        }
        Ok(())
    }

    fn go_on(&self) -> Result<(), Unreadable> {
        let is_over = Instant::now() >= self.0.deadline;
        if is_over {
            Err(Unreadable::for_now("there was no time left to read on"))
        } else {
            Ok(())
        }
    }

    /// Reads ahead at most half of the memory limit for each hint, so that a prefetched block is
    /// still there when it is read.
    fn prefetch(&self, ranges: &[Range<u64>]) {
        let mut state = self.state();
        let most = state.blocks.cap().get() / 2;
        let size = self.0.block_size;
        let indexes = |range: &Range<u64>| {
            range.start / size..range.end.div_ceil(size).max(range.start / size)
        };
        let present = ranges.iter().flat_map(|range| {
            state
                .list
                .tokens
                .range(indexes(range))
                .map(|(index, _)| *index)
        });
        let wanted: Vec<u64> = present
            .filter(|index| !state.blocks.contains(index) && !state.failed.contains_key(index))
            .take(most)
            .collect();
        for index in wanted {
            self.start(&mut state, index);
        }
    }
}
