//! Tests that the files that earlier releases wrote with `--save` can be applied or undone.

use scenarios::cli::TestShell;

use super::*;

#[tokio::test]
async fn saved_files_can_be_applied_or_undone() {
    for recorded in cases("saved") {
        for (name, command, outcome) in [
            ("plan", "apply", "applied"),
            ("first", "apply --allow-unattached", "applied"),
            ("first", "undo", "undone"),
            ("second", "undo", "undone"),
        ] {
            let account = load_account_with_volumes(&recorded, &recorded[name]["volumes"]).await;
            let shell = TestShell::new(&account);
            std::fs::write(shell.file(name), recorded[name]["file"].as_str().unwrap()).unwrap();
            let response = shell.run_json(&format!("{command} {name}")).await;
            assert!(
                response["outcome"] == outcome && is_accepted(&response),
                "{command} {name}: {response:#}"
            );
        }
    }
}
