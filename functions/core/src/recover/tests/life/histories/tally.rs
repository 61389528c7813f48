//! Counts the states that were checked, and collects what was wrong in them.

use std::collections::BTreeMap;

use super::History;
use super::known_failures::known_failures;
use super::replay::Script;
use super::steps::Backup;
use super::undecidable::Undecidable;
use super::violation::{Fault, Violation};

/// How many failures are printed with their conversations.
const EXAMPLES: usize = 30;

#[derive(Default)]
pub(super) struct Tally {
    pub histories: usize,
    states: usize,
    /// How many states had a violation that the evidence could not have prevented.
    excused_states: usize,
    excuses: BTreeMap<Undecidable, usize>,
    /// How many of those states followed the deletion of wanted data.
    excused_deletions: BTreeMap<Undecidable, usize>,
    /// The first violation in each history that has any.
    pub failures: Vec<(Script, Violation)>,
}

impl Tally {
    /// Counts a state, and returns whether the guarantees hold in it.
    pub(super) fn add(&mut self, history: &History, mut violations: Vec<Violation>) -> bool {
        self.states += 1;
        let found = violations.len();
        for (reason, held) in &history.undecidable {
            let is_excused = |it: &mut Violation| {
                let as_of = it.as_of.unwrap_or(history.life.sim.now);
                // A later incident changes which writes are wanted, but not which were live by then.
                let is_about_past = it.has_limit && it.kind == Fault::DiscardedWrites;
                let has_begun = !is_about_past || as_of >= *held.start();
                has_begun && as_of <= *held.end() && reason.excuses(it)
            };
            let excused: Vec<Violation> = violations.extract_if(.., is_excused).collect();
            if !excused.is_empty() {
                *self.excuses.entry(*reason).or_default() += 1;
            }
            if excused.iter().any(|it| it.kind == Fault::PrunedWanted) {
                *self.excused_deletions.entry(*reason).or_default() += 1;
            }
        }
        self.excused_states += usize::from(violations.len() < found);
        let Some(first) = violations.into_iter().min_by_key(|it| it.kind) else {
            return true;
        };
        self.failures.push((Script::of(history), first));
        false
    }

    pub(super) fn shrink_failures(&mut self) {
        let failures = std::mem::take(&mut self.failures).into_iter();
        self.failures = failures.map(|(script, it)| script.shrink(it)).collect();
    }

    pub(super) fn merge(&mut self, other: Self) {
        self.histories += other.histories;
        self.states += other.states;
        self.excused_states += other.excused_states;
        for (reason, count) in other.excuses {
            *self.excuses.entry(reason).or_default() += count;
        }
        for (reason, count) in other.excused_deletions {
            *self.excused_deletions.entry(reason).or_default() += count;
        }
        self.failures.extend(other.failures);
    }

    /// Returns how many states were excused, and for which reasons.
    pub(super) fn describe_excuses(&self) -> String {
        format!(
            "{} of {} states were excused: {:#?}\nExcused deletions of wanted data: {:#?}",
            self.excused_states, self.states, self.excuses, self.excused_deletions
        )
    }

    /// Prints the counts, and panics with the failures that are not known, shortest first.
    #[expect(
        clippy::print_stdout,
        reason = "the counts say how much a run has covered"
    )]
    pub(super) fn assert_no_violations(mut self) {
        let (failed, known) = (self.failures.len(), known_failures());
        self.failures
            .retain(|(script, it)| !known.contains(&(it.kind, script.clone())));
        println!(
            "{} histories, of which {failed} failed, {} of them in a known way. {}",
            self.histories,
            failed - self.failures.len(),
            self.describe_excuses()
        );
        let (mut titles, mut examples) = (Vec::new(), Vec::new());
        self.failures.sort_by_key(|(script, _)| script.steps.len());
        for (script, violation) in self.failures {
            let place = if violation.is_in_standby {
                " in the standby"
            } else {
                ""
            };
            let title = format!("{:?}{place}: {script:?}", violation.kind);
            if !titles.contains(&title) {
                examples.push(format!("== {title}\n{}", violation.details));
                titles.push(title);
            }
        }
        examples.truncate(EXAMPLES);
        assert!(
            titles.is_empty(),
            "\n{}",
            [titles.clone(), examples].concat().join("\n")
        );
    }
}

#[test]
fn deletion_is_counted_if_it_is_excused_and_fails_otherwise() {
    for (reason, is_excused) in [
        (Undecidable::SameIds, true),
        (Undecidable::UnrecordedSwitch, false),
    ] {
        let mut history = History::new(1, Backup::Verified);
        history.note(reason);
        let deletion = Violation {
            kind: Fault::PrunedWanted,
            ..Violation::default()
        };
        let mut tally = Tally::default();

        assert_eq!(tally.add(&history, vec![deletion]), is_excused);
        assert_eq!(tally.excused_deletions.contains_key(&reason), is_excused);
    }
}
