//! Structured advice for the operator. Each message is written once, with a [`Part`] wherever it
//! names a field or suggests an action. Each front end renders those parts in its own way: as an
//! event, a button or a command.

mod blocks;
mod context;
mod join;
mod part;
mod precondition;
mod serde_adapters;
mod shell;
mod step;
mod subjects;
#[cfg(test)]
mod tests;
mod text;

pub use blocks::{CopyableCommand, MessageBlock};
pub use context::{with_command_region, with_docs_url};
pub use join::join;
pub use part::{Fields, Part, Remedy, Request, enabled_flag, field_value, fields};
pub use precondition::Precondition;
pub(crate) use serde_adapters::{as_error, as_words, serialize_stored};
pub use shell::{Shell, Tool, shell_quote};
pub use step::{Step, Steps};
pub use subjects::merge_messages;
pub use text::{Piece, Span, Text, field_error};
