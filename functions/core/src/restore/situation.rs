//! What a request means and how the cluster is doing, whether or not it selects any snapshots.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::restore::{Event, ResolvedRequest};
use etcd_backup_contract::status::Need;
use jiff::Timestamp;

use super::observed::RestoreObservation;
use super::request::validated::RestoreRequest;
use super::selection::history::SelectedHistory;
use super::selection::latest::data_request;
use super::selection::selected::RestoreSelection;
use crate::model::catalog::{CopiedHistory, DataCatalog, DataRequest, HistoryChoice, LiveData};
use crate::model::ec2::ids::{EtcdClusterId, Member, Zone};
use crate::model::ec2::slot::Slot;
use crate::model::evidence::ClusterEvidence;
use crate::model::inventory::snapshot_listing::SnapshotListing;
use crate::model::kops::zone_outage::ZoneOutage;
use crate::model::members::diagnosis::{EtcdClusterDiagnosis, Lifecycle, Treatment};
use crate::model::members::lost::MemberLoss;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::restores::in_progress::restores_in_progress;
use crate::model::settings::RestoreSettings;
use crate::model::volume_plan::source::RestoreSource;

/// The inputs of all advice.
pub(crate) struct Situation<'a> {
    /// Has only the snapshots of the history that the request selects.
    pub observed: &'a RestoreObservation,
    /// This region's snapshots and all copies, as EC2 lists them.
    pub listed: &'a SnapshotListing,
    pub evidence: &'a ClusterEvidence<'a>,
    pub request: &'a RestoreRequest,
    /// All etcd clusters that the event restores, if it is a joint one.
    pub parts: &'a [EtcdClusterId],
    /// The requests of a joint event's other parts.
    pub other_requests: &'a [&'a RestoreRequest],
    /// The data that the request asks for, however it is spelled.
    pub wanted: DataRequest,
    /// The scheduled copies that the request selects, if any.
    pub copies: Option<&'a CopiedHistory>,
    /// The event that plans the request again. It has an ID only if it resumes a restore.
    pub plan_event: Event,
    /// The operator's request, from which suggested events are derived.
    pub resolved: ResolvedRequest,
    /// `None` where health does not matter: for an inspection, or once any restore of this etcd
    /// cluster has started.
    pub diagnosis: Option<EtcdClusterDiagnosis<'a>>,
    /// The zones to which the request moves members.
    pub zones: BTreeMap<Member, Zone>,
    pub settings: &'a RestoreSettings,
    pub now: Timestamp,
}

impl<'a> Situation<'a> {
    pub(crate) fn new(
        history: &'a SelectedHistory<'a>,
        listed: &'a SnapshotListing,
        evidence: &'a ClusterEvidence<'a>,
        parts: &'a [EtcdClusterId],
        selection: Option<&RestoreSelection<'_>>,
        settings: &'a RestoreSettings,
        now: Timestamp,
    ) -> Self {
        let (request, observed) = (&*history.request, &*history.observed);
        let diagnosis = evidence.diagnose();
        let has_started = request.apply.is_some() || evidence.own.lifecycle == Lifecycle::Restoring;
        let id = &evidence.own.health.etcd_cluster;
        let members = match selection {
            Some(selection) => selection.sources.restored_members().cloned().collect(),
            None => evidence.own.members(),
        };
        let mut unfinished = restores_in_progress(&observed.volumes).into_iter();
        let is_resumed =
            request.apply.is_none() && unfinished.any(|it| it.id == request.id.as_str());
        let plan_event = Event {
            id: is_resumed.then(|| request.id.to_string()),
            ..request.plan_event()
        };
        let point = selection.and_then(RestoreSelection::trusted_slot);
        Self {
            observed,
            listed,
            evidence,
            request,
            parts,
            other_requests: &[],
            wanted: normalize(request, selection),
            copies: request
                .source_region
                .as_ref()
                .and_then(|region| evidence.own.catalog.copies_from(region)),
            resolved: ResolvedRequest::new(
                plan_event.clone(),
                id.cluster.as_str(),
                id.name.as_str(),
                point.map(Slot::time),
            ),
            plan_event,
            diagnosis: (request.cut_over && !has_started).then_some(diagnosis),
            zones: request.chosen_zones(members),
            settings,
            now,
        }
    }

    /// Returns whether the request leaves the choice of data to the plan.
    pub(crate) fn is_open(&self) -> bool {
        self.wanted.named.is_none() && self.request.selector.snapshot_ids().is_empty()
    }

    /// Returns the suspected zone outages that a new cutover must avoid.
    pub(crate) fn outages(&self) -> Vec<ZoneOutage<'a>> {
        let checks = self
            .diagnosis
            .as_ref()
            .and(self.observed.status_checks.as_ref());
        let cluster = &self.evidence.own.health.etcd_cluster.cluster;
        let Some(checks) = checks else {
            return Vec::new();
        };
        if self.request.replace || self.wanted.limit.is_some() {
            return ZoneOutage::find_for_rollback(cluster, &self.observed.volumes, checks);
        }
        ZoneOutage::find_all(cluster, &self.observed.volumes, checks)
    }

    /// Returns the data of the history that the request selects.
    pub(crate) fn catalog(&self) -> &DataCatalog {
        self.copies
            .map_or(&self.evidence.own.catalog, |copies| &copies.catalog)
    }

    /// Returns the points of that history, newest first.
    pub(crate) fn points(&self) -> &[RecoveryPoint] {
        self.copies
            .map_or(&self.evidence.own.points, |copies| &copies.points)
    }

    /// Returns the history that the advice is for: the operator's, or else the recommended one.
    pub(crate) fn history(&self) -> HistoryChoice<'a> {
        match self.copies {
            Some(copies) => HistoryChoice::Copies(copies),
            None if self.request.source_region.is_some() => HistoryChoice::Local,
            None => self.evidence.own.catalog.choose_history(&self.wanted),
        }
    }

    /// Returns whether the data to restore is in copies that the current volumes do not continue.
    /// The health of those volumes is then beside the point.
    pub(crate) fn is_failover(&self) -> bool {
        let own = &self.evidence.own;
        // The request may ask for a time at which no copy is usable.
        let newest = || own.catalog.choose_history(&DataRequest::default());
        let is_open = self.request.source_region.is_none();
        let copies = self.history().copies();
        match copies.or_else(|| newest().copies().filter(|_| is_open)) {
            Some(copies) => !copies.is_restored,
            None => !own.catalog.copies.is_empty() && own.has_never_run(),
        }
    }

    pub(crate) fn needs_restore(&self) -> bool {
        self.evidence.own.needs_restore(self.history().copies())
    }

    /// Returns whether the request names data, although newer data was recommended when it was
    /// planned.
    pub(crate) fn prefers_older_data(&self) -> bool {
        let newest = DataRequest {
            limit: Some(self.request.id.planned_at()),
            declines_verification: self.wanted.declines_verification,
            ..DataRequest::default()
        };
        let best = || self.catalog().recommend(&newest);
        self.wanted
            .named
            .is_some_and(|named| best().is_some_and(|best| best.entry.time > named))
    }

    /// Returns the steps that would repair the etcd cluster without a restore, if any.
    pub(crate) fn repair_steps(&self) -> Vec<Text> {
        let Some(diagnosis) = &self.diagnosis else {
            return Vec::new();
        };
        let is_stopped_for_rollback =
            self.request.replace && diagnosis.need == Some(Need::Attach) && self.lost().is_none();
        let may_be_stale = self.is_failover()
            || matches!(self.history(), HistoryChoice::Both(_))
            || self.evidence.own.catalog.live_data == LiveData::Replaced;
        if diagnosis.treatment != Some(Treatment::Repair) || is_stopped_for_rollback || may_be_stale
        {
            return Vec::new();
        }
        diagnosis.standalone_steps()
    }

    pub(crate) fn is_lost(&self) -> bool {
        self.diagnosis
            .as_ref()
            .is_some_and(EtcdClusterDiagnosis::is_lost)
    }

    pub(crate) fn lost(&self) -> Option<MemberLoss> {
        self.diagnosis.as_ref()?.health.member_loss()
    }
}

fn normalize(request: &RestoreRequest, selection: Option<&RestoreSelection<'_>>) -> DataRequest {
    let mut wanted = data_request(request);
    if !request.selector.snapshot_ids().is_empty() {
        let sources = || selection.iter().flat_map(|it| &it.sources.members);
        wanted.named = sources().map(RestoreSource::captured).min();
        wanted.snapshot = sources().next().map(|source| source.snapshot.id.clone());
        wanted.members = request
            .empty_others
            .then(|| sources().map(|source| source.member().clone()).collect());
    }
    wanted
}
