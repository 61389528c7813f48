//! The `undelete` flags and their validation.

use std::path::{Path, PathBuf};

use clap::Args;
use etcd_backup_contract::advice::{field_error, fields};
use etcd_backup_contract::field;
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::objects::Event;
use etcd_backup_core::objects::PointInTimeSelector;
use etcd_backup_operations::OperationError;
use etcd_backup_operations::aws::config::SharedConfig;
use etcd_backup_operations::objects::HistoryRange;

use super::time_range::TimeRangeFlags;
use crate::command_line::{CommandLine, InvokePolicy};
use crate::filter::{ObjectFilterFlags, SourceFlags, parse_manager};
use crate::flags::{string_parser, trimmed};
use crate::session::CliSession;
use crate::settings::SettingsFlags;

/// Restores deleted Kubernetes objects and reverts changes
#[derive(Debug, Args)]
#[command(after_help = "\
This command creates a recovery point, and searches etcd's history for the
newest deletion of the objects that you select. It shows what it would create,
asks for confirmation, and creates each object as it was just before its own
deletion. Existing objects are only replaced with --overwrite. If it is
interrupted, run it again to continue.

Examples:
  etcd-backup undelete -n payments
  etcd-backup undelete -n shop,payments --exclude job --exclude secret/old-key
  etcd-backup undelete -n payments --kind secret --name db --overwrite
  etcd-backup undelete -n payments --since 14:00 --overwrite
  etcd-backup undelete -l app=shop --as-of 14:39:50
  etcd-backup undelete --helm-release shop --db snapshot.db")]
#[expect(clippy::struct_excessive_bools, reason = "the bools are CLI flags")]
pub(crate) struct UndeleteCommand {
    #[command(flatten)]
    pub(super) filter: ObjectFilterFlags,
    /// Only the objects of this Helm release, and Helm's records of it
    #[arg(long, value_name = "NAME", value_parser = string_parser())]
    pub(super) helm_release: Option<String>,
    #[command(flatten)]
    pub(super) from: SourceFlags,
    #[command(flatten)]
    pub(super) period: TimeRangeFlags,
    /// Creates a recovery point even with --as-of, --until, --dry-run or --other-cluster
    #[arg(long, conflicts_with_all = ["db", "at", "recovery_point", "snapshot"])]
    pub(super) fresh: bool,
    /// Also reverts changes to existing objects. If you name a single object, this reverts its
    /// last change
    #[arg(long)]
    pub(super) overwrite: bool,
    /// Reverts only this field manager's changes in the time range, and no deletions
    #[arg(long, value_name = "MANAGER", value_parser = trimmed(parse_manager), hide_short_help = true)]
    pub(super) changed_by: Option<String>,
    /// Allows writing to a cluster other than the one the snapshot was taken from
    #[arg(long, hide_short_help = true)]
    pub(super) other_cluster: bool,
    /// The kubeconfig file, as for kubectl [default: `$KUBECONFIG`, or ~/.kube/config]
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    pub(super) kubeconfig: Option<PathBuf>,
    /// The kubeconfig context [default: the current one]
    #[arg(long, value_name = "NAME", value_parser = string_parser())]
    pub(super) context: Option<String>,
    /// Shows what would be restored or rejected, but writes no objects
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Does not ask for confirmation
    #[arg(long)]
    pub(super) yes: bool,
    #[command(flatten)]
    pub(super) settings: SettingsFlags<SharedConfig>,
}

impl UndeleteCommand {
    /// Builds the event for the objects and snapshot that the flags select.
    pub(super) fn event(&self, session: &CliSession) -> Result<Event, OperationError> {
        Ok(Event {
            as_of: session.parse_time_field(field!(objects.as_of), self.from.as_of.as_deref())?,
            ..self.filter.event(Some(&self.from))
        })
    }

    /// Rejects an empty selection, which would restore every object in the cluster.
    pub(super) fn validate_selection(&self, event: &Event) -> Result<(), OperationError> {
        let selectors = [
            (field!(objects.namespace), &event.namespace),
            (field!(objects.kind), &event.kind),
            (field!(objects.name), &event.name),
            (field!(objects.selector), &event.selector),
            (flag::HELM_RELEASE, &self.helm_release),
        ];
        for (name, value) in selectors {
            if value.as_deref() == Some("") {
                return Err(OperationError::invalid(field_error(name, "is empty")));
            }
        }
        if self.changed_by.is_some() && !(self.overwrite && self.period.is_specified()) {
            return Err(OperationError::invalid(field_error(
                field!(objects.changed_by),
                "needs --overwrite, and --since or --since-revision",
            )));
        }
        if event.namespaces.is_none() && selectors.iter().all(|(_, value)| value.is_none()) {
            return Err(OperationError::invalid(
                "select the objects to restore with -n, --kind, --name, -l or --helm-release",
            ));
        }
        Ok(())
    }

    /// Whether the history must be searched, because no point in time, time range, recovery point
    /// or single database was specified.
    pub(super) fn is_search(&self) -> bool {
        let names_database = self.from.db.is_some() && self.from.earlier.path.is_none();
        !(self.names_state() || names_database || self.period.is_specified())
    }

    /// Whether the command acts on this cluster's last state, which only a new recovery point has.
    pub(super) fn wants_last_state(&self) -> bool {
        let names_file = self.from.db.is_some();
        !(self.names_state() || names_file || self.period.has_end() || self.other_cluster)
    }

    pub(super) fn creates_point(&self) -> bool {
        self.fresh || (self.wants_last_state() && !self.dry_run)
    }

    /// Whether a recovery point or a point in time was specified.
    fn names_state(&self) -> bool {
        let SourceFlags {
            when,
            as_of,
            revision,
            snapshot,
            ..
        } = &self.from;
        let names_point =
            when.at.is_some() || when.recovery_point().is_some() || snapshot.is_some();
        let names_moment = as_of.is_some() || revision.is_some();
        names_point || names_moment
    }

    /// Returns this command without `--yes`, `--dry-run` and `--fresh`.
    pub(super) fn command_line(&self, event: &Event, period: Option<HistoryRange>) -> CommandLine {
        let encryption_config = self.filter.encryption_config.as_deref();
        let mut line = CommandLine {
            invoke: InvokePolicy::Never,
            ..CommandLine::new("undelete")
        }
        .with_fields(&fields(event))
        .flag(flag::DB, self.from.db.as_deref().map(Path::display))
        .flag(
            flag::EARLIER_DB,
            self.from.earlier.path.as_deref().map(Path::display),
        )
        .flag(
            flag::ENCRYPTION_CONFIG,
            encryption_config.map(Path::display),
        )
        .flag(
            flag::KUBECONFIG,
            self.kubeconfig.as_deref().map(Path::display),
        )
        .flag(flag::HELM_RELEASE, self.helm_release.as_ref())
        .flag(field!(objects.changed_by), self.changed_by.as_ref())
        .flag(flag::CONTEXT, self.context.as_ref());
        for bound in period
            .into_iter()
            .flat_map(|period| [Some(period.since), period.until])
        {
            line = match bound {
                Some(PointInTimeSelector::Time(time, name)) => line.flag(name, Some(time)),
                Some(PointInTimeSelector::Revision(revision, name)) => {
                    line.flag(name, Some(revision))
                }
                None => line,
            };
        }
        if self.overwrite {
            line = line.switch(flag::OVERWRITE);
        }
        if self.other_cluster {
            line = line.switch(flag::OTHER_CLUSTER);
        }
        line
    }
}

/// Converts an `undelete` command to an `objects` subcommand, keeping the flags that both accept.
pub(super) fn objects_command(command: &str, undelete: &CommandLine) -> CommandLine {
    let undelete_only = [
        flag::CONTEXT,
        flag::HELM_RELEASE,
        flag::KUBECONFIG,
        flag::OTHER_CLUSTER,
        flag::OVERWRITE,
        flag::SINCE_REVISION,
        flag::UNTIL_REVISION,
        field!(objects.changed_by),
        field!(objects.since),
        field!(objects.until),
    ];
    let mut line = CommandLine {
        command: command.to_owned(),
        ..undelete.clone()
    };
    for name in undelete_only {
        line = line.without(name);
    }
    line
}

#[cfg(test)]
mod tests {
    use crate::commands::Commands;
    use crate::flag_round_trip::dropped_flags;

    /// Some flags are dropped on purpose: `--at` resolves to a recovery point, and `--fresh` need
    /// not be repeated.
    #[test]
    fn suggested_command_keeps_all_selection_flags() {
        let dropped = dropped_flags("undelete", |command, session| {
            let Commands::Undelete(flags) = command else {
                panic!("expected the `undelete` command")
            };
            let period = flags
                .period
                .bounds(session)
                .expect("the time range should be valid");
            flags.command_line(
                &flags
                    .event(session)
                    .expect("the flags should form a valid event"),
                period,
            )
        });
        assert_eq!(dropped, ["at", "fresh", "dry-run", "yes"]);
    }
}
