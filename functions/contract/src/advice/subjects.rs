//! States a fact once for all the volumes, members or etcd clusters that share it.
//!
//! `warnings` and `refusals` have an entry for each. Errors and pages merge the entries that differ
//! only in their subject, so such a message must read well with one subject and with several.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use super::text::{Span, Text};
use crate::humanize::format_list;

impl Text {
    /// Creates the part of a message that says what it is about.
    pub fn subject(name: impl Into<String>) -> Self {
        Self::subjects(&[name.into()])
    }

    fn subjects(names: &[String]) -> Self {
        let rendered = &format_list(names);
        let mut text = Self::default();
        text.add(Span::Subjects { names, rendered });
        text
    }

    /// Returns whether the message says what it is about with [`Self::subject`].
    #[must_use]
    pub fn has_subject(&self) -> bool {
        let mut spans = self.spans().into_iter();
        spans.any(|span| matches!(span, Span::Subjects { .. }))
    }

    /// Returns the wording between the subjects.
    fn without_subjects(&self) -> Vec<String> {
        let words = |span: Span<'_>| match span {
            Span::Subjects { .. } => String::new(),
            other => other.as_str().to_owned(),
        };
        self.spans().into_iter().map(words).collect()
    }

    /// Adds the subjects of `other`, which has the same wording otherwise.
    fn with_subjects_of(&self, other: &Self) -> Self {
        let mut merged = Self::default();
        for spans in self.spans().into_iter().zip(other.spans()) {
            match spans {
                (Span::Subjects { names, .. }, Span::Subjects { names: more, .. }) => {
                    let new = more.iter().filter(|name| !names.contains(name));
                    let all: Vec<String> = names.iter().chain(new).cloned().collect();
                    merged.push(Self::subjects(&all));
                }
                (own, _) => merged.add(own),
            }
        }
        merged
    }
}

/// Merges each entry into the first one whose message differs only in its subjects.
pub fn merge_messages<T>(
    entries: impl IntoIterator<Item = T>,
    message: impl Fn(&mut T) -> &mut Text,
) -> Vec<T> {
    let mut merged: Vec<T> = Vec::new();
    let mut indexes = BTreeMap::new();
    for mut entry in entries {
        match indexes.entry(message(&mut entry).without_subjects()) {
            Entry::Vacant(index) => {
                index.insert(merged.len());
                merged.push(entry);
            }
            Entry::Occupied(index) => {
                let first = message(&mut merged[*index.get()]);
                *first = first.with_subjects_of(message(&mut entry));
            }
        }
    }
    merged
}
