//! The Lambda function handlers, one module each. A handler converts an event into a request and
//! the response into JSON or a dashboard view, and adds metrics, links and logging.

/// Evaluates `$do` with `$F` bound to the type of the named function. Yields `None` for an unknown
/// name, and for `plan`, which is `restore` with its own configuration.
macro_rules! with_function {
    ($name:expr, $F:ident => $do:expr) => {
        match $name {
            "backup" => with_function!(BackupService, $F, $do),
            "console" => with_function!(console::ConsoleService, $F, $do),
            "copy" => with_function!(CopyService, $F, $do),
            "export" => with_function!(ExportService, $F, $do),
            "objects" => with_function!(ObjectsService, $F, $do),
            "recover" => with_function!(RecoverService, $F, $do),
            "restore" => with_function!(RestoreService, $F, $do),
            "verify" => with_function!(VerifyService, $F, $do),
            _ => None,
        }
    };
    ($type:ty, $F:ident, $do:expr) => {{
        type $F = $type;
        Some($do)
    }};
}

mod backup;
mod console;
mod copy;
mod export;
mod invocation;
mod objects;
mod plan;
mod readiness;
mod recover;
mod restore;
mod summary;
mod verify;

use std::env;

use etcd_backup_contract::advice::with_command_region;
use etcd_backup_operations::aws::config::{
    EnvConfig as _, InvalidConfiguration, ReadOnlyRestoreConfig,
};
use etcd_backup_operations::backup::BackupService;
use etcd_backup_operations::copy::CopyService;
use etcd_backup_operations::export::ExportService;
use etcd_backup_operations::objects::ObjectsService;
use etcd_backup_operations::recover::function::RecoverService;
use etcd_backup_operations::restore::RestoreService;
use etcd_backup_operations::verify::VerifyService;
use etcd_backup_operations::{Operation, block_on};
pub use lambda_runtime::Error;

pub use self::invocation::error::{ADVICE_CONTEXT_KEY, decode_error};
use self::invocation::event::function_region;
use self::invocation::run;

/// Returns whether Lambda, or an emulator of its runtime API, started this process.
#[must_use]
pub fn is_on_lambda() -> bool {
    env::var_os("AWS_LAMBDA_RUNTIME_API").is_some()
}

/// Handles events until Lambda stops the process. Lambda's environment variables select the
/// function to run.
#[inline(never)] // See `block_on`.
pub fn serve() -> Result<(), Error> {
    let region = function_region().unwrap_or_default();
    with_command_region(&region, || block_on(serve_named_function()))?
}

async fn serve_named_function() -> Result<(), Error> {
    let name = env::var("_HANDLER").unwrap_or_default();
    if name == "plan" {
        return run::serve::<RestoreService>(plan::read_config).await;
    }
    let result = with_function!(name.as_str(), F => run::serve::<F>(run::read_config).await);
    result.unwrap_or_else(|| {
        Err(format!("_HANDLER: `{name}` is not a function of etcd-backup").into())
    })
}

/// Parses a function's configuration from the given variables and returns its debug representation,
/// or `None` for an unknown function.
pub fn describe_config(
    function: &str,
    variable: impl Fn(&str) -> Option<String>,
) -> Result<Option<String>, InvalidConfiguration> {
    if function == "plan" {
        return ReadOnlyRestoreConfig::read(variable).map(|config| Some(format!("{config:?}")));
    }
    with_function!(function, F => <F as Operation>::Config::read(variable).map(|config| format!("{config:?}"))).transpose()
}
