//! Says how far an execution is, or how it has ended. It changes nothing.

use etcd_backup_contract::advice::about;
use etcd_backup_contract::{field, printable, text};
use etcd_backup_core::recover::Response;
use etcd_backup_core::recover::function::{end_without_result, nodes, running};

use super::clients::Recover;
use super::request::Request;
use crate::aws::state_machine::{Described, State};
use crate::{OperationError, Run};

/// Why an aborted execution has stopped.
pub(super) const ABORTED: &str = "the execution was aborted or timed out";

impl Recover {
    pub(super) async fn follow(
        &self,
        name: &str,
        run: Run<'_>,
    ) -> Result<Response, OperationError> {
        let described = self.state_machine.describe(name).await;
        let described = described.map_err(|failure| OperationError::outside(failure.message))?;
        self.report(name, described, run).await
    }

    pub(super) async fn report(
        &self,
        name: &str,
        Described { state, input }: Described,
        run: Run<'_>,
    ) -> Result<Response, OperationError> {
        let why_ended = match state {
            State::Running => None,
            State::Answered(json) => match serde_json::from_str(&json) {
                Ok(response) => {
                    return Ok(Response {
                        mail: None,
                        failed: None,
                        ..response
                    });
                }
                Err(_) => Some(text![
                    "the execution has ended; see its Step Functions page for the result"
                ]),
            },
            State::Aborted => Some(ABORTED.into()),
            State::Broken(error) => {
                let error = printable::value(&error);
                Some(text![
                    "the execution failed with `{error}`; see its Step Functions page for the \
                     cause"
                ])
            }
        };
        let first = serde_json::from_str(&input).map(|event| Request::accept(&event, self));
        let Ok(Ok(Request::Step(confirmed, step))) = first else {
            return Err(OperationError::invalid(about(
                field!(recover.follow),
                "this execution was not started by an `apply` for one of this stack's clusters",
            )));
        };
        let mut recovery = self
            .recovery(&confirmed.cluster, &confirmed.asked, run)
            .await;
        let observed = recovery.observe_to_go_on(&confirmed.known).await;
        observed.map_err(|failure| OperationError::outside(failure.message))?;

        let observed = &recovery.observed;
        let execution = Some(self.state_machine.execution(name));
        let job = recovery
            .new_course(&step.recovery, confirmed.asked.request.way())
            .job;
        let Some(why) = why_ended else {
            return Ok(Response {
                execution,
                ..running(observed, &job.id, job.way)
            });
        };
        let flags = &confirmed.confirmation.flags;
        let response = end_without_result(
            observed,
            &job,
            why,
            flags,
            &recovery.settings,
            recovery.ec2.now(),
        );
        Ok(Response {
            execution,
            nodes: Some(nodes(observed)),
            ..response.with_new_plans(flags)
        })
    }
}
