//! An object as the API server stored it.

use std::collections::BTreeSet;
use std::fmt;

use etcd_backup_core::model::ec2::printable;
use serde_json::Value;

use super::decode::Decoder;
use super::encryption::Sealed;
use super::json::{self, NotRead};
use super::names;
use etcd_backup_etcd::protobuf::{self, fields};

/// An object that was read.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Stored {
    pub(crate) object: Value,
    /// The names of what it has that this version cannot read.
    pub(crate) unknown: BTreeSet<String>,
}

/// Why the value of a key gives no object.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(crate) enum NoObject {
    /// An object of a kind that this version does not know, such as `Route`.
    #[error("{} is a kind that this version cannot read", printable::sentence(&.0.to_string()))]
    Unknown(Kind),
    #[error("{0}")]
    Encrypted(Sealed),
    /// No object: Calico, Cilium and the API server itself store other things.
    #[error("cannot be read")]
    Other,
    /// It has this many levels, more than are read.
    #[error("cannot be read, because {}", NotRead::TooDeep(*.0))]
    TooDeep(usize),
    /// It claims to be an object.
    #[error("cannot be read")]
    Malformed,
}

/// The type of an object.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Kind {
    /// Such as `apps/v1`.
    pub api_version: String,
    /// Such as `Deployment`.
    pub kind: String,
}

/// Which object it is.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Identity {
    /// Its type.
    pub kind: Kind,
    /// `None` for a cluster-wide object.
    pub namespace: Option<String>,
    /// Its name.
    pub name: String,
}

/// What stands before an object in protobuf.
pub(crate) const PROTOBUF: &[u8] = b"k8s\0";
pub(crate) const ENCRYPTED: &[u8] = b"k8s:enc:";
/// How objects begin in JSON, and in CBOR, which this version cannot read.
const OTHER_FORMS: [&[u8]; 3] = [br#"{"apiVersion""#, br#"{"kind""#, b"\xd9\xd9\xf7"];

/// Whether a value begins as the API server's objects do.
pub(crate) fn is_object(value: &[u8]) -> bool {
    [PROTOBUF, ENCRYPTED]
        .iter()
        .chain(&OTHER_FORMS)
        .any(|beginning| value.starts_with(beginning))
}

/// Whether a value may be an object of the core group, whose `apiVersion` is `v1`. Its first bytes
/// show it for most.
pub(crate) fn may_be_of_core(value: &[u8]) -> bool {
    match (
        value.strip_prefix(PROTOBUF),
        value.strip_prefix(br#"{"apiVersion":""#),
    ) {
        (Some([0x0a, _, 0x0a, length, ..]), _) => *length == 2,
        (_, Some(version)) => version.starts_with(b"v1\""),
        _ => is_object(value),
    }
}

impl Kind {
    /// Whether the object itself has said what it is. Otherwise this is the resource in its key,
    /// without a version.
    pub(crate) fn is_known(&self) -> bool {
        !self.api_version.is_empty()
    }

    /// Such as `apps`. It is empty for `v1`.
    pub(crate) fn group(&self) -> &str {
        self.api_version
            .split_once('/')
            .map_or("", |(group, _)| group)
    }

    /// Its name, if Kubernetes itself defines it. A custom resource can be called `Job` too, also
    /// in a group of `k8s.io`.
    pub(crate) fn built_in(&self) -> &str {
        if names::is_built_in(self.group()) {
            &self.kind
        } else {
            ""
        }
    }
}

impl Stored {
    /// Reads a value.
    pub(crate) fn read(value: &[u8]) -> Result<Self, NoObject> {
        if value.starts_with(PROTOBUF) {
            return of_protobuf(value);
        }
        if let Some(sealed) = value.strip_prefix(ENCRYPTED) {
            return Err(NoObject::Encrypted(Sealed::of(sealed)));
        }
        match json::parse(value) {
            Err(NotRead::TooDeep(levels)) => Err(NoObject::TooDeep(levels)),
            Ok(object) if object["apiVersion"].is_string() && object["kind"].is_string() => {
                Ok(Self {
                    object,
                    unknown: BTreeSet::new(),
                })
            }
            Err(_) if is_object(value) => Err(NoObject::Malformed),
            _ => Err(NoObject::Other),
        }
    }
}

/// The type and the object in protobuf: `runtime.Unknown`.
pub(crate) fn opened(value: &[u8]) -> Option<(Kind, &[u8])> {
    let envelope = value.strip_prefix(PROTOBUF)?;
    let (mut kind, mut raw) = (Kind::default(), &[][..]);
    for field in fields(envelope) {
        match field.ok()? {
            (1, of) => {
                for field in fields(protobuf::bytes(of).ok()?) {
                    let (number, text) = field.ok()?;
                    let text = String::from_utf8_lossy(protobuf::bytes(text).ok()?).into_owned();
                    match number {
                        1 => kind.api_version = text,
                        2 => kind.kind = text,
                        _ => {}
                    }
                }
            }
            (2, object) => raw = protobuf::bytes(object).ok()?,
            _ => {}
        }
    }
    Some((kind, raw))
}

fn of_protobuf(value: &[u8]) -> Result<Stored, NoObject> {
    let (kind, raw) = opened(value).ok_or(NoObject::Malformed)?;
    let Some(message) = names::of_object(&kind.api_version, &kind.kind) else {
        return Err(NoObject::Unknown(kind));
    };
    let mut decoder = Decoder::default();
    let Ok(mut object) = decoder.message(raw, &kind.kind, message) else {
        return Err(decoder
            .too_deep
            .map_or(NoObject::Malformed, NoObject::TooDeep));
    };
    object.insert("apiVersion".to_owned(), kind.api_version.into());
    object.insert("kind".to_owned(), kind.kind.into());
    Ok(Stored {
        object: object.into(),
        unknown: decoder.unknown,
    })
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.kind, self.api_version)
    }
}

/// `Deployment payments/checkout`.
impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let namespace = self
            .namespace
            .as_ref()
            .map(|namespace| format!("{namespace}/"))
            .unwrap_or_default();
        write!(f, "{} {namespace}{}", self.kind.kind, self.name)
    }
}
