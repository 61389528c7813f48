//! The event that is sent by hand.

use crate::defaults;

event! {
    /// A request to `export`. docs/reference/export.md says which fields belong together, and lists
    /// their defaults.
    pub struct Event {
        /// What to do: `export`, `list`, `restore` or `apply`.
        mode: Mode = Described("`export`; `list` if the event is `{}`"),
        /// The name of the kops cluster.
        cluster: String = Described("required, except with `snapshot` or in `list` mode"),
        /// The name of the etcd cluster, such as `main`, `events` or `cilium`.
        etcd_cluster: String = Described("required, except with `snapshot` or in `list` mode"),
        /// The time of the recovery point to export, or `latest` for the point with [the newest
        /// data](objects.md#which-snapshot-is-read). The point need not be complete, because an
        /// export contains the database of only one member.
        recovery_point: String = Value(defaults::LATEST),
        /// The member whose database is exported. By default, it is the member with the newest
        /// data. If that member's database turns out to be bad, `export` takes the next member, and
        /// warns.
        member: String = Described("the best member"),
        /// Exports this snapshot instead of a recovery point. `backup` must have taken the snapshot
        /// in this account.
        snapshot: String,
        /// Exports a snapshot even if its verdict is `degraded`.
        allow_degraded: bool = Switch(false),
        /// In the mode `list`: the maximum number of backups, and of recovery points, that are
        /// shown for each etcd cluster.
        limit: u32 = Number(defaults::LIMIT),
        /// The name of the backup that etcd-manager is to restore, as the mode `list` shows it.
        backup: String,
        /// Restores the backup although the store does not show [whether your version of
        /// etcd-manager can restore it](#which-etcd-manager-can-restore-it).
        allow_unknown_etcd_manager: bool = Switch(false),
        /// Only in an `apply`: identifies the plan that is applied. The plan's response fills this
        /// in.
        plan: String,
    }
}

names! {
    /// What to do: `export`, `list`, `restore` or `apply`.
    pub enum Mode {
        /// Copy the database of a snapshot into the store.
        Export = "export",
        /// List the store's backups beside the recovery points.
        List = "list",
        /// Plan a restore: show the command that would make etcd-manager restore a backup, and
        /// whether anything speaks against it.
        Restore = "restore",
        /// Write the planned restore command into the store.
        Apply = "apply",
    }
}
