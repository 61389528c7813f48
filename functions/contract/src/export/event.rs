//! The event for a manual `export` invocation.

use crate::defaults;

event! {
    /// A request to `export`. docs/reference/export.md says which fields belong together, and lists
    /// their defaults.
    pub struct Event {
        /// The operation: `export`, `list`, `restore` or `apply`.
        mode: Mode = Described("`export`; `list` for `{}`, or with `limit`"),
        /// The kops cluster name.
        cluster: String = Described("required, except with `snapshot` or in `list` mode"),
        /// The etcd cluster, such as `main`, `events` or `cilium`.
        etcd_cluster: String = Described("required, except with `snapshot` or in `list` mode"),
        /// The time of the recovery point to export, or `latest` for [the latest
        /// data](objects.md#which-snapshot-is-read). The point can be incomplete, because only one
        /// member is exported.
        recovery_point: String = Value(defaults::LATEST),
        /// The member to export. Defaults to the member with the latest data. If its database is
        /// damaged, the next best member is used, with a warning.
        member: String = Described("the best member"),
        /// A snapshot to export instead of a recovery point. `backup` or `copy` must have
        /// created it in this account.
        snapshot: String,
        /// Exports a snapshot even if its verdict is `degraded`.
        allow_degraded: bool = Switch(false),
        /// The maximum number of backups, and of recovery points, listed per etcd cluster.
        limit: u32 = Number(defaults::LIMIT),
        /// The name of the backup to restore, from `list` mode.
        backup: String,
        /// Restores the backup even if [etcd-manager's
        /// compatibility](#etcd-manager-compatibility) is unknown.
        allow_unknown_etcd_manager: bool = Switch(false),
        /// The ID of the plan to apply, filled in by the plan's response.
        plan: String,
    }
}

names! {
    /// The operation: `export`, `list`, `restore` or `apply`.
    pub enum Mode {
        /// Copy the database of a snapshot into the store.
        Export = "export",
        /// List the store's backups beside the recovery points.
        List = "list",
        /// Plan a restore: show the command that would make etcd-manager restore a backup, and any
        /// refusals.
        Restore = "restore",
        /// Write the planned restore command into the store.
        Apply = "apply",
    }
}
