//! Warnings: what the operator should know, although it makes no run fail. The names of their types
//! never change, because alarms and callers match them.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::contract::advice::Text;

explained! {
    /// What a warning is about.
    pub enum WarningType {
    /// Something is missing from the response: AWS did not list it, or it could not be read, or the response was too
    /// long.
    AnswerIncomplete = "AnswerIncomplete" =>
        "Try again, or correct the permission that the message names. If the response was too \
         long, name one etcd cluster",
    /// The run's event on EventBridge or its metrics could not be sent. What the run did stays done.
    EventNotSent = "EventNotSent" => "Check the permission and the event bus",
    /// There are no volumes or no recovery points where some could be expected. If there are snapshots that do not
    /// count, or a name is only written differently, the message says so.
    NotFound = "NotFound" =>
        "Do what the message says. Check the name and the region. If an etcd cluster was deleted \
         on purpose, there is nothing to do",
    /// The tags of volumes do not say clearly what the volumes belong to.
    VolumeTagsUnclear = "VolumeTagsUnclear" => "Correct the tags that the message names",
    /// A member has another volume than before. kops makes a blank one if it finds none.
    VolumeReplaced = "VolumeReplaced" =>
        "Check that the new volume has etcd's data. If not, do what the message says: [replace \
         the member](../restore.md#one-of-three-members-is-lost), or [recover](../recover.md)",
    /// An etcd cluster is another one than before, or has lost writes, although no restore made new volumes.
    /// etcd-manager does this when it restores a backup, when that fails, and on the blank volumes that kops makes
    /// if all are lost.
    DataReplaced = "DataReplaced" =>
        "If you did not want that: [what to do](../restore.md#etcd-is-empty-or-has-old-data)",
    /// A snapshot has this tool's tags, but [cannot be trusted](backup.md#which-snapshots-count).
    /// It does not count and is not deleted.
    SnapshotDoubtful = "SnapshotDoubtful" =>
        "Find out [who changed it](../security.md#if-your-cluster-is-taken-over), or whether [a \
         policy copied kops' tags](../security.md#snapshots-with-kops-tags)",
    /// Recovery points of version 0.1 do not count until you take them over.
    MigrationNeeded = "MigrationNeeded" => "[Send one event](../upgrade.md#from-01)",
    /// EC2 could not complete a snapshot.
    SnapshotFailed = "SnapshotFailed" =>
        "Correct the reason, which is often a KMS key. The next runs take new ones",
    /// You asked for a pin, but the slot already had its snapshot.
    SnapshotNotPinned = "SnapshotNotPinned" => "Add the tag `etcd-backup/keep` to it",
    /// The members' snapshots were taken further apart than `MAX_SKEW`, mostly because a retry took one of them.
    PointSkewed = "PointSkewed" => "Nothing, if the next point is not skewed",
    /// A snapshot or a restored volume lacks custom tags of its volume, because it would have too many tags.
    LabelsLeftOut = "LabelsLeftOut" =>
        "Remove custom tags that nobody needs from the volume. Write missing custom tags by hand \
         when you no longer want to undo the restore, because an undo needs some free tags",
    /// EC2 refused to write or to remove custom tags of a snapshot or a volume, mostly because of a
    /// [policy](../deploy.md#accounts-that-require-tags).
    LabelsRefused = "LabelsRefused" =>
        "Correct the tag or the policy. Write missing custom tags by hand if you need them",
    /// No old recovery point is deleted. The message says why.
    PruningPaused = "PruningPaused" => "Remove the reason. Until then, the snapshots cost money",
    /// EC2 refused to delete a snapshot, for example because an AMI uses it.
    DeletionRefused = "DeletionRefused" => "Remove what uses it. The next run tries again",
    /// A restore or a recovery is not finished.
    RestoreUnderWay = "RestoreUnderWay" => "Do what the message says, to continue or to undo it",
    /// Something about the nodes matters for a recovery: their launch template has changed, or Karpenter runs some.
    NodesAffected = "NodesAffected" => "Read the message before you confirm",
    /// The store's spec names a newer etcd than the recovery point has, so etcd-manager will upgrade the restored data.
    EtcdWillUpgrade = "EtcdWillUpgrade" =>
        "Nothing, if you want the newer version. Otherwise [set the version back \
         first](../recover.md#after-a-failed-upgrade-of-etcd)",
    /// EC2's status checks could not be read, so an impaired volume, node or zone would go unnoticed.
    StatusChecksUnknown = "StatusChecksUnknown" =>
        "Allow `ec2:DescribeVolumeStatus` and `ec2:DescribeInstanceStatus`, or update the stack",
    /// A member's log stood still between two recovery points while the others' grew, so its etcd does not run.
    MemberStalled = "MemberStalled" => "Run `etcd-backup status --verbose`, which says how to repair or replace it",
    /// `recover --undo` cannot give back all that one might expect.
    UndoLimited = "UndoLimited" => "Read the message before you confirm",
    /// A recovery or its undo had ended before this run, which only reports it.
    AlreadyEnded = "AlreadyEnded" => "Nothing",
    /// A snapshot or a backup was not read, so nobody knows whether it is sound.
    NotExamined = "NotExamined" => "Correct what the message names. If there was no time, the next run goes on",
    /// A snapshot's tag does not show what `verify` found now.
    VerdictNotWritten = "VerdictNotWritten" => "Correct the permission, or examine the snapshot with `deep`",
    /// A snapshot was found `corrupt`, `degraded` or `unsupported`.
    SnapshotNotOk = "SnapshotNotOk" => "Take another point or member if you can",
    /// The members of a recovery point [must not be restored
    /// together](verify.md#can-the-members-be-restored-together).
    MembersContradict = "MembersContradict" => "Take another point, or send one of the events in the message",
    /// `latest` is not the newest recovery point. The message says why newer ones were passed over.
    NewerPointPassedOver = "NewerPointPassedOver" =>
        "Send the event in the message if there is one, or name a point by its time",
    /// An `allow_…` of your event overrides a [refusal](errors.md).
    RefusalOverridden = "RefusalOverridden" => "Read which danger you accept, before you apply",
    /// EC2 would refuse a call of the apply. Nothing has been changed.
    ApplyWouldFail = "ApplyWouldFail" => "Correct the policy or the quota that the message names, then plan again",
    /// A new volume differs from the old one in its size, its encryption, its zone or its `Name`.
    NewVolumeDiffers = "NewVolumeDiffers" =>
        "Change the cluster's spec as the message says, before `kops update cluster` runs",
    /// The restored etcd has other members than the cluster has today. The restore retires the volumes of members that
    /// it does not know.
    MembersChanged = "MembersChanged" =>
        "[Change the cluster's spec](../restore.md#the-members-have-changed) as the message says",
    /// protokube, etcd-manager or kops does not accept the volumes of a restore.
    VolumesNotAccepted = "VolumesNotAccepted" =>
        "See `acceptance` in the response, which says what each program would do",
    /// Some of Kubernetes' objects are not in the response.
    ObjectsLeftOut = "ObjectsLeftOut" => "Ask for them as the message says, if you need them",
    /// An object is not complete, or something does not come back with it.
    ObjectsIncomplete = "ObjectsIncomplete" => "Look at the object before you apply it",
    /// The restore or its undo loses everything written since a certain moment.
    WritesLost = "WritesLost" => "Take a recovery point first, if you may need the data",
    /// etcd-manager's own backup is missing, incomplete, damaged, or much smaller than earlier ones.
    StoreBackupUnsound = "StoreBackupUnsound" =>
        "Look at etcd-manager's log. Until it makes sound backups, rely on the recovery points",
    /// etcd-manager can restore the backup only under a condition.
    EtcdManagerNeeds = "EtcdManagerNeeds" => "Make sure that the condition holds before you apply",
    }
}

/// What the operator should know.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Warning {
    /// Its type.
    #[serde(rename = "type")]
    pub kind: WarningType,
    /// The kops cluster, if it is about one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
    /// The etcd cluster, if it is about one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub etcd_cluster: Option<String>,
    /// The member, if it is about one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub member: Option<String>,
    /// For people. It can be read alone.
    #[serde(flatten)]
    pub message: Text,
}

impl Warning {
    /// A warning that is not about a certain cluster. `etcd-backup-core` makes the others from the cluster's name.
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
