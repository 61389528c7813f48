//! The files that contain protobuf messages as JSON, as etcd-manager writes and reads them
//! (`pkg/apis/etcd`, protojson).
//!
//! etcd-manager writes them with an indentation of two spaces and without a newline at the end. It
//! leaves out empty values and 0, and writes 64-bit numbers as strings. Some of its builds write a
//! second space after each colon, because protojson's output is not meant to be compared. So we
//! write one of the two forms, and never compare files.

mod cluster_spec;
mod command;
mod malformed;
mod message;
mod meta;

pub use cluster_spec::ClusterSpec;
pub use command::restore_command;
pub use malformed::{MOST_BYTES, Malformed};
pub use meta::Meta;
use serde::Serialize;

/// A message as etcd-manager writes it.
#[expect(
    clippy::expect_used,
    reason = "an empty file must never be written instead"
)]
fn written(message: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec_pretty(message).expect("JSON can represent texts and numbers")
}
