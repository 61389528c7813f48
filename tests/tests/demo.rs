//! `make demo` and `make tour` must work, and the demo must print the lines that the README shows.

use regex_lite::Regex;
use scenarios::Function;
use tokio::process::Command;

/// Replaces the ids and times, because they differ in each run.
fn without_ids(text: &str) -> String {
    let text = Regex::new("(vol|snap)-[0-9a-f]{17}").unwrap().replace_all(text, "$1-id");
    let text = Regex::new(r"\d{4}-\d\d-\d\d\s+[\d:]+\s+UTC").unwrap().replace_all(&text, "time");
    let text = Regex::new(r"\d+m \d\ds").unwrap().replace_all(&text, "duration");
    // A line may end elsewhere after a time of another length.
    Regex::new(r"\s+").unwrap().replace_all(&text, " ").into_owned()
}

/// Runs a program of the harness, and returns what it prints.
async fn printed(program: &str) -> String {
    // It runs the product from its own folder.
    drop(Function::program());
    let output = Command::new(program).kill_on_drop(true).output().await.unwrap();
    let printed = without_ids(str::from_utf8(&output.stdout).unwrap());
    assert!(output.status.success(), "{printed}\n{}", String::from_utf8_lossy(&output.stderr));
    printed
}

#[tokio::test]
async fn the_demo_prints_what_the_readme_shows() {
    let printed = printed(env!("CARGO_BIN_EXE_demo")).await;
    let readme = include_str!("../../README.md");
    let shown = readme.split("$ make demo\n...\n").nth(1).unwrap().split("```").next().unwrap();
    let mut rest = printed.as_str();
    for part in without_ids(shown).split("... ") {
        let (_, after) =
            rest.split_once(part).unwrap_or_else(|| panic!("not printed, or not here:\n{part}\n{printed}"));
        rest = after;
    }
}

#[tokio::test]
async fn the_tour_finds_everything_as_promised() {
    assert!(printed(env!("CARGO_BIN_EXE_tour")).await.contains("Everything was as promised"));
}
