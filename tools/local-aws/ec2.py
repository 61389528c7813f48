"""moto's EC2, corrected to behave like the real one: volumes, snapshots, tags, pages."""

from types import SimpleNamespace
from typing import Any

from moto.core.responses import ActionResult, EmptyResult
from moto.ec2.exceptions import EC2ClientError
from moto.ec2.models import elastic_block_store
from moto.ec2.utils import filter_dict_attribute_mapping, is_tag_filter

import clock
import recorded
import views
from copies import CopyCalls
from ec2_call import is_visible
from rules import check_count, check_key, checked_tags, invalid, select
from status_checks import StatusCheckCalls

# moto lacks the adaptive volume types (EC2's model in botocore 1.45.8, `CreateVolume`).
elastic_block_store.IOPS_REQUIRED_VOLUME_TYPES.append("io2a")
elastic_block_store.IOPS_SUPPORTED_VOLUME_TYPES.extend(["gp3a", "io2a"])
elastic_block_store.THROUGHPUT_SUPPORTED_VOLUME_TYPES.append("gp3a")


def is_same_request(first: dict[str, list[str]], second: dict[str, list[str]]) -> bool:
    """Compares the parameters of two calls, apart from the order of their tags."""

    def by_tag_key(params: dict[str, list[str]]) -> dict[str, list[str]]:
        tags = {f"tag:{key}": params.get(name.replace(".Key", ".Value"), []) for name, key in params.items() if name.endswith(".Key")}
        return tags | {name: value for name, value in params.items() if ".Tag." not in name}

    return by_tag_key(first) == by_tag_key(second)


class LocalEC2(CopyCalls, StatusCheckCalls):
    # Reading, in pages.

    def describe_snapshots(self) -> str:
        self.error_on_dryrun()
        ids = self._get_param("SnapshotIds", [])
        owners = [self.current_account if owner == "self" else owner for owner in self._get_param("OwnerIds", [])]
        found = self._found_snapshots(ids) if ids else filter(is_visible, self.ec2_backend.snapshots.values())
        found = [snapshot for snapshot in found if not owners or snapshot.owner_id in owners]
        found = select(found, self._get_param("Filters", []), views.SNAPSHOT_FIELDS, self.ec2_backend.tags)
        page, token = self._page("snapshotSet", found, whole=bool(ids))
        return views.response("DescribeSnapshots", snapshotSet=[views.snapshot(each) for each in page], nextToken=token)

    def describe_volumes(self) -> str:
        self.error_on_dryrun()
        ids = self._get_param("VolumeIds", [])
        found = self._found_volumes(ids) if ids else filter(is_visible, self.ec2_backend.volumes.values())
        found = select(found, self._get_param("Filters", []), views.VOLUME_FIELDS, self.ec2_backend.tags)
        page, token = self._page("volumeSet", found, whole=bool(ids))
        return views.response("DescribeVolumes", volumeSet=[views.volume(each) for each in page], nextToken=token)

    def describe_instances(self) -> str:
        self.error_on_dryrun()
        ids, filters = self._get_param("InstanceIds", []), self._filters_from_querystring()
        for name in filters:
            # moto checks this only if there are instances.
            if name not in filter_dict_attribute_mapping and not is_tag_filter(name):
                raise invalid(f"The filter '{name}' is invalid")
        if ids:
            found = self.ec2_backend.get_reservations_by_instance_ids(ids, filters=filters)
        else:
            found = self.ec2_backend.describe_instances(filters=filters)
        reservations = [views.reservation(each) for each in found] + ([] if ids else self._reservations())
        page, token = self._page("instancesSet", reservations, whole=bool(ids))
        return views.response("DescribeInstances", reservationSet=page, nextToken=token)

    # Snapshots.

    def create_snapshot(self) -> str:
        self._specified_tags("snapshot")
        self._check_volume_usable(self._get_param("VolumeId"))
        self._check_description()
        volume = self.ec2_backend.volumes[self._get_param("VolumeId")]
        self.error_on_dryrun()
        recorded.check_snapshot_rate(volume)
        snapshot = super().create_snapshot().result
        view = self._started(snapshot)
        if self.account.settings["recorded_delays"]:
            recorded.delay_snapshot(snapshot, volume)
        return views.response("CreateSnapshot", **view)

    def _check_description(self) -> None:
        # Capture volume_data_contract.
        if not (self._get_param("Description") or "").isascii():
            raise invalid("Character sets beyond ASCII are not supported.")

    def create_snapshots(self) -> str:
        tags = self._specified_tags("snapshot")
        wanted = self._get_param("InstanceSpecification", {})
        instance = self.ec2_backend.get_instance(wanted["InstanceId"])
        excluded = set(wanted.get("ExcludeDataVolumeIds", []))
        devices = dict(instance.get_block_device_mapping)
        if wanted.get("ExcludeBootVolume"):
            devices.pop(instance.root_device_name, None)
        volumes = [device.volume_id for device in devices.values() if device.volume_id not in excluded]
        self.error_on_dryrun()
        started = []
        for volume_id in volumes:
            copied = self.ec2_backend.tags.get(volume_id, {}) if self._get_param("CopyTagsFromSource") else {}
            own = {key: value for key, value in copied.items() if not key.startswith("aws:")} | tags
            check_count(own)
            snapshot = self.ec2_backend.create_snapshot(volume_id, self._get_param("Description", ""))
            self.ec2_backend.tags[snapshot.id] = own
            view = self._started(snapshot)
            # Only in this answer, EC2 calls the field `state`.
            started.append(view | {"state": view["status"]})
        return views.response("CreateSnapshots", snapshotSet=started)

    # moto has no locks.
    def lock_snapshot(self) -> str:
        snapshot = self._found_snapshots([self._get_param("SnapshotId")])[0]
        self.error_on_dryrun()
        snapshot.lock_state = self._get_param("LockMode")
        return views.response("LockSnapshot", snapshotId=snapshot.id, lockState=snapshot.lock_state)

    def describe_locked_snapshots(self) -> str:
        self.error_on_dryrun()
        states = {state for each in self._get_param("Filters", []) for state in each["Values"]}
        own = (each for each in self.ec2_backend.snapshots.values() if each.owner_id == self.current_account)
        found = [each for each in own if getattr(each, "lock_state", None) in states]
        page, token = self._page("lockedSnapshotSet", found, whole=False)
        locked = [{"ownerId": each.owner_id, "snapshotId": each.id, "lockState": each.lock_state} for each in page]
        return views.response("DescribeLockedSnapshots", snapshotSet=locked, nextToken=token)

    def delete_snapshot(self) -> ActionResult:
        snapshot_id = self._get_param("SnapshotId")
        snapshot = self._found_snapshots([snapshot_id])[0]
        if getattr(snapshot, "lock_state", None):
            raise EC2ClientError("SnapshotLocked", f"The snapshot {snapshot_id} is locked")
        answer = super().delete_snapshot()
        self.ec2_backend.tags.pop(snapshot_id, None)
        return answer

    def _started(self, snapshot: Any) -> dict[str, Any]:
        """Makes moto's completed new snapshot one that has just begun. Returns the caller's view."""
        snapshot.start_time = snapshot.completion_time = self.account.now()
        snapshot.kms_key_id = self._key_arn(snapshot.volume.kms_key_id)
        # The blocks of a volume are those of its snapshot, unless a member has written to it.
        snapshot.origin = getattr(snapshot.volume, "snapshot_id", None)
        if self.account.groups:
            snapshot.blocks = self.account.groups.members.capture(snapshot.volume)
        # We save the current size, because the volume may grow.
        snapshot.volume = SimpleNamespace(id=snapshot.volume.id, size=snapshot.volume.size)
        snapshot.hidden_until = clock.now() + self.account.late_seconds
        snapshot.status = "pending"
        view = views.snapshot(snapshot)
        if not self.account.settings["pending_snapshots"]:
            snapshot.status = "completed"
        return view

    # Volumes.

    def create_volume(self) -> str:
        self._specified_tags("volume")
        zone, token = self._get_param("AvailabilityZone"), self._get_param("ClientToken")
        if self.ec2_backend.get_zone_by_name(zone) is None:
            raise EC2ClientError("InvalidZone.NotFound", f"The zone '{zone}' does not exist.")
        # The order of the tags does not matter, and a repeated call shows the current state (capture volume_controls).
        params = {name: value for name, value in self.querystring.items() if name != "ClientToken"}
        known = self.account.client_tokens.get((self.region, token)) if token else None
        is_spent = known and known[1]["volumeId"] not in self.ec2_backend.volumes
        if known and (not is_same_request(known[0], params) or (is_spent and self.account.settings["rejects_spent_tokens"])):
            raise EC2ClientError("IdempotentParameterMismatch", f"The client token {token} came with other parameters")
        if known:
            current = known[1] if is_spent else views.volume(self.ec2_backend.volumes[known[1]["volumeId"]])
            return views.response("CreateVolume", **current)

        source = self._usable_source(self._get_param("SnapshotId"))
        self._check_encryption(source)
        # Otherwise moto would start its KMS, which takes a long time to import.
        backend = self.ec2_backend
        self._default_key()
        volume = super().create_volume().result
        # EC2 enlarges a volume that is smaller than its snapshot (capture volume_data_snapshot_controls).
        if source:
            volume.size = max(int(volume.size), int(source.volume.size))
        volume.create_time = self.account.now()
        volume.blocks = getattr(source, "blocks", {})
        volume.restore = self._specified_tags("volume").get("etcd-backup/restore")
        if not self._get_param("KmsKeyId"):
            self._encrypt_by_default(volume, source)
        volume.hidden_until = clock.now() + self.account.late_seconds
        volume.kms_key_id = self._key_arn(volume.kms_key_id or (source and source.kms_key_id))
        volume.forced_state = "creating"
        view = views.volume(volume)
        if not self.account.settings["creating_volumes"]:
            volume.forced_state = None
        if token:
            self.account.client_tokens[self.region, token] = (params, view)
        # The call succeeds, and the volume vanishes (capture volume_data_key_reuse_settled_contract).
        if self.account.settings["unusable_key"] or (volume.encrypted and self.account.settings["disabled_key"]):
            backend.delete_volume(volume.id)
        return views.response("CreateVolume", **view)

    def _encrypt_by_default(self, volume: Any, source: Any) -> None:
        """moto does not apply the setting. A volume from another account's snapshot gets this account's key."""
        is_anothers = source is not None and source.owner_id != self.current_account
        if (self.ec2_backend.ebs_encryption_by_default and not volume.encrypted) or (volume.encrypted and is_anothers):
            volume.encrypted, volume.kms_key_id = True, self.ec2_backend.default_kms_key_id

    def get_ebs_default_kms_key_id(self) -> str:
        self.error_on_dryrun()
        key = self._default_key()
        is_aws_managed = key == getattr(self.ec2_backend, "aws_managed_key", None)
        return views.response("GetEbsDefaultKmsKeyId", kmsKeyId=recorded.AWS_MANAGED_KEY if is_aws_managed else key)

    def _check_encryption(self, source: Any) -> None:
        # Capture volume_data_contract.
        encrypted = self._get_param("Encrypted")
        if self._get_param("KmsKeyId") and not encrypted:
            raise EC2ClientError("InvalidParameterDependency", "The parameter [KmsKeyId] requires the parameter Encrypted to be set.")
        if encrypted is False and source and source.encrypted:
            raise EC2ClientError("InvalidParameterCombination", "Encrypted is false, but the snapshot is encrypted.")

    def _check_volume_usable(self, volume_id: str) -> None:
        state = views.volume_state(self._found_volumes([volume_id])[0])
        if state not in ("available", "in-use"):
            raise EC2ClientError("IncorrectState", f"The volume '{volume_id}' is '{state}'.")

    def _usable_source(self, snapshot_id: str | None) -> Any:
        if snapshot_id is None:
            return None
        source = self._found_snapshots([snapshot_id])[0]
        # Capture volume_data_contract.
        state = "archived" if source.storage_tier == "archive" else views.snapshot_state(source)
        if state != "completed":
            raise EC2ClientError("IncorrectState", f"Snapshot {snapshot_id} is in invalid state - {state}")
        return source

    def delete_volume(self) -> ActionResult:
        self._found_volumes([self._get_param("VolumeId")])
        return super().delete_volume()

    def attach_volume(self) -> ActionResult:
        volume = self._found_volumes([self._get_param("VolumeId")])[0]
        instance = self.ec2_backend.get_instance(self._get_param("InstanceId"))
        if volume.attachment:
            raise EC2ClientError("VolumeInUse", f"{volume.id} is already attached to an instance")
        if views.volume_state(volume) != "available":
            raise EC2ClientError("IncorrectState", f"The volume '{volume.id}' is not 'available'.")
        if volume.zone.name != instance.placement.zone:
            message = f"The volume '{volume.id}' is not in the same availability zone as instance '{instance.id}'"
            raise EC2ClientError("InvalidVolume.ZoneMismatch", message)
        answer = super().attach_volume()
        volume.attachment.attach_time = self.account.now()
        return answer

    # Tags.

    def create_tags(self) -> ActionResult:
        ids, tags = self._taggable(), checked_tags(self._get_param("Tags", []))
        store = self.ec2_backend.tags
        for each in ids:
            check_count(store.get(each, {}) | tags)
        self.error_on_dryrun()
        for each in ids:
            store[each].update(tags)
        return EmptyResult()

    def delete_tags(self) -> ActionResult:
        ids, tags = self._taggable(), self._get_param("Tags")
        for tag in tags or []:
            check_key(tag.get("Key", ""))
        self.error_on_dryrun()
        for each in ids:
            own = self.ec2_backend.tags.get(each, {})
            # If the call names no tags, all are removed, except AWS's own. A given value must match.
            named = [{"Key": key} for key in own if not key.startswith("aws:")] if tags is None else tags
            for tag in named:
                if tag.get("Value", own.get(tag["Key"])) == own.get(tag["Key"]):
                    own.pop(tag["Key"], None)
        return EmptyResult()
