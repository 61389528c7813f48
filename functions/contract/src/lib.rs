//! The public API as Rust types: the functions' events, responses and notifications, and the names
//! of metrics, alarms and errors. `docs/reference` documents their meaning.
//!
//! This crate has no decision logic. The other crates produce these values, and expose no others.

/// Invokes a macro with the names of the functions that return JSON. Each has a module in this
/// crate with an `Event` and a `Response` type.
#[macro_export]
macro_rules! for_each_function {
    ($macro:ident) => {
        $macro! { backup copy restore recover verify export objects }
    };
}

#[macro_use]
mod event;
#[macro_use]
mod names;

pub mod advice;
pub mod alarm;
pub mod backup;
pub mod console;
pub mod copy;
pub mod defaults;
pub mod diagnosis;
#[cfg(test)]
mod documents;
pub mod error;
pub mod export;
pub mod fields;
pub mod findings;
pub mod humanize;
pub mod left_out;
pub mod links;
pub mod metric;
pub mod nothing;
pub mod notification;
pub mod objects;
mod one_line;
pub mod point;
pub mod position;
pub mod printable;
pub mod readiness;
pub mod recover;
#[cfg(test)]
mod released_formats;
pub mod restore;
pub mod status;
pub mod summary;
pub mod variable;
pub mod verify;
pub mod warning;
