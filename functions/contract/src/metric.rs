//! CloudWatch metrics.

/// The namespace of all metrics.
pub const NAMESPACE: &str = "EtcdVolumeBackup";

explained! {
    /// A CloudWatch metric. Without dimensions, it covers all etcd clusters. `MembersMissing` and
    /// `RecoveryPointAge` are also published separately for each etcd cluster that has a problem.
    pub enum Metric {
        /// etcd clusters that have lost quorum because of missing, failed or damaged volumes.
        QuorumsLost = "QuorumsLost" => "console",
        /// kops clusters that count toward one of [seven alarms](monitoring.md#several-clusters).
        ClustersUnhealthy = "ClustersUnhealthy" => "backup",
        /// Members without a volume that can be snapshotted.
        MembersMissing = "MembersMissing" => "backup",
        /// Members whose WAL did not grow between the last two points that `verify` read, while
        /// other members' WALs grew.
        MembersStalled = "MembersStalled" => "backup",
        /// Members in which `verify` last found a full volume or database, damage, or files that
        /// etcd-manager cannot start from. A member with a blank volume counts if it has not joined
        /// after 30 minutes. Detached members count if too few are attached for quorum. All members
        /// count if voters are missing or `main` has stopped writing.
        MembersNotWorking = "MembersNotWorking" => "backup",
        /// Age in seconds of the latest complete point not marked corrupt. Falls back to the age of
        /// the oldest volume, or of a new cluster's first pending point.
        RecoveryPointAge = "RecoveryPointAge" => "backup",
        /// Age in seconds of the latest complete point whose members are all `ok` and consistent.
        /// Falls back to the age of the oldest volume.
        VerifiedPointAge = "VerifiedPointAge" => "backup",
        /// Milliseconds between a point's first and last snapshot.
        RecoveryPointSkew = "RecoveryPointSkew" => "backup",
        /// Snapshots taken.
        SnapshotsCreated = "SnapshotsCreated" => "backup",
        /// Members without a usable snapshot after the run.
        SnapshotsFailed = "SnapshotsFailed" => "backup",
        /// Expired snapshots deleted.
        SnapshotsPruned = "SnapshotsPruned" => "backup",
        /// Expired snapshots not yet deleted.
        PruneBacklog = "PruneBacklog" => "backup",
        /// [Untrusted](backup.md#trusted-snapshots) snapshots.
        SnapshotsDoubtful = "SnapshotsDoubtful" => "backup",
        /// Age in seconds of the data in the latest verified [copy](copy.md), or the latest whole
        /// one with `Verify=off`. 0 if there is none.
        CopyAge = "CopyAge" => "copy",
        /// etcd clusters that have no such copy.
        CopiesMissing = "CopiesMissing" => "copy",
        /// Snapshots checked, regardless of the result.
        SnapshotsVerified = "SnapshotsVerified" => "verify",
        /// Snapshots found `corrupt`, except for the first one of a new member whose volume is
        /// still blank.
        SnapshotsCorrupt = "SnapshotsCorrupt" => "verify",
        /// Snapshots found `unsupported`.
        SnapshotsUnsupported = "SnapshotsUnsupported" => "verify",
        /// etcd clusters with [replaced data](verify.md#detecting-replaced-data).
        DataReplaced = "DataReplaced" => "verify",
        /// EC2 snapshot notifications that could not be processed. Omitted when zero.
        NotificationsFailed = "NotificationsFailed" => "verify",
        /// 1 if a readiness check of `restore` or `recover` failed, otherwise 0.
        NotReady = "NotReady" => "restore",
        /// Restores applied. An event that changes nothing does not count.
        RestoresApplied = "RestoresApplied" => "restore",
        /// Restores undone.
        RestoresUndone = "RestoresUndone" => "restore",
        /// Restores and undos that stopped partway.
        RestoresInterrupted = "RestoresInterrupted" => "restore",
        /// Databases exported to S3.
        BackupsExported = "BackupsExported" => "export",
        /// Age in seconds of etcd-manager's latest backup (the maximum across etcd clusters that are
        /// not parked).
        StoreBackupAge = "StoreBackupAge" => "export",
        /// Checked backups that no etcd-manager version could restore.
        StoreBackupsUnsound = "StoreBackupsUnsound" => "export",
    }
}

names! {
    /// A CloudWatch metric unit.
    pub enum Unit {
        /// A plain count.
        Count = "Count",
        /// Seconds, used for ages.
        Seconds = "Seconds",
        /// Milliseconds, used for snapshot skew.
        Milliseconds = "Milliseconds",
    }
}

impl Metric {
    /// Returns the metric's CloudWatch unit.
    #[must_use]
    pub fn unit(self) -> Unit {
        match self {
            Self::RecoveryPointAge
            | Self::VerifiedPointAge
            | Self::CopyAge
            | Self::StoreBackupAge => Unit::Seconds,
            Self::RecoveryPointSkew => Unit::Milliseconds,
            _ => Unit::Count,
        }
    }
}
