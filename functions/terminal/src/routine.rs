//! Says what `objects log` and `undelete` have taken for routine. Churn is a guess, so a person
//! must see that it was made.

use etcd_backup_contract::objects::{Change, Log, Routine, What};
use etcd_backup_contract::printable;

use super::accidents::table_of_changes;
use super::screen::Screen;

/// The most kinds that a sentence counts.
const MOST_KINDS: usize = 8;

/// Which routine a screen counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Counted {
    OnlyChurn,
    /// For a screen that has nothing else to show.
    All,
}

/// Counts the routine, and lists at most so much of it as the log has listed.
pub(super) fn say_routine(screen: &mut Screen, log: &Log, counted: Counted, most_listed: usize) {
    let listed: Vec<&Change> = log.changes.iter().filter(|change| change.routine).collect();
    let mut sentences = Vec::new();
    if let Some(churn) = counts(log, true) {
        sentences.push(format!(
            "Skipped because similar objects come and go all the time: {churn}"
        ));
    }
    if (counted == Counted::All || !listed.is_empty())
        && let Some(routine) = counts(log, false)
    {
        sentences.push(format!("Skipped as expected churn: {routine}"));
    }
    if sentences.is_empty() {
        return;
    }
    sentences.push(if listed.is_empty() || listed.len() > most_listed {
        "--verbose lists them, and `undelete` restores one only by --name".to_owned()
    } else {
        "`undelete` restores one of them only by --name".to_owned()
    });
    screen.say(sentences.join(". "));
    table_of_changes(screen, listed.into_iter().take(most_listed));
}

/// `3 Secret deleted, 1 ConfigMap changed`. Deletions come first, and the rarest kinds: they are
/// the likeliest to be no routine after all.
fn counts(log: &Log, is_churn: bool) -> Option<String> {
    let mut counts: Vec<&Routine> = log.routine.iter().collect();
    counts.retain(|routine| routine.churn == is_churn);
    counts.sort_by_key(|routine| (routine.what != What::Deleted, routine.count, &routine.kind));
    let words: Vec<String> = counts.into_iter().map(in_words).collect();
    (!words.is_empty()).then(|| printable::first_of(&words, MOST_KINDS, ", "))
}

/// Of churn, it names one object, so that a person can check the guess.
fn in_words(routine: &Routine) -> String {
    let (count, kind) = (routine.count, printable::value(&routine.kind));
    let words = format!("{count} {kind} {}", routine.what);
    if routine.churn {
        format!("{words} (such as {})", printable::value(&routine.example))
    } else {
        words
    }
}
