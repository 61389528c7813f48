//! Tests the EC2 changes that a two-stage restore makes, and the steps between its stages.

use scenarios::{clock, events};

use super::*;

#[tokio::test]
async fn members_are_not_tagged_before_their_stage() {
    let account = LocalAws::account();
    let cluster = two_stage_cluster(&account).await;
    let before = account.volumes().await;
    let restore = start_restore(&account).await;
    let apply = plan_restore(&restore, main_event(json!({"replace": true}))).await;
    account.clear_calls().await;

    let first = finish_restore(&restore, &apply).await;

    assert_eq!(
        (&first["stage"], &first["of_stages"]),
        (&json!(1), &json!(2))
    );
    assert!(
        claimants(&account, "b").await.is_empty(),
        "member b should have no volume until the second stage"
    );
    account
        .attach_backdated(&stage_volumes(&first, 1), 90)
        .await;

    let second = finish_restore(&restore, &first["then"]).await;

    assert_eq!(
        (&second["stage"], second.get("then")),
        (&json!(2), None),
        "{second:#}"
    );
    assert_safe_after_each_call(&account, &before).await;
    for (member, new) in MEMBERS.iter().zip(member_values(&second, "new_volume")) {
        assert_eq!(
            account.volume(new).await.unwrap().tags,
            cluster.get("main", member).tags
        );
    }
    for event in [&apply, &first["then"]] {
        let again = assert_already_applied(&account, &restore, event).await;
        assert_eq!((&again["undo"], again.get("then")), (&first["undo"], None));
    }
}

#[tokio::test]
async fn second_stage_is_refused_before_quorum_or_after_undo() {
    let account = LocalAws::account();
    two_stage_cluster(&account).await;
    let before = account.volumes().await;
    let restore = start_restore(&account).await;
    let first = plan_and_apply(&restore, main_event(json!({"replace": true}))).await;
    let message = assert_refused(&account, &restore, &first["then"], "QuorumNotUp").await;
    assert!(
        stage_volumes(&first, 1)
            .iter()
            .all(|volume| message.contains(volume)),
        "{message}"
    );
    account
        .attach_backdated(&stage_volumes(&first, 1), 20)
        .await;
    assert_refused(&account, &restore, &first["then"], "QuorumNotUp").await;

    for volume in stage_volumes(&first, 1) {
        account.detach(volume).await;
    }
    restore.invoke(first["undo"].clone()).await.unwrap();

    assert_volumes_unchanged(&account, &before).await;
    let then = with_fields(&first["then"], json!({"allow_unattached": true}));
    let message = assert_refused(&account, &restore, &then, "InvalidRequest").await;
    assert!(message.contains("cannot continue with"), "{message}");
}

#[tokio::test]
async fn list_plan_and_backup_report_pending_second_stage() {
    let account = LocalAws::account();
    two_stage_cluster(&account).await;
    let restore = start_restore(&account).await;
    let first = plan_and_apply(&restore, main_event(json!({"replace": true}))).await;
    account
        .attach_backdated(&stage_volumes(&first, 1), 90)
        .await;
    let plan = restore
        .invoke(main_event(
            json!({"recovery_point": POINT, "replace": true}),
        ))
        .await
        .unwrap();
    assert!(
        refusal_types(&plan).contains(&"RestoreInProgress"),
        "{plan:#}"
    );
    let listed = restore.invoke(json!({})).await.unwrap();
    let backup = TestFunction::named("backup")
        .account(&account)
        .start()
        .await;
    let now = clock::now().strftime("%Y-%m-%dT%H:00:00Z").to_string();
    let error = backup.invoke(events::scheduled(&now)).await.unwrap_err();
    assert_eq!(error.error_type, "BackupIncomplete");
    let in_progress = format!("restore {} is creating volume", text(&first["then"]["id"]));
    assert!(error.summary().contains(&in_progress), "{error}");

    // The warnings contain the same resume and undo events as the response, and they work
    // unchanged.
    for response in [listed, error.result()] {
        let mut messages = response["warnings"]
            .as_array()
            .unwrap()
            .iter()
            .map(|warning| text(&warning["message"]));
        let message = messages
            .find(|warning| warning.contains("its first stage is applied"))
            .unwrap();
        let events = message.split("to the `restore` function: ").skip(1);
        let event = |text| {
            serde_json::Deserializer::from_str(text)
                .into_iter::<Value>()
                .next()
                .unwrap()
                .unwrap()
        };
        let [undo, then] = events.map(event).collect::<Vec<_>>().try_into().unwrap();
        assert_eq!((&then, &undo), (&first["then"], &first["undo"]));
    }
    finish_restore(&restore, &first["then"]).await;
    assert_eq!(
        restore.invoke(json!({})).await.unwrap()["warnings"],
        json!([])
    );
}
