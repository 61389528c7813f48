//! Configuration from the environment.
//!
//! An absent variable takes its default. An empty one is an error, except for `EVENT_BUS`,
//! `SNAPSHOT_TAGS`, `VOLUME_TAGS`, `STORE_REGION` and `STORE_KMS_KEY`.

mod backup;
mod console;
mod copy;
mod export;
mod lenient;
mod reader;
mod recover;
mod restore;
mod store;
mod verify;

pub use backup::{BackupConfig, SnapshotLocks};
pub use console::ConsoleConfig;
pub use copy::CopyConfig;
pub use export::ExportConfig;
pub use lenient::{LenientConfig, is_non_essential};
pub use reader::{EnvConfig, InvalidConfiguration, SharedConfig, from_env};
pub use recover::RecoverConfig;
pub use restore::{AllowedModes, ReadOnlyRestoreConfig, RestoreConfig};
pub use store::StoreConfig;
pub use verify::VerifyConfig;

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::collections::BTreeSet;

    use super::*;

    fn assert_reads_declared_variables<C: EnvConfig>() {
        let read = RefCell::new(BTreeSet::new());
        drop(C::read(|name| {
            read.borrow_mut().insert(name.to_owned());
            None
        }));
        assert_eq!(
            read.into_inner(),
            C::VARIABLES
                .iter()
                .chain(C::METRIC_VARIABLES)
                .chain(SharedConfig::VARIABLES)
                .map(|variable| variable.name.to_owned())
                .collect()
        );
    }

    /// The CLI derives its flags from the declared variables.
    #[test]
    fn configs_declare_every_variable_they_read() {
        assert_reads_declared_variables::<SharedConfig>();
        assert_reads_declared_variables::<BackupConfig>();
        assert_reads_declared_variables::<RestoreConfig>();
        assert_reads_declared_variables::<ReadOnlyRestoreConfig>();
        assert_reads_declared_variables::<VerifyConfig>();
        assert_reads_declared_variables::<ExportConfig>();
    }
}
