//! Members of a real etcd cluster that contradict each other, and what can be restored from them.

use scenarios::{DiskFixture, LocalAws};

use super::*;

/// Parses the JSON event that follows the given text in `message`.
fn parse_event_after(message: &str, marker: &str) -> Value {
    let (_, rest) = message
        .split_once(marker)
        .unwrap_or_else(|| panic!("{marker}: {message}"));
    let mut events = serde_json::Deserializer::from_str(rest).into_iter();
    events.next().unwrap().unwrap()
}

#[tokio::test]
async fn diverged_member_is_excluded_from_suggested_restore() {
    let account = LocalAws::account();
    let (_cluster, snapshots) = seed_three_members(&account).await;
    account
        .put_disk(
            &snapshots["b"],
            &DiskFixture::for_member("b")
                .with_more_revisions(5000)
                .blocks,
        )
        .await;

    let mut event = json!({"cluster": CLUSTER, "etcd_cluster": "main", "recovery_point": POINT});
    let result = start_verify(&account)
        .await
        .invoke(event.clone())
        .await
        .unwrap();

    let verdicts = result["members"]
        .as_array()
        .unwrap()
        .iter()
        .map(|member| &member["verdict"]);
    assert!(
        verdicts.eq([&json!("ok"); 3]),
        "each member's own verdict should be `ok`: {result:#}"
    );
    assert_eq!(
        (&result["set"]["contradicts"], &result["best_member"]),
        (&json!(true), &json!("c")),
        "{result:#}"
    );
    let reason = "the databases of a and b have diverged: a has revision 799";
    assert!(
        has_warning(&result, "MembersContradict", &[reason]),
        "{result:#}"
    );

    let restore = TestFunction::named("restore")
        .account(&account)
        .start()
        .await;
    let listed = restore.invoke(json!({})).await.unwrap();
    assert_eq!(listed["recovery_points"][0]["set"], result["set"]);
    event["replace"] = json!(true);
    let plan = restore.invoke(event).await.unwrap();
    assert_eq!(
        (&plan["refusals"][0]["type"], plan.get("apply")),
        (&json!("SetContradicts"), None)
    );
    let message = plan["refusals"][0]["message"].as_str().unwrap();
    let agreeing = parse_event_after(
        message,
        "the others afterwards, send this to the `plan` function: ",
    );
    let agreeing = restore.invoke(agreeing).await.unwrap();
    assert_eq!(
        (agreeing.get("refusals"), &agreeing["set"]["any_order"]),
        (None, &json!(true)),
        "{agreeing:#}"
    );
    let alone = parse_event_after(
        message,
        "To create its volume, send this to the `plan` function: ",
    );
    let alone = restore.invoke(alone).await.unwrap();
    assert_eq!(
        (alone.get("refusals"), &alone["members"][0]["member"]),
        (None, &json!("c")),
        "{alone:#}"
    );
    assert!(
        restore.invoke(agreeing["apply"].clone()).await.unwrap()["acceptance"]["protokube"] == "ok"
    );
}

#[tokio::test]
async fn skew_between_healthy_members_is_no_divergence() {
    for set in ["3.5-close-0", "3.5-skewed-1", "3.7-skewed-0"] {
        let account = LocalAws::account();
        let (_cluster, snapshots) = seed_three_members(&account).await;
        for (member, snapshot) in &snapshots {
            account
                .put_disk(snapshot, &DiskFixture::from_set(set, member).blocks)
                .await;
        }
        start_verify(&account)
            .await
            .invoke(json!({"cluster": CLUSTER}))
            .await
            .unwrap();

        let plan = TestFunction::plan().account(&account).start().await;
        let listed = plan.invoke(json!({})).await.unwrap();

        let main = &listed["etcd_clusters"][0];
        assert_eq!(main["verified"], POINT, "{set}");
        assert!(main["troubles"][0].is_null(), "{set}: {main}");
    }
}
