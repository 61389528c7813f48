//! The alarms in CloudWatch. `infra/alerts.yaml` creates them, and says what to do about each.

explained! {
    /// An alarm. In CloudWatch, the stack's prefix comes before its name: `etcd-volume-backup-backup-failed`.
    pub enum Alarm {
        /// A run of `backup` failed.
        BackupFailed = "backup-failed" => "backup",
        /// The newest complete recovery point of some etcd cluster is older than three periods. If no data arrives, the
        /// alarm fires after about three periods.
        RecoveryPointTooOld = "recovery-point-too-old" => "backup",
        /// For three periods, the newest sound point of some etcd cluster has been too old. The limit is three periods,
        /// plus 3 hours with `VERIFY=3h`, or a day with `daily`: 6 hours by default. The alarm does not exist with
        /// `VERIFY=off`.
        VerifiedPointTooOld = "verified-point-too-old" => "verify",
        /// A member has no volume, or none that can be snapshotted.
        MembersMissing = "members-missing" => "backup",
        /// A member's log stood still while the others' grew, so its etcd does not run.
        MembersStalled = "members-stalled" => "backup",
        /// For three periods, there were snapshots that should be gone.
        PruneBacklog = "prune-backlog" => "backup",
        /// A snapshot has this tool's tags, and they cannot be true:
        /// [what to do](../security.md#if-your-cluster-is-taken-over).
        SnapshotsDoubtful = "snapshots-doubtful" => "backup",
        /// An event failed for good, or could not be delivered.
        FailureQueueNotEmpty = "failure-queue-not-empty" => "backup",
        /// A restore ended with an error.
        RestoreFailed = "restore-failed" => "restore",
        /// A restore or an undo stopped half-way, also where the dashboard asked for it.
        RestoreInterrupted = "restore-interrupted" => "restore",
        /// A run of `verify` ended with an error.
        VerifyFailed = "verify-failed" => "verify",
        /// `verify` could not handle [a notification](verify.md#notifications) of EC2.
        NotificationFailed = "notification-failed" => "verify",
        /// [A notification](verify.md#notifications) of EC2 did not reach `verify`.
        NotificationLost = "notification-lost" => "verify",
        /// A snapshot does not hold an etcd that could start.
        SnapshotCorrupt = "snapshot-corrupt" => "verify",
        /// An etcd cluster has [other data than before](verify.md#other-data-than-before), and no restore made new
        /// volumes.
        DataReplaced = "data-replaced" => "verify",
        /// `verify` could not read the file system of some snapshot in the last day.
        SnapshotUnsupported = "snapshot-unsupported" => "verify",
        /// A run of `export` ended with an error.
        ExportFailed = "export-failed" => "export",
        /// etcd-manager's newest backup is too old, or `export` could not look, for two hours.
        StoreBackupTooOld = "store-backup-too-old" => "export",
        /// etcd-manager could not restore its own newest backup.
        StoreBackupUnsound = "store-backup-unsound" => "export",
    }
}
