"""Minimal protobuf encoding and decoding, shared by the Python tools."""

from typing import Any


def message(data: bytes) -> dict[int, Any]:
    """Decodes a protobuf message that has only varint and length-delimited fields."""
    fields: dict[int, Any] = {}
    offset = 0
    while offset < len(data):
        key, offset = read_varint(data, offset)
        value, offset = read_varint(data, offset)
        fields[key >> 3] = data[offset : offset + value] if key & 7 == 2 else value
        offset += value if key & 7 == 2 else 0
    return fields


def read_varint(data: bytes, offset: int) -> tuple[int, int]:
    if data[offset] < 0x80:
        return data[offset], offset + 1
    end = next(end for end in range(offset, len(data)) if data[end] < 0x80) + 1
    return sum((byte & 0x7F) << 7 * index for index, byte in enumerate(data[offset:end])), end


def varint(value: int) -> bytes:
    return bytes([value]) if value < 0x80 else bytes([value & 0x7F | 0x80]) + varint(value >> 7)


def field(number: int, value: int | bytes) -> bytes:
    """Encodes a varint or length-delimited field."""
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value
