//! Checks that a restore's digests match those of version 0.8.

use serde_json::json;

use super::*;

#[test]
fn plan_digest_and_client_token_are_unchanged() {
    let event = json!({
        "cluster": "k8s.example.com",
        "etcd_cluster": "main",
        "replace": true,
        "volume_type": "gp3",
        "size": 40,
        "iops": 4000,
        "throughput": 250,
        "kms_key": "alias/etcd",
        "initialization_rate": 300,
    });
    let event = serde_json::from_value(event).unwrap();
    let Ok(RestoreOperation::Plan(request)) =
        RestoreOperation::from_event(event, &ClusterSet::ALL, id())
    else {
        panic!("the event should be a valid plan request");
    };

    let plan = try_plan(&request, old_volumes(), staged_point().to_ec2_snapshots()).unwrap();

    assert_eq!(
        [&plan.apply.plan.unwrap(), &plan.members[0].new.client_token],
        [
            "eb18044df355d8771043a91265af28bf",
            "20261123T021500.041Z-1a2b3c4d-aa502f73e99d166c"
        ]
    );
}
