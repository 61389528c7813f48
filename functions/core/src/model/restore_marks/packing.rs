//! The format of saved tags: packed into numbered tags of the volume itself.
//!
//! The text starts with their number and `;`. Each tag follows as
//! `<length of the key>:<length of the value>:<key><value>`, with lengths in characters. The text
//! is cut into values of 256 characters. Because of the lengths, no character needs escaping.

use crate::model::ec2::tags::{self, Tags};

/// The numbered tags in which these are saved.
pub(super) fn pack(originals: &Tags) -> Tags {
    let mut text = format!("{};", originals.len());
    for (key, value) in originals {
        let lengths = format!("{}:{}:", key.chars().count(), value.chars().count());
        text.push_str(&lengths);
        text.push_str(key);
        text.push_str(value);
    }
    tags::cut(&text, tags::WAS_PREFIX)
}

/// The tags that were removed from a retired volume. `None` if it has saved none, or if somebody
/// has changed the saved tags.
pub(crate) fn originals(tags: &Tags) -> Option<Tags> {
    let text = tags::joined(tags, tags::WAS_PREFIX)?;
    let mut reader = Reader { rest: &text };
    let count: i32 = reader.until(';')?.parse().ok()?;
    let mut originals = Tags::new();
    for _ in 0..count {
        let key_length = reader.until(':')?.parse().ok()?;
        let value_length = reader.until(':')?.parse().ok()?;
        let key = reader.characters(key_length)?;
        let value = reader.characters(value_length)?;
        originals.insert(key.to_owned(), value.to_owned());
    }
    if reader.rest.is_empty() {
        Some(originals)
    } else {
        None
    }
}

/// Reads a packed text from its beginning. Each method returns `None` if the text ends too early.
struct Reader<'a> {
    rest: &'a str,
}

impl<'a> Reader<'a> {
    /// The text before the next separator. The separator is skipped.
    fn until(&mut self, separator: char) -> Option<&'a str> {
        let (read, rest) = self.rest.split_once(separator)?;
        self.rest = rest;
        Some(read)
    }

    /// The next `count` characters.
    fn characters(&mut self, count: usize) -> Option<&'a str> {
        let starts = self.rest.char_indices().map(|(offset, _)| offset);
        let end = starts.chain([self.rest.len()]).nth(count)?;
        let (read, rest) = self.rest.split_at(end);
        self.rest = rest;
        Some(read)
    }
}
