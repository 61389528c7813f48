//! Per-object outcomes, with the messages for skip reasons, failures and warnings.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use etcd_backup_contract::objects::Moment;

use crate::decoding::stored::ObjectDecodeError;
use crate::kinds::identity::ObjectIdentity;

/// The planned or actual result of undeleting an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum UndeleteOutcome {
    Created,
    Replaced,
    /// The object already exists and is left unchanged.
    Existing,
    Skipped(UndeleteSkipReason),
    Failed(WriteBlocker),
}

/// An object's identity and outcome.
#[derive(Debug, Clone)]
pub(crate) struct ObjectOutcome {
    pub(crate) identity: ObjectIdentity,
    pub(crate) outcome: UndeleteOutcome,
}

impl UndeleteOutcome {
    /// Returns the cause of the failure, if the object failed.
    pub(crate) fn blocker(&self) -> Option<&WriteBlocker> {
        match self {
            Self::Failed(blocker) => Some(blocker),
            _ => None,
        }
    }
}

/// The reason that an object is not restored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum UndeleteSkipReason {
    #[error("the cluster creates it automatically")]
    AutoCreated,
    #[error("its owner recreates it if needed")]
    Owned,
    #[error("it had finished and would run again")]
    Finished,
    #[error("it had finished, and its ttlSecondsAfterFinished has expired")]
    Expired,
    #[error(
        "its reclaim policy was to delete its disk with its claim. If the disk still exists, \
         select the volume with --name"
    )]
    DiskDeleted,
    #[error("you excluded it")]
    Excluded,
    #[error("you excluded its owner")]
    OwnerExcluded,
    #[error("it or its owner was already being deleted. To restore it, select it with --name")]
    Terminating,
    #[error(
        "Helm has since changed the release, and this record would corrupt the release history"
    )]
    NewerRelease,
    #[error("its data was not retained, or now belongs to another VolumeSnapshot")]
    SnapshotDataMissing,
    #[error("it was deleted after the time range being reverted")]
    DeletedLater,
    #[error("an earlier run began to revert another deletion of it, and did not finish")]
    Unfinished,
    #[error(
        "its deletion was expected churn, or started before the time range. To restore it, select \
         it with --name"
    )]
    OutsideRange,
    #[error(
        "reverting a time range skips this kind of change. To revert it, select the object with \
         --name"
    )]
    ExemptChange,
    #[error("it was both created and deleted in the time range, so it stays deleted")]
    CreatedInRange(Option<Moment>),
}

impl UndeleteSkipReason {
    /// Returns the warning for this reason, if the user would otherwise expect the object to be
    /// restored.
    pub(crate) fn warning(self) -> Option<UndeleteWarning> {
        match self {
            Self::Terminating => Some(UndeleteWarning::SkippedTerminating),
            Self::ExemptChange => Some(UndeleteWarning::ExemptChange),
            Self::CreatedInRange(Some(_)) => Some(UndeleteWarning::CreatedInRange),
            Self::DeletedLater => Some(UndeleteWarning::DeletedLater),
            Self::Unfinished => Some(UndeleteWarning::LeftByEarlierRun),
            Self::SnapshotDataMissing => Some(UndeleteWarning::SnapshotDataMissing),
            _ => None,
        }
    }
}

/// The reason that an object could not be restored. External text in the message is sanitized when
/// the report is built.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum WriteBlocker {
    #[error("{}", .0.message().as_str())]
    Unreadable(ObjectDecodeError),
    #[error(
        "{object} is still being deleted. Wait until it is gone, or remove what blocks it: \
         {blocked_by}"
    )]
    Terminating {
        object: ObjectIdentity,
        blocked_by: String,
    },
    #[error(
        "{object} is still being deleted, and volumes are at risk. First set their reclaim policy \
         to Retain. Only then wait until it is gone, or remove what blocks it: {blocked_by}"
    )]
    TerminatingWithVolumes {
        object: ObjectIdentity,
        blocked_by: String,
    },
    #[error("it was changed again, and reverting it would lose the new value of {fields}")]
    ChangedAgain {
        fields: String,
        point_in_time: Option<Moment>,
    },
    #[error("{0} changed after the plan was created, so the object was not written")]
    ChangedSincePlan(String),
    #[error(
        "it would scale down and delete claims, because its whenScaled policy is Delete. If you \
         want that, first scale it down with kubectl"
    )]
    DeletesClaims { kubectl: Vec<String> },
    #[error(
        "the API server cannot change it in place: {message}. Delete it with `kubectl delete \
         --cascade=orphan`, then run the exact command shown for its old version. A command \
         without a time or revision would restore what you just deleted"
    )]
    Immutable {
        message: String,
        point_in_time: Option<Moment>,
    },
    #[error(
        "undelete does not overwrite Nodes, claims or volumes, because the cluster keeps its state \
         in their fields. `objects diff --verbose` shows the old values. Set them with `kubectl \
         label`, `annotate`, `taint` or `patch`: {0}"
    )]
    NotReplaceable(String),
    #[error(
        "the cluster does not serve {0}. Write the object to a file with `objects get`, and \
         convert it"
    )]
    KindNotServed(String),
    #[error("it needs {0}, which was not restored")]
    MissingDependency(ObjectIdentity),
    #[error("it is held back until {0} exists, because it might otherwise recreate that object")]
    HeldBack(ObjectIdentity),
    #[error(
        "a claim cannot be bound to another volume, and undelete never deletes a claim. The \
         claim's volume was {0}"
    )]
    VolumeMismatch(String),
    #[error(
        "its volume {0} still exists, but has the Delete policy. Set that to Retain, and run the \
         command again. For an empty disk instead, create the claim yourself"
    )]
    VolumeNotRetained(String),
    #[error("the API server rejected it: {0}")]
    Rejected(String),
    #[error("no controller has picked it up. Check that kube-controller-manager is running")]
    NoController,
    #[error("the API server does not serve this CRD: {0}")]
    NotEstablished(String),
    #[error("it was deleted again")]
    DeletedAgain,
    #[error("the run stopped: {0}")]
    Stopped(String),
}

impl WriteBlocker {
    /// Returns the old version's point in time, if restoring it requires a separate command for
    /// this object.
    pub(crate) fn old_version_time(&self) -> Option<Moment> {
        match self {
            Self::ChangedAgain { point_in_time, .. } | Self::Immutable { point_in_time, .. } => {
                *point_in_time
            }
            _ => None,
        }
    }

    /// Returns whether the object exists in the cluster and only its contents could not be
    /// restored.
    pub(crate) fn is_content_conflict(&self) -> bool {
        matches!(
            self,
            Self::ChangedAgain { .. }
                | Self::ChangedSincePlan(_)
                | Self::DeletesClaims { .. }
                | Self::NotReplaceable(_)
        )
    }

    /// Returns whether a retry may succeed once other objects are restored.
    pub(crate) fn is_retryable(&self) -> bool {
        matches!(
            self,
            Self::Rejected(_) | Self::MissingDependency(_) | Self::HeldBack(_)
        )
    }
}

/// A warning that the result differs from the original state. Variants are ordered from most to
/// least severe.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(crate) enum UndeleteWarning {
    #[error(
        "these objects were already being deleted, so their contents may be missing from the \
         snapshot. Undelete from an earlier snapshot too"
    )]
    Terminating,
    #[error(
        "these objects were already being deleted in the snapshot, so they are skipped. To \
         restore one, select it with --name"
    )]
    SkippedTerminating,
    #[error(
        "these objects were changed, and then deleted. With --overwrite, they are restored to \
         their state before the change; without it, to their state before the deletion"
    )]
    ChangedAndDeleted,
    #[error(
        "the latest changes to these objects are not in the history. They are reverted too, even \
         if they were fixes"
    )]
    UnrecordedChanges,
    #[error(
        "Helm keeps the values of the reverted upgrade, so `helm upgrade --reuse-values` would \
         repeat it. To roll back the whole release, including any later upgrades, run"
    )]
    HelmUpgradeKept,
    #[error(
        "Helm keeps the values of the reverted upgrade, but some restored values were set outside \
         Helm. Put them into the chart's values, because Helm's next upgrade or rollback can \
         overwrite them. Affected releases"
    )]
    ValuesSetOutsideHelm,
    #[error(
        "these fields still differ from the start of the time range, because they are pauses or \
         look automated. If --name does not revert one of them, set it with kubectl"
    )]
    UnrevertedFields,
    #[error("these objects were both created and deleted in the time range, so they stay deleted")]
    CreatedInRange,
    #[error(
        "reverting a time range skips new objects, CRDs, pauses and changes that may be \
         automated. These objects keep their changes unless you select them with --name"
    )]
    ExemptChange,
    #[error("these objects were deleted after the time range, so they stay deleted")]
    DeletedLater,
    #[error(
        "an earlier run for another deletion left these objects unfinished. To finish them, revert \
         that deletion with the command that `objects log` shows"
    )]
    LeftByEarlierRun,
    #[error("these claims get new, empty volumes, because their old ones had the Delete policy")]
    NewVolume,
    #[error("these claims stay Pending, because other claims have taken their volumes")]
    VolumeTaken,
    #[error(
        "these VolumeSnapshots are skipped, because no retained VolumeSnapshotContent still has \
         their data"
    )]
    SnapshotDataMissing,
    #[error("these objects will not work, because they need an object that you excluded")]
    NeedsExcluded,
    #[error("the API server warns: {0}. Affected objects")]
    FromServer(String),
    #[error(
        "these objects have since been recreated with different contents. Only --overwrite \
         replaces them, and it never replaces a claim or volume"
    )]
    Recreated,
    #[error(
        "Helm considers these releases uninstalled, so `helm upgrade` fails even with their \
         objects restored. To fix that, run"
    )]
    Uninstalled,
    #[error(
        "Helm has changed these releases since the snapshot, so their records are left unchanged. \
         Use `helm rollback` to revert a release"
    )]
    NewerRelease,
    #[error(
        "Helm has replaced the records of these releases since the snapshot, so they are left \
         unchanged. Put any restored values into the chart's values, because Helm's next upgrade \
         can overwrite them"
    )]
    ReplacedRelease,
    #[error(
        "you lack permission to list the records of these releases, so their old records are \
         restored even if Helm has since changed the releases. Check `helm history` afterwards"
    )]
    UnknownRelease,
    #[error(
        "these Jobs and Pods had not finished in the snapshot, so they run again, even if they \
         have since finished"
    )]
    RunsAgain,
    #[error(
        "these Argo CD Applications had an unfinished operation. It is dropped, because it could \
         prune newer objects. To rerun it, sync the Applications again"
    )]
    OperationDropped,
    #[error(
        "the snapshot controller would not rebind the old VolumeSnapshotContent of these \
         VolumeSnapshots, so each gets a second VolumeSnapshotContent for the same data. Keep the \
         Retain policy on both"
    )]
    DuplicateSnapshotContent,
    #[error("these objects have no owner now, because their owner is not being restored")]
    OwnerMissing,
    #[error(
        "these Secrets get new tokens, which you must pass on to their users outside the cluster"
    )]
    NewToken,
    #[error("these Services may get new load balancers with different addresses")]
    LoadBalancer,
    #[error("these Services have a different address or node port, because the old one was taken")]
    AddressChanged,
    #[error("these Services have different node ports from their old versions")]
    NodePortChanged,
    #[error("the tokens that were issued for these ServiceAccounts no longer work")]
    TokensInvalidated,
    #[error(
        "these CRDs preserved unknown fields in a way that v1 forbids, so their schemas now set \
         x-kubernetes-preserve-unknown-fields"
    )]
    SchemaChanged,
    #[error("this version of etcd-backup does not know {0}, so it is missing from these objects")]
    UnknownField(String),
    #[error("the snapshot has no matching object of these kinds")]
    NoSuchKind,
    #[error("no object matches these values of --exclude, so check their spelling")]
    UnmatchedExclusion,
    #[error(
        "these objects exist, but are waiting for an object that failed. The next run finishes \
         them"
    )]
    Unfinished,
}

/// Warnings, each with the objects that it affects.
#[derive(Debug, Clone, Default)]
pub(crate) struct UndeleteWarnings {
    by_warning: BTreeMap<UndeleteWarning, BTreeSet<String>>,
    /// The objects of [`UndeleteWarning::Recreated`].
    pub(crate) recreated: BTreeSet<ObjectIdentity>,
}

impl UndeleteWarnings {
    pub(crate) fn add(&mut self, warning: UndeleteWarning, object: impl fmt::Display) {
        self.by_warning
            .entry(warning)
            .or_default()
            .insert(object.to_string());
    }

    pub(crate) fn remove(&mut self, warning: &UndeleteWarning, object: &str) {
        if let Some(objects) = self.by_warning.get_mut(warning) {
            objects.remove(object);
        }
        self.by_warning.retain(|_, objects| !objects.is_empty());
    }

    /// Iterates over the warnings and their objects, most severe first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&UndeleteWarning, &BTreeSet<String>)> {
        self.by_warning.iter()
    }

    pub(crate) fn extend(&mut self, other: Self) {
        self.recreated.extend(other.recreated);
        for (warning, objects) in other.by_warning {
            self.by_warning.entry(warning).or_default().extend(objects);
        }
    }
}
