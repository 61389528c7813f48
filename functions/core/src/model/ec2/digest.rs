//! A digest of texts: 128 bits of SHA-256, in hex. An apply contains its plan's digest, and a
//! snapshot's description that of its marks.

use sha2::{Digest as _, Sha256};

/// No UTF-8 text contains this byte.
const TERMINATOR: u8 = 0xff;

/// A digest under construction.
pub(crate) struct Digest(Sha256);

impl Digest {
    pub(crate) fn new() -> Self {
        Self(Sha256::new())
    }

    /// Adds a text, or the bytes of one.
    pub(crate) fn bytes(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
        self.end();
    }

    /// Adds the text form of a value.
    pub(crate) fn text(&mut self, text: &impl ToString) {
        self.bytes(text.to_string().as_bytes());
    }

    /// Ends a text or a list, so that `ab`, `c` differs from `a`, `bc`.
    pub(crate) fn end(&mut self) {
        self.0.update([TERMINATOR]);
    }

    /// The first half of the SHA-256, in hex.
    pub(crate) fn finish(self) -> String {
        let digest = self.0.finalize();
        let half: [u8; 16] = std::array::from_fn(|n| digest[n]);
        format!("{:032x}", u128::from_be_bytes(half))
    }
}
