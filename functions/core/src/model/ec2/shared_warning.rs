//! Makes one message out of what several members have in common, so that the operator reads it
//! once.

use std::collections::BTreeSet;
use std::fmt;

use etcd_backup_contract::advice::{Text, join};
use etcd_backup_contract::warning::{Warning, WarningType};

use super::ids::{EtcdClusterId, Member};

/// Collects the members that need a warning. Those with the same cause share its message.
pub(crate) struct SharedWarnings<Cause> {
    entries: Vec<Entry<Cause>>,
}

struct Entry<Cause> {
    cause: Cause,
    member: Member,
    /// What the message names for this member, such as its volume.
    subject: String,
}

/// The members that have one cause. It is displayed as the list of their subjects.
pub(crate) struct Affected {
    members: BTreeSet<Member>,
    subjects: Vec<String>,
}

impl<Cause: PartialEq> SharedWarnings<Cause> {
    pub(crate) fn new() -> Self {
        Self {
            entries: Vec::new(),
        }
    }

    pub(crate) fn add(&mut self, cause: Cause, member: &Member, subject: impl fmt::Display) {
        self.entries.push(Entry {
            cause,
            member: member.clone(),
            subject: subject.to_string(),
        });
    }

    /// One warning for each member and cause, because programs look for the field `member`. Those
    /// of one cause follow each other and have the same message, which a screen shows once.
    pub(crate) fn worded(
        self,
        etcd_cluster: &EtcdClusterId,
        kind: WarningType,
        message: impl Fn(&Cause, &Affected) -> Text,
    ) -> Vec<Warning> {
        let mut warnings = Vec::new();
        for (cause, affected) in self.by_cause() {
            let shared = etcd_cluster.warning(kind, message(&cause, &affected));
            for member in &affected.members {
                warnings.push(Warning {
                    member: Some(member.to_string()),
                    ..shared.clone()
                });
            }
        }
        warnings
    }

    /// In the order of the members' names, because EC2 lists their volumes in any order.
    fn by_cause(mut self) -> Vec<(Cause, Affected)> {
        self.entries
            .sort_by(|one, other| one.member.cmp(&other.member));
        let mut groups: Vec<(Cause, Affected)> = Vec::new();
        for entry in self.entries {
            match groups.iter_mut().find(|(cause, _)| *cause == entry.cause) {
                Some((_, affected)) => {
                    affected.members.insert(entry.member);
                    affected.subjects.push(entry.subject);
                }
                None => groups.push((entry.cause, Affected::one(&entry.member, entry.subject))),
            }
        }
        groups
    }
}

impl Affected {
    pub(crate) fn one(member: &Member, subject: impl fmt::Display) -> Self {
        Self {
            members: BTreeSet::from([member.clone()]),
            subjects: vec![subject.to_string()],
        }
    }

    /// The form of a word that agrees with the number of subjects.
    pub(crate) fn agreeing<'w>(&self, singular: &'w str, plural: &'w str) -> &'w str {
        if self.subjects.len() == 1 {
            singular
        } else {
            plural
        }
    }

    /// `member a`, or `members a, b`.
    pub(crate) fn members(&self) -> String {
        let noun = if self.members.len() == 1 {
            "member"
        } else {
            "members"
        };
        format!("{noun} {}", join(&self.members))
    }
}

impl fmt::Display for Affected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&join(&self.subjects))
    }
}
