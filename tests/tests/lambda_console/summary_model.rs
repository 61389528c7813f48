//! A model test: following only the summaries ends with the right volumes or at a stated decision.
//!
//! The cases have a fixed order, and by default they run until every pair of circumstances is
//! covered. `MODEL_SEED` sets the first case and `MODEL_CASES` their number, so `MODEL_CASES=10000`
//! runs all combinations. `MODEL_TELL=1` prints each invocation.

use std::{env, thread};

use scenarios::LocalAws;

use super::cases::{Backups, Case, Damage, Ending, Events, Start};
use super::incident::Incident;
use super::operator::Operator;
use crate::sequences::env_number;

/// Returns the cases that come first, because they depend on more than two circumstances.
fn required_cases() -> Vec<Case> {
    let base = Case::TOTAL_LOSS;
    vec![
        base,
        Case {
            events: Events::DamagedWhileIdle,
            ..base
        },
        Case {
            backups: Backups::RemoteCopies,
            ..base
        },
        Case {
            backups: Backups::RemoteCopiesWithVolumeId,
            start: Start::SnapshotId,
            ..base
        },
        Case {
            damage: Damage::MinorityLost,
            backups: Backups::Unverified,
            start: Start::SnapshotId,
            ..base
        },
        Case {
            size: 1,
            backups: Backups::OtherToolAllowed,
            start: Start::SnapshotId,
            ..base
        },
        Case {
            size: 1,
            backups: Backups::NewerCorruptUnverified,
            events: Events::Absent,
            start: Start::Cluster,
            ..base
        },
        Case {
            damage: Damage::QuorumLost,
            backups: Backups::Copies,
            ..base
        },
    ]
}

/// Returns the cases to run, each with its number among all cases.
fn selected_cases() -> Vec<(u64, Case)> {
    let covering = Case::covering_pairs(required_cases());
    let mut others = Case::all();
    others.retain(|case| !covering.contains(case));
    let first = env_number("MODEL_SEED").unwrap_or_default();
    let count = env_number("MODEL_CASES").unwrap_or(covering.len() as u64);
    (0..)
        .zip([covering, others].concat())
        .filter(|(number, _)| (first..first + count).contains(number))
        .collect()
}

#[test]
fn invariants_hold_when_following_summaries() {
    let cases = selected_cases();
    let mut failed = Vec::new();
    for &(number, case) in &cases {
        let mut transcript = Vec::new();
        // A thread of its own gives the case a new clock, and lets the others run if it fails.
        let run_case = || run(case, &mut transcript);
        let thread = scenarios::wait::scenario_thread();
        let result = thread::scope(|scope| thread.spawn_scoped(scope, run_case).unwrap().join());
        if result.is_err() || env::var_os("MODEL_TELL").is_some() {
            eprintln!("MODEL_SEED={number} {case:?}\n{}\n", transcript.join("\n"));
        }
        if result.is_err() {
            failed.push(number);
        }
    }
    eprintln!("{} cases were run", cases.len());
    assert!(failed.is_empty(), "these cases failed: {failed:?}");
}

#[tokio::main(flavor = "current_thread")]
async fn run(case: Case, transcript: &mut Vec<String>) {
    let account = LocalAws::account();
    let mut incident = Incident::create(&account, case).await;
    let last = Operator::new(&mut incident, transcript)
        .follow_summaries()
        .await;

    let expected: &[&str] = match case.ending() {
        Ending::Restored => &["Restored:", "Follow `next_steps` in order"],
        Ending::Decision(words) => &[words],
    };
    for words in expected {
        assert!(last.contains(words), "the last summary lacks {words:?}");
    }
    incident.assert_final_volumes().await;
}
