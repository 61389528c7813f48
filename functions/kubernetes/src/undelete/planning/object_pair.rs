//! The input and result of an overwrite decision, shared by full replacements and field reverts.

use etcd_backup_contract::printable;
use serde_json::Value;

use crate::kinds::identity::ObjectKind;
use crate::undelete::catalog::{ObjectCatalog, ObjectId};
use crate::undelete::outcome::{UndeleteOutcome, WriteBlocker};
use crate::undelete::replacement::{RevertScope, ServedObject};

/// A snapshot object and the live object with the same name.
pub(super) struct ObjectPair {
    pub(super) id: ObjectId,
    pub(super) served: ObjectKind,
    pub(super) stored: ServedObject,
    pub(super) live: ServedObject,
}

/// A planned update to an existing object.
pub(super) struct PlannedOverwrite {
    /// The live object's fields.
    pub(super) current: Value,
    /// The object's fields after the write.
    pub(super) desired: Value,
    pub(super) scope: RevertScope,
    /// Whether this also reverts changes that are not recorded in the history.
    pub(super) has_unrecorded_changes: bool,
}

/// Either an overwrite to perform, or the outcome of an object that is not written.
pub(super) enum OverwriteDecision {
    Write(PlannedOverwrite),
    NoWrite(UndeleteOutcome),
}

/// The names of fields that changed in a time range but are not reverted.
pub(super) type UnrevertedFields = Vec<String>;

impl ObjectPair {
    pub(super) fn is_recreated(&self) -> bool {
        self.stored.full["metadata"]["uid"] != self.live.full["metadata"]["uid"]
    }

    pub(super) fn conflict_outcome(
        &self,
        catalog: &ObjectCatalog,
        fields: &[String],
    ) -> UndeleteOutcome {
        UndeleteOutcome::Failed(WriteBlocker::ChangedAgain {
            fields: printable::list(fields),
            point_in_time: catalog.source_moment(self.id),
        })
    }
}
