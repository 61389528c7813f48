"""The Auto Scaling API, and control routes that let tests change groups directly."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any
from uuid import uuid4
from xml.sax.saxutils import escape

from moto.ec2.models import ec2_backends

import clock
from account import Account
from disks import DISKS
from etcds import Etcds
from groups import Group, Groups, Node
from members import Joining, Members
from replication import ReplicatingMembers
from rules import as_text

NAMESPACE = "http://autoscaling.amazonaws.com/doc/2011-01-01/"
Params = dict[str, str]


class ValidationError(Exception):
    """Auto Scaling's `ValidationError`."""


def answer(owner: Account, params: Params) -> tuple[int, str]:
    action = params["Action"]
    try:
        result = element(f"{action}Result", CALLS[action](owner.groups.all if owner.groups else {}, params))
    except ValidationError as error:
        return 400, error_text("ValidationError", str(error))
    return 200, f'<{action}Response xmlns="{NAMESPACE}">{result}</{action}Response>'


def error_text(code: str, message: str) -> str:
    error = element("Error", {"Type": "Sender", "Code": code, "Message": message})
    return f'<ErrorResponse xmlns="{NAMESPACE}">{error}<RequestId>{uuid4()}</RequestId></ErrorResponse>'


def element(name: str, value: Any) -> str:
    if value is None:
        return ""
    if isinstance(value, list):
        content = "".join(element("member", each) for each in value)
    elif isinstance(value, dict):
        content = "".join(element(key, each) for key, each in value.items())
    else:
        content = escape(as_text(value))
    return f"<{name}>{content}</{name}>"


def listed(params: Params, name: str) -> list[str]:
    return [value for key, value in params.items() if key.startswith(f"{name}.member.")]


def find_group(groups: dict[str, Group], params: Params) -> Group:
    if params["AutoScalingGroupName"] not in groups:
        raise ValidationError(f"AutoScalingGroup name not found - {params['AutoScalingGroupName']}")
    return groups[params["AutoScalingGroupName"]]


def describe_groups(groups: dict[str, Group], params: Params) -> dict[str, Any]:
    found = list(groups.values())
    if name := params.get("Filters.member.1.Name"):
        values = listed(params, "Filters.member.1.Values")
        if name == "tag-key":
            found = [group for group in found if group.tags.keys() & values]
        else:
            found = [group for group in found if group.tags.get(name.removeprefix("tag:")) in values]
    # Use small pages to force clients to paginate.
    first = int(params.get("NextToken", 0))
    token = first + 4 if len(found) > first + 4 else None
    return {"AutoScalingGroups": [group_view(group) for group in found[first:token]], "NextToken": token}


def group_view(group: Group) -> dict[str, Any]:
    def template(version: Any) -> dict[str, Any] | None:
        return None if group.has_launch_configuration else {"LaunchTemplateId": f"lt-{group.name}", "Version": version}

    def instance(node: Node) -> dict[str, Any]:
        state = "Pending:Wait" if group.abandons_launches else "InService"
        if node.leaves_at is not None:
            state = "Terminating:Wait"
        shown = {"InstanceId": node.id, "AvailabilityZone": node.zone, "LifecycleState": state}
        return shown | {"ProtectedFromScaleIn": group.protected, "LaunchTemplate": template(node.template_version)}

    in_standby = [{"InstanceId": each, "LifecycleState": "Standby"} for each in group.forgotten_in_standby]
    return {
        "AutoScalingGroupName": group.name,
        "LaunchConfigurationName": group.name if group.has_launch_configuration else None,
        "LaunchTemplate": template("$Latest"),
        "MinSize": group.min,
        "MaxSize": group.max,
        "DesiredCapacity": group.desired,
        "AvailabilityZones": group.zones,
        "Instances": [instance(node) for node in group.listed()] + in_standby,
        "SuspendedProcesses": [{"ProcessName": name} for name in group.suspended],
        "WarmPoolConfiguration": {"MinSize": 0, "PoolState": "Stopped"} if group.has_warm_pool else None,
        "Tags": [{"Key": key, "Value": value} for key, value in group.tags.items()],
    }


def update_group(groups: dict[str, Group], params: Params) -> None:
    """Updates a group's sizes. Desired capacity is clamped to the new limits unless specified (API reference)."""
    group = find_group(groups, params)
    min_size, max_size = int(params.get("MinSize", group.min)), int(params.get("MaxSize", group.max))
    desired = int(params.get("DesiredCapacity", min(max(group.desired, min_size), max_size)))
    if not min_size <= desired <= max_size:
        raise ValidationError(
            f"Desired capacity:{desired} must be between the specified min size:{min_size} and max size:{max_size}"
        )
    group.min, group.max, group.desired = min_size, max_size, desired


def describe_activities(groups: dict[str, Group], params: Params) -> dict[str, Any]:
    """Lists in-progress activities first, then the rest from newest to oldest (API reference)."""
    group = find_group(groups, params)
    activities: list[dict[str, Any]] = [
        {"StatusCode": "MidTerminatingLifecycleAction"} for node in group.listed() if node.leaves_at is not None
    ]
    launch: dict[str, Any] = {"Description": "Launching a new EC2 instance"}
    if group.abandons_launches:
        launch |= {"StartTime": group.nodes[-1].launch_time}
        cancelled = launch | {"StatusCode": "Cancelled", "StatusMessage": "Lifecycle Action was abandoned"}
        return {"Activities": [launch | {"StatusCode": "MidLifecycleAction"}, *[cancelled] * 5]}
    if group.failed_at:
        message = f"{group.launch_fails}. Launching EC2 instance failed."
        activities.append(launch | {"StatusCode": "Failed", "StatusMessage": message, "StartTime": group.failed_at})
    activities += [launch | {"StatusCode": "Successful", "StartTime": node.launch_time} for node in reversed(group.nodes)]
    return {"Activities": activities[: int(params.get("MaxRecords", 100))]}


def describe_configurations(groups: dict[str, Group], params: Params) -> dict[str, Any]:
    found = [groups[name] for name in listed(params, "LaunchConfigurationNames") if groups[name].template_version]
    return {
        "LaunchConfigurations": [
            {"LaunchConfigurationName": group.name, "ImageId": f"ami-{group.name}"} for group in found
        ]
    }


def resume_processes(groups: dict[str, Group], params: Params) -> None:
    group = find_group(groups, params)
    group.suspended = [name for name in group.suspended if name not in listed(params, "ScalingProcesses")]


def delete_warm_pool(groups: dict[str, Group], params: Params) -> dict[str, Any]:
    find_group(groups, params).has_warm_pool = False
    return {}


CALLS: dict[str, Callable[[dict[str, Group], Params], Any]] = {
    "DeleteWarmPool": delete_warm_pool,
    "DescribeAutoScalingGroups": describe_groups,
    "DescribeLaunchConfigurations": describe_configurations,
    "DescribeScalingActivities": describe_activities,
    "ResumeProcesses": resume_processes,
    "UpdateAutoScalingGroup": update_group,
}


def put_members(owner: Account, request: dict[str, Any]) -> None:
    """Enables groups for the account. `etcd` is the path to a real etcd binary, or unset for simulated members."""
    if owner.groups and not request.get("etcd"):
        # Additional simulated clusters share the account's existing state.
        return
    members = Etcds(request["etcd"], request["flags"]) if request.get("etcd") else Members()
    owner.groups = Groups(owner, ec2_backends[owner.id][request["region"]], members)


def put_groups_region(owner: Account, region: str) -> None:
    """Stops all members, as if their region were lost. The groups then exist in `region`, scaled to zero."""
    lost = owner.groups
    lost.members.run([])
    owner.groups = Groups(owner, ec2_backends[owner.id][region], lost.members)
    owner.groups.all = {name: replace(group, min=0, desired=0, nodes=[]) for name, group in lost.all.items()}


def put_joining(owner: Account, joining: str) -> None:
    groups = owner.groups
    if isinstance(groups.members, Etcds):
        groups.members.move_to_manager_layout()
    else:
        groups.members = ReplicatingMembers()
    groups.members.joining = Joining(joining)
    groups.move_on()


def post_groups(owner: Account, group: dict[str, Any]) -> None:
    owner.groups.all[group["name"]] = Group(**group)
    owner.groups.move_on()


def patch_groups(owner: Account, patch: dict[str, Any]) -> None:
    """Updates the groups whose names start with the given prefix."""
    for group in [group for name, group in owner.groups.all.items() if name.startswith(patch["name"])]:
        for name, value in patch["set"].items():
            if name == "is_gone":
                del owner.groups.all[group.name]
            elif name == "hooks_end":
                for node in group.nodes:
                    if node.leaves_at is not None:
                        node.leaves_at = clock.now()
            elif name == "node_state":
                group.nodes[-1].state = value
            elif name == "node_tags":
                group.nodes[-1].tags = group.nodes[-1].tags | value
            elif name == "deletes_volumes":
                for mapping in (each for node in group.nodes for each in node.block_device_mapping.values()):
                    mapping.delete_on_termination = value
            else:
                getattr(group, name)
                setattr(group, name, value)
    owner.groups.move_on()


def get_groups(owner: Account, _: None) -> dict[str, Any]:
    owner.groups.move_on()

    def shown(group: Group) -> dict[str, Any]:
        nodes = [
            {"id": node.id, "state": node.state, "volumes": [volume.id for volume in node.volumes.values()]}
            for node in group.nodes
        ]
        return {"min": group.min, "max": group.max, "desired": group.desired, "nodes": nodes}

    groups = {name: shown(group) for name, group in owner.groups.all.items()}
    return {"groups": groups, "mixed": owner.groups.mixed, "outages": owner.groups.outages}


def put_volume_disks(owner: Account, disk: dict[str, str]) -> None:
    """Sets a volume's contents to a disk that was uploaded for a snapshot, or clears them."""
    volume = owner.groups.backend.volumes[disk["id"]]
    volume.blocks = DISKS[disk["content"]] if disk["content"] else {}
    vars(volume).pop("wal_end", None)


def post_captured(owner: Account, ids: dict[str, str]) -> None:
    backend = owner.groups.backend
    backend.snapshots[ids["snapshot"]].blocks = owner.groups.members.capture(backend.volumes[ids["volume"]])


def put_silent(owner: Account, members: list[str]) -> None:
    owner.groups.members.silent = members
    owner.groups.move_on()


def post_lost(owner: Account, volume_id: str) -> None:
    owner.groups.lose(volume_id)
    owner.groups.move_on()


ROUTES: dict[tuple[str, str], Callable[[Account, Any], Any]] = {
    ("PUT", "members"): put_members,
    ("PUT", "groups_region"): put_groups_region,
    ("PUT", "joining"): put_joining,
    ("POST", "groups"): post_groups,
    ("PATCH", "groups"): patch_groups,
    ("GET", "groups"): get_groups,
    ("PUT", "volume_disks"): put_volume_disks,
    ("POST", "captured"): post_captured,
    ("PUT", "silent"): put_silent,
    ("POST", "lost"): post_lost,
    ("POST", "etcd/writes"): lambda owner, request: owner.groups.members.write(**request),
    ("POST", "etcd/put"): lambda owner, request: owner.groups.members.put(**request),
    ("POST", "etcd/writer"): lambda owner, request: owner.groups.members.keep_writing(**request),
    ("GET", "etcd/acknowledged"): lambda owner, _: owner.groups.members.acknowledged(),
    ("POST", "etcd/removed"): lambda owner, request: owner.groups.members.remove(**request),
    ("POST", "etcd/voter"): lambda owner, name: owner.groups.members.add_voter(name),
    ("POST", "etcd/restored"): lambda owner, name: owner.groups.members.restore(name),
    ("POST", "etcd/wiped"): lambda owner, name: owner.groups.members.wipe(name),
    ("POST", "etcd/new"): lambda owner, _: owner.groups.members.allow_new_cluster(),
    ("POST", "etcd/damaged"): lambda owner, request: owner.groups.members.damage(**request),
    ("POST", "etcd/skipped"): lambda owner, request: owner.groups.members.skip_entries(**request),
    ("POST", "etcd/leader"): lambda owner, name: owner.groups.members.leader(name),
    ("POST", "etcd/endpoints"): lambda owner, name: owner.groups.members.endpoints(name),
    ("POST", "etcd/state"): lambda owner, request: owner.groups.members.state(**request),
}
