//! Saved events, parameters, variables and outputs of a version still work.

use scenarios::{Function, Stack};

use super::*;

fn keys(object: &Value) -> Vec<&str> {
    object
        .as_object()
        .unwrap()
        .keys()
        .map(String::as_str)
        .collect()
}

#[test]
fn the_template_has_every_parameter_variable_output_and_resource() {
    let template = include_str!("../../../template.yaml");
    let stack = Stack::with(
        &json!({"Store": "s3://state-store/{cluster}/backups/etcd/{etcd_cluster}", "Objects": "on"}),
    );
    for version in versions() {
        let (accepted, what) = (read(&version, "accepted.json"), version.display());
        for (name, parameter) in accepted["parameters"].as_object().unwrap() {
            let now = &stack.template("Parameters")[name];
            assert!(now.is_object(), "{what}: {name}");
            for value in parameter["AllowedValues"].as_array().into_iter().flatten() {
                assert!(
                    now["AllowedValues"].as_array().unwrap().contains(value),
                    "{what}: {name}={value}"
                );
            }
        }
        for (function, variables) in accepted["variables"].as_object().unwrap() {
            let now = &stack.properties(function)["Environment"]["Variables"];
            for variable in variables.as_array().unwrap() {
                assert!(
                    now.get(variable.as_str().unwrap()).is_some(),
                    "{what}: {variable} of {function}"
                );
            }
        }
        for output in accepted["outputs"].as_array().unwrap() {
            assert!(
                keys(stack.template("Outputs")).contains(&output.as_str().unwrap()),
                "{what}: {output}"
            );
        }
        // A resource with another name or type would be made anew, and the old one deleted with
        // what it has.
        for (name, kind) in accepted["resources"].as_object().unwrap() {
            // The plain template has the content of the nested stacks.
            let is_nested = template.contains(&format!(
                "\n  {name}:\n    Type: {}\n",
                kind.as_str().unwrap()
            ));
            assert!(
                is_nested || stack.template("Resources")[name]["Type"] == *kind,
                "{what}: {name}"
            );
        }
    }
}

#[tokio::test]
async fn every_saved_event_is_accepted() {
    for version in versions() {
        let account = left_by(&version).await;
        updated(&account).await;
        for (function, events) in read(&version, "accepted.json")["events"]
            .as_object()
            .unwrap()
        {
            let named = if function == "plan" {
                Function::plan()
            } else {
                Function::named(function)
            };
            let named = named.env("STORE", "s3://backups/{cluster}/{etcd_cluster}");
            let running = named.in_stack(function).account(&account).start().await;
            for (name, event) in events.as_object().unwrap() {
                // These three are templates, in which an operator puts what an answer gave.
                if ["apply", "then", "undo"].contains(&name.as_str()) {
                    continue;
                }
                if let Err(error) = running.invoke(event.clone()).await {
                    // The events name snapshots and clusters that are not here.
                    assert_ne!(
                        error.error_type,
                        "InvalidRequest",
                        "{}: {name} of {function}: {error}",
                        version.display()
                    );
                }
            }
        }
    }
}
