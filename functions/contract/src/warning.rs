//! Warnings: what the operator should know, although it makes no run fail. The names of their types
//! never change, because alarms and callers match them.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::advice::Text;

/// What an operator must know first if volumes count as blank without having been read.
pub const UNREAD_VOLUMES: &str = "The attached volumes are new and have not been verified. If the \
                                  cluster works and has its objects, take a backup instead of \
                                  recovering.";

explained! {
    /// What a warning is about.
    pub enum WarningType {
    /// The response lacks some information, because AWS did not return that information, because
    /// the information could not be read, or because the response would have been too long.
    AnswerIncomplete = "AnswerIncomplete" =>
        "Try again, or grant the permission that the message names. If the response was too long, \
         ask for a single etcd cluster",
    /// The run could not send its event to EventBridge, or could not write its metrics. The run's
    /// actual work is not affected.
    EventNotSent = "EventNotSent" =>
        "Check that the event bus exists, and that the function may send events to it",
    /// No volumes or no recovery points were found where some were expected. The message says so if
    /// there are snapshots that [do not count](backup.md#which-snapshots-count), or if a cluster
    /// exists whose name is spelt slightly differently.
    NotFound = "NotFound" =>
        "Follow the instructions in the message, and check the cluster name and region. If you \
         deleted the etcd cluster intentionally, [accept the \
         deletion](backup.md#a-deleted-cluster)",
    /// The tags of some volumes do not say clearly which cluster or member each volume belongs to.
    VolumeTagsUnclear = "VolumeTagsUnclear" => "Correct the tags that the message names",
    /// A member has a different volume than in earlier recovery points. The new volume may be
    /// blank, because kops creates a blank volume for a member that has none.
    VolumeReplaced = "VolumeReplaced" =>
        "Check that the new volume has etcd's data. If it does not, do what the message says: \
         [replace the member](../repairs.md#one-of-three-members-is-lost), or [recover the \
         cluster](../recover.md)",
    /// An etcd cluster has a new cluster id or has lost writes, although this tool restored no
    /// volumes. The cause can be one of these: etcd-manager has restored one of its own backups;
    /// such a restore has failed; or all volumes were lost, kops has created blank ones, and
    /// etcd-manager has started a new etcd on them.
    DataReplaced = "DataReplaced" =>
        "If you did not intend this, [restore the old \
         data](../restore.md#etcd-is-empty-or-has-old-data)",
    /// A snapshot has this tool's tags, but [fails a check of its
    /// origin](backup.md#which-snapshots-count). It does not count as a backup, and `backup` does
    /// not delete it.
    SnapshotDoubtful = "SnapshotDoubtful" =>
        "Find out [who changed the snapshot](../security.md#if-your-cluster-is-taken-over), or \
         whether [automation in your account copied kops' tags from the volume to the \
         snapshot](../security.md#snapshots-with-kops-tags)",
    /// There are recovery points that version 0.1 took. They do not count as backups until you
    /// migrate them.
    MigrationNeeded = "MigrationNeeded" =>
        "[Send the event that migrates them](../upgrade.md#from-01)",
    /// EC2 could not complete a snapshot.
    SnapshotFailed = "SnapshotFailed" =>
        "Fix the cause, often a KMS key problem. Later `backup` runs take new snapshots",
    /// You asked `backup` to pin the recovery point with `keep`, but one of the point's snapshots
    /// existed before this run, and `backup` did not pin that snapshot.
    SnapshotNotPinned = "SnapshotNotPinned" =>
        "Add the `etcd-backup/keep` tag to that snapshot manually",
    /// More time than `MAX_SKEW` passed between the first and the last snapshot of a recovery
    /// point. The usual cause is that a run of `backup` could not take one of the snapshots, and a
    /// retry took that snapshot later.
    PointSkewed = "PointSkewed" =>
        "Nothing, unless the next recovery point has this warning too",
    /// A snapshot or a restored volume did not get all custom tags of the original volume, because
    /// EC2 allows at most 50 tags on a snapshot or a volume.
    LabelsLeftOut = "LabelsLeftOut" =>
        "Remove unneeded custom tags from the original volume. On a restored volume, add the \
         missing tags manually, but only once you are sure that you will not undo the restore: an \
         undo needs room to add its own tags",
    /// EC2 refused to write or to remove custom tags of a snapshot or a volume. The usual cause is
    /// a [policy of your AWS organisation](../deploy.md#accounts-that-require-tags).
    LabelsRefused = "LabelsRefused" =>
        "Fix the tag or the policy. If you need the missing custom tags, add them manually",
    /// A parameter of the stack for pruning or for extra tags is wrong. The function has
    /// [worked without it](backup.md#a-wrong-setting).
    SettingIgnored = "SettingIgnored" => "Correct the parameter that the message names",
    /// `backup` is not deleting old recovery points at present. The message says why.
    PruningPaused = "PruningPaused" =>
        "Fix the cause given in the message. Until then, old snapshots accumulate and cost money",
    /// EC2 refused to delete a snapshot, for example because an AMI uses it.
    DeletionRefused = "DeletionRefused" =>
        "Remove whatever uses the snapshot. The next `backup` run retries the deletion. If it is \
         a temporary snapshot from `recover`, delete it manually",
    /// A restore or a recovery has begun and is not finished.
    RestoreUnderWay = "RestoreUnderWay" =>
        "Finish it or undo it. The message says how",
    /// A recovery has a side effect on nodes. Either a launch template has changed, so the new
    /// control-plane nodes will differ from the old ones. Or Karpenter will terminate each node
    /// that it has launched and that is missing from the restored etcd data.
    NodesAffected = "NodesAffected" =>
        "Read the message before you confirm the recovery",
    /// A control-plane Auto Scaling group is failing to launch a node, so the recovery may end
    /// without new nodes.
    LaunchesFailing = "LaunchesFailing" =>
        "Fix the cause that the message quotes. The group retries automatically",
    /// etcd-manager runs etcd, but `Store` has none of its backups, so the wrong store may have
    /// been checked.
    StoreMayBeWrong = "StoreMayBeWrong" =>
        "Set `Store` to etcd-manager's own store. Use `ExportStore` for a separate export bucket",
    /// The spec in etcd-manager's store names a newer version of etcd than the one that wrote the
    /// recovery point, so etcd-manager will upgrade the restored data.
    EtcdWillUpgrade = "EtcdWillUpgrade" =>
        "Nothing, if you want the newer version. Otherwise [revert the etcd version before you \
         recover](../recover.md#after-a-failed-upgrade-of-etcd)",
    /// Your AWS credentials expire soon, and the control-plane nodes stay down if that happens while
    /// `recover` has stopped them.
    CredentialsExpire = "CredentialsExpire" =>
        "Renew the credentials before you confirm the recovery",
    /// EC2's status checks could not be read, so an impaired volume, node or zone would go unnoticed.
    StatusChecksUnknown = "StatusChecksUnknown" =>
        "Allow `ec2:DescribeVolumeStatus` and `ec2:DescribeInstanceStatus` in your IAM policy. If \
         the warning came from a Lambda function, update the stack",
    /// A member's volume is attached to no node, and its Auto Scaling group was not found or could
    /// not be read. So it is not known whether that node is stopped, or is only being replaced.
    GroupsUnknown = "GroupsUnknown" =>
        "Check that the control-plane nodes are running. Allow \
         `autoscaling:DescribeAutoScalingGroups` in your IAM policy. If the warning came from a \
         Lambda function, update the stack",
    /// etcd has removed a member, and kops has left its volume. The volume still gets snapshots. A
    /// restore omits that member, and retires the volume.
    VolumeLeftOver = "VolumeLeftOver" =>
        "[Delete the volume](../repairs.md#members-were-removed) when you no longer need it",
    /// A member's raft log did not grow between two recovery points, while the logs of the other
    /// members did. This means that the member's etcd is not running.
    MemberStalled = "MemberStalled" =>
        "Run `etcd-backup status --verbose`, which says how to repair or replace the member",
    /// etcd has so many voters without a volume that its members cannot elect a leader. The usual
    /// cause is a membership change that stopped halfway.
    VotersMissing = "VotersMissing" =>
        "[Finish the change, or restore an earlier point](../repairs.md#voters-are-missing)",
    /// No member of `main` has written for at least an hour, although the volumes are attached.
    NoProgress = "NoProgress" => "[Read etcd's log](../repairs.md#etcd-has-stopped-writing)",
    /// New, attached volumes count as blank only because `verify` has not read them. A working etcd
    /// may be running on them.
    VolumesUnread = "VolumesUnread" =>
        "If the cluster works and has its objects, take a backup instead of recovering",
    /// The requested time is in the future, so it selects the newest recovery point.
    TimeInFuture = "TimeInFuture" => "Specify the time in UTC, or with a UTC offset",
    /// `recover --undo` cannot bring everything back, or has a side effect. For example, once you
    /// begin a new recovery, you can no longer undo the previous recovery.
    UndoLimited = "UndoLimited" =>
        "Read the message before you confirm",
    /// The recovery, or its undo, had already ended before you ran this command. The command only
    /// reported the result.
    AlreadyEnded = "AlreadyEnded" => "Nothing",
    /// A snapshot or a backup in the store was not read, so it is not known whether it is sound.
    NotExamined = "NotExamined" =>
        "Fix the cause given in the message. If the run just ran out of time, the next run \
         continues the work",
    /// `verify` did not write its new verdict into the snapshot's tag, so the tag has an older
    /// verdict or none.
    VerdictNotWritten = "VerdictNotWritten" =>
        "If a permission was missing, grant it. If the tag still says `corrupt`, verify the \
         snapshot again with `deep`, because only such a run replaces that verdict",
    /// `verify` gave a snapshot the [verdict](verify.md#verdicts) `corrupt`, `degraded` or
    /// `unsupported`.
    SnapshotNotOk = "SnapshotNotOk" =>
        "Use another recovery point or member if you can",
    /// The members of a recovery point [must not be restored
    /// together](verify.md#can-the-members-be-restored-together).
    MembersContradict = "MembersContradict" =>
        "Choose another recovery point, or send one of the events in the message",
    /// The tool chose a recovery point that is not the newest one, or a member that may not have
    /// the newest data. The message says why.
    NewerPointPassedOver = "NewerPointPassedOver" =>
        "If you want a newer point, send the event in the message if there is one, or name the \
         point by its time",
    /// The request would have been [refused](errors.md), but an `allow_…` field in your event
    /// overrides the refusal.
    RefusalOverridden = "RefusalOverridden" =>
        "Review the risk described in the message before you apply the plan",
    /// EC2 would refuse one of the calls that are needed to apply this plan. Nothing has been
    /// changed.
    ApplyWouldFail = "ApplyWouldFail" => "Fix the cause given in the message, such as an IAM \
                                          policy or an EC2 quota, then plan again",
    /// A restored volume differs from the old volume in its size, its encryption, its zone or its
    /// `Name` tag.
    NewVolumeDiffers = "NewVolumeDiffers" =>
        "Change the kops cluster spec as the message says, before you next run `kops update \
         cluster`",
    /// The recovery point has a different set of members than the cluster has today. The restore
    /// retires the volumes of all members that are not part of the recovery point.
    MembersChanged = "MembersChanged" =>
        "[Change the kops cluster spec](../restore.md#the-members-have-changed) as the message \
         says",
    /// kops, etcd-manager or kops' older program protokube would not use the restored volumes as
    /// intended.
    VolumesNotAccepted = "VolumesNotAccepted" =>
        "See `acceptance` in the response, which says what each program would do",
    /// Some Kubernetes objects were left out of the response.
    ObjectsLeftOut = "ObjectsLeftOut" =>
        "If you need these objects, ask for them as the message says",
    /// An object or its history could not be read completely, or the object comes back without
    /// something that belonged to it.
    ObjectsIncomplete = "ObjectsIncomplete" =>
        "Read the message, and check the object before you apply it",
    /// A recovery continues from a member that has survived. But it cannot use the volume of another
    /// member, or that member's snapshot in the recovery point.
    MemberPassedOver = "MemberPassedOver" =>
        "If the member does not get a volume, replace it after the recovery",
    /// etcd-manager's store has a backup with newer data than those that a recovery brings back.
    NewerBackup = "NewerBackup" =>
        "First copy the backup with the command in the message. Then let the recovery finish. Its \
         result includes the commands to restore that backup",
    /// The restore, the recovery or the undo discards writes that are newer than the restored data.
    WritesLost = "WritesLost" =>
        "If you may need those writes later, first take a recovery point with `etcd-backup backup \
         --keep`. After a loss, `recover` snapshots each surviving member automatically",
    /// One of the backups that etcd-manager makes itself is missing, incomplete, damaged, or much
    /// smaller than etcd-manager's earlier backups.
    StoreBackupUnsound = "StoreBackupUnsound" =>
        "Look for the cause in etcd-manager's log. Until its backups are usable again, rely on \
         this tool's recovery points",
    /// A restore command waits in etcd-manager's store, or the store has a spec and lacks
    /// `control/etcd-cluster-created`. Either makes etcd-manager discard etcd's data.
    StoreEndangersData = "StoreEndangersData" =>
        "Unless somebody is restoring a backup or creating the cluster right now, [correct the \
         store](../restore.md#what-destroys-a-healthy-etcd-cluster) before a control-plane node \
         starts",
    /// `status` could not list etcd-manager's store, so a restore command could wait there
    /// unnoticed.
    StoreUnknown = "StoreUnknown" =>
        "Check `--store`, and allow `s3:ListBucket` for the stores in your IAM policy",
    /// etcd-manager can restore the backup only if a condition is met, which the message names.
    EtcdManagerNeeds = "EtcdManagerNeeds" =>
        "Make sure that the condition is met before you apply the plan",
    }
}

/// What the operator should know.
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
    /// The explanation, written for people. It can be understood without the other fields.
    #[serde(flatten)]
    pub message: Text,
}

/// How a plan begins if it may overwrite a working cluster.
#[must_use]
pub fn caution(warnings: &[Warning]) -> Option<&'static str> {
    let mut kinds = warnings.iter().map(|warning| warning.kind);
    kinds
        .any(|kind| kind == WarningType::VolumesUnread)
        .then_some(UNREAD_VOLUMES)
}

/// The warnings that a person must read: a message that several members share stands once.
pub fn distinct<'a>(warnings: impl IntoIterator<Item = &'a Warning>) -> Vec<&'a Warning> {
    let mut distinct: Vec<&Warning> = warnings.into_iter().collect();
    distinct.dedup_by(|next, first| next.message == first.message);
    distinct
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
