//! Tests an etcd 3.5 volume whose cluster was upgraded and has taken no Raft snapshot since. The v2
//! store requests that 3.5 wrote still have to be replayed.

use etcd_backup_etcd::{BlockSource, InspectionDepth, Verdict};

use crate::image::{VolumeImage, fixture, inspect_image};

/// The cluster version key followed by its value, as laid out in a database page.
const VERSION_ENTRY: &[u8] = b"clusterVersion3.5.0";

/// Returns a volume whose database has a different cluster version. bbolt data pages have no
/// checksum, so the edit goes undetected.
fn image_with_version(version: [u8; 5]) -> VolumeImage {
    let intact = fixture("torn-tail-3.5").image();
    let (mut image, mut patched) = (intact.clone(), 0);
    for at in (0..intact.size())
        .step_by(4096)
        .filter(|at| intact.has_data(*at..at + 4096))
    {
        let mut page = [0; 4096];
        intact
            .read_at(at, &mut page)
            .expect("the image should be readable");
        if let Some(offset) = page
            .windows(VERSION_ENTRY.len())
            .position(|bytes| bytes == VERSION_ENTRY)
        {
            image.write(
                at + (offset + VERSION_ENTRY.len() - version.len()) as u64,
                &version,
            );
            patched += 1;
        }
    }
    assert!(patched > 0);
    image
}

#[test]
fn v2_requests_degrade_3_6_and_break_3_7() {
    for (version, verdict, reason) in [
        (*b"3.5.0", Verdict::Ok, ""),
        (
            *b"3.6.0",
            Verdict::Degraded,
            "of the WAL is a request to the v2 store",
        ),
        (
            *b"3.7.0",
            Verdict::Corrupt,
            "of the WAL is a request to the v2 store",
        ),
    ] {
        let findings = inspect_image(&image_with_version(version), InspectionDepth::Shallow);
        assert_eq!(findings.verdict, verdict, "{:?}", findings.reason);
        assert!(findings.reason.unwrap_or_default().contains(reason));
    }
}
