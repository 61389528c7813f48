//! Checks that the parsers agree with the kernel and etcd's own tools on volumes written by real
//! etcd.

use std::fmt::Write;
use std::sync::Arc;

use etcd_backup_etcd::files::{self, DataError, ReadOnlyFile};
use etcd_backup_etcd::{
    EtcdId, EtcdMember, InspectionDepth, Verdict, VolumeInspection, assess_volume,
    mount_and_inspect,
};
use sha2::{Digest, Sha256};

use crate::image::{VolumeFixture, fixtures};

#[test]
fn every_fixture_gets_expected_verdict() {
    for fixture in fixtures() {
        for depth in [InspectionDepth::Shallow, InspectionDepth::Deep] {
            let (inspected, files) = mount_and_inspect(Arc::new(fixture.image()), depth)
                .expect("the inspection should run");
            let assessed = files.map(|files| {
                assess_volume(inspected.clone(), files.as_ref()).expect("the inspection should run")
            });
            let findings = assessed.as_ref().unwrap_or(&inspected.findings);
            assert_eq!(
                findings.verdict.name(),
                fixture.expected_verdict(),
                "{} {depth:?}: {findings:?}",
                fixture.name
            );
            assert_eq!(
                findings.full,
                fixture.ground_truth["expected"]["full"] == true,
                "{}: {findings:?}",
                fixture.name
            );
            if findings.verdict == Verdict::Unsupported {
                assert_eq!(findings.revision, None, "{}", fixture.name);
            } else {
                assert_matches_fixture(&fixture, &inspected);
            }
        }
    }
}

fn assert_matches_fixture(fixture: &VolumeFixture, inspected: &VolumeInspection) {
    let findings = &inspected.findings;
    let name = &fixture.name;
    let id = |key| {
        fixture
            .text(key)
            .map(|id| EtcdId(u64::from_str_radix(id, 16).expect("the ID should be hex")))
    };
    assert_eq!(
        inspected.data_dir.as_deref(),
        fixture.text("data_dir"),
        "{name}"
    );
    assert_eq!(findings.cluster_id, id("cluster_id"), "{name}");
    assert_eq!(findings.member_id, id("member_id"), "{name}");
    assert_eq!(
        findings.revision.map(i64::cast_unsigned),
        fixture.number("revision"),
        "{name}"
    );
    for (read, key) in [
        (findings.consistent_index, "consistent_index"),
        (findings.wal_last_index, "wal_last_index"),
        (findings.wal_last_term, "wal_last_term"),
        (findings.term, "raft_term"),
        (findings.commit, "commit_index"),
    ] {
        assert_eq!(read, fixture.number(key), "{name}: {key}");
    }
    let version = fixture
        .text("etcd_version")
        .expect("the version should be recorded");
    let minor = findings
        .etcd_version
        .as_deref()
        .expect("the db should have a version");
    assert!(
        format!("{version}.").starts_with(&format!("{minor}.")),
        "{name}: {version} {minor}"
    );
    let members: Vec<EtcdMember> = fixture.ground_truth["members"]
        .as_array()
        .expect("the fixture should list members")
        .iter()
        .map(parse_member)
        .collect();
    assert_eq!(sorted(&inspected.members), sorted(&members), "{name}");
    let has_learner = members.iter().any(|member| member.is_learner);
    assert_eq!(findings.has_learner, has_learner, "{name}");
    let ids: Vec<EtcdId> = sorted(&members)
        .iter()
        .filter(|member| !member.is_learner)
        .map(|member| EtcdId(member.id))
        .collect();
    let is_voter = ids.contains(&findings.member_id.expect("the member should have an ID"));
    let voters = findings.voters.clone().map(|mut voters| {
        voters.sort_unstable();
        voters
    });
    assert_eq!(
        voters,
        is_voter.then_some(ids),
        "{name}: the voters should match the recorded members"
    );
    assert!(
        findings.commit_term <= findings.term && findings.commit_term > Some(0),
        "{name}: {findings:?}"
    );
    let db = format!(
        "{}/member/snap/db",
        fixture
            .text("data_dir")
            .expect("data_dir should be recorded")
    );
    assert_eq!(
        findings.db_bytes,
        fixture.ground_truth["files"][&db]["size"].as_u64(),
        "{name}"
    );
}

fn parse_member(truth: &serde_json::Value) -> EtcdMember {
    let text = |value: &serde_json::Value| {
        value
            .as_str()
            .expect("the field should be a string")
            .to_owned()
    };
    EtcdMember {
        id: u64::from_str_radix(&text(&truth["id"]), 16).expect("the ID should be hex"),
        name: text(&truth["name"]),
        peer_urls: truth["peer_urls"]
            .as_array()
            .expect("the member should have peer URLs")
            .iter()
            .map(text)
            .collect(),
        is_learner: truth["is_learner"].as_bool().unwrap_or_default(),
    }
}

fn sorted(members: &[EtcdMember]) -> Vec<EtcdMember> {
    let mut members = members.to_vec();
    members.sort_by_key(|member| member.id);
    members
}

#[test]
fn file_contents_match_kernel() {
    for fixture in fixtures()
        .iter()
        .filter(|fixture| fixture.expected_verdict() != "unsupported")
    {
        let files = files::mount(Arc::new(fixture.image())).expect("the image should mount");
        for (path, truth) in fixture.ground_truth["files"]
            .as_object()
            .expect("the fixture should list files")
        {
            let file = files.open(path).expect("the file should open");
            assert_eq!(
                Some(file.size()),
                truth["size"].as_u64(),
                "{} {path}",
                fixture.name
            );
            assert_eq!(
                Some(&*data_sha256(file.as_ref())),
                truth["data_sha256"].as_str(),
                "{} {path}",
                fixture.name
            );
        }
        assert!(matches!(
            files.open("no/such/file"),
            Err(DataError::Missing(_))
        ));
        let (free, expected) = (files.free_space(), &fixture.ground_truth["free"]);
        assert_eq!(
            Some(free.inodes),
            expected["inodes"].as_u64(),
            "{}",
            fixture.name
        );
        // Allow a difference of one block. The expected free space was measured by filling the
        // volume with a file, which also needed a block for its extent list.
        let extent_list_bytes = free.bytes
            - expected["bytes"]
                .as_u64()
                .expect("free bytes should be recorded");
        assert!(
            extent_list_bytes
                <= fixture
                    .number("block_size")
                    .expect("block_size should be recorded"),
            "{}: {free:?}, {expected}",
            fixture.name
        );
    }
}

/// Hashes a file in 64 KiB chunks, ignoring trailing zero chunks. Most of an etcd WAL file is such
/// padding.
fn data_sha256(file: &dyn ReadOnlyFile) -> String {
    let mut hash = Sha256::new();
    let (mut chunk, zeros) = (vec![0; 64 << 10], vec![0; 64 << 10]);
    let (mut offset, mut skipped) = (0, 0);
    while offset < file.size() {
        let length = usize::try_from(file.size() - offset)
            .expect("the size should fit")
            .min(chunk.len());
        file.read_at(offset, &mut chunk[..length])
            .expect("the file should be readable");
        if chunk[..length] == zeros[..length] {
            skipped += 1;
        } else {
            (0..skipped).for_each(|_| hash.update(&zeros));
            skipped = 0;
            hash.update(&chunk[..length]);
        }
        offset += length as u64;
    }
    to_hex(&hash.finalize())
}

pub(crate) fn to_hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        write!(text, "{byte:02x}").expect("the write should succeed");
        text
    })
}
