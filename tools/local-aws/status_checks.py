"""EC2's status checks of volumes and of the instances of groups, as its API reference describes them.

In a zone that is down, the volumes of the nodes and the nodes' hosts are impaired. A test can also impair a single volume.
"""

from collections.abc import Callable
from typing import Any

from moto.core.responses import EmptyResult
from moto.ec2.exceptions import EC2ClientError
from moto.ec2.models import ec2_backends

import views
from account import Account
from groups import Group, Node
from nodes import NodeCalls
from rules import Fields, invalid, select

IO_ENABLED, IO_PERFORMANCE = "io-enabled", "io-performance"
MAX_INSTANCE_IDS = 100


class StatusCheckCalls(NodeCalls):
    def describe_volume_status(self) -> str:
        self.error_on_dryrun()
        fields: Fields = {"volume-status.status": lambda volume: status_label(self._failed_check(volume) is not None)}
        ids = self._get_param("VolumeIds", [])
        volumes = self._found_volumes(ids) if ids else list(self.ec2_backend.volumes.values())
        # A volume that is being deleted can be listed, and have no status any more (capture volume_controls).
        if deleting := [volume.id for volume in volumes if ids and views.volume_state(volume) == "deleting"]:
            raise EC2ClientError("InvalidVolume.NotFound", f"The volume '{deleting[0]}' does not exist.")
        page, token = self._filtered_page("volumeStatusSet", volumes, fields, whole=bool(ids))
        shown = [volume_status(volume, self._failed_check(volume)) for volume in page]
        return views.response("DescribeVolumeStatus", volumeStatusSet=shown, nextToken=token)

    def describe_instance_status(self) -> str:
        """Lists only running instances, unless `IncludeAllInstances` is set."""
        self.error_on_dryrun()
        statuses = [self._instance_status(group, node) for group, node in self._nodes()]
        statuses += [healthy_instance_status(instance) for instance in self.ec2_backend.all_instances()]
        ids = self._get_param("InstanceIds", [])
        if len(ids) > MAX_INSTANCE_IDS:
            raise invalid(f"At most {MAX_INSTANCE_IDS} instance IDs can be given.")
        if missing := set(ids) - {status["instanceId"] for status in statuses}:
            raise EC2ClientError("InvalidInstanceID.NotFound", f"The instance ID '{min(missing)}' does not exist")
        statuses = [status for status in statuses if not ids or status["instanceId"] in ids]
        if not self._get_param("IncludeAllInstances"):
            statuses = [status for status in statuses if status["instanceState"]["name"] == "running"]
        fields: Fields = {
            "instance-state-name": lambda status: status["instanceState"]["name"],
            "system-status.status": lambda status: status["systemStatus"]["status"],
            "attached-ebs-status.status": lambda status: status["attachedEbsStatus"]["status"],
        }
        page, token = self._filtered_page("instanceStatusSet", statuses, fields, whole=bool(ids))
        return views.response("DescribeInstanceStatus", instanceStatusSet=page, nextToken=token)

    def _filtered_page(self, key: str, found: list[Any], fields: Fields, whole: bool) -> tuple[list[Any], str | None]:
        """EC2 filters after paging, so a page can be empty and still have a token (capture volume_controls)."""
        unrelated = [] if whole else [None] * self.account.settings["unrelated_resources"]
        page, token = self._page(key, unrelated + found, whole)
        return select(filter(None, page), self._get_param("Filters", []), fields, {}), token

    def enable_volume_io(self) -> EmptyResult:
        [volume] = self._found_volumes([self._get_param("VolumeId")])
        if self._failed_check(volume) == IO_ENABLED:
            volume.failed_check = None
        return EmptyResult()

    def _failed_check(self, volume: Any) -> str | None:
        if any(group.zone_is_down and volume.zone.name == node.zone for group, node in self._nodes()):
            return IO_PERFORMANCE
        return getattr(volume, "failed_check", None)

    def _instance_status(self, group: Group, node: Node) -> dict[str, Any]:
        has_impaired_volume = any(self._failed_check(volume) for volume in node.volumes.values())
        return {
            "instanceId": node.id,
            "availabilityZone": node.zone,
            "instanceState": {"name": node.state},
            "systemStatus": {"status": status_label(group.zone_is_down)},
            "attachedEbsStatus": {"status": status_label(has_impaired_volume)},
        }


def healthy_instance_status(instance: Any) -> dict[str, Any]:
    ok = {"status": status_label(is_impaired=False)}
    state = {"name": instance.state}
    return {"instanceId": instance.id, "instanceState": state, "systemStatus": ok, "attachedEbsStatus": ok}


def status_label(is_impaired: bool) -> str:
    return "impaired" if is_impaired else "ok"


def volume_status(volume: Any, failed_check: str | None) -> dict[str, Any]:
    details = [
        {"name": IO_ENABLED, "status": "failed" if failed_check == IO_ENABLED else "passed"},
        {"name": IO_PERFORMANCE, "status": "stalled" if failed_check == IO_PERFORMANCE else "normal"},
    ]
    status = {"status": status_label(failed_check is not None), "details": details}
    return {"volumeId": volume.id, "availabilityZone": volume.zone.name, "volumeStatus": status}


def put_failed_check(owner: Account, request: dict[str, str]) -> None:
    ec2_backends[owner.id][request["region"]].volumes[request["volume"]].failed_check = request["check"]


ROUTES: dict[tuple[str, str], Callable[[Account, Any], Any]] = {("PUT", "failed_check"): put_failed_check}
