//! The advice that comes with the list of recovery points.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::restore::{Event, Mode, ResolvedRequest};
use etcd_backup_contract::status::{EtcdClusterStatus, Need};
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::offer::Advisor;
use super::request::validated::ListRequest;
use super::selection::zones::{RegionZones, ZoneGuesser};
use crate::model::catalog::failover::standby_etcd_clusters;
use crate::model::catalog::{DataCatalog, DataRequest, HistoryChoice};
use crate::model::ec2::ids::{Cluster, EtcdCluster, EtcdClusterId};
use crate::model::inventory::listing::Ec2Listing;
use crate::model::point::grouping::group_points;
use crate::model::settings::RestoreSettings;

/// Returns how to start a manual restore of the most urgent etcd cluster in a list, unless it needs
/// a repair instead.
#[must_use]
pub fn suggest_restore(
    listing: &Ec2Listing,
    statuses: &[EtcdClusterStatus],
    list: &ListRequest,
    here: RegionZones<'_>,
    settings: &RestoreSettings,
    now: Timestamp,
) -> Option<Text> {
    let (id, newest) = most_urgent(listing, statuses, list, now)?;
    let trusted = listing.snapshots.trusted.iter();
    let own = trusted.filter(|snapshot| snapshot.member_ref.etcd_cluster == id);
    let points = group_points(own.cloned().collect())
        .remove(&id)
        .unwrap_or_default();
    let catalog = DataCatalog::new(&id, &points, &listing.snapshots, &listing.volumes, now);
    let wanted = DataRequest::default();
    let history = match &list.source_region {
        Some(region) if here.region == Some(region.as_str()) => HistoryChoice::Local,
        Some(region) => HistoryChoice::Copies(catalog.copies_from(region)?),
        None => catalog.choose_history(&wanted),
    };
    let options = Event {
        source_region: list.source_region.as_ref().map(ToString::to_string),
        ..Event::default()
    };
    let request = ResolvedRequest::new(options, id.cluster.as_str(), id.name.as_str(), None);
    let advisor = Advisor {
        etcd_cluster: &id,
        catalog: &catalog,
        copied_from: None,
        wanted: &wanted,
        request: &request,
        zones: &BTreeMap::new(),
        zone_guesser: ZoneGuesser {
            volumes: &listing.volumes,
            here,
        },
        foreign: settings.foreign,
        now,
    };
    match history {
        HistoryChoice::Copies(copies) => advisor.with_copies(copies).advise(),
        HistoryChoice::Both(copies) => Some(text![
            "Two regions have usable data: ",
            copies.describe_revisions(),
            ". To choose one, ",
            Remedy::send(id.event(Mode::Plan))
        ]),
        HistoryChoice::Local => advisor.advise().or_else(|| {
            // The plan explains what is wrong with the point, and lists the options.
            let newest = newest?.to_string();
            Some(text![
                "The newest recovery point is {newest}. To plan a manual restore, ",
                Remedy::send(request.plan_point(&newest))
            ])
        }),
    }
}

/// Returns the etcd cluster to restore first, and its newest point in this region. A failover that
/// has begun comes before any other problem, and one that has not comes before a rollback.
fn most_urgent(
    listing: &Ec2Listing,
    statuses: &[EtcdClusterStatus],
    list: &ListRequest,
    now: Timestamp,
) -> Option<(EtcdClusterId, Option<Timestamp>)> {
    let is_urgent = statuses
        .first()
        .is_some_and(|status| status.need.is_urgent());
    let mut standby = standby_etcd_clusters(&listing.snapshots, &listing.volumes, now).into_iter();
    if let Some(standby) = standby.find(|standby| list.scope.contains(&standby.id))
        && (standby.is_failing_over || !is_urgent)
    {
        return Some((standby.id, None));
    }
    let status = statuses.first()?;
    // Whoever names a region wants a restore, even of volumes that only need to be attached.
    let is_wanted = list.source_region.is_some() && status.need != Need::FinishRestore;
    if is_urgent && status.need != Need::Restore && !is_wanted {
        return None;
    }
    let id = EtcdClusterId {
        cluster: Cluster::parse(&status.cluster).ok()?,
        name: EtcdCluster::parse(&status.etcd_cluster).ok()?,
    };
    Some((id, status.newest))
}
