//! What stands around an object in a value of etcd, and says which form it has.

use etcd_backup_etcd::protobuf::{self, fields};

use crate::kinds::identity::Kind;

/// What stands before an object in protobuf.
pub(crate) const PROTOBUF: &[u8] = b"k8s\0";
pub(crate) const ENCRYPTED: &[u8] = b"k8s:enc:";
/// What stands before an object in CBOR, which this version cannot read.
pub(crate) const CBOR: &[u8] = b"\xd9\xd9\xf7";
/// How objects begin in JSON.
const JSON: [&[u8]; 2] = [br#"{"apiVersion""#, br#"{"kind""#];

/// Whether a value begins as the API server's objects do.
pub(crate) fn is_object(value: &[u8]) -> bool {
    [PROTOBUF, ENCRYPTED, CBOR]
        .iter()
        .chain(&JSON)
        .any(|beginning| value.starts_with(beginning))
}

/// Whether a value may be an object of the core group, whose `apiVersion` is `v1`. Its first bytes
/// show it for most.
pub(crate) fn may_be_of_core(value: &[u8]) -> bool {
    // The tag and the length of the type, and then those of the `apiVersion` in it.
    if let Some([0x0a, _, 0x0a, length, ..]) = value.strip_prefix(PROTOBUF) {
        return usize::from(*length) == "v1".len();
    }
    if let Some(version) = value.strip_prefix(br#"{"apiVersion":""#) {
        return version.starts_with(b"v1\"");
    }
    is_object(value)
}

/// In protobuf, every object has its metadata in this field, also one of an unknown kind.
pub(crate) const METADATA_FIELD: u64 = 1;

/// An object in protobuf with its type: `runtime.Unknown`.
pub(crate) struct Envelope<'v> {
    pub(crate) kind: Kind,
    /// The object's own message.
    pub(crate) message: &'v [u8],
}

impl<'v> Envelope<'v> {
    /// `None` if the value is not in protobuf, or is damaged.
    pub(crate) fn open(value: &'v [u8]) -> Option<Self> {
        let mut envelope = Self {
            kind: Kind::default(),
            message: &[],
        };
        for field in fields(value.strip_prefix(PROTOBUF)?) {
            match field.ok()? {
                (1, type_meta) => envelope.read_type_meta(protobuf::bytes(type_meta).ok()?)?,
                (2, message) => envelope.message = protobuf::bytes(message).ok()?,
                _ => {}
            }
        }
        Some(envelope)
    }

    fn read_type_meta(&mut self, type_meta: &[u8]) -> Option<()> {
        for field in fields(type_meta) {
            let (number, text) = field.ok()?;
            let text = String::from_utf8_lossy(protobuf::bytes(text).ok()?).into_owned();
            match number {
                1 => self.kind.api_version = text,
                2 => self.kind.kind = text,
                _ => {}
            }
        }
        Some(())
    }

    /// The message with the object's metadata.
    pub(crate) fn metadata(&self) -> Option<&'v [u8]> {
        let (_, metadata) = fields(self.message)
            .flatten()
            .find(|(number, _)| *number == METADATA_FIELD)?;
        protobuf::bytes(metadata).ok()
    }
}
