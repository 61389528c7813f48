"""Tests which target the real cargo-lambda selects for `sam build` and `make release`, on both kinds of machine.

`make check-template` runs this, with cargo-lambda on PATH. The compiler is a stub, so nothing is built.
"""

import itertools
import os
import subprocess
import tempfile
import unittest
from pathlib import Path
from types import SimpleNamespace

from aws_lambda_builders.workflows.rust_cargo.actions import RustCargoLambdaBuildAction

import release
from plain import REPOSITORY, read


def sam_command(architecture: str) -> list[str]:
    action = RustCargoLambdaBuildAction(
        source_dir=REPOSITORY,
        binaries={"cargo": SimpleNamespace(binary_path="cargo")},
        mode=None,
        subprocess_cargo_lambda=None,
        runtime=read("template.yaml")["Globals"]["Function"]["Runtime"],
        architecture=architecture,
        handler=release.BOOTSTRAP,
    )
    return action.build_command()


def rust_tool(name: str) -> str:
    sysroot = subprocess.check_output(["rustc", "--print", "sysroot"], cwd=REPOSITORY, text=True)
    return f"{sysroot.strip()}/bin/{name}"


class Architectures(unittest.TestCase):
    def test_sam_builds_the_requested_architecture(self) -> None:
        for host, (architecture, target) in itertools.product(release.TARGETS.values(), release.TARGETS.items()):
            with self.subTest(host=host, architecture=architecture):
                self.assertIn(f"--target {target} ", self.compiler_call(sam_command(architecture), host))

    def test_release_builds_the_requested_architecture(self) -> None:
        for host, (architecture, target) in itertools.product(release.TARGETS.values(), release.TARGETS.items()):
            with self.subTest(host=host, architecture=architecture):
                command = release.build_command(release.PROGRAM, architecture)
                self.assertIn(f"--target {target} ", self.compiler_call(command, host))

    def compiler_call(self, command: list[str], host: str) -> str:
        """Runs `cargo lambda build` as if on the given host, and returns the arguments that it passes to cargo."""
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        call = folder / "call"
        stubs = {
            "cargo": f'[ "$1" = metadata ] && exec "{rust_tool("cargo")}" "$@"\necho "$*" > "{call}"\nexit 1',
            "rustc": f'"{rust_tool("rustc")}" "$@" | sed "s/^host: .*/host: {host}/"',
            "rustup": "exit 0",
        }
        for name, script in stubs.items():
            (folder / name).write_text(f"#!/bin/sh\n{script}\n")
            (folder / name).chmod(0o755)
        environment = os.environ | {
            "CARGO": str(folder / "cargo"),
            "CARGO_TARGET_DIR": str(folder / "target"),
            "PATH": f"{folder}:{os.environ['PATH']}",
            "RUSTC": str(folder / "rustc"),
            "XDG_CACHE_HOME": str(folder),
        }
        result = subprocess.run(
            ["cargo-lambda", *command[1:]], cwd=REPOSITORY, env=environment, capture_output=True, text=True, timeout=300
        )
        self.assertTrue(call.exists(), result.stderr)
        return call.read_text()
