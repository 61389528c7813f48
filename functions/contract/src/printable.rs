//! Makes text that others wrote safe for a message, a mail or a log line.
//!
//! Everybody who may write a tag, or a file on a volume, could otherwise write into the operator's
//! mails: a line that looks like one of ours, the end of a message, or text that reads from right
//! to left. So only printable ASCII is shown, up to a maximum length.

use std::fmt;

/// The most characters shown of a value.
const MOST_OF_VALUE: usize = 64;
/// The most characters shown of a sentence.
const MOST_OF_SENTENCE: usize = 1000;
/// The most characters of a failure in a notification. It lists several causes.
const MOST_OF_FAILURE: usize = 2000;
/// The most elements shown of a list.
const MOST_OF_LIST: usize = 10;
/// Replaces the part that was cut off.
const CUT: &str = "...";

/// Text that others wrote. Its [`Display`](fmt::Display) form is safe to show.
#[derive(Debug, Clone, Copy)]
pub struct Printable<'a> {
    text: &'a str,
    /// The most characters that are shown.
    most: usize,
    /// Whether a message puts it in backquotes.
    is_quoted: bool,
}

/// A name or a value, e.g. of a tag. Backquotes are replaced too, because messages put values in
/// backquotes.
#[must_use]
pub fn value(text: &str) -> Printable<'_> {
    Printable {
        text,
        most: MOST_OF_VALUE,
        is_quoted: true,
    }
}

/// A sentence or more, e.g. EC2's reason for a failure.
#[must_use]
pub fn sentence(text: &str) -> Printable<'_> {
    Printable {
        text,
        most: MOST_OF_SENTENCE,
        is_quoted: false,
    }
}

/// Why a run failed, with what to do about it.
#[must_use]
pub fn failure(text: &str) -> Printable<'_> {
    Printable {
        text,
        most: MOST_OF_FAILURE,
        is_quoted: false,
    }
}

/// A list of names or values, cut to a readable length.
#[must_use]
pub fn list(texts: &[String]) -> String {
    let texts: Vec<String> = texts.iter().map(|text| value(text).to_string()).collect();
    first_of(&texts, MOST_OF_LIST, ", ")
}

/// The first `most` of these texts, and how many more there are. The texts must be safe to show.
#[must_use]
pub fn first_of(texts: &[String], most: usize, separator: &str) -> String {
    let more = texts.len().saturating_sub(most);
    let first = texts[..texts.len() - more].join(separator);
    if more == 0 {
        first
    } else {
        format!("{first}{separator}and {more} more")
    }
}

impl Printable<'_> {
    /// EventBridge makes a mail from quoted text, which double quotes and backslashes would end or
    /// change.
    fn plain(self, character: char) -> char {
        match character {
            '"' => '\'',
            '`' if self.is_quoted => '\'',
            '\\' => '?',
            ' '..='~' => character,
            _ => '?',
        }
    }
}

impl fmt::Display for Printable<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_too_long = self.text.chars().nth(self.most).is_some();
        let ending = if is_too_long { CUT } else { "" };
        for character in self.text.chars().take(self.most - ending.len()) {
            write!(f, "{}", self.plain(character))?;
        }
        f.write_str(ending)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn what_is_plain_is_told_as_it_is() {
        assert_eq!(value("a/a,b,c").to_string(), "a/a,b,c");
        assert_eq!(
            sentence("tag `k8s.io/etcd/main` has no `/`").to_string(),
            "tag `k8s.io/etcd/main` has no `/`"
        );
    }

    #[test]
    fn nothing_ends_a_line_or_a_quotation_or_turns_the_reading_round() {
        assert_eq!(value("a\nrun now: rm").to_string(), "a?run now: rm");
        assert_eq!(value("`a`, says \"b\"").to_string(), "'a', says 'b'");
        assert_eq!(
            value("\u{202e}cba\u{2028}\\n\u{1b}[2J").to_string(),
            "?cba??n?[2J"
        );
        assert_eq!(
            sentence("EC2 said \"no\"\nand more").to_string(),
            "EC2 said 'no'?and more"
        );
    }

    #[test]
    fn what_is_too_long_ends_in_dots() {
        let fits = "x".repeat(64);
        let long = "x".repeat(65);
        assert_eq!(value(&fits).to_string(), fits);
        assert_eq!(value(&long).to_string(), format!("{}...", "x".repeat(61)));
    }

    proptest! {
        #[test]
        fn whatever_it_is_it_is_short_and_printable(text: String) {
            let told = value(&text).to_string();
            prop_assert!(told.len() <= MOST_OF_VALUE && told.chars().all(|c| matches!(c, ' '..='~')));
            prop_assert!(!told.contains(['`', '"', '\\']), "{}", told);
            let told = sentence(&text.repeat(100)).to_string();
            prop_assert!(told.len() <= MOST_OF_SENTENCE && told.chars().all(|c| matches!(c, ' '..='~')));
        }
    }
}
