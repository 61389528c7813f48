//! Counts the states that were checked, and collects what was wrong in them.

use std::collections::BTreeMap;

use super::History;
use super::undecidable::Undecidable;
use super::violation::{Fault, Violation};

/// How many histories are printed for each kind of violation.
const EXAMPLES: usize = 4;

#[derive(Default)]
pub(super) struct Tally {
    pub histories: usize,
    states: usize,
    /// How many states had a violation that the evidence could not have prevented.
    excused: BTreeMap<Undecidable, usize>,
    violations: BTreeMap<Fault, Vec<(usize, String)>>,
}

impl Tally {
    /// Counts a state, and returns whether the guarantees hold in it.
    pub(super) fn add(&mut self, history: &History, mut violations: Vec<Violation>) -> bool {
        self.states += 1;
        for reason in &history.undecidable {
            let found = violations.len();
            let is_current = history.ledger.kept.undecidable.contains(reason);
            violations.retain(|it| {
                !((is_current || it.has_limit || it.is_in_standby) && reason.excuses(it))
            });
            if violations.len() < found {
                *self.excused.entry(*reason).or_default() += 1;
            }
        }
        let (size, steps) = (history.life.sim.members.len(), &history.steps);
        let backups = history.first_backups;
        for Violation {
            kind,
            details,
            is_in_standby,
            ..
        } in &violations
        {
            let place = if *is_in_standby {
                " in the standby"
            } else {
                ""
            };
            let example =
                format!("{size} members, {backups:?} at first, {steps:?}{place}\n{details}");
            let examples = self.violations.entry(*kind).or_default();
            examples.push((steps.len(), example));
        }
        violations.is_empty()
    }

    pub(super) fn violation_count(&self) -> usize {
        self.violations.values().map(Vec::len).sum()
    }

    pub(super) fn merge(&mut self, other: Self) {
        self.histories += other.histories;
        self.states += other.states;
        for (reason, count) in other.excused {
            *self.excused.entry(reason).or_default() += count;
        }
        for (kind, examples) in other.violations {
            self.violations.entry(kind).or_default().extend(examples);
        }
    }

    /// Prints the counts, and panics with the shortest examples of each kind of violation.
    #[expect(
        clippy::print_stdout,
        reason = "the counts say how much a run has covered"
    )]
    pub(super) fn assert_no_violations(self) {
        println!(
            "{} histories, {} states, excused: {:?}",
            self.histories, self.states, self.excused
        );
        let mut report = Vec::new();
        for (kind, mut examples) in self.violations {
            report.push(format!("\n== {kind:?}, in {} cases:", examples.len()));
            examples.sort();
            examples.dedup_by(|a, b| a.1.lines().next() == b.1.lines().next());
            report.extend(examples.into_iter().take(EXAMPLES).map(|(_, text)| text));
        }
        assert!(report.is_empty(), "{}", report.join("\n"));
    }
}
