//! The metrics in CloudWatch.

/// The namespace of all metrics.
pub const NAMESPACE: &str = "EtcdVolumeBackup";

explained! {
    /// A metric. Without dimensions, it covers all etcd clusters. While something is wrong with an etcd cluster,
    /// `MembersMissing` and `RecoveryPointAge` are also written for it alone.
    pub enum Metric {
        /// Expected members without a volume that could be snapshotted.
        MembersMissing = "MembersMissing" => "backup",
        /// Members whose log stood still between the last two points that `verify` has read, while the others' grew.
        MembersStalled = "MembersStalled" => "backup",
        /// Seconds since the newest complete point that is not known to be corrupt. If there is none: since the oldest
        /// volume was made. While an etcd cluster's first points are pending: since the first of them.
        RecoveryPointAge = "RecoveryPointAge" => "backup",
        /// Seconds since the newest complete point of which every member is `ok` and that can be restored as a whole.
        /// If there is none: since the oldest volume was made.
        VerifiedPointAge = "VerifiedPointAge" => "backup",
        /// Milliseconds between the first and the last snapshot of a point.
        RecoveryPointSkew = "RecoveryPointSkew" => "backup",
        /// Snapshots that `backup` took.
        SnapshotsCreated = "SnapshotsCreated" => "backup",
        /// Members that ended without a sound snapshot.
        SnapshotsFailed = "SnapshotsFailed" => "backup",
        /// Snapshots that `backup` deleted.
        SnapshotsPruned = "SnapshotsPruned" => "backup",
        /// Snapshots that should be gone, and are not.
        PruneBacklog = "PruneBacklog" => "backup",
        /// [Doubtful](backup.md#which-snapshots-count) snapshots.
        SnapshotsDoubtful = "SnapshotsDoubtful" => "backup",
        /// Snapshots that `verify` read and judged, whatever the verdict.
        SnapshotsVerified = "SnapshotsVerified" => "verify",
        /// Of these, the corrupt ones.
        SnapshotsCorrupt = "SnapshotsCorrupt" => "verify",
        /// Of these, those that could not be read.
        SnapshotsUnsupported = "SnapshotsUnsupported" => "verify",
        /// Etcd clusters that have [other data than before](verify.md#other-data-than-before), although no restore made
        /// new volumes.
        DataReplaced = "DataReplaced" => "verify",
        /// Notifications of EC2 that `verify` could not handle. It is written only if there are some.
        NotificationsFailed = "NotificationsFailed" => "verify",
        /// Restores that were applied.
        RestoresApplied = "RestoresApplied" => "restore",
        /// Restores that were undone.
        RestoresUndone = "RestoresUndone" => "restore",
        /// Restores, or their undos, that stopped before their end.
        RestoresInterrupted = "RestoresInterrupted" => "restore",
        /// Databases that `export` copied into the store.
        BackupsExported = "BackupsExported" => "export",
        /// Seconds since etcd-manager's newest backup, of the etcd cluster where it is oldest.
        StoreBackupAge = "StoreBackupAge" => "export",
        /// Backups in the store that no etcd-manager could restore.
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
