//! Reads the variables that every function has, and parses the forms of values that several
//! variables share.

use std::collections::BTreeSet;
use std::fmt::Debug;

use etcd_backup_core::contract::variable::default_of;
use etcd_backup_core::model::ec2::ids::Cluster;
use etcd_backup_core::model::ec2::required_tags;
use etcd_backup_core::model::ec2::scope::ClusterSet;
use etcd_backup_core::model::ec2::slot::Period;
use etcd_backup_core::model::ec2::tags::Tags;
use jiff::SignedDuration;

/// What a function reads from its variables.
pub trait Configuration: Debug + Sized {
    /// Its variables, without those of [`Shared`].
    const VARIABLES: &[&str];

    /// Reads these variables; `None` is an absent one.
    fn read(variable: impl Fn(&str) -> Option<String>) -> Result<Self, InvalidConfiguration>;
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
    const VARIABLES: &[&str] = &["CLUSTERS", "CONCURRENCY", "EVENT_BUS"];

    fn read(variable: impl Fn(&str) -> Option<String>) -> Result<Self, InvalidConfiguration> {
        let mut read = Reader {
            variable,
            invalid: Vec::new(),
        };
        read.shared().ok_or(InvalidConfiguration(read.invalid))
    }
}

/// All invalid values of the environment, in one message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}", .0.join("; "))]
pub struct InvalidConfiguration(pub(super) Vec<String>);

/// Reads variables, and collects their errors.
pub(super) struct Reader<F> {
    pub(super) variable: F,
    pub(super) invalid: Vec<String>,
}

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
    /// The settings that every function has. `None` if one is invalid.
    pub(super) fn shared(&mut self) -> Option<Shared> {
        let clusters = self.value("CLUSTERS", clusters);
        let concurrency = self.value("CONCURRENCY", |text| whole(text, 256));
        let event_bus = event_bus(self.text("EVENT_BUS"));
        let event_bus = self.check("EVENT_BUS", event_bus);
        Some(Shared {
            clusters: clusters?,
            concurrency: concurrency?,
            event_bus: event_bus?,
        })
    }

    pub(super) fn max_skew(&mut self) -> Option<SignedDuration> {
        self.value("MAX_SKEW", max_skew)
    }

    /// Reads the variable with the name `required` (`SNAPSHOT_TAGS` or `VOLUME_TAGS`), and
    /// `COPY_LABELS`.
    pub(super) fn tags(&mut self, required: &str) -> Option<(Tags, bool)> {
        let tags = required_tags::parse(&self.text(required)).map_err(|error| error.to_string());
        let tags = self.check(required, tags);
        let copy_labels = self.word("COPY_LABELS", ON_OFF);
        Some((tags?, copy_labels?))
    }

    /// What the variable says, or else its default.
    pub(super) fn text(&self, name: &str) -> String {
        (self.variable)(name).unwrap_or_else(|| default_of(name).to_owned())
    }

    pub(super) fn check<T>(&mut self, name: &str, parsed: Result<T, String>) -> Option<T> {
        parsed
            .map_err(|why| self.invalid.push(format!("{name}: {why}")))
            .ok()
    }

    /// A value that may be absent or empty, and may only contain certain characters. `what`
    /// describes it for an error.
    pub(super) fn optional(
        &mut self,
        name: &str,
        what: &str,
        is_allowed: impl Fn(char) -> bool,
    ) -> Option<String> {
        let text = self.text(name);
        let checked = if text.chars().all(is_allowed) {
            Ok(())
        } else {
            Err(format!("`{text}` is not {what}"))
        };
        self.check(name, checked)
            .map(|()| text)
            .filter(|text| !text.is_empty())
    }

    pub(super) fn value<T>(
        &mut self,
        name: &str,
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Option<T> {
        let text = self.text(name);
        let empty = || {
            format!(
                "is empty; omit it to use its default `{}`",
                default_of(name)
            )
        };
        self.check(
            name,
            if text.is_empty() {
                Err(empty())
            } else {
                parse(&text)
            },
        )
    }

    /// What one of these words means.
    pub(super) fn word<T: Copy>(&mut self, name: &str, words: &[(&str, T)]) -> Option<T> {
        let meaning = |text: &str| {
            words
                .iter()
                .find(|(word, _)| *word == text)
                .map(|(_, meaning)| *meaning)
        };
        let all = || {
            words
                .iter()
                .map(|(word, _)| format!("`{word}`"))
                .collect::<Vec<_>>()
                .join(", ")
        };
        self.value(name, |text| {
            meaning(text).ok_or_else(|| format!("`{text}` is not one of {}", all()))
        })
    }
}

/// The values of a switch.
pub(super) const ON_OFF: &[(&str, bool)] = &[("on", true), ("off", false)];

fn clusters(text: &str) -> Result<ClusterSet, String> {
    if text == "*" {
        return Ok(ClusterSet::All);
    }
    let names = text.split(',').map(|name| Cluster::parse(name.trim()));
    let names: Result<BTreeSet<Cluster>, _> = names.collect();
    names
        .map(ClusterSet::Named)
        .map_err(|error| format!("{error}; give `*` or names separated by commas"))
}

pub(super) fn whole(text: &str, most: u32) -> Result<u32, String> {
    let digits = text.bytes().all(|byte| byte.is_ascii_digit());
    let number = text
        .parse()
        .ok()
        .filter(|number| digits && (1..=most).contains(number));
    number.ok_or_else(|| format!("`{text}` is not a whole number from 1 to {most}"))
}

fn duration(text: &str) -> Option<SignedDuration> {
    text.parse().ok()
}

pub(super) fn period(text: &str) -> Result<Period, String> {
    let period = duration(text).and_then(Period::new);
    period.ok_or_else(|| {
        format!("`{text}` is not a duration that divides 24 hours, such as 30m, 1h or 6h")
    })
}

fn max_skew(text: &str) -> Result<SignedDuration, String> {
    let skew = duration(text).filter(|skew| !skew.is_negative());
    skew.ok_or_else(|| format!("`{text}` is not a duration such as 500ms, 5s or 1m"))
}

/// A bus's name or its ARN; empty is `None`. The allowed characters are those of EventBridge's
/// `EventBusName`.
fn event_bus(text: String) -> Result<Option<String>, String> {
    let is_arn = text.starts_with("arn:") && text.contains(":event-bus/");
    let allowed = |c: char| c.is_ascii_alphanumeric() || "/.-_".contains(c) || (is_arn && c == ':');
    if text.is_empty() {
        Ok(None)
    } else if text.len() <= 1600 && text.chars().all(allowed) {
        Ok(Some(text))
    } else {
        Err(format!(
            "`{text}` is not an event bus's name or ARN; an empty value sends no events"
        ))
    }
}
