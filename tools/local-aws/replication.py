"""Simulated etcd members that replicate their logs, and accept a blank member under a new ID."""

import functools
import itertools
import re
from types import SimpleNamespace
from typing import Any

from moto.ebs.models import Block

from members import BLOCK_SIZE, ENTRY, HARD_STATE, Members, RunningMember, WalTail, block, wal_frames
from protobuf_fields import field, message

METADATA = 1
# Field numbers in a WAL's metadata, its entries and their requests.
NODE_ID, REQUEST_ID = 1, 1
ENTRY_TYPE, ENTRY_TERM, ENTRY_INDEX, ENTRY_DATA = 1, 2, 3, 4
# A simulated request has only an ID, so it is shorter than any real one.
MAX_SIMULATED_REQUEST_BYTES = 4
# The list in a database's `confState`.
VOTERS = re.compile(rb'"voters":\[[\d,]+\]')


class ReplicatingMembers(Members):
    """Members with a quorum have equal logs, and `main` commits an entry before each snapshot. Their databases never
    apply an entry. Like the default fixtures, the disks must come from etcd 3.5 with members named `etcd-<member>`."""

    def __init__(self) -> None:
        super().__init__()
        # The members of each etcd cluster that has a quorum.
        self.serving: dict[tuple[str, str], list[RunningMember]] = {}
        self.compacted: set[str] = set()
        # The simulated entries, by etcd cluster and index.
        self.entries: dict[tuple[tuple[str, str], int], dict[int, Any]] = {}
        self.request_ids = itertools.count(1)

    def run(self, running: list[RunningMember]) -> None:
        before, self.serving = self.serving, {}
        for key in {member.key for member in running}:
            members = [member for member in running if member.key == key and self.can_run(member)]
            voters = [member for member in members if member.volume.blocks]
            if not voters or len(voters) <= voters[0].size // 2:
                continue
            for member in members:
                if not member.volume.blocks and self.may_join(member, voters):
                    join(member, voters)
                    self.compacted.add(member.volume.id)
                    self.removed.discard((member.name, member.member))
                    voters = members
                elif member.volume.blocks and not self.is_compacted(member.volume):
                    compact_wal(member.volume)
                    self.compacted.add(member.volume.id)
            self.serving[key] = voters
            if voters != before.get(key):
                self.commit_entry(voters, is_election=True)

    def is_compacted(self, volume: Any) -> bool:
        """A volume whose contents were replaced has lost the end of its WAL."""
        return volume.id in self.compacted and hasattr(volume, "wal_end")

    def capture(self, volume: Any) -> dict[int, Block]:
        for (_, name), members in self.serving.items():
            if name == "main" and any(member.volume is volume for member in members):
                self.commit_entry(members, is_election=False)
        return super().capture(volume)

    def commit_entry(self, members: list[RunningMember], *, is_election: bool) -> None:
        """Lets all members catch up with the longest log, and commits one more entry."""
        key, logs = members[0].key, [WalTail(member.volume) for member in members]
        last_index, term = 1 + max(log.index for log in logs), max(log.term for log in logs)
        if is_election:
            term += 1
        # Only entries with equal data prove that a backup is a survivor's ancestor.
        request = b"" if is_election else field(REQUEST_ID, next(self.request_ids))
        self.entries[key, last_index] = {ENTRY_TERM: term, ENTRY_INDEX: last_index, ENTRY_DATA: request}
        for log in logs:
            for index in range(log.index + 1, last_index + 1):
                log.append(ENTRY, self.entries.get((key, index), {ENTRY_TERM: log.term, ENTRY_INDEX: index}))
            log.append(HARD_STATE, {1: term, 3: last_index})
            log.save()


def join(member: RunningMember, peers: list[RunningMember]) -> None:
    """Replaces the member's ID in its peers' databases, and gives it a copy of a peer's disk."""
    entry = re.compile(rb'\{"id":(\d+),[^}]*"name":"etcd-%s"' % member.member.encode())
    disk = peers[0].volume.blocks.values()
    # The WAL still has the member's first ID, which is the lowest.
    old_id = max(int(found) for stored in disk for found in entry.findall(stored.block_data))
    # The next number keeps the length and order of the database's keys.
    new_id = old_id + 1
    for peer in peers:
        peer.volume.blocks = {index: replace_id(stored, old_id, new_id) for index, stored in peer.volume.blocks.items()}
    member.volume.blocks = peers[0].volume.blocks
    compact_wal(member.volume, new_id)


def replace_id(stored: Block, old: int, new: int) -> Block:
    """Changes an ID in the `members` bucket and in `confState`. The Raft files have checksums, and stay as they are."""
    key_and_value = b'%x{"id":%d'
    data = stored.block_data.replace(key_and_value % (old, old), key_and_value % (new, new))
    data = VOTERS.sub(lambda voters: voters[0].replace(b"%d" % old, b"%d" % new), data)
    return stored if data == stored.block_data else block(data)


def compact_wal(volume: Any, member_id: int | None = None) -> None:
    """Rewrites the WAL without the fixture's requests, which makes room for thousands more."""
    disk = tuple((index, stored.block_data) for index, stored in volume.blocks.items())
    changed, volume.wal_end = compacted_blocks(disk, member_id)
    unchanged = {index: stored for index, stored in volume.blocks.items() if index not in changed}
    # Empty blocks are left out, so that nobody spends time reading them.
    volume.blocks = unchanged | {index: block(data) for index, data in changed.items() if data != bytes(BLOCK_SIZE)}


@functools.lru_cache(maxsize=8)
def compacted_blocks(
    disk: tuple[tuple[int, bytes], ...], member_id: int | None
) -> tuple[dict[int, bytes], tuple[int, ...]]:
    """Returns the blocks that compaction changes, and the new end of the WAL."""
    # The first record only holds the initial checksum.
    _, *frames = wal_frames(disk)
    start, (last_offset, last_record) = frames[0][0], frames[-1]
    end = last_offset + 8 + len(last_record)
    first = start // BLOCK_SIZE
    cleared = {}
    for index, data in disk:
        low, high = max(start - index * BLOCK_SIZE, 0), min(end - index * BLOCK_SIZE, BLOCK_SIZE)
        if low < high:
            cleared[index] = block(data[:low] + bytes(high - low) + data[high:])

    scratch = SimpleNamespace(blocks=cleared, wal_end=(start, (first + 1) * BLOCK_SIZE, 0, 0, 0, 0))
    log = WalTail(scratch)
    for _, frame in frames:
        record = message(frame)
        kind, fields = record[1], message(record[3])
        if kind == METADATA and member_id:
            fields[NODE_ID] = member_id
        is_request = kind == ENTRY and not fields.get(ENTRY_TYPE)
        if is_request and len(fields.get(ENTRY_DATA, b"")) > MAX_SIMULATED_REQUEST_BYTES:
            del fields[ENTRY_DATA]
        log.append(kind, fields)
    log.save()
    return {index: stored.block_data for index, stored in scratch.blocks.items()}, scratch.wal_end
