//! Decides what to do with one object, based on its snapshot version and the live cluster.

use etcd_backup_contract::printable;
use serde_json::Value;

use super::helm::{ReleaseState, ReleaseTracker, rollback_command};
use super::lookup::{ClusterLookup, PlanningError};
use super::object_pair::{ObjectPair, OverwriteDecision};
use super::options::PlannerOptions;
use super::warnings::creation_warning;
use super::{skip, storage, time_range};
use crate::decoding::metadata::{HelmRelease, UnfinishedWrite};
use crate::decoding::stored::StoredObject;
use crate::kinds::identity::{ObjectIdentity, ObjectKind};
use crate::kinds::origin::is_finished;
use crate::kinds::references::references;
use crate::kinds::table::{KindRule, VOLUME_SNAPSHOT};
use crate::manifest::clean::{bound_volume_name, has_operation};
use crate::undelete::catalog::{ObjectCatalog, ObjectId};
use crate::undelete::cluster_state::{ClusterState, LiveObject};
use crate::undelete::comparison::describe_if_recreated;
use crate::undelete::outcome::{
    UndeleteOutcome, UndeleteSkipReason, UndeleteWarning, UndeleteWarnings, WriteBlocker,
};
use crate::undelete::replacement::{ServedObject, ensure_no_claims_deleted};
use crate::undelete::versions;
use crate::undelete::write::{PlannedOwner, PlannedWrite, RolloutRevision, WriteAction};

/// The planner's decision for one object.
pub(super) enum ObjectDecision {
    Write(Box<PlannedWrite>),
    /// The object is not written, so its outcome is already known.
    NoWrite(UndeleteOutcome),
    /// The user excluded the object, but it is missing from the cluster and another object needs
    /// it.
    ExcludedAndMissing,
}

impl ObjectDecision {
    const KEEP_EXISTING: Self = Self::NoWrite(UndeleteOutcome::Existing);

    pub(super) fn is_skipped(&self) -> bool {
        matches!(
            self,
            Self::NoWrite(UndeleteOutcome::Skipped(_)) | Self::ExcludedAndMissing
        )
    }

    fn skip(reason: UndeleteSkipReason) -> Self {
        Self::NoWrite(UndeleteOutcome::Skipped(reason))
    }

    fn fail(blocker: WriteBlocker) -> Self {
        Self::NoWrite(UndeleteOutcome::Failed(blocker))
    }
}

/// One attempt to plan one object. The attempt is discarded if the cluster must be queried first.
pub(super) struct ObjectPlanner<'a> {
    catalog: &'a ObjectCatalog,
    lookup: ClusterLookup<'a>,
    options: PlannerOptions,
    id: ObjectId,
    /// The object's identity, as shown to the user.
    pub(super) identity: ObjectIdentity,
    /// Warnings collected so far. They are only used if a decision is reached.
    pub(super) warnings: UndeleteWarnings,
    /// The object, namespace or CRD whose in-progress deletion blocks the restore, if any.
    pub(super) terminating: Option<ObjectId>,
}

impl<'a> ObjectPlanner<'a> {
    pub(super) fn new(
        catalog: &'a ObjectCatalog,
        cluster: &'a mut ClusterState,
        options: PlannerOptions,
        id: ObjectId,
    ) -> Result<Self, PlanningError> {
        let mut lookup = ClusterLookup { catalog, cluster };
        let identity = lookup.identity(id)?;
        Ok(Self {
            catalog,
            lookup,
            options,
            id,
            identity,
            warnings: UndeleteWarnings::default(),
            terminating: None,
        })
    }

    /// Decides what to do with the object. `is_needed` is whether a planned write depends on it.
    pub(super) fn decide(
        &mut self,
        is_needed: bool,
        releases: &mut ReleaseTracker,
    ) -> Result<ObjectDecision, PlanningError> {
        let id = self.id;
        if self.should_compare_node()
            && let Some(live) = self.lookup.live_metadata(id)?
        {
            return self.decide_existing(&live, releases);
        }
        if let Some(reason) =
            skip::unconditional_reason(self.catalog, id, &self.identity, self.options.now)?
        {
            return Ok(ObjectDecision::skip(reason));
        }
        if self.catalog[id].is_excluded() {
            // The user may lack permission to read an excluded object, so query it only when
            // necessary.
            if is_needed && self.lookup.live_metadata(id)?.is_none() {
                return Ok(ObjectDecision::ExcludedAndMissing);
            }
            return Ok(ObjectDecision::skip(UndeleteSkipReason::Excluded));
        }
        let is_required = is_needed && skip::is_essential(&self.catalog[id]);
        if !is_required && skip::was_being_deleted(self.catalog, id) {
            match self.lookup.live_metadata(id)? {
                // An earlier run chose to restore the object even though the snapshot shows it
                // being deleted, so finish that restore.
                Some(live) if live.unfinished.is_some() => {}
                Some(live) if !live.is_terminating => return Ok(ObjectDecision::KEEP_EXISTING),
                _ => return Ok(ObjectDecision::skip(UndeleteSkipReason::Terminating)),
            }
        }
        // Objects in a terminating namespace are about to be deleted too.
        for terminating in self.catalog.namespace_and_crd(id).chain([id]) {
            if let Some(blocker) = self.lookup.termination_blocker(terminating)? {
                self.terminating = Some(terminating);
                return Ok(ObjectDecision::fail(blocker));
            }
        }
        if let Some(decision) = self.decide_helm_record(releases)? {
            return Ok(decision);
        }

        let live = self.lookup.live_metadata(id)?;
        let is_new_default_account = self.is_new_default_service_account()?;
        if let Some(live) = live.as_ref().filter(|live| live.is_being_created()) {
            // The snapshot has the same unfinished object. Only an earlier state can finish it, and
            // needs the marker to do so.
            let stored = &self.catalog[id];
            if stored.is_unfinished && stored.uid == live.uid {
                return Ok(ObjectDecision::KEEP_EXISTING);
            }
            return self.plan_write(WriteAction::FinishCreating);
        }
        if is_new_default_account {
            return self.plan_write(WriteAction::CreateOrReplace);
        }
        match live {
            Some(live) if live.unfinished == Some(UnfinishedWrite::Replacing) => {
                self.plan_write(WriteAction::FinishReplacing)
            }
            Some(live) => self.decide_existing(&live, releases),
            None => {
                if let Some(reason) = skip::expected_deletion_reason(&mut self.lookup, id)? {
                    return Ok(ObjectDecision::skip(reason));
                }
                self.warn_if_release_is_uninstalled(releases)?;
                self.plan_write(WriteAction::Create)
            }
        }
    }

    /// Returns a decision if the object is a record of a release that Helm has changed since the
    /// snapshot.
    fn decide_helm_record(
        &mut self,
        releases: &mut ReleaseTracker,
    ) -> Result<Option<ObjectDecision>, PlanningError> {
        let Some(record) = self.catalog[self.id].helm_record() else {
            return Ok(None);
        };
        let release = record.release;
        let state = releases.state(&mut self.lookup, self.id, release)?;
        let live = self.lookup.live_metadata(self.id)?;
        let namespace = self.identity.namespace.as_deref().unwrap_or_default();
        match state {
            ReleaseState::Unchanged => return Ok(None),
            ReleaseState::Uninstalled { revision } => {
                let command = rollback_command(namespace, release, revision);
                self.warnings.add(UndeleteWarning::Uninstalled, command);
            }
            ReleaseState::Unknown => {
                if live.is_none() {
                    self.warnings.add(
                        UndeleteWarning::UnknownRelease,
                        format!("{namespace}/{release}"),
                    );
                }
                return Ok(None);
            }
            ReleaseState::Replaced => self.warnings.add(
                UndeleteWarning::ReplacedRelease,
                format!("{namespace}/{release}"),
            ),
            // An upgrade needs no warning if the record still exists and the user is not trying to
            // overwrite it.
            ReleaseState::Changed => {
                let uid = &self.catalog[self.id].uid;
                let is_same = live.as_ref().is_some_and(|live| live.uid == *uid);
                if !is_same || self.can_overwrite() {
                    self.warnings.add(
                        UndeleteWarning::NewerRelease,
                        format!("{namespace}/{release}"),
                    );
                }
            }
        }
        Ok(match live {
            None => Some(ObjectDecision::skip(UndeleteSkipReason::NewerRelease)),
            // An earlier run left this Helm record unfinished. Continue planning it, so that its
            // unfinished marker is removed.
            Some(live) if live.unfinished.is_some() => None,
            Some(_) => Some(ObjectDecision::KEEP_EXISTING),
        })
    }

    /// Warns if the object's Helm release was uninstalled. This is checked per object, because an
    /// object may be restored without any release record.
    fn warn_if_release_is_uninstalled(
        &mut self,
        releases: &mut ReleaseTracker,
    ) -> Result<(), PlanningError> {
        let Some(HelmRelease {
            name,
            namespace: Some(namespace),
        }) = &self.catalog[self.id].release
        else {
            return Ok(());
        };
        if let Some(record) = self.catalog.latest_release_record(namespace, name)
            && let ReleaseState::Uninstalled { revision } =
                releases.state(&mut self.lookup, record, name)?
        {
            self.warnings.add(
                UndeleteWarning::Uninstalled,
                rollback_command(namespace, name, revision),
            );
        }
        Ok(())
    }

    /// Returns whether the object is the default service account of a namespace being restored.
    /// Kubernetes creates that account as soon as the namespace exists.
    fn is_new_default_service_account(&mut self) -> Result<bool, PlanningError> {
        let Some(namespace) = self.catalog.parent_namespace(self.id) else {
            return Ok(false);
        };
        if self.catalog.default_account(namespace) != Some(self.id) {
            return Ok(false);
        }
        let live = self.lookup.live_metadata(namespace)?;
        Ok(live.is_none_or(|namespace| namespace.is_being_created()))
    }

    /// Returns whether a controller keeps the object in sync with its owner.
    fn is_controlled(&self) -> bool {
        self.identity.kind.has_rule(KindRule::Transient) && !self.catalog[self.id].owners.is_empty()
    }

    /// Returns whether `--overwrite` is set and applies to this object.
    fn can_overwrite(&self) -> bool {
        // Skip controlled objects, because their controller would immediately undo the change.
        self.options.overwrite
            && self.catalog.requested.contains(&self.id)
            && !self.is_controlled()
            && time_range::can_replace(self.catalog, self.id)
    }

    /// Returns whether the user asked to overwrite this Node, in which case any differences must be
    /// reported.
    fn should_compare_node(&self) -> bool {
        self.identity.kind.built_in_name() == "Node"
            && self.catalog.is_requested_by_name_or_kind(self.id)
            && !self.catalog[self.id].is_excluded()
            && self.can_overwrite()
    }

    /// Decides what to do with an existing object that has no unfinished marker. It is kept unless
    /// `--overwrite` replaces it, but the user is warned if it was recreated with different
    /// contents.
    fn decide_existing(
        &mut self,
        live: &LiveObject,
        releases: &mut ReleaseTracker,
    ) -> Result<ObjectDecision, PlanningError> {
        let object = &self.catalog[self.id];
        let can_overwrite = self.can_overwrite();
        // Do not check an object that its controller recreated. It can differ from its snapshot
        // version only if its owner differs too.
        let may_be_recreated = live.uid != object.uid && !self.is_controlled() && !object.is_copy;
        if !can_overwrite && !may_be_recreated {
            return Ok(ObjectDecision::KEEP_EXISTING);
        }
        let stored = match self.catalog.read(self.id)? {
            Ok(stored) => stored.object,
            Err(reason) if can_overwrite => {
                return Ok(ObjectDecision::fail(WriteBlocker::Unreadable(reason)));
            }
            Err(_) => return Ok(ObjectDecision::KEEP_EXISTING),
        };
        let live = self.lookup.live_contents(self.id)?;
        let kind = &self.identity.kind;
        let served = match self.lookup.address(self.id)? {
            Some(address) => address.collection.resource.kind,
            None => kind.clone(),
        };

        let pair = ObjectPair {
            id: self.id,
            stored: ServedObject::new(kind, &served, stored),
            live: ServedObject::new(&served, &served, live),
            served,
        };
        if can_overwrite && let Some(decision) = self.decide_overwrite(&pair, releases)? {
            return Ok(decision);
        }
        let (stored, live) = (&pair.stored.full, &pair.live.full);
        let Some(name) = describe_if_recreated(&self.identity, &pair.served, stored, live) else {
            return Ok(ObjectDecision::KEEP_EXISTING);
        };
        self.warnings.add(UndeleteWarning::Recreated, name);
        if self.catalog.requested.contains(&self.id) {
            self.warnings.recreated.insert(self.identity.clone());
        }
        if can_overwrite
            && object.is_resource("persistentvolumeclaims")
            && let Some(old_volume) = bound_volume_name(stored)
            && bound_volume_name(live) != Some(old_volume)
        {
            return Ok(ObjectDecision::fail(WriteBlocker::VolumeMismatch(
                old_volume.to_owned(),
            )));
        }
        Ok(ObjectDecision::KEEP_EXISTING)
    }

    /// Decides whether to overwrite the object. Returns `None` if it stays unchanged with no
    /// special outcome.
    fn decide_overwrite(
        &mut self,
        pair: &ObjectPair,
        releases: &mut ReleaseTracker,
    ) -> Result<Option<ObjectDecision>, PlanningError> {
        if self.options.is_fresh_snapshot && !pair.is_recreated() {
            return Ok(None);
        }
        if self.identity.kind.has_rule(KindRule::NeverReplaced) {
            return Ok(pair
                .non_replaceable_blocker(&mut self.lookup)?
                .map(ObjectDecision::fail));
        }
        let (overwrite_decision, unreverted) = pair.decide(&mut self.lookup)?;
        if !unreverted.is_empty() && self.catalog[self.id].helm_record().is_none() {
            let fields = printable::list(&unreverted);
            self.warnings.add(
                UndeleteWarning::UnrevertedFields,
                format!("{} ({fields})", self.identity),
            );
        }
        if let OverwriteDecision::NoWrite(UndeleteOutcome::Existing) = overwrite_decision {
            return Ok(None);
        }
        // Restoring the old record would leave two revisions marked as deployed.
        if let Some(record) = self.catalog[self.id].helm_record() {
            let namespace = self.identity.namespace.as_deref().unwrap_or_default();
            self.warnings.add(
                UndeleteWarning::NewerRelease,
                format!("{namespace}/{}", record.release),
            );
            return Ok(Some(ObjectDecision::KEEP_EXISTING));
        }
        let overwrite = match overwrite_decision {
            OverwriteDecision::Write(overwrite) => overwrite,
            OverwriteDecision::NoWrite(outcome) => {
                return Ok(Some(ObjectDecision::NoWrite(outcome)));
            }
        };
        if let Err(blocker) =
            ensure_no_claims_deleted(&self.identity, &overwrite.current, &overwrite.desired)
        {
            return Ok(Some(ObjectDecision::fail(blocker)));
        }
        if overwrite.has_unrecorded_changes {
            self.warnings
                .add(UndeleteWarning::UnrecordedChanges, &self.identity);
        }
        releases.record_upgrade(&mut self.lookup, self.id, overwrite.has_unrecorded_changes)?;
        if self.catalog[self.id].release.is_some() && pair.restores_manual_value(&overwrite) {
            releases.record_manual_value(self.catalog, self.id);
        }
        let mut decision = self.plan_write(WriteAction::Replace)?;
        if let ObjectDecision::Write(write) = &mut decision {
            pair.attach_overwrite(write, overwrite, self.catalog);
            if self.catalog.is_requested_by_name(self.id) {
                write.manager_timestamp = Some(self.options.now);
            }
        }
        Ok(Some(decision))
    }

    /// Plans the write, or returns the reason that it is not possible.
    fn plan_write(&mut self, action: WriteAction) -> Result<ObjectDecision, PlanningError> {
        let id = self.id;
        let StoredObject { object, unknown } = match self.catalog.read(id)? {
            Ok(stored) => stored,
            Err(reason) => return Ok(ObjectDecision::fail(WriteBlocker::Unreadable(reason))),
        };
        let address = match self.lookup.address(id)? {
            Some(address) if self.is_compatible_with(&address.collection.resource.kind)? => address,
            _ => {
                return Ok(ObjectDecision::fail(WriteBlocker::KindNotServed(
                    self.identity.kind.to_string(),
                )));
            }
        };
        let uid = self.lookup.live_metadata(id)?.map(|live| live.uid);
        let mut write = PlannedWrite::new(self.identity.clone(), address, action, uid);
        if self.catalog[id].is_resource("persistentvolumeclaims")
            && let Some(volume) = bound_volume_name(&object)
            && let Some(blocker) =
                storage::plan_volume(&mut self.lookup, &mut write, volume, &mut self.warnings)?
        {
            return Ok(ObjectDecision::fail(blocker));
        }
        if self.identity.kind.known_name() == VOLUME_SNAPSHOT && action.is_create() {
            write.volume = storage::find_snapshot_content(
                &mut self.lookup,
                &write,
                &object,
                &mut self.warnings,
            )?;
            if write.volume.is_none() && action == WriteAction::Create {
                return Ok(ObjectDecision::skip(
                    UndeleteSkipReason::SnapshotDataMissing,
                ));
            }
        }
        write.point_in_time = self.catalog.source_moment(id);
        write.owners = self.owners()?;
        write.revision = self.rollout_revision(&object)?;
        // Rollout revisions and finished workloads do not need the objects that they reference.
        if write.revision.is_none() && !is_finished(&self.identity.kind, &object) {
            for reference in references(&self.identity.kind, &object) {
                write
                    .references
                    .extend(self.catalog.resolve_reference(id, &reference));
            }
        }

        for field in unknown {
            self.warnings
                .add(UndeleteWarning::UnknownField(field), &self.identity);
        }
        if has_operation(&self.identity.kind, &object) {
            self.warnings
                .add(UndeleteWarning::OperationDropped, &self.identity);
        }
        if time_range::loses_change_before_deletion(self.catalog, id) {
            self.warnings
                .add(UndeleteWarning::ChangedAndDeleted, &self.identity);
        }
        if action.is_create() {
            if self.catalog[id].is_terminating() {
                self.warnings
                    .add(UndeleteWarning::Terminating, &self.identity);
            }
            if let Some(warning) = creation_warning(&self.identity, object) {
                self.warnings.add(warning, &self.identity);
            }
        }
        Ok(ObjectDecision::Write(Box::new(write)))
    }

    /// Returns the object's owners that are in the snapshot and whose kinds the cluster serves.
    fn owners(&mut self) -> Result<Vec<PlannedOwner>, PlanningError> {
        let mut owners = Vec::new();
        for reference in &self.catalog[self.id].owners {
            let Some(id) = self.catalog.owner(reference) else {
                continue;
            };
            let live_uid = match self.lookup.live_metadata(id)? {
                Some(live) if !live.is_terminating => Some(live.uid),
                _ => None,
            };
            if let Some(address) = self.lookup.address(id)? {
                let api_version = address.collection.resource.kind.api_version;
                owners.push(PlannedOwner {
                    id,
                    api_version,
                    live_uid,
                });
            }
        }
        Ok(owners)
    }

    /// Returns the rollout revision that this object represents, if it is a revision of a workload.
    fn rollout_revision(&self, object: &Value) -> Result<Option<RolloutRevision>, PlanningError> {
        if !self.identity.kind.has_rule(KindRule::RolloutRevision) {
            return Ok(None);
        }
        let Some(owner) = self.catalog.controller(self.id) else {
            return Ok(None);
        };
        if self.identity.kind.built_in_name() == "ReplicaSet" {
            let number = &object["metadata"]["annotations"]["deployment.kubernetes.io/revision"];
            let number = number.as_str().and_then(|text| text.parse().ok());
            return Ok(Some(RolloutRevision {
                owner,
                number: number.unwrap_or_default(),
                has_pods: object["spec"]["replicas"].as_i64().unwrap_or_default() > 0,
            }));
        }
        let workload = self.catalog.read_or_null(owner)?;
        Ok(Some(RolloutRevision {
            owner,
            number: object["revision"].as_i64().unwrap_or_default(),
            has_pods: workload["status"]["currentRevision"] == *self.identity.name,
        }))
    }

    /// Returns whether the object can be written as the `served` version without changing its
    /// meaning. A custom resource can, unless its CRD uses a conversion webhook.
    fn is_compatible_with(&mut self, served: &ObjectKind) -> Result<bool, PlanningError> {
        let stored = &self.catalog[self.id].identity.kind;
        if stored == served || versions::can_convert(stored) {
            return Ok(true);
        }
        let Some(id) = self.catalog.find_crd(self.id) else {
            return Ok(false);
        };
        let mut definition = self.lookup.live_contents(id)?;
        if definition.is_null() {
            definition = self.catalog.read_or_null(id)?;
        }
        Ok(definition["spec"]["conversion"]["strategy"] != "Webhook")
    }
}
