//! Formats and parses the `etcd-backup/verified` tag. The format is private to this module.
//!
//! The value is a verdict followed by `key=value` pairs, with the free-text `reason` last:
//! - `ok at=2026-11-23T02:01:07Z revision=119172 index=119600 term=3 last=3.119625 commit=119621
//!   cluster=6d0a… member=8e9e… voters=3:1a2b3c4d`
//! - `corrupt at=2026-11-23T02:01:07Z reason=both bbolt metas are broken`
//!
//! The pairs after `at=` are:
//! - `rules=2`: the verdict is current, although it would otherwise look [outdated](is_outdated).
//! - `full=yes`: the volume has too little free space for etcd to start.
//! - `nospace=yes`: etcd's NOSPACE alarm is set.
//! - `revision=` and `index=`: the database's revision and consistent index.
//! - `term=`: the term of the last `HardState`.
//! - `last=`: the term and index of the last log entry.
//! - `commit=` and `commit-term=`: the commit index, and the term in which the member learned it,
//!   if that differs from `term=`.
//! - `cluster=` and `member=`: etcd's IDs, in hexadecimal.
//! - `voters=`: the count and a digest of the voting members' IDs.
//! - `starts=no`: etcd-manager would not start etcd.
//! - `etcd=3.2`: the version, only for etcd 3.0, 3.1 or 3.2.
//! - `layout=`: the program that ran etcd, `etcd-manager` or `protokube`.
//!
//! The pairs from `revision=` to `starts=` form a [`RaftPosition`].
//!
//! During a snapshot's first verification, the tag holds an [in-progress marker](in_progress_tag)
//! instead of a verdict: "begun at=…".
//!
//! Unknown keys are ignored, because an operator may write the tag manually and newer versions may
//! add keys.

use std::fmt::{self, Write as _};

use etcd_backup_contract::findings::Layout;
use jiff::Timestamp;

use super::{VerdictTag, early_version};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::MAX_VALUE_LEN;
use crate::model::raft::position::RaftPosition;

/// The tag's first word while verification is in progress.
const IN_PROGRESS_MARKER: &str = "begun";

/// The key that flags a full volume.
const FULL_KEY: &str = "full";
const YES: &str = "yes";

/// The key that flags etcd's NOSPACE alarm.
const NO_SPACE_KEY: &str = "nospace";

/// The key that is set to `no` if etcd-manager would not start etcd.
const STARTS_KEY: &str = "starts";
const NO: &str = "no";

/// The key that holds the version for etcd 3.0 to 3.2.
const VERSION_KEY: &str = "etcd";

const LAYOUT_KEY: &str = "layout";

/// The marker for a verdict written by a version that can read legacy etcd.
const RULES_V2_MARKER: &str = "rules=2";

/// The separator between the `key=value` pairs and the free-text reason.
const REASON_SEPARATOR: &str = " reason=";

/// Returns the tag value that marks a snapshot's first verification as in progress. It is not a
/// verdict. If it is still present later, that verification ended without a result.
#[must_use]
pub fn in_progress_tag(at: Timestamp) -> String {
    format!("{IN_PROGRESS_MARKER} at={}", Slot::at(at).time())
}

/// Returns whether a tag value was produced by [`in_progress_tag`].
#[must_use]
pub fn is_in_progress(value: &str) -> bool {
    value.split_whitespace().next() == Some(IN_PROGRESS_MARKER)
}

/// Returns the start time from an in-progress tag value.
#[must_use]
pub fn in_progress_since(value: &str) -> Option<Timestamp> {
    value
        .trim()
        .strip_prefix(IN_PROGRESS_MARKER)?
        .strip_prefix(" at=")?
        .parse()
        .ok()
}

/// Returns whether an earlier version wrote this verdict only because it could not read that etcd
/// version. The verdict applies until the snapshot is verified again.
#[must_use]
pub fn is_outdated(value: &str) -> bool {
    let (fields, reason) = split_reason(value);
    if reason.is_none()
        || fields
            .split_whitespace()
            .any(|word| word == RULES_V2_MARKER)
    {
        return false;
    }
    VerdictTag::parse(value).is_some_and(|verified| verified.looks_outdated())
}

impl VerdictTag {
    /// Parses a tag value, ignoring invalid numbers and times. Returns `None` if it does not start
    /// with a verdict.
    #[must_use]
    pub fn parse(value: &str) -> Option<Self> {
        let verdict = super::parse_verdict(value)?;
        let (fields, reason) = split_reason(value);
        let pairs: Vec<(&str, &str)> = fields
            .split_whitespace()
            .filter_map(|word| word.split_once('='))
            .collect();
        let lookup = |wanted: &str| {
            pairs
                .iter()
                .find(|(key, _)| *key == wanted)
                .map(|(_, value)| *value)
        };
        Some(Self {
            verdict,
            at: lookup("at").and_then(|at| at.parse().ok()),
            full: lookup(FULL_KEY) == Some(YES),
            database_full: lookup(NO_SPACE_KEY) == Some(YES),
            early_version: lookup(VERSION_KEY).and_then(early_version),
            layout: lookup(LAYOUT_KEY).and_then(parse_layout),
            position: parse_position(lookup),
            reason: reason
                .map(str::trim)
                .filter(|reason| !reason.is_empty())
                .map(str::to_owned),
        })
    }

    /// Parses a tag value for display. A truncated reason is cut back to its last whole word.
    #[must_use]
    pub fn parse_for_display(value: &str) -> Option<Self> {
        let mut verified = Self::parse(value)?;
        // Allow for a trailing space that was trimmed after truncation.
        let is_truncated = value.chars().count() + 1 >= MAX_VALUE_LEN;
        if is_truncated && let Some(reason) = &mut verified.reason {
            reason.truncate(reason.rfind(' ').unwrap_or(reason.len()));
            reason.push_str(" ...");
        }
        Some(verified)
    }
}

/// Parses a position from the tag's pairs. Returns `None` if a value needed for the start order is
/// missing.
fn parse_position<'a>(lookup: impl Fn(&str) -> Option<&'a str>) -> Option<RaftPosition> {
    let number = |key: &str| lookup(key)?.parse().ok();
    let id = |key: &str| u64::from_str_radix(lookup(key)?, 16).ok();
    Some(RaftPosition {
        last: lookup("last")?.parse().ok()?,
        term: number("term")?,
        commit: number("commit")?,
        commit_term: number("commit-term").or_else(|| number("term"))?,
        revision: lookup("revision").and_then(|revision| revision.parse().ok()),
        index: number("index"),
        cluster: id("cluster"),
        member: id("member"),
        voters: lookup("voters").and_then(|voters| voters.parse().ok()),
        can_start: lookup(STARTS_KEY) != Some(NO),
    })
}

fn layout_name(layout: Layout) -> &'static str {
    match layout {
        Layout::Protokube => "protokube",
        Layout::EtcdManager => "etcd-manager",
    }
}

fn parse_layout(name: &str) -> Option<Layout> {
    [Layout::Protokube, Layout::EtcdManager]
        .into_iter()
        .find(|layout| layout_name(*layout) == name)
}

/// Splits off the free-text reason, which runs to the end of the value even if it contains pairs
/// such as `at=…`.
fn split_reason(value: &str) -> (&str, Option<&str>) {
    match value.split_once(REASON_SEPARATOR) {
        Some((fields, reason)) => (fields, Some(reason)),
        None => (value, None),
    }
}

/// Appends a position's `key=value` pairs, each preceded by a space.
fn write_position(text: &mut String, position: &RaftPosition) -> fmt::Result {
    if let Some(revision) = position.revision {
        write!(text, " revision={revision}")?;
    }
    if let Some(index) = position.index {
        write!(text, " index={index}")?;
    }
    write!(
        text,
        " term={} last={} commit={}",
        position.term, position.last, position.commit
    )?;
    if position.commit_term != position.term {
        write!(text, " commit-term={}", position.commit_term)?;
    }
    if let Some(cluster) = position.cluster {
        write!(text, " cluster={cluster:x}")?;
    }
    if let Some(member) = position.member {
        write!(text, " member={member:x}")?;
    }
    if let Some(voters) = position.voters {
        write!(text, " voters={voters}")?;
    }
    if !position.can_start {
        write!(text, " {STARTS_KEY}={NO}")?;
    }
    Ok(())
}

/// Formats the tag value, truncating the reason to stay within [`MAX_VALUE_LEN`] characters. The
/// other fields are far shorter.
impl fmt::Display for VerdictTag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = self.verdict.name().to_owned();
        if let Some(at) = self.at {
            write!(text, " at={at}")?;
        }
        if self.looks_outdated() {
            write!(text, " {RULES_V2_MARKER}")?;
        }
        if self.full {
            write!(text, " {FULL_KEY}={YES}")?;
        }
        if self.database_full {
            write!(text, " {NO_SPACE_KEY}={YES}")?;
        }
        if let Some(position) = &self.position {
            write_position(&mut text, position)?;
            if let Some(version) = self.early_version {
                write!(text, " {VERSION_KEY}={version}")?;
            }
        }
        if let Some(layout) = self.layout {
            let pair = format!(" {LAYOUT_KEY}={}", layout_name(layout));
            // The layout only shortens advice, so it must not make EC2 reject the verdict.
            if text.len() + pair.len() <= MAX_VALUE_LEN {
                text.push_str(&pair);
            }
        }
        if let Some(reason) = &self.reason {
            let capacity =
                MAX_VALUE_LEN.saturating_sub(text.chars().count() + REASON_SEPARATOR.len());
            let truncated: String = reason.chars().take(capacity).collect();
            let truncated = truncated.trim_end();
            // Omit the reason if none of it fits.
            if !truncated.is_empty() {
                write!(text, "{REASON_SEPARATOR}{truncated}")?;
            }
        }
        f.write_str(&text)
    }
}
