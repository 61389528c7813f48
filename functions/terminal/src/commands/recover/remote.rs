//! `recover --invoke`: the deployed stack plans and runs the recovery. The CLI only prompts and
//! follows its progress.

use std::time::Duration;

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::recover::{Event, MemberReplacement, Outcome, Response};
use etcd_backup_contract::text;
use etcd_backup_operations::sink::ProgressUpdate;
use etcd_backup_operations::{OperationError, OperationErrorKind, Sink};
use tokio::time::{Instant, sleep};

use super::prompt::{ConfirmationMode, print_advice};
use crate::session::CliSession;
use crate::workflows::ctrl_c::run_until_ctrl_c;

/// The delay between Lambda invocations.
const POLL_INTERVAL: Duration = Duration::from_secs(3);
/// How long to keep retrying a failing invocation.
const RETRY_TIMEOUT: Duration = Duration::from_mins(3);

pub(super) async fn recover(
    request: Event,
    mode: ConfirmationMode,
    session: &CliSession,
) -> Result<Response, OperationError> {
    let Some(plan) = run_until_ctrl_c(plan_and_confirm(request, mode, session)).await else {
        return Err(OperationError::external(text![
            "interrupted. At most, temporary snapshots were created, which the next plan uses or \
             deletes. To continue, ",
            Remedy::again()
        ]));
    };
    let plan = plan?;
    let mut last = match &plan.apply {
        Some(apply) => {
            let started = run_until_ctrl_c(send_with_retry(apply, session)).await;
            let started = started.unwrap_or_else(|| Err(OperationError::external("interrupted")));
            started.map_err(add_may_have_started_warning)?
        }
        None if is_in_progress(&plan) => plan,
        None => return Ok(plan),
    };
    if let Some(Err(error)) = run_until_ctrl_c(follow_execution(&mut last, session)).await {
        print_advice(session, error.message);
    }
    Ok(last)
}

/// Whether the response describes an unfinished execution.
pub(super) fn is_in_progress(response: &Response) -> bool {
    matches!(response.outcome, Outcome::Started | Outcome::Running)
}

/// Requests a plan and prompts for confirmation. The response has an `apply` event only if the
/// operator confirmed it.
async fn plan_and_confirm(
    request: Event,
    mode: ConfirmationMode,
    session: &CliSession,
) -> Result<Response, OperationError> {
    let event = Event {
        dry_run: (!mode.can_confirm()).then_some(true),
        ..request
    };
    let plan = wait_for_plan(&event, session).await?;
    if plan.outcome != Outcome::Planned {
        return Ok(plan);
    }
    if !mode.can_confirm() {
        return Ok(mode.unconfirmed_response(plan));
    }
    match mode.confirm(&plan, session).await {
        Ok(()) => Ok(plan),
        Err(refusal) => Ok(Response {
            outcome: Outcome::Refused,
            refusals: vec![refusal],
            etcd_clusters: Vec::new(),
            replacement: plan.replacement.map(|planned| MemberReplacement {
                node: None,
                volumes: Vec::new(),
                ..planned
            }),
            warnings: Vec::new(),
            apply: None,
            ..plan
        }),
    }
}

/// Polls until the plan is ready. The loop is bounded, because the function refuses once a
/// temporary snapshot has been pending for too long.
async fn wait_for_plan(event: &Event, session: &CliSession) -> Result<Response, OperationError> {
    let mut response = send(event, session).await?;
    let mut shown = None;
    while response.outcome == Outcome::Waiting {
        if shown.as_ref() != Some(&response.next_steps) {
            for step in response.next_steps.iter() {
                print_advice(session, step.what.clone());
            }
            shown = Some(response.next_steps);
        }
        sleep(POLL_INTERVAL).await;
        response = send_with_retry(event, session).await?;
    }
    Ok(response)
}

/// Updates `last` until the execution finishes. The state machine's timeout bounds the wait.
async fn follow_execution(last: &mut Response, session: &CliSession) -> Result<(), OperationError> {
    let Some(execution) = &last.execution else {
        return Ok(());
    };
    session.spinner.note(&format!(
        "The stack has taken over. Ctrl-C only stops following it: {}",
        execution.link
    ));
    let event = Event {
        follow: Some(execution.arn.clone()),
        ..Event::default()
    };
    while is_in_progress(last) {
        sleep(POLL_INTERVAL).await;
        let update = send_with_retry(&event, session).await?;
        if let Some(phase) = &update.phase
            && update.phase != last.phase
        {
            session.spinner.note(phase);
        }
        *last = update;
    }
    Ok(())
}

/// Invokes the `recover` function, retrying external errors. All of its events are safe to resend.
async fn send_with_retry(event: &Event, session: &CliSession) -> Result<Response, OperationError> {
    let started = Instant::now();
    loop {
        match send(event, session).await {
            Err(error)
                if error.cause == OperationErrorKind::External
                    && started.elapsed() < RETRY_TIMEOUT =>
            {
                session
                    .spinner
                    .progress(ProgressUpdate::Waiting(&error.message));
                sleep(POLL_INTERVAL).await;
            }
            result => return result,
        }
    }
}

async fn send(event: &Event, session: &CliSession) -> Result<Response, OperationError> {
    match Box::pin(session.invoke_typed("recover", event)).await {
        Ok(result) => Ok(result.response),
        // Drop the partial result, so that a response that this version cannot parse is not treated
        // as a success.
        Err(error) => Err(OperationError {
            partial_result: None,
            ..error
        }),
    }
}

fn add_may_have_started_warning(mut error: OperationError) -> OperationError {
    error.message.push(
        ". The recovery may have started anyway. Before you start another, check `etcd-backup \
         status` or the executions in the Step Functions console",
    );
    error
}
