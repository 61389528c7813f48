//! Tests that restores started or finished by an earlier release can be resumed or undone after an
//! upgrade.

use jiff::{SignedDuration, Timestamp};
use scenarios::resources::SimulatedVolume;

use super::*;

/// Groups the volumes by the member that they currently claim.
pub(super) fn volumes_by_member(volumes: &[SimulatedVolume]) -> Vec<Vec<&SimulatedVolume>> {
    let tag = |member: &str| format!("{member}/a,b,c");
    let claims_member = |volume: &&SimulatedVolume, member: &str| {
        volume.tags.get("k8s.io/etcd/main") == Some(&tag(member))
    };
    MEMBERS
        .iter()
        .map(|member| {
            volumes
                .iter()
                .filter(|volume| claims_member(volume, member))
                .collect()
        })
        .collect()
}

#[tokio::test]
async fn saved_event_undoes_finished_restore() {
    for recorded in cases("restored") {
        let points = first_case(recorded.text("points"), "points");
        let before = load_account(&points).await.volumes().await;
        let account = load_account_with_volumes(&points, &recorded["volumes"]).await;
        start_restore(&account)
            .await
            .invoke(recorded["undo"].clone())
            .await
            .unwrap();
        let after = account.volumes().await;
        assert!(
            before.iter().all(|old| after.contains(old)),
            "{}: {after:#?}",
            recorded.version
        );
    }
}

#[tokio::test]
async fn slow_restore_crash_at_any_call_is_recoverable() {
    for stopped in cases("stopped") {
        let points = first_case(stopped.text("points"), "points");
        let before = load_account(&points).await.volumes().await;
        let mut resumed_count = 0;
        let states = stopped.list("states");
        for (index, recorded) in states.iter().enumerate() {
            let context = format!("{}, {index}", stopped.version);
            // A plan is valid for one day, and its ID starts with its creation time.
            let (planned, _) = recorded["apply"]["id"]
                .as_str()
                .unwrap()
                .split_once('-')
                .unwrap();
            let updated_at = planned.parse::<Timestamp>().unwrap() + SignedDuration::from_hours(1);
            // Version 0.1 recovery points do not have to be migrated first.
            for (is_migrated, should_resume) in [(true, true), (false, true), (false, false)] {
                let account = load_account_with_volumes(&points, &recorded["volumes"]).await;
                if is_migrated {
                    migrate(&account).await;
                }
                let restore = TestFunction::named("restore")
                    .account(&account)
                    .with_start_time(updated_at)
                    .start()
                    .await;
                let listed = restore.invoke(json!({"mode": "list"})).await.unwrap();
                let warnings = listed["warnings"].as_array().unwrap();
                let in_progress = warnings
                    .iter()
                    .find(|warning| warning["type"] == "RestoreUnderWay");
                let mut undo = in_progress
                    .map(|warning| extract_undo_event(warning["message"].as_str().unwrap()));
                if should_resume {
                    // Version 0.1 did not record the planned snapshots in the event, so its
                    // restores can only resume if they need no snapshot.
                    match restore.invoke(recorded["apply"].clone()).await {
                        Ok(applied) => {
                            assert!(is_accepted(&applied), "{context}: {applied:#}");
                            let volumes = account.volumes().await;
                            assert!(
                                volumes_by_member(&volumes)
                                    .iter()
                                    .all(|claimants| claimants.len() == 1
                                        && !before.contains(claimants[0]))
                            );
                            resumed_count += 1;
                            continue;
                        }
                        Err(refused) => {
                            assert!(
                                refused.error_message.contains("To undo it, send this"),
                                "{context}: {refused}"
                            );
                            undo = Some(extract_undo_event(&refused.error_message));
                        }
                    }
                }
                // After a crash at the last call the restore is complete, and the undo event is in
                // the `apply` response instead.
                let Some(undo) = undo else {
                    assert_eq!(index + 1, states.len(), "{context}: {listed:#}");
                    continue;
                };
                restore.invoke(undo).await.unwrap();
                let after = account.volumes().await;
                assert!(
                    before.iter().all(|old| after.contains(old)),
                    "{context}: {after:#?}"
                );
            }
        }
        assert!(resumed_count > 5, "{}: {resumed_count}", stopped.version);
    }
}

#[tokio::test]
async fn restore_between_stages_can_resume_or_undo() {
    for recorded in cases("between") {
        let allowed = json!({"allow_unattached": true});
        for (event, changes) in [(&recorded["then"], allowed), (&recorded["undo"], json!({}))] {
            let account = load_account(&recorded).await;
            let mut event = event.clone();
            event
                .as_object_mut()
                .unwrap()
                .extend(changes.as_object().unwrap().clone());
            let result = start_restore(&account).await.invoke(event).await.unwrap();
            assert!(is_accepted(&result), "{}: {result:#}", recorded.version);
            let volumes = account.volumes().await;
            assert!(
                volumes_by_member(&volumes)
                    .iter()
                    .all(|claimants| claimants.len() == 1),
                "{}",
                recorded.version
            );
        }
    }
}

/// Extracts the `undo` event from a warning or error message.
fn extract_undo_event(message: &str) -> Value {
    let start = message
        .find(r#"{"mode": "undo""#)
        .unwrap_or_else(|| panic!("{message}"));
    let text = &message[start..];
    serde_json::Deserializer::from_str(text)
        .into_iter()
        .next()
        .unwrap()
        .unwrap()
}
