//! A minimal protobuf decoder that iterates over a message's fields, as needed for etcd's WAL and
//! snapshots.

/// The wire-format value of a protobuf field.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ProtobufValue<'a> {
    /// A varint.
    Number(u64),
    /// A length-delimited value: a string, bytes or a nested message.
    Bytes(&'a [u8]),
    /// A fixed-width value. etcd's messages define none, so such fields are skipped.
    Fixed(&'a [u8]),
}

/// The error for an invalid protobuf message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MalformedProtobuf;

/// An iterator over a message's fields. It ends after the first error.
pub struct FieldIter<'a> {
    rest: &'a [u8],
}

/// Iterates over a message's field numbers and values.
#[must_use]
pub fn fields(message: &[u8]) -> FieldIter<'_> {
    FieldIter { rest: message }
}

impl<'a> Iterator for FieldIter<'a> {
    type Item = Result<(u64, ProtobufValue<'a>), MalformedProtobuf>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.rest.is_empty() {
            return None;
        }
        let field = self.read_field();
        if field.is_none() {
            self.rest = &[];
        }
        Some(field.ok_or(MalformedProtobuf))
    }
}

impl<'a> FieldIter<'a> {
    fn read_field(&mut self) -> Option<(u64, ProtobufValue<'a>)> {
        let (id, head, length) = parse_field_header(self.rest)?;
        self.take(length)?;
        Some(match head {
            FieldHeader::Number(number) => (id, ProtobufValue::Number(number)),
            FieldHeader::Bytes(length) => (
                id,
                ProtobufValue::Bytes(self.take(usize::try_from(length).ok()?)?),
            ),
            FieldHeader::Fixed(length) => (id, self.take(length).map(ProtobufValue::Fixed)?),
        })
    }

    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.rest.split_at_checked(length)?;
        self.rest = rest;
        Some(taken)
    }
}

/// Maximum length in bytes of a field header, which is two varints.
pub(crate) const MAX_FIELD_HEADER_LEN: usize = 20;

/// A decoded field header: either a varint value, or the length of the payload that follows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FieldHeader {
    Number(u64),
    Bytes(u64),
    Fixed(usize),
}

/// Parses a field header. Returns the field number, the header and its length in bytes.
pub(crate) fn parse_field_header(bytes: &[u8]) -> Option<(u64, FieldHeader, usize)> {
    let (tag, mut length) = parse_varint(bytes)?;
    let mut number = || {
        let (number, more) = parse_varint(&bytes[length..])?;
        length += more;
        Some(number)
    };
    let head = match tag & WIRE_TYPE_MASK {
        WIRE_VARINT => FieldHeader::Number(number()?),
        WIRE_64_BITS => FieldHeader::Fixed(8),
        WIRE_BYTES => FieldHeader::Bytes(number()?),
        WIRE_32_BITS => FieldHeader::Fixed(4),
        _ => return None,
    };
    let id = tag >> WIRE_TYPE_BITS;
    // Zero bytes would decode as field 0, which is invalid. Generated decoders reject it too.
    if id == 0 {
        return None;
    }
    Some((id, head, length))
}

/// Number of low bits of a field's tag that hold the wire type. The remaining bits are the field
/// number.
const WIRE_TYPE_BITS: u32 = 3;
const WIRE_TYPE_MASK: u64 = (1 << WIRE_TYPE_BITS) - 1;
const WIRE_VARINT: u64 = 0;
const WIRE_64_BITS: u64 = 1;
const WIRE_BYTES: u64 = 2;
const WIRE_32_BITS: u64 = 5;
/// Maximum length of a varint in bytes, at seven bits per byte.
const MAX_VARINT_LEN: usize = 10;

/// Parses a varint, and returns it with its length in bytes.
fn parse_varint(bytes: &[u8]) -> Option<(u64, usize)> {
    let mut number = 0;
    for (i, byte) in bytes.iter().take(MAX_VARINT_LEN).enumerate() {
        // Bits beyond the 64th are dropped, as in Go's generated readers.
        number |= u64::from(byte & 0x7f)
            .checked_shl(7 * u32::try_from(i).ok()?)
            .unwrap_or(0);
        if *byte < 0x80 {
            return Some((number, i + 1));
        }
    }
    None
}

/// Returns the value of a varint field, or an error for any other wire type.
pub fn as_number(value: ProtobufValue<'_>) -> Result<u64, MalformedProtobuf> {
    if let ProtobufValue::Number(number) = value {
        Ok(number)
    } else {
        Err(MalformedProtobuf)
    }
}

/// Returns the contents of a length-delimited field, or an error for any other wire type.
pub fn as_bytes(value: ProtobufValue<'_>) -> Result<&[u8], MalformedProtobuf> {
    if let ProtobufValue::Bytes(bytes) = value {
        Ok(bytes)
    } else {
        Err(MalformedProtobuf)
    }
}

#[cfg(test)]
mod tests {
    use etcd_writers::protobuf as write;

    use super::*;

    #[test]
    fn fields_are_decoded_in_order() {
        let message = [
            write::number(1, u64::MAX),
            write::bytes(3, b"abc"),
            vec![0x25, 1, 2, 3, 4],
        ]
        .concat();
        let found: Vec<_> = fields(&message)
            .collect::<Result<_, _>>()
            .expect("the message should parse");
        assert_eq!(
            found,
            [
                (1, ProtobufValue::Number(u64::MAX)),
                (3, ProtobufValue::Bytes(b"abc")),
                (4, ProtobufValue::Fixed(&[1, 2, 3, 4]))
            ]
        );
    }

    #[test]
    fn malformed_messages_are_rejected() {
        for message in [
            &[0, 0][..],
            &[8],
            &[8, 0x80],
            &[0x1a, 5, 1],
            &[0x0b],
            &[8, 255, 255, 255, 255, 255, 255, 255, 255, 255, 255, 1],
        ] {
            assert!(fields(message).any(|field| field.is_err()), "{message:?}");
            assert!(fields(message).count() <= 2);
        }
    }
}
