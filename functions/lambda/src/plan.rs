//! The function `plan`. It has the handler of `restore`, but it only lists and plans, so that its
//! role needs no right to change anything.

use etcd_backup_contract::variable::MODES;
use etcd_backup_operations::aws::config::{Modes, from_env};

/// The variables of `plan`, which is `restore` without the modes that change something.
pub(crate) fn only_looking(name: &str) -> Option<String> {
    if name == MODES.name {
        Some(Modes::ReadOnly.word().to_owned())
    } else {
        from_env(name)
    }
}
