//! Encodes WAL requests, using the field numbers in etcd's `rpc.proto` and `raft_internal.proto`.

use etcd_writers::protobuf::{bytes, number};

pub(super) const NO_SPACE: u64 = 1;
pub(super) const CORRUPT: u64 = 2;

/// An encoded operation, for use as a standalone request or inside a transaction.
#[derive(Clone)]
pub(super) struct EncodedOperation {
    /// The field number in a `RequestOp`. The number in an `InternalRaftRequest` is two higher.
    field: u64,
    message: Vec<u8>,
}

impl EncodedOperation {
    pub(super) fn to_request(&self) -> Vec<u8> {
        request(self.field + 2, &self.message)
    }

    pub(super) fn with_number(mut self, field: u64, value: u64) -> Self {
        self.message.extend(number(field, value));
        self
    }

    pub(super) fn with_lease(self, lease: u64) -> Self {
        self.with_number(3, lease)
    }

    pub(super) fn with_ignore_value(self) -> Self {
        self.with_number(5, 1)
    }

    pub(super) fn with_ignore_lease(self) -> Self {
        self.with_number(6, 1)
    }
}

/// Encodes a request with a header, as etcd does.
pub(super) fn request(field: u64, message: &[u8]) -> Vec<u8> {
    [bytes(field, message), bytes(100, &number(1, 77))].concat()
}

pub(super) fn read_at(revision: u64) -> EncodedOperation {
    EncodedOperation {
        field: 1,
        message: [bytes(1, b"a"), number(4, revision)].concat(),
    }
}

pub(super) fn put(key: &str, value: &str) -> EncodedOperation {
    EncodedOperation {
        field: 2,
        message: [bytes(1, key.as_bytes()), bytes(2, value.as_bytes())].concat(),
    }
}

pub(super) fn delete(key: &str) -> EncodedOperation {
    delete_range(key, "")
}

pub(super) fn delete_range(key: &str, end: &str) -> EncodedOperation {
    EncodedOperation {
        field: 3,
        message: [bytes(1, key.as_bytes()), bytes(2, end.as_bytes())].concat(),
    }
}

pub(super) fn transaction(
    compares: &[Vec<u8>],
    success: &[EncodedOperation],
    failure: &[EncodedOperation],
) -> EncodedOperation {
    let mut message = Vec::new();
    for compare in compares {
        message.extend(bytes(1, compare));
    }
    for (field, branch) in [(2, success), (3, failure)] {
        for operation in branch {
            message.extend(bytes(field, &bytes(operation.field, &operation.message)));
        }
    }
    EncodedOperation { field: 4, message }
}

/// Builds a transaction without compares.
pub(super) fn unconditional_txn(operations: &[EncodedOperation]) -> EncodedOperation {
    transaction(&[], operations, &[])
}

/// Encodes a compare from text such as `version a = 1`, or `value a..c > x` for a range.
pub(super) fn compare(text: &str) -> Vec<u8> {
    let words: Vec<&str> = text.split(' ').collect();
    let position = |names: &[&str], word| {
        names
            .iter()
            .position(|name| *name == word)
            .expect("the word should be known") as u64
    };
    let target = position(
        &["version", "created", "modified", "value", "lease"],
        words[0],
    );
    let (key, end) = words[1].split_once("..").unwrap_or((words[1], ""));
    let result = position(&["=", ">", "<", "!="], words[2]);
    let operand = match words[3].parse() {
        Ok(operand) => number(4 + target, operand),
        Err(_) => bytes(4 + target, words[3].as_bytes()),
    };
    [
        number(1, result),
        number(2, target),
        bytes(3, key.as_bytes()),
        operand,
        bytes(64, end.as_bytes()),
    ]
    .concat()
}

pub(super) fn compact(revision: u64) -> Vec<u8> {
    request(7, &number(1, revision))
}

pub(super) fn grant(lease: u64) -> Vec<u8> {
    grant_with_ttl(60, lease)
}

pub(super) fn grant_with_ttl(seconds: u64, lease: u64) -> Vec<u8> {
    request(8, &[number(1, seconds), number(2, lease)].concat())
}

pub(super) fn revoke(lease: u64) -> Vec<u8> {
    request(9, &number(1, lease))
}

pub(super) fn raise_alarm(kind: u64, member: u64) -> Vec<u8> {
    request(
        10,
        &[number(1, 1), number(2, member), number(3, kind)].concat(),
    )
}

pub(super) fn disarm_alarm(kind: u64, member: u64) -> Vec<u8> {
    request(
        10,
        &[number(1, 2), number(2, member), number(3, kind)].concat(),
    )
}
