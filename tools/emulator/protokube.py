"""The `main` etcd cluster of a protokube-based kops cluster: three volumes, nodes and real etcd 3.3 members.

Tests never attach volumes themselves. `Groups.attach` in tools/local-aws/groups.py selects them with the filters of
protokube's `FindVolumes`: the KubernetesCluster tag, the k8s.io/role/master key, and the node's zone.
"""

import json
import os
from typing import Any

from emulator import REGION, EmulatorTestCase
from plain import REPOSITORY
from testing import specified

CLUSTER = "k8s.example.com"
MEMBERS = ("a", "b", "c")


def kops_volumes(etcd: str = "main", kops: str = "1.8.0") -> dict[str, dict[str, Any]]:
    """Returns each member's volume. kops 1.8 omits a tag that etcd-manager needs, so only protokube finds those."""
    recorded = (REPOSITORY / "tests/kops/volumes.json").read_text().replace("ha.example.com", CLUSTER)
    [cluster] = [
        fixture for fixture in json.loads(recorded) if (fixture["configuration"], fixture["kops"]) == ("ha", kops)
    ]
    return {volume["az"][-1]: volume for volume in cluster["volumes"] if f"k8s.io/etcd/{etcd}" in volume["tags"]}


def resource_tags(resource: dict[str, Any]) -> dict[str, str]:
    return {tag["Key"]: tag["Value"] for tag in resource["Tags"]}


class Cluster:
    def __init__(self, account: EmulatorTestCase) -> None:
        """Creates the volumes. Nothing runs yet."""
        self.control = account.control
        self.ec2 = account.aws("ec2")
        self.create_volumes("main")

    def create_volumes(self, etcd: str) -> None:
        for member, volume in kops_volumes(etcd).items():
            settings = {"AvailabilityZone": REGION + member, "Size": volume["size"], "VolumeType": volume["type"]}
            self.ec2.create_volume(**settings, **specified("volume", volume["tags"]))

    def launch(self) -> None:
        self.control("PUT", "members", {"region": REGION, "etcd": os.environ["ETCD_3_3"], "flags": []})
        self.create_groups(MEMBERS)

    def create_groups(self, members: tuple[str, ...]) -> None:
        tags = {"KubernetesCluster": CLUSTER, "k8s.io/role/master": "1"}
        for member in members:
            name = f"master-{member}.masters.{CLUSTER}"
            self.control("POST", "groups", {"name": name, "tags": tags, "zones": [REGION + member]})

    def stop_nodes(self) -> None:
        self.control("PATCH", "groups", {"name": "master-", "set": {"min": 0, "desired": 0}})

    def start_nodes(self) -> None:
        self.control("PATCH", "groups", {"name": "master-", "set": {"min": 1, "desired": 1}})

    def mounted(self) -> dict[str, dict[str, Any]]:
        """Returns EC2's description of each member's attached `main` volume."""
        volumes = self.ec2.describe_volumes(Filters=[{"Name": "tag-key", "Values": ["k8s.io/etcd/main"]}])["Volumes"]
        return {volume["AvailabilityZone"][-1]: volume for volume in volumes if volume.get("Attachments")}

    def lose_volumes(self, members: tuple[str, ...] = MEMBERS) -> None:
        mounted = self.mounted()
        for member in members:
            self.control("POST", "lost", mounted[member]["VolumeId"])

    def points(self) -> dict[str, dict[str, dict[str, str]]]:
        """Returns snapshot tags, keyed by recovery point time and then by snapshot ID."""
        points: dict[str, dict[str, dict[str, str]]] = {}
        for snapshot in self.ec2.describe_snapshots(OwnerIds=["self"])["Snapshots"]:
            tags = resource_tags(snapshot)
            points.setdefault(tags["etcd-backup/recovery-point"], {})[snapshot["SnapshotId"]] = tags
        return points

    def verdicts(self, point: str) -> list[str]:
        return [tags.get("etcd-backup/verified", "unread").split()[0] for tags in self.points()[point].values()]

    def write(self, prefix: str, count: int, etcd: str = "main") -> None:
        self.control("POST", "etcd/writes", {"name": etcd, "prefix": prefix, "count": count})

    def keep_writing(self, prefix: str) -> None:
        """Starts writing keys sequentially in the background."""
        self.control("POST", "etcd/writer", {"name": "main", "member": MEMBERS[0], "prefix": prefix})

    def stop_writer(self) -> int:
        """Stops the background writer, and returns the number of acknowledged writes."""
        return self.control("GET", "etcd/acknowledged")

    def keys(self, prefix: str, etcd: str = "main") -> dict[str, int]:
        """Counts each running member's keys with this prefix. All must accept a write and have the same hash."""
        state = self.control("POST", "etcd/state", {"name": etcd, "prefixes": [prefix]})
        assert len(set(state["hashes"].values())) == 1, state
        return {member: count for member, [count] in state["keys"].items()}
