//! Compares retention decisions with restic's, which `make keep-rules` records in `restic.json`.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::super::{KeepReason, RetentionPolicy, apply_retention};
use super::complete_point;

#[derive(Deserialize)]
struct ResticResults {
    /// The letter that encodes each keep reason.
    letters: BTreeMap<KeepReason, char>,
    /// Each history's snapshot times, to the minute and newest first.
    histories: Vec<Vec<String>>,
    /// Each snapshot's keep reasons, by policy and then by history.
    kept: BTreeMap<String, Vec<String>>,
}

#[test]
fn retention_decisions_match_restic() {
    let restic: ResticResults =
        serde_json::from_str(include_str!("restic.json")).expect("valid restic results");
    for (n, minutes) in restic.histories.iter().enumerate() {
        let points: Vec<_> = minutes
            .iter()
            .map(|minute| complete_point(minute))
            .collect();
        let points: Vec<_> = points.iter().collect();
        for (policy, kept) in &restic.kept {
            let decisions =
                apply_retention(&points, &RetentionPolicy::parse(policy).expect("a policy"));
            // Skip this tool's additional reasons, which restic lacks.
            let letters = decisions.iter().map(|decision| {
                decision
                    .reasons
                    .iter()
                    .filter_map(|reason| restic.letters.get(reason))
            });
            assert_eq!(
                letters.map(String::from_iter).collect::<Vec<_>>().join(","),
                kept[n],
                "{policy}: {minutes:?}"
            );
        }
    }
}
