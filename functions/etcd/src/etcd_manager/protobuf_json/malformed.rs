//! Why a file is invalid.

/// The largest file with such a message that is read, in bytes. They have some hundred bytes.
pub const MOST_BYTES: usize = 64 << 10;
/// The most characters that an error shows of an unknown field.
const MOST_SHOWN: usize = 64;

/// Why etcd-manager would refuse a file, or could not use it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// It has more bytes than the limit.
    #[error("{0} bytes, more than any such file has")]
    TooLarge(usize),
    /// It is not JSON, for this reason.
    #[error("no JSON: {0}")]
    NotJson(String),
    /// It is not a JSON object.
    #[error("not a JSON object")]
    NotAnObject,
    /// It has an unknown field, for which etcd-manager refuses the whole message.
    #[error("the field `{0}`, which etcd-manager does not know")]
    Unknown(String),
    /// It has a field twice, perhaps in both spellings. etcd-manager refuses the whole message for
    /// that.
    #[error("{0}: is there twice, which etcd-manager refuses")]
    Twice(&'static str),
    /// A field has an invalid value.
    #[error("{field}: not {expected}")]
    Invalid {
        /// The field.
        field: &'static str,
        /// The expected value.
        expected: &'static str,
    },
    /// A required field is missing or empty.
    #[error("{0}: is missing")]
    Missing(&'static str),
}

impl Malformed {
    pub(super) fn unknown(field: &str) -> Self {
        let field: String = field.chars().take(MOST_SHOWN).collect();
        Self::Unknown(field.escape_default().to_string())
    }
}
