//! The parts of a message that depend on where the operator works, and how the functions say them.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::shell::Shell;
use super::text::Text;
use crate::fields::FieldName;
use crate::one_line::OnOneLine;
use crate::recover::Recover;
use crate::{backup, export, objects, restore, verify};

/// A part of a message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Part {
    /// The field that an error is about, at its beginning.
    About(String),
    /// The name of a field.
    Field(String),
    /// Fields with their values.
    Fields(Fields),
    /// The advice to give a setting this value. The requests that the same message suggests need
    /// that setting.
    Setting {
        /// The variable.
        name: String,
        /// Its value.
        value: String,
    },
    /// Something to ask of this tool.
    Do(Remedy),
    /// A command of another tool. It is the last part of its sentence.
    Run(Shell),
}

/// What the operator can ask of this tool next.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Remedy {
    /// Send this request. It is the last part of its sentence.
    Send(Box<Request>),
    /// Plan a recovery with these flags. It is the last part of its sentence.
    Recover(Box<Recover>),
    /// The same request once more, with these fields if there are any.
    Again(Fields),
    /// A new plan of the same restore, with these fields if there are any.
    PlanAgain(Fields),
    /// Send the same plan to the function `restore`, which may ask EC2 whether a policy would deny
    /// the restore.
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
    /// The same request once more.
    #[must_use]
    pub fn again() -> Self {
        Self::Again(Fields::default())
    }

    /// A new plan with the same fields.
    #[must_use]
    pub fn plan_again() -> Self {
        Self::PlanAgain(Fields::default())
    }

    /// This event, for the function that it belongs to.
    pub fn send(event: impl Into<Request>) -> Self {
        Self::Send(Box::new(event.into()))
    }
}

macro_rules! requests {
    ($($variant:ident $function:ident)+) => {
        /// An event, under the name of its schema.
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
            /// The fields of its event.
            #[must_use]
            pub fn fields(&self) -> Fields {
                match self {
                    $(Self::$variant(event) => fields(event),)+
                }
            }
        }

        impl fmt::Display for Request {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self {
                    $(Self::$variant(event) => event.fmt(f),)+
                }
            }
        }

    };
}

requests! { Backup backup Restore restore Verify verify Export export Objects objects }

impl Request {
    /// The function that answers it, and may do least.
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

/// Some fields of an event, with their values.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Fields(pub Map<String, Value>);

/// The fields that this event has.
#[must_use]
pub fn fields(event: &impl Serialize) -> Fields {
    match json!(event) {
        Value::Object(fields) => Fields(fields),
        _ => Fields::default(),
    }
}

/// A field with this value.
#[must_use]
pub fn valued(field: FieldName, value: impl Serialize) -> Fields {
    let name = field.as_str().to_owned();
    Fields([(name, json!(value))].into_iter().collect())
}

/// A field that is `true`.
#[must_use]
pub fn switch(field: FieldName) -> Fields {
    valued(field, true)
}

/// What is wrong with a field.
#[must_use]
pub fn about(field: FieldName, what: impl Into<Text>) -> Text {
    crate::text![Part::About(field.as_str().to_owned()), what]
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
                parameter(name)
            ),
            Self::Do(remedy) => remedy.fmt(f),
            Self::Run(command) => write!(f, "`{command}`"),
        }
    }
}

/// The stack's parameter for a variable: `ForeignSnapshots` for `FOREIGN_SNAPSHOTS`.
fn parameter(variable: &str) -> String {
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
            pairs.push(format!("\"{name}\": {}", OnOneLine(value)));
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
                "send {} to the `recover` function (requires `Recover=on`), or run `{command}`",
                OnOneLine(command)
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
