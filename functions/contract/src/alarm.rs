//! The alarms in CloudWatch. `infra/alerts.yaml` creates them, and says what to do about each.

explained! {
    /// An alarm. In CloudWatch, the stack's prefix comes before its name: `etcd-volume-backup-backup-failed`.
    pub enum Alarm {
        /// `QuorumsLost` is above 0. The alarm fires within five minutes of the evidence appearing
        /// in AWS, and sends no message when it ends. It exists only with `Schedule=on`.
        QuorumLost = "quorum-lost" => "console",
        /// A run of `backup` failed.
        BackupFailed = "backup-failed" => "backup",
        /// The newest complete recovery point of at least one etcd cluster is older than three
        /// backup periods (3 hours with the default of hourly backups). The alarm also fires if
        /// `backup` has reported no metric for about three backup periods.
        RecoveryPointTooOld = "recovery-point-too-old" => "backup",
        /// In three runs of `backup` in a row, the newest verified recovery point of at least one
        /// etcd cluster was too old. The age limit is three times the time between two backups,
        /// plus 3 hours with `VERIFY=3h`, or plus a day with `VERIFY=daily`. With the default
        /// settings, the limit is 6 hours. With `VERIFY=off`, this alarm does not exist.
        VerifiedPointTooOld = "verified-point-too-old" => "verify",
        /// A run of `backup` found that an etcd member has no volume, or only a volume of which no
        /// snapshot can be taken.
        MembersMissing = "members-missing" => "backup",
        /// Between two recovery points, one member's raft log did not grow while the logs of the
        /// other members did. This means that etcd is not running on that member.
        MembersStalled = "members-stalled" => "backup",
        /// In two runs of `backup` in a row, `MembersNotWorking` was above 0. A rolling update does
        /// not raise this alarm, because no volume stays detached for so long.
        MembersNotWorking = "members-not-working" => "backup",
        /// For three backup periods in a row, `backup` could not delete all snapshots that were due
        /// for deletion.
        PruneBacklog = "prune-backlog" => "backup",
        /// A snapshot has this tool's tags, but fails a check of its origin, so somebody may have
        /// tampered with it. See [what to do](../security.md#if-your-cluster-is-taken-over).
        SnapshotsDoubtful = "snapshots-doubtful" => "backup",
        /// An event is in the stack's failure queue, because a Lambda function still failed on that
        /// event after all retries, or because the event could not be delivered to the function.
        FailureQueueNotEmpty = "failure-queue-not-empty" => "backup",
        /// A [readiness check](readiness.md) was `not_ready` within the last day.
        NotReady = "not-ready" => "restore",
        /// A restore ended with an error.
        RestoreFailed = "restore-failed" => "restore",
        /// A restore or an undo stopped half-way. This alarm also covers restores that were started
        /// from the dashboard.
        RestoreInterrupted = "restore-interrupted" => "restore",
        /// A run of `verify` ended with an error.
        VerifyFailed = "verify-failed" => "verify",
        /// `verify` could not handle [EC2's notification](verify.md#notifications) about a
        /// snapshot.
        NotificationFailed = "notification-failed" => "verify",
        /// [EC2's notification](verify.md#notifications) about a snapshot could not be put into the
        /// queue for `verify`.
        NotificationLost = "notification-lost" => "verify",
        /// `verify` found a snapshot from which etcd would not start.
        SnapshotCorrupt = "snapshot-corrupt" => "verify",
        /// The [data of an etcd cluster were replaced](verify.md#other-data-than-before), although
        /// this tool restored no volumes.
        DataReplaced = "data-replaced" => "verify",
        /// Within the last day, `verify` met a snapshot that it does not know how to read, for
        /// example because of its file system.
        SnapshotUnsupported = "snapshot-unsupported" => "verify",
        /// A run of `export` ended with an error.
        ExportFailed = "export-failed" => "export",
        /// One of two things has lasted for two hours: etcd-manager's newest backup is older than
        /// the parameter `StoreBackupMaxAgeMinutes` allows, or `export` is not able to check the
        /// store.
        StoreBackupTooOld = "store-backup-too-old" => "export",
        /// `export` checked etcd-manager's newest backup, and found that etcd-manager would fail to
        /// restore it.
        StoreBackupUnsound = "store-backup-unsound" => "export",
    }
}
