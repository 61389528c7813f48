"""Tests the MemoryLimit parameter on the plain template, which includes the nested stacks."""

import unittest

import plain
from deployed import deployed

FUNCTION = "AWS::Lambda::Function"
ALL_FUNCTIONS = {
    "CopyFromRegion": "eu-west-1",
    "Objects": "on",
    "Recover": "on",
    "Store": "s3://state-store/{cluster}/backups/etcd/{etcd_cluster}",
}


def memory_sizes(parameters: dict[str, str]) -> dict[str, int]:
    resources = deployed(ALL_FUNCTIONS | parameters)["resources"]
    return {name: resource["properties"]["MemorySize"] for name, resource in resources.items() if resource["type"] == FUNCTION}


class MemoryLimit(unittest.TestCase):
    def test_limit_applies_to_every_function(self) -> None:
        functions = plain.resources(plain.plain(), FUNCTION)
        self.assertEqual(memory_sizes({"MemoryLimit": "512"}), dict.fromkeys(functions, 512))

    def test_functions_have_no_limit_by_default(self) -> None:
        expected = {
            "BackupFunction": 512,
            "ConsoleFunction": 1769,
            "CopyFunction": 512,
            "ExportFunction": 1769,
            "ObjectsFunction": 1769,
            "PlanFunction": 512,
            "RecoverFunction": 2048,
            "RestoreFunction": 512,
            "VerifyFunction": 1024,
        }
        self.assertEqual(memory_sizes({}), expected)
