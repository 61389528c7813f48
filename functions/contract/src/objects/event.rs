//! The event for a manual `objects` invocation.

use crate::defaults;

event! {
    /// A request to `objects`. docs/reference/objects.md says which fields belong together, and
    /// lists their defaults.
    pub struct Event {
        /// The operation: `get`, `diff`, `find`, `list` or `log`.
        mode: Mode = Value(Mode::List.name()),
        /// The kops cluster name.
        cluster: String = Described("required, unless you give a `snapshot`"),
        /// The etcd cluster name. kops stores Kubernetes Events in `events`.
        etcd_cluster: String = Value(defaults::ETCD_CLUSTER),
        /// The recovery point time, or `latest` for the latest readable point.
        recovery_point: String = Value(defaults::LATEST),
        /// A snapshot to read instead of a recovery point. `backup` or `copy` must have
        /// created it in this account.
        snapshot: String,
        /// Reads the objects as of this time in [the history](undelete.md#revision-history), to the
        /// second. Use instead of `recovery_point`.
        as_of: String,
        /// Reads the objects at this etcd revision in [the history](undelete.md#revision-history),
        /// even if compacted. Use instead of `recovery_point`.
        revision: u64,
        /// Selects this namespace and its objects.
        namespace: String = Described("all"),
        /// Selects several namespaces. Replaces `namespace`.
        namespaces: Vec<String>,
        /// Selects kinds, as in kubectl: `Deployment`, `deployments.apps` or `deploy,svc`.
        kind: String = Described("all"),
        /// Selects objects with this name.
        name: String = Described("all"),
        /// A label selector, such as `app=shop,tier!=cache`.
        selector: String = Described("all"),
        /// Kinds or objects to omit, such as `secret` or `cm/settings`.
        exclude: Vec<String>,
        /// The API server's `--etcd-prefix`. Required only if the database has several prefixes.
        etcd_prefix: String = Described("the only prefix in the database"),
        /// Includes Secrets and their contents.
        secrets: bool = Switch(false),
        /// Returns objects as stored, including the generated objects and fields normally omitted
        /// for `kubectl apply`.
        as_stored: bool = Switch(false),
        /// For `diff`: the recovery point to compare with.
        to: String,
        /// For `diff`: the snapshot to compare with.
        to_snapshot: String,
        /// For `diff`: the time to compare with.
        to_as_of: String,
        /// For `diff`: the revision to compare with.
        to_revision: u64,
        /// For `log`: the start of the time range.
        since: String = Described("24 hours before `until`"),
        /// For `log`: the end of the time range.
        until: String = Described("now"),
        /// For `log`: selects changes made by this field manager, such as `kubectl-edit`.
        changed_by: String = Described("all"),
        /// For `find`: searches recovery points before this time.
        before: String = Described("now"),
    }
}

names! {
    /// The operation: `get`, `diff`, `find`, `list` or `log`.
    pub enum Mode {
        /// Returns the objects, ready for `kubectl apply`.
        Get = "get",
        /// Shows added, removed and changed objects.
        Diff = "diff",
        /// Finds the latest recovery point that contains an object.
        Find = "find",
        /// Counts objects by kind and namespace.
        List = "list",
        /// Lists deletions and changes with their times.
        Log = "log",
    }
}
