//! Delivers an event to one process, or to two concurrently, and records the effects.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use proptest::prelude::TestCaseError;
use proptest::prop_assert;
use scenarios::resources::{RecordedCall, SimulatedSnapshot};
use scenarios::{InvocationError, clock, events};
use serde_json::{Value, json};

use super::operations::DeliveryFault;
use super::points::{BackupModelPoint, PointsByCluster, slot_name};
use super::simulation::{BackupModel, CLUSTER, ScheduledDelivery, backup_function};
use crate::sequences::trace_invocation;

/// A timeout that cuts short the function's search for a snapshot whose request was dropped.
const SHORT_TIMEOUT: Duration = Duration::from_millis(2500);
const VISIBILITY_DELAY: Duration = Duration::from_millis(1200);

/// The outcome of one `backup` invocation.
pub(super) struct BackupInvocation {
    pub(super) error: Option<InvocationError>,
    pub(super) result: Value,
}

impl BackupInvocation {
    /// Whether the function could not list the snapshots.
    pub(super) fn listing_failed(&self) -> bool {
        self.error.is_some()
            && self.result["recovery_points"]
                .as_array()
                .is_some_and(Vec::is_empty)
    }
}

/// The effects of a process that was killed before it could respond.
#[derive(Default)]
pub(super) struct KilledRun {
    /// The snapshots that the process deleted or tried to delete.
    pub(super) deletes: BTreeSet<String>,
    /// The recovery points at the time the process was killed.
    pub(super) after: PointsByCluster,
}

/// An event delivery and its observed effects.
#[derive(Default)]
pub(super) struct DeliveryRecord {
    pub(super) slot: i64,
    pub(super) is_manual: bool,
    pub(super) only_cluster: Option<&'static str>,
    pub(super) prunes: bool,
    pub(super) faults: Vec<DeliveryFault>,
    pub(super) before: PointsByCluster,
    pub(super) after: PointsByCluster,
    pub(super) snapshots: Vec<SimulatedSnapshot>,
    pub(super) creates: Vec<RecordedCall>,
    /// The snapshots that the function deleted or tried to delete.
    pub(super) deletes: BTreeSet<String>,
    /// The attempted deletions, excluding those of a killed process.
    pub(super) finished_run_deletes: BTreeSet<String>,
    pub(super) killed: KilledRun,
    pub(super) responses: Vec<BackupInvocation>,
}

impl DeliveryRecord {
    /// Returns whether a request is dropped. The run then has a short timeout, and the function may
    /// not learn whether a snapshot exists.
    pub(super) fn has_short_timeout(&self) -> bool {
        self.faults
            .iter()
            .any(|fault| matches!(fault, DeliveryFault::RequestLost(_)))
    }

    /// Returns the number of the call at which the process is killed before the event is
    /// redelivered, if any.
    pub(super) fn killed_at(&self) -> Option<usize> {
        self.faults.iter().find_map(|fault| match fault {
            DeliveryFault::Killed(call) => Some(usize::from(*call)),
            _ => None,
        })
    }

    /// The number of runs, including killed ones.
    pub(super) fn run_count(&self) -> usize {
        self.responses.len() + usize::from(self.killed_at().is_some())
    }
}

impl BackupModel<'_> {
    /// Delivers the scheduled event for `slot`, delayed by `delay`.
    pub(super) async fn deliver_scheduled(
        &mut self,
        slot: i64,
        delay: SignedDuration,
        deliveries: usize,
        faults: &[DeliveryFault],
    ) -> Result<DeliveryRecord, TestCaseError> {
        let request = self.next_request_id();
        let last = ScheduledDelivery {
            slot,
            event: events::scheduled(&slot_name(slot)),
            request,
        };
        self.deliver_event(last, delay, deliveries, faults).await
    }

    pub(super) async fn deliver_event(
        &mut self,
        last: ScheduledDelivery,
        delay: SignedDuration,
        deliveries: usize,
        faults: &[DeliveryFault],
    ) -> Result<DeliveryRecord, TestCaseError> {
        let time = Timestamp::from_second(self.slot.max(last.slot)).unwrap() + delay;
        self.account.freeze_clock(&time.to_string()).await;
        if !self.slots.contains(&last.slot) {
            self.slots.push(last.slot);
        }
        *self.surplus.entry(last.slot).or_default() += deliveries - 1;
        let ScheduledDelivery {
            slot,
            event,
            request,
        } = last.clone();
        self.last_delivery = Some(last);
        let mut requests = vec![request];
        requests.resize_with(deliveries, || self.next_request_id());
        let run = DeliveryRecord {
            slot,
            prunes: true,
            faults: faults.to_vec(),
            ..DeliveryRecord::default()
        };
        let run = self.deliver(run, &event, &requests).await?;
        if self.fault_injection.is_some()
            && faults
                .iter()
                .any(|fault| matches!(fault, DeliveryFault::DelayedVisibility(_)))
        {
            // Lambda retries an event after a minute, by which time EC2 lists the snapshot.
            clock::sleep(VISIBILITY_DELAY).await;
        }
        // Advance the frozen clock, so that a volume replaced next is newer than these snapshots.
        self.account
            .freeze_clock(&(time + SignedDuration::from_secs(1)).to_string())
            .await;
        Ok(run)
    }

    /// Delivers a manual backup event, whose slot is the current time.
    pub(super) async fn deliver_manual(
        &mut self,
        keep: bool,
        prune: bool,
        one_cluster: bool,
        request: &str,
    ) -> Result<DeliveryRecord, TestCaseError> {
        self.account.reset_clock().await;
        let mut event = json!({ "keep": keep, "prune": prune });
        if one_cluster {
            event["cluster"] = CLUSTER.into();
        }
        let only_cluster = one_cluster.then_some(CLUSTER);
        let run = DeliveryRecord {
            is_manual: true,
            only_cluster,
            prunes: prune,
            ..DeliveryRecord::default()
        };
        self.deliver(run, &event, &[request.to_owned()]).await
    }

    async fn deliver(
        &mut self,
        run: DeliveryRecord,
        event: &Value,
        requests: &[String],
    ) -> Result<DeliveryRecord, TestCaseError> {
        let (mut before, _) = self.observe().await;
        for fault in &run.faults {
            self.arm(*fault).await;
            self.tally.count_variant(fault);
        }
        self.account.clear_calls().await;
        self.restart_fault_injection().await;
        let mut killed = KilledRun::default();
        let mut killed_call_count = 0;
        if let Some(call) = run.killed_at() {
            self.deliver_and_kill(call, event, &requests[0]).await;
            let calls = self.account.all_calls().await;
            killed_call_count = calls.len();
            killed = KilledRun {
                deletes: attempted_deletions(&calls),
                after: self.observe().await.0,
            };
            // Lambda waits for a minute before it delivers the event again. By then, EC2 lists all
            // effects of the killed process.
            self.restart_fault_injection().await;
        }
        // Skip the short timeout when random faults are injected. Time then passes faster for the
        // function, so its search for a snapshot whose request was dropped ends early anyway.
        let responses = self
            .invoke(
                event,
                requests,
                run.has_short_timeout() && self.setup.fault_injection.is_none(),
            )
            .await;
        let calls = self.account.all_calls().await;
        for response in &responses {
            let summary = response
                .error
                .as_ref()
                .map_or_else(|| response.result.to_string(), ToString::to_string);
            trace_invocation(
                &format!("{event} with faults {:?}", run.faults),
                &calls,
                &summary,
            );
        }
        self.account.clear_faults().await;
        self.account.stop_injecting_faults().await;
        let (mut after, snapshots) = self.observe().await;
        before.retain(|(cluster, _), _| run.only_cluster.is_none_or(|only| only == cluster));
        after.retain(|(cluster, _), _| run.only_cluster.is_none_or(|only| only == cluster));
        let slot = response_slot(&responses)?;
        prop_assert!(
            run.is_manual || slot == run.slot,
            "the response has slot {}, expected {}",
            slot_name(slot),
            slot_name(run.slot)
        );
        let creates = calls
            .iter()
            .filter(|call| call.action == "CreateSnapshot")
            .cloned()
            .collect();
        let (deletes, finished_run_deletes) = (
            attempted_deletions(&calls),
            attempted_deletions(&calls[killed_call_count..]),
        );
        if requests.len() > 1 {
            self.tally
                .add("snapshots taken twice", count_duplicates(&after, slot));
        }
        self.tally.add("deliveries", requests.len());
        self.tally.add("snapshots deleted", deletes.len());
        self.tally.add(
            "runs incomplete",
            responses
                .iter()
                .filter(|response| response.error.is_some())
                .count(),
        );
        Ok(DeliveryRecord {
            slot,
            before,
            after,
            snapshots,
            creates,
            deletes,
            finished_run_deletes,
            killed,
            responses,
            ..run
        })
    }

    /// Restarts fault injection with a new seed. EC2's listings are current at first, and then
    /// start to lag.
    async fn restart_fault_injection(&mut self) {
        if let Some(injection) = &mut self.fault_injection {
            injection.seed = injection.seed.wrapping_add(1);
            self.account.inject_faults(*injection).await;
            self.tally.add("with injected faults", 1);
        }
    }

    /// Delivers the event to a process, and kills the process at call number `call`.
    async fn deliver_and_kill(&mut self, call: usize, event: &Value, request: &str) {
        let running = &self.functions[0];
        tokio::select! {
            biased;
            () = self.account.wait_for_calls_started(call) => running.kill(self.account).await,
            _ = running.invoke_with_id(request, event.clone()) => {}
        }
        self.functions[0] = backup_function(self.account, self.setup).start().await;
    }

    async fn invoke(
        &self,
        event: &Value,
        requests: &[String],
        short: bool,
    ) -> Vec<BackupInvocation> {
        let invoke = async |n: usize| {
            let response = if short {
                self.functions[n]
                    .invoke_with_timeout(SHORT_TIMEOUT, event.clone())
                    .await
            } else {
                self.functions[n]
                    .invoke_with_id(&requests[n], event.clone())
                    .await
            };
            match response {
                Ok(result) => BackupInvocation {
                    error: None,
                    result,
                },
                Err(error) if error.error_type == "BackupIncomplete" => BackupInvocation {
                    result: error.result(),
                    error: Some(error),
                },
                Err(error) => BackupInvocation {
                    result: Value::Null,
                    error: Some(error),
                },
            }
        };
        if requests.len() == 1 {
            vec![invoke(0).await]
        } else {
            let (first, second) = tokio::join!(invoke(0), invoke(1));
            vec![first, second]
        }
    }

    async fn arm(&self, fault: DeliveryFault) {
        let create = |choice| {
            let rule = self.account.fail_next("CreateSnapshot");
            if let Some(volume) = self.pick_volume(choice) {
                rule.on_volume(volume)
            } else {
                rule
            }
        };
        match fault {
            DeliveryFault::Throttled(choice, times) => {
                create(choice)
                    .with_error("RequestLimitExceeded", 503)
                    .times(times.into())
                    .await;
            }
            DeliveryFault::TooSoon(choice) => {
                create(choice)
                    .with_error("ConcurrentSnapshotLimitExceeded", 400)
                    .await;
            }
            DeliveryFault::Refused(choice) => {
                create(choice)
                    .with_error("UnauthorizedOperation", 403)
                    .await;
            }
            DeliveryFault::ResponseLost(choice) => create(choice).drop_response().await,
            DeliveryFault::ServerError(choice) => create(choice).execute_then_fail().await,
            DeliveryFault::DelayedVisibility(choice) => {
                create(choice).delay_visibility(VISIBILITY_DELAY).await;
            }
            DeliveryFault::RequestLost(choice) => create(choice).drop_request().await,
            DeliveryFault::InUse => {
                self.account
                    .fail_next("DeleteSnapshot")
                    .with_error("InvalidSnapshot.InUse", 400)
                    .await;
            }
            DeliveryFault::DeleteResponseLost => {
                self.account
                    .fail_next("DeleteSnapshot")
                    .drop_response()
                    .await;
            }
            DeliveryFault::Killed(_) => {}
            DeliveryFault::ListingPageLost => {
                self.account
                    .fail_next("DescribeSnapshots")
                    .after(1)
                    .drop_response()
                    .await;
            }
        }
    }
}

/// Returns the snapshots that `calls` deleted or tried to delete.
fn attempted_deletions(calls: &[RecordedCall]) -> BTreeSet<String> {
    let deletes = calls.iter().filter(|call| call.action == "DeleteSnapshot");
    deletes
        .filter_map(|call| call.param("SnapshotId"))
        .map(str::to_owned)
        .collect()
}

/// Counts the members with more than one pending or completed snapshot in `slot`.
fn count_duplicates(points: &PointsByCluster, slot: i64) -> usize {
    let slot_points = points.values().filter_map(|points| points.get(&slot));
    let twice = |member: &&str, point: &BackupModelPoint| {
        point.count(member, &["pending", "completed"]) > 1
    };
    slot_points
        .map(|point| {
            point
                .members()
                .iter()
                .filter(|member| twice(member, point))
                .count()
        })
        .sum()
}

fn response_slot(responses: &[BackupInvocation]) -> Result<i64, TestCaseError> {
    let slot = responses[0].result["slot"]
        .as_str()
        .and_then(|slot| slot.parse::<Timestamp>().ok());
    let error = responses[0].error.as_ref();
    slot.map(Timestamp::as_second)
        .ok_or_else(|| TestCaseError::fail(format!("the response should have a slot: {error:?}")))
}
