//! Keeps a recovery from beginning while a zone may be down.
//!
//! No node ends in such a zone, and no volume is detached. A recovery would stop the healthy nodes,
//! and then wait for as long as the outage lasts. An undo is never refused for this: it may be the
//! only way to get the nodes back.

use super::observed::Observed;
use super::point::Points;
use super::propose::{MAIN, Request};
use crate::contract::advice::{Remedy, Shell, Text};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::restore::{Event, Mode};
use crate::model::ec2::ids::{EtcdCluster, InstanceId, Member};
use crate::model::ec2::status_checks::Impairment;
use crate::model::ec2::volume::Volume;
use crate::model::raft::quorum;
use crate::text;

/// A member's volume that is impaired together with the host of its node.
fn impaired(observed: &Observed) -> Option<(&Volume, InstanceId)> {
    for name in observed.with_volumes() {
        for (volume, _) in observed.live(&name) {
            if let Some(Impairment::VolumeAndHost(node)) =
                observed.status_checks.of_member(volume, &observed.volumes)
            {
                return Some((volume, node));
            }
        }
    }
    None
}

/// What EC2 shows of an outage, and what to do if it is only one host.
pub(super) fn described(observed: &Observed) -> Option<Text> {
    let (Volume { id, zone, .. }, node) = impaired(observed)?;
    Some(text![
        "{zone} may be down: EC2 finds {id} and the host of {node} impaired. A recovery would \
         stop the other nodes, and then wait for this one. If only its host is bad, terminate it, \
         and try again when it has ended: ",
        Shell::terminate([&node]),
    ])
}

/// The refusal of a new recovery, with the way by hand.
pub(super) fn refusal(observed: &Observed, request: &Request) -> Option<Refusal> {
    let mut message = described(observed)?;
    message.push(". If the zone is down, read docs/restore.md#a-zone-is-lost");
    if request.replace {
        let main = EtcdCluster::parse(MAIN).ok();
        let asked = request
            .etcd_clusters
            .iter()
            .find(|name| Some(*name) == main.as_ref())
            .or(request.etcd_clusters.first());
        if let Some(plan) = asked
            .or(main.as_ref())
            .and_then(|name| plan_without_the_zone(observed, request, name))
        {
            message.push(text![
                ". To go back in time without that zone, ",
                Remedy::send(plan)
            ]);
        }
    }
    Some(Refusal::new(RefusalKind::ZoneImpaired, message))
}

/// `None` if the members in the other zones are no quorum, or there is no such point.
fn plan_without_the_zone(
    observed: &Observed,
    request: &Request,
    name: &EtcdCluster,
) -> Option<Event> {
    let (Volume { zone, .. }, _) = impaired(observed)?;
    let points = Points::of(observed, &observed.snapshots, name);
    let point = points.up_to(request.at).next()?;
    let elsewhere: Vec<&Member> = point
        .chosen()
        .into_iter()
        .filter(|(_, one)| one.volume.zone != *zone)
        .map(|(member, _)| member)
        .collect();
    if elsewhere.len() < quorum(point.expected().len()) {
        return None;
    }
    Some(Event {
        recovery_point: Some(point.slot.to_string()),
        members: Some(elsewhere.iter().map(ToString::to_string).collect()),
        others: Some("empty".to_owned()),
        replace: Some(true),
        allow_attached: Some(true),
        ..points.etcd_cluster.event(Mode::Plan)
    })
}
