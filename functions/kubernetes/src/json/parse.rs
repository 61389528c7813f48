//! Parses JSON that may be deeper than `serde_json` reads by itself.

use serde::Deserialize;
use serde_json::{Deserializer, Value};

/// The most levels of objects and lists that are read. Everything that handles a value needs stack
/// for each level.
pub const DEEPEST: usize = 500;

/// Why a text was not read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NotRead {
    /// It has this many levels.
    #[error("it is nested {0} levels deep, and the limit is {DEEPEST}")]
    TooDeep(usize),
    /// It is not JSON.
    #[error("it is not JSON")]
    Malformed,
}

/// Reads a text.
pub fn parse(text: &[u8]) -> Result<Value, NotRead> {
    parse_within(text, DEEPEST)
}

/// Reads a text with at most this many levels: an answer has some of its own around the objects.
pub fn parse_within(text: &[u8], deepest: usize) -> Result<Value, NotRead> {
    if let Ok(usual) = serde_json::from_slice(text) {
        return Ok(usual);
    }
    let depth = depth(text);
    if depth > deepest {
        return Err(NotRead::TooDeep(depth));
    }
    let mut reader = Deserializer::from_slice(text);
    reader.disable_recursion_limit();
    Value::deserialize(&mut reader)
        .and_then(|value| reader.end().map(|()| value))
        .map_err(|_| NotRead::Malformed)
}

/// The most brackets that are open at once, outside of strings.
fn depth(text: &[u8]) -> usize {
    let mut open = 0_usize;
    let mut most = 0;
    let mut is_in_string = false;
    let mut is_escaped = false;
    for byte in text {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' if is_in_string => is_escaped = true,
            b'"' => is_in_string = !is_in_string,
            b'{' | b'[' if !is_in_string => open += 1,
            b'}' | b']' if !is_in_string => open = open.saturating_sub(1),
            _ => {}
        }
        most = most.max(open);
    }
    most
}
