"""Checks that updating from a released version replaces no stack resources."""

import json
import unittest

import plain
from lasting import lasting

# Dashboards are global, so the region was added to the name. See CHANGELOG.md.
REPLACED = {"0.2": {"Board"}}


class Update(unittest.TestCase):
    def test_replaces_no_resource(self) -> None:
        current = lasting(plain.plain())
        recorded = sorted(plain.REPOSITORY.glob("tests/released/*/lasting.json"))
        self.assertTrue(recorded)
        for path in recorded:
            version = path.parent.name
            released = {case["name"]: case["lasting"] for case in json.loads(path.read_text())}
            self.assertTrue(released)
            for name in released.keys() - REPLACED.get(version, set()):
                with self.subTest(version=version, resource=name):
                    self.assertEqual(current.get(name), released[name])
