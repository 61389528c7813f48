//! The event for a manual invocation.

event! {
    /// A manual event. Unknown fields are refused, because a misspelled `dry_run` must not start a
    /// backup.
    pub struct Event {
        /// Backs up only this kops cluster.
        cluster: String = Described("all that are not excluded"),
        /// Backs up only this etcd cluster, such as `main`.
        etcd_cluster: String = Described("all"),
        /// Pins the new recovery point until you remove its `etcd-backup/keep` tag.
        keep: bool = Switch(false),
        /// Also deletes the selected clusters' expired points, unless `PRUNE=off`.
        prune: bool = Switch(false),
        /// Prunes without taking a backup, unless `PRUNE=off`. Use it after
        /// `SnapshotLimitExceeded`.
        only_prune: bool = Switch(false),
        /// Confirms that you removed members. Once the new point is complete, they are no longer
        /// reported missing.
        accept_members: bool = Switch(false),
        /// Confirms that you [deleted the cluster](#deleted-clusters). Requires `cluster`. Takes
        /// and deletes no snapshots.
        accept_deletion: bool = Switch(false),
        /// Confirms that you [replaced etcd's data](#replaced-data). Requires `cluster`. Takes and
        /// deletes no snapshots.
        accept_data: bool = Switch(false),
        /// Runs the one-time [migration of version 0.1 recovery points](../upgrade.md#from-01)
        /// instead of a backup.
        migrate: bool = Switch(false),
        /// Reports what would be taken, deleted and kept. Changes nothing, and sends no events or
        /// metrics.
        dry_run: bool = Switch(false),
    }
}
