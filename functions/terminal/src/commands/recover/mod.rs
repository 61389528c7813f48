//! The `etcd-backup recover` command: its flags and their conversion to a request.

mod confirmation;
mod prompt;
mod remote;
mod replacement;
mod screen;

use clap::Args;
use etcd_backup_contract::field;
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::recover::Event;
use etcd_backup_core::model::ec2::ids::{Cluster, EtcdCluster, Member};
use etcd_backup_core::model::ec2::slot::Slot;
use etcd_backup_core::model::time_input::{TypedMinute, format_as_typed};
use etcd_backup_core::model::volume_plan::overrides::parse_kms_key;
use etcd_backup_core::recover::{self, RecoveryRequest, Response, parse_initialization_rate};
use etcd_backup_etcd::etcd_manager::StoreTemplate;
use etcd_backup_operations::OperationError;
use etcd_backup_operations::aws::config::{BackupConfig, RestoreConfig, StoreConfig};
use etcd_backup_operations::aws::time;
use etcd_backup_operations::recover::{RecoveryRunner, RecoverySetup};
use jiff::Timestamp;
use serde_json::json;

use self::confirmation::{RecoveryFlow, TempSnapshotProgress};
use self::prompt::ConfirmationMode;
use crate::command::CliCommand;
use crate::command_line::{CommandLine, InvokePolicy};
use crate::failure::interrupted_read_error;
use crate::flags::{parse_etcd_cluster, trimmed};
use crate::input_file::InputJson;
use crate::output::CliOutput;
use crate::resolve::cluster_from_env;
use crate::session::{CliSession, PruneOverride};
use crate::settings::{SettingOverrides, SettingsFlags};
use crate::times::check_rollback_flag;
use crate::times::parse_time_flag;
use crate::workflows::ctrl_c::run_until_ctrl_c;

/// Restores a lost etcd or rolls it back, and replaces the control-plane nodes
#[derive(Debug, Args)]
#[command(after_help = "\
If a member has survived, etcd is rebuilt from its data. Otherwise etcd is
restored from a recovery point.

This command shows what it would do, and asks for confirmation. If it is
interrupted, run it again, on any machine, and it continues where it stopped.
It also checks etcd-manager's backup store, whose location it takes from
--store, from the deployed stack, or from $KOPS_STATE_STORE.

With --invoke, the stack does the work, and Ctrl-C only stops following it.
This requires the stack parameters Recover=on and Store.

Examples:
  etcd-backup recover                       # The volumes are lost
  etcd-backup recover --replace-member b    # One member is lost
  etcd-backup recover --replace --at 19:00  # Roll etcd back
  etcd-backup recover --undo                # The recovery was a mistake")]
#[expect(clippy::struct_excessive_bools, reason = "the bools are CLI flags")]
pub(crate) struct RecoverCommand {
    /// The kops cluster [default: `$KOPS_CLUSTER_NAME`, or the only cluster]
    #[arg(long, value_name = "NAME", value_parser = trimmed(Cluster::parse))]
    cluster: Option<Cluster>,
    /// The etcd clusters to restore [default: all that are lost; with --replace, the etcd cluster
    /// `main`]
    #[arg(long, value_name = "NAME,…", value_delimiter = ',', value_parser = trimmed(parse_etcd_cluster))]
    etcd_cluster: Vec<EtcdCluster>,
    /// Uses the last recovery point at or before this time: 19:00, '2h ago', 'yesterday 14:00',
    /// '2026-12-25 19:00'. A time without a UTC offset is local time [default: the data of a
    /// surviving member, or else the newest point]
    #[arg(long, value_name = "TIME")]
    at: Option<String>,
    /// Replaces existing volumes, to roll etcd back
    ///
    /// Without this flag, `recover` restores an etcd only if too few of its volumes are left for a
    /// quorum. The replaced volumes are kept, so that you can undo the recovery.
    #[arg(long)]
    replace: bool,
    /// Replaces one lost member with a blank one, while etcd has quorum
    ///
    /// This terminates only that member's node, loses no data, and cannot be undone.
    #[arg(long, value_name = "NAME", value_parser = trimmed(Member::parse))]
    #[arg(conflicts_with_all = ["at", "replace", "initialization_rate", "kms_key", "again", "undo"])]
    #[arg(conflicts_with_all = ["skip_store_check", "allow_launch_failures"])]
    replace_member: Option<Member>,
    /// Makes EBS load all blocks of the new volumes right away, at this rate of 100 to 300 MiB/s.
    /// AWS charges a fee for it. A recovery that has already started keeps its original rate
    #[arg(long, value_name = "MIB/S", value_parser = trimmed(parse_initialization_rate), hide_short_help = true)]
    initialization_rate: Option<u32>,

    /// The KMS key that encrypts the new volumes, or `snapshot` to keep the snapshots' encryption
    /// [default: the members' current key]
    #[arg(long, value_name = "KEY", value_parser = trimmed(parse_kms_key), hide_short_help = true)]
    kms_key: Option<String>,
    /// Starts a new recovery even though the last recovery ended less than an hour ago, stopped
    /// before it had its new volumes, or restored an etcd that does not start
    #[arg(long, hide_short_help = true)]
    again: bool,
    /// Undoes the last recovery
    #[arg(long, conflicts_with_all = ["etcd_cluster", "at", "replace", "initialization_rate", "kms_key", "again"])]
    undo: bool,
    /// Skips the check of etcd-manager's backup store. This is dangerous: a wrong file in the store
    /// makes etcd-manager destroy the restored data
    #[arg(long, conflicts_with = "STORE", hide_short_help = true)]
    skip_store_check: bool,
    /// Stops a control plane that has quorum even though one of its Auto Scaling groups is failing
    /// to launch a node. New nodes may then not start
    #[arg(long, hide_short_help = true)]
    allow_launch_failures: bool,
    /// Shows what the command would do and whether it would be refused, and changes nothing
    #[arg(long)]
    dry_run: bool,
    /// Does not ask for confirmation
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    settings: SettingsFlags<StoreConfig>,
}

impl CliCommand for RecoverCommand {
    const HANDLES_CTRL_C: bool = true;

    fn name(&self) -> &'static str {
        "recover"
    }

    fn settings(&self) -> SettingOverrides {
        self.settings.overrides.clone()
    }

    async fn run(
        self,
        session: &mut CliSession,
        _: InputJson,
    ) -> Result<CliOutput, OperationError> {
        // Record the command now, because messages may suggest rerunning it. The recorded command
        // is updated as defaults are resolved.
        session.related.current = self.command_line();
        // Reject an invalid time before making any AWS call.
        if let Some(input) = &self.at {
            parse_time_flag(flag::AT, input, time::now())?;
        }
        let response = if session.options.invoke {
            Box::pin(self.run_in_stack(session)).await?
        } else {
            Box::pin(self.run_locally(session)).await?
        };
        let screen = screen::render(
            &response,
            &session.related.current,
            session.options.verbose,
            time::now(),
        );
        Ok(CliOutput::Result {
            screen,
            has_problem: !response.is_success() || remote::is_in_progress(&response),
            json: json!(response),
        })
    }
}

impl RecoverCommand {
    async fn run_locally(&self, session: &mut CliSession) -> Result<Response, OperationError> {
        let flow = run_until_ctrl_c(Box::pin(self.prepare(session))).await;
        let flow = flow.ok_or_else(interrupted_read_error)??;
        if let Some(member) = &self.replace_member {
            return Box::pin(flow.replace_member(member, self.confirmation_mode())).await;
        }
        Box::pin(flow.run(self.confirmation_mode())).await
    }

    async fn run_in_stack(&self, session: &mut CliSession) -> Result<Response, OperationError> {
        let mut flags = self.flags();
        if flags.cluster.is_none() {
            flags.cluster = cluster_from_env()?.map(|cluster| cluster.to_string());
        }
        // The function gets an absolute time, and cannot tell that it had no date.
        self.check_time()?;
        let request = Event {
            at: self.absolute_time(self.resolve_time(session)?),
            ..flags.into()
        };
        remote::recover(request, self.confirmation_mode(), session).await
    }

    /// Resolves the cluster and the settings, and builds the request.
    async fn prepare<'s>(
        &self,
        session: &'s mut CliSession,
    ) -> Result<RecoveryFlow<'s>, OperationError> {
        let cluster = self.resolve_cluster(session).await?;
        session.related.current = session
            .related
            .current
            .clone()
            .flag(field!(restore.cluster), Some(&cluster));

        let setup = self.load_setup(cluster, session).await?;
        // Parse the time again, because `2h ago` is relative to EC2's clock, which is now known.
        let at = self.resolve_time(session)?;
        let request = RecoveryRequest {
            etcd_clusters: self.etcd_cluster.iter().cloned().collect(),
            at,
            unlikely_time: self.check_time().err().map(|error| error.message),
            typed_minute: at.and_then(|at| TypedMinute::of(self.at.as_ref()?, at)),
            initialization_rate: self.initialization_rate,
            kms_key: self.kms_key.clone(),
            replace: self.replace,
            again: self.again,
            undo: self.undo,
            dry_run: !self.confirmation_mode().can_confirm(),
            id: None,
            is_check: false,
            allow_launch_failures: self.allow_launch_failures,
            lacks_store: setup.stores.is_none() && !self.skip_store_check,
            skip_store_check: self.skip_store_check,
        };

        let recovery = RecoveryRunner::new(session.sdk().await?, setup, &session.spinner).await;
        Ok(RecoveryFlow {
            recovery,
            request,
            session,
            temp_snapshots: TempSnapshotProgress::NotCreated,
        })
    }

    /// Returns the command as entered, without `--dry-run` and `--yes`.
    fn command_line(&self) -> CommandLine {
        let line = CommandLine {
            invoke: InvokePolicy::Inherit,
            ..CommandLine::recover(&self.flags())
        };
        line.flag(flag::AT, self.at.as_ref())
    }

    /// Returns the recovery flags, without `--at`.
    fn flags(&self) -> recover::Recover {
        let mut flags = recover::Recover {
            cluster: self.cluster.as_ref().map(ToString::to_string),
            etcd_cluster: None,
            replace_member: self.replace_member.as_ref().map(ToString::to_string),
            at: None,
            initialization_rate: self.initialization_rate,
            kms_key: self.kms_key.clone(),
            replace: self.replace,
            again: self.again,
            undo: self.undo,
            skip_store_check: self.skip_store_check,
            allow_launch_failures: self.allow_launch_failures,
        };
        if !self.etcd_cluster.is_empty() {
            let names: Vec<&str> = self.etcd_cluster.iter().map(EtcdCluster::as_str).collect();
            flags.etcd_cluster = Some(names.join(","));
        }
        flags
    }

    /// Parses `--at` and records the result in the current command line.
    fn resolve_time(&self, session: &mut CliSession) -> Result<Option<Timestamp>, OperationError> {
        let at = self.at.as_ref();

        let at = at
            .map(|input| session.parse_time(flag::AT, input, time::now()))
            .transpose()?;
        // Use an absolute time, so that rerunning the command selects the same point.
        session.related.current = session.related.current.clone().flag(
            flag::AT,
            self.absolute_time(at.map(|at| Slot::at(at).time())),
        );
        Ok(at)
    }

    /// Formats the parsed `--at` for a later command or event.
    fn absolute_time(&self, at: Option<Timestamp>) -> Option<String> {
        Some(format_as_typed(self.at.as_ref()?, at?))
    }

    fn check_time(&self) -> Result<(), OperationError> {
        self.at
            .as_ref()
            .map_or(Ok(()), |input| check_rollback_flag(input, time::now()))
    }

    async fn resolve_cluster(&self, session: &mut CliSession) -> Result<Cluster, OperationError> {
        if let Some(cluster) = &self.cluster {
            return Ok(cluster.clone());
        }
        let name = session.default_cluster().await?;
        Cluster::parse(&name).map_err(|reason| OperationError::invalid(reason.to_string()))
    }

    /// Loads the settings of the `restore`, `backup` and `export` functions, because a recovery
    /// does the work of all three.
    async fn load_setup(
        &self,
        cluster: Cluster,
        session: &CliSession,
    ) -> Result<RecoverySetup, OperationError> {
        let (restore, backup, stores) = tokio::try_join!(
            session.load_config::<RestoreConfig>("restore", PruneOverride::Preview),
            session.load_config::<BackupConfig>("backup", PruneOverride::Preview),
            self.load_store_template(session)
        )?;
        restore
            .shared
            .clusters
            .resolve(cluster.as_str())
            .map_err(OperationError::invalid)?;
        let settings = recover::RecoverySettings {
            restore: restore.settings,
            backup: backup.settings,
        };
        Ok(RecoverySetup {
            is_in_stack: false,
            cluster,
            settings,
            concurrency: restore.shared.concurrency,
            stores,
        })
    }

    async fn load_store_template(
        &self,
        session: &CliSession,
    ) -> Result<Option<StoreTemplate>, OperationError> {
        if self.skip_store_check {
            return Ok(None);
        }
        Ok(session
            .load_config::<StoreConfig>("export", PruneOverride::Preview)
            .await?
            .store)
    }

    fn confirmation_mode(&self) -> ConfirmationMode {
        if self.dry_run {
            ConfirmationMode::DryRun
        } else if self.yes {
            ConfirmationMode::AssumeYes
        } else {
            ConfirmationMode::Prompt
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::commands::Commands;
    use crate::flag_round_trip::dropped_flags;

    #[test]
    fn suggested_command_keeps_all_recovery_flags() {
        let dropped = dropped_flags("recover", |command, _| {
            let Commands::Recover(flags) = command else {
                panic!("expected the `recover` command")
            };
            flags.command_line()
        });
        assert_eq!(dropped, ["dry-run", "yes"]);
    }
}
