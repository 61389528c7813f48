//! Asks which data to export if the latest has replaced other data.

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::export::Event;
use etcd_backup_contract::text;

use super::request::ExportRequest;
use crate::model::ec2::fields::PointSelector;
use crate::model::ec2::slot::Slot;
use crate::model::snapshot_selection::{ListedSnapshots, ReadablePoints, RequestedSnapshot};

/// Refuses to export a new etcd's data unless the request names its point. `selected` is the point
/// that would be exported.
pub fn check_not_replaced(
    observed: &ListedSnapshots,
    request: &ExportRequest,
    selected: Slot,
) -> Result<(), Refusal> {
    let RequestedSnapshot::Point {
        etcd_cluster,
        point: PointSelector::Latest,
        member,
    } = &request.source
    else {
        return Ok(());
    };
    let points = ReadablePoints::from_listing(observed, etcd_cluster);
    let Some(replaced) = points.replaced_data(selected) else {
        return Ok(());
    };
    let export = |slot: Slot| {
        Remedy::send(Event {
            cluster: Some(etcd_cluster.cluster.to_string()),
            etcd_cluster: Some(etcd_cluster.name.to_string()),
            recovery_point: Some(slot.to_string()),
            member: member.as_ref().map(ToString::to_string),
            allow_degraded: request.allow_degraded.then_some(true),
            ..Event::default()
        })
    };
    let message = text![
        replaced.describe(),
        ", so choose which data you want. To export the earlier data, ",
        export(replaced.before),
        ". To export the new data, ",
        export(selected)
    ];
    Err(Refusal::new(RefusalKind::ChoiceRequired, message))
}
