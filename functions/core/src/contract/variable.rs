//! The functions' settings: variables of the environment, and flags in a terminal.

/// A variable.
#[derive(Debug, Clone, Copy)]
pub struct Variable {
    /// The page in `docs/reference` whose table has it.
    pub page: &'static str,
    /// Its name.
    pub name: &'static str,
    /// What it has if it is absent, in Markdown.
    pub default: &'static str,
    /// What it means, in Markdown. Links are relative to `docs/reference`.
    pub about: &'static str,
}

/// The value of a variable that is absent. Empty if it has no default.
#[must_use]
pub fn default_of(name: &str) -> &'static str {
    let variable = VARIABLES.iter().find(|variable| variable.name == name);
    variable
        .and_then(|variable| variable.default.strip_prefix('`')?.strip_suffix('`'))
        .unwrap_or_default()
}

/// All variables.
pub const VARIABLES: &[Variable] = &[
    Variable {
        page: "backup",
        name: "CLUSTERS",
        default: "`*`",
        about: "`*`, or names of kops clusters, separated by commas",
    },
    Variable {
        page: "backup",
        name: "RETENTION",
        default: "`keep-last=3,keep-hourly=24,keep-daily=7,keep-weekly=4,keep-monthly=12`",
        about: "Which complete points to keep, in the words of restic's `forget`. There are also \
                `keep-yearly` and `keep-within=7d` (or `1y2m3d4h`). Times are UTC",
    },
    Variable {
        page: "backup",
        name: "PRUNE",
        default: "`on`",
        about: "`off` pauses all deletion",
    },
    Variable {
        page: "backup",
        name: "SLOT",
        default: "`1h`",
        about: "The schedule's period. It must divide 24 h",
    },
    Variable {
        page: "backup",
        name: "MAX_PRUNE",
        default: "`30`",
        about: "The most snapshots that one run deletes of one etcd cluster, at least 1. Whole \
                points go, oldest first",
    },
    Variable {
        page: "backup",
        name: "MAX_SKEW",
        default: "`5s`",
        about: "A point with a larger skew is reported as *skewed*. Nothing else follows from it",
    },
    Variable {
        page: "backup",
        name: "CONCURRENCY",
        default: "`16`",
        about: "Calls to AWS at the same time, from 1 to 256",
    },
    Variable {
        page: "backup",
        name: "SNAPSHOT_RATE",
        default: "`100/5`",
        about: "EC2's limit for `CreateSnapshot` and for `DeleteSnapshot` in this account and \
                region: calls at once, and calls per second after that. Raise it if AWS has \
                raised yours",
    },
    Variable {
        page: "backup",
        name: "EVENT_BUS",
        default: "`default`",
        about: "Name or ARN of the bus for [events](#events-metrics-and-alarms). An empty value \
                sends none, as does a terminal without this setting",
    },
    Variable {
        page: "backup",
        name: "DOCS",
        default: "none",
        about: "The address of the folder that contains `docs/`, for links in responses, errors \
                and notifications",
    },
    Variable {
        page: "backup",
        name: "SNAPSHOT_TAGS",
        default: "none",
        about: "`key=value,…` for every snapshot: [required \
                tags](../deploy.md#accounts-that-require-tags)",
    },
    Variable {
        page: "backup",
        name: "COPY_LABELS",
        default: "`on`",
        about: "`off`: snapshots do not get the volume's custom tags. A restore still writes them \
                on the new volume, at its end",
    },
    Variable {
        page: "restore",
        name: "MODES",
        default: "`all`",
        about: "`look` allows only `list` and `plan`, and refuses other modes before any call",
    },
    Variable {
        page: "restore",
        name: "VOLUME_TAGS",
        default: "none",
        about: "`key=value,…` for every new volume: [required \
                tags](../deploy.md#accounts-that-require-tags)",
    },
    Variable {
        page: "restore",
        name: "FOREIGN_SNAPSHOTS",
        default: "`off`",
        about: "Which snapshots without this tool's tags may be restored: `off` none, `account` \
                those of this account, `any` also those that other accounts share with it",
    },
    Variable {
        page: "verify, with a table of its values",
        name: "VERIFY",
        default: "`3h`",
        about: "What is read without being asked: `all`, `3h`, `daily` or `off`",
    },
    Variable {
        page: "export",
        name: "STORE",
        default: "none",
        about: "Where the stores are: `s3://<bucket>/<prefix>`, with `{cluster}` and \
                `{etcd_cluster}` in the prefix, and a `/` between them. kops uses `s3://<state \
                store>/{cluster}/backups/etcd/{etcd_cluster}`",
    },
    Variable {
        page: "export",
        name: "STORE_REGION",
        default: "the function's",
        about: "The bucket's region",
    },
    Variable {
        page: "export",
        name: "STORE_KMS_KEY",
        default: "as the bucket says",
        about: "ARN or id of the KMS key that encrypts what is written",
    },
    Variable {
        page: "export",
        name: "EXPORT",
        default: "`off`",
        about: "[Automatic exports](#automatic-exports): `off`, `daily` or `all`",
    },
];
