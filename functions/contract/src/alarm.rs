//! CloudWatch alarms. `infra/alerts.yaml` creates them and describes the remedy for each.

explained! {
    /// A CloudWatch alarm. The deployed name starts with the stack's prefix, as in
    /// `etcd-volume-backup-backup-failed`.
    pub enum Alarm {
        /// An etcd cluster has [lost quorum](monitoring.md#the-quorum-check). Requires
        /// `Schedule=on`. Sends no email when it clears.
        QuorumLost = "quorum-lost" => "console",
        /// The quorum check has published nothing for an hour. Requires `Schedule=on`.
        QuorumCheckSilent = "quorum-check-silent" => "console",
        /// The `backup` function failed.
        BackupFailed = "backup-failed" => "backup",
        /// `RecoveryPointAge` exceeds three backup intervals (3 hours by default) or, with
        /// `Schedule=on`, has been missing for about that long.
        RecoveryPointTooOld = "recovery-point-too-old" => "backup",
        /// In three consecutive backups, `VerifiedPointAge` exceeded three backup intervals, plus 3
        /// hours with `Verify=3h` or a day with `Verify=daily`. Not created with `Verify=off`.
        VerifiedPointTooOld = "verified-point-too-old" => "verify",
        /// A member has no volume that can be snapshotted.
        MembersMissing = "members-missing" => "backup",
        /// One member's WAL stopped growing while others grew, so etcd is not running on it.
        MembersStalled = "members-stalled" => "backup",
        /// `MembersNotWorking` was above 0 in two consecutive backups. Rolling updates detach
        /// volumes too briefly to trigger this.
        MembersNotWorking = "members-not-working" => "backup",
        /// Expired snapshots remained for three consecutive backup intervals.
        PruneBacklog = "prune-backlog" => "backup",
        /// A snapshot is [untrusted](backup.md#trusted-snapshots), possibly because of
        /// [tampering](../security.md#if-your-cluster-is-compromised).
        SnapshotsDoubtful = "snapshots-doubtful" => "backup",
        /// In two consecutive backups, [at least two clusters](monitoring.md#several-clusters) had a
        /// problem.
        TwoClustersUnhealthy = "two-clusters-unhealthy" => "backup",
        /// The same for at least three clusters.
        ThreeClustersUnhealthy = "three-clusters-unhealthy" => "backup",
        /// An event was undeliverable or failed all retries, and is in the failure queue.
        FailureQueueNotEmpty = "failure-queue-not-empty" => "backup",
        /// Two consecutive runs of `copy` [failed](copy.md#problems). Requires `CopyFromRegion`.
        CopyFailed = "copy-failed" => "copy",
        /// `CopyAge` has grown beyond three copy intervals or, with `Schedule=on`, has been missing for
        /// about that long.
        CopyTooOld = "copy-too-old" => "copy",
        /// For three copy intervals, an etcd cluster has had no verified copy at all.
        CopyMissing = "copy-missing" => "copy",
        /// A [readiness check](readiness.md) failed. Clears without an email about 26 hours after
        /// the last failure.
        NotReady = "not-ready" => "restore",
        /// The daily readiness check of `recover` crashed or timed out. Requires `Recover=on`.
        RecoverCheckFailed = "recover-check-failed" => "recover",
        /// The `restore` function failed, or its readiness check crashed.
        RestoreFailed = "restore-failed" => "restore",
        /// A restore or undo stopped partway, including one started from the dashboard.
        RestoreInterrupted = "restore-interrupted" => "restore",
        /// The `verify` function failed.
        VerifyFailed = "verify-failed" => "verify",
        /// `verify` could not process an [EC2 snapshot
        /// notification](verify.md#automatic-verification).
        NotificationFailed = "notification-failed" => "verify",
        /// An EC2 snapshot notification could not be queued for `verify`.
        NotificationLost = "notification-lost" => "verify",
        /// `verify` found a snapshot that etcd could not start from.
        SnapshotCorrupt = "snapshot-corrupt" => "verify",
        /// etcd's [data was replaced](verify.md#detecting-replaced-data) without a volume restore
        /// by this tool.
        DataReplaced = "data-replaced" => "verify",
        /// `verify` found an [unsupported](verify.md#verdicts) snapshot in the last day.
        SnapshotUnsupported = "snapshot-unsupported" => "verify",
        /// The `export` function failed.
        ExportFailed = "export-failed" => "export",
        /// For two hours, etcd-manager's latest backup has been older than
        /// `StoreBackupMaxAgeMinutes`, or `export` has been unable to check it.
        StoreBackupTooOld = "store-backup-too-old" => "export",
        /// etcd-manager would fail to restore its latest backup.
        StoreBackupUnsound = "store-backup-unsound" => "export",
    }
}
