//! A command's way to AWS: with the caller's own permissions, or through the deployed functions.

use std::cell::Cell;
use std::collections::HashMap;
use std::io::{self, IsTerminal};

use etcd_backup_contract::advice::{Remedy, Request};
use etcd_backup_contract::text;
use etcd_backup_contract::variable::{
    CLUSTERS, EVENT_BUS, EXPORT_STORE, EXPORT_STORE_KMS_KEY, MODES, PRUNE, STORE_KMS_KEY,
};
use etcd_backup_lambda as lambda;
use etcd_backup_operations::aws::clients::{self, SdkConfig};
use etcd_backup_operations::aws::config::{Configuration, Lenient};
use etcd_backup_operations::aws::ec2::Ec2;
use etcd_backup_operations::aws::functions::Functions;
use etcd_backup_operations::aws::profile::Profile;
use etcd_backup_operations::aws::{ca_bundle, time};
use etcd_backup_operations::sink::Progress;
use etcd_backup_operations::{Deadline, Operation, OperationError, Run, Sink};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::sync::OnceCell;

use super::arguments::Options;
use super::grammar::Grammar;
use super::line::{Line, flag_of};
use super::progress::Spinner;
use super::settings::Given;
use super::suggest::{Related, Suggester};

/// One command, from its first call to its screen.
pub(super) struct Session {
    pub(super) options: Options,
    pub(super) grammar: Grammar,
    pub(super) related: Related,
    pub(super) spinner: Spinner,
    /// Whether the exit code depends on what the response says. Then one that cannot be read is a
    /// failure.
    pub(super) must_judge: bool,
    /// Whether the command vouches that it has changed nothing so far.
    pub(super) has_only_read: Cell<bool>,
    settings: Given,
    id: String,
    sdk: OnceCell<SdkConfig>,
    /// Whether EC2's time is known, and the person was told whose account this is.
    is_introduced: OnceCell<()>,
    has_stack: Cell<bool>,
}

/// A response, and its JSON. That of a deployed function may have fields that this version does not
/// know.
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

/// What becomes of the setting `PRUNE`. The terminal never prunes: only the stack's function does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pruning {
    /// It is turned off, whatever the stack has.
    Off,
    /// It is kept, for a run that changes nothing and says what the function would delete.
    OnlyShown,
}

impl Session {
    pub(super) fn new(options: Options, grammar: Grammar, command: &str, settings: Given) -> Self {
        Self {
            spinner: Spinner::new(options.verbose),
            options,
            grammar,
            must_judge: false,
            has_only_read: Cell::new(false),
            related: Line::new(command).into(),
            settings,
            id: format!("{:032x}", fastrand::u128(..)),
            sdk: OnceCell::new(),
            is_introduced: OnceCell::new(),
            has_stack: Cell::new(false),
        }
    }

    pub(super) fn suggester(&self) -> Suggester<'_> {
        Suggester {
            options: &self.options,
            grammar: self.grammar,
            related: &self.related,
            settings: self.settings.clone(),
            has_stack: self.has_stack.get(),
        }
    }

    pub(super) fn run(&self) -> Run<'_> {
        Run {
            id: &self.id,
            deadline: Deadline::patient(),
            sink: &self.spinner,
        }
    }

    /// Has an operation answer the event: here, or with `--invoke` in the function that the event
    /// belongs to.
    pub(super) async fn ask<O>(
        &self,
        event: O::Event,
    ) -> Result<ResponseWithJson<O::Response>, OperationError>
    where
        O: Operation<Event: Clone + Into<Request>, Response: DeserializeOwned>,
    {
        let request: Request = event.clone().into();
        if self.options.invoke {
            return self.invoked(request.function(), &request.fields()).await;
        }
        let pruning = match &request {
            Request::Backup(event) if event.dry_run == Some(true) => Pruning::OnlyShown,
            _ => Pruning::Off,
        };
        let operation = O::new(
            self.config(request.function(), pruning).await?,
            self.sdk().await?,
        );
        if matches!(request, Request::Verify(_)) && self.has_stack.get() {
            // The function would find the verdicts, and not raise the alarms that belong to them.
            let why = "a stack is deployed. Use its function to verify the snapshots, so that the \
                       results can trigger its alarms: add --invoke, and ";
            return Err(OperationError::invalid(text![why, Remedy::again()]));
        }
        Ok(operation.respond(event, self.run()).await?.into())
    }

    /// The response of a deployed function.
    pub(super) async fn invoked<A: DeserializeOwned>(
        &self,
        function: &str,
        event: &impl Serialize,
    ) -> Result<ResponseWithJson<A>, OperationError> {
        let json = self.invoke(function, event).await?;
        Ok(ResponseWithJson {
            response: lambda::read_response(&json)?,
            json,
        })
    }

    /// The same, unread.
    pub(super) async fn invoke(
        &self,
        function: &str,
        event: &impl Serialize,
    ) -> Result<Value, OperationError> {
        if let Some(name) = self.settings.keys().next() {
            let why = format!(
                "--{}: with --invoke, the deployed function uses its own settings. ",
                flag_of(name)
            );
            return Err(OperationError::invalid(text![
                why,
                "Remove that flag, and ",
                Remedy::again()
            ]));
        }
        let functions = Functions::new(self.sdk().await?);
        let name = self.deployed_name(function);
        self.spinner.progress(Progress::Waiting(&format!(
            "the {name} function is running"
        )));
        let (_introduced, response) =
            tokio::join!(self.introduce(), lambda::invoke(&functions, &name, event));
        response
    }

    /// The whole name of one of the stack's functions.
    fn deployed_name(&self, function: &str) -> String {
        format!("{}-{function}", self.options.stack())
    }

    /// An operation's settings: from the flags, the environment, the deployed function, or the
    /// defaults.  It takes one round of calls.
    pub(super) async fn config<C: Configuration>(
        &self,
        function: &str,
        pruning: Pruning,
    ) -> Result<C, OperationError> {
        let functions = Functions::new(self.sdk().await?);
        let name = self.deployed_name(function);
        self.spinner.progress(Progress::Doing("Connecting to AWS"));
        let (introduced, deployed) = tokio::join!(self.introduce(), functions.settings(&name));
        introduced?;
        let deployed = deployed.unwrap_or_else(|why| {
            self.spinner.note(&format!(
                "The settings of {name} could not be read, so the defaults apply: {why}"
            ));
            if why.exists {
                Some(HashMap::new())
            } else {
                None
            }
        });
        if deployed.is_some() {
            self.has_stack.set(true);
        }
        let given = |name: &str| {
            self.settings
                .get(name)
                .cloned()
                .or_else(|| std::env::var(name).ok())
        };
        let of_stack = |name: &str| deployed.as_ref()?.get(name).cloned();
        let lookup = |name: &str| {
            // The stack's function deletes, and may send events.
            if name == PRUNE.name && pruning == Pruning::Off {
                Some("off".to_owned())
            } else if name == MODES.name {
                None
            } else if name == EVENT_BUS.name {
                Some(given(name).unwrap_or_default())
            } else {
                given(name).or_else(|| of_stack(name))
            }
        };
        // The stack cannot be corrected in a hurry, but a flag can. Without the key, an export
        // would be encrypted otherwise than the operator wants, and `CLUSTERS` is a guard.
        let needed = [
            STORE_KMS_KEY.name,
            EXPORT_STORE.name,
            EXPORT_STORE_KMS_KEY.name,
            CLUSTERS.name,
        ];
        let may_ignore = |name: &str| {
            given(name).is_none() && of_stack(name).is_some() && !needed.contains(&name)
        };
        let Lenient { config, ignored } = Lenient::read(lookup, may_ignore)?;
        if let Some(ignored) = ignored {
            self.spinner.note(&format!(
                "Ignoring an invalid setting of the {name} function. Correct the stack parameter: \
                 {ignored}"
            ));
        }
        Ok(config)
    }

    pub(super) fn profile(&self) -> Profile {
        Profile::choose(self.options.profile.as_deref())
    }

    /// The caller's connection to AWS.
    pub(super) async fn sdk(&self) -> Result<&SdkConfig, OperationError> {
        let connect = async || {
            let profile = &self.profile();
            let region = self.options.region.as_deref();
            let trusted = ca_bundle::trusted(profile).await.inspect_err(|why| {
                self.spinner.note(&format!(
                    "{why}. Only the system's certificate authorities will be trusted"
                ));
            });
            clients::load_for(profile, region, trusted.unwrap_or_default()).await
        };
        Box::pin(self.sdk.get_or_try_init(connect))
            .await
            .map_err(OperationError::outside)
    }

    /// Tells a person whose account it is.
    pub(super) async fn tell_account(&self, sdk: &SdkConfig) {
        let Some(region) = sdk.region() else {
            return;
        };
        if !io::stderr().is_terminal() {
            return;
        }
        let account = clients::account(sdk)
            .await
            .map(|account| format!("Account {account}, "));
        self.spinner
            .note(&format!("{}region {region}", account.unwrap_or_default()));
    }

    /// Asks EC2 for the time. Who only invokes functions may not call EC2, and needs the time only
    /// to show ages.
    async fn introduce(&self) -> Result<(), OperationError> {
        let introduce = async || {
            let sdk = self.sdk().await?;
            let ec2 = Ec2::new(sdk, 1);
            let time = async {
                if self.options.invoke {
                    return Ok(());
                }
                let now = ec2.ask_the_time().await;
                time::set(now.map_err(|failure| OperationError::outside(failure.message))?);
                Ok(())
            };
            let ((), time) = tokio::join!(self.tell_account(sdk), time);
            time
        };
        Box::pin(self.is_introduced.get_or_try_init(introduce))
            .await
            .copied()
    }
}
