"""Runs the command that restarts etcd-manager, beside processes with the command lines that kops generates."""

import contextlib
import os
import signal
import subprocess
import unittest

from documents import blocks

# The flags are sorted (buildPod in kops' pkg/model/components/etcdmanager/model.go, and pkg/flagbuilder).
FLAGS = "--backup-store=s3://store/k8s.example.com/backups/etcd/main --client-urls=https://__name__:4001 --cluster-name={} --containerized=true"
CLUSTER_NAMES = ["etcd", "etcd-events", "etcd-cilium"]

# The processes of a pod, each the parent of the next. go-runner has been the first since kops 1.35.2. etcd is a child of
# etcd-manager, and has no arguments (Start in etcd-manager's pkg/etcd/etcdprocess.go).
ETCD = "/opt/etcd-v3.6.12/etcd"
PODS = [
    [f"/go-runner --log-file=/var/log/etcd.log --also-stdout /ko-app/etcd-manager {FLAGS}", f"/ko-app/etcd-manager {FLAGS}", ETCD],
    [f"/ko-app/etcd-manager {FLAGS}", ETCD],
    [f"/etcd-manager {FLAGS}", ETCD],
]
TIMEOUT_SECONDS = 120


class Restart(unittest.TestCase):
    def start_pod(self, commands: list[str]) -> subprocess.Popen[str]:
        """Starts a process group that waits. All its processes share one output, and the last one echoes its input."""
        pipe = subprocess.PIPE
        pod = subprocess.Popen(commands[:1], executable="bash", stdin=pipe, stdout=pipe, stderr=pipe, text=True, process_group=0)
        self.addCleanup(self.end_pod, pod)
        assert pod.stdin is not None
        # Each shell reads one line, and leaves the rest to its child.
        for command in commands[1:]:
            program = "cat" if command == ETCD else "bash"
            pod.stdin.write(f"(exec -a '{command}' {program}) ; exit\n")
        self.assertEqual(self.echo(pod), "ping")
        return pod

    def end_pod(self, pod: subprocess.Popen[str]) -> None:
        if pod.returncode is None:
            os.killpg(pod.pid, signal.SIGKILL)
        with contextlib.suppress(BrokenPipeError):
            pod.communicate()

    def echo(self, pod: subprocess.Popen[str]) -> str:
        assert pod.stdin is not None
        assert pod.stdout is not None
        pod.stdin.write("ping\n")
        pod.stdin.flush()
        return pod.stdout.readline().strip()

    def run_among(self, pods: list[subprocess.Popen[str]], command: str) -> int:
        """Runs a command whose pgrep finds only the processes of these pods."""
        groups = ",".join(str(pod.pid) for pod in pods)
        script = f'pgrep() {{ command pgrep --pgroup {groups} "$@"; }}\n{command}'
        return subprocess.run(["bash", "-c", script], timeout=TIMEOUT_SECONDS, check=False).returncode

    def test_command_ends_all_processes_of_its_etcd_cluster_and_no_others(self) -> None:
        [printed] = [block for block in blocks("docs/reference/export.md") if "--cluster-name=etcd " in block]
        for commands in PODS:
            for restarted in CLUSTER_NAMES:
                with self.subTest(first=commands[0], restarted=restarted):
                    pods = {name: self.start_pod([command.format(name) for command in commands]) for name in CLUSTER_NAMES}
                    command = printed.replace("--cluster-name=etcd ", f"--cluster-name={restarted} ")
                    self.assertEqual(self.run_among(list(pods.values()), command), 0)

                    # The output ends only when etcd has ended too. go-runner waits for that.
                    ended = pods.pop(restarted)
                    assert ended.stdout is not None
                    self.assertEqual(subprocess.run(["cat"], stdin=ended.stdout, timeout=TIMEOUT_SECONDS, check=False).returncode, 0)

                    # On a node without that etcd cluster, the command fails and ends nothing.
                    self.assertEqual(self.run_among(list(pods.values()), command), 1)
                    for pod in pods.values():
                        self.assertEqual(self.echo(pod), "ping")
                        self.assertIsNone(pod.poll())


if __name__ == "__main__":
    unittest.main()
