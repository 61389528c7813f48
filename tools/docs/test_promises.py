"""Every test that SEMANTICS.md names must exist."""

import re
import unittest

from documents import FILES, read

# The beginning of the paths of crates and of the tests' executables. SEMANTICS.md omits it.
BEGIN = r"^(functions/etcd/tests/(?=volumes|memory|etcds)|functions/(?=\w+/src)|tests/tests/)"


def tests() -> set[str]:
    """The names of all tests, with those of their crates: `core::backup::tests::slots::…`."""
    found = set()
    for file in FILES:
        if file.endswith(".rs") and re.search(BEGIN, file):
            path = re.sub(r"(/main|/mod|/lib)?\.rs$", "", re.sub(BEGIN, "etcd/" if "etcd/tests" in file else "", file))
            modules = path.replace("/src", "").split("/")
            inner = re.split(r"^mod (\w+) \{$", read(file), flags=re.MULTILINE)
            for within, source in [
                ([], inner[0]),
                *(([name], source) for name, source in zip(inner[1::2], inner[2::2])),
            ]:
                for name in re.findall(r"#\[(?:tokio::)?test.*\](?:\s*(?:///|#\[).*)*\s+(?:async )?fn (\w+)", source):
                    found.add("::".join(modules + within + [name]))
    return found


def named(promise: str) -> list[str]:
    """The tests in the last column of a row. `a::{b, c}` names two. Other tests check targets of make, and files."""
    spans = re.findall(r"`([^` /]+(?:\{[^`]*)?)`", promise.rsplit(" | ", 1)[1])
    parts = [span.partition("{") for span in spans]
    return [start + name for start, _, group in parts for name in re.split(", ?", group.rstrip("}"))]


class Promises(unittest.TestCase):
    def test_are_held_by_tests_that_exist(self) -> None:
        names = {f"{name}::" for name in tests()}
        tables = re.findall(r"^\| guarantee \| tests \|\n\|.*\n((?:\|.*\n)+)", read("SEMANTICS.md"), flags=re.MULTILINE)
        promises = [row for table in tables for row in table.splitlines()]
        for name in [name for promise in promises for name in named(promise)]:
            # `…` replaces the rest of a name. Other names are those of whole tests or modules.
            wanted = name.removesuffix("…") if name.endswith("…") else f"{name}::"
            with self.subTest(name):
                self.assertTrue(any(each.startswith(wanted) for each in names))
        self.assertGreater(len(promises), 35, "are these all?")
