//! A message for people.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::ops::{Deref, Range};
use std::{fmt, mem};

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use super::part::Part;
use crate::contract::links::Link;

/// Makes a [`Text`] from its pieces. A literal is a format string. Anything else is a text, words or a part.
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
        let mut text = $crate::contract::advice::Text::default();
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
    /// Each with the words that stand for it. Most texts have none, and a slice keeps them small.
    parts: Box<[(Range<usize>, Part)]>,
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
    /// Adds to its end.
    pub fn push(&mut self, more: impl Into<Self>) {
        for piece in more.into().pieces() {
            self.add(piece);
        }
    }

    fn add(&mut self, piece: Piece) {
        match piece {
            Piece::Words(words) => self.words.push_str(&words),
            Piece::Part(part) => {
                let (from, mut words) = (self.words.len(), part.to_string());
                if matches!(part, Part::Do(_)) && self.words.ends_with(". ") {
                    words[..1].make_ascii_uppercase();
                }
                self.words.push_str(&words);
                self.parts = mem::take(&mut self.parts)
                    .into_iter()
                    .chain([(from..self.words.len(), part)])
                    .collect();
            }
        }
    }

    /// Its pieces, in order.
    #[must_use]
    pub fn pieces(&self) -> Vec<Piece> {
        let words = |words: &str| (!words.is_empty()).then(|| Piece::Words(words.to_owned()));
        let (mut pieces, mut from) = (Vec::new(), 0);
        for (place, part) in &self.parts {
            pieces.extend(words(&self.words[from..place.start]));
            pieces.push(Piece::Part(part.clone()));
            from = place.end;
        }
        pieces.extend(words(&self.words[from..]));
        pieces
    }

    /// Its parts, without the words between them.
    pub fn parts(&self) -> impl Iterator<Item = &Part> {
        self.parts.iter().map(|(_, part)| part)
    }

    /// As the functions say it.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.words
    }

    /// These texts with the separator between them.
    pub fn join(texts: impl IntoIterator<Item = impl Into<Self>>, separator: &str) -> Self {
        let mut joined = Self::default();
        for (nth, text) in texts.into_iter().enumerate() {
            joined.push(if nth == 0 { "" } else { separator });
            joined.push(text);
        }
        joined
    }

    /// The first `most` of these texts, and how many more there are.
    #[must_use]
    pub fn first_of(texts: &[Self], most: usize, separator: &str) -> Self {
        let more =
            (texts.len() > most).then(|| Self::from(format!("and {} more", texts.len() - most)));
        Self::join(texts.iter().take(most).cloned().chain(more), separator)
    }

    /// With another sentence, if there is one.
    #[must_use]
    pub fn and(self, sentence: Option<impl Into<Self>>) -> Self {
        Self::join([self].into_iter().chain(sentence.map(Into::into)), ". ")
    }

    /// Its pieces, unless they say no more than its words.
    fn advice(&self) -> Vec<Piece> {
        if self.parts.is_empty() {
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

/// For the messages of failed tests.
#[cfg(test)]
impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.words)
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
            parts: Box::default(),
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
        link.path().into()
    }
}

impl From<&Self> for Text {
    fn from(text: &Self) -> Self {
        text.clone()
    }
}

impl<P: Into<Part>> From<P> for Text {
    fn from(part: P) -> Self {
        [Piece::Part(part.into())].into_iter().collect()
    }
}

impl FromIterator<Piece> for Text {
    fn from_iter<I: IntoIterator<Item = Piece>>(pieces: I) -> Self {
        let mut text = Self::default();
        for piece in pieces {
            text.add(piece);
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

/// Reads advice. That of a later version may have parts that this one does not know: then its sentences are used.
pub(super) fn known<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    from: D,
) -> Result<Vec<T>, D::Error> {
    Ok(Vec::deserialize(Value::deserialize(from)?).unwrap_or_default())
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
