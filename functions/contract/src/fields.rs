//! Names and descriptions of the fields in manual events.

use std::collections::BTreeMap;

use super::defaults::DefaultValue;
use crate::{export, objects, restore};

/// Other names for fields in every event that has them, as Terraform and the AWS CLI spell them.
pub const FIELD_ALIASES: [(&str, FieldName); 3] = [
    ("snapshot_id", crate::field!(restore.snapshot)),
    ("SnapshotId", crate::field!(restore.snapshot)),
    ("availability_zone", crate::field!(restore.zone)),
];

/// The name of an event field, created with [`field!`](crate::field).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct FieldName(&'static str);

impl FieldName {
    /// Wraps a name that [`field!`](crate::field) has checked at compile time.
    #[doc(hidden)]
    #[must_use]
    pub const fn checked(name: &'static str) -> Self {
        Self(name)
    }

    /// Returns the name as it appears in the event.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.0
    }
}

/// Expands to the name of an event field, as in `field!(restore.members)`. Fails to compile if the
/// function's event has no such field.
#[macro_export]
macro_rules! field {
    ($function:ident . $field:ident) => {{
        let _ = ::std::mem::offset_of!($crate::$function::Event, $field);
        $crate::fields::FieldName::checked(stringify!($field))
    }};
}

/// Field names that exist only as CLI flags.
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

/// Field names that appear only in scheduled events.
pub mod schedule {
    use super::FieldName;

    /// The time field of the standard EventBridge event.
    pub const TIME: FieldName = FieldName("time");
    /// The time field of the custom input that EventBridge Scheduler can send.
    pub const SCHEDULED_TIME: FieldName = FieldName("scheduled_time");
}

/// Metadata about an event field, for programs that build events.
#[derive(Debug, Clone, Copy)]
pub struct EventField {
    /// The field's JSON key.
    pub name: FieldName,
    /// The field's JSON type.
    pub kind: FieldKind,
    /// The field's default, or `None` if omitting the field needs no explanation.
    pub default: Option<DefaultValue>,
    /// The field's description in Markdown. Links are relative to `docs/reference`.
    pub about: &'static str,
}

/// The JSON type of an event field, as far as typed input is converted to it.
#[derive(Debug, Clone, Copy)]
pub enum FieldKind {
    /// `true` or `false`.
    Switch,
    /// A whole number, up to this maximum.
    Number(u64),
    /// Another event, with these fields.
    Event(&'static [EventField]),
    /// A list of more events with the same fields.
    Parts,
    /// A list of strings.
    List,
    /// A string for each member.
    ByMember,
    /// A string, or nested lists of strings.
    Text,
}

/// A type that an event field can have.
pub(crate) trait FieldType {
    const KIND: FieldKind = FieldKind::Text;
}

impl FieldType for bool {
    const KIND: FieldKind = FieldKind::Switch;
}

impl FieldType for u32 {
    const KIND: FieldKind = FieldKind::Number(Self::MAX as u64);
}

impl FieldType for u64 {
    const KIND: FieldKind = FieldKind::Number(Self::MAX);
}

impl FieldType for Box<restore::Event> {
    const KIND: FieldKind = FieldKind::Event(restore::Event::FIELDS);
}

impl FieldType for Vec<restore::Event> {
    const KIND: FieldKind = FieldKind::Parts;
}

impl FieldType for Vec<String> {
    const KIND: FieldKind = FieldKind::List;
}

impl FieldType for BTreeMap<String, String> {
    const KIND: FieldKind = FieldKind::ByMember;
}

impl FieldType for String {}
impl FieldType for Vec<Vec<String>> {}
impl FieldType for export::Mode {}
impl FieldType for objects::Mode {}
impl FieldType for restore::Mode {}

/// Replaces each Markdown link with its link text.
#[must_use]
pub fn strip_links(markdown: &str) -> String {
    // After splitting at `](`, every part except the last ends with a link's `[text`, and every
    // part except the first begins with a link's `target)`.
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
