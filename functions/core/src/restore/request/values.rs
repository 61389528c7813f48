//! Parsers for the names and IDs in fields that several modes share.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::field;
use etcd_backup_contract::fields::FieldName;

use crate::model::ec2::fields::with_field_name;
use crate::model::ec2::ids::{Member, SnapshotId, VolumeId};

pub(super) fn parse_volume_ids(
    field: FieldName,
    ids: &[String],
) -> Result<BTreeSet<VolumeId>, Text> {
    ids.iter()
        .map(|id| with_field_name(field, VolumeId::parse(id)))
        .collect()
}

pub(super) fn parse_members(field: FieldName, names: &[String]) -> Result<BTreeSet<Member>, Text> {
    names
        .iter()
        .map(|name| with_field_name(field, Member::parse(name)))
        .collect()
}

/// Parses the `snapshots` field.
pub(super) fn parse_snapshots(
    listed: &BTreeMap<String, String>,
) -> Result<BTreeMap<Member, SnapshotId>, Text> {
    let mut snapshots = BTreeMap::new();
    for (member, snapshot) in listed {
        let member = with_field_name(field!(restore.snapshots), Member::parse(member))?;
        let snapshot = with_field_name(field!(restore.snapshots), SnapshotId::parse(snapshot))?;
        snapshots.insert(member, snapshot);
    }
    Ok(snapshots)
}
