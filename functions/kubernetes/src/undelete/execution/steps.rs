//! The API call for each step that restores an object.

use serde_json::{Value, json};

use super::reconciler::Reconciler;
use super::write_step::WriteStep;
use super::{body, managers, status};
use crate::decoding::metadata::{
    CREATE_MANAGER, OVERWRITE_MANAGER, ObjectMetadata, UnfinishedWrite,
};
use crate::json::set;
use crate::kinds::origin::{has_condition, is_finished};
use crate::kinds::table::VOLUME_SNAPSHOT;
use crate::manifest::clean::is_retained;
use crate::undelete::api::{MergePatch, ObjectRequest};
use crate::undelete::comparison::{bound_claim, normalize};
use crate::undelete::replacement::RevertScope;
use crate::undelete::volume_snapshots;

/// The field manager used to patch a volume's `claimRef`. Using our own manager would mark a volume
/// that we did not create as unfinished.
const VOLUME_BINDING_MANAGER: &str = "kube-controller-manager";
/// The field manager used to patch the `volumeSnapshotRef` of a `VolumeSnapshotContent`.
const SNAPSHOT_BINDING_MANAGER: &str = "snapshot-controller";

impl Reconciler {
    /// Returns the API call for `step`, or `None` if the step is not needed in this pass.
    pub(super) fn call_for_step(&self, step: WriteStep) -> Option<ObjectRequest> {
        match step {
            WriteStep::Create => Some(self.create()),
            WriteStep::Read => self.read(),
            WriteStep::SetOwners => self.set_owners(),
            WriteStep::RestoreManagers => self.restore_managers(),
            WriteStep::RemoveMarker => self.remove_marker(),
            // The remaining steps only run in the first pass.
            _ if !self.pass.is_first => None,
            WriteStep::Replace => self.replace(),
            WriteStep::Wait => self.wait(),
            WriteStep::SetStatus => self.set_status(),
            WriteStep::Resume => self.resume(),
            WriteStep::ReadVolume => self.read_volume(),
            WriteStep::BindVolume => self.bind_volume(),
        }
    }

    fn create(&self) -> ObjectRequest {
        ObjectRequest::Create {
            collection: self.write.address.collection.clone(),
            manager: CREATE_MANAGER,
            body: body::encode(&self.write.identity.kind, &self.body),
        }
    }

    fn read(&self) -> Option<ObjectRequest> {
        if !self.live.is_null() {
            return None;
        }
        Some(ObjectRequest::Read(self.write.address.clone()))
    }

    fn replace(&self) -> Option<ObjectRequest> {
        Some(ObjectRequest::Replace {
            address: self.write.address.clone(),
            manager: OVERWRITE_MANAGER,
            body: body::encode(&self.write.identity.kind, self.replacement.as_ref()?),
        })
    }

    fn wait(&self) -> Option<ObjectRequest> {
        let live = &self.live;
        let must_wait = match self.write.identity.kind.built_in_name() {
            "CustomResourceDefinition" => !has_condition(live, "Established"),
            "StatefulSet" => {
                let is_observed =
                    live["status"]["observedGeneration"] == live["metadata"]["generation"];
                self.active_pause().is_some() && !is_observed
            }
            _ => false,
        };
        if !must_wait {
            return None;
        }
        Some(ObjectRequest::Poll(self.write.address.clone()))
    }

    fn set_status(&self) -> Option<ObjectRequest> {
        let status = if self.active_pause().is_some() {
            self.paused_status_patch()?
        } else {
            self.custom_status_patch()?
        };
        Some(ObjectRequest::PatchStatus(
            self.patch(json!({"metadata": {}, "status": status})),
        ))
    }

    fn paused_status_patch(&self) -> Option<Value> {
        let kind = &self.write.identity.kind;
        // An earlier run already restored this Job's status.
        if is_finished(kind, &self.live) {
            return None;
        }
        Some(status::for_paused_object(
            kind,
            &self.stored,
            self.minor_version,
        ))
    }

    fn custom_status_patch(&self) -> Option<Value> {
        let needs_patch = self.write.action.is_create()
            && self.write.identity.kind.keeps_custom_status()
            && self.write.address.collection.resource.has_status
            && !self.stored["status"].is_null();
        if !needs_patch || managers::is_status_restored(&self.live) {
            return None;
        }
        let generation = self.live["metadata"]["generation"].as_i64();
        Some(status::for_custom_resource(
            &self.stored,
            generation.unwrap_or(status::FIRST_GENERATION),
        ))
    }

    fn resume(&self) -> Option<ObjectRequest> {
        let spec = status::resume_patch(&self.stored, self.active_pause()?);
        Some(ObjectRequest::Patch(
            self.patch(json!({"metadata": {}, "spec": spec})),
        ))
    }

    fn read_volume(&self) -> Option<ObjectRequest> {
        let volume = self.write.volume_to_bind()?;
        Some(ObjectRequest::Read(volume.address.clone()))
    }

    /// Binds a released volume to the new claim, if it is still reserved for the old claim of that
    /// name. Binds a `VolumeSnapshotContent` to a new `VolumeSnapshot` in the same way.
    fn bind_volume(&self) -> Option<ObjectRequest> {
        let address = &self.write.volume_to_bind()?.address;
        let volume = &self.live_volume;
        let identity = &self.write.identity;
        let (field, manager, is_reserved) = if identity.kind.known_name() == VOLUME_SNAPSHOT {
            let is_reserved = volume_snapshots::is_reserved_for(volume, identity)
                && volume_snapshots::is_retained(volume);
            ("volumeSnapshotRef", SNAPSHOT_BINDING_MANAGER, is_reserved)
        } else {
            let is_reserved = bound_claim(volume)? == *identity && is_retained(volume);
            ("claimRef", VOLUME_BINDING_MANAGER, is_reserved)
        };
        let new_uid = &self.live["metadata"]["uid"];
        let bound_uid = &volume["spec"][field]["uid"];
        let has_stale_uid = bound_uid.is_string() && bound_uid != new_uid;
        if !is_reserved || !has_stale_uid {
            return None;
        }
        // Including the `resourceVersion` makes the patch fail if the volume has changed since it
        // was read.
        let changes = json!({
            "metadata": {"resourceVersion": volume["metadata"]["resourceVersion"]},
            "spec": {field: {"uid": new_uid, "resourceVersion": null}},
        });
        Some(ObjectRequest::Patch(MergePatch {
            address: address.clone(),
            manager,
            changes,
        }))
    }

    fn set_owners(&self) -> Option<ObjectRequest> {
        let links = self.pass.owners.as_ref()?;
        let owners = managers::merge_owner_references(&self.stored, &self.live, links)?;
        Some(self.patch_metadata(json!({"ownerReferences": owners})))
    }

    fn restore_managers(&self) -> Option<ObjectRequest> {
        let links = self.pass.final_pass_owners()?;
        let mut metadata = if self.keeps_later_changes() {
            managers::restore_for_reverted_fields(&self.stored, &self.live, links)
        } else {
            managers::restore_all(&self.stored, &self.live, links)
        };
        if let Some(time) = self.write.manager_timestamp {
            managers::update_timestamp(&mut metadata, time);
        }
        Some(self.patch_metadata(metadata))
    }

    /// Returns whether the restored object keeps some changes that were made after the version
    /// being restored. The fields that those changes set must stay with their current field
    /// managers.
    fn keeps_later_changes(&self) -> bool {
        match &self.write.replacement {
            Some(replacement) => matches!(replacement.scope, RevertScope::Fields { .. }),
            None if self.write.action.is_create() => false,
            // An earlier run replaced the object, and that run's plan is gone. Compare the stored
            // and live contents to see whether it kept any changes.
            None => {
                let served = &self.write.address.collection.resource.kind;
                normalize(&self.write.identity.kind, served, self.stored.clone())
                    != normalize(served, served, self.live.clone())
            }
        }
    }

    fn remove_marker(&self) -> Option<ObjectRequest> {
        if self.pass.final_pass_owners().is_none() || self.unfinished_marker().is_none() {
            return None;
        }
        Some(self.patch_metadata(managers::remove_own_managers(&self.live)))
    }

    /// Returns the live object's unfinished marker, if it has one.
    pub(super) fn unfinished_marker(&self) -> Option<UnfinishedWrite> {
        ObjectMetadata::from_json(&self.live).unfinished_write()
    }

    /// Returns the spec overrides that pause the object, if the live object still has them.
    fn active_pause(&self) -> Option<&Value> {
        self.pause_spec
            .as_ref()
            .filter(|pause_spec| status::is_paused(&self.live, pause_spec))
    }

    fn patch_metadata(&self, metadata: Value) -> ObjectRequest {
        let changes = Value::from_iter([("metadata", metadata)]);
        ObjectRequest::Patch(self.patch(changes))
    }

    /// Builds a merge patch under our field manager. `changes` must contain `metadata`.
    fn patch(&self, mut changes: Value) -> MergePatch {
        // The UID prevents patching a different object with the same name.
        set(
            &mut changes["metadata"],
            "uid",
            self.live["metadata"]["uid"].clone(),
        );
        MergePatch {
            address: self.write.address.clone(),
            manager: if self.write.action.is_create() {
                CREATE_MANAGER
            } else {
                OVERWRITE_MANAGER
            },
            changes,
        }
    }
}
