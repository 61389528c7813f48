//! User-facing messages with structured parts.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::ops::{Deref, Range};
use std::{fmt, mem};

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use super::context::DOCS_URL;
use super::part::{Part, Remedy, Request};
use super::precondition::Precondition;
use crate::fields::FieldName;
use crate::links::DocLink;

/// Builds a [`Text`] by concatenation. Literals are format strings, and other arguments can be
/// texts, strings or parts.
#[macro_export]
macro_rules! text {
    (@ $text:ident;) => {};
    (@ $text:ident; $words:literal $(, $($rest:tt)*)?) => {
        $text.push(format!($words));
        $crate::text!(@ $text; $($($rest)*)?);
    };
    (@ $text:ident; $more:expr $(, $($rest:tt)*)?) => {
        $text.push($more);
        $crate::text!(@ $text; $($($rest)*)?);
    };
    ($($pieces:tt)+) => {{
        let mut text = $crate::advice::Text::default();
        $crate::text!(@ text; $($pieces)+);
        text
    }};
}

/// A user-facing message made of plain text and structured parts. Dereferences to the wording used
/// in Lambda responses.
///
/// The type has no `Display` implementation, because formatting would lose the parts. Use
/// [`text!`](crate::text) to concatenate messages.
#[derive(Clone, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(into = "Message", from = "Message")]
pub struct Text {
    words: String,
    /// The structured elements, ordered by position. Most messages have none, and a boxed slice
    /// keeps them small.
    inserts: Box<[TextAnnotation]>,
}

/// A structured element attached to a range of a message's text.
#[derive(Clone)]
struct TextAnnotation {
    /// The byte range of the element's rendered text.
    range: Range<usize>,
    kind: TextAnnotationKind,
}

#[derive(Clone)]
enum TextAnnotationKind {
    Part(Part),
    Link(DocLink),
    Age,
    Subjects(Vec<String>),
    Precondition(Precondition),
    NextStep,
    Answers,
}

/// A segment of a message, for front ends to render. JSON uses [`Piece`]s instead, in which
/// everything except parts is plain text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Span<'a> {
    /// Plain text.
    Plain(&'a str),
    /// A link to the documentation.
    Link(DocLink),
    /// A relative time, such as `30m ago`, which must not be wrapped across lines.
    Age(&'a str),
    /// The volumes, members or etcd clusters that the message is about.
    Subjects {
        /// One entry for each of them.
        names: &'a [String],
        /// The entries as a list.
        rendered: &'a str,
    },
    /// A condition that the operator must check before running the commands that follow.
    Precondition(Precondition),
    /// The boundary between two steps in one message.
    NextStep,
    /// The boundary between a question and its answers, which are a step of their own.
    Answers,
    /// A part that each front end renders differently.
    Part {
        /// The structured part.
        part: &'a Part,
        /// The part's text as shown in Lambda responses.
        rendered: &'a str,
    },
}

impl<'a> Span<'a> {
    /// Returns the span's text as shown in Lambda responses.
    #[must_use]
    pub fn as_str(self) -> &'a str {
        match self {
            Self::Plain(rendered)
            | Self::Age(rendered)
            | Self::Subjects { rendered, .. }
            | Self::Part { rendered, .. } => rendered,
            Self::Link(link) => link.path(),
            Self::Precondition(precondition) => precondition.as_str(),
            Self::NextStep | Self::Answers => ". ",
        }
    }

    /// Returns whether another step begins after this span.
    #[must_use]
    pub fn ends_step(&self) -> bool {
        matches!(self, Self::NextStep | Self::Answers)
    }
}

/// A segment of a message in its JSON form.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Piece {
    /// Plain text, which is the same in every front end.
    Words(String),
    /// A part that each front end renders differently.
    #[serde(untagged)]
    Part(Part),
}

/// Builds an error message about a field, prefixed with the field's name.
#[must_use]
pub fn field_error(field: FieldName, message: impl Into<Text>) -> Text {
    crate::text![Part::About(field.as_str().to_owned()), message]
}

impl Text {
    /// Returns the requests that the text suggests.
    pub fn requests(&self) -> impl Iterator<Item = &Request> {
        self.parts().filter_map(|part| match part {
            Part::Do(Remedy::Send(request)) => Some(&**request),
            _ => None,
        })
    }

    /// Returns whether following the advice requires a change to the stack's settings.
    #[must_use]
    pub fn requires_setting(&self) -> bool {
        self.parts()
            .any(|part| matches!(part, Part::Setting { .. }))
    }

    /// Creates a message from a relative time, such as `30m ago`.
    #[must_use]
    pub fn age(rendered: &str) -> Self {
        let mut text = Self::default();
        text.add(Span::Age(rendered));
        text
    }

    /// Parses a verdict's reason, as stored in the `etcd-backup/verified` tag. The reason is plain
    /// text that any version may have written or truncated, so links are recognized by their page
    /// paths, and anchors remain plain text.
    #[must_use]
    pub fn from_stored(mut rendered: &str) -> Self {
        let mut text = Self::default();
        while let Some((start, page)) = DocLink::find_first_page(rendered) {
            text.add(Span::Plain(&rendered[..start]));
            text.add(Span::Link(page));
            rendered = &rendered[start + page.path().len()..];
        }
        text.add(Span::Plain(rendered));
        text
    }

    /// Appends to the message.
    pub fn push(&mut self, more: impl Into<Self>) {
        for span in more.into().spans() {
            self.add(span);
        }
    }

    pub(super) fn add(&mut self, span: Span<'_>) {
        match span {
            Span::Plain(rendered) => self.words.push_str(rendered),
            Span::Link(link) => self.add_annotation(link.path(), TextAnnotationKind::Link(link)),
            Span::Age(rendered) => self.add_annotation(rendered, TextAnnotationKind::Age),
            Span::Subjects { names, rendered } => {
                self.add_annotation(rendered, TextAnnotationKind::Subjects(names.to_vec()));
            }
            Span::Precondition(precondition) => {
                self.add_annotation(
                    span.as_str(),
                    TextAnnotationKind::Precondition(precondition),
                );
            }
            Span::NextStep => self.add_annotation(span.as_str(), TextAnnotationKind::NextStep),
            Span::Answers => self.add_annotation(span.as_str(), TextAnnotationKind::Answers),
            Span::Part { part, .. } => self.add_part(part.clone()),
        }
    }

    /// Appends a part. Renders it again, because a remedy's capitalization depends on whether it
    /// starts a sentence here.
    fn add_part(&mut self, part: Part) {
        let mut rendered = part.to_string();
        if matches!(part, Part::Do(_)) && self.words.ends_with(". ") {
            rendered[..1].make_ascii_uppercase();
        }
        self.add_annotation(&rendered, TextAnnotationKind::Part(part));
    }

    fn add_annotation(&mut self, rendered: &str, kind: TextAnnotationKind) {
        let start = self.words.len();
        self.words.push_str(rendered);
        let range = start..self.words.len();
        let mut annotations = mem::take(&mut self.inserts).into_vec();
        annotations.reserve_exact(1);
        annotations.push(TextAnnotation { range, kind });
        self.inserts = annotations.into();
    }

    /// Returns the message's spans, in order.
    #[must_use]
    pub fn spans(&self) -> Vec<Span<'_>> {
        let mut spans = Vec::new();
        let mut end = 0;
        for TextAnnotation { range, kind } in &self.inserts {
            if end < range.start {
                spans.push(Span::Plain(&self.words[end..range.start]));
            }
            let rendered = &self.words[range.clone()];
            spans.push(match kind {
                TextAnnotationKind::Part(part) => Span::Part { part, rendered },
                TextAnnotationKind::Link(link) => Span::Link(*link),
                TextAnnotationKind::Age => Span::Age(rendered),
                TextAnnotationKind::Subjects(names) => Span::Subjects { names, rendered },
                TextAnnotationKind::Precondition(precondition) => Span::Precondition(*precondition),
                TextAnnotationKind::NextStep => Span::NextStep,
                TextAnnotationKind::Answers => Span::Answers,
            });
            end = range.end;
        }
        if end < self.words.len() {
            spans.push(Span::Plain(&self.words[end..]));
        }
        spans
    }

    /// Returns the pieces of the JSON form, in which links and ages are merged into the surrounding
    /// text.
    #[must_use]
    pub fn pieces(&self) -> Vec<Piece> {
        let mut pieces = Vec::new();
        for span in self.spans() {
            if let Span::Part { part, .. } = span {
                pieces.push(Piece::Part(part.clone()));
            } else if let Some(Piece::Words(before)) = pieces.last_mut() {
                before.push_str(span.as_str());
            } else {
                pieces.push(Piece::Words(span.as_str().to_owned()));
            }
        }
        pieces
    }

    /// Returns the structured parts, without the text between them.
    pub fn parts(&self) -> impl Iterator<Item = &Part> {
        self.inserts
            .iter()
            .filter_map(|annotation| match &annotation.kind {
                TextAnnotationKind::Part(part) => Some(part),
                _ => None,
            })
    }

    /// Returns a copy with `replace` applied to each part.
    #[must_use]
    pub fn map_parts(&self, replace: impl Fn(&Part) -> Part) -> Self {
        let mut text = Self::default();
        for span in self.spans() {
            match span {
                Span::Part { part, .. } => text.add_part(replace(part)),
                other => text.add(other),
            }
        }
        text
    }

    /// Returns the wording used in Lambda responses.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.words
    }

    /// Renders the message for a notification. Commands and events are omitted, because
    /// EventBridge's input transformer cannot handle quotes.
    #[must_use]
    pub fn for_notification(&self) -> String {
        let segments = self.spans().into_iter().map(|span| match span {
            Span::Part {
                part: Part::Do(_) | Part::Run(_),
                ..
            } => "see the dashboard".to_owned(),
            Span::Part {
                part: Part::Fields(fields),
                ..
            } => super::join(fields.0.keys()),
            other => other.as_str().to_owned(),
        });
        segments.collect()
    }

    /// Returns a copy with this base URL prepended to each link. The links become plain text, so
    /// the URL cannot be prepended twice.
    #[must_use]
    pub fn with_base_url(&self, base_url: &str) -> Self {
        let mut text = Self::default();
        for span in self.spans() {
            if let Span::Link(link) = span {
                text.add(Span::Plain(base_url));
                text.add(Span::Plain(link.path()));
            } else {
                text.add(span);
            }
        }
        text
    }

    /// Returns a copy truncated to the given number of characters. If the cut falls inside a span,
    /// what remains of that span becomes plain text. A link stays a link if its page path still
    /// fits.
    #[must_use]
    pub fn truncated(&self, max_chars: usize) -> Self {
        let Some((end, _)) = self.words.char_indices().nth(max_chars) else {
            return self.clone();
        };
        let mut text = Self::default();
        for span in self.spans() {
            let remaining = end - text.words.len();
            if span.as_str().len() <= remaining {
                text.add(span);
                continue;
            }
            if let Span::Link(link) = span
                && link.page().path().len() <= remaining
            {
                text.add(Span::Link(link.page()));
            }
            break;
        }
        text.add(Span::Plain(&self.words[text.words.len()..end]));
        text
    }

    /// Joins messages with a separator.
    pub fn join(texts: impl IntoIterator<Item = impl Into<Self>>, separator: &str) -> Self {
        let mut joined = Self::default();
        for (index, text) in texts.into_iter().enumerate() {
            if index > 0 {
                joined.add(Span::Plain(separator));
            }
            joined.push(text);
        }
        joined
    }

    /// Combines steps into one message, such as a refusal.
    pub fn from_steps(steps: impl IntoIterator<Item = Self>) -> Self {
        let mut joined = Self::default();
        for step in steps {
            if !joined.is_empty() {
                joined.add(Span::NextStep);
            }
            joined.push(step);
        }
        joined
    }

    /// Creates advice that leaves a choice to the operator. `answers` has an action for each option.
    #[must_use]
    pub fn question(mut question: Self, answers: Self) -> Self {
        question.add(Span::Answers);
        question.push(answers);
        question
    }

    /// Returns whether the advice is a [question](Self::question).
    #[must_use]
    pub fn is_question(&self) -> bool {
        self.spans().contains(&Span::Answers)
    }

    /// Returns how many events and commands the advice has.
    #[must_use]
    pub fn action_count(&self) -> usize {
        let is_action = |part: &&Part| matches!(part, Part::Do(_) | Part::Run(_));
        self.parts().filter(is_action).count()
    }

    /// Splits a message that was [built from steps](Self::from_steps). Any other is a single step.
    #[must_use]
    pub fn steps(&self) -> Vec<Self> {
        let mut steps = Vec::new();
        for spans in self.spans().split(Span::ends_step) {
            let mut step = Self::default();
            for span in spans {
                step.add(*span);
            }
            steps.push(step);
        }
        steps
    }

    /// Returns the first of [`Self::steps`].
    #[must_use]
    pub fn first_step(&self) -> Self {
        self.steps().swap_remove(0)
    }

    /// Returns whether this step offers to accept a deletion. That silences the alarm, so it must
    /// never be what catches the operator's eye.
    #[must_use]
    pub fn offers_deletion(&self) -> bool {
        self.spans().first() == Some(&Span::Precondition(Precondition::DeletedOnPurpose))
    }

    /// Joins messages up to a limit, followed by a count of the rest.
    #[must_use]
    pub fn join_limited(texts: &[Self], limit: usize, separator: &str) -> Self {
        let mut shown: Vec<Self> = texts.iter().take(limit).cloned().collect();
        if texts.len() > limit {
            shown.push(format!("and {} more", texts.len() - limit).into());
        }
        Self::join(shown, separator)
    }

    /// Appends another sentence, if one is given.
    #[must_use]
    pub fn and(mut self, sentence: Option<impl Into<Self>>) -> Self {
        if let Some(sentence) = sentence {
            self.add(Span::Plain(". "));
            self.push(sentence);
        }
        self
    }

    /// Returns the message for JSON output, with the current base URL, if any, applied to its
    /// links.
    pub(super) fn for_json(&self) -> Self {
        DOCS_URL.with_borrow(|address| self.with_base_url(address))
    }

    /// Returns the structured pieces, or nothing if the message has no parts.
    pub(super) fn advice(&self) -> Vec<Piece> {
        if self.parts().next().is_none() {
            Vec::new()
        } else {
            self.pieces()
        }
    }
}

impl Deref for Text {
    type Target = str;

    fn deref(&self) -> &str {
        &self.words
    }
}

impl Borrow<str> for Text {
    fn borrow(&self) -> &str {
        &self.words
    }
}

impl fmt::Debug for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.words, f)
    }
}

impl<T: Borrow<str> + ?Sized> PartialEq<T> for Text {
    fn eq(&self, other: &T) -> bool {
        self.words == other.borrow()
    }
}

impl Eq for Text {}

impl PartialOrd for Text {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Text {
    fn cmp(&self, other: &Self) -> Ordering {
        self.words.cmp(&other.words)
    }
}

impl From<String> for Text {
    fn from(rendered: String) -> Self {
        Self {
            words: rendered,
            inserts: Box::default(),
        }
    }
}

impl From<&str> for Text {
    fn from(plain: &str) -> Self {
        plain.to_owned().into()
    }
}

impl From<DocLink> for Text {
    fn from(link: DocLink) -> Self {
        let mut text = Self::default();
        text.add(Span::Link(link));
        text
    }
}

impl From<Precondition> for Text {
    fn from(precondition: Precondition) -> Self {
        let mut text = Self::default();
        text.add(Span::Precondition(precondition));
        text
    }
}

impl From<&Self> for Text {
    fn from(text: &Self) -> Self {
        text.clone()
    }
}

impl<P: Into<Part>> From<P> for Text {
    fn from(part: P) -> Self {
        let mut text = Self::default();
        text.add_part(part.into());
        text
    }
}

impl FromIterator<Piece> for Text {
    fn from_iter<I: IntoIterator<Item = Piece>>(pieces: I) -> Self {
        let mut text = Self::default();
        for piece in pieces {
            match piece {
                Piece::Words(plain) => text.add(Span::Plain(&plain)),
                Piece::Part(part) => text.add_part(part),
            }
        }
        text
    }
}

/// The JSON representation of a message.
#[derive(Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(super) struct Message {
    /// The human-readable message, which is complete on its own.
    pub(super) message: String,
    /// The message in structured form, if it names a field or suggests an action.
    #[serde(
        default,
        skip_serializing_if = "Vec::is_empty",
        deserialize_with = "known"
    )]
    pub(super) advice: Vec<Piece>,
}

impl From<Text> for Message {
    fn from(text: Text) -> Self {
        let text = text.for_json();
        Self {
            advice: text.advice(),
            message: text.words,
        }
    }
}

impl From<Message> for Text {
    fn from(Message { message, advice }: Message) -> Self {
        if advice.is_empty() {
            message.into()
        } else {
            advice.into_iter().collect()
        }
    }
}

/// Deserializes advice, or returns an empty list if it has unknown parts from a newer version. The
/// plain message is then used instead.
pub(super) fn known<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    deserializer: D,
) -> Result<Vec<T>, D::Error> {
    Ok(Vec::deserialize(Value::deserialize(deserializer)?).unwrap_or_default())
}
