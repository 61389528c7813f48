//! The types of errors. Their names never change, because alarms and callers match them.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::advice::Text;

explained! {
    /// Why an invocation failed, except for refusals. If the name contains `Incomplete` or `Interrupted`, the message
    /// is one sentence, a newline, and the result as JSON.
    pub enum FailureKind {
        /// An environment variable of the function has a value that is not valid.
        InvalidConfiguration = "InvalidConfiguration" =>
            "Correct the variables that the message names",
        /// A member got no usable snapshot in this run, or a cluster that the event or `CLUSTERS`
        /// names has no etcd volumes.
        BackupIncomplete = "BackupIncomplete" =>
            "Follow the instructions in the message. Lambda retries a scheduled run \
             automatically, taking only the missing snapshots",
        /// The event with `migrate` did not migrate all recovery points of version 0.1. The
        /// message says why.
        MigrationIncomplete = "MigrationIncomplete" => "Send the same event again",
        /// A restore, or the undo of a restore, stopped before its end because a call to AWS
        /// failed.
        RestoreInterrupted = "RestoreInterrupted" =>
            "Follow the instructions in the message. In most cases, sending the same event again \
             resumes the work",
        /// `verify` could not fetch some snapshots, so it does not know whether they are sound.
        /// This does not mean that they are damaged.
        VerifyIncomplete = "VerifyIncomplete" =>
            "Nothing, unless the error recurs: the next hourly `verify` run retries. If the \
             recovery point is over seven days old, a snapshot that cannot be fetched causes only \
             a warning",
        /// An export failed after it had begun. The message says whether anything was written to
        /// the store. Or the hourly check could not read a store, or found that a store endangers
        /// etcd's data.
        ExportIncomplete = "ExportIncomplete" => "Follow the instructions in the message",
        /// `objects` could not fetch the snapshot from AWS.
        ObjectsNotRead = "ObjectsNotRead" =>
            "Try again, or fix the cause given in the message",
    }
}

explained! {
    /// Why a request was refused. A refusal changes nothing.
    pub enum RefusalKind {
        /// The event has an unknown field, or a value that is not accepted.
        InvalidRequest = "InvalidRequest" =>
            "Correct the event. The message names the field and the accepted values",
        /// The recovery point or snapshot that you named does not exist in this account and region,
        /// or you asked for `latest` and no recovery point is usable. If there are snapshots that
        /// [do not count](backup.md#which-snapshots-count), the message names them.
        NoSuchRecoveryPoint = "NoSuchRecoveryPoint" =>
            "Follow the instructions in the message. `etcd-backup list`, or `list` mode, shows \
             the available recovery points",
        /// The tags of a snapshot or a volume do not say which cluster and member it belongs to, or
        /// they contradict your event.
        NotOurs = "NotOurs" =>
            "Add the fields that the message names to the event. `verify` and `export` read only \
             snapshots that this tool took. To see the files in any other snapshot, restore it \
             with `--cut-over=false`, which creates [a volume that no member \
             uses](../restore.md#inspect-a-volume), and mount that volume yourself",
        /// A member has no finished snapshot in the recovery point, or the point has a
        /// [flaw](backup.md#which-snapshots-count).
        IncompleteRecoveryPoint = "IncompleteRecoveryPoint" =>
            "Choose another recovery point. Or restore only the members that have a snapshot: \
             name them in `members` and add `\"others\": \"empty\"`, or set `allow_partial`",
        /// `verify` has not yet read how far a member's raft log goes, so the safe [order for
        /// starting the members](../restore.md#two-stages) is not known.
        PositionUnknown = "PositionUnknown" =>
            "Send the event in the message to verify the snapshots. Or set `allow_unordered`, \
             which gives all members their volumes at once",
        /// The snapshots of the recovery point must not be restored together: they belong to
        /// different etcd clusters, or their data cannot have resulted from one and the same
        /// sequence of writes.
        SetContradicts = "SetContradicts" =>
            "Choose another recovery point, or send one of the two events in the message. One \
             event restores only the members that agree with each other, and you then replace the \
             other members with blank ones. The other event creates a volume from the snapshot of \
             the best single member. From that volume, you can [build a new etcd with \
             `etcdutl`](../restore.md#make-an-etcd-from-one-member)",
        /// You asked for the second [stage](../restore.md#two-stages) of a restore, but the volumes
        /// of the first stage have been attached to control-plane nodes for less than a minute, or
        /// are not attached at all.
        QuorumNotUp = "QuorumNotUp" =>
            "Wait until the first-stage members are running, then send the event again. Or set \
             `allow_unattached` to skip this check",
        /// The plan cannot be applied, because something has changed since it was made, or because
        /// the plan is too old. The message says what has changed, if the tool can tell that from
        /// the `apply` event.
        PlanChanged = "PlanChanged" =>
            "Create a new plan. If the restore has already started, first send the `undo` event \
             in the message",
        /// The snapshot was not taken by this tool, or it is a copy of another snapshot, or
        /// somebody has changed its tags.
        Foreign = "Foreign" =>
            "If you trust the snapshot, set `allow_foreign`. If another tool took it, the stack's \
             [`ForeignSnapshots`](parameters.md) parameter must also allow it. `export` never \
             accepts a snapshot that causes this error",
        /// The member that you want to restore still has a volume.
        MemberClaimed = "MemberClaimed" =>
            "A member that still has its volume usually does not need a restore. Set `replace`, \
             which replaces the existing volume, only to roll etcd back, or if the surviving \
             members cannot form a quorum and [`recover`](../recover.md) cannot rebuild etcd from \
             them. If the existing volume has no `KubernetesCluster` tag, add it first: the \
             function's role can only modify volumes with this tag",
        /// The restore could break the etcd cluster, because the restored members would connect to
        /// members that have newer data. Either you are restoring only some of the members, or
        /// members were added or removed since the recovery point.
        MemberRollback = "MemberRollback" =>
            "Do not restore a single lost member while etcd still has quorum. To roll etcd back, \
             restore all members from a recovery point with the current membership. If you accept \
             the risk described in the message, set `allow_rollback`. It has no effect if a \
             volume would stay in use whose etcd tag lists different members from the restored \
             volumes. If an `undo` was refused, send an `undo` event that names all volumes that \
             the restore created",
        /// An old volume that the restore would take out of use (retire) is still attached to an
        /// instance, or is being detached. etcd may still be running on that volume, and must not
        /// connect to the restored members.
        VolumeAttached = "VolumeAttached" =>
            "Stop the control-plane node so that the volume is detached, or set `allow_attached`. \
             The second stage of a restore checks again that the retired volumes are detached",
        /// A snapshot is still pending, or has failed.
        SnapshotNotCompleted = "SnapshotNotCompleted" =>
            "Wait until EBS has completed the snapshot, or choose another snapshot",
        /// A snapshot is in the archive tier of EBS, where it cannot be used.
        SnapshotArchived = "SnapshotArchived" =>
            "First restore the snapshot from the archive to the standard tier",
        /// `verify` found the snapshot corrupt, or the etcd data in the snapshot cannot be read.
        CorruptSnapshot = "CorruptSnapshot" =>
            "Choose another member or recovery point. In a restore, you can also leave this \
             member out, as described for `IncompleteRecoveryPoint`, or set `allow_corrupt` to \
             use the snapshot anyway",
        /// A step of the restore, or of its undo, would need more than the 50 tags that EC2 allows
        /// on a volume.
        TooManyTags = "TooManyTags" =>
            "Remove as many custom tags from the volume as the message says. Never remove the \
             tags that kops has set",
        /// Too many members are damaged for a quorum, and `recover` cannot prove that it would keep
        /// every write.
        WritesAtRisk = "WritesAtRisk" =>
            "Choose one of the options in the message, which says what each would lose",
        /// Another restore or recovery of this member has begun and is not finished.
        RestoreInProgress = "RestoreInProgress" =>
            "Finish the other restore by sending its `apply` event again, or undo it. The message \
             has the event or the command",
        /// The restore was already undone. Or the restore ran with `--cut-over=false`, so it only
        /// created volumes that no member uses.
        NothingToUndo = "NothingToUndo" => "Nothing",
        /// `verify` found the snapshot [degraded](verify.md#verdicts): etcd's data in the snapshot
        /// are intact, but something else is wrong, such as a full volume.
        DegradedSnapshot = "DegradedSnapshot" =>
            "Read the reason in the message. Then set `allow_degraded`, or choose another member \
             or recovery point",
        /// This tool cannot read the snapshot, because the file system is not ext4 or the version
        /// of etcd is unknown. This also happens with a snapshot from the first seconds of a new
        /// etcd cluster, when the database does not name its version yet.
        UnsupportedSnapshot = "UnsupportedSnapshot" =>
            "Choose another member or recovery point",
        /// This snapshot has already been exported to etcd-manager's backup store.
        AlreadyExported = "AlreadyExported" =>
            "Nothing. The message has the name of the existing backup",
        /// The store has no backup of that name, or has only some of the backup's files.
        NoSuchBackup = "NoSuchBackup" =>
            "Choose a name from `etcd-backup export --mode list`, which shows the backups in the \
             store",
        /// etcd-manager would fail to restore this backup. The message says why.
        UnsoundBackup = "UnsoundBackup" =>
            "Choose another backup",
        /// Only some versions of etcd-manager can restore this backup, and the store does not show
        /// which version your cluster runs.
        EtcdManagerUnknown = "EtcdManagerUnknown" =>
            "[Check your version of etcd-manager](export.md#which-etcd-manager-can-restore-it). \
             If your version can restore the backup, set `allow_unknown_etcd_manager`",
        /// The store has no readable file `control/etcd-cluster-spec`, which names the version of
        /// etcd. Every restore from the store needs this file. An export needs it too, unless the
        /// database is from etcd 3.5 or 3.6.
        StoreNotEtcdManagers = "StoreNotEtcdManagers" =>
            "Check that `STORE` points to this etcd cluster's store. For `export`: to create the \
             file, run `kops update cluster --yes` and let etcd-manager start. `recover` returns \
             this refusal for any unknown, unreadable or unusable store: follow its message \
             instead",
        /// etcd-manager's backup store in S3 already contains a command, such as a restore command,
        /// that etcd-manager has not carried out yet.
        CommandPending = "CommandPending" =>
            "Let etcd-manager run the command, or delete the command file from the store",
        /// For `export`: this `apply` event was sent before, and a plan can be applied only once.
        /// For `recover`: a recovery of the cluster ended less than an hour ago.
        AlreadyApplied = "AlreadyApplied" =>
            "For `export`: check whether etcd-manager has restored the backup, and create a new \
             plan if it has not. For `recover`: add `--again` if you really want another recovery",
        /// `recover` has nothing to restore, because every etcd cluster still has the volumes of a
        /// quorum of its members.
        NothingLost = "NothingLost" =>
            "Follow the instructions in the message. To roll etcd back, add `--replace`, which \
             allows `recover` to replace existing volumes",
        /// `recover` could not replace the control-plane nodes. Either it cannot stop them, for
        /// example because EC2 would delete an etcd volume together with its node, or their Auto
        /// Scaling groups could not start new nodes.
        NodesNotReplaceable = "NodesNotReplaceable" =>
            "Fix the problem described in the message, or [restore \
             manually](../restore.md#the-steps) with `plan` and `apply`",
        /// EC2 reports both a member's volume and the physical host of that member's control-plane
        /// node as impaired, so the availability zone may be down. `recover` would stop the healthy
        /// control-plane nodes, and then wait in vain for the impaired node to terminate.
        ZoneImpaired = "ZoneImpaired" =>
            "If the zone is down, [restore without the member in that \
             zone](../repairs.md#a-zone-is-lost). If only that host has failed, terminate the \
             impaired node yourself, and run `recover` again",
        /// You lack a permission: AWS would deny a call that `recover` needs, or Kubernetes would
        /// deny a request that `undelete` needs.
        NotPermitted = "NotPermitted" =>
            "Get the permissions for [`recover`](recover.md#permissions) or for \
             [`undelete`](undelete.md#permissions)",
        /// `recover` or `undelete` needs your confirmation before it changes anything, and did not
        /// get it.
        NotConfirmed = "NotConfirmed" =>
            "Run the command again and confirm at the prompt, or add `--yes`",
        /// Your kubeconfig points to a different Kubernetes cluster than the one that the snapshot
        /// was taken from.
        OtherCluster = "OtherCluster" =>
            "Choose the right cluster with `--context`. If you do want `undelete` to write into \
             the other cluster, add `--other-cluster`",
        /// No recovery point contains an object that matches your request.
        NoSuchObject = "NoSuchObject" =>
            "Check the names. `etcd-backup objects list` shows which kinds and namespaces a \
             recovery point contains",
        /// [etcd's history](undelete.md#the-history) does not include the time or revision that
        /// you asked for. Or you gave a time, but the history contains no Lease objects of
        /// Kubernetes, from whose renewals the tool derives the time of each revision.
        NoSuchMoment = "NoSuchMoment" =>
            "Choose one of the times or revisions that the message names",
        /// The objects that you asked for are too large for the response of a Lambda function.
        AnswerTooLong = "AnswerTooLong" =>
            "Ask for fewer objects, or run `etcd-backup objects` without `--invoke`, which has no \
             such limit",
        /// The function would time out before it has exported the database. An export needs 5
        /// seconds, plus one second for each 16 MiB, so the 15 minutes of a run are enough for 13
        /// GiB. Or the function `recover` cannot read the survivors in one invocation.
        TooLittleTime = "TooLittleTime" =>
            "For `export`: send the event again, so that the export has the full 15 minutes of a \
             new run. The function cannot export a database of more than 13 GiB. For `recover`: \
             run the command in the message",
    }
}

/// Why something that a person has typed, saved or configured is not accepted. The message says
/// what is wrong, and the caller adds where: the flag, the variable or the file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidInput(String);

impl From<String> for InvalidInput {
    fn from(why: String) -> Self {
        Self(why)
    }
}

impl From<&str> for InvalidInput {
    fn from(why: &str) -> Self {
        Self(why.to_owned())
    }
}

impl From<InvalidInput> for Text {
    fn from(InvalidInput(why): InvalidInput) -> Self {
        why.into()
    }
}

/// One reason why a request was refused, and what to do about it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Refusal {
    /// The type of the refusal, as listed in docs/reference/errors.md.
    #[serde(rename = "type")]
    pub kind: RefusalKind,
    /// The explanation, written for people.
    #[serde(flatten)]
    pub message: Text,
}

impl Refusal {
    /// Makes a refusal with a message for people.
    pub fn new(kind: RefusalKind, message: impl Into<Text>) -> Self {
        Self {
            kind,
            message: message.into(),
        }
    }

    /// A refusal of an invalid event. The message names the field and what is accepted.
    pub fn invalid(message: impl Into<Text>) -> Self {
        Self::new(RefusalKind::InvalidRequest, message)
    }

    /// Adds another sentence to the message.
    #[must_use]
    pub fn and(self, sentence: Option<Text>) -> Self {
        Self {
            message: self.message.and(sentence),
            ..self
        }
    }

    /// Combines several refusals into the one with which an invocation ends. It has the first one's type.
    #[must_use]
    pub fn all(refusals: &[Self]) -> Option<Self> {
        let (first, rest) = refusals.split_first()?;
        let mut whole = first.message.clone();
        let mut last_kind = first.kind;
        for Self { kind, message } in rest {
            whole.push("; ");
            if *kind != last_kind {
                whole.push(format!("{kind}: "));
            }
            whole.push(message);
            last_kind = *kind;
        }
        Some(Self::new(first.kind, whole))
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.kind, self.message.as_str())
    }
}
