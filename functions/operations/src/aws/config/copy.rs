//! The configuration of `copy`.

use etcd_backup_contract::error::InvalidInput;
use etcd_backup_contract::variable::{self, EnvVariable};
use etcd_backup_core::backup::CallRate;
use etcd_backup_core::copy::CopySettings;
use etcd_backup_core::model::ec2::ids::Region;
use etcd_backup_core::model::ec2::required_tags;
use etcd_backup_core::model::ec2::slot::SlotInterval;
use etcd_backup_core::verify::VerifyPolicy;
use jiff::SignedDuration;

use super::backup::{SnapshotLocks, parse_call_rate, parse_max_prune, parse_retention};
use super::reader::{
    ConfigReader, EnvConfig, InvalidConfiguration, ON_OFF, SharedConfig, parse_period,
};
use super::verify::VERIFY_MODES;

/// The variable in which Lambda names the function's own region.
const OWN_REGION: &str = "AWS_REGION";

/// The configuration of `copy`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopyConfig {
    /// The settings common to all functions.
    pub shared: SharedConfig,
    /// What to copy and to keep.
    pub settings: CopySettings,
    /// The rate limit for deletions, from `SNAPSHOT_RATE`.
    pub snapshot_rate: CallRate,
    /// The value of `SNAPSHOT_LOCKS`.
    pub locks: SnapshotLocks,
}

impl EnvConfig for CopyConfig {
    const VARIABLES: &[EnvVariable] = &[
        variable::COPY_FROM_REGION,
        variable::COPY_INTERVAL,
        variable::COPY_RETENTION,
        variable::COPY_KMS_KEY,
        variable::PRUNE,
        variable::MAX_PRUNE,
        variable::SNAPSHOT_LOCKS,
        variable::SNAPSHOT_RATE,
        variable::SNAPSHOT_TAGS,
        variable::VERIFY,
    ];

    fn read(lookup: impl Fn(&str) -> Option<String>) -> Result<Self, InvalidConfiguration> {
        let own_region = lookup(OWN_REGION);
        let mut reader = ConfigReader::new(lookup);
        let config = Self::from_reader(&mut reader, own_region.as_deref());
        let config = config.filter(|_| !reader.has_errors());
        config.ok_or_else(|| reader.into_error())
    }
}

impl CopyConfig {
    fn from_reader(
        reader: &mut ConfigReader<impl Fn(&str) -> Option<String>>,
        own_region: Option<&str>,
    ) -> Option<Self> {
        let shared = reader.shared();
        let source = parse_source(&reader.raw_value(variable::COPY_FROM_REGION), own_region);
        let source = reader.check(variable::COPY_FROM_REGION.name, source);
        let interval = reader.value(variable::COPY_INTERVAL, parse_interval);
        let policy = reader.value(variable::COPY_RETENTION, parse_retention);
        let kms_key = reader.kms_key(variable::COPY_KMS_KEY);
        let prune = reader.keyword(variable::PRUNE, ON_OFF);
        let max_prune = reader.value(variable::MAX_PRUNE, parse_max_prune);
        let locks = reader.keyword(variable::SNAPSHOT_LOCKS, SnapshotLocks::KEYWORDS);
        let snapshot_rate = reader.value(variable::SNAPSHOT_RATE, parse_call_rate);
        let required_tags = required_tags::parse(&reader.raw_value(variable::SNAPSHOT_TAGS));
        let required_tags = reader.check(variable::SNAPSHOT_TAGS.name, required_tags);
        let verify = reader.keyword(variable::VERIFY, VERIFY_MODES);

        // Return early only after reading every variable, so that all errors are recorded.
        Some(Self {
            shared: shared?,
            settings: CopySettings {
                source: source?,
                interval: interval?,
                policy: policy?,
                kms_key,
                prune: prune?,
                max_prune: max_prune?,
                required_tags: required_tags?,
                is_verified: verify?(interval?) != VerifyPolicy::Off,
            },
            snapshot_rate: snapshot_rate?,
            locks: locks?,
        })
    }
}

fn parse_source(text: &str, own_region: Option<&str>) -> Result<Region, String> {
    let region = Region::parse(text.trim()).map_err(|error| error.to_string())?;
    if own_region == Some(region.as_str()) {
        return Err(format!("`{region}` is this function's own region"));
    }
    Ok(region)
}

fn parse_interval(text: &str) -> Result<SlotInterval, InvalidInput> {
    let is_whole_hours =
        |length: SignedDuration| SignedDuration::from_hours(length.as_hours()) == length;
    match parse_period(text) {
        Ok(interval) if is_whole_hours(interval.length()) => Ok(interval),
        _ => {
            Err(format!("`{text}` is not a number of hours that divides a day, such as 6h").into())
        }
    }
}
