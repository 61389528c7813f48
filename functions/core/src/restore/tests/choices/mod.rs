//! Checks that every way to ask for a restore leads to the data that a reference model chooses.
//!
//! By default, this tries a fixed sample of the incidents. `CHOICE_STEP=1` tries them all, and
//! `CHOICE_SEED` sets the first one. A failure prints the seed that repeats it.

mod account;
mod case;
mod functions;
mod operator;
mod reference;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread;

use self::account::Account;
use self::case::{Backup, HOURS, Incident, NAMED_HOUR, Question, Volumes, Way};
use self::functions::Invocations;
use self::operator::Operator;
use self::reference::Expected;
use crate::model::fixtures::env_number;

/// A prime, so that the sample varies every circumstance.
const DEFAULT_STEP: usize = 557;

/// How many transcripts are printed for each kind of failure.
const EXAMPLES: usize = 3;

/// The transcripts of the failed questions, by the kind of failure.
type Failures = BTreeMap<String, Vec<String>>;

#[test]
fn every_way_to_ask_leads_to_the_reference_data() {
    let seed = env_number("CHOICE_SEED").unwrap_or(0);
    let step = env_number("CHOICE_STEP").unwrap_or(DEFAULT_STEP);
    let all = Incident::all().into_iter().enumerate();
    let incidents: Vec<_> = all.skip(seed).step_by(step).collect();
    assert!(
        !incidents.is_empty(),
        "the seed should be the number of an incident"
    );

    let threads = thread::available_parallelism().map_or(1, usize::from);
    let mut failures = Failures::new();
    thread::scope(|scope| {
        let chunks = incidents.chunks(incidents.len().div_ceil(threads));
        let workers: Vec<_> = chunks.map(|chunk| scope.spawn(|| try_all(chunk))).collect();
        for worker in workers {
            for (kind, transcripts) in worker.join().expect("no panic") {
                failures.entry(kind).or_default().extend(transcripts);
            }
        }
    });
    let mut report = Vec::new();
    for (kind, transcripts) in &failures {
        report.push(format!("\n{kind}, in {} cases such as:", transcripts.len()));
        let examples = transcripts
            .iter()
            .step_by(transcripts.len().div_ceil(EXAMPLES));
        report.extend(examples.cloned());
    }
    assert!(report.is_empty(), "{}", report.join("\n"));
}

fn try_all(incidents: &[(usize, Incident)]) -> Failures {
    let mut failures = Failures::new();
    for (seed, incident) in incidents {
        let (account, mut invocations) = (Account::new(incident), Invocations::default());
        for question in incident.questions() {
            let mut operator = Operator::new(incident, question, account.clone(), &mut invocations);
            let outcome = catch_unwind(AssertUnwindSafe(|| {
                operator.follow_summaries()?;
                check_main(incident, question, &operator)?;
                check_events(incident, question, &operator)
            }));
            let failure = outcome.unwrap_or_else(|_| Err("a panic".to_owned())).err();
            for failure in operator
                .complaints
                .iter()
                .copied()
                .chain(failure.as_deref())
            {
                let (kind, details) = failure.split_once(": ").unwrap_or((failure, ""));
                failures.entry(kind.to_owned()).or_default().push(format!(
                    "CHOICE_SEED={seed} {incident:?} {question:?} {details}\n{}",
                    operator.transcript.join("\n")
                ));
            }
        }
    }
    failures
}

fn check_main(
    incident: &Incident,
    question: Question,
    operator: &Operator<'_>,
) -> Result<(), String> {
    let expected = reference::expected(incident, question);
    let failure = match (&expected, operator.restored.get("main")) {
        (Expected::Restored(_), None) => "main is not restored",
        (_, None) => return Ok(()),
        (Expected::Restored(wanted) | Expected::UntouchedOrRestored(wanted), Some(actual)) => {
            if wanted == actual {
                return Ok(());
            }
            "main gets other data"
        }
        (Expected::UntouchedOrLocal, Some(actual)) => {
            if !actual.is_scheduled_copy {
                return Ok(());
            }
            "main gets an unusable copy"
        }
        (Expected::Untouched, Some(_)) => "main is restored needlessly",
    };
    Err(format!("{failure}: expected {expected:?}"))
}

fn check_events(
    incident: &Incident,
    question: Question,
    operator: &Operator<'_>,
) -> Result<(), String> {
    let needs_events = reference::needs_events(incident, question);
    let Some(restored) = operator.restored.get("events") else {
        if needs_events && operator.restored.contains_key("main") {
            return Err("events is forgotten".to_owned());
        }
        return Ok(());
    };
    // Without backups or tagged volumes of `main`, a list shows only `events`.
    let is_only_choice = question.way == Way::Empty
        && incident.backups == [Backup::Absent; 3]
        && matches!(incident.volumes, Volumes::AllLost | Volumes::Untagged);
    let is_rollback = (question.way == Way::SnapshotOfEvents || is_only_choice)
        && !operator.restored.contains_key("main");
    if !needs_events && !is_rollback {
        return Err("events is restored needlessly".to_owned());
    }
    if restored.is_scheduled_copy != incident.place.is_standby() {
        return Err(format!("events gets the other region's data: {restored:?}"));
    }
    // A named backup limits `events` only if `main` has a later one, which the manual leaves open.
    let hour = if question.way.has_time_limit() {
        NAMED_HOUR
    } else {
        HOURS[2]
    };
    if restored.hour != hour && !question.way.names_backup() {
        return Err(format!("events gets other data: {restored:?}"));
    }
    Ok(())
}
