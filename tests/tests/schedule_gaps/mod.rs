//! A scheduled backup at any moment of a restore loses nothing, and causes no false report.
//!
//! Each procedure first runs without such a backup. That run shows the gaps, and what must come out
//! when a backup falls into one of them. CI tries a sample, in which the retries take turns.
//! `GAPS=all` tries every gap with every retry.

mod cases;
mod gap;
mod ledger;
mod procedure;
mod site;

use std::env;

use self::gap::{Gap, Retry};
use self::procedure::{Incident, Procedure, Stages};

/// The sample has every gap with this distance.
const SAMPLE_STEP: usize = 9;
const RETRIES: [Retry; 3] = [Retry::AfterManualBackup, Retry::Plain, Retry::None];

/// Checks the procedures for an incident. The sample has only the one with these stages and undo.
async fn check(incident: Incident, sampled: (Stages, bool)) {
    let tries_all = env::var("GAPS").is_ok_and(|gaps| gaps == "all");
    let mut failures = Vec::new();
    for stages in [Stages::One, Stages::Two] {
        for is_undone in [false, true] {
            if tries_all || (stages, is_undone) == sampled {
                let procedure = Procedure {
                    incident,
                    stages,
                    is_undone,
                };
                failures.extend(find_failures(procedure, tries_all).await);
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[expect(clippy::print_stdout, reason = "shows the progress of a long run")]
async fn find_failures(procedure: Procedure, tries_all: bool) -> Vec<String> {
    let (expected, gaps) = procedure.run(None, Retry::None).await;
    let expected = expected.unwrap_or_else(|error| panic!("{procedure:?}: {error}"));
    assert_eq!(expected, procedure.right_outcome(), "{procedure:?}");
    println!("{procedure:?} has {} gaps", gaps.len());

    let cases: Vec<(&Gap, Retry)> = if tries_all {
        let with_each_retry = |gap| RETRIES.map(|retry| (gap, retry));
        gaps.iter().flat_map(with_each_retry).collect()
    } else {
        let sample = gaps.iter().step_by(SAMPLE_STEP);
        sample.zip(RETRIES.into_iter().cycle()).collect()
    };
    let mut failures = Vec::new();
    for (gap, retry) in cases {
        let (outcome, _) = procedure.run(Some(gap), retry).await;
        if !outcome
            .as_ref()
            .is_ok_and(|outcome| procedure.is_as_good(outcome, &expected))
        {
            failures.push(format!(
                "{procedure:?}, {gap:?}, {retry:?}: {outcome:?} instead of {expected:?}"
            ));
        }
    }
    failures
}

#[tokio::test]
async fn rollback() {
    check(Incident::BadWrite, (Stages::Two, false)).await;
}

#[tokio::test]
async fn lost_volumes() {
    check(Incident::Lost, (Stages::One, false)).await;
}

#[tokio::test]
async fn blank_volumes() {
    check(Incident::Blank, (Stages::One, false)).await;
}

#[tokio::test]
async fn wiped_volumes() {
    check(Incident::Wiped, (Stages::One, true)).await;
}

#[tokio::test]
async fn recovery() {
    check(Incident::BadWriteWithRecover, (Stages::One, true)).await;
}
