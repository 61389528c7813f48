//! Compares our judgements with restic's answers, which `make keep-rules` writes to `restic.json`.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::super::{KeepReason, Policy, judge};
use super::complete;

#[derive(Deserialize)]
struct Answers {
    /// The letter for each reason.
    letters: BTreeMap<KeepReason, char>,
    /// The minutes of snapshots, newest first.
    histories: Vec<Vec<String>>,
    /// For each policy and history: why each snapshot is kept.
    kept: BTreeMap<String, Vec<String>>,
}

#[test]
fn every_judgement_is_restics() {
    let restic: Answers =
        serde_json::from_str(include_str!("restic.json")).expect("restic's answers");
    for (n, minutes) in restic.histories.iter().enumerate() {
        let points: Vec<_> = minutes.iter().map(|minute| complete(minute)).collect();
        let points: Vec<_> = points.iter().collect();
        for (words, kept) in &restic.kept {
            let judged = judge(&points, &Policy::parse(words).expect("a policy"));
            // restic does not have our own reasons.
            let letters = judged.iter().map(|one| {
                one.reasons
                    .iter()
                    .filter_map(|reason| restic.letters.get(reason))
            });
            assert_eq!(
                letters.map(String::from_iter).collect::<Vec<_>>().join(","),
                kept[n],
                "{words}: {minutes:?}"
            );
        }
    }
}
