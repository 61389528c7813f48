//! The configuration of `verify`.

use etcd_backup_contract::variable::{self, EnvVariable};
use etcd_backup_core::model::ec2::slot::SlotInterval;
use etcd_backup_core::verify::{VerifyPolicy, VerifySchedule, VerifySettings};

use super::reader::{ConfigReader, EnvConfig, InvalidConfiguration, SharedConfig, parse_period};

/// The configuration of `verify`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifyConfig {
    /// The settings common to all functions.
    pub shared: SharedConfig,
    /// Settings from `CLUSTERS`, `VERIFY` and `SLOT`.
    pub settings: VerifySettings,
}

impl EnvConfig for VerifyConfig {
    const VARIABLES: &[EnvVariable] = &[variable::VERIFY, variable::SLOT];

    fn read(lookup: impl Fn(&str) -> Option<String>) -> Result<Self, InvalidConfiguration> {
        let mut reader = ConfigReader::new(lookup);
        let shared = reader.shared();
        let make_schedule = reader.keyword(variable::VERIFY, VERIFY_MODES);
        let slot = reader.value(variable::SLOT, parse_period);
        match (shared, make_schedule, slot) {
            (Some(shared), Some(make_schedule), Some(slot)) => {
                let settings = VerifySettings {
                    clusters: shared.clusters.clone(),
                    policy: make_schedule(slot),
                };
                Ok(Self { shared, settings })
            }
            _ => Err(reader.into_error()),
        }
    }
}

/// Builds the verification schedule for a `VERIFY` value from the backup interval (`SLOT`).
type ScheduleFn = fn(SlotInterval) -> VerifyPolicy;

pub(super) const VERIFY_MODES: &[(&str, ScheduleFn)] = &[
    ("all", |_| VerifyPolicy::All),
    ("3h", |slot| {
        VerifyPolicy::Periodic(VerifySchedule {
            every: SlotInterval::THREE_HOURS,
            slot,
        })
    }),
    ("daily", |slot| {
        VerifyPolicy::Periodic(VerifySchedule {
            every: SlotInterval::DAY,
            slot,
        })
    }),
    ("off", |_| VerifyPolicy::Off),
];
