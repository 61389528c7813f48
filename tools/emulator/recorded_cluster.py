"""A `main` etcd cluster whose volumes hold recorded disk images. It starts quickly, because no etcd runs."""

import subprocess
from dataclasses import dataclass

from emulator import REGION, EmulatorTestCase
from plain import REPOSITORY
from protokube import Cluster, kops_volumes
from testing import specified

FIXTURES = REPOSITORY / "functions/etcd/tests/fixtures"
ETCD_TAG = "k8s.io/etcd/main"


@dataclass(frozen=True)
class Layout:
    """A data directory layout, with a kops version that uses it and the names of its disk fixtures."""

    name: str
    kops: str
    single_disk: str
    member_disk_prefix: str


ETCD_MANAGER = Layout("etcd-manager", kops="v1.25.0", single_disk="clean-3.5", member_disk_prefix="replayed/member-")
PROTOKUBE = Layout("protokube", kops="1.8.0", single_disk="clean-3.4", member_disk_prefix="protokube/3.3-")


class RecordedCluster(Cluster):
    def __init__(self, account: EmulatorTestCase, layout: Layout, members: tuple[str, ...]) -> None:
        self.folder = account.folder
        self.layout = layout
        self.members = members
        super().__init__(account)

    def create_volumes(self, etcd: str) -> None:
        self.control("PUT", "members", {"region": REGION})
        recorded = kops_volumes(etcd, self.layout.kops)
        for member in self.members:
            volume = recorded[member]
            tags = volume["tags"] | {ETCD_TAG: f"{member}/{','.join(self.members)}"}
            settings = {"AvailabilityZone": REGION + member, "Size": volume["size"], "VolumeType": volume["type"]}
            created = self.ec2.create_volume(**settings, **specified("volume", tags))
            self.control("PUT", "volume_disks", {"id": created["VolumeId"], "content": self.load_disk(member)})

    def launch(self) -> None:
        self.create_groups(self.members)

    def load_disk(self, member: str) -> str:
        """Loads the member's disk image into the local AWS, and returns the path that identifies it there."""
        name = self.layout.single_disk if len(self.members) == 1 else self.layout.member_disk_prefix + member
        fixture = FIXTURES / f"{name}.img.zst"
        image = self.folder / fixture.stem
        if not image.exists():
            subprocess.run(["zstd", "--decompress", "--sparse", "--quiet", "-o", image, fixture], check=True)
            self.control("PUT", "images", str(image))
        return str(image)
