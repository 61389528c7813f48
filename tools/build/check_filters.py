"""Checks that every test filter in the makefiles matches a test, and that every Rust test runs in some target.

The arguments are the `cargo test` command that the makefiles use.
"""

import argparse
import json
import os
import re
import shlex
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

# The targets that must run every test that is not ignored.
MAIN_TARGETS = ["test", "test-long"]
# These ignored tests are started by other tests, because they need a process of their own.
SUBPROCESSES = {"measured", "history::measured", "objects::measured", "objects::changed", "hang_detection::hangs"}
LIBRARY = "lib"


@dataclass(frozen=True, order=True)
class Test:
    # An integration test's name, or LIBRARY.
    suite: str
    name: str
    is_ignored: bool = False


@dataclass
class Command:
    """What one `cargo test` command selects."""

    suites: list[str]
    filters: list[str]
    skips: list[str]
    runs_ignored: bool

    @classmethod
    def parse(cls, words: list[str]) -> "Command":
        cargo = argparse.ArgumentParser(allow_abbrev=False)
        cargo.add_argument("--test", dest="suites", action="append", default=[])
        cargo.add_argument("--lib", dest="suites", action="append_const", const=LIBRARY)
        libtest = argparse.ArgumentParser(allow_abbrev=False)
        libtest.add_argument("filters", nargs="*")
        libtest.add_argument("--skip", action="append", default=[])
        libtest.add_argument("--ignored", action="store_true")
        libtest.add_argument("--nocapture", action="store_true")

        separator = words.index("--")
        selection, _ = cargo.parse_known_args(words[:separator])
        options = libtest.parse_intermixed_args(words[separator + 1 :])
        return cls(selection.suites, options.filters, options.skip, options.ignored)

    def can_run(self, test: Test) -> bool:
        return test.suite in self.suites and test.is_ignored == self.runs_ignored

    def runs(self, test: Test) -> bool:
        is_selected = not self.filters or any(text in test.name for text in self.filters)
        return self.can_run(test) and is_selected and not any(text in test.name for text in self.skips)


def find_problems(tests: list[Test], main: list[Command], others: list[Command]) -> list[str]:
    problems = []
    for command in main + others:
        for text in command.filters + command.skips:
            if not any(text in test.name and command.can_run(test) for test in tests):
                problems.append(f"The filter `{text}` matches no test in {', '.join(command.suites)}")
    for test in tests:
        commands = others if test.is_ignored else main
        if test.name not in SUBPROCESSES and not any(command.runs(test) for command in commands):
            problems.append(f"No target runs {test.name} in {test.suite}")
    return sorted(set(problems))


def output(*command: str) -> str:
    # The calling make's variables, such as TESTS, must not change the commands.
    environment = {name: value for name, value in os.environ.items() if name not in ("MAKEFLAGS", "TESTS")}
    return subprocess.run(command, env=environment, check=True, stdout=subprocess.PIPE, text=True).stdout


def list_tests(cargo_test: list[str]) -> list[Test]:
    tests = []
    for line in output(*cargo_test, "--quiet", "--no-run", "--message-format=json").splitlines():
        artifact = json.loads(line)
        if not artifact.get("executable") or not artifact["profile"]["test"]:
            continue
        suite = LIBRARY if LIBRARY in artifact["target"]["kind"] else artifact["target"]["name"]
        listing = [artifact["executable"], "--list", "--format=terse"]
        ignored = output(*listing, "--ignored").splitlines()
        for entry in output(*listing).splitlines():
            tests.append(Test(suite, entry.removesuffix(": test"), entry in ignored))
    return tests


def list_commands(targets: list[str]) -> list[Command]:
    recipes = output("make", "--dry-run", "SIMULATED_CLOCK=yes", *targets).replace("\\\n", " ")
    commands = [shlex.split(arguments) for arguments in re.findall(r"cargo test (.*?)(?:\s>|$)", recipes, re.MULTILINE)]
    return [Command.parse(words) for words in commands if "--" in words]


def other_targets() -> list[str]:
    """Returns the documented targets, without `slowest`, which only times the tests of the others."""
    makefiles = "".join(path.read_text() for path in [Path("Makefile"), *Path("tools/make").glob("*.mk")])
    documented = re.findall(r"^([a-z-]+):.*## ", makefiles, re.MULTILINE)
    return [target for target in documented if target not in [*MAIN_TARGETS, "slowest"]]


if __name__ == "__main__":
    found = find_problems(list_tests(sys.argv[1:]), list_commands(MAIN_TARGETS), list_commands(other_targets()))
    if found:
        sys.exit("\n".join(found))
