//! Checks that an invocation's response matches its effects.

use proptest::prelude::TestCaseError;
use proptest::{prop_assert, prop_assert_eq};
use scenarios::tags::TagMap;
use serde_json::{Value, json};

use super::delivery::{RestoreEventKind, RestoreInvocation, RestoreInvocationResult};
use super::operations::RestoreModelFault;
use super::restores::TrackedRestore;
use super::simulation::{CLUSTER, RestoreSimulation};
use crate::sequences::ModelCheckResult;

impl RestoreSimulation<'_> {
    /// Calls [`Self::send`] for the restore at the given index, where 0 is the latest.
    pub(super) async fn send_to_recent(
        &mut self,
        index: u8,
        event_kind: RestoreEventKind,
        fault: RestoreModelFault,
    ) -> ModelCheckResult {
        match self.select_restore(index) {
            Some(restore) => self.send(restore, event_kind, fault).await,
            None => Ok(()),
        }
    }

    pub(super) async fn apply_concurrently(&mut self, first: u8, second: u8) -> ModelCheckResult {
        let Some(first) = self.select_restore(first) else {
            return Ok(());
        };
        let second = if second == 2 {
            self.select_restore(1).unwrap_or(first)
        } else {
            first
        };
        self.tally.add(
            if first == second {
                "the same twice at once"
            } else {
                "two restores at once"
            },
            1,
        );
        for run in self.deliver_concurrently([first, second]).await? {
            self.check(&run)?;
            self.record_response(&run);
        }
        Ok(())
    }

    /// Sends the restore's event of this kind, if it has one yet, and checks the response and all
    /// effects.
    pub(super) async fn send(
        &mut self,
        restore: usize,
        event_kind: RestoreEventKind,
        fault: RestoreModelFault,
    ) -> ModelCheckResult {
        let Some(event) = self.event(restore, event_kind) else {
            return Ok(());
        };
        let run = self.deliver(restore, event_kind, &event, fault).await?;
        self.check(&run)?;
        self.record_response(&run);
        match &run.response {
            Ok(response) if event_kind != RestoreEventKind::Undo => {
                self.check_idempotent(&run, response, &event).await
            }
            Ok(_) => Ok(()),
            Err(_) => self.check_reported_in_progress(&run).await,
        }
    }

    fn record_response(&mut self, run: &RestoreInvocation) {
        let restore = &mut self.restores[run.restore];
        let Ok(response) = &run.response else { return };
        if run.event_kind != RestoreEventKind::Undo {
            restore.has_applied = true;
        }
        if response["then"].is_object() {
            restore.second_stage_event = Some(response["then"].clone());
        }
    }

    pub(super) fn check(&self, run: &RestoreInvocation) -> ModelCheckResult {
        self.check_changes(run)?;
        let restore = &self.restores[run.restore];
        match &run.response {
            Ok(response) if run.event_kind == RestoreEventKind::Undo => {
                self.check_undone(run, restore, response)
            }
            Ok(response) => self.check_applied(run, restore, response),
            Err(error) if error.error_type == "Runtime.ExitError" => {
                prop_assert!(
                    matches!(run.fault, RestoreModelFault::Crash { .. }),
                    "the function should exit only on an injected crash: {error}"
                );
                Ok(())
            }
            Err(error) if error.error_type == "RestoreInterrupted" => {
                self.tally.add("interrupted", 1);
                let is_undisturbed = [RestoreModelFault::None, RestoreModelFault::SlowCreation]
                    .contains(&run.fault)
                    && run.is_exclusive;
                // If EC2's clock lags, a restore that was undone seconds ago passes the initial
                // checks. It is stopped only later, and so is reported as interrupted instead of
                // refused.
                let was_undone =
                    self.setup.clock_lag_secs > 0 && restore.is_unresumable(&run.start);
                let is_expected = !is_undisturbed
                    || was_undone
                    || Self::has_attached_volume(restore, run)
                    || self.mentions_deleted_volume(restore, &error.error_message);
                prop_assert!(
                    is_expected,
                    "{:?} should not be interrupted in this state: {error}",
                    run.event_kind
                );
                Ok(())
            }
            Err(error) => self.check_refused(run, error),
        }
    }

    /// Returns whether a node has attached one of the restore's new volumes, which `restore` then
    /// refuses to tag.
    fn has_attached_volume(restore: &TrackedRestore, run: &RestoreInvocation) -> bool {
        restore
            .created
            .values()
            .any(|volume| run.start.attached.contains(volume))
    }

    /// Returns whether the error mentions a deleted volume. EC2 replays the response to the first
    /// `CreateVolume` call even if that volume no longer exists.
    fn mentions_deleted_volume(&self, restore: &TrackedRestore, message: &str) -> bool {
        let mut lost = restore
            .created
            .values()
            .filter(|volume| self.deleted.contains(*volume));
        lost.any(|volume| message.contains(&format!("its volume {volume} has disappeared")))
    }

    fn check_applied(
        &self,
        run: &RestoreInvocation,
        restore: &TrackedRestore,
        response: &Value,
    ) -> ModelCheckResult {
        prop_assert_eq!(&response["outcome"], "applied");
        self.tally.add(
            if run.stage() == 2 {
                "second stage applied"
            } else {
                "applied"
            },
            1,
        );
        let new = |member: &str| {
            let members = response["members"].as_array().unwrap();
            members
                .iter()
                .find(|entry| entry["member"] == member)
                .and_then(|entry| entry["new_volume"].as_str())
        };
        for member in &restore.members {
            let Some(volume) = new(member) else {
                return Err(TestCaseError::fail(format!(
                    "member {member} should have a volume after the apply: {response}"
                )));
            };
            let is_own = restore
                .created
                .get(*member)
                .is_some_and(|created| created == volume);
            prop_assert!(
                is_own || self.is_mistaken_for_own(restore, volume),
                "{volume} should belong to restore {}",
                restore.id
            );
            let claimants = run.end.claimants(member);
            if restore.is_for_inspection {
                prop_assert!(
                    !claimants.contains(&volume),
                    "inspection volume {volume} should not claim member {member}"
                );
            } else if restore.member_stage(member) <= run.stage() && run.is_exclusive {
                let others = claimants.iter().filter(|other| **other != volume);
                let others: Vec<_> = others
                    .filter(|other| run.start.tags.contains_key(**other))
                    .collect();
                prop_assert!(
                    claimants.contains(&volume),
                    "{volume} should claim member {member} after the apply"
                );
                prop_assert!(
                    others.is_empty(),
                    "{others:?} should not claim member {member} after the apply"
                );
            }
        }
        if restore.is_for_inspection {
            let only_creates = run
                .changes
                .iter()
                .all(|change| change.action == "CreateVolume");
            prop_assert!(
                only_creates || !run.is_exclusive,
                "a restore for inspection should only create volumes"
            );
            return Ok(());
        }
        // An incomplete undo may have restored another volume's `Name` tag. kops then finds two
        // volumes, and the response reports that.
        let is_named = |(volume, tags): (&String, &TagMap)| {
            let name = |member: &&str| format!("{member}.etcd-main.{CLUSTER}");
            let is_member_name =
                |found: &String| restore.members.iter().any(|member| *found == name(member));
            !restore.has_created(volume) && tags.get("Name").is_some_and(is_member_name)
        };
        let is_named_by_another = run.end.tags.iter().any(is_named);
        if !matches!(run.fault, RestoreModelFault::Claimed { .. })
            && run.is_exclusive
            && !is_named_by_another
        {
            let all_ok = json!({"protokube": "ok", "etcd_manager": "ok", "kops": "ok"});
            prop_assert_eq!(&response["acceptance"], &all_ok, "{}", response);
        }
        let is_right =
            response["then"].is_object() == restore.pending_volumes(&run.end).next().is_some();
        prop_assert!(
            is_right || !run.is_exclusive,
            "the response should have a `then` event if and only if a stage remains: {response}"
        );
        Ok(())
    }

    /// Returns whether `restore` could mistake `volume` for its own. This is a known limitation: a
    /// restore that replaced no volume cannot distinguish its volume from another restore's volume
    /// of the same snapshot.
    fn is_mistaken_for_own(&self, restore: &TrackedRestore, volume: &str) -> bool {
        self.find_creator(volume)
            .is_some_and(|maker| maker.point == restore.point)
    }

    fn check_undone(
        &self,
        run: &RestoreInvocation,
        restore: &TrackedRestore,
        response: &Value,
    ) -> ModelCheckResult {
        prop_assert_eq!(&response["outcome"], "undone");
        self.tally.add(
            if restore.has_applied {
                "undone"
            } else {
                "undone on the way"
            },
            1,
        );
        for (volume, before) in &restore.original_tags {
            if let Some(tags) = run
                .end
                .tags
                .get(volume)
                .filter(|_| restore.retired.contains(volume))
            {
                prop_assert_eq!(
                    tags,
                    before,
                    "{} should have the tags that it had before restore {}",
                    volume,
                    restore.id
                );
            }
        }
        for (member, volume) in &restore.created {
            let Some(tags) = run.end.tags.get(volume) else {
                continue;
            };
            let is_found = run.end.claims(volume, member) || tags.contains_key("Name");
            prop_assert!(
                !is_found,
                "{volume} should have no member or Name tag after the undo: {tags:?}"
            );
        }
        Ok(())
    }

    /// Checks that the same event, sent again, changes nothing.
    async fn check_idempotent(
        &mut self,
        run: &RestoreInvocation,
        response: &Value,
        event: &Value,
    ) -> ModelCheckResult {
        if matches!(
            run.fault,
            RestoreModelFault::Claimed { .. } | RestoreModelFault::Attached { .. }
        ) {
            return Ok(());
        }
        let again = self
            .expect_read_only_success(event, "a repeated apply should succeed")
            .await?;
        let steps = again["steps"].as_array().unwrap();
        prop_assert!(
            steps.iter().all(|step| step["state"] == "already"),
            "a repeated apply should report every step as `already`: {again}"
        );
        prop_assert_eq!(
            &again["undo"],
            &response["undo"],
            "a repeated apply should return the same `undo` event"
        );
        let undo = json!(self.restores[run.restore].undo_event()["volumes"]);
        let is_own =
            self.restores[run.restore].created.len() == self.restores[run.restore].members.len();
        prop_assert!(
            !is_own || again["undo"].is_null() || again["undo"]["volumes"] == undo,
            "{again}"
        );
        self.tally.add("already", 1);
        Ok(())
    }

    /// Like [`Self::invoke_read_only`], but fails the test case if the event is refused.
    pub(super) async fn expect_read_only_success(
        &self,
        event: &Value,
        invariant: &str,
    ) -> Result<Value, TestCaseError> {
        self.invoke_read_only(event)
            .await?
            .map_err(|error| TestCaseError::fail(format!("{invariant}: {error}")))
    }

    /// Invokes the function with an event that must not change anything.
    pub(super) async fn invoke_read_only(
        &self,
        event: &Value,
    ) -> Result<RestoreInvocationResult, TestCaseError> {
        let before = self.current_state().await;
        self.account.clear_calls().await;
        let response = self.function.invoke(event.clone()).await;
        let writes = self.account.writes().await;
        prop_assert!(
            writes.is_empty(),
            "{event} should make no write calls: {writes:?}"
        );
        prop_assert_eq!(before.tags, self.current_state().await.tags);
        Ok(response)
    }
}
