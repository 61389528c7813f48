//! The event fields and the confirmation of a replacement.

use etcd_backup_contract::recover::Recover;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::*;
use crate::model::ec2::scope::ClusterSet;
use crate::recover::function::{PlanConfirmation, RecoverEventOptions};

fn parse(event: Value) -> Option<RecoverEventOptions> {
    let event = serde_json::from_value(event).unwrap();
    let now: Timestamp = "2026-11-24T00:00:00Z".parse().unwrap();
    RecoverEventOptions::from_event(&event, &ClusterSet::ALL, true, now).ok()
}

#[test]
fn recovery_fields_conflict_with_replace_member() {
    let alone = parse(json!({"replace_member": "b"})).unwrap();
    assert_eq!(alone.replacement, Some(request()));
    for mut event in [
        json!({"at": "2026-11-23T02:00:00Z"}),
        json!({"initialization_rate": 300}),
        json!({"replace": true}),
        json!({"again": true}),
        json!({"undo": true}),
        json!({"skip_store_check": true}),
        json!({"allow_launch_failures": true}),
    ] {
        assert_eq!(parse(event.clone()).unwrap().replacement, None);
        event["replace_member"] = json!("b");
        assert_eq!(parse(event), None);
    }
}

#[test]
fn edited_plan_does_not_match_its_confirmation() {
    let replacement = plan(&mut damaged_member());
    let confirm = |plan: Value| {
        let plan = serde_json::from_value(plan).unwrap();
        PlanConfirmation::for_replacement(&plan, Recover::default(), replacement.run.job.id.clone())
    };
    let original = json!(replacement.plan);
    for (path, value) in [
        ("/member", json!("a")),
        ("/node", json!("i-a1")),
        ("/lost/main/volume/broken", json!("vol-old-main-a")),
        ("/lost/main/old_id", json!("ff")),
        ("/peers/events", json!([])),
    ] {
        let mut edited = original.clone();
        *edited.pointer_mut(path).unwrap() = value;
        assert_ne!(confirm(edited), confirm(original.clone()), "{path}");
    }
}
