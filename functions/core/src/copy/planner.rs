//! Builds a run's plan from the listings of both regions, the request and `now`.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::metric::Metric;
use etcd_backup_contract::text;
use etcd_backup_contract::warning::Warning;
use jiff::{SignedDuration, Timestamp};

use super::due::Replication;
use super::findings;
use super::new_copy::DueCopy;
use super::prune::{self, InUse};
use super::request::{CopyRequest, CopySettings};
use super::source::{self, Source, SourceEtcdCluster};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::Slot;
use crate::model::inventory::account::AccountInventory;
use crate::model::inventory::copies::{CopyHistory, CopyInventory};
use crate::model::inventory::listing::Ec2Listing;
use crate::model::inventory::missing::is_recent;
use crate::model::kops::discovery::volume_etcd_cluster;
use crate::model::members::HealthSignals;
use crate::model::pruning::SnapshotDeletion;
use crate::model::restores::in_progress::{InProgressRestore, restores_in_progress};
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::backup_tags::etcd_cluster_digest;

/// What a run has listed.
#[derive(Debug, Clone)]
pub struct CopyObservation {
    /// The source region's volumes and snapshots, or why they could not be listed.
    pub source: Result<Ec2Listing, Text>,
    /// This region's volumes, snapshots and locks.
    pub local: Ec2Listing,
    /// This region's scheduled copies, found by description, so that no change of tags hides one.
    pub copies: Vec<Snapshot>,
}

/// The plan for one run.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CopyPlan {
    /// The copies to start, those of the stalest etcd cluster first.
    pub copies: Vec<DueCopy>,
    /// The copies to delete.
    pub deletions: Vec<(EtcdClusterId, SnapshotDeletion)>,
    /// The problems that fail the run once its work is done.
    pub(super) problems: Vec<Text>,
    pub(super) warnings: Vec<Warning>,
    /// The age of the oldest of the etcd clusters' recommended, verified copies.
    age: SignedDuration,
    /// The number of etcd clusters without a verified copy.
    missing: u32,
}

impl CopyPlan {
    /// Returns the metrics. Nothing that the run does can change them, because copies take time.
    #[must_use]
    pub fn metrics(&self) -> [(Metric, f64); 2] {
        [
            (Metric::CopyAge, self.age.as_secs_f64().round()),
            (Metric::CopiesMissing, self.missing.into()),
        ]
    }
}

/// Plans a run.
#[must_use]
pub fn plan(
    observed: CopyObservation,
    request: &CopyRequest,
    settings: &CopySettings,
    now: Timestamp,
) -> CopyPlan {
    let CopyObservation {
        source,
        local,
        mut copies,
    } = observed;
    copies.retain(|copy| {
        let description = copy.copy_description();
        description.is_some_and(|description| description.region == settings.source)
    });
    let inventory = CopyInventory::new(&copies, &request.scope, now);
    let mut plan = CopyPlan::default();
    let source = match source {
        Ok(listing) => {
            plan.warnings.extend_from_slice(&listing.parse_warnings);
            let source = source::etcd_clusters(listing, &request.scope, now);
            plan.problems = not_found(&source, &local, &inventory, &request.scope, settings);
            Some(source)
        }
        Err(reason) => {
            let region = &settings.source;
            plan.problems
                .push(text!["{region} could not be listed: ", reason]);
            None
        }
    };
    plan.problems
        .extend(untrusted_copies(&inventory, &request.scope));
    if settings.prune {
        plan.problems
            .extend(local.locks_warning().map(|warning| warning.message));
    }

    let restores = restores_in_progress(&local.volumes);
    let sources = restores
        .iter()
        .flat_map(InProgressRestore::source_snapshots);
    let planner = CopyPlanner {
        source: source.as_ref(),
        unlisted: &SourceEtcdCluster::default(),
        inventory: &inventory,
        in_use: InUse {
            locked: &local.locked,
            restored_from: sources.collect(),
            failovers: restored_copies(&local, &request.scope, now),
        },
        // Only the source can say which unverified copy has the last good data.
        may_prune: settings.prune && source.is_some() && local.locks_error.is_none(),
        request,
        settings,
        now,
    };
    let mut etcd_clusters: BTreeSet<&EtcdClusterId> = inventory.etcd_clusters().collect();
    etcd_clusters.extend(source.iter().flat_map(Source::keys));
    let mut replications: Vec<_> = etcd_clusters
        .into_iter()
        .map(|etcd_cluster| (etcd_cluster, planner.replication(etcd_cluster)))
        .collect();
    replications.sort_by_cached_key(|(etcd_cluster, replication)| {
        let newest = replication.usable().first().map(|point| point.slot);
        (newest, !etcd_cluster.is_main())
    });
    for (etcd_cluster, replication) in &replications {
        let due = replication.due_copies();
        if !planner.is_gone(etcd_cluster, replication) {
            planner.check(etcd_cluster, replication, &due, &mut plan);
            planner.measure(replication, &mut plan);
        }
        plan.copies.extend(due);
        planner.plan_deletions(replication, &mut plan);
    }
    plan
}

/// Returns the copies from which this region's current data descends. Without them, a wipe after a
/// failover would go unnoticed, and nothing would link the two regions.
fn restored_copies(
    local: &Ec2Listing,
    scope: &Scope,
    now: Timestamp,
) -> BTreeMap<EtcdClusterId, Slot> {
    let signals = HealthSignals::from_volumes(&local.volumes);
    let inventory = AccountInventory::new(signals, local.snapshots.clone(), scope, now);
    let mut restored = BTreeMap::new();
    for state in inventory.into_states(Slot::at(now)) {
        if let Some(copy) = state.lineage().branch(None).restored_copy() {
            restored.insert(state.etcd_cluster.clone(), copy.slot);
        }
    }
    restored
}

/// Reports the names that neither region has, or a source that has nothing to copy.
fn not_found(
    source: &Source,
    local: &Ec2Listing,
    copies: &CopyInventory<'_>,
    scope: &Scope,
    settings: &CopySettings,
) -> Vec<Text> {
    let region = &settings.source;
    let mut found: BTreeSet<&EtcdClusterId> = source.keys().chain(copies.etcd_clusters()).collect();
    if found.is_empty() {
        return vec![text![
            "{region} has no etcd volumes or recovery points of {scope}. Check COPY_FROM_REGION, \
             the cluster names and EXCLUDE_CLUSTERS"
        ]];
    }
    let with_volumes: Vec<_> = local
        .volumes
        .iter()
        .filter_map(volume_etcd_cluster)
        .collect();
    let local = with_volumes.iter().chain(local.snapshots.etcd_clusters());
    found.extend(local.filter(|etcd_cluster| scope.contains(etcd_cluster)));
    let missing = scope.missing_scopes(&found).into_iter();
    missing
        .map(|name| text!["neither {region} nor this region has {name}. Check the cluster name"])
        .collect()
}

fn untrusted_copies(copies: &CopyInventory<'_>, scope: &Scope) -> Vec<Text> {
    let mut problems = Vec::new();
    for (untrusted, _) in &copies.untrusted {
        let etcd_cluster = untrusted.etcd_cluster.as_ref();
        if etcd_cluster.is_none_or(|etcd_cluster| scope.contains(etcd_cluster)) {
            problems.push(text![
                untrusted.message(),
                ". Until you revert the change or delete it, its etcd cluster's copies are not pruned"
            ]);
        }
    }
    problems
}

/// The inputs shared by the plans of all etcd clusters.
struct CopyPlanner<'a> {
    /// `None` if the source could not be listed.
    source: Option<&'a Source>,
    /// Stands in for an etcd cluster that `source` lacks.
    unlisted: &'a SourceEtcdCluster,
    inventory: &'a CopyInventory<'a>,
    in_use: InUse<'a>,
    may_prune: bool,
    request: &'a CopyRequest,
    settings: &'a CopySettings,
    now: Timestamp,
}

impl<'a> CopyPlanner<'a> {
    fn replication(&self, etcd_cluster: &EtcdClusterId) -> Replication<'a> {
        let source = self.source.and_then(|source| source.get(etcd_cluster));
        let mut histories = self.inventory.histories.iter();
        let digest = etcd_cluster_digest(etcd_cluster);
        let untrusted = self.inventory.untrusted.iter();
        Replication {
            source: source.unwrap_or(self.unlisted),
            history: histories.find(|history| history.etcd_cluster == *etcd_cluster),
            untrusted: untrusted
                .filter_map(|(_, listed)| listed.copy_description())
                .filter(|description| description.etcd_cluster == digest)
                .collect(),
            interval: self.settings.interval,
            is_manual: self.request.is_manual,
            now: self.now,
        }
    }

    /// Returns whether the etcd cluster is gone for good. No newer copy could then
    /// clear an alarm about it.
    fn is_gone(&self, id: &EtcdClusterId, replication: &Replication<'_>) -> bool {
        if let Some(in_source) = self.source.and_then(|source| source.get(id)) {
            return in_source.is_deleted;
        }
        if replication.history.is_some_and(CopyHistory::has_ended) {
            return true;
        }
        let last = replication.attempted().first();
        self.source.is_some() && !last.is_some_and(|last| is_recent(last.slot.time(), self.now))
    }

    fn check(
        &self,
        id: &EtcdClusterId,
        replication: &Replication<'_>,
        due: &[DueCopy],
        plan: &mut CopyPlan,
    ) {
        // An operator who has fixed the cause is told only about the new attempt. A scheduled run
        // keeps failing, so that the alarm stays on until a copy succeeds.
        if !self.request.is_manual || due.is_empty() {
            let failed = findings::failed_copies(replication).into_iter();
            let problems = failed.chain(findings::stuck_copies(replication));
            plan.problems.extend(problems.map(Text::from));
        }
        if self.source.is_some() {
            plan.warnings
                .extend(findings::source_warning(id, replication, self.settings));
        }
        if let Some(history) = replication.history {
            plan.warnings
                .extend(findings::encryption_warning(history, self.settings));
        }
    }

    fn plan_deletions(&self, replication: &Replication<'_>, plan: &mut CopyPlan) {
        let Some(history) = replication.history else {
            return;
        };
        if !self.may_prune || !replication.untrusted.is_empty() {
            return;
        }
        let etcd_cluster = &history.etcd_cluster;
        let prune = prune::plan(replication, history, &self.in_use, self.settings);
        if let Some(reason) = prune.stuck_reason {
            plan.problems
                .push(text!["{etcd_cluster}: no copy can be pruned: {reason}"]);
        }
        for deletion in prune.deletions {
            plan.deletions.push((etcd_cluster.clone(), deletion));
        }
    }

    /// Adds an etcd cluster to the metrics.
    fn measure(&self, replication: &Replication<'_>, plan: &mut CopyPlan) {
        let newest = if self.settings.is_verified {
            replication
                .history
                .and_then(CopyHistory::recommended_verified)
        } else {
            replication.history.and_then(CopyHistory::recommended)
        };
        match newest {
            Some(point) => plan.age = plan.age.max(self.now.duration_since(point.started())),
            None => plan.missing += 1,
        }
    }
}
