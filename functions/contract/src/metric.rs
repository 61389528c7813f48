//! The metrics in CloudWatch.

/// The namespace of all metrics.
pub const NAMESPACE: &str = "EtcdVolumeBackup";

explained! {
    /// A metric. Without dimensions, it covers all etcd clusters. While something is wrong with an etcd cluster,
    /// `MembersMissing` and `RecoveryPointAge` are also written for it alone.
    pub enum Metric {
        /// The number of etcd clusters that have lost quorum to missing, failed or damaged volumes.
        /// Damage counts once `verify` has found it. The metric ignores stopped nodes, accepted
        /// deletions, attached volumes that were never verified, and restores or recoveries that
        /// started within the last six hours and are not finished.
        QuorumsLost = "QuorumsLost" => "console",
        /// The number of members that should have a volume, but have no volume of which `backup`
        /// can take a snapshot.
        MembersMissing = "MembersMissing" => "backup",
        /// The number of members whose raft log did not grow between the last two recovery points
        /// that `verify` read, while the logs of the other members did.
        MembersStalled = "MembersStalled" => "backup",
        /// The number of members in whose last snapshot `verify` found a full volume, a full
        /// database, damage, or files from which etcd-manager cannot start. If the members whose
        /// volumes are attached to a node are too few for a quorum, the other members count too.
        /// All members count if voters are missing, or if `main` has stopped writing.
        MembersNotWorking = "MembersNotWorking" => "backup",
        /// The age in seconds of the newest complete recovery point that is not known to be
        /// corrupt. If an etcd cluster has no such point, the metric is the age of that cluster's
        /// oldest volume. While the very first points of a new etcd cluster are still pending, the
        /// metric is the age of the earliest pending point.
        RecoveryPointAge = "RecoveryPointAge" => "backup",
        /// The age in seconds of the newest complete recovery point in which `verify` found every
        /// member `ok`, and whose members can be restored together. If an etcd cluster has no such
        /// point, the metric is the age of that cluster's oldest volume.
        VerifiedPointAge = "VerifiedPointAge" => "backup",
        /// The time in milliseconds between the first and the last snapshot of a recovery point.
        RecoveryPointSkew = "RecoveryPointSkew" => "backup",
        /// The number of snapshots that the run took.
        SnapshotsCreated = "SnapshotsCreated" => "backup",
        /// The number of members that had no usable snapshot at the end of the run.
        SnapshotsFailed = "SnapshotsFailed" => "backup",
        /// The number of old snapshots that the run deleted.
        SnapshotsPruned = "SnapshotsPruned" => "backup",
        /// The number of snapshots that are due for deletion, but that the run did not delete.
        PruneBacklog = "PruneBacklog" => "backup",
        /// The number of [doubtful](backup.md#which-snapshots-count) snapshots: those that have
        /// this tool's tags, but fail a check of their origin.
        SnapshotsDoubtful = "SnapshotsDoubtful" => "backup",
        /// The number of snapshots to which `verify` gave a verdict, whether good or bad.
        SnapshotsVerified = "SnapshotsVerified" => "verify",
        /// The number of snapshots that got the verdict `corrupt`.
        SnapshotsCorrupt = "SnapshotsCorrupt" => "verify",
        /// The number of snapshots that got the verdict `unsupported`, because `verify` does not
        /// know how to read them.
        SnapshotsUnsupported = "SnapshotsUnsupported" => "verify",
        /// The number of etcd clusters whose [data were
        /// replaced](verify.md#other-data-than-before), although this tool restored no volumes.
        DataReplaced = "DataReplaced" => "verify",
        /// The number of EC2's snapshot notifications that `verify` could not handle. This metric
        /// is not written while the number is zero.
        NotificationsFailed = "NotificationsFailed" => "verify",
        /// 1 if a [readiness check](readiness.md) of `restore` or `recover` was `not_ready`, and
        /// otherwise 0.
        NotReady = "NotReady" => "restore",
        /// The number of restores that were applied.
        RestoresApplied = "RestoresApplied" => "restore",
        /// The number of restores that were undone.
        RestoresUndone = "RestoresUndone" => "restore",
        /// The number of restores and undos that stopped before their end.
        RestoresInterrupted = "RestoresInterrupted" => "restore",
        /// The number of databases that `export` copied into the store.
        BackupsExported = "BackupsExported" => "export",
        /// The age in seconds of etcd-manager's newest backup. With several etcd clusters, the
        /// highest of these ages is reported.
        StoreBackupAge = "StoreBackupAge" => "export",
        /// The number of backups in the store that failed the check by `export`, because no version
        /// of etcd-manager could restore them.
        StoreBackupsUnsound = "StoreBackupsUnsound" => "export",
    }
}

names! {
    /// The unit of a metric, as CloudWatch names it.
    pub enum Unit {
        /// A number of things.
        Count = "Count",
        /// An age.
        Seconds = "Seconds",
        /// A skew.
        Milliseconds = "Milliseconds",
    }
}

impl Metric {
    /// Its unit.
    #[must_use]
    pub fn unit(self) -> Unit {
        match self {
            Self::RecoveryPointAge | Self::VerifiedPointAge | Self::StoreBackupAge => Unit::Seconds,
            Self::RecoveryPointSkew => Unit::Milliseconds,
            _ => Unit::Count,
        }
    }
}
