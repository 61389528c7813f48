//! The `plan` function. It shares the `restore` handler but only lists and plans, so its role needs
//! no write permissions.

use etcd_backup_operations::aws::config::{LenientConfig, ReadOnlyRestoreConfig, RestoreConfig};

use crate::invocation::run::{self, ConfigResult};

/// Reads the configuration of `plan`, which is read-only regardless of `MODES`.
pub(crate) fn read_config() -> ConfigResult<RestoreConfig> {
    let LenientConfig { config, ignored } = run::read_config::<ReadOnlyRestoreConfig>()?;
    Ok(LenientConfig {
        config: config.into(),
        ignored,
    })
}
