//! Runs the model tests' random operation sequences on several threads, and counts the situations
//! that they cover.
//!
//! Each seed generates one sequence. The regression seeds in `seeds/<test>`, which once violated an
//! invariant, run first. `MODEL_SEED` sets the first of the other seeds, and `MODEL_CASES` their
//! number. `MODEL_MINUTES` makes the test run for that long, even after failures, as in
//! `make soak`. A failure is shrunk and printed with its seed. To trace each invocation, also set
//! `MODEL_TELL=1 MODEL_CASES=1`.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fmt::{Debug, Write};
use std::panic::resume_unwind;
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use std::{env, fs, thread};

use proptest::prelude::{Strategy, TestCaseError, any};
use proptest::sample::select;
use proptest::test_runner::{Config, RngAlgorithm, TestError, TestRng, TestRunner};
use scenarios::fault_injection::FaultProfile;
use scenarios::resources::RecordedCall;
use scenarios::{FaultInjection, LocalAccount, LocalAws, wait};
use serde_json::json;

/// The number of cases that run concurrently.
const THREADS: u32 = 3;
/// Shrinking is limited in both attempts and time, because each case takes seconds.
const MAX_SHRINK_ITERS: u32 = 60;
const MAX_SHRINK_TIME_MS: u32 = 60_000;

/// The result of checking invariants.
pub(crate) type ModelCheckResult = Result<(), TestCaseError>;

/// Counts how often each operation, fault or outcome occurred.
#[derive(Default)]
pub(crate) struct CoverageCounter(Mutex<BTreeMap<String, usize>>);

impl CoverageCounter {
    pub(crate) fn add(&self, label: &str, times: usize) {
        *self.0.lock().unwrap().entry(label.to_owned()).or_default() += times;
    }

    /// Counts an operation or fault under its variant name.
    pub(crate) fn count_variant(&self, value: &impl Debug) {
        let text = format!("{value:?}");
        self.add(
            text.split(|c: char| !c.is_alphanumeric())
                .next()
                .unwrap_or_default(),
            1,
        );
    }
}

/// A test with random sequences.
pub(crate) struct SequenceTest {
    /// The name of the test's regression seed file.
    pub(crate) name: &'static str,
    /// The default number of cases.
    pub(crate) cases: u32,
    /// Situations that the default cases must cover, so that the test cannot pass vacuously.
    pub(crate) required_coverage: &'static [&'static str],
}

/// The seeds to run, and the time limit.
struct SeedSchedule {
    seeds: Vec<u64>,
    first_seed: u64,
    cases: u64,
    deadline: Option<Instant>,
    next: AtomicUsize,
    failures: Mutex<Vec<String>>,
}

impl SequenceTest {
    /// Runs a test with generated operations and setups. Each case has an account of its own.
    pub(crate) fn run<O: Debug + Sync, S: Debug + Sync, M: Strategy<Value = (Vec<O>, S)>>(
        &self,
        strategy: impl Fn() -> M + Sync,
        case: impl AsyncFn(&LocalAccount, &S, &[O], &CoverageCounter) -> ModelCheckResult + Sync,
    ) {
        let schedule = self.schedule();
        let tally = CoverageCounter::default();
        let run_case = |setup: &S, operations: &[O]| {
            tally.add("cases", 1);
            for operation in operations {
                tally.count_variant(operation);
            }
            run_in_new_thread(|| async {
                case(&LocalAws::account(), setup, operations, &tally).await
            })
        };
        let check_seed = |seed| {
            if let Err(reason) = run_seed(seed, &strategy(), run_case) {
                print_message(&format!("{}: {reason}", self.name));
                schedule.failures.lock().unwrap().push(reason);
            }
        };
        thread::scope(|scope| {
            for _ in 0..THREADS {
                let check_seeds = || std::iter::from_fn(|| schedule.next()).for_each(check_seed);
                let thread = wait::scenario_thread();
                thread.spawn_scoped(scope, check_seeds).unwrap();
            }
        });
        let tally = tally.0.into_inner().unwrap();
        let tried = schedule.next.load(Ordering::Relaxed) - usize::try_from(THREADS).unwrap();
        let failures = schedule.failures.into_inner().unwrap();
        print_message(&format!(
            "{tally:#?}\n{}: {tried} schedules tried from seed {}, invariants violated in {}",
            self.name,
            schedule.first_seed,
            failures.len()
        ));
        assert!(failures.is_empty(), "{}", failures.join("\n\n"));
        let is_default = schedule.deadline.is_none() && schedule.cases >= self.cases.into();
        for label in self.required_coverage.iter().filter(|_| is_default) {
            assert!(
                tally.get(*label).is_some_and(|times| *times > 0),
                "at least one case should cover `{label}`"
            );
        }
    }

    fn schedule(&self) -> SeedSchedule {
        let path = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("tests/seeds")
            .join(self.name);
        let saved_seeds =
            fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        let seeds = saved_seeds
            .lines()
            .filter_map(|line| line.split('#').next()?.split_whitespace().next());
        let minutes = env_number("MODEL_MINUTES").map(Duration::from_mins);
        SeedSchedule {
            seeds: seeds
                .map(|seed| {
                    seed.parse()
                        .unwrap_or_else(|error| panic!("{seed}: {error}"))
                })
                .collect(),
            first_seed: env_number("MODEL_SEED").unwrap_or_default(),
            cases: env_number("MODEL_CASES").unwrap_or_else(|| self.cases.into()),
            deadline: minutes.map(|time| Instant::now() + time),
            next: AtomicUsize::default(),
            failures: Mutex::default(),
        }
    }
}

impl SeedSchedule {
    fn next(&self) -> Option<u64> {
        let n = self.next.fetch_add(1, Ordering::Relaxed);
        if let Some(seed) = self.seeds.get(n) {
            return Some(*seed);
        }
        let n = (n - self.seeds.len()) as u64;
        let should_continue = match self.deadline {
            Some(until) => Instant::now() < until,
            None => n < self.cases && self.failures.lock().unwrap().is_empty(),
        };
        should_continue.then_some(self.first_seed + n)
    }
}

/// Runs a case in a thread of its own, which gives it a new clock.
fn run_in_new_thread<F: Future<Output = ModelCheckResult>>(
    case: impl FnOnce() -> F + Send,
) -> ModelCheckResult {
    let run = || {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        runtime.enable_all().build().unwrap().block_on(case())
    };
    let thread = wait::scenario_thread();
    let result = thread::scope(|scope| thread.spawn_scoped(scope, run).unwrap().join());
    result.unwrap_or_else(|reason| resume_unwind(reason))
}

/// Prints an invocation's calls and response if `MODEL_TELL` is set.
pub(crate) fn trace_invocation(heading: &str, calls: &[RecordedCall], response: &str) {
    if env::var_os("MODEL_TELL").is_none() {
        return;
    }
    let mut text = format!("{heading}\n");
    for call in calls {
        let RecordedCall {
            action,
            params,
            created_volume,
            error,
            executed_at,
            ..
        } = call;
        let done = if executed_at.is_some() {
            "done"
        } else {
            "not done"
        };
        let _ = writeln!(
            text,
            "  {action}, {done}, created {created_volume:?}, error {error:?}: {}",
            json!(params)
        );
    }
    print_message(&format!("{text}  = {response}"));
}

/// Generates a fault injection configuration with a random seed and fault type.
pub(crate) fn arb_fault_injection() -> impl Strategy<Value = FaultInjection> {
    (any::<u32>(), select(FaultProfile::ALL.to_vec()))
        .prop_map(|(seed, profile)| FaultInjection { seed, profile })
}

/// Returns the item at index `choice` modulo the list's length, or `None` if the list is empty.
pub(crate) fn pick<T>(list: &[T], choice: u8) -> Option<&T> {
    if list.is_empty() {
        None
    } else {
        list.get(usize::from(choice) % list.len())
    }
}

pub(crate) fn env_number(variable: &str) -> Option<u64> {
    env::var(variable).ok().map(|text| {
        text.parse()
            .unwrap_or_else(|error| panic!("{variable}: {error}"))
    })
}

fn run_seed<O: Debug, S: Debug, M: Strategy<Value = (Vec<O>, S)>>(
    seed: u64,
    strategy: &M,
    case: impl Fn(&S, &[O]) -> ModelCheckResult,
) -> Result<(), String> {
    let config = Config {
        cases: 1,
        failure_persistence: None,
        max_shrink_iters: MAX_SHRINK_ITERS,
        max_shrink_time: MAX_SHRINK_TIME_MS,
        ..Config::default()
    };
    let mut bytes = [0; 32];
    bytes[..8].copy_from_slice(&seed.to_le_bytes());
    let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &bytes);
    let is_reported = Cell::new(false);
    let case = |(operations, setup): (Vec<O>, S)| {
        // Print the failure immediately, because shrinking is slow.
        case(&setup, &operations).inspect_err(|reason| {
            if !is_reported.replace(true) {
                print_message(&format!(
                    "MODEL_SEED={seed}: {reason}\n{}",
                    format_case(&setup, &operations)
                ));
            }
        })
    };
    TestRunner::new_with_rng(config, rng)
        .run(strategy, case)
        .map_err(|error| match error {
            TestError::Fail(reason, (operations, setup)) => {
                format!(
                    "{reason}\nMODEL_SEED={seed} MODEL_CASES=1\n{}",
                    format_case(&setup, &operations)
                )
            }
            TestError::Abort(reason) => reason.to_string(),
        })
}

fn format_case(setup: &impl Debug, operations: &[impl Debug]) -> String {
    let mut text = format!("{setup:?}\n");
    for operation in operations {
        let _ = writeln!(text, "  {operation:?}");
    }
    text
}

/// Prints a message, which is visible with `--nocapture` or if the test fails.
#[expect(clippy::print_stdout, reason = "developers read the model's report")]
fn print_message(message: &str) {
    println!("{message}");
}
