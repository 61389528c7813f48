"""CopySnapshot as it was recorded on real AWS. `recorded.py` says where the captures are."""

from copy import copy
from types import SimpleNamespace
from typing import Any
from uuid import NAMESPACE_URL, uuid5

from moto.ebs.models import Block, ebs_backends
from moto.ec2.exceptions import EC2ClientError
from moto.ec2.models import ec2_backends
from moto.ec2.models.elastic_block_store import Snapshot
from moto.ec2.utils import random_snapshot_id

import clock
import views
from ec2_call import EC2Call, is_visible
from rules import check_ids, invalid

# The volume id of a copied snapshot. Real EC2 says that it is arbitrary and not to be used.
NO_VOLUME = "vol-ffffffff"
# For each destination region (EBS User Guide, ebs-copy-snapshot).
MAX_PENDING_COPIES = 20
MAX_DESCRIPTION = 255

# The call succeeds in these cases, and the copy fails later (captures copy_controls and copy_data).
SOURCE_NOT_FOUND = "Source snapshot is not found"
SOURCE_NOT_COMPLETE = "Source snapshot is not complete"
KEY_NOT_ACCESSIBLE = "Given key ID is not accessible"


class CopyCalls(EC2Call):
    def copy_snapshot(self) -> str:
        """Each call makes a new copy, which inherits neither tags nor a description (capture copy_controls)."""
        tags = self._specified_tags("snapshot")
        self._check_copy_request()
        # A dry run does not look at the source (same capture).
        self.error_on_dryrun()
        self._check_copy_quota()
        source = self._copy_source()
        key = self._copy_key(source)

        volume = SimpleNamespace(id=NO_VOLUME, size=source.volume.size if source else 0)
        description = self._get_param("Description") or ""
        copied = Snapshot(self.ec2_backend, random_snapshot_id(), volume, description, owner_id=self.current_account)
        copied.encrypted, copied.kms_key_id = key is not None, key
        copied.is_copy = True
        copied.late_failure = self._late_failure(source, key)
        copied.blocks = blocks_of(source) if source else {}
        copied.start_time = copied.completion_time = self.account.now()
        copied.hidden_until = clock.now() + self.account.late_seconds
        copied.pending_until = clock.now() + self.account.settings["copy_seconds"]
        copied.status = "pending" if self.account.settings["pending_snapshots"] else "completed"
        self.ec2_backend.snapshots[copied.id], self.ec2_backend.tags[copied.id] = copied, tags
        return views.response("CopySnapshot", snapshotId=copied.id, tagSet=views.tags(copied))

    def _check_copy_request(self) -> None:
        check_ids("snap", [self._get_param("SourceSnapshotId")])
        if not self._get_param("SourceRegion"):
            raise EC2ClientError("MissingParameter", "The request must contain the parameter SourceRegion")
        if len(self._get_param("Description") or "") > MAX_DESCRIPTION:
            raise invalid(f"The description exceeds the maximum length of {MAX_DESCRIPTION} characters.")
        if self._get_param("KmsKeyId") and not self._get_param("Encrypted"):
            raise EC2ClientError("InvalidParameterDependency", "KmsKeyId requires Encrypted to be true.")

    def _check_copy_quota(self) -> None:
        copies = (each for each in self.ec2_backend.snapshots.values() if views.is_copy(each))
        if sum(views.snapshot_state(each) == "pending" for each in copies) >= MAX_PENDING_COPIES:
            message = f"Too many snapshot copies in progress. The limit is {MAX_PENDING_COPIES} for this destination."
            raise EC2ClientError("ResourceLimitExceeded", message)

    def _copy_source(self) -> Any:
        region = self._get_param("SourceRegion")
        try:
            backend = ec2_backends[self.current_account][region]
        except KeyError:
            raise invalid(f"The source region '{region}' is invalid.") from None
        source = backend.snapshots.get(self._get_param("SourceSnapshotId"))
        return source if source and is_visible(source) else None

    def _copy_key(self, source: Any) -> str | None:
        """The ARN of the copy's key. The default is the destination's, and never the source's (capture copy_data)."""
        named = self._get_param("KmsKeyId")
        if not named:
            is_encrypted = self._get_param("Encrypted") or (source and source.encrypted)
            return self._default_key() if is_encrypted or self.ec2_backend.ebs_encryption_by_default else None
        arn = str(self._key_arn(named))
        # An unknown key fails the call itself (same capture). Here, only the keys of other regions are unknown.
        if f":kms:{self.region}:" not in arn:
            raise invalid(f"The key '{named}' does not exist.")
        return self._key_arn(str(uuid5(NAMESPACE_URL, arn))) if ":alias/" in arn else arn

    def _late_failure(self, source: Any, key: str | None) -> str | None:
        if source is None:
            return SOURCE_NOT_FOUND
        if views.snapshot_state(source) != "completed":
            return SOURCE_NOT_COMPLETE
        if key and (self.account.settings["unusable_key"] or self.account.settings["disabled_key"]):
            return KEY_NOT_ACCESSIBLE
        return None


def blocks_of(snapshot: Any) -> dict[int, Block]:
    """The snapshot's present blocks, so that a copy outlives its source (capture copy_data)."""
    backend = snapshot.ec2_backend
    stored = ebs_backends[backend.account_id][backend.region_name].snapshots
    if snapshot.id in stored:
        blocks = stored[snapshot.id].blocks
    else:
        origin = stored.get(getattr(snapshot, "origin", None))
        blocks = getattr(snapshot, "blocks", None) or (origin.blocks if origin else {})
    # Each block has its own token, which can expire.
    return {index: copy(block) for index, block in blocks.items()}
