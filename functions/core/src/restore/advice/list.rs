//! The advice that comes with the list of recovery points.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::humanize::time_with_age;
use etcd_backup_contract::restore::{Event, ListResult, Mode, ResolvedRequest};
use etcd_backup_contract::status::{EtcdClusterStatus, Need, has_several_clusters};
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::advise::Suggestion;
use super::offer::Advisor;
use super::other_clusters::RestoreChoice;
use crate::model::catalog::failover::{StandbyEtcdCluster, standby_etcd_clusters};
use crate::model::catalog::{DataCatalog, DataRequest, HistoryChoice};
use crate::model::ec2::ids::{Cluster, EtcdCluster, EtcdClusterId};
use crate::model::ec2::slot::Slot;
use crate::model::evidence::ClusterEvidence;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::members::HealthSignals;
use crate::model::point::advice::no_copies_refusal;
use crate::model::point::deletion::accepted_at;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::settings::RestoreSettings;
use crate::restore::request::validated::ListRequest;
use crate::restore::selection::zones::{RegionZones, ZoneGuesser};

/// How to start a manual restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListSuggestion {
    /// The advice, with the event to send.
    pub advice: Text,
    /// Whether it is to restore scheduled copies, or to choose between them and this region's data.
    pub is_about_copies: bool,
}

impl ListSuggestion {
    /// Adds the suggestion to a list.
    pub fn add_to(self, list: &mut ListResult) {
        list.suggestion = Some(self.advice);
        list.suggests_copies = self.is_about_copies;
    }
}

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
) -> Option<ListSuggestion> {
    let standby = urgent_standby(listing, statuses, list, now);
    let (id, newest) = match &standby {
        Some(standby) => (standby.id.clone(), None),
        None => most_urgent(statuses)?,
    };
    let signals = HealthSignals::from_volumes(&listing.volumes);
    let evidence = ClusterEvidence::collect(signals, &listing.snapshots, &id, now);
    let (points, catalog) = (&evidence.own.points, &evidence.own.catalog);
    if standby.is_none() && comes_before_restore(statuses.first()?.need, list, catalog) {
        return None;
    }
    // A rehearsal would pick one of several clusters by its name.
    let is_asked_for = standby.is_some() || list.source_region.is_some();
    if !is_asked_for && has_several_clusters(statuses) && !evidence.own.needs_restore(None) {
        return None;
    }
    let history = choose_history(catalog, standby.as_ref(), list, here)?;
    if let Some(copies) = history.copies() {
        // Volumes that were just restored need a backup, not the same copies again.
        let is_lost = statuses.first().is_some_and(|it| it.need == Need::Restore);
        if copies.is_restored && !is_lost {
            return None;
        }
        if copies.is_deleted() && !is_asked_for && !lives_on_here(catalog, points) {
            return None;
        }
    }

    let options = Event {
        source_region: list.source_region.as_ref().map(ToString::to_string),
        ..Event::default()
    };
    let request = ResolvedRequest::new(options, id.cluster.as_str(), id.name.as_str(), None);
    let advisor = Advisor {
        etcd_cluster: &id,
        catalog,
        copied_from: None,
        wanted: &DataRequest::default(),
        request: &request,
        zones: &BTreeMap::new(),
        zone_guesser: ZoneGuesser {
            volumes: &listing.volumes,
            here,
        },
        foreign: settings.foreign,
        now,
    };
    let suggest = |advice| ListSuggestion {
        advice,
        is_about_copies: !matches!(history, HistoryChoice::Local),
    };
    let mut suggestion = match history {
        HistoryChoice::Copies(copies) => advisor.with_copies(copies).advise(&evidence.own)?,
        HistoryChoice::Both(copies) => {
            return Some(suggest(text![
                "Two regions have usable data: ",
                copies.describe_revisions(),
                ". To choose one, ",
                Remedy::send(id.event(Mode::Plan))
            ]));
        }
        HistoryChoice::Local => match advisor.advise(&evidence.own) {
            Some(suggestion) => suggestion,
            None => return suggest_unusable_point(newest, &advisor).map(suggest),
        },
    };

    if let Suggestion::Plan(offer) = &mut suggestion {
        offer.is_rehearsal = !evidence.own.needs_restore(history.copies());
        if offer.is_rehearsal
            && offer.event.source_region.is_none()
            && offer.event.snapshots.is_none()
        {
            // Without a point, the event accepts `at`. Its plan asks for any verification.
            (offer.event, offer.verify) = (id.event(Mode::Plan), None);
        }
        if offer.follows_proven_wipe(&evidence.own) {
            offer.replace(true);
        }
    }
    Some(suggest(suggestion.describe(RestoreChoice {
        evidence: &evidence,
        volumes: &listing.volumes,
        advisor,
        source_region: None,
        limit: None,
        is_applied: false,
        late_undo: None,
        parts: &[],
        other_requests: &[],
    })))
}

/// Returns the region whose data to offer: the one that the request names, or the source during a
/// failover, or else the recommended one.
fn choose_history<'a>(
    catalog: &'a DataCatalog,
    standby: Option<&'a StandbyEtcdCluster>,
    list: &ListRequest,
    here: RegionZones<'_>,
) -> Option<HistoryChoice<'a>> {
    if let Some(region) = &list.source_region {
        if here.region == Some(region.as_str()) {
            return Some(HistoryChoice::Local);
        }
        return catalog.copies_from(region).map(HistoryChoice::Copies);
    }
    if let Some(standby) = standby
        && !standby.is_undecided()
    {
        return Some(HistoryChoice::Copies(&standby.copies));
    }
    Some(catalog.choose_history(&DataRequest::default()))
}

/// Returns whether the cluster came here by a failover or a failback, and was not deleted here too.
fn lives_on_here(catalog: &DataCatalog, newest_first: &[RecoveryPoint]) -> bool {
    let is_deleted = newest_first.first().and_then(accepted_at).is_some();
    catalog.lineage.branch(None).restored_copy().is_some() && !is_deleted
}

/// The plan explains what is wrong with the point, and lists the options.
fn suggest_unusable_point(newest: Option<Timestamp>, advisor: &Advisor<'_>) -> Option<Text> {
    let newest = newest.filter(|time| !advisor.catalog.is_discarded(Slot::at(*time), None));
    let newest = newest?;
    Some(text![
        "The newest recovery point is ",
        time_with_age(newest, advisor.now),
        ". To plan a manual restore, ",
        Remedy::send(advisor.request.plan_point(&newest.to_string()))
    ])
}

impl ListRequest {
    /// Refuses a `source_region` that is not `own_region`, and from which `listed` has no copies.
    pub fn check_source_region(
        &self,
        listed: &ListResult,
        own_region: Option<&str>,
    ) -> Result<(), Refusal> {
        let Some(region) = &self.source_region else {
            return Ok(());
        };
        let copied = listed
            .copies
            .iter()
            .map(|copies| copies.source_region.as_str());
        if copied
            .chain(own_region)
            .any(|known| known == region.as_str())
        {
            return Ok(());
        }
        Err(no_copies_refusal(region))
    }
}

/// Returns the etcd cluster to restore from its copies, unless another problem comes first. Only a
/// failover that has begun comes before another cluster's outage or replaced data.
fn urgent_standby(
    listing: &Ec2Listing,
    statuses: &[EtcdClusterStatus],
    list: &ListRequest,
    now: Timestamp,
) -> Option<StandbyEtcdCluster> {
    let urgent = statuses.first().filter(|status| status.need.is_serious());
    let mut standby = standby_etcd_clusters(&listing.snapshots, &listing.volumes, now).into_iter();
    standby.find(|standby| {
        let comes_first = standby.is_failing_over
            || urgent.is_none_or(|urgent| urgent.cluster == standby.id.cluster.as_str());
        let usable = standby.copies.catalog.recommend(&DataRequest::default());
        comes_first && usable.is_some() && list.scope.contains(&standby.id)
    })
}

/// Returns whether the operator should deal with `need` instead of planning a restore.
fn comes_before_restore(need: Need, list: &ListRequest, catalog: &DataCatalog) -> bool {
    if need == Need::FinishRestore {
        return true;
    }
    let needs_repair = need.is_urgent() && need != Need::Restore;
    // Whoever names a region wants a restore, and a repair brings back no data after a wipe.
    needs_repair && list.source_region.is_none() && !catalog.lineage.has_fresh_wipe()
}

/// Returns the first etcd cluster and its newest point.
fn most_urgent(statuses: &[EtcdClusterStatus]) -> Option<(EtcdClusterId, Option<Timestamp>)> {
    let status = statuses.first()?;
    let id = EtcdClusterId {
        cluster: Cluster::parse(&status.cluster).ok()?,
        name: EtcdCluster::parse(&status.etcd_cluster).ok()?,
    };
    Some((id, status.newest))
}
