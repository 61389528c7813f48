//! The configuration of `backup`.

use etcd_backup_core::backup::CallRate;
use etcd_backup_core::model::point::retention::Policy;
use etcd_backup_core::model::settings::BackupSettings;

use super::reader::{Configuration, InvalidConfiguration, ON_OFF, Reader, Shared, period, whole};

/// The configuration of `backup`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupConfig {
    /// `CLUSTERS`, `CONCURRENCY`, `EVENT_BUS`.
    pub shared: Shared,
    /// `RETENTION`, `PRUNE`, `SLOT`, `MAX_PRUNE`, `MAX_SKEW`, `SNAPSHOT_TAGS`, `COPY_LABELS`.
    pub settings: BackupSettings,
    /// `SNAPSHOT_RATE`.
    pub snapshot_rate: CallRate,
}

impl Configuration for BackupConfig {
    const VARIABLES: &[&str] = &[
        "RETENTION",
        "PRUNE",
        "SLOT",
        "MAX_PRUNE",
        "MAX_SKEW",
        "SNAPSHOT_TAGS",
        "COPY_LABELS",
        "SNAPSHOT_RATE",
    ];

    fn read(variable: impl Fn(&str) -> Option<String>) -> Result<Self, InvalidConfiguration> {
        let mut read = Reader {
            variable,
            invalid: Vec::new(),
        };
        let shared = read.shared();
        let policy = read.value("RETENTION", |text| {
            Policy::parse(text).map_err(|error| error.to_string())
        });
        let prune = read.word("PRUNE", ON_OFF);
        let period = read.value("SLOT", period);
        let max_prune = read.value("MAX_PRUNE", |text| whole(text, 1_000_000));
        let max_skew = read.max_skew();
        let tags = read.tags("SNAPSHOT_TAGS");
        let rate = read.value("SNAPSHOT_RATE", call_rate);
        let (Some(shared), Some(policy), Some(prune), Some(period)) =
            (shared, policy, prune, period)
        else {
            return Err(InvalidConfiguration(read.invalid));
        };
        let (
            Some(max_prune),
            Some(max_skew),
            Some((required_tags, copy_labels)),
            Some(snapshot_rate),
        ) = (max_prune, max_skew, tags, rate)
        else {
            return Err(InvalidConfiguration(read.invalid));
        };
        let max_prune = max_prune as usize;
        let settings = BackupSettings {
            policy,
            prune,
            period,
            max_prune,
            max_skew,
            required_tags,
            copy_labels,
        };
        Ok(Self {
            shared,
            settings,
            snapshot_rate,
        })
    }
}

/// EC2's limit for `CreateSnapshot` and for `DeleteSnapshot`: the size of its token bucket, and how
/// many tokens it gets per second.
fn call_rate(text: &str) -> Result<CallRate, String> {
    let read = |(bucket, refill)| {
        Some(CallRate {
            bucket: whole(bucket, 100_000).ok()?,
            refill: whole(refill, 1000).ok()?,
        })
    };
    let wrong = || format!("`{text}` is not a burst and a rate of calls a second, such as 100/5");
    text.split_once('/').and_then(read).ok_or_else(wrong)
}

#[cfg(test)]
mod tests {
    use etcd_backup_core::model::ec2::ids::Cluster;
    use etcd_backup_core::model::ec2::scope::ClusterSet;
    use etcd_backup_core::model::ec2::slot::Period;
    use jiff::SignedDuration;

    use super::*;

    fn read(variables: &[(&str, &str)]) -> Result<BackupConfig, String> {
        let find = |name: &str| {
            variables
                .iter()
                .find(|(key, _)| *key == name)
                .map(|(_, value)| (*value).to_owned())
        };
        BackupConfig::read(find).map_err(|error| error.to_string())
    }

    #[test]
    fn an_empty_environment_is_the_documented_default() {
        let config = read(&[]).unwrap();
        assert_eq!(config.shared.clusters, ClusterSet::All);
        let policy =
            Policy::parse("keep-last=3,keep-hourly=24,keep-daily=7,keep-weekly=4,keep-monthly=12");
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
    fn an_empty_bus_sends_no_events_no_tags_are_none_and_any_other_empty_value_is_an_error() {
        assert_eq!(read(&[("EVENT_BUS", "")]).unwrap().shared.event_bus, None);
        assert_eq!(read(&[("SNAPSHOT_TAGS", "")]), read(&[]));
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
            let error = read(&[(name, "")]).unwrap_err();
            assert!(
                error.starts_with(&format!("{name}: is empty; omit it to use its default `")),
                "{error}"
            );
        }
    }

    #[test]
    fn every_bad_value_is_in_one_message() {
        let error = read(&[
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
                "{name} in {error}"
            );
        }
    }

    #[test]
    fn good_values_are_taken() {
        let arn = "arn:aws:events:eu-central-1:123456789012:event-bus/ops";
        let config = read(&[
            ("CLUSTERS", "a.example.com, b.example.com"),
            ("SLOT", "30m"),
            ("EVENT_BUS", arn),
        ])
        .unwrap();
        let names = ["a.example.com", "b.example.com"].map(|name| Cluster::parse(name).unwrap());
        assert_eq!(config.shared.clusters, ClusterSet::Named(names.into()));
        assert_eq!(
            Some(config.settings.period),
            Period::new(SignedDuration::from_mins(30))
        );
        assert_eq!(config.shared.event_bus.as_deref(), Some(arn));
    }
}
