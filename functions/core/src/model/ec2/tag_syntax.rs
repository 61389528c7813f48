//! Splits a list of tags, as an operator typed it, into keys and values.
//!
//! Spaces, `;` and `=` are all valid in a tag, and a changed tag can make a policy deny every
//! snapshot. So a space or `;` separates tags only if the whole list then consists of plain pairs.

/// Opening and closing quotes, including escaped ones from `samconfig.toml`, and those that word
/// processors substitute.
const QUOTES: [(&str, &str); 5] = [
    ("\"", "\""),
    ("'", "'"),
    (r#"\""#, r#"\""#),
    ("“", "”"),
    ("‘", "’"),
];

/// One entry of a list. The key and the value are trimmed, and still have their quotes.
#[derive(Clone, Copy)]
pub(super) struct RawTag<'a> {
    pub key: &'a str,
    /// `None` if the entry has no `=`.
    pub value: Option<&'a str>,
}

impl<'a> RawTag<'a> {
    fn parse(entry: &'a str) -> Self {
        let (key, value) = split_once_unquoted(unquote(entry), |rest| rest.starts_with('='));
        Self {
            key: key.trim(),
            value: value.map(str::trim),
        }
    }

    fn value_of(&self, key: &str) -> Option<&'a str> {
        self.value.filter(|_| self.key.eq_ignore_ascii_case(key))
    }

    /// Returns whether the entry has exactly one `=` outside quotes, with text on both sides.
    fn is_plain_pair(&self) -> bool {
        let Some(value) = self.value else {
            return false;
        };
        let is_quoted = unquote(value) != value;
        !self.key.is_empty() && !value.is_empty() && (is_quoted || !value.contains('='))
    }
}

/// Splits `a=1,b=2`, SAM's `a=1 b=2`, `a=1;b=2`, or the AWS CLI's `Key=a,Value=1 Key=b,Value=2`.
pub(super) fn split_tags(text: &str) -> Vec<RawTag<'_>> {
    let text = unquote(text.trim());
    if let Some(tags) = join_keys_and_values(&split_aws_cli_fields(text)) {
        return tags;
    }
    // Terraform puts braces around a map.
    let in_braces = text
        .strip_prefix('{')
        .and_then(|rest| rest.strip_suffix('}'));
    let text = in_braces.unwrap_or(text);
    let tags = split_without_commas(text, is_space_or_semicolon)
        .or_else(|| split_without_commas(text, |c| matches!(c, ';' | '\n')))
        .unwrap_or_else(|| split_entries(text, |rest| rest.starts_with(',')));
    // This finds `Key=a Value=1`, which lacks the comma.
    join_keys_and_values(&tags).unwrap_or(tags)
}

fn is_space_or_semicolon(c: char) -> bool {
    c.is_whitespace() || c == ';'
}

/// Returns `None` if the text has a comma outside quotes, or is not several plain pairs.
fn split_without_commas(text: &str, is_separator: fn(char) -> bool) -> Option<Vec<RawTag<'_>>> {
    let (_, after_comma) = split_once_unquoted(text, |rest| rest.starts_with(','));
    let tags = split_entries(text, |rest| rest.starts_with(is_separator));
    let is_list = after_comma.is_none() && tags.len() > 1 && tags.iter().all(RawTag::is_plain_pair);
    is_list.then_some(tags)
}

/// Splits at commas, at a list's brackets, and at the space or `;` before each `Key=`.
fn split_aws_cli_fields(text: &str) -> Vec<RawTag<'_>> {
    const BRACKETS: [char; 4] = ['[', ']', '{', '}'];
    // The argument of `--tag-specifications` has the list at its end.
    let text = match text.split_once("Tags=[") {
        Some(("" | "ResourceType=snapshot," | "ResourceType=volume,", list)) => list,
        _ => text,
    };
    let has_brackets = text.starts_with(BRACKETS);
    split_entries(text, |rest| {
        let next = rest.trim_start_matches(is_space_or_semicolon);
        let precedes_key = rest.starts_with(is_space_or_semicolon)
            && RawTag::parse(next).value_of("Key").is_some();
        rest.starts_with(',') || precedes_key || (has_brackets && rest.starts_with(BRACKETS))
    })
}

/// Joins each adjacent `Key=` and `Value=` into one tag. Returns `None` if there is no such pair.
fn join_keys_and_values<'a>(entries: &[RawTag<'a>]) -> Option<Vec<RawTag<'a>>> {
    let mut tags: Vec<RawTag<'a>> = Vec::new();
    let mut remaining = entries.iter().peekable();
    while let Some(entry) = remaining.next() {
        if let Some(next) = remaining.peek()
            && let Some(key) = entry.value_of("Key").or(next.value_of("Key"))
            && let Some(value) = entry.value_of("Value").or(next.value_of("Value"))
        {
            tags.push(RawTag {
                key,
                value: Some(value),
            });
            remaining.next();
        } else {
            tags.push(*entry);
        }
    }
    let has_joined = tags.len() < entries.len();
    has_joined.then_some(tags)
}

/// Splits the text at every separator outside quotes, and skips empty entries.
fn split_entries(text: &str, starts_with_separator: impl Fn(&str) -> bool) -> Vec<RawTag<'_>> {
    let mut entries = Vec::new();
    let mut remaining = Some(text);
    while let Some(text) = remaining {
        let (entry, rest) = split_once_unquoted(text, &starts_with_separator);
        if !entry.trim().is_empty() {
            entries.push(RawTag::parse(entry.trim()));
        }
        remaining = rest;
    }
    entries
}

/// Splits the text around the first separator outside quotes. A quote counts only at the start of
/// a key or value, so that an apostrophe stays text.
fn split_once_unquoted(
    text: &str,
    starts_with_separator: impl Fn(&str) -> bool,
) -> (&str, Option<&str>) {
    let mut quoted_until = 0;
    let mut may_open_quote = true;
    for (index, c) in text.char_indices() {
        if index < quoted_until {
            continue;
        }
        let rest = &text[index..];
        if starts_with_separator(rest) {
            return (&text[..index], Some(&rest[c.len_utf8()..]));
        }
        if may_open_quote
            && let Some((_, after)) = split_quoted(rest)
            && !after.starts_with(char::is_alphanumeric)
        {
            quoted_until = text.len() - after.len();
        }
        if !c.is_whitespace() {
            may_open_quote = c == '=';
        }
    }
    (text, None)
}

/// If the text starts with a quoted string, returns its content and the text after it.
fn split_quoted(text: &str) -> Option<(&str, &str)> {
    QUOTES
        .iter()
        .find_map(|&(open, close)| text.strip_prefix(open)?.split_once(close))
}

/// Removes the quotes if they enclose the whole text.
pub(super) fn unquote(text: &str) -> &str {
    match split_quoted(text) {
        Some((content, "")) => content,
        _ => text,
    }
}
