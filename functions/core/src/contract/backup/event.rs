//! The event that is sent by hand.

event! {
    /// An event sent by hand. Unknown fields are refused, because a misspelt `dry_run` must not start a backup.
    pub struct Event {
        /// One kops cluster.
        cluster: String = Described("all in `CLUSTERS`"),
        /// `main`, `events`, `cilium` or another one.
        etcd_cluster: String = Described("all"),
        /// Pins the new recovery point with the tag `etcd-backup/keep`. It is never deleted until you remove the tag.
        keep: bool = Switch(false),
        /// Also deletes old points, of the clusters that the event is about. `PRUNE=off` overrides it.
        prune: bool = Switch(false),
        /// Deletes old points without taking a snapshot, for when the region has no room for another one
        /// (`SnapshotLimitExceeded`). `PRUNE=off` overrides it.
        only_prune: bool = Switch(false),
        /// Says that an etcd cluster has fewer members than before on purpose. Once this point is complete, `backup`
        /// expects only these members.
        accept_members: bool = Switch(false),
        /// Takes over the recovery points of version 0.1, [once](../upgrade.md#from-01), and does nothing else.
        migrate: bool = Switch(false),
        /// Says what would be taken, deleted and kept, and why. It changes nothing, and sends no event or metric.
        dry_run: bool = Switch(false),
    }
}
