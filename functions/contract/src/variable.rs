//! Settings, which are environment variables for the Lambda functions and flags for the CLI.

use super::defaults::DefaultValue;

/// The definition of a setting's environment variable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EnvVariable {
    /// The environment variable's name.
    pub name: &'static str,
    /// The default used when the variable is unset.
    pub default: DefaultValue,
    /// The help text for the corresponding CLI flag.
    pub about: &'static str,
}

/// The kops clusters that the functions work on.
pub const CLUSTERS: EnvVariable = EnvVariable {
    name: "CLUSTERS",
    default: DefaultValue::Value("*"),
    about: "The kops clusters to work on: their names, separated by commas, or `*` for all",
};

/// The clusters that scheduled runs leave out.
pub const EXCLUDE_CLUSTERS: EnvVariable = EnvVariable {
    name: "EXCLUDE_CLUSTERS",
    default: DefaultValue::Described("none"),
    about: "The clusters to leave out unless you name one, separated by commas. `*` stands for any \
            characters, as in `ci-*`",
};

/// The clusters that may be stopped.
pub const PARKED_CLUSTERS: EnvVariable = EnvVariable {
    name: "PARKED_CLUSTERS",
    default: DefaultValue::Described("none"),
    about: "The clusters whose nodes may be stopped, separated by commas. `*` stands for any \
            characters, as in `dev-*`",
};

/// The retention policy.
pub const RETENTION: EnvVariable = EnvVariable {
    name: "RETENTION",
    default: DefaultValue::Value(
        "keep-last=3,keep-hourly=24,keep-daily=7,keep-weekly=4,keep-monthly=12",
    ),
    about: "Which complete recovery points to keep. The rules are those of restic's `forget` \
            command. You can also use `keep-yearly`, and `keep-within` with a duration such as \
            `7d` or `1y2m3d4h`. Days, weeks and months are counted in UTC",
};

/// Whether `backup` deletes old points.
pub const PRUNE: EnvVariable = EnvVariable {
    name: "PRUNE",
    default: DefaultValue::Value("on"),
    about: "With `off`, `backup` does not delete old recovery points",
};

/// The backup interval.
pub const SLOT: EnvVariable = EnvVariable {
    name: "SLOT",
    default: DefaultValue::Value("1h"),
    about: "The backup interval. It must divide evenly into 24 hours",
};

/// The maximum number of snapshots that one run deletes per etcd cluster.
pub const MAX_PRUNE: EnvVariable = EnvVariable {
    name: "MAX_PRUNE",
    default: DefaultValue::Value("30"),
    about: "The maximum number of snapshots that one run deletes per etcd cluster, at least 1. A \
            run deletes whole recovery points, oldest first",
};

/// Whether pruning looks up snapshot locks. The stack never sets it.
pub const SNAPSHOT_LOCKS: EnvVariable = EnvVariable {
    name: "SNAPSHOT_LOCKS",
    default: DefaultValue::Value("check"),
    about: "With `ignore`, pruning assumes that no snapshot is locked. Use it only with endpoints \
            that have no snapshot locks, such as moto",
};

/// The threshold above which a recovery point is reported as skewed.
pub const MAX_SKEW: EnvVariable = EnvVariable {
    name: "MAX_SKEW",
    default: DefaultValue::Value("5s"),
    about: "If more time than this passes between the first and the last snapshot of a recovery \
            point, the point is reported as skewed. This has no other effect",
};

/// The maximum number of concurrent AWS calls.
pub const CONCURRENCY: EnvVariable = EnvVariable {
    name: "CONCURRENCY",
    default: DefaultValue::Value("16"),
    about: "The maximum number of concurrent calls to AWS, from 1 to 256",
};

/// EC2's rate limit for creating and deleting snapshots.
pub const SNAPSHOT_RATE: EnvVariable = EnvVariable {
    name: "SNAPSHOT_RATE",
    default: DefaultValue::Value("100/5"),
    about: "EC2's rate limit for `CreateSnapshot` and for `DeleteSnapshot` in this account and \
            region: the burst size, then the sustained calls per second. Increase these if AWS \
            has raised your limit",
};

/// The EventBridge bus that receives notifications.
pub const EVENT_BUS: EnvVariable = EnvVariable {
    name: "EVENT_BUS",
    default: DefaultValue::Value("default"),
    about: "The name or ARN of the EventBridge bus that receives result events. If empty, no \
            events are sent. The default does not apply on the command line: a command sends \
            events only if this is set explicitly",
};

/// The base URL for documentation links.
pub const DOCS: EnvVariable = EnvVariable {
    name: "DOCS",
    default: DefaultValue::Described("none"),
    about: "The URL of the folder that contains `docs/`. Links to the documentation in responses, \
            errors and notifications begin with this URL",
};

/// The `recover` function, or empty if the stack has none.
pub const RECOVER_FUNCTION: EnvVariable = EnvVariable {
    name: "RECOVER_FUNCTION",
    default: DefaultValue::Described("none"),
    about: "The stack's `recover` function. If empty, the dashboard does not offer recovery, and \
            the status offers a manual restore first",
};

/// Tags that the account requires on snapshots.
pub const SNAPSHOT_TAGS: EnvVariable = EnvVariable {
    name: "SNAPSHOT_TAGS",
    default: DefaultValue::Described("none"),
    about: "Extra tags for every snapshot, as `key=value,…`, for accounts that require tags",
};

/// Whether snapshots get their volume's custom tags.
pub const COPY_LABELS: EnvVariable = EnvVariable {
    name: "COPY_LABELS",
    default: DefaultValue::Value("on"),
    about: "Whether a volume's custom tags (those not owned by kops or this tool) are copied to \
            its snapshots. With `off`, they are not, but a restored volume still gets them at the \
            end of the restore",
};

/// Whether `restore` may change anything.
pub const MODES: EnvVariable = EnvVariable {
    name: "MODES",
    default: DefaultValue::Value("all"),
    about: "With `look`, the function accepts only the `list` and `plan` modes. It refuses \
            `apply` and `undo` before making any AWS call",
};

/// Tags that the account requires on volumes.
pub const VOLUME_TAGS: EnvVariable = EnvVariable {
    name: "VOLUME_TAGS",
    default: DefaultValue::Described("none"),
    about: "Extra tags for every new volume, as `key=value,…`, for accounts that require tags",
};

/// Whether snapshots from other tools may be restored.
pub const FOREIGN_SNAPSHOTS: EnvVariable = EnvVariable {
    name: "FOREIGN_SNAPSHOTS",
    default: DefaultValue::Value("off"),
    about: "Which snapshots may be restored even though they lack this tool's tags. `off` allows \
            none, `account` allows those that this account owns, and `any` also allows those that \
            other accounts share with this account",
};

/// The recovery points to verify automatically.
pub const VERIFY: EnvVariable = EnvVariable {
    name: "VERIFY",
    default: DefaultValue::Value("all"),
    about: "Which recovery points are verified automatically: `all`, one every three hours \
            (`3h`), one a day (`daily`), or none (`off`)",
};

/// The region from which `copy` pulls recovery points.
pub const COPY_FROM_REGION: EnvVariable = EnvVariable {
    name: "COPY_FROM_REGION",
    default: DefaultValue::Described("none"),
    about: "The region that this one is a standby for. If set, a backup does not fail because a \
            named cluster has nothing in this region",
};
/// The copy interval.
pub const COPY_INTERVAL: EnvVariable = EnvVariable {
    name: "COPY_INTERVAL",
    default: DefaultValue::Value("6h"),
    about: "One recovery point is copied per interval. It must be whole hours that divide a day",
};
/// The retention policy for copies.
pub const COPY_RETENTION: EnvVariable = EnvVariable {
    name: "COPY_RETENTION",
    default: DefaultValue::Value("keep-last=4,keep-daily=7,keep-weekly=4"),
    about: "Which copies to keep, in the same format as `RETENTION`",
};
/// The KMS key for copies.
pub const COPY_KMS_KEY: EnvVariable = EnvVariable {
    name: "COPY_KMS_KEY",
    default: DefaultValue::Described("the region's default key"),
    about: "The KMS key for the copies of encrypted snapshots",
};
/// The S3 location of etcd-manager's backup stores.
pub const STORE: EnvVariable = EnvVariable {
    name: "STORE",
    default: DefaultValue::Described("none"),
    about: "Where etcd-manager keeps its backups: `s3://<bucket>/<prefix>`. The prefix must \
            contain `{cluster}` and `{etcd_cluster}`, with a `/` between them. kops uses \
            `s3://<state store>/{cluster}/backups/etcd/{etcd_cluster}`",
};

/// The region of the backup store's bucket.
pub const STORE_REGION: EnvVariable = EnvVariable {
    name: "STORE_REGION",
    default: DefaultValue::Described("detected"),
    about: "The region of the store's bucket, in case S3 does not report it",
};

/// The KMS key for files written to the backup stores.
pub const STORE_KMS_KEY: EnvVariable = EnvVariable {
    name: "STORE_KMS_KEY",
    default: DefaultValue::Described("the bucket's default encryption"),
    about: "The ARN or id of the KMS key that encrypts the files that `export` writes to `STORE`",
};

/// A separate location for exports.
pub const EXPORT_STORE: EnvVariable = EnvVariable {
    name: "EXPORT_STORE",
    default: DefaultValue::Described("the same as `STORE`"),
    about: "Where exports go, in the same format as `STORE`",
};

/// The KMS key for exports to `EXPORT_STORE`.
pub const EXPORT_STORE_KMS_KEY: EnvVariable = EnvVariable {
    name: "EXPORT_STORE_KMS_KEY",
    default: DefaultValue::Described("the bucket's default encryption"),
    about: "The ARN or id of the KMS key that encrypts exports to a separate `EXPORT_STORE`",
};

/// The recovery points to export automatically.
pub const EXPORT: EnvVariable = EnvVariable {
    name: "EXPORT",
    default: DefaultValue::Value("off"),
    about: "Which recovery points are exported automatically: none (`off`), the first of each day \
            (`daily`), or every verified one (`all`)",
};

/// The state machine that repeatedly invokes the `recover` function.
pub const STATE_MACHINE: EnvVariable = EnvVariable {
    name: "STATE_MACHINE",
    default: DefaultValue::Described("none"),
    about: "The ARN of the state machine that an `apply` starts",
};

/// The dashboard URL included in a recovery's result email.
pub const DASHBOARD: EnvVariable = EnvVariable {
    name: "DASHBOARD",
    default: DefaultValue::Described("none"),
    about: "The URL of the dashboard, for the result email",
};

/// All variables, in the order that the CLI help lists them.
pub const VARIABLES: &[EnvVariable] = &[
    CLUSTERS,
    EXCLUDE_CLUSTERS,
    PARKED_CLUSTERS,
    RETENTION,
    PRUNE,
    SLOT,
    MAX_PRUNE,
    SNAPSHOT_LOCKS,
    MAX_SKEW,
    CONCURRENCY,
    SNAPSHOT_RATE,
    EVENT_BUS,
    DOCS,
    RECOVER_FUNCTION,
    SNAPSHOT_TAGS,
    COPY_LABELS,
    MODES,
    VOLUME_TAGS,
    FOREIGN_SNAPSHOTS,
    VERIFY,
    COPY_FROM_REGION,
    COPY_INTERVAL,
    COPY_RETENTION,
    COPY_KMS_KEY,
    STORE,
    STORE_REGION,
    STORE_KMS_KEY,
    EXPORT_STORE,
    EXPORT_STORE_KMS_KEY,
    EXPORT,
    STATE_MACHINE,
    DASHBOARD,
];
