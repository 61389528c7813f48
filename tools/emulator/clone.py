"""A fresh clone of the repository, in which a test runs the manual's commands."""

import contextlib
import json
import logging
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import release
from emulator import STATE_STORE, EmulatorTestCase
from plain import REPOSITORY
from processes import process_group

# SAM's translator would otherwise warn about unpublished metrics each time it generates a release template.
logging.getLogger("samtranslator").setLevel(logging.ERROR)

SAM_FILES = ("Cargo.toml", "samconfig.toml", "template.yaml")


class CommandFailed(AssertionError):
    pass


class Clone:
    """A temporary copy of the files that SAM reads."""

    def __init__(self, account: EmulatorTestCase, commit: str | None = None) -> None:
        """By default, the clone has the working tree's files. Its functions run the binary under test."""
        self.binary = str(Path(os.environ["TESTED_PROGRAMS"], "etcd-backup-bootstrap"))
        self.folder = Path(tempfile.mkdtemp(prefix="clone-", dir=account.folder))
        if commit:
            self.copy_commit(commit)
        else:
            self.copy_working_tree()
        for architecture in release.TARGETS:
            (self.folder / f"bootstrap-{architecture}").write_bytes(self.program(architecture))

        # Otherwise the SAM CLI asks PyPI for a newer version of itself.
        (account.folder / "metadata.json").write_text(json.dumps({"lastVersionCheck": time.time()}))
        self.environment = account.environment | {
            "__SAM_CLI_APP_DIR": str(account.folder),
            "KOPS_STATE_STORE": f"s3://{STATE_STORE}",
            "SAM_CLI_TELEMETRY": "0",
            "SAM_CLI_POLL_DELAY": "0.5",
            "PATH": f"{Path(__file__).with_name('bin')}:{Path(sys.executable).parent}:{account.environment['PATH']}",
        }

    def copy_working_tree(self) -> None:
        shutil.copytree(REPOSITORY / "infra", self.folder / "infra")
        for name in SAM_FILES:
            shutil.copy(REPOSITORY / name, self.folder)

    def copy_commit(self, commit: str) -> None:
        archive = subprocess.run(["git", "archive", commit, "infra", *SAM_FILES], cwd=REPOSITORY, capture_output=True)
        if archive.returncode != 0:
            raise CommandFailed(
                f"This test needs commit {commit} from the Git history. In a shallow clone, run "
                f"`git fetch --unshallow`. In GitHub Actions, set `fetch-depth: 0`.\n{archive.stderr.decode()}"
            )
        subprocess.run(["tar", "--extract"], cwd=self.folder, input=archive.stdout, check=True)

    def program(self, architecture: str) -> bytes:
        """Returns this clone's build output: a script that starts its binary.

        This machine can run only one architecture, so the script's comment tells the builds apart. SAM would also need
        most of a minute in each deploy to zip a debug program for every function."""
        binary = shlex.quote(self.binary)
        return f"#!/bin/sh\n# Built for {architecture} in {self.folder.name}.\nexec {binary}\n".encode()

    def make_release(self, *architectures: str) -> None:
        cli = release.Built(b"", "{}")
        builds = {name: release.Programs(release.Built(self.program(name), "{}"), cli) for name in architectures}
        with contextlib.redirect_stdout(None):
            release.write(self.folder / "dist", "1.2.3", "", builds)

    def run(self, commands: str) -> None:
        """Runs shell commands, continuing after failures as a terminal would. Answers yes to SAM's change set."""
        options = {"cwd": self.folder, "env": self.environment, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        with process_group(["bash", "-c", commands], **options) as shell:
            output, _ = shell.communicate("y\n", timeout=600)
        if shell.returncode != 0:
            raise CommandFailed(f"{commands}\n{output}")
