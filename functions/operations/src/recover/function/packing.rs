//! Packs a value into one short word, which a person can copy with its event.

use std::io::Read;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use flate2::Compression;
use flate2::read::{ZlibDecoder, ZlibEncoder};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;

/// The most bytes that a word unpacks to. The findings of 1,000 snapshots have half as many.
const MOST_BYTES: u64 = 1 << 20;

pub(super) fn pack(value: &impl Serialize) -> String {
    let json = json!(value).to_string();
    let mut packed = Vec::new();
    // Reading from memory cannot fail.
    drop(ZlibEncoder::new(json.as_bytes(), Compression::best()).read_to_end(&mut packed));
    URL_SAFE_NO_PAD.encode(packed)
}

/// `None` if the word is damaged, which zlib's checksum shows. Spaces from a broken line do no harm.
pub(super) fn unpack<T: DeserializeOwned>(word: &str) -> Option<T> {
    let word: String = word.split_whitespace().collect();
    let packed = URL_SAFE_NO_PAD.decode(word).ok()?;
    let mut json = Vec::new();
    ZlibDecoder::new(&packed[..])
        .take(MOST_BYTES)
        .read_to_end(&mut json)
        .ok()?;
    serde_json::from_slice(&json).ok()
}
