//! The `etcd-backup undelete` command: plans, shows the plan, prompts for confirmation, and
//! executes it.

mod explanation;
mod fields_screen;
mod flags;
#[cfg(test)]
mod json_tests;
mod older_state;
mod pinning;
mod proposer;
mod questions;
mod screen;
mod time_range;
mod undo_commands;

use std::io::{self, IsTerminal};

use etcd_backup_contract::advice::{Remedy, Text, enabled_flag};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::objects::{Event, Moment};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_core::objects::FileInputs;
use etcd_backup_kubernetes::undelete::{UndeletePlan, UndeleteReport};
use etcd_backup_operations::OperationError;
use etcd_backup_operations::objects::{HistoryRange, ObjectsQuery};
use serde::Serialize;
use serde_json::json;

use self::explanation::SelectionExplanation;
pub(crate) use self::flags::UndeleteCommand;
use self::older_state::refuse_older_state;
use self::pinning::{pin_command, refuse_if_ambiguous, refuse_unless_recent};
use self::proposer::Proposer;
use self::screen::UndeleteRenderer;
use crate::command::CliCommand;
use crate::filter::load_encryption_keys;
use crate::incidents::undelete_command;
use crate::input_file::InputJson;
use crate::kubernetes::ClusterClient;
use crate::output::{CliOutput, print_to_stderr, prompt};
use crate::resolve::{PointAtTime, point_fields};
use crate::screen::Screen;
use crate::session::CliSession;
use crate::settings::SettingOverrides;
use crate::workflows::undelete::{UndeleteProposal, UndeleteRunner};

impl CliCommand for UndeleteCommand {
    fn name(&self) -> &'static str {
        "undelete"
    }

    fn settings(&self) -> SettingOverrides {
        self.settings.overrides.clone()
    }

    async fn run(
        self,
        session: &mut CliSession,
        _: InputJson,
    ) -> Result<CliOutput, OperationError> {
        session.is_read_only.set(true);
        // Validate flags and files before making any API call.
        let period = self.period.bounds(session)?;
        let event = self.validated_event(period, session)?;
        let keys = load_encryption_keys(self.filter.encryption_config.as_deref())?;
        let cluster = self.connect().await?;

        let (event, at) = self.resolve_source(event, period, session).await?;
        if let Some(at) = at.as_ref().filter(|at| at.later.is_some()) {
            return Err(ask(questions::about_time(at), session));
        }
        let fresh_event = event.clone();
        let files = FileInputs {
            has_source: self.from.db.is_some(),
            has_diff_target: false,
        };
        let (
            ObjectsQuery {
                request,
                wanted: mut filter,
                ..
            },
            aws,
        ) = session.prepare_objects_query(event, files).await?;
        filter.keys = keys;
        filter.changed_by.clone_from(&self.changed_by);
        filter.release = self.helm_release.as_deref().map(str::to_lowercase);

        let proposer = Proposer {
            flags: &self,
            session,
            progress: &session.spinner,
            cluster: &cluster,
            event: &fresh_event,
            filter: &filter,
            aws: aws.as_ref(),
            request,
            period,
        };
        let (runner, mut proposal) = match Box::pin(proposer.propose()).await? {
            Ok(planned) => planned,
            Err(cause) if self.wants_last_state() => {
                let Ok((_, older)) = Box::pin(proposer.plan(None)).await else {
                    return Err(cause);
                };
                let current = &mut session.related.current;
                return Err(refuse_older_state(&older, &cause, &self, current).into());
            }
            Err(cause) => return Err(cause),
        };
        if let Some(at) = at.filter(|at| !at.names_point()) {
            let revision = proposal.plan.revision();
            if at.is_after_last_point
                || !Box::pin(proposer.is_unchanged_between(revision, at.time)).await
            {
                return Err(ask(questions::about_time(&at), session));
            }
        }
        let question = questions::about_proposal(&proposal, &self, self.creates_point());
        refuse_if_ambiguous(&proposal, question.as_ref())?;
        if let Some(question) = question {
            return Err(ask(question, session));
        }
        if self.is_search() {
            refuse_unless_recent(&proposal)?;
        }
        let unpinned = session.related.current.clone();
        // The command that a dry run suggests must still create the recovery point.
        if self.wants_last_state() && !self.creates_point() {
            let message = "the real run first creates a recovery point, so its result may differ. \
                           To preview that, add --fresh";
            proposal.add_warnings([Warning::new(WarningType::ObjectsIncomplete, message)]);
        } else {
            session.related.current = pin_command(&unpinned, &proposal);
        }
        let explanation = SelectionExplanation::new(
            &mut proposal,
            &unpinned,
            self.creates_point() || self.wants_last_state(),
            session.options.verbose,
        );
        Box::pin(self.execute_plan(&runner, proposal, &explanation, &cluster, session)).await
    }
}

impl UndeleteCommand {
    /// Validates the flags and converts them to an event.
    fn validated_event(
        &self,
        period: Option<HistoryRange>,
        session: &mut CliSession,
    ) -> Result<Event, OperationError> {
        let event = self.event(session)?;
        session.related.current = self
            .command_line(&event, period)
            .flag(flag::AT, self.from.when.at.as_ref());
        if session.options.invoke {
            let reason = "--invoke: no function can reach the cluster, so this needs your own \
                       permissions. Omit --invoke, and ";
            return Err(OperationError::invalid(text![reason, Remedy::again()]));
        }
        self.validate_selection(&event)?;
        Ok(event)
    }

    /// Creates the Kubernetes client. If `--kubeconfig` or `--context` was given, a failure is
    /// reported as a usage error.
    async fn connect(&self) -> Result<ClusterClient, OperationError> {
        let is_explicit = self.kubeconfig.is_some() || self.context.is_some();
        match ClusterClient::from_kubeconfig(self.kubeconfig.as_deref(), self.context.as_deref())
            .await
        {
            Ok(cluster) => Ok(cluster),
            Err(reason) if is_explicit => Err(OperationError::invalid(reason)),
            Err(reason) => Err(OperationError::external(reason)),
        }
    }

    /// Resolves the cluster, the etcd cluster, and the recovery point for `--at`.
    async fn resolve_source(
        &self,
        mut event: Event,
        period: Option<HistoryRange>,
        session: &mut CliSession,
    ) -> Result<(Event, Option<PointAtTime>), OperationError> {
        // Suggested commands include the etcd cluster only if the user specified it.
        let etcd_cluster = event.etcd_cluster.clone();
        let mut at = None;
        if self.from.db.is_none() && event.snapshot.is_none() {
            at = session
                .resolve_point(point_fields!(event), self.from.when.at.as_deref())
                .await?;
        }
        session.related.current = self.command_line(
            &Event {
                etcd_cluster,
                ..event.clone()
            },
            period,
        );
        Ok((event, at))
    }

    /// Checks the plan, and executes it if it has writes and the user confirms.
    async fn execute_plan(
        &self,
        runner: &UndeleteRunner<'_>,
        proposal: UndeleteProposal,
        explanation: &SelectionExplanation,
        cluster: &ClusterClient,
        session: &CliSession,
    ) -> Result<CliOutput, OperationError> {
        let json_moment = Moment {
            revision: proposal
                .moment
                .map_or(proposal.plan.revision(), |moment| moment.revision),
            as_of: proposal.as_of(),
        };
        let UndeleteProposal {
            plan,
            source,
            moment,
            period,
            is_before_restore,
            source_warnings,
            ..
        } = proposal;
        // These warnings are appended to both the plan's report and the final report.
        let mut warnings: Vec<String> = source_warnings
            .iter()
            .map(|warning| warning.message.to_string())
            .collect();
        warnings.extend(runner.check(&plan).await?);
        let mut report = plan.report();

        let screens = UndeleteRenderer {
            cluster,
            point: source.map(|source| source.recovery_point),
            moment,
            period,
            is_before_restore,
            explanation,
            current: &session.related.current,
            verbose: session.options.verbose,
        };
        let is_machine_readable = session.options.format().is_some();
        let has_objects = plan.has_requested_objects();
        report.warnings.extend_from_slice(&warnings);
        let screen = if !has_objects {
            let screen = screens.render_no_match(&report, self.is_search());
            if is_machine_readable {
                report
                    .warnings
                    .push("no object matches. Check the names".to_owned());
            }
            screen
        } else if plan.write_count() == 0 {
            screens.render_no_writes(&report)
        } else if self.dry_run {
            screens.render_dry_run(&plan, &report)
        } else {
            self.print_plan(&screens, &plan, &report, session);
            self.confirm().await?;
            session.is_read_only.set(false);
            report = Box::pin(runner.run(plan)).await;
            report.warnings.extend(warnings);
            screens.render_result(&report)
        };
        // With machine-readable output, notes for the user go to stderr.
        if is_machine_readable {
            // Print the explanation only if there was no confirmation prompt, which would already
            // have shown it.
            if self.yes || self.dry_run {
                print_to_stderr(&screens.render_explanation(), session);
            }
            let mut undo_screen = Screen::default();
            undo_commands::render(&mut undo_screen, &report.overwritten, screens.current);
            print_to_stderr(&undo_screen, session);
            for warning in &report.warnings {
                session.spinner.note(&format!("Warning: {warning}"));
            }
        }
        Ok(CliOutput::Result {
            screen,
            has_problem: !has_objects || !report.failed.is_empty(),
            json: json!(UndeleteOutput {
                report,
                moment: json_moment,
                last_revision: period.and_then(|period| period.revisions.last),
            }),
        })
    }

    /// Prints what is about to be written, unless `--yes` is combined with machine-readable output.
    fn print_plan(
        &self,
        screens: &UndeleteRenderer<'_>,
        plan: &UndeletePlan,
        report: &UndeleteReport,
        session: &CliSession,
    ) {
        let screen = if !self.yes {
            screens.render_proposal(plan, report)
        } else if session.options.format().is_none() {
            // Without a prompt, warnings and failures only need to appear in the result.
            screens.render_summary(plan, report)
        } else {
            return;
        };
        print_to_stderr(&screen, session);
    }

    async fn confirm(&self) -> Result<(), Refusal> {
        if self.yes {
            return Ok(());
        }
        if !io::stdin().is_terminal() {
            let reason = text![
                "cannot ask for confirmation without a terminal. To skip the prompt, ",
                Remedy::Again(enabled_flag(flag::YES))
            ];
            return Err(Refusal::new(RefusalKind::NotConfirmed, reason));
        }
        let response = prompt("To continue, type yes: ").await.to_lowercase();
        if response == "y" || response == "yes" {
            return Ok(());
        }
        let reason = text![
            "you did not type yes, so nothing was changed. To try again, ",
            Remedy::again()
        ];
        Err(Refusal::new(RefusalKind::NotConfirmed, reason))
    }
}

/// The machine-readable result of `undelete`.
#[derive(Serialize)]
struct UndeleteOutput {
    #[serde(flatten)]
    report: UndeleteReport,
    #[serde(flatten)]
    moment: Moment,
    /// The last revision of a bounded time range. When set, `moment` is the point just before the
    /// range.
    #[serde(skip_serializing_if = "Option::is_none")]
    last_revision: Option<i64>,
}

/// Refuses with a question. The answers' flags take the place of the command's own time.
fn ask(question: Text, session: &mut CliSession) -> OperationError {
    session.related.current = undelete_command(&session.related.current);
    Refusal::new(RefusalKind::ChoiceRequired, question).into()
}
