//! Checks that `list` and `plan` report an interrupted restore, and that `list` provides the events
//! to resume and undo it.

use proptest::{prop_assert, prop_assert_eq};
use scenarios::tags::TagMap;
use serde_json::{Value, json};

use super::delivery::{RestoreEventKind, RestoreInvocation};
use super::simulation::{CLUSTER, POINTS, RestoreSimulation};
use crate::sequences::ModelCheckResult;

impl RestoreSimulation<'_> {
    pub(super) async fn check_reported_in_progress(
        &self,
        run: &RestoreInvocation,
    ) -> ModelCheckResult {
        let restore = &self.restores[run.restore];
        let waiting: Vec<(&str, &str)> = restore.pending_volumes(&run.end).collect();
        if waiting.is_empty() || run.event_kind == RestoreEventKind::Undo {
            return Ok(());
        }
        self.tally.add("under way", 1);
        let id = restore.id.as_str();
        let list = self
            .expect_read_only_success(
                &json!({"mode": "list", "cluster": CLUSTER}),
                "`list` should succeed during an unfinished restore",
            )
            .await?;
        let mut warnings = list["warnings"]
            .as_array()
            .unwrap()
            .iter()
            .filter_map(|warning| warning["message"].as_str());
        let message = warnings.find(|warning| warning.contains(id));
        prop_assert!(
            message.is_some(),
            "`list` should report restore {id} while {waiting:?} are pending: {list}"
        );
        let message = message.unwrap_or_default();
        // The `apply` event is the way to resume as long as a first-stage volume is missing or
        // still has the restore tag.
        let is_tagged = |member: &String| {
            let is_finished = |volume: &String| {
                run.end.claims(volume, member)
                    && run.end.tag(volume, "etcd-backup/restore").is_none()
            };
            restore.created.get(member).is_some_and(is_finished)
        };
        if restore.stages.len() > 1 && restore.stages[0].iter().all(is_tagged) {
            let then = parse_event_after(message, "To continue");
            let is_then = then.is_some_and(|then| then["id"] == id && then["stage"] == 2);
            prop_assert!(
                is_then,
                "`list` should include the second-stage event: {message}"
            );
        }
        let undo = parse_event_after(message, "o undo it");
        let volumes = restore.undo_event()["volumes"].clone();
        let reported_volumes = undo.as_ref().and_then(|undo| undo["volumes"].as_object());
        let is_complete = reported_volumes == volumes.as_object();
        prop_assert!(
            is_complete || restore.is_unresumable(&run.end),
            "the `undo` event should list {volumes}: {undo:?}"
        );
        let is_replaced = |tags: &TagMap| {
            let by = tags.get("etcd-backup/replaced-by");
            by.is_some_and(|by| {
                reported_volumes
                    .is_some_and(|reported| reported.values().any(|volume| volume == by))
            })
        };
        let replaced: Vec<&String> = run
            .end
            .tags
            .iter()
            .filter(|(_, tags)| is_replaced(tags))
            .map(|(id, _)| id)
            .collect();
        let reported_old = undo.as_ref().map(|undo| undo["old_volumes"].clone());
        prop_assert_eq!(
            reported_old,
            Some(json!(replaced)),
            "the `undo` event should list the replaced volumes"
        );
        self.check_plan_reports_restore(id).await
    }

    async fn check_plan_reports_restore(&self, id: &str) -> ModelCheckResult {
        let event = json!({"cluster": CLUSTER, "etcd_cluster": "main", "recovery_point": POINTS[0], "replace": true});
        let plan = self
            .expect_read_only_success(&event, "`plan` should succeed during an unfinished restore")
            .await?;
        let mentions_restore = |refusal: &Value| {
            refusal["type"] == "RestoreInProgress"
                && refusal["message"]
                    .as_str()
                    .is_some_and(|message| message.contains(id))
        };
        let is_reported = plan["refusals"]
            .as_array()
            .into_iter()
            .flatten()
            .any(mentions_restore);
        prop_assert!(
            is_reported,
            "`plan` should report the unfinished restore {id}: {}",
            plan["refusals"]
        );
        Ok(())
    }
}

/// Parses the event that follows the given text in `message`.
fn parse_event_after(message: &str, marker: &str) -> Option<Value> {
    let (_, rest) = message.split_once(marker)?.1.split_once("function: ")?;
    serde_json::Deserializer::from_str(rest)
        .into_iter::<Value>()
        .next()?
        .ok()
}
