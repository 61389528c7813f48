//! Tests against members of a real etcd cluster that were copied at different times. The findings
//! must match etcd's own log output.

use std::collections::BTreeSet;
use std::path::Path;

use etcd_backup_etcd::{InspectionDepth, Verdict};
use serde_json::Value;

use crate::image::{VolumeImage, inspect_image};

fn load_member_sets() -> Vec<Value> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/sets");
    let files = std::fs::read_dir(directory)
        .expect("the directory should exist")
        .map(|file| file.expect("the entry should be readable").path());
    let json_files = files.filter(|path| {
        path.extension()
            .is_some_and(|extension| extension == "json")
    });
    json_files
        .map(|path| {
            serde_json::from_slice(&std::fs::read(path).expect("the file should be readable"))
                .expect("the JSON should parse")
        })
        .collect()
}

#[test]
fn member_positions_match_etcd_logs() {
    let sets = load_member_sets();
    assert_eq!(sets.len(), 3);
    for set in &sets {
        let (mut members, mut voters) = (BTreeSet::new(), BTreeSet::new());
        for member in ["a", "b", "c"] {
            let name = set["set"].as_str().expect("the set should have a name");
            let path = format!(
                "{}/tests/fixtures/sets/{name}-{member}.img.zst",
                env!("CARGO_MANIFEST_DIR")
            );
            let findings =
                inspect_image(&VolumeImage::open(Path::new(&path)), InspectionDepth::Deep);
            assert_eq!(
                findings.verdict,
                Verdict::Ok,
                "{name}-{member}: {findings:?}"
            );
            let positions = [
                ("last", findings.wal_last_index),
                ("commit", findings.commit),
                ("last_term", findings.wal_last_term),
            ];
            for (key, actual) in positions {
                assert_eq!(actual, set[key][member].as_u64(), "{name}-{member}: {key}");
            }
            assert!(
                findings.wal_last_term <= findings.term && findings.commit_term <= findings.term,
                "{findings:?}"
            );
            members.insert((
                findings.cluster_id,
                findings.member_id.expect("the member should have an ID"),
            ));
            voters.insert(
                findings
                    .voters
                    .expect("the voters should be known")
                    .into_iter()
                    .collect::<BTreeSet<_>>(),
            );
        }
        // All three members report the same cluster ID and list exactly these three members as
        // voters.
        let clusters: BTreeSet<_> = members.iter().map(|(cluster, _)| cluster).collect();
        let ids: BTreeSet<_> = members.iter().map(|(_, member)| *member).collect();
        assert_eq!(
            (clusters.len(), ids.len(), voters),
            (1, 3, [ids.clone()].into()),
            "{set}"
        );
    }
}
