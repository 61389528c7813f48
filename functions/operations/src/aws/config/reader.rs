//! Reads the environment variables common to all functions, and parses shared value formats.

use std::collections::BTreeSet;
use std::fmt::{Debug, Display};

use etcd_backup_contract::error::InvalidInput;
use etcd_backup_contract::variable::{self, EnvVariable};
use etcd_backup_core::model::ec2::ids::Cluster;
use etcd_backup_core::model::ec2::patterns::ClusterPatterns;
use etcd_backup_core::model::ec2::required_tags;
use etcd_backup_core::model::ec2::scope::ClusterSet;
use etcd_backup_core::model::ec2::slot::SlotInterval;
use etcd_backup_core::model::ec2::tags::Tags;
use jiff::SignedDuration;

/// A function's configuration, read from environment variables.
pub trait EnvConfig: Debug + Sized {
    /// The variables that this configuration reads, excluding those of [`SharedConfig`].
    const VARIABLES: &[EnvVariable];
    /// Further variables that affect only the deployed function's metrics, and so get no CLI flag.
    const METRIC_VARIABLES: &[EnvVariable] = &[];

    /// Reads the configuration. `lookup` returns a variable's value, or `None` if it is unset.
    fn read(lookup: impl Fn(&str) -> Option<String>) -> Result<Self, InvalidConfiguration>;

    /// Records that an invalid setting was ignored, for a configuration whose messages depend on that.
    fn note_invalid_setting(&mut self) {}
}

/// The settings common to all functions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SharedConfig {
    /// The clusters to operate on, from `CLUSTERS`, `EXCLUDE_CLUSTERS` and `PARKED_CLUSTERS`.
    pub clusters: ClusterSet,
    /// The maximum number of concurrent AWS calls, from `CONCURRENCY`.
    pub concurrency: u32,
    /// The EventBridge bus, from `EVENT_BUS`. `None` disables events.
    pub event_bus: Option<String>,
}

impl EnvConfig for SharedConfig {
    const VARIABLES: &[EnvVariable] = &[
        variable::CLUSTERS,
        variable::EXCLUDE_CLUSTERS,
        variable::PARKED_CLUSTERS,
        variable::CONCURRENCY,
        variable::EVENT_BUS,
    ];

    fn read(lookup: impl Fn(&str) -> Option<String>) -> Result<Self, InvalidConfiguration> {
        let mut reader = ConfigReader::new(lookup);
        reader.shared().ok_or_else(|| reader.into_error())
    }
}

/// An error that lists every invalid environment variable.
#[derive(Debug, Clone, PartialEq, Eq, Default, thiserror::Error)]
#[error("{}", .messages.join("; "))]
pub struct InvalidConfiguration {
    /// The names of the invalid variables.
    pub(super) names: Vec<String>,
    messages: Vec<String>,
}

/// Reads variables and accumulates their errors, so that all are reported together. Methods return
/// `None` for an invalid value, and callers read the remaining variables before failing.
pub(super) struct ConfigReader<F> {
    lookup: F,
    invalid: InvalidConfiguration,
}

/// The tags to put on a new snapshot or volume in addition to this tool's own.
pub(super) struct TagConfig {
    pub(super) required_tags: Tags,
    pub(super) copy_labels: bool,
}

/// Upper bound for `CONCURRENCY`.
const MAX_CONCURRENCY: u32 = 256;
/// The longest `EventBusName` that EventBridge accepts.
const MAX_EVENT_BUS_LEN: usize = 1600;

/// Looks up a variable in the process environment.
#[must_use]
pub fn from_env(name: &str) -> Option<String> {
    match std::env::var(name) {
        Ok(value) => Some(value),
        Err(std::env::VarError::NotPresent) => None,
        // Substitute a character that no variable accepts, so that a non-Unicode value is reported
        // as invalid.
        Err(std::env::VarError::NotUnicode(_)) => Some("\u{fffd}".to_owned()),
    }
}

impl<F: Fn(&str) -> Option<String>> ConfigReader<F> {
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

    /// Reads the settings common to all functions. Returns `None` if any is invalid.
    pub(super) fn shared(&mut self) -> Option<SharedConfig> {
        let clusters = self.value(variable::CLUSTERS, parse_clusters);
        let excluded =
            ClusterPatterns::parse_exclusions(&self.raw_value(variable::EXCLUDE_CLUSTERS));
        let excluded = self.check(variable::EXCLUDE_CLUSTERS.name, excluded);
        let parked = ClusterPatterns::parse(&self.raw_value(variable::PARKED_CLUSTERS));
        let parked = self.check(variable::PARKED_CLUSTERS.name, parked);
        let concurrency = self.value(variable::CONCURRENCY, |text| {
            parse_positive_int(text, MAX_CONCURRENCY)
        });
        let event_bus = parse_event_bus(self.raw_value(variable::EVENT_BUS));
        let event_bus = self.check(variable::EVENT_BUS.name, event_bus);
        Some(SharedConfig {
            clusters: clusters?.with_excluded(excluded?).with_parked(parked?),
            concurrency: concurrency?,
            event_bus: event_bus?,
        })
    }

    pub(super) fn max_skew(&mut self) -> Option<SignedDuration> {
        self.value(variable::MAX_SKEW, parse_max_skew)
    }

    /// Reads `required` (`SNAPSHOT_TAGS` or `VOLUME_TAGS`), and `COPY_LABELS`.
    pub(super) fn tag_config(&mut self, required: EnvVariable) -> Option<TagConfig> {
        let required_tags = required_tags::parse(&self.raw_value(required));
        let required_tags = self.check(required.name, required_tags);
        let copy_labels = self.keyword(variable::COPY_LABELS, ON_OFF);
        Some(TagConfig {
            required_tags: required_tags?,
            copy_labels: copy_labels?,
        })
    }

    pub(super) fn is_set_to_empty(&self, variable: EnvVariable) -> bool {
        (self.lookup)(variable.name).is_some_and(|value| value.trim().is_empty())
    }

    /// Returns the variable's value, falling back to its default and then to an empty string.
    pub(super) fn raw_value(&self, variable: EnvVariable) -> String {
        (self.lookup)(variable.name)
            .or_else(|| variable.default.value())
            .unwrap_or_default()
    }

    /// Returns the parsed value, or records the error under `name` and returns `None`.
    pub(super) fn check<T>(&mut self, name: &str, parsed: Result<T, impl Display>) -> Option<T> {
        match parsed {
            Ok(value) => Some(value),
            // Report each variable only once. `recover` reads the configurations of two functions,
            // which share some variables.
            Err(_) if self.invalid.names.iter().any(|noted| noted == name) => None,
            Err(reason) => {
                self.invalid.names.push(name.to_owned());
                self.invalid.messages.push(format!("{name}: {reason}"));
                None
            }
        }
    }

    /// Reads an optional value that may contain only certain characters. The description is used in
    /// the error message. Returns `None` for both empty and invalid values, so use
    /// [`Self::has_errors`] to distinguish them.
    pub(super) fn optional(
        &mut self,
        variable: EnvVariable,
        description: &str,
        is_allowed: impl Fn(char) -> bool,
    ) -> Option<String> {
        let text = self.raw_value(variable);
        if text.is_empty() {
            return None;
        }
        let checked = if text.chars().all(is_allowed) {
            Ok(text)
        } else {
            Err(format!("`{text}` is not {description}"))
        };
        self.check(variable.name, checked)
    }

    /// Reads an [optional](Self::optional) KMS key.
    pub(super) fn kms_key(&mut self, variable: EnvVariable) -> Option<String> {
        self.optional(variable, "the ARN or the id of a KMS key", |c| {
            c.is_ascii_alphanumeric() || "-_:/".contains(c)
        })
    }

    /// Reads and parses a value that must not be empty.
    pub(super) fn value<T>(
        &mut self,
        variable: EnvVariable,
        parse: impl Fn(&str) -> Result<T, InvalidInput>,
    ) -> Option<T> {
        let text = self.raw_value(variable);
        let parsed = if text.is_empty() {
            let default = variable.default.value().unwrap_or_default();
            Err(format!("is empty; omit it to use its default `{default}`").into())
        } else {
            parse(&text)
        };
        self.check(variable.name, parsed)
    }

    /// Reads a variable that must be one of the given keywords, and returns the associated value.
    pub(super) fn keyword<T: Copy>(
        &mut self,
        variable: EnvVariable,
        keywords: &[(&str, T)],
    ) -> Option<T> {
        self.value(variable, |text| parse_keyword(text, keywords))
    }
}

/// Looks up `text` in a table of keywords and their values.
pub(super) fn parse_keyword<T: Copy>(
    text: &str,
    keywords: &[(&str, T)],
) -> Result<T, InvalidInput> {
    if let Some((_, value)) = keywords.iter().find(|(word, _)| *word == text) {
        return Ok(*value);
    }
    let accepted: Vec<String> = keywords
        .iter()
        .map(|(word, _)| format!("`{word}`"))
        .collect();
    Err(format!("`{text}` is not one of {}", accepted.join(", ")).into())
}

/// The accepted values of a boolean variable.
pub(super) const ON_OFF: &[(&str, bool)] = &[("on", true), ("off", false)];

fn parse_clusters(text: &str) -> Result<ClusterSet, InvalidInput> {
    if text == "*" {
        return Ok(ClusterSet::ALL);
    }
    let names = text.split(',').map(|name| Cluster::parse(name.trim()));
    let names: Result<BTreeSet<Cluster>, _> = names.collect();
    names
        .map(ClusterSet::listed)
        .map_err(|error| format!("{error}; use `*` or comma-separated names").into())
}

/// Parses an unsigned integer between 1 and the given maximum.
pub(super) fn parse_positive_int(text: &str, max: u32) -> Result<u32, InvalidInput> {
    let has_only_digits = text.bytes().all(|byte| byte.is_ascii_digit());
    match text.parse() {
        Ok(number) if has_only_digits && (1..=max).contains(&number) => Ok(number),
        _ => Err(format!("`{text}` is not a whole number from 1 to {max}").into()),
    }
}

fn parse_duration(text: &str) -> Option<SignedDuration> {
    text.parse().ok()
}

pub(super) fn parse_period(text: &str) -> Result<SlotInterval, InvalidInput> {
    let period = parse_duration(text).and_then(SlotInterval::new);
    period.ok_or_else(|| {
        format!("`{text}` is not a duration that divides 24 hours, such as 30m, 1h or 6h").into()
    })
}

fn parse_max_skew(text: &str) -> Result<SignedDuration, InvalidInput> {
    let skew = parse_duration(text).filter(|skew| !skew.is_negative());
    skew.ok_or_else(|| format!("`{text}` is not a duration such as 500ms, 5s or 1m").into())
}

/// Parses an event bus name or ARN, returning `None` for an empty string. Accepts the same
/// characters as EventBridge's `EventBusName`.
fn parse_event_bus(text: String) -> Result<Option<String>, InvalidInput> {
    let is_arn = text.starts_with("arn:") && text.contains(":event-bus/");
    let allowed = |c: char| c.is_ascii_alphanumeric() || "/.-_".contains(c) || (is_arn && c == ':');
    if text.is_empty() {
        Ok(None)
    } else if text.len() <= MAX_EVENT_BUS_LEN && text.chars().all(allowed) {
        Ok(Some(text))
    } else {
        Err(
            format!("`{text}` is not an event bus name or ARN; an empty value sends no events")
                .into(),
        )
    }
}
