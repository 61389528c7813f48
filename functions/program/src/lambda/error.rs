//! Errors as Lambda reports them: a type, and a message. That is a sentence, and may go on with a
//! newline and JSON.

use etcd_backup_core::contract::advice::Text;
use etcd_backup_core::contract::error::{FailureKind, RefusalKind};
use lambda_runtime::Diagnostic;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::aws::fit::fit;
use crate::aws::links::Docs;
use crate::operations::{Cause, Done, Stopped, backup};

/// The largest error message, in bytes.
const MOST_ERROR: usize = 64_000;
/// With this key in Lambda's client context, a caller asks for an error's advice as data. People
/// would only be disturbed by it. A function of an earlier version ignores it.
pub(super) const ASKS_FOR_ADVICE: &str = "etcd-backup/advice";
/// The field of the JSON that then has the advice.
const ERROR: &str = "error";

/// The error for Lambda, with the JSON of what was done.
pub(super) fn reported(
    sentence: &str,
    stopped: &Stopped,
    docs: &Docs,
    with_advice: bool,
) -> Diagnostic {
    let error_type = stopped.cause.name().to_owned();
    let advice = with_advice.then(|| docs.linked(json!(stopped.message)));
    let advice = advice.filter(|advice| advice.to_string().len() <= MOST_ERROR / 4);
    if stopped.done.is_none() && advice.is_none() {
        return Diagnostic {
            error_type,
            error_message: docs.in_message(sentence),
        };
    }
    let sentence = docs.in_message(&sentence.chars().take(MOST_ERROR / 8).collect::<String>());
    let of_advice = advice
        .as_ref()
        .map_or(0, |advice| json!({ERROR: advice}).to_string().len());
    let most = MOST_ERROR.saturating_sub(sentence.len() + 1 + of_advice);
    let mut result = docs.linked(match stopped.done.as_deref() {
        Some(Done::Backup(result)) => backup::fit(result, most),
        Some(done) => fit(done, most),
        None => json!({}),
    });
    if let Some(advice) = advice {
        result[ERROR] = advice;
    }
    Diagnostic {
        error_type,
        error_message: format!("{sentence}\n{result}"),
    }
}

/// The reverse, for a function of any version.
pub(super) fn received(error_type: &str, message: &str) -> Stopped {
    let refused = RefusalKind::ALL
        .iter()
        .copied()
        .find(|kind| kind.name() == error_type)
        .map(Cause::Refused);
    let failed = FailureKind::ALL
        .iter()
        .copied()
        .find(|kind| kind.name() == error_type)
        .map(Cause::Failed);
    let Some(cause) = refused.or(failed) else {
        return Stopped::outside(format!("{error_type}: {message}"));
    };
    let with_json = message
        .split_once('\n')
        .and_then(|(sentence, json)| Some((sentence, serde_json::from_str(json).ok()?)));
    let (sentence, mut result): (_, Map<String, Value>) =
        with_json.unwrap_or((message, Map::new()));
    let advice = result
        .remove(ERROR)
        .and_then(|advice| Text::deserialize(advice).ok());
    let stopped = Stopped::new(cause, advice.unwrap_or_else(|| sentence.into()));
    if result.is_empty() {
        return stopped;
    }
    let result = Value::from(result);
    let done = match cause {
        Cause::Failed(FailureKind::BackupIncomplete) => {
            Deserialize::deserialize(&result).map(Done::Backup).ok()
        }
        Cause::Failed(FailureKind::MigrationIncomplete) => {
            Deserialize::deserialize(&result).map(Done::Migration).ok()
        }
        Cause::Failed(FailureKind::RestoreInterrupted) => {
            Deserialize::deserialize(&result).map(Done::Restore).ok()
        }
        Cause::Failed(FailureKind::VerifyIncomplete) => {
            Deserialize::deserialize(&result).map(Done::Verify).ok()
        }
        _ => None,
    };
    stopped.after(done.unwrap_or(Done::Other(result)))
}

#[cfg(test)]
mod tests {
    use etcd_backup_core::backup::{BackupResult, Outcome, PrunedReport};
    use etcd_backup_core::contract::advice::Remedy;
    use etcd_backup_core::text;
    use jiff::Timestamp;

    use super::*;

    fn result(pruned: usize) -> Done {
        let slot = Timestamp::UNIX_EPOCH;
        let pruned = (0..pruned).map(|n| PrunedReport {
            snapshot: format!("snap-{n:017x}"),
            recovery_point: slot,
            cluster: "k8s.example.com".to_owned(),
            etcd_cluster: "main".to_owned(),
            member: "a".to_owned(),
            reason: "no rule keeps it".to_owned(),
        });
        Done::Backup(BackupResult {
            outcome: Outcome::Succeeded,
            slot,
            recovery_points: Vec::new(),
            pruned: pruned.collect(),
            kept: 87,
            kept_points: None,
            warnings: Vec::new(),
        })
    }

    #[test]
    fn a_failure_is_a_sentence_a_newline_and_a_result_that_can_be_read_however_long_both_are() {
        for failure in [
            "slot 2026-11-23T02:00:00Z: 1 of 6",
            &"ö".repeat(7_000),
            &"ö".repeat(100_000),
        ] {
            for with_advice in [false, true] {
                let stopped =
                    Stopped::failed(FailureKind::BackupIncomplete, failure).after(result(5_000));
                let error = reported(failure, &stopped, &Docs::from_env(), with_advice);
                assert_eq!(error.error_type, "BackupIncomplete");
                assert!(
                    error.error_message.len() <= MOST_ERROR,
                    "{} bytes",
                    error.error_message.len()
                );
                let (sentence, json) = error.error_message.split_once('\n').unwrap();
                assert!(failure.starts_with(sentence) && sentence.len() >= 30);
                assert_eq!(serde_json::from_str::<Value>(json).unwrap()["kept"], 87);
            }
        }
    }

    #[test]
    fn only_a_caller_who_asks_gets_the_advice_of_an_error() {
        let stopped = Stopped::new(
            Cause::Refused(RefusalKind::PlanChanged),
            text!["too old; ", Remedy::plan_again()],
        );
        let sentence = "too old; plan again. Nothing was changed";
        let there_and_back = |with_advice| {
            let error = reported(sentence, &stopped, &Docs::from_env(), with_advice);
            let back = received(&error.error_type, &error.error_message);
            assert!(back.cause == stopped.cause && back.done.is_none());
            (error.error_message, back.message.pieces())
        };
        assert_eq!(
            there_and_back(false),
            (sentence.to_owned(), Text::from(sentence).pieces())
        );
        assert_eq!(there_and_back(true).1, stopped.message.pieces());
    }
}
