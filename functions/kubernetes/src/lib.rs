//! Kubernetes' objects in an etcd: what the API server had stored, without an API server.
//!
//! Sources:
//! `k8s.io/apimachinery/pkg/runtime/serializer/protobuf` (the form of a value), `k8s.io/apiserver` `pkg/storage/value/encrypt` (encrypted ones), and etcd's `mvccpb`
//! (the key, its revision and the value).

mod addresses;
mod compare;
mod decode;
mod definition;
mod encryption;
mod get;
mod head;
mod index;
pub mod json;
mod keys;
mod manifest;
mod metadata;
mod names;
mod notes;
mod object;
mod origin;
mod rules;
mod selector;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
pub mod undelete;
mod walk;
mod wanted;

pub use compare::{Contents, diff};
pub use encryption::Keys;
pub use get::{Form, Object};
pub use head::Head;
pub use index::{Index, NoIndex};
pub use metadata::Release;
pub use object::{Identity, Kind};
pub use selector::Selector;
pub use wanted::Wanted;
