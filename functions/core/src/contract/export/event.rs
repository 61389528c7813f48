//! The event that is sent by hand.

use crate::contract::defaults;

event! {
    /// An event. Which fields belong together, and their defaults, are in docs/reference/export.md.
    pub struct Event {
        /// What is asked for.
        mode: Mode = Described("`export`; `list` if the event is `{}`"),
        /// The kops cluster.
        cluster: String = Described("needed, unless you give a `snapshot`, or list"),
        /// `main`, `events`, `cilium` or another one.
        etcd_cluster: String = Described("needed, unless you give a `snapshot`, or list"),
        /// Its time, or `latest`: the newest point without a [flaw](backup.md#which-snapshots-count) that has a finished snapshot
        /// which is not in the archive tier, and which `verify` did not find corrupt or unsupported. The point need not
        /// be complete, since an export holds one member.
        recovery_point: String = Value(defaults::LATEST),
        /// Whose database. Members that `verify` found `ok` come first, then unread ones, and among these the greatest
        /// revision. If one turns out to be bad, `export` takes the next, and warns.
        member: String = Described("the best one"),
        /// Exports this snapshot, which `backup` must have taken in this account.
        snapshot: String,
        /// Exports what `verify` calls `degraded`.
        allow_degraded: bool = Switch(false),
        /// For a list: the most backups, and the most recovery points, of each etcd cluster.
        limit: u32 = Number(defaults::LIMIT),
        /// The backup to restore.
        backup: String,
        /// Restores the backup although the store does not show [whether this etcd-manager
        /// can](#which-etcd-manager-can-restore-it).
        allow_unknown_etcd_manager: bool = Switch(false),
        /// Only in an `apply`: the plan that it applies.
        plan: String,
    }
}

names! {
    /// What is asked for.
    pub enum Mode {
        /// Copy a db into the store.
        Export = "export",
        /// List the store's backups beside the recovery points.
        List = "list",
        /// Show the command that would restore a backup, and whether it may be written.
        Restore = "restore",
        /// Write that command.
        Apply = "apply",
    }
}
