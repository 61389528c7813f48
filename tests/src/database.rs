//! Writes an etcd snapshot file with arbitrary keys, one page at a time, so that it can be larger
//! than memory.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::FileExt;
use std::path::Path;

use etcd_writers::database::{self, REVISIONS_PER_LEAF};
use etcd_writers::kubernetes::encode_envelope;
use etcd_writers::mvcc::KeyValueSpec;
use etcd_writers::protobuf::{message, text};
use ring::digest::{Context, Digest, SHA256};

/// Encodes a `ConfigMap` as the API server stores it.
pub fn config_map(namespace: &str, name: &str, data: &[(&str, &str)]) -> Vec<u8> {
    let mut object = message(1, &[text(1, name), text(3, namespace)]);
    for (key, value) in data {
        object.extend(message(2, &[text(1, key), text(2, value)]));
    }
    encode_envelope("v1", "ConfigMap", &object)
}

/// Writes a database with the given keys and values, followed by its checksum.
pub fn write(path: &Path, values: impl IntoIterator<Item = (String, Vec<u8>)>) {
    let revisions = values
        .into_iter()
        .zip(2_u64..)
        .map(|((key, value), revision)| {
            KeyValueSpec::new(key.as_bytes(), &value).at_revision(revision)
        });
    let file = database::write(path, revisions, REVISIONS_PER_LEAF, &[])
        .expect("the db should be written");
    let length = file
        .metadata()
        .expect("the file should have metadata")
        .len();
    file.write_all_at(file_sha256(path).as_ref(), length)
        .expect("the file should be writable");
}

fn file_sha256(path: &Path) -> Digest {
    let mut file = BufReader::new(File::open(path).expect("the file should open"));
    let mut sum = Context::new(&SHA256);
    loop {
        let chunk = file.fill_buf().expect("the file should be readable");
        if chunk.is_empty() {
            return sum.finish();
        }
        sum.update(chunk);
        let length = chunk.len();
        file.consume(length);
    }
}
