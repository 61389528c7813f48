"""The contents of snapshots, which tests can send once and use again."""

from collections.abc import Callable
from copy import copy
from typing import Any
from uuid import uuid4

from moto.ebs.models import Block, EBSSnapshot, ebs_backends
from moto.ec2.models import ec2_backends

from account import Account
from members import BLOCK_SIZE
from members import block as block_of

BLOCKS_PER_GIB = 2048

# The disks that were sent, by their checksums.
DISKS: dict[str, dict[int, Block]] = {}


def post_expired_tokens(owner: Account, _: None) -> dict[str, Any]:
    for backend in ebs_backends[owner.id].values():
        for snapshot in backend.snapshots.values():
            for block in snapshot.blocks.values():
                block.block_token = uuid4().hex
    return {}


def post_disks(owner: Account, disk: dict[str, str]) -> dict[str, Any]:
    """Puts a disk into a snapshot, if it was already sent for any snapshot. It is recognized by its checksums."""
    blocks = DISKS.get(disk["content"])
    if blocks is not None:
        [(region, snapshot)] = [
            (region, found)
            for region, backend in ec2_backends[owner.id].items()
            if (found := backend.snapshots.get(disk["id"]))
        ]
        copied = EBSSnapshot(owner.id, snapshot)
        # Each block has its own token, which can expire.
        copied.blocks = {index: copy(block) for index, block in blocks.items()}
        ebs_backends[owner.id][region].snapshots[disk["id"]] = copied
    return {"is_known": blocks is not None}


def put_disks(owner: Account, disk: dict[str, Any]) -> dict[str, Any]:
    """Remembers the disk that was put into this snapshot. Any other block is left over from the snapshot's volume."""
    [snapshot] = [found for each in ebs_backends[owner.id].values() if (found := each.snapshots.get(disk["id"]))]
    snapshot.blocks = {index: snapshot.blocks[index] for index in disk["indexes"]}
    DISKS[disk["content"]] = {index: copy(block) for index, block in snapshot.blocks.items()}
    return {}


def put_images(_: Account, path: str) -> dict[str, Any]:
    """Remembers the disk in this file by its path. Sending gigabytes block by block would take minutes."""
    if path not in DISKS:
        zeros = bytes(BLOCK_SIZE)
        with open(path, "rb") as image:
            blocks = enumerate(iter(lambda: image.read(BLOCK_SIZE), b""))
            DISKS[path] = {index: block_of(data) for index, data in blocks if data != zeros}
    return {}


def delete_blocks(owner: Account, _: None) -> dict[str, Any]:
    for backend in ebs_backends[owner.id].values():
        backend.snapshots.clear()
    DISKS.clear()
    return {}


def post_full_snapshots(owner: Account, full: dict[str, Any]) -> dict[str, Any]:
    """Gives the snapshot this size. Every block is then a copy of the one that was put."""
    for backend in ebs_backends[owner.id].values():
        if snapshot := backend.snapshots.get(full["id"]):
            [block] = snapshot.blocks.values()
            snapshot.volume_size = full["gib"]
            snapshot.blocks = dict.fromkeys(range(full["gib"] * BLOCKS_PER_GIB), block)
            return full
    raise ValueError(f"no block was put into {full['id']}")


ROUTES: dict[tuple[str, str], Callable[[Account, Any], Any]] = {
    ("POST", "expired_tokens"): post_expired_tokens,
    ("POST", "full_snapshots"): post_full_snapshots,
    ("POST", "disks"): post_disks,
    ("PUT", "disks"): put_disks,
    ("PUT", "images"): put_images,
    ("DELETE", "blocks"): delete_blocks,
}
