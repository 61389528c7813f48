//! Tests of export scheduling.

use super::backup;
use crate::export::tests::LATEST_SLOT;
use crate::export::*;
use crate::model::store::contents::{StoreContents, StoredBackup};

#[test]
fn existing_export_satisfies_export_policy() {
    let slot = crate::model::ec2::slot::Slot::parse(LATEST_SLOT).expect("a slot");
    let names = ["mine".to_owned()].into();
    let store = |name: &str, time: &str, creator| StoreContents {
        backups: vec![backup(name, Some(time), creator, 1)],
        ..StoreContents::default()
    };
    let (same_day, day_before) = ("2026-11-23T00:30:00Z", "2026-11-22T23:30:00Z");
    for (name, time, creator, daily, all) in [
        ("mine", same_day, Maker::EtcdVolumeBackup, true, true),
        ("other", same_day, Maker::EtcdVolumeBackup, true, false),
        ("other", same_day, Maker::EtcdManager, false, false),
        ("other", day_before, Maker::EtcdVolumeBackup, false, false),
    ] {
        let store = store(name, time, creator);
        let is_exported = |exports| is_already_exported(&store, &names, slot, exports);
        assert_eq!(
            (
                is_exported(ExportPolicy::Daily),
                is_exported(ExportPolicy::All)
            ),
            (daily, all),
            "{name} {time}"
        );
    }
    let incomplete = StoredBackup {
        is_complete: false,
        ..backup("mine", Some(same_day), Maker::EtcdVolumeBackup, 1)
    };
    assert!(!is_already_exported(
        &StoreContents {
            backups: vec![incomplete],
            ..StoreContents::default()
        },
        &names,
        slot,
        ExportPolicy::All
    ));
}
