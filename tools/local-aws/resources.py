"""Volumes, snapshots and instances, which tests can read and change without AWS calls."""

from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

from moto.ec2.models import ec2_backends
from moto.ec2.models.elastic_block_store import Snapshot
from moto.ec2.utils import random_snapshot_id

import views
from account import Account, utc
from ec2_call import is_visible
from rules import as_text

DEFAULT_REGION = "us-east-1"
PLANTED_SIZE = 8


def patch_snapshots(owner: Account, patch: dict[str, Any]) -> dict[str, Any]:
    setters: dict[str, Callable[[Any, Any], None]] = {
        "state": lambda snapshot, state: set_snapshot_state(owner, snapshot, state),
        "start_time": lambda snapshot, time: setattr(snapshot, "start_time", utc(time)),
        "state_message": lambda snapshot, message: setattr(snapshot, "state_message", message),
        "volume_id": set_volume_id,
        "owner_id": lambda snapshot, owner_id: setattr(snapshot, "owner_id", owner_id),
        "encrypted": lambda snapshot, encrypted: setattr(snapshot, "encrypted", encrypted),
        "kms_key_id": lambda snapshot, key: setattr(snapshot, "kms_key_id", key),
        "storage_tier": lambda snapshot, tier: setattr(snapshot, "storage_tier", tier),
        "tags": add_tags,
    }
    return change(everything(owner, "snapshots"), patch, setters, views.snapshot_state)


def patch_volumes(owner: Account, patch: dict[str, Any]) -> dict[str, Any]:
    setters: dict[str, Callable[[Any, Any], None]] = {
        "state": set_volume_state,
        "create_time": lambda volume, time: setattr(volume, "create_time", utc(time)),
        "encrypted": lambda volume, encrypted: setattr(volume, "encrypted", encrypted),
        "kms_key_id": lambda volume, key: setattr(volume, "kms_key_id", key),
        "snapshot_id": lambda volume, snapshot: setattr(volume, "snapshot_id", snapshot),
        "source_volume_id": lambda volume, source: setattr(volume, "source_volume_id", source),
        "volume_type": lambda volume, name: setattr(volume, "volume_type", name),
        "iops": lambda volume, iops: setattr(volume, "iops", iops),
        "throughput": lambda volume, throughput: setattr(volume, "throughput", throughput),
        "tags": add_tags,
    }
    return change(everything(owner, "volumes"), patch, setters, views.volume_state)


def patch_instances(owner: Account, patch: dict[str, Any]) -> dict[str, Any]:
    # This is for tags that AWS itself writes. No caller may write an `aws:` tag.
    instances = [each for backend in ec2_backends[owner.id].values() for each in backend.all_instances()]
    return change(instances, patch, {"tags": add_tags}, lambda instance: instance.state)


def everything(owner: Account, kind: str) -> list[Any]:
    return [each for backend in ec2_backends[owner.id].values() for each in getattr(backend, kind).values()]


def get_snapshots(owner: Account, _: None) -> list[dict[str, Any]]:
    """The same as EC2's listing, but as JSON, because parsing EC2's XML would take most of a test's time."""
    return [
        {
            "id": each.id,
            "volume": each.volume.id,
            "state": views.snapshot_state(each),
            "start_time": as_text(each.start_time),
            "tags": each.ec2_backend.tags.get(each.id, {}),
            "description": each.description or "",
            "owner": each.owner_id,
            "region": each.ec2_backend.region_name,
            "kms_key": each.kms_key_id,
            "encrypted": bool(each.encrypted),
        }
        for each in everything(owner, "snapshots")
        if is_visible(each)
    ]


def get_volumes(owner: Account, _: None) -> list[dict[str, Any]]:
    return [
        {
            "id": each.id,
            "state": views.volume_state(each),
            "zone": each.zone.name,
            "volume_type": each.volume_type,
            "size": int(each.size),
            "iops": views.iops(each),
            "throughput": views.throughput(each),
            "encrypted": bool(each.encrypted),
            "kms_key": each.kms_key_id,
            "snapshot": each.snapshot_id or None,
            "instance": next((one.instance.id for one in each.attachments), None),
            "tags": each.ec2_backend.tags.get(each.id, {}),
        }
        for each in everything(owner, "volumes")
        if is_visible(each)
    ]


def change(
    resources: list[Any],
    patch: dict[str, Any],
    setters: dict[str, Callable[[Any, Any], None]],
    state_of: Callable[[Any], str],
) -> dict[str, list[str]]:
    ids, where = patch.get("ids"), patch.get("where")
    if ids is None and where is None and not patch.get("all"):
        raise ValueError("say ids, where, or all")
    changed = [
        each
        for each in resources
        if (ids is None or each.id in ids) and (where is None or matches(each, where, state_of))
    ]
    for resource in changed:
        for name, value in patch["set"].items():
            setters[name](resource, value)
    return {"changed": [each.id for each in changed]}


def matches(resource: Any, where: dict[str, Any], state_of: Callable[[Any], str]) -> bool:
    if unknown := where.keys() - {"volume", "state", "tag"}:
        raise ValueError(f"unknown conditions {unknown}")
    volume_id = resource.volume.id if isinstance(resource, Snapshot) else resource.id
    if where.get("volume", volume_id) != volume_id or where.get("state", state_of(resource)) != state_of(resource):
        return False
    tag, tags = where.get("tag"), resource.ec2_backend.tags.get(resource.id, {})
    return tag is None or (tag["key"] in tags and tag.get("value", tags[tag["key"]]) == tags[tag["key"]])


def set_snapshot_state(owner: Account, snapshot: Any, state: str) -> None:
    if state == "completed" and snapshot.status != state:
        snapshot.completion_time = max(owner.now(), snapshot.start_time)
    snapshot.status = state


def set_volume_id(snapshot: Any, volume_id: str) -> None:
    snapshot.volume = SimpleNamespace(id=volume_id, size=snapshot.volume.size)


def set_volume_state(volume: Any, state: str) -> None:
    # These two states follow from the attachment, so we do not force them.
    volume.forced_state = None if state in ("available", "in-use") else state


def add_tags(resource: Any, tags: dict[str, str]) -> None:
    resource.ec2_backend.tags[resource.id].update(tags)


def replace_tags(owner: Account, snapshot_id: str, tags: dict[str, str]) -> dict[str, str]:
    for snapshot in everything(owner, "snapshots"):
        if snapshot.id == snapshot_id:
            snapshot.ec2_backend.tags[snapshot_id] = dict(tags)
            return tags
    raise ValueError(f"no snapshot {snapshot_id}")


def post_raw_snapshots(owner: Account, planted: list[dict[str, Any]]) -> list[str]:
    volumes = {volume.id: volume for volume in everything(owner, "volumes")}
    return [plant(owner, volumes.get(each["volume_id"]), **each) for each in planted]


def plant(
    owner: Account,
    volume: Any,
    *,
    volume_id: str,
    state: str = "completed",
    start_time: str | None = None,
    tags: dict[str, str] | None = None,
    description: str = "",
    owner_id: str | None = None,
    region: str | None = None,
    size: int = PLANTED_SIZE,
    id: str | None = None,
) -> str:
    # The snapshot is in the region of its volume, if that still exists.
    backend = volume.ec2_backend if volume and not region else ec2_backends[owner.id][region or DEFAULT_REGION]
    # The snapshot keeps its size if the volume grows.
    source = SimpleNamespace(id=volume_id, size=volume.size if volume else size)
    snapshot = Snapshot(backend, id or random_snapshot_id(), source, description, owner_id=owner_id)
    if volume:
        snapshot.encrypted, snapshot.kms_key_id = volume.encrypted, volume.kms_key_id
    snapshot.status = state
    snapshot.start_time = utc(start_time) if start_time else owner.now()
    backend.snapshots[snapshot.id] = snapshot
    backend.tags[snapshot.id] = dict(tags or {})
    return snapshot.id


ROUTES: dict[tuple[str, str], Callable[[Account, Any], Any]] = {
    ("GET", "snapshots"): get_snapshots,
    ("GET", "volumes"): get_volumes,
    ("PATCH", "snapshots"): patch_snapshots,
    ("PATCH", "volumes"): patch_volumes,
    ("PATCH", "instances"): patch_instances,
    ("POST", "raw_snapshots"): post_raw_snapshots,
}
