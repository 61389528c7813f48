//! The fields of the events that are sent by hand: their names, and what they contain.

use std::collections::BTreeMap;
use std::fmt;

use super::defaults::WhenAbsent;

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

/// The name of a field in the event of a function, such as `field!(restore.members)`. If that event
/// has no such field, it does not compile.
#[macro_export]
macro_rules! field {
    ($function:ident . $field:ident) => {{
        let _ = ::std::mem::offset_of!($crate::$function::Event, $field);
        $crate::fields::FieldName::checked(stringify!($field))
    }};
}

/// The names of the fields that only the terminal takes, as flags.
pub mod flag {
    use super::FieldName;

    /// `--again`
    pub const AGAIN: FieldName = FieldName("again");
    /// `--at`
    pub const AT: FieldName = FieldName("at");
    /// `--check-policies`
    pub const CHECK_POLICIES: FieldName = FieldName("check_policies");
    /// `--clean-up`
    pub const CLEAN_UP: FieldName = FieldName("clean_up");
    /// `--context`
    pub const CONTEXT: FieldName = FieldName("context");
    /// `--db`
    pub const DB: FieldName = FieldName("db");
    /// `--dry-run`
    pub const DRY_RUN: FieldName = FieldName("dry_run");
    /// `--earlier-db`
    pub const EARLIER_DB: FieldName = FieldName("earlier_db");
    /// `--encryption-config`
    pub const ENCRYPTION_CONFIG: FieldName = FieldName("encryption_config");
    /// `--fresh`
    pub const FRESH: FieldName = FieldName("fresh");
    /// `--helm-release`
    pub const HELM_RELEASE: FieldName = FieldName("helm_release");
    /// `--help`
    pub const HELP: FieldName = FieldName("help");
    /// `--kubeconfig`
    pub const KUBECONFIG: FieldName = FieldName("kubeconfig");
    /// `--other-cluster`
    pub const OTHER_CLUSTER: FieldName = FieldName("other_cluster");
    /// `--overwrite`
    pub const OVERWRITE: FieldName = FieldName("overwrite");
    /// `--since-revision`
    pub const SINCE_REVISION: FieldName = FieldName("since_revision");
    /// `--skip-store-check`
    pub const SKIP_STORE_CHECK: FieldName = FieldName("skip_store_check");
    /// `--to-at`
    pub const TO_AT: FieldName = FieldName("to_at");
    /// `--to-db`
    pub const TO_DB: FieldName = FieldName("to_db");
    /// `--until-revision`
    pub const UNTIL_REVISION: FieldName = FieldName("until_revision");
    /// `--verbose`
    pub const VERBOSE: FieldName = FieldName("verbose");
    /// `--yes`
    pub const YES: FieldName = FieldName("yes");
}

/// The names of the fields that only a schedule sends.
pub mod schedule {
    use super::FieldName;

    /// The time in the usual event of EventBridge.
    pub const TIME: FieldName = FieldName("time");
    /// The time in the input that EventBridge Scheduler can send instead.
    pub const SCHEDULED_TIME: FieldName = FieldName("scheduled_time");
}

/// A field of an event, for programs that send it.
#[derive(Debug, Clone, Copy)]
pub struct Field {
    /// Its name.
    pub name: FieldName,
    /// What it means if it is absent. `None` if its absence needs no explanation.
    pub default: Option<WhenAbsent>,
    /// What it means, in Markdown. Links are relative to `docs/reference`.
    pub about: &'static str,
    /// What it contains.
    pub kind: Kind,
}

/// Markdown without its links: their text alone.
#[must_use]
pub fn without_links(markdown: &str) -> String {
    // Each part but the last ends with `[text`, and each but the first begins with `target)`.
    let mut parts = markdown.split("](");
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        if let Some(bracket) = text.rfind('[') {
            text.remove(bracket);
        }
        if let Some((_target, after)) = part.split_once(')') {
            text.push_str(after);
        }
    }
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
    u64 => Number,
    Vec<String> => List,
    BTreeMap<String, String> => ByMember,
    Vec<Vec<String>> => Lists,
}
