//! Pins the `--json` output of `undelete`, which has no schema.

use etcd_backup_contract::objects::Named;
use etcd_backup_kubernetes::undelete::UnrestoredObject;

use super::*;

#[test]
fn output_json_is_unchanged() {
    let time = "2026-11-23T02:00:00Z";
    let object_json = json!({"apiVersion": "v1", "kind": "Pod", "namespace": "a", "name": "b"});
    let object: Named = serde_json::from_value(object_json.clone()).unwrap();
    let moment = Moment {
        revision: 7,
        as_of: Some(time.parse().unwrap()),
    };
    let unrestored = UnrestoredObject {
        object: object.clone(),
        why: "denied".to_owned(),
        point_in_time: Some(moment),
        kubectl: vec!["get".to_owned()],
    };
    let report = UndeleteReport {
        created: vec![object.clone()],
        replaced: vec![object.clone()],
        existing: vec![object],
        left_out: vec![unrestored.clone()],
        failed: vec![unrestored],
        warnings: vec!["warning".to_owned()],
        volumes_at_risk: vec!["pv".to_owned()],
        ..UndeleteReport::default()
    };
    let output = UndeleteOutput {
        report,
        moment,
        last_revision: Some(8),
    };

    let unrestored_json = json!({
        "apiVersion": "v1", "kind": "Pod", "namespace": "a", "name": "b",
        "why": "denied", "revision": 7, "as_of": time, "kubectl": ["get"],
    });
    assert_eq!(
        json!(output),
        json!({
            "created": [object_json],
            "replaced": [object_json],
            "existing": [object_json],
            "left_out": [unrestored_json],
            "failed": [unrestored_json],
            "warnings": ["warning"],
            "volumes_at_risk": ["pv"],
            "revision": 7,
            "as_of": time,
            "last_revision": 8,
        })
    );
}
