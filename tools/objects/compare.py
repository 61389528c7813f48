"""How long it takes to get a namespace out of a snapshot file: compare.py TOOLS PROGRAM WORK MEGABYTES ..."""

import http.client
import json
import re
import shutil
import statistics
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from server import Server, put

NAMESPACE = "payments"
ORDERS = "/registry/example.com/orders"
# An etcd of the snapshot is a new cluster. It must have the name and the address with which `Server` starts it.
CLUSTER = ["--name", "etcd-a", "--initial-cluster", "etcd-a=http://127.0.0.1:2380", "--initial-cluster-token",
           "etcd-cluster-token-main", "--initial-advertise-peer-urls", "http://127.0.0.1:2380"]  # fmt: skip
FLAGS = ["--quota-backend-bytes", str(8 << 30), "--log-level", "error"]
TIMES = 3


def run(*command: str | Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, check=True, capture_output=True, text=True)


def order(number: int, part: int) -> dict[str, Any]:
    """An object of 10 KB. One in a thousand is in the namespace."""
    namespace = NAMESPACE if number % 10 == part == 0 else f"catalog-{part}"
    name = f"order-{number}-{part}"
    metadata = {"namespace": namespace, "name": name}
    value = {"apiVersion": "example.com/v1", "kind": "Order", "metadata": metadata, "text": f"{name} " * 600}
    return put(f"{ORDERS}/{namespace}/{name}", json.dumps(value))


def snapshot(tools: Path, work: Path, megabytes: int) -> Path:
    """Fills an etcd, and saves its snapshot."""
    server = Server(tools, "3.5", work / "filled", work / "log", flags=[*FLAGS, "--unsafe-no-fsync"])
    server.wait()
    connection = http.client.HTTPConnection("127.0.0.1", server.client, timeout=60)
    for number in range(megabytes):
        server.call("/v3/kv/txn", {"success": [{"requestPut": order(number, part)} for part in range(100)]}, connection)
    file = work / "snapshot.db"
    run(tools / "etcd-3.5/usr/bin/etcdctl", "snapshot", "save", file)
    server.stop()
    shutil.rmtree(work / "filled")
    return file


def most_memory(process: int) -> int:
    """The most memory that a running process has held, in MiB."""
    found = re.search(r"VmHWM:\s+(\d+) kB", Path(f"/proc/{process}/status").read_text())
    assert found
    return int(found[1]) >> 10


def by_etcd(tools: Path, work: Path, file: Path) -> tuple[float, int, int]:
    """The seconds, the memory in MiB, and the number of objects found."""
    began, data, bin = time.monotonic(), work / "restored", tools / "etcd-3.5/usr/bin"
    run(bin / "etcdutl", "snapshot", "restore", file, "--data-dir", data, *CLUSTER)
    server = Server(tools, "3.5", data, work / "log", flags=FLAGS)
    server.wait()
    found = run(bin / "etcdctl", "get", "--prefix", f"{ORDERS}/{NAMESPACE}/", "--print-value-only").stdout
    took = time.monotonic() - began
    memory = most_memory(server.process.pid)
    server.stop()
    shutil.rmtree(data)
    return took, memory, found.count("apiVersion")


def by_program(program: Path, file: Path) -> tuple[float, int, int]:
    began = time.monotonic()
    measured = ("/usr/bin/env", "time", "--format", "%M", program)
    ran = run(*measured, "objects", "get", "--db", file, "--namespace", NAMESPACE, "--json")
    took = time.monotonic() - began
    return took, int(ran.stderr.split()[-1]) >> 10, len(json.loads(ran.stdout)["items"])


def main(folders: list[str], sizes: list[str]) -> None:
    tools, program, work = map(Path, folders)
    run("ip", "link", "set", "lo", "up")
    print(f"{'snapshot':>10}{'objects':>9}{'etcd-backup':>20}{'etcdutl and etcd':>20}{'times as fast':>15}")
    for size in sizes:
        file = snapshot(tools, work, int(size))
        ours = [by_program(program, file) for _ in range(TIMES)]
        theirs = [by_etcd(tools, work, file) for _ in range(TIMES)]
        assert len({found for _, _, found in ours + theirs}) == 1, (ours, theirs)
        (fast, small), (slow, large) = [
            (statistics.median(took for took, _, _ in runs), max(memory for _, memory, _ in runs))
            for runs in (ours, theirs)
        ]
        columns = (f"{fast:.2f} s, {small} MiB", f"{slow:.2f} s, {large} MiB", f"{slow / fast:.0f}")
        print(
            f"{file.stat().st_size // 10**6:>7} MB{ours[0][2]:>9}{columns[0]:>20}{columns[1]:>20}{columns[2]:>15}",
            flush=True,
        )
        file.unlink()


if __name__ == "__main__":
    main(sys.argv[1:4], sys.argv[4:])
