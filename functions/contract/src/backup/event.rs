//! The event that is sent by hand.

event! {
    /// An event sent by hand. Unknown fields are refused, because a misspelt `dry_run` must not start a backup.
    pub struct Event {
        /// Backs up only this kops cluster.
        cluster: String = Described("all in `CLUSTERS`"),
        /// Backs up only the etcd cluster with this name, such as `main`, `events` or `cilium`.
        etcd_cluster: String = Described("all"),
        /// Pins the new recovery point with the tag `etcd-backup/keep`. A pinned point is not
        /// deleted until you remove that tag.
        keep: bool = Switch(false),
        /// After the backup, also deletes the old recovery points of the selected clusters. With
        /// `PRUNE=off`, nothing is deleted.
        prune: bool = Switch(false),
        /// Deletes old recovery points, and takes no snapshot. Use this when the account has
        /// reached its quota of snapshots in the region (`SnapshotLimitExceeded`). With
        /// `PRUNE=off`, nothing is deleted.
        only_prune: bool = Switch(false),
        /// Confirms that you removed members from an etcd cluster on purpose. Once the new recovery
        /// point is complete, `backup` expects only the members that are in that point, and no
        /// longer reports the removed members as missing.
        accept_members: bool = Switch(false),
        /// Takes no backup, and instead confirms that you [deleted the cluster on
        /// purpose](#a-deleted-cluster). It needs `cluster`, and deletes nothing.
        accept_deletion: bool = Switch(false),
        /// Takes no backup, and instead confirms that [etcd's data was replaced on
        /// purpose](#replaced-data). It needs `cluster`, and deletes nothing.
        accept_data: bool = Switch(false),
        /// Takes no backup, and instead [migrates the recovery points that version 0.1
        /// took](../upgrade.md#from-01). You need this only once.
        migrate: bool = Switch(false),
        /// Reports which snapshots would be taken, deleted and kept, and why. A dry run changes
        /// nothing, and sends no event or metric.
        dry_run: bool = Switch(false),
    }
}
