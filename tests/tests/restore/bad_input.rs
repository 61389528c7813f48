//! Tests that invalid input changes nothing, and that the error names the field and the accepted
//! values.

use super::*;

#[tokio::test]
async fn invalid_event_is_rejected_without_calls() {
    let account = LocalAws::account();
    let restore = TestFunction::named("restore")
        .account(&account)
        .env("CLUSTERS", CLUSTER)
        .start()
        .await;
    for (event, expected) in [
        (json!("restore"), "the event is not a JSON object"),
        (json!({"clusters": "all"}), "unknown field `clusters`"),
        (
            json!({"mode": "restore"}),
            "mode: unknown variant `restore`, expected one of `list`, `plan`, `apply`, `undo`",
        ),
        (json!({"etcd_cluster": "main"}), "cluster: is missing"),
        (
            json!({"mode": "list", "cluster": "other.example.com"}),
            "is not one of CLUSTERS (k8s.example.com)",
        ),
        (
            main_event(json!({"replace": "yes"})),
            "replace: `yes` is neither `true` nor `false`",
        ),
        (
            main_event(json!({"recovery_point": "yesterday"})),
            "`yesterday` is neither `latest` nor a time such as",
        ),
        (
            main_event(json!({"volume_type": "gp4"})),
            "volume_type: `gp4` is not one of gp3, gp2",
        ),
        (
            main_event(json!({"initialization_rate": 99})),
            "is not a whole number of MiB/s from 100 to 300",
        ),
        (
            main_event(json!({"replace": true, "cut_over": false})),
            r#"replace: cannot be combined with `"cut_over": false`"#,
        ),
        (
            main_event(json!({"mode": "apply", "recovery_point": POINT})),
            "id: is missing; plan first",
        ),
        (main_event(json!({"mode": "undo"})), "volumes: is missing"),
    ] {
        let error = restore
            .invoke(event.clone())
            .await
            .expect_err(&event.to_string());
        assert_eq!(error.error_type, "InvalidRequest", "{event}: {error}");
        assert!(error.error_message.contains(expected), "{event}: {error}");
        assert!(
            error.error_message.ends_with("Nothing was done"),
            "{event}: {error}"
        );
    }
    assert!(account.all_calls().await.is_empty());
    assert!(
        restore
            .logs()
            .iter()
            .any(|line| line.contains("unknown field `clusters`")),
        "the refusal should be logged"
    );
}

#[tokio::test]
async fn invalid_configuration_fails_every_invocation_without_calls() {
    let account = LocalAws::account();
    let function = TestFunction::named("restore")
        .account(&account)
        .env("MAX_SKEW", "soon")
        .env("MODES", "list");
    let restore = function.env("CLUSTERS", "").start().await;
    for event in [json!({}), json!({"key1": "value1"})] {
        let error = restore.invoke(event).await.unwrap_err();
        assert_eq!(error.error_type, "InvalidConfiguration");
        for expected in [
            "CLUSTERS: is empty",
            "MAX_SKEW: `soon`",
            "MODES: `list` is not one of `all`, `look`",
        ] {
            assert!(error.error_message.contains(expected), "{error}");
        }
    }
    assert!(account.all_calls().await.is_empty());
}
