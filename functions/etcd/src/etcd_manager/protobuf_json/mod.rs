//! The protobuf JSON files that etcd-manager reads and writes (`pkg/apis/etcd`, protojson).
//!
//! etcd-manager indents them by two spaces and writes no trailing newline. It omits empty and zero
//! values, and writes 64-bit numbers as strings. Some builds add a second space after each colon,
//! because protojson output is deliberately unstable. We therefore write one of the two forms and
//! never compare files.

mod cluster_spec;
mod command;
mod error;
mod message;
mod meta;

pub use cluster_spec::ClusterSpec;
pub use command::restore_command;
pub use error::{MAX_MESSAGE_BYTES, ProtoJsonError};
pub use meta::BackupMeta;
use serde::Serialize;

/// Serializes a message in etcd-manager's format.
#[expect(
    clippy::expect_used,
    reason = "an empty file must never be written instead"
)]
fn encode_message(message: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec_pretty(message).expect("strings and numbers should serialize")
}
