"""moto's EBS direct APIs, corrected to behave like the real ones: size of blocks, pages, tokens, checksums.

A test can put blocks into any snapshot, even into one that EC2 made. So it can put an etcd into a recovery point.
"""

import json
from base64 import b64encode
from hashlib import sha256
from types import SimpleNamespace
from uuid import uuid4

from moto.core.exceptions import ServiceException
from moto.core.responses import ActionResult
from moto.ebs.models import Block, EBSSnapshot
from moto.ebs.responses import EBSResponse

import clock
import views
from account import Account, account
from copies import NO_VOLUME

BLOCK_SIZE = 524_288
MAX_PAGE = 10_000


class NotFound(ServiceException):
    code = "ResourceNotFoundException"

    def __init__(self, reason: str, message: str):
        super().__init__(message)
        self.reason = reason


class Invalid(ServiceException):
    code = "ValidationException"

    def __init__(self, reason: str, message: str):
        super().__init__(message)
        self.reason = reason


class LocalEBS(EBSResponse):
    @property
    def account(self) -> Account:
        return account(self.current_account)

    def list_snapshot_blocks(self) -> str:
        snapshot = self._completed()
        first, limit = self._get_param("StartingBlockIndex") or 0, self._get_param("MaxResults") or MAX_PAGE
        if token := self._get_param("NextToken"):
            if self.account.pages.get(token, ("",))[0] != "blocks":
                raise Invalid("INVALID_PAGE_TOKEN", "The page token is invalid or has expired.")
            first = self.account.pages[token][1]
        indexes = [index for index in sorted(snapshot.blocks) if index >= first]
        page = indexes[: min(limit, self.account.settings["page_size"] or MAX_PAGE)]
        result = {
            "Blocks": [{"BlockIndex": index, "BlockToken": snapshot.blocks[index].block_token} for index in page],
            "VolumeSize": snapshot.volume_size,
            "BlockSize": BLOCK_SIZE,
        }
        if len(page) < len(indexes):
            result["NextToken"] = uuid4().hex
            self.account.pages[result["NextToken"]] = ("blocks", indexes[len(page)])
        # moto's own serializer takes a second for ten thousand blocks.
        return json.dumps(result)

    def get_snapshot_block(self) -> tuple[bytes, dict[str, str]]:
        snapshot = self._completed()
        self._check_key(self.ebs_backend.ec2_backend.snapshots[snapshot.snapshot_id].encrypted)
        block = snapshot.blocks.get(self._get_param("BlockIndex"))
        if block is None:
            raise NotFound("SNAPSHOT_NOT_FOUND", "The block does not exist.")
        if self._get_param("BlockToken") != block.block_token:
            raise Invalid("INVALID_BLOCK_TOKEN", "The block token is invalid or has expired.")
        data = block.block_data
        if self.account.settings["damaged_blocks"] > 0:
            self.account.settings["damaged_blocks"] -= 1
            data = bytes([data[0] ^ 1]) + data[1:]
        checksum = block.checksum
        if self.account.settings["short_blocks"] > 0:
            self.account.settings["short_blocks"] -= 1
            data = data[: BLOCK_SIZE // 2]
            checksum = b64encode(sha256(data).digest()).decode()
        # moto's own serializer encodes the block as Base64, and then does not use that.
        return data, {
            "Content-Type": "application/octet-stream",
            "x-amz-Data-Length": str(len(data)),
            "x-amz-Checksum": checksum,
            "x-amz-Checksum-Algorithm": "SHA256",
        }

    def start_snapshot(self) -> ActionResult:
        """moto makes a volume for the snapshot. On AWS there is none, and the snapshot is pending until it is written."""
        self._check_key(self._get_param("Encrypted"))
        started = super().start_snapshot()
        ec2 = self.ebs_backend.ec2_backend
        snapshot = ec2.snapshots[started.result["SnapshotId"]]
        ec2.volumes.pop(snapshot.volume.id)
        snapshot.volume = SimpleNamespace(id=NO_VOLUME, size=snapshot.volume.size)
        if key := self._get_param("KmsKeyArn"):
            snapshot.encrypted, snapshot.kms_key_id = True, key
        snapshot.status = "pending"
        started.result["BlockSize"] = BLOCK_SIZE
        return started

    def complete_snapshot(self) -> ActionResult:
        snapshot = self._snapshot()
        if len(snapshot.blocks) != self._get_param("ChangedBlocksCount"):
            raise Invalid("INVALID_PARAMETER_VALUE", "The number of changed blocks is wrong.")
        self.ebs_backend.ec2_backend.snapshots[snapshot.snapshot_id].status = "completed"
        return ActionResult({"Status": "pending"})

    def put_snapshot_block(self) -> ActionResult:
        data, checksum = self._get_param("BlockData"), self._get_param("Checksum")
        if len(data) != BLOCK_SIZE or b64encode(sha256(data).digest()).decode() != checksum:
            raise Invalid("INVALID_BLOCK", "The block has a wrong size or a wrong checksum.")
        block = Block(data, checksum, "SHA256", len(data))
        self._snapshot().blocks[self._get_param("BlockIndex")] = block
        return ActionResult({"Checksum": checksum, "ChecksumAlgorithm": "SHA256"})

    def _completed(self) -> EBSSnapshot:
        snapshot = self._snapshot()
        of_ec2 = self.ebs_backend.ec2_backend.snapshots[snapshot.snapshot_id]
        if views.snapshot_state(of_ec2) != "completed":
            raise Invalid("INVALID_SNAPSHOT_ID", "The snapshot is not completed.")
        if clock.now() < getattr(of_ec2, "unreadable_until", 0.0):
            raise NotFound("SNAPSHOT_NOT_FOUND", f"The snapshot '{snapshot.snapshot_id}' does not exist.")
        return snapshot

    def _check_key(self, is_encrypted: bool) -> None:
        """With a disabled key, blocks can be listed, but not read or written (capture encryption_authorization)."""
        if is_encrypted and self.account.settings["disabled_key"]:
            raise Invalid("INVALID_DEPENDENCY_REQUEST", "The key is disabled. (Service: AWSKMS; Error Code: DisabledException)")

    def _snapshot(self) -> EBSSnapshot:
        snapshot_id = self._get_param("SnapshotId")
        of_ec2 = self.ebs_backend.ec2_backend.snapshots.get(snapshot_id)
        if of_ec2 is None:
            raise NotFound("SNAPSHOT_NOT_FOUND", f"The snapshot '{snapshot_id}' does not exist.")
        if snapshot_id not in self.ebs_backend.snapshots:
            taken = EBSSnapshot(self.current_account, of_ec2)
            if blocks := getattr(of_ec2, "blocks", None):
                taken.blocks = dict(blocks)
            elif origin := self.ebs_backend.snapshots.get(getattr(of_ec2, "origin", None)):
                taken.blocks = dict(origin.blocks)
            self.ebs_backend.snapshots[snapshot_id] = taken
        return self.ebs_backend.snapshots[snapshot_id]
