//! Tests the permissions for `replace_member`, in the function's role and in an operator's.

use scenarios::control_plane::Joining;
use scenarios::executions::STEP_TIMEOUT;
use scenarios::stack::IamRole;
use scenarios::{LocalAws, TemplateStack, tags};
use serde_json::json;

use super::iam_requests::{
    ACCOUNT_ID, SNAPSHOT_ARN, blank_volume_request, etcd_volume_tags, merge_tags,
    use_snapshot_request, with_condition,
};
use super::node_role::allow_all_policy;
use super::recover_policy::distinct_requests;
use super::{CLUSTER, OTHER_CLUSTER, assert_allows_all, guardrails, stack_with_recover};
use crate::recover::replacement::{fail_volume, start_replaceable_cluster, start_replacement};

/// Returns the function's role and an operator's role with both policies, under the guardrails.
fn replacing_roles(stack: &TemplateStack) -> [IamRole; 2] {
    let policy = |name| stack.properties(name)["PolicyDocument"].clone();
    let operator = IamRole::named("platform-oncall", policy("RecoverPolicy"))
        .with_policy(policy("ReplaceMemberPolicy"));
    [stack.role("RecoverRole"), operator].map(|role| role.with_scp(guardrails::policy()))
}

#[tokio::test]
async fn roles_allow_every_call_of_replacement() {
    let account = LocalAws::account();
    let (plane, _) = start_replaceable_cluster(&account, Joining::Automatic).await;
    let function = plane.recover_function().start().await;
    fail_volume(&account, &plane).await;
    account.clear_calls().await;
    account.reject_spent_tokens(true).await;
    account.set_key_usable(false).await;
    let mut failing = start_replacement(&account, &function).await;
    failing.finish(&function, STEP_TIMEOUT).await;
    account.set_key_usable(true).await;
    let mut execution = start_replacement(&account, &function).await;
    let end = execution.finish(&function, STEP_TIMEOUT).await;
    assert_eq!(end["outcome"], "recovered", "{end:#}");
    let mut requests = distinct_requests(&account.all_calls().await);
    for action in [
        "ec2:DeleteTags",
        "ec2:CreateVolume",
        "ec2:TerminateInstances",
        "ec2:DeleteSnapshot",
    ] {
        assert!(
            requests.iter().any(|request| request.action == action),
            "{action}"
        );
    }

    let store = "s3://state-store/{cluster}/backups/etcd/{etcd_cluster}";
    let stack = TemplateStack::with_parameters(
        &json!({"Recover": "on", "Clusters": CLUSTER, "Store": store}),
    );
    let [function_role, operator] = replacing_roles(&stack);
    assert_allows_all(&function_role, &requests);
    // The CLI makes the same calls, but uses no state machine.
    requests.retain(|request| !request.action.starts_with("states:"));
    assert_allows_all(&operator, &requests);
}

#[test]
fn blank_volume_needs_cluster_and_etcd_tags() {
    let member = etcd_volume_tags(CLUSTER);
    let with = |key| blank_volume_request(&merge_tags(&member, &tags::from_pairs([(key, "1")])));
    let without = |key: &str| {
        let mut remaining = member.clone();
        remaining.remove(key).unwrap();
        blank_volume_request(&remaining)
    };
    let cilium = tags::kops(CLUSTER, "cilium", "a", &["a".to_owned()]);
    let other_cluster = etcd_volume_tags(OTHER_CLUSTER);
    let from_snapshot = with_condition(
        blank_volume_request(&member),
        "ec2:ParentSnapshot",
        SNAPSHOT_ARN,
    );
    let foreign_snapshot = use_snapshot_request(ACCOUNT_ID, &member);
    for (clusters, covers_all) in [(CLUSTER, false), ("*", true)] {
        let table = [
            (true, "any etcd cluster", blank_volume_request(&cilium)),
            (true, "a custom tag", with("team")),
            (
                covers_all,
                "another cluster",
                blank_volume_request(&other_cluster),
            ),
            (false, "no tags", blank_volume_request(&tags::TagMap::new())),
            (false, "no cluster tag", without("KubernetesCluster")),
            (false, "no etcd tag", without("k8s.io/etcd/main")),
            (false, "a restore's tag", with("etcd-backup/restore")),
            (false, "a source snapshot", from_snapshot.clone()),
            (false, "a foreign snapshot", foreign_snapshot.clone()),
        ];
        for role in replacing_roles(&stack_with_recover(json!({"Clusters": clusters}))) {
            role.assert_decisions(&table);
        }
    }
}

#[test]
fn no_other_function_can_create_blank_volume() {
    let stack = stack_with_recover(json!({"Objects": "on"}));
    let request = [blank_volume_request(&etcd_volume_tags(CLUSTER))];
    for (name, _) in stack.resources_of_type("AWS::IAM::Role") {
        assert_eq!(
            stack.role(name).allows(&request),
            [name == "RecoverRole"],
            "{name}"
        );
    }
}

#[test]
fn guardrails_let_kops_create_blank_volume() {
    let kops = IamRole::named("kops", allow_all_policy()).with_scp(guardrails::policy());
    assert_eq!(
        kops.allows(&[blank_volume_request(&etcd_volume_tags(CLUSTER))]),
        [true]
    );
}
