//! Validates undo events.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::field;
use etcd_backup_contract::restore::Event;

use super::validated::UndoRequest;
use super::values::parse_volume_ids;
use crate::model::ec2::fields::{parse_etcd_cluster_id, with_field_name};
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::scope::ClusterSet;

pub(super) fn undo_request(event: &Event, clusters: &ClusterSet) -> Result<UndoRequest, Text> {
    let etcd_cluster = parse_etcd_cluster_id(
        event.cluster.as_deref(),
        event.etcd_cluster.as_deref(),
        clusters,
        "use the `undo` event that the apply returned",
    )?;

    let mut volumes = BTreeMap::new();
    for (member, volume) in event.volumes.iter().flatten() {
        let member = with_field_name(field!(restore.volumes), Member::parse(member))?;
        let volume = with_field_name(field!(restore.volumes), VolumeId::parse(volume))?;
        volumes.insert(member, volume);
    }
    if volumes.is_empty() {
        return Err(field_error(
            field!(restore.volumes),
            "is missing; list the volumes that the restore created, or use the `undo` event that \
             its apply returned",
        ));
    }

    let old_volumes = match &event.old_volumes {
        Some(ids) => Some(parse_volume_ids(field!(restore.old_volumes), ids)?),
        None => None,
    };
    Ok(UndoRequest {
        etcd_cluster,
        volumes,
        old_volumes,
    })
}
