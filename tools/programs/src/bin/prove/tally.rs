//! The results of all sets, by rate and skew.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::ProveResult;
use crate::lab::ClonedSet;
use crate::trial::{PlannedStart, StartupOutcome};

/// The results of the planned start and the simultaneous start of one set of clones.
pub(crate) struct SetResults {
    pub(crate) planned: PlannedStart,
    pub(crate) simultaneous: StartupOutcome,
}

impl SetResults {
    pub(crate) fn print(&self, set: &ClonedSet) {
        let stages: Vec<String> = self
            .planned
            .startup
            .order
            .iter()
            .map(|stage| stage.join(","))
            .collect();
        let planned = if self.planned.startup.any_order {
            "any order".to_owned()
        } else {
            stages.join(" then ")
        };
        println!(
            "   cloned {} within {:>6.3} s  at once: {:<20} {:<12} {}, {:.1} s",
            set.clone_order().join(" "),
            set.actual_skew(),
            describe(&self.simultaneous),
            format!("{planned}:"),
            describe(&self.planned.outcome),
            self.planned.elapsed.as_secs_f64(),
        );
    }
}

fn describe(outcome: &StartupOutcome) -> String {
    outcome
        .as_ref()
        .map_or_else(String::clone, |revision| format!("whole at {revision}"))
}

/// The results by rate and skew, each with the time between the first and the last clone in
/// seconds.
#[derive(Default)]
pub(crate) struct ExperimentResults(BTreeMap<(u32, Duration), Vec<(f64, SetResults)>>);

impl ExperimentResults {
    pub(crate) fn record(&mut self, rate: u32, set: &ClonedSet, results: SetResults) {
        self.0
            .entry((rate, Duration::from_secs_f64(set.skew)))
            .or_default()
            .push((set.actual_skew(), results));
    }

    pub(crate) fn print(&self) {
        println!(
            "                      all at once   as planned   judged safe in any order   apply to"
        );
        println!(
            "writes/s  apart       succeeded     succeeded    and succeeded at once      healthy"
        );
        for ((rate, _), sets) in &self.0 {
            let any_order = sets
                .iter()
                .filter(|(_, results)| results.planned.startup.any_order);
            println!(
                "{rate:<10}{:<12}{:<14}{:<13}{:<27}{:.1} s",
                format!("{:.2} s", median(sets.iter().map(|(skew, _)| *skew))),
                format_success_count(sets.iter().map(|(_, results)| &results.simultaneous)),
                format_success_count(sets.iter().map(|(_, results)| &results.planned.outcome)),
                format_success_count(any_order.map(|(_, results)| &results.simultaneous)),
                median(
                    sets.iter()
                        .map(|(_, results)| results.planned.elapsed.as_secs_f64())
                ),
            );
        }
        println!(
            "\nBoth times are medians, without the minute for which a first stage's volumes must be attached."
        );
    }

    /// Fails if a planned start failed, or if a set was wrongly reported as safe to start in any
    /// order.
    pub(crate) fn check(&self) -> ProveResult {
        let all = || self.0.values().flatten().map(|(_, results)| results);
        let broken = all()
            .filter(|results| results.planned.outcome.is_err())
            .count();
        let misclassified = all()
            .filter(|results| results.planned.startup.any_order && results.simultaneous.is_err())
            .count();
        if broken + misclassified > 0 {
            let sets = all().count();
            return Err(format!(
                "of {sets} sets, {broken} failed as planned, and {misclassified} were judged \
                 safe in any order and were not whole all at once"
            )
            .into());
        }
        println!(
            "Every set succeeded as planned, and every one that was judged safe in any order also \
             all at once."
        );
        Ok(())
    }
}

fn format_success_count<'a>(outcomes: impl Iterator<Item = &'a StartupOutcome>) -> String {
    let outcomes: Vec<&StartupOutcome> = outcomes.collect();
    format!(
        "{} of {}",
        outcomes.iter().filter(|outcome| outcome.is_ok()).count(),
        outcomes.len()
    )
}

/// Returns the median, or the upper of the two middle values for an even count.
fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or_default()
}
