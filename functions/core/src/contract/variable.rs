//! The functions' settings: variables of the environment, and flags in a terminal.

use super::defaults::WhenAbsent;

/// A variable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Variable {
    /// The page in `docs/reference` whose table has it. `None` if a page explains it in its text.
    pub page: Option<&'static str>,
    /// Its name.
    pub name: &'static str,
    /// What it means if it is absent.
    pub default: WhenAbsent,
    /// What it means, in Markdown. Links are relative to `docs/reference`.
    pub about: &'static str,
}

/// The kops clusters that the functions work on.
pub const CLUSTERS: Variable = Variable {
    page: Some("backup"),
    name: "CLUSTERS",
    default: WhenAbsent::Value("*"),
    about: "`*`, or names of kops clusters, separated by commas",
};

/// The retention policy.
pub const RETENTION: Variable = Variable {
    page: Some("backup"),
    name: "RETENTION",
    default: WhenAbsent::Value(
        "keep-last=3,keep-hourly=24,keep-daily=7,keep-weekly=4,keep-monthly=12",
    ),
    about: "Which complete points to keep, in the words of restic's `forget`. There are also \
            `keep-yearly` and `keep-within=7d` (or `1y2m3d4h`). Times are UTC",
};

/// Whether `backup` deletes old points.
pub const PRUNE: Variable = Variable {
    page: Some("backup"),
    name: "PRUNE",
    default: WhenAbsent::Value("on"),
    about: "`off` pauses all deletion",
};

/// The period of the schedule.
pub const SLOT: Variable = Variable {
    page: Some("backup"),
    name: "SLOT",
    default: WhenAbsent::Value("1h"),
    about: "The schedule's period. It must divide 24 h",
};

/// The limit on the deletions of one run.
pub const MAX_PRUNE: Variable = Variable {
    page: Some("backup"),
    name: "MAX_PRUNE",
    default: WhenAbsent::Value("30"),
    about: "The most snapshots that one run deletes of one etcd cluster, at least 1. Whole points \
            go, oldest first",
};

/// From when a point counts as skewed.
pub const MAX_SKEW: Variable = Variable {
    page: Some("backup"),
    name: "MAX_SKEW",
    default: WhenAbsent::Value("5s"),
    about: "A point with a larger skew is reported as *skewed*. Nothing else follows from it",
};

/// The limit on simultaneous calls.
pub const CONCURRENCY: Variable = Variable {
    page: Some("backup"),
    name: "CONCURRENCY",
    default: WhenAbsent::Value("16"),
    about: "Calls to AWS at the same time, from 1 to 256",
};

/// How fast EC2 takes and deletes snapshots.
pub const SNAPSHOT_RATE: Variable = Variable {
    page: Some("backup"),
    name: "SNAPSHOT_RATE",
    default: WhenAbsent::Value("100/5"),
    about: "EC2's limit for `CreateSnapshot` and for `DeleteSnapshot` in this account and region: \
            calls at once, and calls per second after that. Raise it if AWS has raised yours",
};

/// Where notifications go.
pub const EVENT_BUS: Variable = Variable {
    page: Some("backup"),
    name: "EVENT_BUS",
    default: WhenAbsent::Value("default"),
    about: "Name or ARN of the bus for [events](#events-metrics-and-alarms). An empty value sends \
            none, as does a terminal without this setting",
};

/// What stands before the path of each link.
pub const DOCS: Variable = Variable {
    page: Some("backup"),
    name: "DOCS",
    default: WhenAbsent::Described("none"),
    about: "The address of the folder that contains `docs/`, for links in responses, errors and \
            notifications",
};

/// The tags that the account requires of snapshots.
pub const SNAPSHOT_TAGS: Variable = Variable {
    page: Some("backup"),
    name: "SNAPSHOT_TAGS",
    default: WhenAbsent::Described("none"),
    about: "`key=value,…` for every snapshot: [required \
            tags](../deploy.md#accounts-that-require-tags)",
};

/// Whether snapshots get their volume's custom tags.
pub const COPY_LABELS: Variable = Variable {
    page: Some("backup"),
    name: "COPY_LABELS",
    default: WhenAbsent::Value("on"),
    about: "`off`: snapshots do not get the volume's custom tags. A restore still writes them on \
            the new volume, at its end",
};

/// Whether `restore` may change anything.
pub const MODES: Variable = Variable {
    page: Some("restore"),
    name: "MODES",
    default: WhenAbsent::Value("all"),
    about: "`look` allows only `list` and `plan`, and refuses other modes before any call",
};

/// The tags that the account requires of volumes.
pub const VOLUME_TAGS: Variable = Variable {
    page: Some("restore"),
    name: "VOLUME_TAGS",
    default: WhenAbsent::Described("none"),
    about: "`key=value,…` for every new volume: [required \
            tags](../deploy.md#accounts-that-require-tags)",
};

/// Whether others' snapshots may be restored.
pub const FOREIGN_SNAPSHOTS: Variable = Variable {
    page: Some("restore"),
    name: "FOREIGN_SNAPSHOTS",
    default: WhenAbsent::Value("off"),
    about: "Which snapshots without this tool's tags may be restored: `off` none, `account` those \
            of this account, `any` also those that other accounts share with it",
};

/// Which points `verify` reads by itself. Its page has a table of the values.
pub const VERIFY: Variable = Variable {
    page: None,
    name: "VERIFY",
    default: WhenAbsent::Value("3h"),
    about: "What is read without being asked: `all`, `3h`, `daily` or `off`",
};

/// The place of etcd-manager's stores.
pub const STORE: Variable = Variable {
    page: Some("export"),
    name: "STORE",
    default: WhenAbsent::Described("none"),
    about: "Where the stores are: `s3://<bucket>/<prefix>`, with `{cluster}` and `{etcd_cluster}` \
            in the prefix, and a `/` between them. kops uses `s3://<state \
            store>/{cluster}/backups/etcd/{etcd_cluster}`",
};

/// The region of the stores.
pub const STORE_REGION: Variable = Variable {
    page: Some("export"),
    name: "STORE_REGION",
    default: WhenAbsent::Described("the function's"),
    about: "The bucket's region",
};

/// The key for what is written into the stores.
pub const STORE_KMS_KEY: Variable = Variable {
    page: Some("export"),
    name: "STORE_KMS_KEY",
    default: WhenAbsent::Described("as the bucket says"),
    about: "ARN or id of the KMS key that encrypts what is written",
};

/// Which points `export` copies by itself.
pub const EXPORT: Variable = Variable {
    page: Some("export"),
    name: "EXPORT",
    default: WhenAbsent::Value("off"),
    about: "[Automatic exports](#automatic-exports): `off`, `daily` or `all`",
};

/// All variables, in the order of the tables and of the help.
pub const VARIABLES: &[Variable] = &[
    CLUSTERS,
    RETENTION,
    PRUNE,
    SLOT,
    MAX_PRUNE,
    MAX_SKEW,
    CONCURRENCY,
    SNAPSHOT_RATE,
    EVENT_BUS,
    DOCS,
    SNAPSHOT_TAGS,
    COPY_LABELS,
    MODES,
    VOLUME_TAGS,
    FOREIGN_SNAPSHOTS,
    VERIFY,
    STORE,
    STORE_REGION,
    STORE_KMS_KEY,
    EXPORT,
];
