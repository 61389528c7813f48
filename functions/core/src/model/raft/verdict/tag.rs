//! Writes and reads the tag `etcd-backup/verified`. No other module knows its form.
//!
//! The value is a verdict, followed by words of the form `key=value`. The free text of `reason`
//! comes last:
//! - `ok at=2026-11-23T02:01:07Z revision=119172 index=119600 term=3 last=3.119625 commit=119621
//!   cluster=6d0a… member=8e9e… voters=3:1a2b3c4d`
//! - `corrupt at=2026-11-23T02:01:07Z reason=both bbolt metas are broken`
//!
//! `full=yes` follows `at` if the volume has no room for etcd to start, and `nospace=yes` if etcd's
//! alarm NOSPACE is set. `revision` is etcd's revision, and `index` the consistent index of the
//! database. `term` (of the last `HardState`), `last` (term and index of the log's last entry),
//! `commit` and `commit-term` (the term in which the member learned of the commit, if it is not
//! `term`) come from raft. `cluster` and `member` are etcd's own ids in hexadecimal, and `voters`
//! is a digest of the ids of the voting members.
//! `starts=no` follows if etcd-manager would start no etcd. The words from `term` on are a
//! [`Position`]. `rules=2` marks a verdict that would otherwise count as [outdated](is_outdated).
//! `etcd=3.2` follows the position of an etcd 3.0, 3.1 or 3.2.
//!
//! While a snapshot is read for the first time, the tag contains `begun at=…`, which is no verdict:
//! see [`begun`].
//!
//! An operator may write the tag by hand, and a newer version may add words. So unknown words are
//! ignored.

use std::fmt::{self, Write as _};

use jiff::Timestamp;

use super::Verified;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::MOST_VALUE;
use crate::model::raft::etcdctl::early_version;
use crate::model::raft::position::Position;

/// The first word of the tag while a snapshot is read.
const BEGUN: &str = "begun";

/// The word that says that the volume was full.
const FULL: &str = "full";
const YES: &str = "yes";

/// The word that says that etcd's alarm NOSPACE was set.
const NO_SPACE: &str = "nospace";

/// The word that says that etcd-manager would start no etcd.
const STARTS: &str = "starts";
const NO: &str = "no";

/// The word with an early version of etcd 3.
const VERSION: &str = "etcd";

/// The word that says that the writer could read protokube's etcds.
const NEWER_RULES: &str = "rules=2";

/// What stands between the words and the free text.
const REASON: &str = " reason=";

/// The tag's value while a snapshot without a verdict is read. It is not a verdict, so it does not
/// count as one. If it is still there later, the reading ended without a result.
#[must_use]
pub fn begun(at: Timestamp) -> String {
    format!("{BEGUN} at={}", Slot::at(at).time())
}

/// Whether a tag's value is that of [`begun`].
#[must_use]
pub fn is_begun(value: &str) -> bool {
    value.split_whitespace().next() == Some(BEGUN)
}

/// When the reading began, if the tag's value says so.
#[must_use]
pub fn begun_at(value: &str) -> Option<Timestamp> {
    value
        .trim()
        .strip_prefix(BEGUN)?
        .strip_prefix(" at=")?
        .parse()
        .ok()
}

/// Whether an earlier version has written this verdict only because it could not read that etcd.
/// The verdict holds until the snapshot is read again.
#[must_use]
pub fn is_outdated(value: &str) -> bool {
    let (words, reason) = split_reason(value);
    if reason.is_none() || words.split_whitespace().any(|word| word == NEWER_RULES) {
        return false;
    }
    Verified::parse(value).is_some_and(|verified| verified.looks_outdated())
}

impl Verified {
    /// Reads the tag's value. `None` if it does not begin with a verdict. Unreadable numbers and
    /// times are ignored.
    #[must_use]
    pub fn parse(value: &str) -> Option<Self> {
        let verdict = super::read(value)?;
        let (words, reason) = split_reason(value);
        let pairs: Vec<(&str, &str)> = words
            .split_whitespace()
            .filter_map(|word| word.split_once('='))
            .collect();
        let word = |wanted: &str| {
            pairs
                .iter()
                .find(|(key, _)| *key == wanted)
                .map(|(_, value)| *value)
        };
        Some(Self {
            verdict,
            at: word("at").and_then(|at| at.parse().ok()),
            full: word(FULL) == Some(YES),
            database_full: word(NO_SPACE) == Some(YES),
            early_version: word(VERSION).and_then(early_version),
            position: position(word),
            reason: reason
                .map(str::trim)
                .filter(|reason| !reason.is_empty())
                .map(str::to_owned),
        })
    }

    /// Reads the tag's value for a person. If the tag had no room for the whole reason, that ends
    /// with its last whole word.
    #[must_use]
    pub fn parse_to_show(value: &str) -> Option<Self> {
        let mut verified = Self::parse(value)?;
        // A space at its end was trimmed.
        let is_cut = value.chars().count() + 1 >= MOST_VALUE;
        if is_cut && let Some(reason) = &mut verified.reason {
            reason.truncate(reason.rfind(' ').unwrap_or(reason.len()));
            reason.push_str(" ...");
        }
        Some(verified)
    }
}

/// Reads the words of a position. `None` if a word is missing that is needed to judge a set.
fn position<'a>(word: impl Fn(&str) -> Option<&'a str>) -> Option<Position> {
    let number = |key: &str| word(key)?.parse().ok();
    let id = |key: &str| u64::from_str_radix(word(key)?, 16).ok();
    Some(Position {
        last: word("last")?.parse().ok()?,
        term: number("term")?,
        commit: number("commit")?,
        commit_term: number("commit-term").or_else(|| number("term"))?,
        revision: word("revision").and_then(|revision| revision.parse().ok()),
        index: number("index"),
        cluster: id("cluster"),
        member: id("member"),
        voters: word("voters").and_then(|voters| voters.parse().ok()),
        can_start: word(STARTS) != Some(NO),
    })
}

/// Finds the beginning of the free text. Everything after it belongs to the text, even words like
/// `at=…`.
fn split_reason(value: &str) -> (&str, Option<&str>) {
    match value.split_once(REASON) {
        Some((words, reason)) => (words, Some(reason)),
        None => (value, None),
    }
}

/// Writes a position's words, in their order. Each has a space before it.
fn write_position(text: &mut String, position: &Position) -> fmt::Result {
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
        write!(text, " {STARTS}={NO}")?;
    }
    Ok(())
}

/// At most [`MOST_VALUE`] characters; the end of the reason is cut off. All other words are far
/// shorter.
impl fmt::Display for Verified {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = self.verdict.name().to_owned();
        if let Some(at) = self.at {
            write!(text, " at={at}")?;
        }
        if self.looks_outdated() {
            write!(text, " {NEWER_RULES}")?;
        }
        if self.full {
            write!(text, " {FULL}={YES}")?;
        }
        if self.database_full {
            write!(text, " {NO_SPACE}={YES}")?;
        }
        if let Some(position) = &self.position {
            write_position(&mut text, position)?;
            if let Some(version) = self.early_version {
                write!(text, " {VERSION}={version}")?;
            }
        }
        if let Some(reason) = &self.reason {
            let room = MOST_VALUE.saturating_sub(text.chars().count() + REASON.len());
            let beginning: String = reason.chars().take(room).collect();
            let beginning = beginning.trim_end();
            // There may be no room for even a letter of it.
            if !beginning.is_empty() {
                write!(text, "{REASON}{beginning}")?;
            }
        }
        f.write_str(&text)
    }
}
