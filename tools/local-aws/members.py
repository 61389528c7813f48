"""Simulated etcd members for attached volumes. Only their WALs change."""

import functools
import struct
from base64 import b64encode
from collections import defaultdict
from dataclasses import dataclass
from enum import StrEnum
from hashlib import sha256
from typing import Any

from moto.ebs.models import Block
from protobuf_fields import field, message

BLOCK_SIZE = 524_288
# The first record of a WAL: a frame of 4 bytes with 4 of padding, of the type `crc`.
WAL_HEADER = bytes.fromhex("04000000000000840804")
ENTRY, HARD_STATE = 2, 3
PAGE, REWRITTEN_RECORDS = 4096, 20


class Joining(StrEnum):
    """When etcd-manager adds a member that has a blank volume."""

    AUTOMATIC = "automatic"
    AFTER_REMOVAL = "after_removal"


@dataclass
class RunningMember:
    """An etcd member whose volume is mounted on a node."""

    name: str
    volume: Any

    @property
    def key(self) -> tuple[str, str]:
        return self.volume.member_of[0], self.name

    @property
    def member(self) -> str:
        return self.volume.member_of[1]

    @property
    def size(self) -> int:
        return len(self.volume.member_of[2].split(","))

    @property
    def is_lost(self) -> bool:
        return getattr(self.volume, "is_lost", False)


def is_restored(volume: Any) -> bool:
    return bool(volume.snapshot_id)


def block(data: bytes) -> Block:
    return Block(data, b64encode(sha256(data).digest()).decode(), "SHA256", len(data))


class Members:
    """Simulates elections. When the running members change and have quorum, a leader appends an entry with a new term
    to each WAL. Without quorum, a member only increments its own term, as etcd does without pre-vote.

    A cluster's initial members count as already running. A lagging member never catches up, so a point taken after an
    election may be inconsistent. A member on a blank volume gets a copy of another's disk, including its ID. Real etcd
    (etcds.py) and replication.py have neither limitation. Nothing here reads a store's spec, `state` or `pki/`."""

    def __init__(self) -> None:
        # Members whose etcd does not start, as `<etcd cluster>/<member>`.
        self.silent: list[str] = []
        self.formed: set[tuple[str, str]] = set()
        self.seen: dict[tuple[str, str], list[str]] = {}
        # Set in the scenarios that replace a member.
        self.joining: Joining | None = None
        # The etcd clusters and names of the members that an operator has removed.
        self.removed: set[tuple[str, str]] = set()

    def can_run(self, member: RunningMember) -> bool:
        if self.joining and getattr(member.volume, "forced_state", None) == "error":
            return False
        return f"{member.name}/{member.member}" not in self.silent and not member.is_lost

    def may_join(self, member: RunningMember, peers: list[RunningMember]) -> bool:
        """Whether etcd-manager would add this blank member, given its working peers."""
        if not self.joining or len(peers) != member.size - 1:
            return False
        return self.joining == Joining.AUTOMATIC or (member.name, member.member) in self.removed

    def remove(self, name: str, member: str) -> None:
        self.removed.add((name, member))

    def run(self, running: list[RunningMember]) -> None:
        clusters = defaultdict(list)
        for member in running:
            if self.can_run(member):
                clusters[member.key].append(member)
        for key in clusters.keys() | self.seen.keys():
            now = sorted(member.volume.id for member in clusters[key])
            if now != self.seen.get(key):
                has_grown = bool(set(now) - set(self.seen.get(key, [])))
                self.seen[key] = now
                if has_grown and key in self.formed:
                    elect(clusters[key])
                if now and len(now) == clusters[key][0].size:
                    self.formed.add(key)

    def close(self) -> None:
        """Stops any running members."""

    def capture(self, volume: Any) -> dict[int, Block]:
        """Returns the blocks that a snapshot of the volume would contain."""
        return getattr(volume, "blocks", {})


def elect(members: list[RunningMember]) -> None:
    logs = [WalTail(member.volume) for member in members if getattr(member.volume, "blocks", None)]
    term = 1 + max((log.term for log in logs), default=0)
    has_quorum = len(logs) > members[0].size // 2
    for log in logs:
        if has_quorum:
            log.append(ENTRY, {2: term, 3: log.index + 1})
        log.append(HARD_STATE, {1: term, 3: log.commit})
        log.save()
    # etcd-manager lets a member with a blank volume join, and the leader sends it its data.
    for member in members:
        if has_quorum and not getattr(member.volume, "blocks", None):
            member.volume.blocks = logs[0].volume.blocks


class WalTail:
    """The tail of the WAL in a volume's blocks (etcd `server/storage/wal`). The file must be contiguous.

    The file system has initialized only the synced pages. To free space in them, the last entries are first rewritten
    without their data."""

    def __init__(self, volume: Any):
        self.volume = volume
        self.unsaved: dict[int, bytearray] = {}
        if hasattr(volume, "wal_end"):
            self.offset, self.end, self.crc, self.term, self.index, self.commit = volume.wal_end
            return
        (_, before), *last = last_wal_records(
            tuple((index, stored.block_data) for index, stored in volume.blocks.items())
        )
        self.crc, self.offset, self.end = before[2], last[0][0], last[-1][0] - PAGE
        self.write(bytes(last[-1][0] + PAGE - self.offset))
        for _, record in last:
            self.append(record[1], {number: value for number, value in message(record[3]).items() if isinstance(value, int)})

    def append(self, kind: int, fields: dict[int, Any]) -> None:
        data = b"".join(field(number, value) for number, value in fields.items())
        self.crc = crc32c(data, self.crc)
        record = field(1, kind) + field(2, self.crc) + field(3, data)
        padding = -len(record) % 8
        frame = struct.pack("<Q", len(record) | ((0x80 | padding) << 56 if padding else 0)) + record + bytes(padding)
        assert self.offset + len(frame) < self.end, "this volume has no room for another election"
        self.write(frame)
        self.offset += len(frame)
        if kind == ENTRY:
            self.index = fields[3]
        elif kind == HARD_STATE:
            self.term, self.commit = fields[1], fields[3]

    def write(self, data: bytes) -> None:
        index, within = divmod(self.offset, BLOCK_SIZE)
        if index not in self.unsaved:
            self.unsaved[index] = bytearray(self.volume.blocks[index].block_data)
        assert within + len(data) <= BLOCK_SIZE
        self.unsaved[index][within : within + len(data)] = data

    def save(self) -> None:
        self.volume.blocks = self.volume.blocks | {index: block(bytes(data)) for index, data in self.unsaved.items()}
        self.volume.wal_end = self.offset, self.end, self.crc, self.term, self.index, self.commit


# Most scenarios use the same few disks.
@functools.lru_cache(maxsize=8)
def last_wal_records(disk: tuple[tuple[int, bytes], ...]) -> list[tuple[int, dict[int, Any]]]:
    """Returns the last WAL records, each with its offset on the volume."""
    return [(offset, message(record)) for offset, record in wal_frames(disk)[-REWRITTEN_RECORDS - 1 :]]


def wal_frames(disk: tuple[tuple[int, bytes], ...]) -> list[tuple[int, bytes]]:
    """Returns all encoded WAL records, each with its frame's offset on the volume."""
    blocks = dict(disk)
    first = next(index for index in sorted(blocks) if WAL_HEADER in blocks[index])
    count = next(count for count in range(len(blocks) + 1) if first + count not in blocks)
    data = b"".join(blocks[first + i] for i in range(count)) + bytes(8)
    offset, frames = data.index(WAL_HEADER), []
    while header := struct.unpack_from("<Q", data, offset)[0]:
        frames.append((offset, header & (2**56 - 1)))
        offset += 8 + frames[-1][1] + (header >> 56 & 7)
    return [(first * BLOCK_SIZE + offset, data[offset + 8 : offset + 8 + size]) for offset, size in frames]


def crc32c_of_byte(crc: int) -> int:
    for _ in range(8):
        crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc


CRC32C_TABLE = [crc32c_of_byte(byte) for byte in range(256)]


def crc32c(data: bytes, crc: int) -> int:
    crc ^= 0xFFFFFFFF
    for byte in data:
        crc = crc >> 8 ^ CRC32C_TABLE[(crc ^ byte) & 0xFF]
    return crc ^ 0xFFFFFFFF
