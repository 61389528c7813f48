//! The advice that comes with the list of recovery points.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::restore::{Event, ResolvedRequest};
use etcd_backup_contract::status::{EtcdClusterStatus, Need};
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::offer::Advisor;
use super::selection::zones::ZoneGuesser;
use crate::model::catalog::{DataCatalog, DataRequest};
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
    region: Option<&str>,
    settings: &RestoreSettings,
    now: Timestamp,
) -> Option<Text> {
    let status = statuses.first()?;
    if status.need.is_urgent() && status.need != Need::Restore {
        return None;
    }
    let id = EtcdClusterId {
        cluster: Cluster::parse(&status.cluster).ok()?,
        name: EtcdCluster::parse(&status.etcd_cluster).ok()?,
    };
    let trusted = listing.snapshots.trusted.iter();
    let own = trusted.filter(|snapshot| snapshot.member_ref.etcd_cluster == id);
    let points = group_points(own.cloned().collect())
        .remove(&id)
        .unwrap_or_default();
    let request = ResolvedRequest::new(
        Event::default(),
        &status.cluster,
        &status.etcd_cluster,
        None,
    );
    let advisor = Advisor {
        etcd_cluster: &id,
        catalog: &DataCatalog::new(&id, &points, &listing.snapshots, &listing.volumes, now),
        wanted: &DataRequest::default(),
        request: &request,
        zones: &BTreeMap::new(),
        zone_guesser: ZoneGuesser {
            volumes: &listing.volumes,
            region,
        },
        foreign: settings.foreign,
        now,
    };
    advisor.advise().or_else(|| {
        // The plan explains what is wrong with the point, and lists the options.
        let newest = status.newest?.to_string();
        Some(text![
            "The newest recovery point is {newest}. To plan a manual restore, ",
            Remedy::send(request.plan_point(&newest))
        ])
    })
}
