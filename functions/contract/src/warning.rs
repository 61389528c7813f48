//! Warnings, which inform the operator without failing the run. The type names are stable, because
//! alarms and callers match on them.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::advice::{Text, merge_messages};

/// The caution shown first when unverified volumes are assumed to be blank.
const UNVERIFIED_VOLUMES_CAUTION: &str = "Some volumes are new and have not been verified. If the cluster \
                                  has worked on them and had its objects, take a backup instead \
                                  of recovering.";

explained! {
    /// The type of a warning.
    pub enum WarningType {
    /// The response omits information that was unavailable or did not fit.
    AnswerIncomplete = "AnswerIncomplete" =>
        "Retry, grant the missing permission, or request a single etcd cluster",
    /// The EventBridge event or the metrics were not published. The run is otherwise unaffected.
    EventNotSent = "EventNotSent" =>
        "Check that the event bus exists and the function may publish to it",
    /// Expected volumes or [usable recovery points](backup.md#trusted-snapshots) are missing.
    NotFound = "NotFound" =>
        "Check the cluster name and region. If you deleted the cluster, [accept the \
         deletion](backup.md#deleted-clusters)",
    /// A volume's tags do not clearly identify its cluster or member.
    VolumeTagsUnclear = "VolumeTagsUnclear" => "Correct the tags",
    /// A member has a new volume, possibly a blank one created by kops.
    VolumeReplaced = "VolumeReplaced" =>
        "If it lacks etcd's data, [replace the \
         member](../repairs.md#replace-a-lost-member) or [recover](../recover.md), as the \
         message advises",
    /// etcd has a new cluster ID or has lost writes, and no restore or undo explains that.
    /// etcd-manager ran or attempted its own restore, or started on blank volumes.
    DataReplaced = "DataReplaced" =>
        "If unintended, [restore the old data](../restore.md#etcd-is-empty-or-has-old-data)",
    /// A snapshot with this tool's tags is [untrusted](backup.md#trusted-snapshots). It is
    /// ignored and never pruned.
    SnapshotDoubtful = "SnapshotDoubtful" =>
        "Find out [who changed it](../security.md#if-your-cluster-is-compromised), or whether \
         [automation copied kops' tags to it](../security.md#snapshots-with-kops-tags)",
    /// Version 0.1 recovery points are ignored until migrated.
    MigrationNeeded = "MigrationNeeded" => "[Migrate them](../upgrade.md#from-01)",
    /// EC2 could not complete a snapshot.
    SnapshotFailed = "SnapshotFailed" =>
        "Fix the cause, often the KMS key. Later runs take new snapshots",
    /// `keep` did not pin a snapshot that existed before this run.
    SnapshotNotPinned = "SnapshotNotPinned" => "Add the `etcd-backup/keep` tag manually",
    /// A recovery point's snapshots are more than `MAX_SKEW` apart, usually after a retry.
    PointSkewed = "PointSkewed" => "No action needed unless it recurs",
    /// Some custom tags were not copied because of EC2's 50-tag limit.
    LabelsLeftOut = "LabelsLeftOut" =>
        "Remove unneeded tags from the original volume. Tag a restored volume only once you no \
         longer need an undo, which needs room for its own tags",
    /// EC2 refused to write or remove custom tags, usually because of an [organization
    /// policy](../deploy.md#accounts-that-require-tags).
    LabelsRefused = "LabelsRefused" => "Fix the tag or policy, and add missing tags manually",
    /// A copy is encrypted although its volume was not, or has another key than `CopyKmsKeyArn`.
    CopyDiffers = "CopyDiffers" => "See [encryption](copy.md#encryption)",
    /// The source region has new recovery points less often than `CopyInterval`, or has none.
    SourceBehind = "SourceBehind" => "Check the backups there, or raise `CopyInterval`",
    /// An invalid pruning or tagging parameter, or cluster pattern, was [ignored](backup.md#invalid-settings).
    SettingIgnored = "SettingIgnored" => "Correct the parameter",
    /// `backup` is not deleting old recovery points, so storage costs grow.
    PruningPaused = "PruningPaused" => "Fix the reported cause",
    /// EC2 refused to delete a snapshot, for example because an AMI or Fast Snapshot Restore uses it.
    DeletionRefused = "DeletionRefused" =>
        "Remove the dependency, and `backup` will retry. Delete temporary snapshots from \
         `recover` manually",
    /// A restore or recovery is unfinished.
    RestoreUnderWay = "RestoreUnderWay" => "Finish or undo it",
    /// New control-plane nodes will use a changed launch template or fail to start a member, or
    /// Karpenter will terminate its nodes that are missing from the restored data.
    NodesAffected = "NodesAffected" => "Review before confirming",
    /// A control-plane Auto Scaling group cannot launch nodes, so the recovery may end without
    /// them.
    LaunchesFailing = "LaunchesFailing" =>
        "Fix the reported cause. The group retries automatically",
    /// etcd-manager is in use, but `Store` has none of its backups.
    StoreMayBeWrong = "StoreMayBeWrong" =>
        "Point `Store` to etcd-manager's backup store. Use `ExportStore` for a separate export \
         bucket",
    /// etcd-manager will upgrade the restored data to the newer etcd version in its spec.
    EtcdWillUpgrade = "EtcdWillUpgrade" =>
        "If unwanted, [revert the version first](../disasters.md#roll-back-a-failed-etcd-upgrade)",
    /// Your AWS credentials could expire during the recovery, leaving the control plane down.
    CredentialsExpire = "CredentialsExpire" => "Renew them before confirming",
    /// EC2 status checks could not be retrieved, so a stopped node or an impaired volume, node or
    /// zone would go unnoticed.
    StatusChecksUnknown = "StatusChecksUnknown" =>
        "Allow `ec2:DescribeVolumeStatus` and `ec2:DescribeInstanceStatus`",
    /// A member's volume is detached, and the Auto Scaling groups cannot be read. The node
    /// may be stopped or being replaced.
    GroupsUnknown = "GroupsUnknown" =>
        "Check that the nodes are running. Allow `autoscaling:DescribeAutoScalingGroups`",
    /// A removed member's volume is still being backed up. A restore omits the member and retires
    /// the volume.
    VolumeLeftOver = "VolumeLeftOver" =>
        "[Delete the volume](../repairs.md#clean-up-after-removing-members) when no longer needed",
    /// A member is not running: between two recovery points, the other members' Raft logs grew but
    /// its own did not.
    MemberStalled = "MemberStalled" => "Follow the steps on the dashboard",
    /// etcd cannot elect a leader because too many voting members have no volume, usually after an
    /// interrupted membership change.
    VotersMissing = "VotersMissing" =>
        "[Finish the change, or restore an earlier point](../repairs.md#voters-are-missing)",
    /// `main` has had no writes for at least an hour, although its volumes are attached.
    NoProgress = "NoProgress" => "[Check etcd's log](../repairs.md#etcd-has-stopped-writing)",
    /// New volumes are assumed blank only because they are unverified.
    VolumesUnread = "VolumesUnread" =>
        "If the cluster has worked on them and had its objects, take a backup instead of recovering",
    /// A verification or an inspection has a future time, which selects the latest recovery point.
    TimeInFuture = "TimeInFuture" => "Use UTC or include an offset",
    /// `at` names a scheduled recovery point, whose snapshots started after that time.
    PointStartedLater = "PointStartedLater" =>
        "If the damage began in between, use the point before",
    /// Undoing a recovery cannot revert everything, or has a side effect. For example, a new recovery
    /// prevents undoing the previous one.
    UndoLimited = "UndoLimited" => "Review before confirming",
    /// The recovery or undo had already ended.
    AlreadyEnded = "AlreadyEnded" => "No action needed",
    /// A snapshot or a backup in the store was not verified.
    NotExamined = "NotExamined" =>
        "Fix the reported cause. If time ran out, the next run continues",
    /// `verify` did not update the snapshot's verdict tag.
    VerdictNotWritten = "VerdictNotWritten" =>
        "Grant any missing permission. Only a `deep` run replaces a `corrupt` verdict",
    /// A snapshot's [verdict](verify.md#verdicts) is `corrupt`, `degraded` or `unsupported`.
    SnapshotNotOk = "SnapshotNotOk" => "Prefer another recovery point or member",
    /// A recovery point's members [must not be restored
    /// together](verify.md#consistency-between-members).
    MembersContradict = "MembersContradict" =>
        "Choose another point, or send an event from the message",
    /// The selected recovery point or member may not have the latest data.
    NewerPointPassedOver = "NewerPointPassedOver" =>
        "To use a newer point, send the suggested event or specify the point's time",
    /// The etcd cluster has both its own recovery points and copies from another region.
    OtherHistory = "OtherHistory" =>
        "[Compare them](../standby.md#fail-back), and choose with `source_region`",
    /// An `allow_…` field overrode a [refusal](errors.md).
    RefusalOverridden = "RefusalOverridden" => "Review the risk before applying",
    /// A recovery's new volumes get another key than their snapshots, or another encryption than
    /// the cluster spec has.
    EncryptionChanges = "EncryptionChanges" => "Do what the message says before you confirm",
    /// EC2 would reject a call in this plan.
    ApplyWouldFail = "ApplyWouldFail" =>
        "Fix the cause, such as an IAM policy or quota, and plan again",
    /// A new volume's settings, key, zone or `Name` tag differ from the backup's.
    NewVolumeDiffers = "NewVolumeDiffers" =>
        "Update the cluster spec before the next `kops update cluster`",
    /// The membership has changed. The restore retires the volumes of members that are not in the
    /// recovery point.
    MembersChanged = "MembersChanged" =>
        "[Update the cluster spec](../restore.md#membership-changes)",
    /// kops, etcd-manager or protokube would not use the restored volumes as intended.
    VolumesNotAccepted = "VolumesNotAccepted" => "See `acceptance` in the response",
    /// The response omits some Kubernetes objects.
    ObjectsLeftOut = "ObjectsLeftOut" => "Request them as the message describes",
    /// An object or its history was only partly read, or the object is only partly restored.
    ObjectsIncomplete = "ObjectsIncomplete" => "Check the object before applying it",
    /// A recovery from a survivor cannot use another member's volume or snapshot.
    MemberPassedOver = "MemberPassedOver" => "If that member gets no volume, replace it afterward",
    /// etcd-manager has a backup that is newer than the data being restored.
    NewerBackup = "NewerBackup" =>
        "First copy it with the command in the message. Let the recovery finish: its result shows \
         how to restore the backup",
    /// The restore, recovery or undo discards newer writes.
    WritesLost = "WritesLost" =>
        "To save them, first take a backup with `keep`. After a loss, `recover` snapshots \
         the survivors automatically",
    /// An undo leaves, or has left, more than a day of writes [behind](verify.md#late-undos).
    LateUndo = "LateUndo" =>
        "If you meant the undo, nothing. Otherwise restore the recovery point in the message",
    /// One of etcd-manager's own backups is missing, incomplete, damaged or unusually small.
    StoreBackupUnsound = "StoreBackupUnsound" =>
        "Check `/var/log/etcd*.log` on a node. Rely on recovery points meanwhile",
    /// etcd-manager will discard etcd's data: its store has a pending restore command, or has a
    /// cluster spec but lacks `control/etcd-cluster-created`.
    StoreEndangersData = "StoreEndangersData" =>
        "Unless a restore or cluster creation is in progress, [fix the \
         store](../restore.md#check-the-backup-store) before a control-plane node \
         starts",
    /// `status` could not check the backup store for pending restore commands.
    StoreUnknown = "StoreUnknown" => "Check `--store`, and allow `s3:ListBucket`",
    /// etcd-manager can restore the backup only under the condition in the message.
    EtcdManagerNeeds = "EtcdManagerNeeds" => "Check the condition before applying",
    }
}

/// A non-fatal issue that the operator should know about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Warning {
    /// The type of the warning, as listed in docs/reference/warnings.md.
    #[serde(rename = "type")]
    pub kind: WarningType,
    /// The kops cluster, if the warning concerns a single one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
    /// The etcd cluster, if the warning concerns a single one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub etcd_cluster: Option<String>,
    /// The member, if the warning concerns a single one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub member: Option<String>,
    /// The user-facing explanation, which is understandable without the other fields.
    #[serde(flatten)]
    pub message: Text,
}

/// Returns the caution to show first if the plan might overwrite a working cluster.
#[must_use]
pub fn overwrite_caution(warnings: &[Warning]) -> Option<&'static str> {
    let mut kinds = warnings.iter().map(|warning| warning.kind);
    kinds
        .any(|kind| kind == WarningType::VolumesUnread)
        .then_some(UNVERIFIED_VOLUMES_CAUTION)
}

/// Returns one warning for all that have the same message, or that differ only in their subject.
pub fn merge_warnings<'a>(warnings: impl IntoIterator<Item = &'a Warning>) -> Vec<Warning> {
    merge_messages(warnings.into_iter().cloned(), |warning| {
        &mut warning.message
    })
}

impl WarningType {
    /// Returns whether the warning is about writes that etcd loses or has lost.
    #[must_use]
    pub fn is_about_lost_writes(self) -> bool {
        matches!(self, Self::WritesLost | Self::LateUndo)
    }
}

impl Warning {
    /// Creates a warning that is not tied to a cluster. `etcd-backup-core` creates cluster-specific
    /// warnings from the cluster's name.
    pub fn new(kind: WarningType, message: impl Into<Text>) -> Self {
        Self {
            kind,
            cluster: None,
            etcd_cluster: None,
            member: None,
            message: message.into(),
        }
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.kind, self.message.as_str())
    }
}
