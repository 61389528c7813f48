//! The message parts that each front end renders differently, and their wording in Lambda
//! responses.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::shell::Shell;
use crate::fields::FieldName;
use crate::one_line::InlineJson;
use crate::recover::Recover;
use crate::{backup, export, objects, restore, verify};

/// A part of a message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Part {
    /// The field that an error refers to, placed at the start of the message.
    About(String),
    /// The name of a field.
    Field(String),
    /// Fields with their values.
    Fields(Fields),
    /// Advice to change a setting to this value. The requests suggested in the same message require
    /// that setting.
    Setting {
        /// The name of the environment variable.
        name: String,
        /// The suggested value.
        value: String,
    },
    /// An action to perform with this tool.
    Do(Remedy),
    /// A command for another tool. Always ends its sentence.
    Run(Shell),
}

/// An action that the operator can take next with this tool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Remedy {
    /// Send this request. Always ends its sentence.
    Send(Box<Request>),
    /// Plan a recovery with these flags. Always ends its sentence.
    Recover(Box<Recover>),
    /// Resend the same request, with these fields added.
    Again(Fields),
    /// Plan the same restore again, with these fields added.
    PlanAgain(Fields),
    /// Send the same plan to the `restore` function, which has the permissions to check whether a
    /// policy would deny the restore.
    AskRestore,
    /// Send the `apply` event of this response, which restores the volumes.
    Apply,
    /// Send the `apply` event of this response, which writes the restore command for etcd-manager.
    WriteCommand,
    /// Send the `then` event from the response to the apply, which applies the next stage.
    NextStage,
    /// Send the `undo` event from the response to the apply.
    Undo,
}

impl Remedy {
    /// Returns the advice to resend the same request.
    #[must_use]
    pub fn again() -> Self {
        Self::Again(Fields::default())
    }

    /// Returns the advice to plan again with the same fields.
    #[must_use]
    pub fn plan_again() -> Self {
        Self::PlanAgain(Fields::default())
    }

    /// Returns the advice to send this event to its function.
    pub fn send(event: impl Into<Request>) -> Self {
        Self::Send(Box::new(event.into()))
    }
}

macro_rules! requests {
    ($($variant:ident $function:ident)+) => {
        /// An event, keyed by the name of its schema.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        #[cfg_attr(test, derive(schemars::JsonSchema))]
        #[serde(rename_all = "snake_case")]
        pub enum Request {
            $(#[doc = concat!("An event of `", stringify!($function), "`.")]
            $variant(#[cfg_attr(test, schemars(with = "Map<String, Value>"))] $function::Event),)+
        }

        $(impl From<$function::Event> for Request {
            fn from(event: $function::Event) -> Self {
                Self::$variant(event)
            }
        })+

        impl Request {
            /// Returns the event's fields.
            #[must_use]
            pub fn fields(&self) -> Fields {
                match self {
                    $(Self::$variant(event) => fields(event),)+
                }
            }
        }
    };
}

requests! { Backup backup Restore restore Verify verify Export export Objects objects }

impl Request {
    /// Returns the name of the least privileged function that handles this request.
    #[must_use]
    pub fn function(&self) -> &'static str {
        match self {
            Self::Backup(_) => "backup",
            Self::Restore(event)
                if matches!(event.mode, Some(restore::Mode::Apply | restore::Mode::Undo)) =>
            {
                "restore"
            }
            Self::Restore(_) => "plan",
            Self::Verify(_) => "verify",
            Self::Export(_) => "export",
            Self::Objects(_) => "objects",
        }
    }
}

/// Formats the event as an operator pastes and edits it.
impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Backup(event) => event.fmt(f),
            Self::Restore(event) => event.with_name_list().fmt(f),
            Self::Verify(event) => event.fmt(f),
            Self::Export(event) => event.fmt(f),
            Self::Objects(event) => event.fmt(f),
        }
    }
}

/// A subset of an event's fields, with their values.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Fields(pub Map<String, Value>);

/// Returns the fields that are set in this event.
#[must_use]
pub fn fields(event: &impl Serialize) -> Fields {
    match json!(event) {
        Value::Object(fields) => Fields(fields),
        _ => Fields::default(),
    }
}

/// Returns a single field with this value.
#[must_use]
pub fn field_value(field: FieldName, value: impl Serialize) -> Fields {
    let name = field.as_str().to_owned();
    Fields([(name, json!(value))].into_iter().collect())
}

/// Returns a single boolean field set to `true`.
#[must_use]
pub fn enabled_flag(field: FieldName) -> Fields {
    field_value(field, true)
}

impl From<FieldName> for Part {
    fn from(field: FieldName) -> Self {
        Self::Field(field.as_str().to_owned())
    }
}

impl From<Remedy> for Part {
    fn from(remedy: Remedy) -> Self {
        Self::Do(remedy)
    }
}

impl From<Recover> for Part {
    fn from(command: Recover) -> Self {
        Self::Do(Remedy::Recover(Box::new(command)))
    }
}

impl From<Fields> for Part {
    fn from(fields: Fields) -> Self {
        Self::Fields(fields)
    }
}

impl From<Shell> for Part {
    fn from(command: Shell) -> Self {
        Self::Run(command)
    }
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::About(name) => write!(f, "{name}: "),
            Self::Field(name) => write!(f, "`{name}`"),
            Self::Fields(fields) => fields.fmt(f),
            Self::Setting { name, value } => write!(
                f,
                "set the `{}` stack parameter to `{value}`",
                parameter_name(name)
            ),
            Self::Do(remedy) => remedy.fmt(f),
            Self::Run(command) => write!(f, "`{command}`"),
        }
    }
}

/// Converts an environment variable's name to its stack parameter, such as `FOREIGN_SNAPSHOTS` to
/// `ForeignSnapshots`.
fn parameter_name(variable: &str) -> String {
    let mut parameter = String::new();
    for word in variable.split('_') {
        let mut letters = word.chars();
        parameter.extend(letters.next());
        parameter.push_str(&letters.as_str().to_ascii_lowercase());
    }
    parameter
}

impl fmt::Display for Fields {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut pairs = Vec::new();
        for (name, value) in &self.0 {
            pairs.push(format!("\"{name}\": {}", InlineJson(value)));
        }
        write!(f, "`{}`", pairs.join(", "))
    }
}

impl fmt::Display for Remedy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Send(request) => write!(
                f,
                "send this to the `{}` function: {request}",
                request.function()
            ),
            Self::Recover(command) => write!(
                f,
                "send {} to the `recover` function (requires `Recover=on` and `Store`), or run \
                 `{command}`",
                InlineJson(command)
            ),
            Self::Again(fields) if fields.0.is_empty() => f.write_str("send the same event again"),
            Self::Again(fields) => write!(f, "send the event with {fields}"),
            Self::PlanAgain(fields) if fields.0.is_empty() => f.write_str("plan again"),
            Self::PlanAgain(fields) => write!(f, "plan again with {fields}"),
            Self::AskRestore => f.write_str(
                "send the event under `plan` of this response to the `restore` function",
            ),
            Self::Apply => f.write_str(
                "send the event under `apply` of this response to the `restore` function",
            ),
            Self::WriteCommand => {
                f.write_str("send the event under `apply` of this response to this function")
            }
            Self::NextStage => f.write_str("send the event under `then` of the apply response"),
            Self::Undo => f.write_str("send the event under `undo`"),
        }
    }
}
