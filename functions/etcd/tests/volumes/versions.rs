//! A volume of etcd 3.5 after its cluster was upgraded to a later version, without a new snapshot
//! since. The requests to the v2 store that 3.5 wrote still have to be replayed.

use etcd_backup_etcd::{Blocks, Depth, Verdict};

use crate::image::{Image, fixture, judge};

/// A key of the db, followed by its value as in a page.
const VERSION: &[u8] = b"clusterVersion3.5.0";

/// Changes the cluster's version in the db. bbolt's pages have no checksum that would show it.
fn of_version(version: [u8; 5]) -> Image {
    let sound = fixture("torn-tail-3.5").image();
    let (mut image, mut found) = (sound.clone(), 0);
    for at in (0..sound.size())
        .step_by(4096)
        .filter(|at| sound.is_present(*at..at + 4096))
    {
        let mut page = [0; 4096];
        sound.read_at(at, &mut page).expect("in memory");
        if let Some(place) = page
            .windows(VERSION.len())
            .position(|bytes| bytes == VERSION)
        {
            image.write(
                at + (place + VERSION.len() - version.len()) as u64,
                &version,
            );
            found += 1;
        }
    }
    assert!(found > 0);
    image
}

#[test]
fn what_3_5_left_for_the_v2_store_is_too_much_for_3_7() {
    for (version, verdict, says) in [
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
        let found = judge(&of_version(version), Depth::Shallow);
        assert_eq!(found.verdict, verdict, "{:?}", found.reason);
        assert!(found.reason.unwrap_or_default().contains(says));
    }
}
