//! Error types. The names are stable, because alarms and callers match on them.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::advice::{Text, merge_messages};

explained! {
    /// Why an invocation failed, except for refusals. If the name contains `Incomplete` or
    /// `Interrupted`, the message is one sentence, a newline, and the result as JSON.
    pub enum FailureKind {
        /// An environment variable has an invalid value.
        InvalidConfiguration = "InvalidConfiguration" =>
            "Correct the variables named in the message",
        /// A member got no usable snapshot, or a cluster named in the event or `CLUSTERS` has no
        /// etcd volumes.
        BackupIncomplete = "BackupIncomplete" =>
            "See the error message. Lambda retries scheduled runs, taking only the missing \
             snapshots",
        /// A copy failed, is stuck or is untrusted, or the source region could not be listed.
        CopyIncomplete = "CopyIncomplete" => "See [problems](copy.md#problems)",
        /// `migrate` left some version 0.1 recovery points unmigrated.
        MigrationIncomplete = "MigrationIncomplete" => "Resend the event",
        /// An AWS call failed partway through a restore or undo.
        RestoreInterrupted = "RestoreInterrupted" =>
            "See the error message. Resending the event usually resumes the work",
        /// `verify` could not fetch some snapshots, which does not imply damage. For recovery
        /// points over seven days old, this is only a warning.
        VerifyIncomplete = "VerifyIncomplete" =>
            "`verify` retries hourly. If it recurs, see [unreadable \
             snapshots](verify.md#unreadable-snapshots)",
        /// An export failed partway, or the hourly check found a backup store that is unreadable or
        /// puts etcd's data at risk.
        ExportIncomplete = "ExportIncomplete" => "See the error message",
        /// `objects` could not fetch the snapshot.
        ObjectsNotRead = "ObjectsNotRead" => "Retry, or fix the reported cause",
    }
}

explained! {
    /// Why a request was refused. A refusal changes nothing.
    pub enum RefusalKind {
        /// The event has an unknown field or an invalid value.
        InvalidRequest = "InvalidRequest" => "Correct the event",
        /// The recovery point or snapshot is not in this account and region, or `latest` found no
        /// [usable](backup.md#trusted-snapshots) point.
        NoSuchRecoveryPoint = "NoSuchRecoveryPoint" =>
            "Choose one from `list` mode or `etcd-backup list`",
        /// This region's recovery points and the copies from another region are both usable, and
        /// may hold different data.
        AmbiguousHistory = "AmbiguousHistory" =>
            "[Choose](../standby.md#fail-back) with `source_region`, or delete the outdated \
             snapshots",
        /// The event names no recovery point, and the plan's data is not [the recommended
        /// data](restore.md#which-data-is-recommended), or a repair would keep more.
        NotRecommended = "NotRecommended" =>
            "Follow `suggestion`. To restore this data anyway, name it in `recovery_point`",
        /// The request could mean other data, or would lose some that can still be kept, so the plan
        /// [asks](restore.md#questions).
        ChoiceRequired = "ChoiceRequired" =>
            "Choose one of the answers in `suggestion`. [`export`](export.md#replaced-data) and \
             [`undelete`](undelete.md#questions) have them in their message",
        /// A snapshot's or volume's tags do not identify its cluster and member, or contradict the
        /// event.
        NotOurs = "NotOurs" =>
            "Add the fields named in the message. `verify` and `export` read only this tool's \
             snapshots, so [inspect others manually](../other-restores.md#inspect-a-volume)",
        /// A member has no completed snapshot, or the recovery point is
        /// [flawed](backup.md#trusted-snapshots).
        IncompleteRecoveryPoint = "IncompleteRecoveryPoint" =>
            "Choose another point, or set `allow_partial`. If the members with snapshots form a \
             quorum, the plan suggests restoring only those",
        /// `verify` has not read a member's Raft position, so the safe [start
        /// order](../restore.md#two-stage-restores) is unknown.
        PositionUnknown = "PositionUnknown" =>
            "Send the `verify` event in the message, or set `allow_unordered` to restore all \
             members at once",
        /// The recovery point's snapshots come from different etcd clusters or have diverging
        /// histories.
        SetContradicts = "SetContradicts" =>
            "Choose another point. Or use the suggested events to restore the consistent members \
             (then replace the rest), or to [rebuild from one \
             member](../other-restores.md#build-a-standalone-etcd-from-one-member)",
        /// The [second stage](../restore.md#two-stage-restores) needs the first-stage volumes to
        /// have been attached for a minute.
        QuorumNotUp = "QuorumNotUp" =>
            "Retry once those members are running, or set `allow_unattached`",
        /// The plan has expired, or something changed after planning.
        PlanChanged = "PlanChanged" =>
            "Plan again. If the restore has started, first send the provided `undo` event",
        /// A new etcd has taken the place of the one that the first stage restored.
        FirstStageWiped = "FirstStageWiped" =>
            "Follow the message: undo the restore and plan it again, or accept the new data",
        /// The snapshot was taken by another tool, is a copy, or has modified tags.
        Foreign = "Foreign" =>
            "If you trust it, set `allow_foreign` (not available for `export`). Another tool's \
             snapshot also needs [`ForeignSnapshots`](parameters.md)",
        /// The member still has a volume, so it probably needs no restore.
        MemberClaimed = "MemberClaimed" =>
            "Set `replace` only for a rollback, or if quorum is lost and \
             [`recover`](../recover.md) cannot rebuild from the survivors. First add the volume's \
             `KubernetesCluster` tag if missing: the function's role requires it",
        /// Restored members would join members with newer data, which can break etcd. This happens
        /// if only some members are restored, or the membership has changed.
        MemberRollback = "MemberRollback" =>
            "Do not restore one member while etcd has quorum. To roll back, restore all members \
             from a point with the current membership. `allow_rollback` accepts the risk, unless \
             a remaining volume's etcd tag lists different members. In an `undo`, name every \
             volume that the restore created",
        /// A volume to be retired is attached or detaching, so its etcd could still reach the
        /// restored members.
        VolumeAttached = "VolumeAttached" =>
            "Stop the control-plane node, or set `allow_attached`. The second stage checks again",
        /// A snapshot is pending or has failed, or `recover` could not check a
        /// [survivor](../recover.md#if-a-member-has-survived).
        SnapshotNotCompleted = "SnapshotNotCompleted" =>
            "Wait, remove the cause, or choose another snapshot",
        /// A snapshot is in the EBS archive tier.
        SnapshotArchived = "SnapshotArchived" => "Restore it to the standard tier",
        /// The snapshot's etcd data is corrupt or unreadable.
        CorruptSnapshot = "CorruptSnapshot" =>
            "Choose another member or recovery point. In a restore, you can also omit the member \
             (see `IncompleteRecoveryPoint`) or set `allow_corrupt`",
        /// The restore or its undo would exceed EC2's limit of 50 tags per volume.
        TooManyTags = "TooManyTags" => "Remove custom tags, never kops' tags",
        /// Too few undamaged members remain for a quorum, and `recover` cannot prove that a
        /// recovery would keep every write.
        WritesAtRisk = "WritesAtRisk" => "Choose an option from the message",
        /// Another restore or recovery of this member is unfinished.
        RestoreInProgress = "RestoreInProgress" => "Finish or undo it, as the message describes",
        /// The restore was already undone, or ran with `cut_over` set to `false`.
        NothingToUndo = "NothingToUndo" => "No action needed",
        /// The etcd data is intact, but the snapshot is [degraded](verify.md#verdicts), for example
        /// by a full volume.
        DegradedSnapshot = "DegradedSnapshot" =>
            "Review the reason and set `allow_degraded`, or choose another member or recovery \
             point",
        /// The file system is not ext4, or the etcd version is unknown (as in a new cluster's first
        /// seconds).
        UnsupportedSnapshot = "UnsupportedSnapshot" => "Choose another member or recovery point",
        /// The snapshot was already exported.
        AlreadyExported = "AlreadyExported" => "Use the backup named in the message",
        /// The backup is missing from the store, or incomplete.
        NoSuchBackup = "NoSuchBackup" => "Choose one from `export`'s `list` mode",
        /// etcd-manager would fail to restore this backup.
        UnsoundBackup = "UnsoundBackup" => "Choose another backup",
        /// Only some etcd-manager versions can restore this backup, and yours is unknown.
        EtcdManagerUnknown = "EtcdManagerUnknown" =>
            "[Check your version](export.md#etcd-manager-compatibility). If it is \
             compatible, set `allow_unknown_etcd_manager`",
        /// The backup store has no readable `control/etcd-cluster-spec`. That file is needed to
        /// restore from the store, and to export etcd versions other than 3.5 and 3.6. `recover`
        /// reports this error for any unknown or unusable store.
        StoreNotEtcdManagers = "StoreNotEtcdManagers" =>
            "Check `STORE`. For `export`, create the file by running `kops update cluster --yes` \
             and letting etcd-manager start. For `recover`, see the error message instead",
        /// The backup store already has a pending etcd-manager command.
        CommandPending = "CommandPending" => "Let it run, or delete the command file",
        /// `export`: the plan was already applied. `recover`: the last recovery ended less than an
        /// hour ago.
        AlreadyApplied = "AlreadyApplied" =>
            "`export`: plan again if etcd-manager has not restored the backup. `recover`: set \
             `again` if you need another recovery",
        /// Every etcd cluster still has enough volumes for a quorum.
        NothingLost = "NothingLost" => "See the error message. For a rollback, set `replace`",
        /// `recover` cannot stop the control-plane nodes (for example, EC2 would delete an etcd
        /// volume too), or Auto Scaling could not launch new ones.
        NodesNotReplaceable = "NodesNotReplaceable" =>
            "Fix the reported cause, or [restore manually](../restore.md#restore-procedure)",
        /// `replace_member` needs etcd-manager, a single lost member, and an etcd that is not being
        /// upgraded, restored or resized.
        MemberNotReplaceable = "MemberNotReplaceable" =>
            "Fix the reported cause, or follow the manual steps in the response",
        /// `replace_member` cannot confirm that every etcd cluster keeps quorum without the member's
        /// node.
        QuorumAtRisk = "QuorumAtRisk" => "Repair the other members first",
        /// A member's volume and host are both impaired. For a rollback, one is enough if the other's
        /// status cannot be read. A restore or recovery would stop the healthy nodes, then stall
        /// waiting for the impaired node to terminate.
        ZoneImpaired = "ZoneImpaired" =>
            "If the zone is down, [restore without that \
             member](../repairs.md#an-availability-zone-is-down). If only the host failed, \
             terminate the node and retry. In a restore, `allow_impaired_zone` accepts the risk",
        /// A node's volumes would be in different zones, so it could not attach them all.
        ZonesSplit = "ZonesSplit" =>
            "Send the suggested event, which moves them together, or set `allow_split_zones`",
        /// AWS or Kubernetes would deny a required call.
        NotPermitted = "NotPermitted" =>
            "Grant the permissions for [`recover`](recover.md#permissions) or \
             [`undelete`](undelete.md#permissions)",
        /// `recover` or `undelete` was not confirmed.
        NotConfirmed = "NotConfirmed" => "Confirm at the prompt, or add `--yes`",
        /// Your kubeconfig does not point to the cluster that the snapshot came from.
        OtherCluster = "OtherCluster" =>
            "Set `--context`, or add `--other-cluster` if this is intended",
        /// No recovery point contains a matching object.
        NoSuchObject = "NoSuchObject" => "Check the names with the `list` mode of `objects`",
        /// [etcd's history](undelete.md#revision-history) does not cover the time or revision, or
        /// has no Lease renewals to map times to revisions.
        NoSuchMoment = "NoSuchMoment" => "Choose a time or revision from the message",
        /// The objects exceed Lambda's response size limit.
        AnswerTooLong = "AnswerTooLong" =>
            "Request fewer objects, or run `etcd-backup objects` without `--invoke`",
        /// The function would time out while [exporting the database](export.md#limits) (`export`)
        /// or reading the survivors (`recover`).
        TooLittleTime = "TooLittleTime" =>
            "`export`: resend the event to get a full 15 minutes, enough for 13 GiB. `recover`: \
             run the command in the message",
    }
}

/// An error for invalid user input or configuration. The message describes the problem, and the
/// caller adds the flag, variable or file that it came from.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidInput(String);

impl From<String> for InvalidInput {
    fn from(reason: String) -> Self {
        Self(reason)
    }
}

impl From<&str> for InvalidInput {
    fn from(reason: &str) -> Self {
        Self(reason.to_owned())
    }
}

impl From<InvalidInput> for Text {
    fn from(InvalidInput(reason): InvalidInput) -> Self {
        reason.into()
    }
}

/// One reason why a request was refused, and what to do about it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Refusal {
    /// The type of the refusal, as listed in docs/reference/errors.md.
    #[serde(rename = "type")]
    pub kind: RefusalKind,
    /// The user-facing explanation.
    #[serde(flatten)]
    pub message: Text,
}

impl RefusalKind {
    /// Returns whether a restore needs another recovery point, or fewer of its members.
    #[must_use]
    pub fn rules_out_point(self) -> bool {
        matches!(
            self,
            Self::CorruptSnapshot | Self::SetContradicts | Self::IncompleteRecoveryPoint
        )
    }
}

impl Refusal {
    /// Creates a refusal with a user-facing message.
    pub fn new(kind: RefusalKind, message: impl Into<Text>) -> Self {
        Self {
            kind,
            message: message.into(),
        }
    }

    /// Creates an `InvalidRequest` refusal. The message should name the field and its accepted
    /// values.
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

    /// Returns one refusal for all that differ only in their subject.
    #[must_use]
    pub fn merge(refusals: &[Self]) -> Vec<Self> {
        merge_messages(refusals.iter().cloned(), |refusal| &mut refusal.message)
    }

    /// Combines several refusals into one, which has the first refusal's type. Returns `None` for
    /// an empty slice.
    #[must_use]
    pub fn combine(refusals: &[Self]) -> Option<Self> {
        let refusals = Self::merge(refusals);
        let (first, rest) = refusals.split_first()?;
        let mut combined = first.message.clone();
        let mut last_kind = first.kind;
        for Self { kind, message } in rest {
            combined.push("; ");
            if *kind != last_kind {
                combined.push(format!("{kind}: "));
            }
            combined.push(message);
            last_kind = *kind;
        }
        Some(Self::new(first.kind, combined))
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.kind, self.message.as_str())
    }
}
