//! Tests that the template keeps the resources of earlier releases.

use scenarios::TemplateStack;

use super::*;

/// Changing a resource's name or type would recreate it, and delete the old one with its contents.
#[test]
fn template_keeps_released_resources() {
    let template = include_str!("../../../template.yaml");
    let store = "s3://state-store/{cluster}/backups/etcd/{etcd_cluster}";
    let stack =
        TemplateStack::in_standby(json!({"Store": store, "Objects": "on", "Recover": "on"}));
    for resource in cases("resources") {
        let (name, kind) = (resource.text("name"), resource.text("type"));
        // The merged template inlines the nested stacks, so look for them in the source template.
        let is_nested = template.contains(&format!("\n  {name}:\n    Type: {kind}\n"));
        assert!(
            is_nested || stack.template("Resources")[name]["Type"] == kind,
            "{name}"
        );
    }
}
