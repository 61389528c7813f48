"""Runs the documents' commands for a master, with processes that are started as kops and etcd-manager start them."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from documents import blocks, read

# The etcds of a master by their client ports, which kops chooses (PortsForCluster in pkg/model/components/etcdmanager/model.go).
# etcd-manager starts them without arguments, and says all by the environment (Start in its pkg/etcd/etcdprocess.go). The
# folder is that of the version: of a copy, or of etcd's whole image (BindirForEtcdVersion there, and volumeMounts of kops).
ETCDS = {
    4001: "/opt/etcd-v3.6.12/usr/local/bin/etcd",
    4002: "/opt/etcd-v3.5.31/etcd",
    4003: "/opt/etcd-v3.4.13-linux-amd64/etcd",
    4004: "/opt/etcd-v3.6.12/etcd",
}

# Which certificates etcd accepts on a port, without their endings. etcd-manager's container has the master's files under
# /rootfs (model.go). For the API server: Build in nodeup/pkg/model/kube_apiserver.go, and the same in kops 1.21. For
# Cilium: buildCiliumEtcdSecrets in nodeup/pkg/model/networking/cilium.go.
CERTIFICATES = {
    (4001, "/rootfs/srv/kubernetes/kube-apiserver", "etcd-client"),
    (4002, "/rootfs/srv/kubernetes/kube-apiserver", "etcd-client"),
    (4004, "/rootfs/srv/kubernetes/kube-apiserver", "etcd-client"),
    (4003, "/rootfs/etc/kubernetes/pki/cilium", "etcd-client-cilium"),
    (4001, "/rootfs/etc/kubernetes/pki/kube-apiserver", "etcd-client"),
}

# The real ps and pgrep look for processes, but find only those of this test. The other programs are only recorded.
SHELL = r"""
ps() { command ps "$@" | grep "ETCD_NAME=of-$TEST"; }
pgrep() { command pgrep --parent "$TEST" "$@"; }
nsenter() { echo "nsenter $*"; }
resize2fs() { echo "resize2fs $*"; }
findmnt() { [ "$*" = "-no SOURCE /mnt/master-$VOLUME" ] && echo /dev/nvme1n1; }
"""


class Masters(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def started(self, name: str, command: str, environment: dict[str, str]) -> int:
        """Starts a process that waits, and that looks to others like this command."""
        program = self.folder / name
        if not program.exists():
            program.symlink_to(shutil.which("bash"))
        process = subprocess.Popen([command], executable=program, env=environment, stdin=subprocess.PIPE)
        self.addCleanup(process.communicate)
        return process.pid

    def calls(self, commands: str) -> list[str]:
        """What these commands call in the end."""
        environment = os.environ | {"TEST": str(os.getpid())}
        ended = subprocess.run(["bash", "-c", SHELL + commands], env=environment, capture_output=True, text=True, timeout=600, check=False)
        self.assertEqual(ended.stderr, "")
        return ended.stdout.splitlines()

    def test_etcdctl_asks_the_etcd_of_the_port_with_certificates_that_it_accepts(self) -> None:
        pids = {}
        for port, command in ETCDS.items():
            urls = {"ETCD_LISTEN_CLIENT_URLS": f"https://0.0.0.0:{port}", "ETCD_LISTEN_PEER_URLS": f"https://0.0.0.0:{port - 1621}"}
            pids[port] = self.started("etcd", command, urls | {"ETCD_NAME": f"of-{os.getpid()}"})
        block = next(each for each in blocks("docs/repairs.md") if "etcdctl() {" in each)
        values = re.findall(r"^\| .* \| `((?:PORT|CERT)=.*)` \|$", read("docs/repairs.md"), re.MULTILINE)
        definition = block[: block.index("etcdctl endpoint")]
        called = {call for value in ("", *values) for call in self.calls(f"{definition}\n{value}\netcdctl endpoint health --cluster")}
        expected = {
            f"nsenter -t {pids[port]} -m {ETCDS[port]}ctl --endpoints https://127.0.0.1:{port} --cacert {folder}/etcd-ca.crt "
            f"--cert {folder}/{name}.crt --key {folder}/{name}.key endpoint health --cluster"
            for port, folder, name in CERTIFICATES
        }
        self.assertEqual(called, expected)

    def test_legacy_etcd_is_asked_without_certificates(self) -> None:
        # protokube starts it with this command, and with http for clients (BuildEtcdManifest in protokube/pkg/protokube/etcd_manifest.go).
        pid = self.started("etcd", "/usr/local/bin/etcd", {})
        [block] = [each for each in blocks("docs/repairs.md") if "/usr/local/bin/etcdctl" in each]
        called = f"nsenter -t {pid} -m /usr/local/bin/etcdctl --endpoints http://127.0.0.1:4001 endpoint health --cluster"
        self.assertEqual(self.calls(block), [called])

    def test_etcd_manager_ctl_is_that_of_the_container(self) -> None:
        # The image is built with ko (.ko.yaml of etcd-manager), which puts programs into /ko-app.
        pid = self.started("etcd-manager", "/ko-app/etcd-manager", {})
        [block] = [each for each in blocks("docs/other-restores.md") if "etcd-manager-ctl() {" in each]
        ctl = f"nsenter -t {pid} -m /ko-app/etcd-manager-ctl --backup-store=s3://state-store/k8s.example.com/backups/etcd/main"
        self.assertEqual(self.calls(re.sub("<.*>", "name", block)), [f"{ctl} list-backups", f"{ctl} restore-backup name"])

    def test_the_manifest_shows_the_images_of_etcd_manager_and_of_etcd(self) -> None:
        # nodeup writes the pod here (ManifestsBuilder in nodeup/pkg/model/manifests.go), with each etcd as the image of an init
        # container or of a volume (model.go).
        [block] = [each for each in blocks("docs/reference/export.md") if each.startswith("grep ")]
        images = ["image: registry/etcd-manager-slim:v3.0.20260707", "image: registry/etcd:v3.5.30", "reference: registry/etcd:v3.6.12"]
        manifest = ["spec:", "  containers:", f"  - {images[0]}", "  initContainers:", f"  - {images[1]}", "  volumes:", "  - image:"]
        (self.folder / "etcd-main.manifest").write_text("\n".join([*manifest, f"      {images[2]}"]))
        shown = self.calls(block.replace("/etc/kubernetes/manifests", str(self.folder)))
        self.assertEqual([line.strip(" -") for line in shown], [*images[:2], "image:", images[2]])

    def test_the_file_system_on_the_members_volume_grows(self) -> None:
        # The folder is that of protokube and of etcd-manager (MountName in its pkg/volumes/aws/volumes.go, mountMasterVolumes in
        # pkg/volumes/mounter.go). etcd-manager runs the same resize2fs when it mounts the volume (ResizeFs of k8s.io/mount-utils).
        [block] = [each for each in blocks("docs/repairs.md") if "resize2fs" in each]
        [volume] = re.findall("vol-[0-9a-f]+", block)
        self.assertEqual(self.calls(f"VOLUME={volume}\n{block}"), ["resize2fs /dev/nvme1n1"])


if __name__ == "__main__":
    unittest.main()
