//! Reads the variables that every function has, and parses the forms of values that several
//! variables share.

use std::collections::BTreeSet;
use std::fmt::{Debug, Display};

use etcd_backup_contract::error::InvalidInput;
use etcd_backup_contract::variable::{self, Variable};
use etcd_backup_core::model::ec2::ids::Cluster;
use etcd_backup_core::model::ec2::required_tags;
use etcd_backup_core::model::ec2::scope::ClusterSet;
use etcd_backup_core::model::ec2::slot::Period;
use etcd_backup_core::model::ec2::tags::Tags;
use jiff::SignedDuration;

/// What a function reads from its variables.
pub trait Configuration: Debug + Sized {
    /// Its variables, without those of [`Shared`].
    const VARIABLES: &[Variable];

    /// Reads its variables. `lookup` returns the value for a name, or `None` if it is absent.
    fn read(lookup: impl Fn(&str) -> Option<String>) -> Result<Self, InvalidConfiguration>;
}

/// The settings that every function has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shared {
    /// `CLUSTERS`.
    pub clusters: ClusterSet,
    /// `CONCURRENCY`.
    pub concurrency: u32,
    /// `EVENT_BUS`; `None` sends no events.
    pub event_bus: Option<String>,
}

impl Configuration for Shared {
    const VARIABLES: &[Variable] = &[
        variable::CLUSTERS,
        variable::CONCURRENCY,
        variable::EVENT_BUS,
    ];

    fn read(lookup: impl Fn(&str) -> Option<String>) -> Result<Self, InvalidConfiguration> {
        let mut read = Reader::new(lookup);
        read.shared().ok_or_else(|| read.into_error())
    }
}

/// All invalid values of the environment, in one message.
#[derive(Debug, Clone, PartialEq, Eq, Default, thiserror::Error)]
#[error("{}", .messages.join("; "))]
pub struct InvalidConfiguration {
    /// The names of the variables.
    pub(super) names: Vec<String>,
    messages: Vec<String>,
}

/// Reads variables, and collects their errors, so that one message names them all. So a method
/// returns `None` for an invalid value, and its caller first reads all the others.
pub(super) struct Reader<F> {
    lookup: F,
    invalid: InvalidConfiguration,
}

/// Which tags a new snapshot or volume gets besides ours.
pub(super) struct Tagging {
    pub(super) required_tags: Tags,
    pub(super) copy_labels: bool,
}

/// The largest `CONCURRENCY`.
const MOST_CONCURRENCY: u32 = 256;
/// The longest `EventBusName` that EventBridge accepts.
const LONGEST_EVENT_BUS: usize = 1600;

/// A variable of the process's environment.
#[must_use]
pub fn from_env(name: &str) -> Option<String> {
    match std::env::var(name) {
        Ok(value) => Some(value),
        Err(std::env::VarError::NotPresent) => None,
        // No variable accepts this text, so the variable is reported as invalid.
        Err(std::env::VarError::NotUnicode(_)) => Some("\u{fffd}".to_owned()),
    }
}

impl<F: Fn(&str) -> Option<String>> Reader<F> {
    pub(super) fn new(lookup: F) -> Self {
        Self {
            lookup,
            invalid: InvalidConfiguration::default(),
        }
    }

    pub(super) fn has_errors(&self) -> bool {
        !self.invalid.names.is_empty()
    }

    /// All errors, in the order in which the variables were read.
    pub(super) fn into_error(self) -> InvalidConfiguration {
        self.invalid
    }

    /// The settings that every function has. `None` if one is invalid.
    pub(super) fn shared(&mut self) -> Option<Shared> {
        let clusters = self.value(variable::CLUSTERS, clusters);
        let concurrency = self.value(variable::CONCURRENCY, |text| whole(text, MOST_CONCURRENCY));
        let event_bus = event_bus(self.text(variable::EVENT_BUS));
        let event_bus = self.check(variable::EVENT_BUS.name, event_bus);
        Some(Shared {
            clusters: clusters?,
            concurrency: concurrency?,
            event_bus: event_bus?,
        })
    }

    pub(super) fn max_skew(&mut self) -> Option<SignedDuration> {
        self.value(variable::MAX_SKEW, max_skew)
    }

    /// Reads `required` (`SNAPSHOT_TAGS` or `VOLUME_TAGS`), and `COPY_LABELS`.
    pub(super) fn tagging(&mut self, required: Variable) -> Option<Tagging> {
        let required_tags = required_tags::parse(&self.text(required));
        let required_tags = self.check(required.name, required_tags);
        let copy_labels = self.word(variable::COPY_LABELS, ON_OFF);
        Some(Tagging {
            required_tags: required_tags?,
            copy_labels: copy_labels?,
        })
    }

    /// What the variable says, or else its default. Empty if it has neither.
    pub(super) fn text(&self, variable: Variable) -> String {
        (self.lookup)(variable.name)
            .or_else(|| variable.default.value())
            .unwrap_or_default()
    }

    /// The value, or `None` after noting the error under this name.
    pub(super) fn check<T>(&mut self, name: &str, parsed: Result<T, impl Display>) -> Option<T> {
        match parsed {
            Ok(value) => Some(value),
            // `recover` reads the variables of two functions, which have some in common.
            Err(_) if self.invalid.names.iter().any(|noted| noted == name) => None,
            Err(why) => {
                self.invalid.names.push(name.to_owned());
                self.invalid.messages.push(format!("{name}: {why}"));
                None
            }
        }
    }

    /// A value that may be absent or empty, and may only contain certain characters. `what`
    /// describes it for an error. Only [`Self::has_errors`] tells an invalid value from none.
    pub(super) fn optional(
        &mut self,
        variable: Variable,
        what: &str,
        is_allowed: impl Fn(char) -> bool,
    ) -> Option<String> {
        let text = self.text(variable);
        if text.is_empty() {
            return None;
        }
        let checked = if text.chars().all(is_allowed) {
            Ok(text)
        } else {
            Err(format!("`{text}` is not {what}"))
        };
        self.check(variable.name, checked)
    }

    /// A value that must not be empty.
    pub(super) fn value<T>(
        &mut self,
        variable: Variable,
        parse: impl Fn(&str) -> Result<T, InvalidInput>,
    ) -> Option<T> {
        let text = self.text(variable);
        let parsed = if text.is_empty() {
            let default = variable.default.value().unwrap_or_default();
            Err(format!("is empty; omit it to use its default `{default}`").into())
        } else {
            parse(&text)
        };
        self.check(variable.name, parsed)
    }

    /// What one of these words means.
    pub(super) fn word<T: Copy>(&mut self, variable: Variable, words: &[(&str, T)]) -> Option<T> {
        self.value(variable, |text| meaning(text, words))
    }
}

/// Looks the text up in a table of words and their meanings.
fn meaning<T: Copy>(text: &str, words: &[(&str, T)]) -> Result<T, InvalidInput> {
    if let Some((_, meaning)) = words.iter().find(|(word, _)| *word == text) {
        return Ok(*meaning);
    }
    let accepted: Vec<String> = words.iter().map(|(word, _)| format!("`{word}`")).collect();
    Err(format!("`{text}` is not one of {}", accepted.join(", ")).into())
}

/// The values of a switch.
pub(super) const ON_OFF: &[(&str, bool)] = &[("on", true), ("off", false)];

fn clusters(text: &str) -> Result<ClusterSet, InvalidInput> {
    if text == "*" {
        return Ok(ClusterSet::All);
    }
    let names = text.split(',').map(|name| Cluster::parse(name.trim()));
    let names: Result<BTreeSet<Cluster>, _> = names.collect();
    names
        .map(ClusterSet::Named)
        .map_err(|error| format!("{error}; use `*` or comma-separated names").into())
}

/// A whole number from 1 to `most`, without a sign.
pub(super) fn whole(text: &str, most: u32) -> Result<u32, InvalidInput> {
    let has_only_digits = text.bytes().all(|byte| byte.is_ascii_digit());
    match text.parse() {
        Ok(number) if has_only_digits && (1..=most).contains(&number) => Ok(number),
        _ => Err(format!("`{text}` is not a whole number from 1 to {most}").into()),
    }
}

fn duration(text: &str) -> Option<SignedDuration> {
    text.parse().ok()
}

pub(super) fn period(text: &str) -> Result<Period, InvalidInput> {
    let period = duration(text).and_then(Period::new);
    period.ok_or_else(|| {
        format!("`{text}` is not a duration that divides 24 hours, such as 30m, 1h or 6h").into()
    })
}

fn max_skew(text: &str) -> Result<SignedDuration, InvalidInput> {
    let skew = duration(text).filter(|skew| !skew.is_negative());
    skew.ok_or_else(|| format!("`{text}` is not a duration such as 500ms, 5s or 1m").into())
}

/// A bus's name or its ARN; empty is `None`. The allowed characters are those of EventBridge's
/// `EventBusName`.
fn event_bus(text: String) -> Result<Option<String>, InvalidInput> {
    let is_arn = text.starts_with("arn:") && text.contains(":event-bus/");
    let allowed = |c: char| c.is_ascii_alphanumeric() || "/.-_".contains(c) || (is_arn && c == ':');
    if text.is_empty() {
        Ok(None)
    } else if text.len() <= LONGEST_EVENT_BUS && text.chars().all(allowed) {
        Ok(Some(text))
    } else {
        Err(
            format!("`{text}` is not an event bus name or ARN; an empty value sends no events")
                .into(),
        )
    }
}
