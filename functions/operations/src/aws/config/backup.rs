//! The configuration of `backup`.

use etcd_backup_contract::error::InvalidInput;
use etcd_backup_contract::variable::{self, EnvVariable};
use etcd_backup_core::backup::CallRate;
use etcd_backup_core::model::point::retention::RetentionPolicy;
use etcd_backup_core::model::settings::BackupSettings;

use super::reader::{
    ConfigReader, EnvConfig, InvalidConfiguration, ON_OFF, SharedConfig, TagConfig, parse_keyword,
    parse_period, parse_positive_int,
};
use super::verify::VERIFY_MODES;

/// Upper bound for `MAX_PRUNE`.
const MAX_PRUNE_LIMIT: u32 = 1_000_000;
/// Maximum burst size in `SNAPSHOT_RATE`.
const MAX_BURST: u32 = 100_000;
/// Maximum calls per second in `SNAPSHOT_RATE`.
const MAX_REFILL_RATE: u32 = 1000;

/// The configuration of `backup`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupConfig {
    /// The settings common to all functions.
    pub shared: SharedConfig,
    /// Settings from `RETENTION`, `PRUNE`, `SLOT`, `MAX_PRUNE`, `MAX_SKEW`, `SNAPSHOT_TAGS`,
    /// `COPY_LABELS`, `COPY_FROM_REGION` and `VERIFY`.
    pub settings: BackupSettings,
    /// The rate limit for snapshot calls, from `SNAPSHOT_RATE`.
    pub snapshot_rate: CallRate,
    /// The value of `SNAPSHOT_LOCKS`.
    pub locks: SnapshotLocks,
}

/// Whether snapshot locks are looked up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SnapshotLocks {
    /// Look them up, and pause pruning if that fails.
    Check,
    /// Assume that there are none.
    Ignore,
}

impl SnapshotLocks {
    pub(super) const KEYWORDS: &[(&str, Self)] =
        &[("check", Self::Check), ("ignore", Self::Ignore)];
}

impl EnvConfig for BackupConfig {
    const VARIABLES: &[EnvVariable] = &[
        variable::RETENTION,
        variable::PRUNE,
        variable::SLOT,
        variable::MAX_PRUNE,
        variable::SNAPSHOT_LOCKS,
        variable::MAX_SKEW,
        variable::SNAPSHOT_TAGS,
        variable::COPY_LABELS,
        variable::SNAPSHOT_RATE,
        variable::COPY_FROM_REGION,
    ];
    const METRIC_VARIABLES: &[EnvVariable] = &[variable::VERIFY];

    fn read(lookup: impl Fn(&str) -> Option<String>) -> Result<Self, InvalidConfiguration> {
        let mut reader = ConfigReader::new(lookup);
        Self::from_reader(&mut reader).ok_or_else(|| reader.into_error())
    }

    fn note_invalid_setting(&mut self) {
        self.settings.has_invalid_setting = true;
    }
}

impl BackupConfig {
    pub(super) fn from_reader(
        reader: &mut ConfigReader<impl Fn(&str) -> Option<String>>,
    ) -> Option<Self> {
        let shared = reader.shared();
        let policy = reader.value(variable::RETENTION, parse_retention);
        let prune = reader.keyword(variable::PRUNE, ON_OFF);
        let period = reader.value(variable::SLOT, parse_period);
        let max_prune = reader.value(variable::MAX_PRUNE, parse_max_prune);
        let max_skew = reader.max_skew();
        let tagging = reader.tag_config(variable::SNAPSHOT_TAGS);
        let snapshot_rate = reader.value(variable::SNAPSHOT_RATE, parse_call_rate);
        let locks = reader.keyword(variable::SNAPSHOT_LOCKS, SnapshotLocks::KEYWORDS);

        let is_standby = !reader
            .raw_value(variable::COPY_FROM_REGION)
            .trim()
            .is_empty();
        // Return early only after reading every variable, so that all errors are recorded.
        let TagConfig {
            required_tags,
            copy_labels,
        } = tagging?;
        let interval = period?;
        // An invalid value is left for `verify` to report, and must not stop the backups.
        let verify = parse_keyword(&reader.raw_value(variable::VERIFY), VERIFY_MODES).ok();
        let settings = BackupSettings {
            policy: policy?,
            prune: prune?,
            has_invalid_setting: false,
            interval,
            verification_lag: verify.and_then(|policy| policy(interval).lag()),
            max_prune: max_prune?,
            max_skew: max_skew?,
            required_tags,
            copy_custom_tags: copy_labels,
            is_standby,
        };
        Some(Self {
            shared: shared?,
            settings,
            snapshot_rate: snapshot_rate?,
            locks: locks?,
        })
    }
}

pub(super) fn parse_retention(text: &str) -> Result<RetentionPolicy, InvalidInput> {
    RetentionPolicy::parse(text).map_err(|error| error.to_string().into())
}

pub(super) fn parse_max_prune(text: &str) -> Result<usize, InvalidInput> {
    Ok(parse_positive_int(text, MAX_PRUNE_LIMIT)? as usize)
}

/// Parses EC2's rate limit for `CreateSnapshot` and `DeleteSnapshot`: the token bucket size and the
/// refill rate per second.
pub(super) fn parse_call_rate(text: &str) -> Result<CallRate, InvalidInput> {
    if let Some((bucket, refill)) = text.split_once('/')
        && let Ok(bucket) = parse_positive_int(bucket, MAX_BURST)
        && let Ok(refill) = parse_positive_int(refill, MAX_REFILL_RATE)
    {
        return Ok(CallRate { bucket, refill });
    }
    Err(
        format!("`{text}` is not a burst size and a rate in calls per second, such as 100/5")
            .into(),
    )
}

#[cfg(test)]
mod tests {
    use etcd_backup_core::model::ec2::ids::Cluster;
    use etcd_backup_core::model::ec2::scope::ClusterSet;
    use etcd_backup_core::model::ec2::slot::SlotInterval;
    use jiff::SignedDuration;

    use super::*;

    fn read_config(variables: &[(&str, &str)]) -> Result<BackupConfig, String> {
        let find = |name: &str| {
            variables
                .iter()
                .find(|(key, _)| *key == name)
                .map(|(_, value)| (*value).to_owned())
        };
        BackupConfig::read(find).map_err(|error| error.to_string())
    }

    #[test]
    fn empty_environment_gives_documented_defaults() {
        let config = read_config(&[]).unwrap();
        assert_eq!(config.shared.clusters, ClusterSet::ALL);
        let policy = RetentionPolicy::parse(
            "keep-last=3,keep-hourly=24,keep-daily=7,keep-weekly=4,keep-monthly=12",
        );
        assert_eq!(config.settings.policy, policy.unwrap());
        assert_eq!(config.settings.max_prune, 30);
        assert_eq!(config.settings.max_skew, SignedDuration::from_secs(5));
        assert_eq!(
            (config.settings.prune, config.shared.concurrency),
            (true, 16)
        );
        assert_eq!(
            config.snapshot_rate,
            CallRate {
                bucket: 100,
                refill: 5
            }
        );
        assert_eq!(config.shared.event_bus.as_deref(), Some("default"));
    }

    #[test]
    fn only_event_bus_and_tags_may_be_empty() {
        assert_eq!(
            read_config(&[("EVENT_BUS", "")]).unwrap().shared.event_bus,
            None
        );
        assert_eq!(read_config(&[("SNAPSHOT_TAGS", "")]), read_config(&[]));
        for name in [
            "CLUSTERS",
            "RETENTION",
            "PRUNE",
            "SLOT",
            "MAX_PRUNE",
            "MAX_SKEW",
            "COPY_LABELS",
            "SNAPSHOT_RATE",
            "CONCURRENCY",
        ] {
            let error = read_config(&[(name, "")]).unwrap_err();
            assert!(
                error.starts_with(&format!("{name}: is empty; omit it to use its default `")),
                "{error}"
            );
        }
    }

    #[test]
    fn error_lists_every_invalid_variable() {
        let error = read_config(&[
            ("CLUSTERS", "k8s.example.com,,"),
            ("RETENTION", "keep-last=0"),
            ("PRUNE", "yes"),
            ("SLOT", "7h"),
            ("MAX_PRUNE", "0"),
            ("MAX_SKEW", "-1s"),
            ("SNAPSHOT_RATE", "100/0"),
            ("SNAPSHOT_TAGS", "Name=x"),
            ("COPY_LABELS", "yes"),
            ("CONCURRENCY", "many"),
            ("EVENT_BUS", "a bus"),
        ])
        .unwrap_err();
        for name in [
            "CLUSTERS",
            "CONCURRENCY",
            "EVENT_BUS",
            "RETENTION",
            "PRUNE",
            "SLOT",
            "MAX_PRUNE",
            "MAX_SKEW",
            "SNAPSHOT_TAGS",
            "COPY_LABELS",
            "SNAPSHOT_RATE",
        ] {
            assert_eq!(
                format!("; {error}").matches(&format!("; {name}: ")).count(),
                1,
                "{name} should appear exactly once in: {error}"
            );
        }
    }

    #[test]
    fn parses_valid_values() {
        let arn = "arn:aws:events:eu-central-1:123456789012:event-bus/ops";
        let config = read_config(&[
            ("CLUSTERS", "a.example.com, b.example.com"),
            ("SLOT", "30m"),
            ("EVENT_BUS", arn),
        ])
        .unwrap();
        let names = ["a.example.com", "b.example.com"].map(|name| Cluster::parse(name).unwrap());
        assert_eq!(config.shared.clusters, ClusterSet::listed(names.into()));
        assert_eq!(
            Some(config.settings.interval),
            SlotInterval::new(SignedDuration::from_mins(30))
        );
        assert_eq!(config.shared.event_bus.as_deref(), Some(arn));
    }
}
