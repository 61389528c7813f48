//! Events that are sent by hand.

use std::collections::BTreeMap;
use std::{fmt, io};

use serde::Serialize;
use serde_json::ser::{Formatter, Serializer};

/// JSON on one line, with a space after each colon and comma, for messages.
pub(crate) struct OnOneLine<T>(pub(crate) T);

impl<T: Serialize> fmt::Display for OnOneLine<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut json = Vec::new();
        self.0
            .serialize(&mut Serializer::with_formatter(&mut json, OneLine))
            .map_err(|_| fmt::Error)?;
        f.write_str(&String::from_utf8_lossy(&json))
    }
}

/// The name of a field of an event. [`field!`](crate::field) makes one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct FieldName(&'static str);

impl FieldName {
    /// For [`field!`](crate::field), which checks the name.
    #[doc(hidden)]
    #[must_use]
    pub const fn checked(name: &'static str) -> Self {
        Self(name)
    }

    /// As it stands in the event.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.0
    }
}

impl From<&'static str> for FieldName {
    fn from(name: &'static str) -> Self {
        Self(name)
    }
}

/// The name of a field in the event of a function, such as `field!(restore.members)`. If that event
/// has no such field, it does not compile.
#[macro_export]
macro_rules! field {
    ($function:ident . $field:ident) => {{
        let _ = ::std::mem::offset_of!($crate::contract::$function::Event, $field);
        $crate::contract::fields::FieldName::checked(stringify!($field))
    }};
}

/// The names of the fields that only the terminal takes, as flags.
pub mod flag {
    use super::FieldName;

    /// `--again`
    pub const AGAIN: FieldName = FieldName("again");
    /// `--at`
    pub const AT: FieldName = FieldName("at");
    /// `--encryption-config`
    pub const ENCRYPTION_CONFIG: FieldName = FieldName("encryption_config");
    /// `--helm-release`
    pub const HELM_RELEASE: FieldName = FieldName("helm_release");
    /// `--other-cluster`
    pub const OTHER_CLUSTER: FieldName = FieldName("other_cluster");
    /// `--to-at`
    pub const TO_AT: FieldName = FieldName("to_at");
    /// `--yes`
    pub const YES: FieldName = FieldName("yes");
}

/// A field of an event, for programs that send it.
#[derive(Debug, Clone, Copy)]
pub struct Field {
    /// Its name.
    pub name: &'static str,
    /// What it means if it is absent, in Markdown.
    pub default: &'static str,
    /// What it means, in Markdown. Links are relative to `docs/reference`.
    pub about: &'static str,
    /// What it contains.
    pub kind: Kind,
}

/// Markdown without its links: their text alone.
#[must_use]
pub fn without_links(markdown: &str) -> String {
    let mut parts = markdown.split("](");
    let first = parts.next().unwrap_or_default().to_owned();
    let text = parts.fold(first, |text, rest| {
        let (before, name) = text.rsplit_once('[').unwrap_or((&text, ""));
        let after = rest.split_once(')').map_or("", |(_, after)| after);
        format!("{before}{name}{after}")
    });
    text.trim().to_owned()
}

/// What a field contains.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A text.
    Text,
    /// `true` or `false`.
    Switch,
    /// A whole number.
    Number,
    /// One of these names.
    Name(&'static [&'static str]),
    /// Several texts.
    List,
    /// A text for each member.
    ByMember,
    /// Lists. Only answers contain such a field.
    Lists,
}

/// As an error lists it.
impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Text => "text",
            Self::Switch => "true|false",
            Self::Number => "number",
            Self::Name(names) => return write!(f, "\"{}\"", names.join("\"|\"")),
            Self::List => "[text, …]",
            Self::ByMember => "{member: text, …}",
            Self::Lists => "[[text, …], …]",
        })
    }
}

/// The type of a field.
pub(crate) trait Typed {
    const KIND: Kind;
}

macro_rules! kinds {
    ($($type:ty => $kind:ident,)+) => {
        $(impl Typed for $type {
            const KIND: Kind = Kind::$kind;
        })+
    };
}

kinds! {
    String => Text,
    bool => Switch,
    u32 => Number,
    Vec<String> => List,
    BTreeMap<String, String> => ByMember,
    Vec<Vec<String>> => Lists,
}

struct OneLine;

impl Formatter for OneLine {
    fn begin_array_value<W: ?Sized + io::Write>(
        &mut self,
        writer: &mut W,
        first: bool,
    ) -> io::Result<()> {
        if first {
            Ok(())
        } else {
            writer.write_all(b", ")
        }
    }

    fn begin_object_key<W: ?Sized + io::Write>(
        &mut self,
        writer: &mut W,
        first: bool,
    ) -> io::Result<()> {
        self.begin_array_value(writer, first)
    }

    fn begin_object_value<W: ?Sized + io::Write>(&mut self, writer: &mut W) -> io::Result<()> {
        writer.write_all(b": ")
    }
}

/// Makes an event of which every field may be absent. An unknown field is refused.
macro_rules! event {
    ($(#[$about:meta])* pub struct $event:ident { $($(#[doc = $doc:literal])+ $field:ident: $type:ty $(= $default:literal)?,)+ }) => {
        $(#[$about])*
        #[derive(Debug, Clone, PartialEq, Eq, Default, serde::Deserialize, serde::Serialize)]
        #[cfg_attr(test, derive(schemars::JsonSchema))]
        #[serde(default, deny_unknown_fields)]
        pub struct $event {
            $($(#[doc = $doc])+ #[serde(skip_serializing_if = "Option::is_none")] pub $field: Option<$type>,)+
        }

        impl $event {
            /// Its fields.
            pub const FIELDS: &[$crate::contract::fields::Field] = &[$($crate::contract::fields::Field {
                name: stringify!($field),
                default: concat!($($default)?),
                about: concat!($($doc),+),
                kind: <$type as $crate::contract::fields::Typed>::KIND,
            },)+];

            /// This event, with the other's fields where it has none.
            #[must_use]
            pub fn or(self, other: Self) -> Self {
                Self { $($field: self.$field.or(other.$field),)+ }
            }

            /// The names of the fields that are present.
            pub fn present(&self) -> impl Iterator<Item = &'static str> {
                let fields = [$((stringify!($field), self.$field.is_some()),)+];
                fields.into_iter().filter(|(_, present)| *present).map(|(name, _)| name)
            }
        }

        /// The event as JSON, as an operator sends it.
        impl std::fmt::Display for $event {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                $crate::contract::fields::OnOneLine(self).fmt(f)
            }
        }
    };
}
