//! Replacements in which another member fails, or that need a second attempt.

use scenarios::DiskFixture;

use super::*;
use crate::recover::function::step_until_terminated;

/// Runs a replacement in which member `c` is damaged once the node is terminated, and returns its
/// result. The blank member must not join by itself.
pub(crate) async fn damage_peer_during_execution(
    account: &LocalAccount,
    plane: &ControlPlane<'_>,
    function: &RunningFunction,
) -> Value {
    let mut execution = account.wait_for_execution().await;
    step_until_terminated(account, &mut execution, function).await;
    plane.set_stalled_members(&["main/c"]).await;
    let disk = DiskFixture::for_member("c").without_meta_pages();
    plane
        .overwrite(plane.kops.volume("main", "c"), &disk.blocks)
        .await;
    execution.finish(function, STEP_TIMEOUT).await
}

#[tokio::test]
async fn email_reports_outage_and_its_event_plans_the_recovery() {
    let account = LocalAws::account();
    let (plane, _) = setup_lost_member(&account, Joining::AfterRemoval).await;
    let function = plane.recover_function().start().await;
    start_replacement(&account, &function).await;

    let end = damage_peer_during_execution(&account, &plane, &function).await;

    assert_finished(&end, "stopped", true);
    let email = |field: &str| end["mail"][field].as_str().unwrap();
    for expected in ["DOWN", "b, c", "recover"] {
        assert!(email("subject").contains(expected), "{end:#}");
    }
    assert!(email("message").starts_with(email("subject")));
    assert_eq!(end["probes"].as_array().unwrap().len(), 1, "{end:#}");
    let event = email("message")
        .lines()
        .find_map(|line| serde_json::from_str(line).ok());
    let apply = plan_recovery(&function, event.unwrap()).await;
    invoke_expecting(&function, &apply, "started").await;
}

#[tokio::test]
async fn second_attempt_succeeds_once_the_key_is_fixed() {
    for rejects in [false, true] {
        let account = LocalAws::account();
        let (plane, shell) = setup_lost_member(&account, Joining::Automatic).await;
        account.reject_spent_tokens(rejects).await;
        account.set_key_usable(false).await;
        account.clear_calls().await;
        let first = run_recover(&shell, REPLACE_FLAG, "stopped").await;
        assert!(
            first["stopped"]["message"]
                .as_str()
                .unwrap()
                .contains("KMS"),
            "{first:#}"
        );

        account.set_key_usable(true).await;
        let function = plane.recover_function().start().await;
        let mut execution = start_replacement(&account, &function).await;
        // The wait after the spent token spans several such steps.
        let end = execution.finish(&function, Duration::from_secs(30)).await;

        assert_finished(&end, "recovered", false);
        assert_eq!(account.calls("CreateVolume").await.len(), 3);
        assert_replaced(&account, &plane, &["main"]).await;
        account.close().await;
    }
}

#[tokio::test]
async fn abandoned_plan_lists_its_snapshots_until_a_later_run_deletes_them() {
    let account = LocalAws::account();
    let (plane, _) = setup_lost_member(&account, Joining::Automatic).await;
    let function = plane.recover_function().start().await;
    let waiting = function
        .invoke_with_timeout(Duration::from_secs(12), replace_event())
        .await
        .unwrap();
    assert_eq!(
        waiting["probes"].as_array().unwrap().len(),
        2,
        "{waiting:#}"
    );

    let recover = json!({"cluster": CLUSTER});
    let early = invoke_expecting(&function, &recover, "refused").await;
    assert_eq!(early["probes"].as_array().unwrap().len(), 2, "{early:#}");
    clock::sleep(Duration::from_mins(16)).await;
    invoke_expecting(&function, &recover, "refused").await;
    assert_eq!(account.snapshots().await.len(), ALL_MEMBERS.len());
}
