//! Counts the states that were checked, and collects what was wrong in them.

use std::collections::BTreeMap;

use super::History;

/// How many histories are printed for each kind of violation.
const EXAMPLES: usize = 3;

/// A reason why two different pasts leave the same evidence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Undecidable {
    /// An empty etcd with the old IDs passed the old revision before `verify` read it, or the old
    /// data came back with the same IDs. Either looks like progress.
    SameIds,
    /// etcd-manager restored a backup that has every verified write. A verdict shows the new cluster
    /// ID, but not which writes are left.
    CompleteStoreBackup,
    /// The volumes of a restore, an undo or a retagging were lost before their first backup, along
    /// with the only record of that step.
    UnrecordedSwitch,
}

pub(super) struct Violation {
    pub kind: &'static str,
    pub details: String,
}

pub(super) fn panic() -> Violation {
    Violation {
        kind: "a panic",
        details: String::new(),
    }
}

#[derive(Default)]
pub(super) struct Tally {
    pub histories: usize,
    states: usize,
    /// How many states had a violation that the evidence could not have prevented.
    excused: BTreeMap<Undecidable, usize>,
    violations: BTreeMap<&'static str, Vec<(usize, String)>>,
}

impl Tally {
    /// Counts a state, and returns whether the guarantees hold in it.
    pub(super) fn add(&mut self, history: &History, mut violations: Vec<Violation>) -> bool {
        self.states += 1;
        let found = violations.len();
        if let Some(reason) = history.undecidable {
            violations.retain(|violation| !reason.excuses(violation));
            *self.excused.entry(reason).or_default() += usize::from(violations.len() < found);
        }
        let (size, steps) = (history.life.sim.members.len(), &history.steps);
        for Violation { kind, details } in &violations {
            let example = format!("{size} members, {steps:?}\n{details}");
            let examples = self.violations.entry(kind).or_default();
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
    pub(super) fn assert_no_violations(self) {
        println!(
            "{} histories, {} states, excused: {:?}",
            self.histories, self.states, self.excused
        );
        let mut report = Vec::new();
        for (kind, mut examples) in self.violations {
            report.push(format!("\n== {kind}, in {} cases:", examples.len()));
            examples.sort();
            report.extend(examples.into_iter().take(EXAMPLES).map(|(_, text)| text));
        }
        assert!(report.is_empty(), "{}", report.join("\n"));
    }
}
