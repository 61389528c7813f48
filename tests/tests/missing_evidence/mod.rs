//! A failed AWS call never costs data. Each test takes a situation with something to lose, and
//! fails one action at a time. The actions come from a run without faults, so a new call is covered
//! automatically.

mod export;
mod plan;
mod recover;
mod situations;
mod undelete;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use scenarios::{LocalAccount, clock};

/// Longer than the programs wait for a response.
const HANG: Duration = Duration::from_secs(100);
/// The timeout of the functions in `template.yaml` that read snapshots.
const FUNCTION_TIMEOUT: Duration = Duration::from_mins(15);

#[derive(Debug, Clone, Copy, PartialEq)]
enum Failure {
    Denial,
    ServerError,
    Hang,
}

/// Makes every call of one action fail.
#[derive(Debug, Clone, Copy)]
struct Fault<'a> {
    action: &'a str,
    failure: Failure,
}

impl Fault<'_> {
    async fn inject(self, account: &LocalAccount) {
        let rule = account.fail_next(self.action).always();
        match self.failure {
            Failure::Denial => rule.with_error("UnauthorizedOperation", 403).await,
            Failure::ServerError => rule.await,
            Failure::Hang => rule.delay_request(HANG).await,
        }
    }
}

/// What an operator gets by following the responses. An error or a question offers nothing.
#[derive(Debug, Default)]
struct Offer {
    /// The data that each member, etcd cluster or object ends up with, in words that are the same
    /// in every account.
    data: BTreeMap<String, String>,
    /// The zones in which a control-plane node is stopped.
    stopped_zones: BTreeSet<String>,
    /// What the operator reads last.
    summary: String,
}

/// An offer, and the AWS actions that led to it.
struct Attempt {
    offer: Offer,
    actions: BTreeSet<String>,
}

/// Runs the operator's part of a test under the fault, if there is one.
async fn attempt(
    account: &LocalAccount,
    fault: Option<Fault<'_>>,
    operator: impl Future<Output = Offer>,
) -> Attempt {
    account.clear_calls().await;
    if let Some(fault) = fault {
        fault.inject(account).await;
    }
    let offer = operator.await;
    account.clear_faults().await;
    // Let the hung calls take effect, so that they cannot disturb the next attempt.
    if fault.is_some_and(|fault| fault.failure == Failure::Hang) {
        clock::skip(HANG);
        clock::sleep(Duration::from_secs(1)).await;
    }
    let calls = account.all_calls().await;
    let actions = calls.into_iter().map(|call| call.action).collect();
    Attempt { offer, actions }
}

/// Asserts that no failing action changes the offered data, or stops another node. Returns the
/// offer without a fault.
///
/// `run` resets the situation and makes one [`attempt`].
async fn fail_each_action(mut run: impl AsyncFnMut(Option<Fault<'_>>) -> Attempt) -> Offer {
    let Attempt {
        offer: expected,
        actions,
    } = run(None).await;
    assert!(!actions.is_empty());
    let mut violations = Vec::new();
    for action in &actions {
        for failure in [Failure::Denial, Failure::ServerError, Failure::Hang] {
            let fault = Fault { action, failure };
            let offer = run(Some(fault)).await.offer;
            let keeps_data = offer.data.is_empty() || offer.data == expected.data;
            let keeps_nodes = offer.stopped_zones.is_subset(&expected.stopped_zones);
            if !keeps_data || !keeps_nodes {
                violations.push(format!("{fault:?}: {:?}: {}", offer.data, offer.summary));
            }
        }
    }
    assert!(
        violations.is_empty(),
        "without a fault: {expected:#?}\nwith one: {violations:#?}"
    );
    expected
}
