//! A command's access to AWS, either with the caller's permissions or through the deployed Lambda
//! functions.

use std::cell::Cell;
use std::collections::HashMap;
use std::io::{self, IsTerminal};

use etcd_backup_contract::advice::{Remedy, Request};
use etcd_backup_contract::text;
use etcd_backup_contract::variable::{
    CLUSTERS, EVENT_BUS, EXPORT_STORE, EXPORT_STORE_KMS_KEY, MODES, PRUNE, STORE_KMS_KEY,
};
use etcd_backup_operations::aws::clients::{self, SdkConfig};
use etcd_backup_operations::aws::config::{EnvConfig, LenientConfig};
use etcd_backup_operations::aws::ec2::Ec2Client;
use etcd_backup_operations::aws::profile::Profile;
use etcd_backup_operations::aws::{ca_bundle, time};
use etcd_backup_operations::sink::ProgressUpdate;
use etcd_backup_operations::{Deadline, Operation, OperationError, RunContext, Sink};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::sync::OnceCell;

use super::arguments::GlobalOptions;
use super::command_line::{CommandLine, flag_name};
use super::grammar::CliDefinition;
use super::progress::Spinner;
use super::settings::SettingOverrides;
use super::suggest::{RelatedCommands, Suggester};
use crate::deployed::{self, LambdaClient};

/// The options, AWS configuration and output state of one running command.
pub(super) struct CliSession {
    pub(super) options: GlobalOptions,
    pub(super) definition: CliDefinition,
    pub(super) related: RelatedCommands,
    pub(super) spinner: Spinner,
    /// The region whose data the command selects its cluster and recovery point from.
    pub(super) source_region: Option<String>,
    /// Whether the exit code depends on the response's contents, so that an unparseable response is
    /// a failure.
    pub(super) needs_parsed_response: bool,
    /// Whether the command is known to have changed nothing so far.
    pub(super) is_read_only: Cell<bool>,
    settings: SettingOverrides,
    id: String,
    sdk: OnceCell<SdkConfig>,
    /// Set once the clock is synchronized with EC2 and the account ID has been printed.
    initialized: OnceCell<()>,
    has_stack: Cell<bool>,
}

/// A typed response and its raw JSON, which may contain fields that this version does not know if
/// it came from a deployed function.
pub(super) struct ResponseWithJson<A> {
    pub(super) response: A,
    pub(super) json: Value,
}

impl<A: Serialize> From<A> for ResponseWithJson<A> {
    fn from(response: A) -> Self {
        Self {
            json: json!(response),
            response,
        }
    }
}

/// How to treat the `PRUNE` setting. Only the deployed function prunes, never the CLI.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PruneOverride {
    /// Disable pruning, regardless of the stack's setting.
    Off,
    /// Keep the setting, for a read-only run that reports what the function would delete.
    Preview,
}

impl CliSession {
    pub(super) fn new(
        options: GlobalOptions,
        definition: CliDefinition,
        command: &str,
        settings: SettingOverrides,
    ) -> Self {
        Self {
            spinner: Spinner::new(options.verbose),
            options,
            definition,
            source_region: None,
            needs_parsed_response: false,
            is_read_only: Cell::new(false),
            related: CommandLine::new(command).into(),
            settings,
            id: format!("{:032x}", fastrand::u128(..)),
            sdk: OnceCell::new(),
            initialized: OnceCell::new(),
            has_stack: Cell::new(false),
        }
    }

    pub(super) fn suggester(&self) -> Suggester<'_> {
        Suggester {
            options: &self.options,
            definition: self.definition,
            related: &self.related,
            settings: self.settings.clone(),
            has_stack: self.has_stack.get(),
        }
    }

    pub(super) fn run_context(&self) -> RunContext<'_> {
        RunContext {
            id: &self.id,
            deadline: Deadline::interactive(),
            sink: &self.spinner,
        }
    }

    /// Runs an operation locally or, with `--invoke`, in the Lambda function that handles the
    /// event.
    pub(super) async fn run_operation<O>(
        &self,
        event: O::Event,
    ) -> Result<ResponseWithJson<O::Response>, OperationError>
    where
        O: Operation<Event: Clone + Into<Request>, Response: DeserializeOwned>,
    {
        let request: Request = event.clone().into();
        if self.options.invoke {
            return self
                .invoke_typed(request.function(), &request.fields())
                .await;
        }
        let pruning = match &request {
            Request::Backup(event) if event.dry_run == Some(true) => PruneOverride::Preview,
            _ => PruneOverride::Off,
        };
        let operation = O::new(
            self.load_config(request.function(), pruning).await?,
            self.sdk().await?,
        );
        if matches!(request, Request::Verify(_)) && self.has_stack.get() {
            // Refuse to verify locally. The deployed function skips snapshots that already have
            // verdicts, so a problem found here would never raise an alarm.
            let reason = "a stack is deployed. Use its function to verify the snapshots, so that the \
                       results can trigger its alarms: add --invoke, and ";
            return Err(OperationError::invalid(text![reason, Remedy::again()]));
        }
        Ok(operation.respond(event, self.run_context()).await?.into())
    }

    /// Invokes a deployed function and parses its response.
    pub(super) async fn invoke_typed<A: DeserializeOwned>(
        &self,
        function: &str,
        event: &impl Serialize,
    ) -> Result<ResponseWithJson<A>, OperationError> {
        let json = self.invoke(function, event).await?;
        Ok(ResponseWithJson {
            response: deployed::parse_response(&json)?,
            json,
        })
    }

    /// Invokes a deployed function and returns its raw JSON response.
    pub(super) async fn invoke(
        &self,
        function: &str,
        event: &impl Serialize,
    ) -> Result<Value, OperationError> {
        if let Some(name) = self.settings.keys().next() {
            let reason = format!(
                "--{}: with --invoke, the deployed function uses its own settings. ",
                flag_name(name)
            );
            return Err(OperationError::invalid(text![
                reason,
                "Remove that flag, and ",
                Remedy::again()
            ]));
        }
        let functions = LambdaClient::new(self.sdk().await?);
        let name = self.deployed_name(function);
        self.spinner.progress(ProgressUpdate::Waiting(&format!(
            "the {name} function is running"
        )));
        let (_initialized, response) = tokio::join!(
            self.initialize(),
            deployed::invoke(&functions, &name, event)
        );
        response
    }

    /// Returns the full name of one of the stack's functions.
    fn deployed_name(&self, function: &str) -> String {
        format!("{}-{function}", self.options.function_prefix())
    }

    /// Loads an operation's settings in one round of calls. In order of precedence, they come from
    /// flags, the environment, the deployed function and the defaults.
    pub(super) async fn load_config<C: EnvConfig>(
        &self,
        function: &str,
        pruning: PruneOverride,
    ) -> Result<C, OperationError> {
        let functions = LambdaClient::new(self.sdk().await?);
        let name = self.deployed_name(function);
        self.spinner
            .progress(ProgressUpdate::Started("Connecting to AWS"));
        let (initialized, deployed) = tokio::join!(self.initialize(), functions.environment(&name));
        initialized?;
        let deployed = deployed.unwrap_or_else(|error| {
            self.spinner.note(&format!(
                "The settings of {name} could not be read, so the defaults apply: {error}"
            ));
            if error.exists {
                Some(HashMap::new())
            } else {
                None
            }
        });
        if deployed.is_some() {
            self.has_stack.set(true);
        }
        let local = |name: &str| self.local_setting(name);
        let from_stack = |name: &str| deployed.as_ref()?.get(name).cloned();
        let lookup = |name: &str| {
            // Do not inherit the deployed function's settings for pruning and for sending events.
            if name == PRUNE.name && pruning == PruneOverride::Off {
                Some("off".to_owned())
            } else if name == MODES.name {
                None
            } else if name == EVENT_BUS.name {
                Some(local(name).unwrap_or_default())
            } else {
                local(name).or_else(|| from_stack(name))
            }
        };
        // Ignore invalid settings that come from the stack, because a stack, unlike a flag, cannot
        // be fixed quickly. The settings below are exceptions and must be valid: an export without
        // its KMS key would not be encrypted as intended, and `CLUSTERS` is a safeguard.
        let needed = [
            STORE_KMS_KEY.name,
            EXPORT_STORE.name,
            EXPORT_STORE_KMS_KEY.name,
            CLUSTERS.name,
        ];
        let may_ignore = |name: &str| {
            local(name).is_none() && from_stack(name).is_some() && !needed.contains(&name)
        };
        let LenientConfig { config, ignored } = LenientConfig::read(lookup, may_ignore)?;
        if let Some(ignored) = ignored {
            self.spinner.note(&format!(
                "Ignoring an invalid setting of the {name} function. Correct the stack parameter: \
                 {ignored}"
            ));
        }
        Ok(config)
    }

    /// Returns a setting from its flag, or else from the environment.
    pub(super) fn local_setting(&self, name: &str) -> Option<String> {
        let flag = self.settings.get(name).cloned();
        flag.or_else(|| std::env::var(name).ok())
    }

    pub(super) fn profile(&self) -> Profile {
        Profile::select(self.options.profile.as_deref())
    }

    /// Returns the caller's AWS SDK configuration, loading it on first use.
    pub(super) async fn sdk(&self) -> Result<&SdkConfig, OperationError> {
        let connect = async || {
            let profile = &self.profile();
            let region = self.options.region.as_deref();
            let trusted = ca_bundle::load_trust_store(profile)
                .await
                .inspect_err(|reason| {
                    self.spinner.note(&format!(
                        "{reason}. Only the system's certificate authorities will be trusted"
                    ));
                });
            clients::load_for_cli(profile, region, trusted.unwrap_or_default()).await
        };
        Box::pin(self.sdk.get_or_try_init(connect))
            .await
            .map_err(OperationError::external)
    }

    /// Prints the AWS account and region, if stderr is a terminal.
    pub(super) async fn print_account(&self, sdk: &SdkConfig) {
        let Some(region) = sdk.region() else {
            return;
        };
        if !io::stderr().is_terminal() {
            return;
        }
        let account = clients::account_id(sdk)
            .await
            .map(|account| format!("Account {account}, "));
        self.spinner
            .note(&format!("{}region {region}", account.unwrap_or_default()));
    }

    /// Prints the account and synchronizes the clock with EC2, once. `--invoke` skips the clock,
    /// because the user may lack EC2 permissions and needs the time only to display ages.
    async fn initialize(&self) -> Result<(), OperationError> {
        let initialize = async || {
            let sdk = self.sdk().await?;
            let ec2 = Ec2Client::new(sdk, 1);
            let time = async {
                if self.options.invoke {
                    return Ok(());
                }
                let now = ec2.sync_clock().await;
                time::set(now.map_err(|error| OperationError::external(error.message))?);
                Ok(())
            };
            let ((), time) = tokio::join!(self.print_account(sdk), time);
            time
        };
        Box::pin(self.initialized.get_or_try_init(initialize))
            .await
            .copied()
    }
}
