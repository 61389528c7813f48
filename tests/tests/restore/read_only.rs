//! Tests the `list` and `plan` modes, including through the `plan` function, which is the same
//! binary restricted to these modes.

use scenarios::resources::RecordedCall;

use super::*;

#[tokio::test]
async fn plan_function_rejects_mutating_modes() {
    let account = LocalAws::account();
    let plan = TestFunction::plan().account(&account).start().await;
    for mode in ["apply", "undo"] {
        let error = plan.invoke(json!({"mode": mode})).await.unwrap_err();
        assert_eq!(error.error_type, "InvalidRequest", "{error}");
        assert!(
            error.error_message.contains("`restore` function"),
            "{error}"
        );
    }
    assert!(account.all_calls().await.is_empty());
}

#[tokio::test]
async fn plan_matches_restore_and_has_no_side_effects() {
    let account = LocalAws::account();
    three_member_cluster(&account).await;
    let functions = [
        TestFunction::plan().account(&account).start().await,
        start_restore(&account).await,
    ];
    account.clear_calls().await;

    let (mut lists, mut plans) = (Vec::new(), Vec::new());
    for function in &functions {
        let mut listed = function.invoke(json!({})).await.unwrap();
        listed["recovery_points"][0]["age_seconds"] = json!("a moment later");
        lists.push(listed);
        let mut planned = function
            .invoke(main_event(json!({"replace": true})))
            .await
            .unwrap();
        planned["apply"]["id"] = json!("of this plan");
        plans.push(planned);
    }

    let calls = account.all_calls().await;
    assert!(calls.iter().all(RecordedCall::is_read_only), "{calls:#?}");
    assert!(
        account.events().await.is_empty()
            && functions
                .iter()
                .all(|function| function.metrics().is_empty())
    );
    assert_eq!(lists[0], lists[1]);
    plans[0]["next_steps"].as_array_mut().unwrap().remove(0);
    let first = plans[0]["advice"].as_array_mut().unwrap().remove(0);
    assert_eq!(first["what"][1], json!({"do": "ask_restore"}));
    // Only `restore` can report a dry run.
    for plan in &mut plans {
        plan["summary"] = json!(
            text(&plan["summary"])
                .replace(" EC2's dry run passed, but does not check KMS keys.", "")
        );
    }
    assert_eq!(plans[0], plans[1]);
}

#[tokio::test]
async fn next_steps_list_nodes_and_their_groups() {
    let account = LocalAws::account();
    let cluster = single_member_cluster(&account).await;
    let node = cluster.launch_node("eu-central-1a").await;
    account
        .attach(cluster.volume("main", "a"), &node, "/dev/xvdu")
        .await;

    let plan = start_restore(&account)
        .await
        .invoke(main_event(json!({"replace": true})))
        .await
        .unwrap();

    let stop = format!("master-eu-central-1a.masters.{CLUSTER} --min-size 0 --desired-capacity 0");
    assert!(
        any_contains_all(&plan["next_steps"], &[&stop, &node]),
        "{plan:#}"
    );
}
