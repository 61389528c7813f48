//! Records the actions of a real operation, and denies each in turn. The check must report it, or
//! list it as unchecked, or the operation must succeed without it.

use std::collections::BTreeSet;

use super::*;

#[derive(Clone, Copy)]
enum CheckedOperation {
    Restore,
    Recover,
}

impl CheckedOperation {
    async fn start_function(
        self,
        account: &LocalAccount,
        plane: &ControlPlane<'_>,
    ) -> RunningFunction {
        let function = match self {
            Self::Restore => TestFunction::named("restore").account(account),
            Self::Recover => plane.recover_function(),
        };
        function.start().await
    }

    /// Runs the operation to completion with the `denied` actions blocked, and returns every action
    /// that it called.
    async fn run_with_denied_actions(self, denied: &[String]) -> BTreeSet<String> {
        let account = LocalAws::account();
        let plane = verified_cluster(&account).await;
        let function = self.start_function(&account, &plane).await;
        plane.destroy_volumes("main", &["a", "b"]).await;
        if let Self::Restore = self {
            plane
                .change_groups(
                    "master-",
                    json!({"min": 0, "desired": 0, "hook_seconds": 0}),
                )
                .await;
            let survivor = plane.kops.volume("main", "c");
            wait::until("the nodes have stopped", async || {
                account.volume(survivor).await.unwrap().instance.is_none()
            })
            .await;
        }
        for action in denied {
            deny(&account, action).await;
        }
        account.clear_calls().await;
        match self {
            Self::Restore => {
                let event = json!({"cluster": CLUSTER, "etcd_cluster": "main", "replace": true});
                let applied = function.invoke(plan_recovery(&function, event).await).await;
                let mut then = applied.unwrap()["then"].take();
                then["allow_unattached"] = true.into();
                function.invoke(then).await.unwrap();
            }
            Self::Recover => {
                invoke_expecting(
                    &function,
                    &plan_recovery(&function, json!({})).await,
                    "started",
                )
                .await;
                let end = account
                    .wait_for_execution()
                    .await
                    .finish(&function, STEP_TIMEOUT)
                    .await;
                function::assert_finished(&end, "recovered", false);
            }
        }
        let calls = account.all_calls().await;
        let is_survivor_kept =
            plane.live_volume("main", "c").await.unwrap() == plane.kops.volume("main", "c");
        assert_eq!(is_survivor_kept, matches!(self, Self::Recover));
        calls.into_iter().map(|call| call.action).collect()
    }

    async fn assert_check_is_complete(self) {
        let actions = self.run_with_denied_actions(&[]).await;
        assert!(actions.contains("CreateVolume"));

        let account = LocalAws::account();
        let plane = verified_cluster(&account).await;
        let function = self.start_function(&account, &plane).await;
        let ready = assert_readiness(&account, &function, "ready").await;
        let entries = ready["unchecked"].as_array().unwrap().iter();
        let unchecked: Vec<&str> = entries
            .filter_map(|entry| entry["actions"].as_array())
            .flatten()
            .map(|action| action.as_str().unwrap().split_once(':').unwrap().1)
            .collect();

        let mut unnoticed = Vec::new();
        for action in actions {
            deny(&account, &action).await;
            let response = invoke_check(&account, &function, json!({"check": true})).await;
            account.clear_faults().await;
            if response["outcome"] == "not_ready" {
                assert!(
                    response["problems"].to_string().contains(&action),
                    "{response:#}"
                );
            } else if !unchecked.contains(&action.as_str()) {
                unnoticed.push(action);
            }
        }
        drop((function, plane));
        drop(account);
        self.run_with_denied_actions(&unnoticed).await;
    }
}

async fn verified_cluster(account: &LocalAccount) -> ControlPlane<'_> {
    let (plane, shell) = start_backed_up_cluster(account, &["main"]).await;
    shell.run_json("verify").await;
    plane
}

#[tokio::test]
async fn slow_check_covers_every_restore_action() {
    Box::pin(CheckedOperation::Restore.assert_check_is_complete()).await;
}

#[tokio::test]
async fn slow_check_covers_every_survivor_rebuild_action() {
    Box::pin(CheckedOperation::Recover.assert_check_is_complete()).await;
}
