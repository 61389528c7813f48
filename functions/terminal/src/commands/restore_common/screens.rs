//! Renders a valid plan, or a finished apply or undo.

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::restore::is_denied;
use etcd_backup_contract::restore::{NextAction, Outcome, Response, RestoreResult};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::WarningType;
use etcd_backup_operations::OperationError;

use super::refused::render_refused_plan;
use super::sections::{render_overview, render_steps};
use crate::command_line::CommandLine;
use crate::output::CliOutput;
use crate::screen::Screen;
use crate::session::{CliSession, ResponseWithJson};

/// How the command exits if the plan is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RefusalExitPolicy {
    /// Exit with code 0.
    Succeed,
    /// Exit with code 1.
    Fail,
}

/// Renders a `restore` response.
pub(crate) fn render_response(
    reply: ResponseWithJson<Response>,
    session: &CliSession,
    if_refused: RefusalExitPolicy,
) -> Result<CliOutput, OperationError> {
    let ResponseWithJson { response, json } = reply;
    let Response::Restore(result) = response else {
        return Err(OperationError::external("the function returned a list"));
    };
    let verbose = session.options.verbose;
    let has_refusals = !result.refusals.is_empty();
    let screen = if has_refusals {
        render_refused_plan(&result, session)
    } else {
        render_result(&result, verbose)
    };
    Ok(CliOutput::Result {
        screen,
        json,
        has_problem: (has_refusals || is_denied(&result.warnings))
            && if_refused == RefusalExitPolicy::Fail,
    })
}

fn render_result(result: &RestoreResult, verbose: bool) -> Screen {
    let mut screen = render_overview(result);
    if result.apply.is_some() && result.parts().any(|part| part.nodes_running) {
        screen.paragraph(
            "First follow the steps to stop the control-plane nodes that are still running",
        );
    }
    if result.undo.is_some() && !verbose {
        screen.paragraph(text![
            "Only if you change your mind: stop the control-plane nodes, and then ",
            Remedy::Undo
        ]);
    }
    // An undo cannot be repeated to see the details.
    let with_details = verbose || result.outcome == Outcome::Undone;
    let steps = &result.next_steps;
    match result.next_action() {
        // The steps would end in restoring what may be an empty etcd.
        NextAction::Suggestion(advice) if is_advised_against(result) && !verbose => {
            screen.paragraph("To see how to restore this data anyway, add --verbose");
            screen.paragraph(advice);
        }
        NextAction::Suggestion(advice) => {
            render_steps(&mut screen, steps, result.next_request(), with_details);
            screen.paragraph(advice);
            if result.outcome == Outcome::Planned && advice.requests().next().is_none() {
                suggest_status(&mut screen, result);
            }
        }
        NextAction::Steps(next @ Some(_)) => render_steps(&mut screen, steps, next, with_details),
        NextAction::Steps(None) | NextAction::Decide(_) | NextAction::FixVolumes => {
            render_steps(&mut screen, steps, None, with_details);
            if !with_details && steps.iter().any(|step| !step.details.is_empty()) {
                screen.paragraph(
                    "For details of each step, run the same command with --verbose. Completed \
                     work is not repeated",
                );
            }
            suggest_status(&mut screen, result);
        }
    }
    screen
}

fn is_advised_against(result: &RestoreResult) -> bool {
    let mut warnings = result.warnings.iter();
    let is_replaced = warnings.any(|warning| warning.kind == WarningType::DataReplaced);
    let has_question = result.suggestion.iter().any(Text::is_question);
    result.outcome == Outcome::Planned
        && (has_question || (is_replaced && result.suggests_other_data()))
}

fn suggest_status(screen: &mut Screen, result: &RestoreResult) {
    screen.command(
        "To check the status",
        CommandLine::status(Some(&result.cluster)),
    );
}
