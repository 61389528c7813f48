//! A message for people.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::ops::{Deref, Range};
use std::{fmt, mem};

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

use super::address;
use super::part::Part;
use super::precondition::Precondition;
use crate::links::Link;

/// Makes a [`Text`] from its pieces. A literal is a format string. Anything else is a text, words
/// or a part.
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

/// Words with parts between them. As a `str`, it reads as the functions say it.
///
/// It has no `Display`, so that a format string cannot lose its parts: [`text!`](crate::text) joins texts.
#[derive(Clone, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(into = "Message", from = "Message")]
pub struct Text {
    words: String,
    /// In the order of their places. Most texts have none, and a slice keeps them small.
    inserts: Box<[Insert]>,
}

/// Something in a text that is more than words.
#[derive(Clone)]
struct Insert {
    /// The bytes of the words that stand for it.
    place: Range<usize>,
    kind: InsertKind,
}

#[derive(Clone)]
enum InsertKind {
    Part(Part),
    Link(Link),
    Age,
    Precondition(Precondition),
    NextStep,
}

/// A stretch of a text, for whoever shows it. JSON has only [`Piece`]s, in which all but the parts
/// are words.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Span<'a> {
    /// Mere words.
    Words(&'a str),
    /// A place in the documents.
    Link(Link),
    /// How long ago something was: `30m ago`. A screen keeps it on one line.
    Age(&'a str),
    /// What the operator checks before the commands that follow.
    Precondition(Precondition),
    /// The boundary between two steps in one message.
    NextStep,
    /// Something that depends on where the operator works.
    Part {
        /// What it is.
        part: &'a Part,
        /// How the functions say it.
        words: &'a str,
    },
}

impl<'a> Span<'a> {
    /// As the functions say it.
    #[must_use]
    pub fn words(self) -> &'a str {
        match self {
            Self::Words(words) | Self::Age(words) | Self::Part { words, .. } => words,
            Self::Link(link) => link.path(),
            Self::Precondition(precondition) => precondition.words(),
            Self::NextStep => ". ",
        }
    }
}

/// What a text consists of.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Piece {
    /// Words that are the same everywhere.
    Words(String),
    /// Something that depends on where the operator works.
    #[serde(untagged)]
    Part(Part),
}

impl Text {
    /// How long ago something was, in these words.
    #[must_use]
    pub fn age(words: &str) -> Self {
        let mut text = Self::default();
        text.add(Span::Age(words));
        text
    }

    /// Reads the reason of a verdict. That is a stored format: the tag `etcd-backup/verified` has
    /// it as mere words, which any version may have written, and may have cut. So its links are
    /// found by the paths of their pages, and an anchor stays words.
    #[must_use]
    pub fn from_stored(mut words: &str) -> Self {
        let mut text = Self::default();
        while let Some((start, page)) = Link::first_page_in(words) {
            text.add(Span::Words(&words[..start]));
            text.add(Span::Link(page));
            words = &words[start + page.path().len()..];
        }
        text.add(Span::Words(words));
        text
    }

    /// Adds to its end.
    pub fn push(&mut self, more: impl Into<Self>) {
        for span in more.into().spans() {
            self.add(span);
        }
    }

    pub(super) fn add(&mut self, span: Span<'_>) {
        match span {
            Span::Words(words) => self.words.push_str(words),
            Span::Link(link) => self.add_insert(link.path(), InsertKind::Link(link)),
            Span::Age(words) => self.add_insert(words, InsertKind::Age),
            Span::Precondition(precondition) => {
                self.add_insert(span.words(), InsertKind::Precondition(precondition));
            }
            Span::NextStep => self.add_insert(span.words(), InsertKind::NextStep),
            Span::Part { part, .. } => self.add_part(part.clone()),
        }
    }

    /// Words the part anew, because only here is it known whether a remedy begins a sentence.
    fn add_part(&mut self, part: Part) {
        let mut words = part.to_string();
        if matches!(part, Part::Do(_)) && self.words.ends_with(". ") {
            words[..1].make_ascii_uppercase();
        }
        self.add_insert(&words, InsertKind::Part(part));
    }

    fn add_insert(&mut self, words: &str, kind: InsertKind) {
        let start = self.words.len();
        self.words.push_str(words);
        let place = start..self.words.len();
        let mut inserts = mem::take(&mut self.inserts).into_vec();
        inserts.reserve_exact(1);
        inserts.push(Insert { place, kind });
        self.inserts = inserts.into();
    }

    /// Its words, links, ages and parts, in order.
    #[must_use]
    pub fn spans(&self) -> Vec<Span<'_>> {
        let mut spans = Vec::new();
        let mut end = 0;
        for Insert { place, kind } in &self.inserts {
            if end < place.start {
                spans.push(Span::Words(&self.words[end..place.start]));
            }
            let words = &self.words[place.clone()];
            spans.push(match kind {
                InsertKind::Part(part) => Span::Part { part, words },
                InsertKind::Link(link) => Span::Link(*link),
                InsertKind::Age => Span::Age(words),
                InsertKind::Precondition(precondition) => Span::Precondition(*precondition),
                InsertKind::NextStep => Span::NextStep,
            });
            end = place.end;
        }
        if end < self.words.len() {
            spans.push(Span::Words(&self.words[end..]));
        }
        spans
    }

    /// Its pieces, in order, as JSON has them: links and ages melt into the words around them.
    #[must_use]
    pub fn pieces(&self) -> Vec<Piece> {
        let mut pieces = Vec::new();
        for span in self.spans() {
            if let Span::Part { part, .. } = span {
                pieces.push(Piece::Part(part.clone()));
            } else if let Some(Piece::Words(before)) = pieces.last_mut() {
                before.push_str(span.words());
            } else {
                pieces.push(Piece::Words(span.words().to_owned()));
            }
        }
        pieces
    }

    /// Its parts, without the words between them.
    pub fn parts(&self) -> impl Iterator<Item = &Part> {
        self.inserts.iter().filter_map(|insert| match &insert.kind {
            InsertKind::Part(part) => Some(part),
            _ => None,
        })
    }

    /// The same text, in which `replace` has given each part its successor.
    #[must_use]
    pub fn with_parts(&self, replace: impl Fn(&Part) -> Part) -> Self {
        let mut text = Self::default();
        for span in self.spans() {
            match span {
                Span::Part { part, .. } => text.add_part(replace(part)),
                other => text.add(other),
            }
        }
        text
    }

    /// As the functions say it.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.words
    }

    /// As a notification says it. EventBridge's input transformer cannot carry quotes, so there
    /// are no commands or events.
    #[must_use]
    pub fn for_notification(&self) -> String {
        let worded = self.spans().into_iter().map(|span| match span {
            Span::Part {
                part: Part::Do(_) | Part::Run(_),
                ..
            } => "see the dashboard".to_owned(),
            Span::Part {
                part: Part::Fields(fields),
                ..
            } => super::join(fields.0.keys()),
            other => other.words().to_owned(),
        });
        worded.collect()
    }

    /// The same text with this address before each link. The links become words, so none can get
    /// an address twice.
    #[must_use]
    pub fn with_address(&self, address: &str) -> Self {
        let mut text = Self::default();
        for span in self.spans() {
            if let Span::Link(link) = span {
                text.add(Span::Words(address));
                text.add(Span::Words(link.path()));
            } else {
                text.add(span);
            }
        }
        text
    }

    /// Its first `most` characters. What is cut in two becomes words, except for a link that still
    /// names its page.
    #[must_use]
    pub fn first_characters(&self, most: usize) -> Self {
        let Some((end, _)) = self.words.char_indices().nth(most) else {
            return self.clone();
        };
        let mut text = Self::default();
        for span in self.spans() {
            let room = end - text.words.len();
            if span.words().len() <= room {
                text.add(span);
                continue;
            }
            if let Span::Link(link) = span
                && link.page().path().len() <= room
            {
                text.add(Span::Link(link.page()));
            }
            break;
        }
        text.add(Span::Words(&self.words[text.words.len()..end]));
        text
    }

    /// These texts with the separator between them.
    pub fn join(texts: impl IntoIterator<Item = impl Into<Self>>, separator: &str) -> Self {
        let mut joined = Self::default();
        for (nth, text) in texts.into_iter().enumerate() {
            if nth > 0 {
                joined.add(Span::Words(separator));
            }
            joined.push(text);
        }
        joined
    }

    /// These steps as one message, such as a refusal.
    pub fn of_steps(steps: impl IntoIterator<Item = Self>) -> Self {
        let mut joined = Self::default();
        for step in steps {
            if !joined.is_empty() {
                joined.add(Span::NextStep);
            }
            joined.push(step);
        }
        joined
    }

    /// The first of the steps that it was [made of](Self::of_steps), or else all of it.
    #[must_use]
    pub fn first_step(&self) -> Self {
        let mut first = Self::default();
        for span in self
            .spans()
            .into_iter()
            .take_while(|span| *span != Span::NextStep)
        {
            first.add(span);
        }
        first
    }

    /// The first `most` of these texts, and how many more there are.
    #[must_use]
    pub fn first_of(texts: &[Self], most: usize, separator: &str) -> Self {
        let mut shown: Vec<Self> = texts.iter().take(most).cloned().collect();
        if texts.len() > most {
            shown.push(format!("and {} more", texts.len() - most).into());
        }
        Self::join(shown, separator)
    }

    /// With another sentence, if there is one.
    #[must_use]
    pub fn and(mut self, sentence: Option<impl Into<Self>>) -> Self {
        if let Some(sentence) = sentence {
            self.add(Span::Words(". "));
            self.push(sentence);
        }
        self
    }

    /// The text that goes into JSON: its links have the address, if one is in effect.
    pub(super) fn for_json(&self) -> Self {
        address::in_effect(|address| self.with_address(address))
    }

    /// Its pieces, unless they say no more than its words.
    fn advice(&self) -> Vec<Piece> {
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
    fn from(words: String) -> Self {
        Self {
            words,
            inserts: Box::default(),
        }
    }
}

impl From<&str> for Text {
    fn from(words: &str) -> Self {
        words.to_owned().into()
    }
}

impl From<Link> for Text {
    fn from(link: Link) -> Self {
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
                Piece::Words(words) => text.add(Span::Words(&words)),
                Piece::Part(part) => text.add_part(part),
            }
        }
        text
    }
}

/// A text in JSON.
#[derive(Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
struct Message {
    /// For people. It can be read alone.
    message: String,
    /// The same as data, if it names a field or something to do.
    #[serde(
        default,
        skip_serializing_if = "Vec::is_empty",
        deserialize_with = "known"
    )]
    advice: Vec<Piece>,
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

/// Reads advice. That of a later version may have parts that this one does not know: then its
/// sentences are used.
pub(super) fn known<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    from: D,
) -> Result<Vec<T>, D::Error> {
    Ok(Vec::deserialize(Value::deserialize(from)?).unwrap_or_default())
}

/// Writes the reason of a verdict, with the address before its links. `reason` is an
/// `Option<String>`.
pub(crate) fn serialize_stored<S: Serializer>(
    reason: &impl Borrow<Option<String>>,
    to: S,
) -> Result<S::Ok, S::Error> {
    let Some(reason) = reason.borrow() else {
        return to.serialize_none();
    };
    to.serialize_some(Text::from_stored(reason).for_json().as_str())
}

/// A text in a field that is a mere string in JSON.
pub(crate) mod as_words {
    use serde::{Deserialize, Deserializer, Serializer};

    use super::Text;

    pub(crate) fn serialize<S: Serializer>(text: &Text, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(text.for_json().as_str())
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Text, D::Error> {
        String::deserialize(from).map(Text::from)
    }
}

/// An optional text under the name `error`.
pub(crate) mod as_error {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use super::{Message, Piece, Text, known};

    #[derive(Serialize, Deserialize)]
    #[cfg_attr(test, derive(schemars::JsonSchema))]
    pub(crate) struct Error {
        /// Why it failed.
        #[serde(skip_serializing_if = "Option::is_none")]
        error: Option<String>,
        /// The same as data, if it names a field or something to do.
        #[serde(
            default,
            skip_serializing_if = "Vec::is_empty",
            deserialize_with = "known"
        )]
        advice: Vec<Piece>,
    }

    #[expect(clippy::ref_option, reason = "serde calls it so")]
    pub(crate) fn serialize<S: Serializer>(text: &Option<Text>, to: S) -> Result<S::Ok, S::Error> {
        let text = text.as_ref().map(Text::for_json);
        let advice = text.as_ref().map(Text::advice).unwrap_or_default();
        Error {
            error: text.as_deref().map(str::to_owned),
            advice,
        }
        .serialize(to)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<Text>, D::Error> {
        let Error { error, advice } = Error::deserialize(from)?;
        Ok(error.map(|message| Message { message, advice }.into()))
    }
}
