"""Runs real etcd processes for attached volumes, on loopback.

A mounted volume is a directory. `mke2fs -d` converts it to snapshot blocks, and `debugfs` extracts those for a restored
volume, so root is not needed. There is no etcd-manager: etcd starts on a blank volume only while the cluster is new,
which matches etcd-manager's behavior before the store has its marker. If `joining` is set, a blank member is also
added in place of its old ID.
"""

import contextlib
import http.client
import itertools
import json
import os
import shutil
import signal
import subprocess
import tempfile
import threading
import time
import zlib
from base64 import b64encode
from collections import Counter
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any

from moto.ebs.models import Block

from members import BLOCK_SIZE, PAGE, Members, RunningMember, block

PROTOKUBE_DATA, MANAGER_DATA = "var/etcd/data", "data/token"
# etcd-manager does not sync `state`, so this many snapshots of a new member show the file as empty.
SNAPSHOTS_WITH_EMPTY_STATE = 2
# Enough for etcd's two preallocated 64 MB WAL files, plus the space it needs at startup.
IMAGE_BYTES = 512 << 20
PATH = os.environ.get("PATH", "") + ":/usr/sbin:/sbin"
PORTS = itertools.count(20_000)
# A loopback address that no other local AWS uses.
HOST = f"127.{1 + (os.getpid() >> 16)}.{os.getpid() >> 8 & 255}.{os.getpid() & 255}"
# Allows for a slow etcd on a busy machine.
TIMEOUT_SECONDS = 600
ELECTION_SECONDS = 30
INSTANCES: list["Etcds"] = []


class Etcds(Members):
    def __init__(self, program: str, flags: list[str]):
        super().__init__()
        self.program, self.flags, self.is_new = program, flags, True
        self.etcdctl = str(Path(program).with_name("etcdctl"))
        # The output starts with "etcd Version: 3.3.10".
        self.minor = int(run(program, "--version").split(".")[1])
        self.api = "v3" if self.minor >= 4 else "v3alpha"
        self.writer: Future[int] | None = None
        self.stop_writing = threading.Event()
        self.folder = Path(tempfile.mkdtemp(prefix="local-aws-etcds-"))
        self.processes: dict[str, tuple[RunningMember, subprocess.Popen[bytes]]] = {}
        self.ports: dict[tuple[str, str, str], tuple[int, int]] = {}
        self.snapshot_counts: Counter[str] = Counter()
        INSTANCES.append(self)

    def close(self) -> None:
        self.stop_writing.set()
        self.run([])
        shutil.rmtree(self.folder, ignore_errors=True)

    def run(self, running: list[RunningMember]) -> None:
        wanted = {server.volume.id: server for server in running if self.can_run(server)}
        for volume_id in self.processes.keys() - wanted.keys():
            _, process = self.processes.pop(volume_id)
            process.kill()
            process.wait()
        for volume_id in wanted.keys() - self.processes.keys():
            server = wanted[volume_id]
            if self.is_new or self.data_dir(server.volume).exists():
                self.processes[volume_id] = server, self.start(server)
            elif self.may_join(server, self.working_members(server.name)):
                # etcd may refuse a change for a few seconds. The account's next call tries again.
                with contextlib.suppress(ValueError):
                    self.join(server)

    def join(self, server: RunningMember) -> None:
        """Takes the next step in replacing a blank member: removes its old ID, adds a new one, or starts it."""
        peers, url = self.working_members(server.name), self.url(server, server.member, 1)

        def listed_by(peer: RunningMember) -> dict[str, Any] | None:
            members = self.call(peer, "cluster/member/list", {}, seconds=0)["members"]
            return next((entry for entry in members if entry["peerURLs"] == [url]), None)

        entry = listed_by(peers[0])
        if not entry:
            self.call(peers[0], "cluster/member/add", {"peerURLs": [url]}, seconds=0)
        # Only a member that has run has a name.
        elif entry.get("name"):
            self.call(peers[0], "cluster/member/remove", {"ID": entry["ID"]}, seconds=0)
        elif all(listed_by(peer) == entry for peer in peers):
            (self.mount_dir(server.volume) / "state").touch()
            self.removed.discard((server.name, server.member))
            self.processes[server.volume.id] = server, self.start(server, "--initial-cluster-state=existing")

    def move_to_manager_layout(self) -> None:
        """Stops all members, and moves their data to where etcd-manager keeps it."""
        self.run([])
        for mount in self.folder.iterdir():
            if (mount / PROTOKUBE_DATA).exists():
                os.renames(mount / PROTOKUBE_DATA, mount / MANAGER_DATA)

    def data_dir(self, volume: Any) -> Path:
        mount = self.mount_dir(volume)
        if self.joining and not (mount / PROTOKUBE_DATA).exists():
            return mount / MANAGER_DATA
        return mount / PROTOKUBE_DATA

    def url(self, server: RunningMember, member: str, port_index: int) -> str:
        ports = self.ports.setdefault((*server.key, member), (next(PORTS), next(PORTS)))
        return f"http://{HOST}:{ports[port_index]}"

    def peers(self, server: RunningMember) -> str:
        return ",".join(f"{name}={self.url(server, name, 1)}" for name in server.volume.member_of[2].split(","))

    def start(self, server: RunningMember, *flags: str) -> subprocess.Popen[bytes]:
        client, peer = (self.url(server, server.member, port_index) for port_index in (0, 1))
        command = [
            self.program, "--name", server.member, "--data-dir", str(self.data_dir(server.volume)),
            "--listen-client-urls", client, "--advertise-client-urls", client,
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
            "--initial-cluster", self.peers(server), "--initial-cluster-token", server.name, *self.flags, *flags,
        ]  # fmt: skip
        with (self.folder / f"{server.volume.id}.log").open("ab") as log:
            return subprocess.Popen(command, stdout=log, stderr=log, env={})

    def mount_dir(self, volume: Any) -> Path:
        folder = self.folder / volume.id
        if not folder.exists():
            folder.mkdir()
            if blocks := getattr(volume, "blocks", None):
                with tempfile.NamedTemporaryFile(dir=self.folder) as image:
                    image.truncate(IMAGE_BYTES)
                    for index, stored in blocks.items():
                        os.pwrite(image.fileno(), stored.block_data, index * BLOCK_SIZE)
                    run("debugfs", "-R", f"rdump var data {folder}", image.name)
        return folder

    def capture(self, volume: Any) -> dict[int, Block]:
        """Returns a crash-consistent image of the volume. etcd is paused while the files are copied."""
        server, process = self.processes.get(volume.id, (None, None))
        if server and self.joining:
            self.write_heartbeat(server)
        self.snapshot_counts[volume.id] += 1
        if self.snapshot_counts[volume.id] > SNAPSHOTS_WITH_EMPTY_STATE:
            (self.mount_dir(volume) / "state").unlink(missing_ok=True)
        with tempfile.NamedTemporaryFile(dir=self.folder) as image:
            image.truncate(IMAGE_BYTES)
            if process:
                process.send_signal(signal.SIGSTOP)
            try:
                run("mke2fs", "-q", "-F", "-t", "ext4", "-b", "4096", "-d", str(self.mount_dir(volume)), image.name)
            finally:
                if process:
                    process.send_signal(signal.SIGCONT)
            return nonzero_blocks(image.fileno())

    def write_heartbeat(self, server: RunningMember) -> None:
        """Writes through a member of `main` if it has a quorum, as Kubernetes does all the time."""
        working = self.working_members("main")
        if server in working and len(working) > server.size // 2:
            with contextlib.suppress(ValueError):
                self.call(server, "kv/put", {"key": to_base64("heartbeat")}, seconds=ELECTION_SECONDS)

    def call(
        self, server: RunningMember, path: str, body: dict[str, Any], seconds: float = TIMEOUT_SECONDS
    ) -> dict[str, Any]:
        return self.request(server, "POST", f"/{self.api}/{path}", json.dumps(body), seconds)

    def request(
        self, server: RunningMember, method: str, path: str, body: str | None, seconds: float
    ) -> dict[str, Any]:
        """Returns etcd's response. Retries until the timeout, because a member without a leader does not respond."""
        deadline = time.monotonic() + seconds
        while True:
            connection = http.client.HTTPConnection(
                self.url(server, server.member, 0).removeprefix("http://"), timeout=3
            )
            with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
                connection.request(method, path, body)
                response = connection.getresponse()
                if response.status == 200:
                    return json.loads(response.read())
            if time.monotonic() > deadline:
                raise ValueError(f"{server.name}/{server.member} does not answer {path}")
            time.sleep(0.1)

    def cluster_members(self, name: str) -> list[RunningMember]:
        return sorted(
            (server for server, _ in self.processes.values() if server.name == name), key=lambda server: server.member
        )

    def working_members(self, name: str) -> list[RunningMember]:
        return [server for server, process in self.processes.values() if server.name == name and process.poll() is None]

    def put(self, name: str, key: str, value: str) -> None:
        self.call(self.cluster_members(name)[0], "kv/put", {"key": to_base64(key), "value": to_base64(value)})

    def write(self, name: str, prefix: str, count: int) -> None:
        for index in range(count):
            self.put(name, f"{prefix}/{index}", "written")
        # From now on, the store has its marker.
        self.is_new = False

    def keep_writing(self, name: str, member: str, prefix: str, pause_seconds: float = 0) -> None:
        """Writes one key, then keeps writing in the background until `acknowledged` is called."""
        [server] = [server for server in self.cluster_members(name) if server.member == member]

        def write(index: int, seconds: float) -> None:
            self.call(server, "kv/put", {"key": to_base64(f"{prefix}/{index}"), "value": to_base64("written")}, seconds)

        def write_until_stopped() -> int:
            acknowledged = 1
            while not self.stop_writing.wait(pause_seconds):
                # An election drops the pending write, which is then retried.
                with contextlib.suppress(ValueError):
                    write(acknowledged, seconds=0.5)
                    acknowledged += 1
            return acknowledged

        write(0, TIMEOUT_SECONDS)
        self.stop_writing.clear()
        self.writer = ThreadPoolExecutor(1).submit(write_until_stopped)

    def acknowledged(self) -> int:
        self.stop_writing.set()
        return self.writer.result(TIMEOUT_SECONDS) if self.writer else 0

    def remove(self, name: str, member: str) -> None:
        """Removes a member from etcd, which refuses that until the others have been connected for five seconds."""
        super().remove(name, member)
        other = next(server for server in self.cluster_members(name) if server.member != member)
        for _ in range(600):
            ids = {entry["name"]: entry["ID"] for entry in self.call(other, "cluster/member/list", {})["members"]}
            if member not in ids:
                return
            with contextlib.suppress(ValueError):
                self.call(other, "cluster/member/remove", {"ID": ids[member]}, seconds=0)
            time.sleep(0.1)
        raise ValueError(f"{name} does not remove {member}")

    def add_voter(self, name: str) -> None:
        """Adds a voter that never starts."""
        server = self.cluster_members(name)[0]
        self.call(server, "cluster/member/add", {"peerURLs": [self.url(server, "stranger", 1)]})
        # etcd commits its database before it hashes it.
        self.call(server, "maintenance/hash", {})

    def allow_new_cluster(self) -> None:
        """Starts a new cluster on blank volumes, as protokube does, or etcd-manager without the store's marker."""
        self.is_new = True

    def restore(self, name: str) -> None:
        """Creates a new etcd cluster from a backup on the same volumes, like etcd-manager's `restore-backup`."""
        members, backup = self.cluster_members(name), str(self.folder / "backup.db")
        run(self.etcdctl, "--endpoints", self.url(members[0], members[0].member, 0), "snapshot", "save", backup)
        self.erase(members)
        for server in members:
            data = self.data_dir(server.volume)
            run(
                self.etcdctl, "snapshot", "restore", backup, "--name", server.member, "--data-dir", str(data),
                "--initial-advertise-peer-urls", self.url(server, server.member, 1),
                "--initial-cluster", self.peers(server), "--initial-cluster-token", "restored",
            )  # fmt: skip
            self.processes[server.volume.id] = server, self.start(server)

    def wipe(self, name: str) -> None:
        """Starts an empty etcd with new IDs on the same volumes, like etcd-manager without the store's marker."""
        members = self.cluster_members(name)
        self.erase(members)
        for server in members:
            self.processes[server.volume.id] = server, self.start(server, "--initial-cluster-token", "wiped")

    def erase(self, members: list[RunningMember]) -> None:
        for server in members:
            _, process = self.processes[server.volume.id]
            process.kill()
            process.wait()
            shutil.rmtree(self.data_dir(server.volume))

    def damage(self, name: str, member: str) -> None:
        """Zeroes both database meta pages. etcd keeps running on the intact open file, but cannot restart."""
        [server] = [server for server in self.cluster_members(name) if server.member == member]
        database = self.data_dir(server.volume) / "member/snap/db"
        damaged = bytes(2 * PAGE) + database.read_bytes()[2 * PAGE :]
        database.unlink()
        database.write_bytes(damaged)

    def skip_entries(self, name: str, member: str, count: int) -> None:
        """Restarts a member with a consistent index that is too high, as after the crash in etcd-io/etcd#13766."""
        [key] = [key for key, (server, _) in self.processes.items() if (server.name, server.member) == (name, member)]
        server, process = self.processes[key]
        process.terminate()
        process.wait()
        self.write(name, "skipped", 2 * count)
        database = self.data_dir(server.volume) / "member/snap/db"
        first, *rest = database.read_bytes().split(b"consistent_index")
        raised = [(int.from_bytes(part[:8], "big") + count).to_bytes(8, "big") + part[8:] for part in rest]
        database.write_bytes(b"consistent_index".join([first, *raised]))
        self.processes[key] = (server, self.start(server))
        self.call(server, "kv/put", {"key": to_base64("health"), "value": to_base64(member)})
        for running in self.cluster_members(name):
            # The read waits until the member has applied everything, and defragmenting commits that.
            self.call(running, "kv/range", {"key": to_base64("health")})
            self.call(running, "maintenance/defragment", {})

    def leader(self, name: str) -> str:
        statuses = {server.member: self.call(server, "maintenance/status", {}) for server in self.cluster_members(name)}
        return next(member for member, status in statuses.items() if status["leader"] == status["header"]["member_id"])

    def endpoints(self, name: str) -> dict[str, str]:
        return {server.member: self.url(server, server.member, 0) for server in self.cluster_members(name)}

    def state(self, name: str, prefixes: list[str]) -> dict[str, Any]:
        """Writes through each member, then returns each member's key count per prefix and its `hashkv`."""
        members, revision = self.cluster_members(name), None
        for server in members:
            self.wait_for_version(server)
            revision = self.call(server, "kv/put", {"key": to_base64("health"), "value": to_base64(server.member)})[
                "header"
            ]["revision"]

        def count(server: RunningMember, prefix: str) -> int:
            request = {"key": to_base64(f"{prefix}/"), "range_end": to_base64(f"{prefix}0"), "count_only": True}
            return int(self.call(server, "kv/range", request).get("count", 0))

        keys = {server.member: [count(server, prefix) for prefix in prefixes] for server in members}
        # `hashkv` fails for a revision that the member has not applied yet. A linearizable read waits for it.
        for server in members:
            self.call(server, "kv/range", {"key": to_base64("health")})
        # A hash covers only what has reached the database, which etcd commits ten times a second.
        for _ in range(600):
            hashes = {server.member: self.hash(server, revision) for server in members}
            if len(set(hashes.values())) <= 1:
                break
            time.sleep(0.1)
        logs = {server.member: (self.folder / f"{server.volume.id}.log").read_text() for server in members}
        got_a_database = [member for member, log in logs.items() if "applying snapshot" in log]
        return {"keys": keys, "hashes": hashes, "got_a_database": got_a_database}

    def wait_for_version(self, server: RunningMember) -> None:
        """Waits for the cluster version. It is 3.0 until the leader has polled all members (every four seconds)."""
        for _ in range(600):
            if (
                self.request(server, "GET", "/version", None, seconds=TIMEOUT_SECONDS)["etcdcluster"]
                == f"3.{self.minor}.0"
            ):
                return
            time.sleep(0.1)
        raise ValueError(f"{server.name}/{server.member} does not reach its own version")

    def hash(self, server: RunningMember, revision: Any) -> int:
        # `hashkv` was added in etcd 3.3.
        if self.minor < 3:
            everything = self.call(
                server, "kv/range", {"key": to_base64("\0"), "range_end": to_base64("\0"), "revision": revision}
            )
            return zlib.crc32(json.dumps(everything["kvs"]).encode())
        output = run(
            self.etcdctl,
            "--endpoints",
            self.url(server, server.member, 0),
            "-w",
            "json",
            "endpoint",
            "hashkv",
            f"--rev={revision}",
        )
        return json.loads(output)[0]["HashKV"]["hash"]


def close_all() -> None:
    for etcds in INSTANCES:
        etcds.close()


def to_base64(value: str) -> str:
    return b64encode(value.encode()).decode()


def run(*command: str) -> str:
    result = subprocess.run(
        command,
        capture_output=True,
        text=True,
        timeout=TIMEOUT_SECONDS,
        env={"PATH": PATH, "ETCDCTL_API": "3"},
        check=False,
    )
    if result.returncode:
        raise ValueError(f"{command}: {result.stderr}")
    return result.stdout


def nonzero_blocks(image: int) -> dict[int, Block]:
    """The blocks of an image that are not all zeros."""
    blocks, offset = {}, 0
    with contextlib.suppress(OSError):
        while True:
            index = os.lseek(image, offset, os.SEEK_DATA) // BLOCK_SIZE
            data, offset = os.pread(image, BLOCK_SIZE, index * BLOCK_SIZE), (index + 1) * BLOCK_SIZE
            if data != bytes(BLOCK_SIZE):
                blocks[index] = block(data)
    return blocks
