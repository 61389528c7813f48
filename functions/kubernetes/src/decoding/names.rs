//! The names that Kubernetes' messages and their fields have in JSON.

use std::collections::HashMap;
use std::sync::OnceLock;

/// `make kubernetes-names` writes it.
const TABLE: &str = include_str!("../names.txt");

/// The name of a field that JSON does not have: Go embeds its struct.
pub(crate) const EMBEDDED: &str = "^";

/// A message's fields.
pub(crate) type Message = Vec<Field>;

/// A field of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Field {
    pub(crate) number: u64,
    /// [`EMBEDDED`] if the fields of the message in it belong to this message.
    pub(crate) name: &'static str,
    pub(crate) shape: Shape,
    pub(crate) kind: ValueType,
    /// Zero means the same as nothing. The API server stores it, and its JSON leaves it out.
    pub(crate) omits_zero: bool,
}

/// How many values a field has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shape {
    One,
    List,
    Map,
}

/// The type of a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ValueType {
    Text,
    Switch,
    Number,
    Float,
    Bytes,
    /// A list of texts in a message of its own.
    Texts,
    Quantity,
    NumberOrText,
    Time,
    MicroTime,
    /// JSON, in a message of its own.
    Json,
    /// A schema, or something else in its place.
    SchemaOrSchemas,
    SchemaOrTexts,
    SchemaOrSwitch,
    Message(&'static str),
}

/// A line of the table, without the message's name.
struct Line {
    fields: &'static str,
    parsed: OnceLock<Message>,
}

/// The message with this name, such as `core.v1.Pod`. Its line is read when it is first needed.
pub(crate) fn message(name: &str) -> Option<&'static Message> {
    static LINES: OnceLock<HashMap<&'static str, Line>> = OnceLock::new();
    let line = LINES.get_or_init(lines_by_name).get(name)?;
    let parse = || line.fields.split(' ').filter_map(field).collect();
    Some(line.parsed.get_or_init(parse))
}

fn lines_by_name() -> HashMap<&'static str, Line> {
    let mut lines = HashMap::new();
    for line in TABLE.lines().filter(|line| !line.starts_with('#')) {
        let (name, fields) = line.split_once(' ').unwrap_or((line, ""));
        lines.insert(
            name,
            Line {
                fields,
                parsed: OnceLock::new(),
            },
        );
    }
    lines
}

/// The message of an object of this type, if Kubernetes itself defines it.
pub(crate) fn of_object(api_version: &str, kind: &str) -> Option<&'static Message> {
    let (group, version) = api_version.split_once('/').unwrap_or(("core", api_version));
    let package = match group {
        "internal.apiserver.k8s.io" => "apiserverinternal",
        group => group.split('.').next()?,
    };
    // A group of somebody else may begin alike.
    if group.contains('.') && !group.ends_with(".k8s.io") {
        return None;
    }
    message(&format!("{package}.{version}.{kind}"))
}

/// A field as the table writes it: its number, `[` for a list or `{` for a map, its type, `?` and
/// its name.
fn field(word: &'static str) -> Option<Field> {
    let (head, name) = word.split_once(':')?;
    let digits = head.bytes().take_while(u8::is_ascii_digit).count();
    let (number, kind) = head.split_at(digits);
    let omits_zero = kind.ends_with('?');
    let kind = kind.strip_suffix('?').unwrap_or(kind);
    let (shape, kind) = match kind.as_bytes().first()? {
        b'[' => (Shape::List, &kind[1..]),
        b'{' => (Shape::Map, &kind[1..]),
        _ => (Shape::One, kind),
    };
    let kind = match kind {
        "s" => ValueType::Text,
        "b" => ValueType::Switch,
        "i" => ValueType::Number,
        "d" => ValueType::Float,
        "y" => ValueType::Bytes,
        "w" => ValueType::Texts,
        "q" => ValueType::Quantity,
        "o" => ValueType::NumberOrText,
        "t" => ValueType::Time,
        "u" => ValueType::MicroTime,
        "j" => ValueType::Json,
        "a" => ValueType::SchemaOrSchemas,
        "p" => ValueType::SchemaOrTexts,
        "x" => ValueType::SchemaOrSwitch,
        message => ValueType::Message(message.strip_prefix('@')?),
    };
    Some(Field {
        number: number.parse().ok()?,
        name,
        shape,
        kind,
        omits_zero,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_line_is_read_and_every_message_exists() {
        for line in TABLE.lines().filter(|line| !line.starts_with('#')) {
            let mut words = line.split(' ');
            let read = message(words.next().expect("a name")).expect("a message");
            assert_eq!(read.len(), words.count(), "{line}");
            for field in read {
                assert!(
                    !matches!(field.kind, ValueType::Message(name) if message(name).is_none()),
                    "{field:?}"
                );
            }
        }
    }

    #[test]
    fn an_object_is_found_by_its_api_version() {
        for (api_version, kind) in [
            ("v1", "Pod"),
            ("apps/v1", "Deployment"),
            ("rbac.authorization.k8s.io/v1", "Role"),
            ("internal.apiserver.k8s.io/v1alpha1", "StorageVersion"),
            ("apiregistration.k8s.io/v1", "APIService"),
        ] {
            assert!(
                of_object(api_version, kind).is_some(),
                "{api_version} {kind}"
            );
        }
        for (api_version, kind) in [
            ("apps.openshift.io/v1", "Deployment"),
            ("v1", "Route"),
            ("", ""),
        ] {
            assert!(
                of_object(api_version, kind).is_none(),
                "{api_version} {kind}"
            );
        }
    }
}
