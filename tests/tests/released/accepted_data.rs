//! A data replacement that was accepted with a released version stays accepted.

use scenarios::terminal::Terminal;

use super::*;
use crate::backup::new_data::replace_the_data;

pub(super) async fn record(program: &Path) {
    let account = LocalAws::account();
    replace_the_data(&account).await;
    let before = account.recording().await;
    let shell = Terminal::of(&account).at(program.to_owned());
    shell
        .answer(&format!("backup --cluster {CLUSTER} --accept-data"))
        .await;
    let after = account.recording().await;
    cases::add("accepted-data", [json!({"before": before, "after": after})]);
}

#[tokio::test]
async fn status_reports_the_replacement_only_until_it_is_accepted() {
    for recorded in cases("accepted-data") {
        for (state, exit_code) in [("before", 1), ("after", 0)] {
            let account = LocalAws::account();
            account.put_back(&recorded[state]).await;
            let status = Terminal::of(&account).run("status").await;
            assert_eq!(status.code, exit_code, "{}: {status:?}", recorded.version);
        }
    }
}
