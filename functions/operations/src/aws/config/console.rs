//! The configuration of `console`.

use etcd_backup_contract::variable::{RECOVER_FUNCTION, Variable};

use super::backup::BackupConfig;
use super::reader::{Configuration, InvalidConfiguration};

/// The configuration of `console`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsoleConfig {
    /// The settings of `backup`, which tell what its next run will keep.
    pub backup: BackupConfig,
    /// Whether `RECOVER_FUNCTION` is set. Its value is not used, because no setting may point a
    /// button at another function.
    pub has_recover: bool,
}

impl Configuration for ConsoleConfig {
    const VARIABLES: &[Variable] = BackupConfig::VARIABLES;

    fn read(lookup: impl Fn(&str) -> Option<String>) -> Result<Self, InvalidConfiguration> {
        let function = lookup(RECOVER_FUNCTION.name).unwrap_or_default();
        Ok(Self {
            backup: BackupConfig::read(lookup)?,
            has_recover: !function.is_empty(),
        })
    }
}
