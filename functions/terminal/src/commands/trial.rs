//! The `etcd-backup try` command.

use std::io::{self, Write};

use clap::Args;
use etcd_backup_contract::fields::flag;
use etcd_backup_operations::OperationError;
use serde_json::json;

use crate::command::CliCommand;
use crate::command_line::CommandLine;
use crate::input_file::InputJson;
use crate::output::{CliOutput, print};
use crate::screen::{HeadlineTone, Screen};
use crate::session::CliSession;
use crate::workflows::trial::{
    self, PreparedTrial, TrialOptions, TrialReport, TrialStep, TrialStepState,
};

/// Tests backup and restore in your account, for less than a cent
#[derive(Debug, Args)]
#[command(after_help = "\
This command creates a tiny test cluster that has a volume but no instances. It
backs that cluster up, verifies the snapshot, restores it, and deletes it all.

Examples:
  etcd-backup try
  etcd-backup try --clean-up")]
#[expect(clippy::struct_excessive_bools, reason = "the bools are CLI flags")]
pub(crate) struct TryCommand {
    /// Does not ask for confirmation
    #[arg(long)]
    yes: bool,
    /// Only deletes the volumes and snapshots left in this region by earlier `try` runs, including
    /// any run that is still in progress. Does not run a test
    #[arg(long)]
    clean_up: bool,
    /// Also tests `export`. The exported test database is not deleted from the stack's `Store`
    /// location in S3
    #[arg(long)]
    with_export: bool,
    /// Also makes one backup of the test cluster fail on purpose, so that you can check that the
    /// stack's failure email arrives
    #[arg(long)]
    with_mail: bool,
}

impl CliCommand for TryCommand {
    const HANDLES_CTRL_C: bool = true;

    fn name(&self) -> &'static str {
        "try"
    }

    async fn run(
        self,
        session: &mut CliSession,
        _: InputJson,
    ) -> Result<CliOutput, OperationError> {
        if self.clean_up {
            session.related.current = CommandLine::new("try").switch(flag::CLEAN_UP);
        }
        let sdk = session.sdk().await?;
        let run = session.run_context();
        session.print_account(sdk).await;
        if self.clean_up {
            let deleted = Box::pin(trial::clean_up_all(sdk, run)).await?;
            let screen = Screen::new(
                HeadlineTone::Good,
                format!("Cleaned up: {deleted} volumes and snapshots were deleted"),
            );
            return Ok(CliOutput::Result {
                screen,
                json: json!({"outcome": "cleaned-up", "deleted": deleted}),
                has_problem: false,
            });
        }
        let options = TrialOptions {
            export: self.with_export,
            email: self.with_mail,
            needs_stack: session.options.invoke,
        };
        let trial = Box::pin(PreparedTrial::new(
            sdk,
            session.options.function_prefix(),
            options,
            run,
        ))
        .await?;
        let report = Box::pin(
            trial.run(async |cluster, method| self.confirm(cluster, method, session).await),
        )
        .await?;
        Ok(CliOutput::Result {
            screen: render_report(&report),
            has_problem: !report.is_success(),
            json: json!(report),
        })
    }
}

impl TryCommand {
    /// Describes the trial and prompts for confirmation. Missing input counts as no.
    async fn confirm(
        &self,
        cluster: &str,
        method: &str,
        session: &CliSession,
    ) -> Result<(), OperationError> {
        session.spinner.clear();
        let mut screen = Screen::default();
        screen.paragraph(format!(
            "This creates {cluster}, a test cluster with a 1 GiB volume and no instances. It will \
             be backed up, verified, restored and deleted {method}. The test takes a few minutes and \
             costs less than $0.01. It stops early if an EC2 dry run shows that you lack \
             permission to clean up"
        ));
        // The description is informational, so ignore write errors.
        drop(print(&mut io::stderr(), &screen, session));
        if self.yes {
            return Ok(());
        }
        drop(write!(io::stderr(), "Continue? [y/N] "));
        match read_confirmation().await.as_deref() {
            Some("y" | "yes") => return Ok(()),
            Some(_) => {}
            // The user did not press Enter, so end the prompt's line.
            None => drop(writeln!(io::stderr())),
        }
        Err(OperationError::invalid(
            "nothing was done. Type `y`, or add --yes",
        ))
    }
}

/// Reads a line of input in lowercase. Returns `None` on Ctrl-C or end of input.
async fn read_confirmation() -> Option<String> {
    let reading = tokio::task::spawn_blocking(|| io::stdin().lines().next()?.ok());
    let input = tokio::select! {
        input = reading => input.ok().flatten(),
        _ = tokio::signal::ctrl_c() => None,
    };
    Some(input?.trim().to_lowercase())
}

/// Formats a step as a table row. Messages of unsuccessful steps are printed below the table
/// instead.
fn step_row(step: &TrialStep) -> [String; 4] {
    let message = if step.state == TrialStepState::Ok {
        step.message.clone()
    } else {
        String::new()
    };
    [
        step.name.to_owned(),
        step.state.name().to_owned(),
        format!("{}s", step.seconds),
        message,
    ]
}

fn render_report(report: &TrialReport) -> Screen {
    let failed = report
        .steps
        .iter()
        .find(|step| matches!(step.state, TrialStepState::Failed | TrialStepState::Stopped));
    let mut screen = match failed {
        Some(step) => Screen::new(
            HeadlineTone::Bad,
            format!("Failed: the trial stopped at the \"{}\" step", step.name),
        ),
        None => Screen::new(HeadlineTone::Good, "It works in your account"),
    };
    let rows = report.steps.iter().map(step_row);
    screen.table(None, ["STEP", "STATE", "TIME", "RESULT"], rows);
    for step in &report.steps {
        if step.state != TrialStepState::Ok && !step.message.is_empty() {
            screen.paragraph(format!("Step \"{}\": {}", step.name, step.message));
        }
    }
    if report.is_cleanup_incomplete() {
        screen.command(
            "To delete what is left",
            CommandLine::new("try").switch(flag::CLEAN_UP),
        );
    } else if failed.is_none() {
        screen.command("To see your own clusters", CommandLine::status(None));
    }
    screen
}
