//! Tests the output of the `objects` command.

use scenarios::disk::objects_volume;

use super::*;

#[tokio::test]
async fn deleted_namespace_is_found_and_printed() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .etcd(["main"])
        .create(&account)
        .await;
    account.freeze_clock(NOW).await;
    let mut user = Transcript::new(&account).await;
    for (slot, when) in [(EARLIER_POINT, "before"), (POINT, "after")] {
        account
            .put_disk(
                &cluster.past_point("main", slot).await["a"],
                &objects_volume(when),
            )
            .await;
    }
    // This fixture's objects were deleted before their namespace, so only the point has them.
    let found = user
        .run("objects find --kind namespace --name payments")
        .await;
    let got = user.shell.run_shell(found.next_command()).await;
    assert!(
        got.stdout.contains("kind: Deployment") && got.stdout.contains("kind: Namespace"),
        "{got:?}"
    );
    user.run("objects list -n payments --kind all --at 01:30")
        .await;
    assert_eq!(
        user.run("objects diff -n payments --kind deploy,cm --at 01:30 --to-at now --exit-code")
            .await
            .code,
        1
    );
    user.run("objects get -n payments --kind svc,secret --at '1h ago' -o yaml | head -5")
        .await;
    for empty_query in ["get -n payments", "list -n payments", "find --name nobody"] {
        assert_eq!(
            user.run(&format!("objects {empty_query} --exit-code"))
                .await
                .code,
            1
        );
    }
    let json = user
        .shell
        .run("objects get -n payments --at 01:30 -o JSON --exit-code")
        .await;
    assert!(
        json.code == 0 && json.stdout.starts_with("{\n  \"apiVersion\": \"v1\""),
        "{json:?}"
    );
    insta::assert_snapshot!(user.finish());
}
