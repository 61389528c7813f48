//! The configuration of `verify`.

use etcd_backup_core::model::ec2::slot::Period;
use etcd_backup_core::verify::{Periodic, Reads, Settings};

use super::reader::{Configuration, InvalidConfiguration, Reader, Shared, period};

/// The configuration of `verify`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifyConfig {
    /// `CLUSTERS`, `CONCURRENCY`, `EVENT_BUS`.
    pub shared: Shared,
    /// `CLUSTERS`, `VERIFY`, `SLOT`.
    pub settings: Settings,
}

impl Configuration for VerifyConfig {
    const VARIABLES: &[&str] = &["VERIFY", "SLOT"];

    fn read(variable: impl Fn(&str) -> Option<String>) -> Result<Self, InvalidConfiguration> {
        let mut read = Reader {
            variable,
            invalid: Vec::new(),
        };
        let shared = read.shared();
        let of_slot = read.word("VERIFY", READS);
        let slot = read.value("SLOT", period);
        match (shared, of_slot, slot) {
            (Some(shared), Some(of_slot), Some(slot)) => {
                let settings = Settings {
                    clusters: shared.clusters.clone(),
                    reads: of_slot(slot),
                };
                Ok(Self { shared, settings })
            }
            _ => Err(InvalidConfiguration(read.invalid)),
        }
    }
}

/// What `VERIFY` means for this `SLOT`.
type OfSlot = fn(Period) -> Reads;

const READS: &[(&str, OfSlot)] = &[
    ("all", |_| Reads::All),
    ("3h", |slot| {
        Reads::Periodic(Periodic {
            every: Period::THREE_HOURS,
            slot,
        })
    }),
    ("daily", |slot| {
        Reads::Periodic(Periodic {
            every: Period::DAY,
            slot,
        })
    }),
    ("off", |_| Reads::Off),
];
