//! The parsers must check the block source's deadline regularly. If it has passed or a read fails,
//! they must stop without giving a verdict.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use etcd_backup_etcd::files::{self, DataError};
use etcd_backup_etcd::{BlockSource, BlockSourceError, InspectionDepth, inspect};

use crate::image::{VolumeImage, fixture};

/// A volume that passes a limited number of deadline checks and has one unreadable byte range.
struct FailingVolume {
    image: VolumeImage,
    checks_left: AtomicU64,
    unreadable: Range<u64>,
}

impl FailingVolume {
    fn new(image: &VolumeImage, checks_left: u64, unreadable: Range<u64>) -> Arc<Self> {
        Arc::new(Self {
            image: image.clone(),
            checks_left: AtomicU64::new(checks_left),
            unreadable,
        })
    }
}

impl BlockSource for FailingVolume {
    fn size(&self) -> u64 {
        self.image.size()
    }

    fn read_at(&self, offset: u64, into: &mut [u8]) -> Result<(), BlockSourceError> {
        if offset < self.unreadable.end && offset + into.len() as u64 > self.unreadable.start {
            return Err(BlockSourceError::permanent("expired"));
        }
        self.image.read_at(offset, into)
    }

    fn check_canceled(&self) -> Result<(), BlockSourceError> {
        let left = self
            .checks_left
            .fetch_update(Relaxed, Relaxed, |left| left.checked_sub(1));
        left.map(|_| ()).map_err(|_| deadline_error())
    }
}

fn deadline_error() -> BlockSourceError {
    BlockSourceError::transient("no time left")
}

/// Inspects `image` and returns the number of deadline checks. Fails if there are more than
/// `allowed`.
fn count_deadline_checks(
    image: &VolumeImage,
    depth: InspectionDepth,
    allowed: u64,
) -> Result<u64, BlockSourceError> {
    let source = FailingVolume::new(image, allowed, 0..0);
    inspect(source.clone(), depth).map(|_| allowed - source.checks_left.load(Relaxed))
}

#[test]
fn expired_deadline_never_yields_verdict() {
    // Together, these volumes cover journal replay, an indexed directory and multiple WAL segments.
    for (name, depth) in [
        ("small-blocks-3.5", InspectionDepth::Shallow),
        ("htree-3.5", InspectionDepth::Deep),
        ("snapshotted-3.5", InspectionDepth::Shallow),
    ] {
        let image = fixture(name).image();
        let total =
            count_deadline_checks(&image, depth, u64::MAX).expect("the deadline should not expire");
        assert!(total > 50, "{name}: only {total} deadline checks");
        for allowed in (0..total)
            .step_by(usize::try_from(total / 40).expect("the step should fit"))
            .chain([total - 1])
        {
            assert_eq!(
                count_deadline_checks(&image, depth, allowed),
                Err(deadline_error()),
                "{name}: {allowed} of {total}"
            );
        }
        assert_eq!(count_deadline_checks(&image, depth, total), Ok(total));
    }
}

/// Reading a hole in a sparse file needs its own deadline check, because it never reads from the
/// volume, and a hole can be as large as any ext4 file.
#[test]
fn reading_sparse_hole_checks_deadline() {
    let fixture = fixture("snapshotted-3.5");
    let source = FailingVolume::new(&fixture.image(), u64::MAX, 0..0);
    let files = files::mount(source.clone()).expect("the image should mount");
    let preallocated = files
        .open(&format!(
            "{}/member/wal/0.tmp",
            fixture
                .text("data_dir")
                .expect("data_dir should be recorded")
        ))
        .expect("the file should open");
    let mut zeros = [7; 512];
    preallocated
        .read_at(1 << 20, &mut zeros)
        .expect("the deadline should not expire");
    assert_eq!(zeros, [0; 512]);
    source.checks_left.store(0, Relaxed);
    assert_eq!(
        preallocated.read_at(1 << 20, &mut zeros),
        Err(DataError::Unreadable(deadline_error()))
    );
}

#[test]
fn read_error_never_yields_verdict() {
    let fixture = fixture("clean-3.5");
    let (image, member) = (
        fixture.image(),
        format!(
            "{}/member",
            fixture
                .text("data_dir")
                .expect("data_dir should be recorded")
        ),
    );
    let locate =
        |path: &str, offset| image.physical_offset(&format!("{member}/{path}"), offset..offset + 1);
    let [db, wal] = ["snap/db", "wal/0000000000000000-0000000000000000.wal"];
    for from in [
        0,
        1024,
        4096,
        locate(db, 0),
        locate(db, 4096),
        locate(wal, 0),
        locate(wal, 20_000),
    ] {
        let result = inspect(
            FailingVolume::new(&image, u64::MAX, from..from + 1),
            InspectionDepth::Deep,
        );
        assert_eq!(
            result,
            Err(BlockSourceError::permanent("expired")),
            "byte {from}"
        );
    }
    let db = files::mount(Arc::new(image))
        .expect("the image should mount")
        .open(&format!("{member}/{db}"))
        .expect("the file should open");
    for past_the_end in [db.size() - 1, u64::MAX] {
        assert!(matches!(
            db.read_at(past_the_end, &mut [0; 2]),
            Err(DataError::Corrupt(_))
        ));
    }
}
