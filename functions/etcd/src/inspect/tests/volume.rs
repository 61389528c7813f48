//! Tests of volume problems that prevent etcd from starting even though its data is intact.

use super::*;

fn volume_findings(tree: &InMemoryFs) -> Findings {
    assess_volume(inspect_tree(tree, InspectionDepth::Shallow), tree)
        .expect("the inspection should run")
}

#[test]
fn full_volume_is_degraded() {
    let mut full = build_data_dir(8);
    full.1.bytes = 0;
    assert_eq!(
        tree_findings(&full, InspectionDepth::Shallow).verdict,
        Intact,
        "the data itself should be intact"
    );
    let findings = volume_findings(&full);
    assert_eq!(
        (findings.verdict, findings.full, findings.unstartable),
        (Degraded, true, false)
    );
    flip_bit(&mut full, LATEST_SNAP_PATH, 12);
    let reason = volume_findings(&full)
        .reason
        .expect("the verdict should have a reason");
    assert!(
        reason.starts_with("the volume is full: 0 MB free")
            && reason.contains("; /data/t/member/snap/"),
        "{reason}"
    );
    remove_file(&mut full, DB_PATH);
    assert_eq!(
        volume_findings(&full).verdict,
        Corrupt,
        "corrupt data should take precedence over a full volume"
    );
}

#[test]
fn empty_state_file_is_unstartable() {
    let mut tree = build_data_dir(8);
    assert_eq!(volume_findings(&tree).verdict, Intact);
    tree.0.insert("state".to_owned(), Vec::new());
    let findings = volume_findings(&tree);
    assert_eq!(
        (findings.verdict, findings.full, findings.unstartable),
        (Degraded, false, true)
    );
    let reason = findings.reason.expect("the verdict should have a reason");
    assert!(
        reason.starts_with("etcd-manager's file `state` is empty or damaged")
            && reason.contains("Repair its files only if the other members are too few"),
        "{reason}"
    );
}

/// `Reconfigure` in etcd-manager v3.0.20260707 writes the new version to `state`, one member at a
/// time. The database holds the cluster version, which does not change until the last member is
/// upgraded.
#[test]
fn rolling_upgrade_reports_both_versions() {
    use etcd_writers::protobuf::bytes;

    let mut tree = build_data_dir(8);
    let without_state = volume_findings(&tree);
    let db_version = without_state
        .etcd_version
        .as_deref()
        .expect("the db should have a version");
    for (state_version, expected) in [
        (format!("{db_version}.16").as_str(), None),
        ("3.6.12", Some("3.6")),
        ("v3.6.12", Some("3.6")),
        ("\u{1b}[2J", None),
    ] {
        let state = [
            bytes(2, &bytes(5, b"t")),
            bytes(3, state_version.as_bytes()),
        ];
        tree.0.insert("state".to_owned(), state.concat());
        let expected = Findings {
            version_to_start: expected.map(str::to_owned),
            ..without_state.clone()
        };
        assert_eq!(volume_findings(&tree), expected, "{state_version:?}");
    }
}

/// If the key file is empty, etcd-manager v3.0.20260707 logs "unable to parse private key" and does
/// not start etcd.
#[test]
fn empty_private_key_is_unstartable() {
    let mut tree = build_data_dir(8);
    tree.0.insert("pki/t/peers/me.key".to_owned(), Vec::new());
    let findings = volume_findings(&tree);
    assert_eq!((findings.verdict, findings.unstartable), (Degraded, true));
    assert!(
        findings
            .reason
            .expect("the verdict should have a reason")
            .contains("are empty: peers/me.key. If the member is down, replace it")
    );
}
