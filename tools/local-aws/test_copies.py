"""Tests of CopySnapshot, and of calls to more than one region."""

import unittest
from typing import Any

from testing import LocalAws, digest, listed, specified

SOURCE, DESTINATION = "us-east-1", "eu-west-1"
BLOCK = b"x" * 524_288


class Copies(LocalAws):
    def setUp(self) -> None:
        super().setUp()
        self.destination = self.client("ec2", region=DESTINATION)
        self.addCleanup(self.destination.close)

    def copy(self, source: str, **params: Any) -> str:
        return self.destination.copy_snapshot(SourceRegion=SOURCE, SourceSnapshotId=source, **params)["SnapshotId"]

    def shown(self, copy: str) -> dict[str, Any]:
        return self.destination.describe_snapshots(SnapshotIds=[copy])["Snapshots"][0]

    def complete(self, snapshot: str) -> None:
        self.control("PATCH", "snapshots", {"ids": [snapshot], "set": {"state": "completed"}})

    def test_pending_copy_has_no_size_or_key(self) -> None:
        source = self.snapshot(self.volume(Encrypted=True))
        self.control("PUT", "settings", {"pending_snapshots": True})
        copy = self.copy(source, Description="text", **specified("snapshot", {"a": "b"}))
        shown = self.shown(copy)
        self.assertEqual((shown["State"], shown["VolumeSize"], shown["Encrypted"]), ("pending", 0, False))
        self.assertEqual((shown["Description"], shown["Tags"]), ("text", listed({"a": "b"})))
        self.assertNotIn("KmsKeyId", shown)
        self.complete(copy)
        shown = self.shown(copy)
        self.assertEqual((shown["State"], shown["VolumeSize"], shown["Encrypted"]), ("completed", 8, True))
        self.assertNotIn("StateMessage", shown)

    def test_each_call_makes_a_copy_that_inherits_nothing(self) -> None:
        source = self.ec2.create_snapshot(VolumeId=self.volume(), Description="text", **specified("snapshot", {"a": "b"}))
        first, second = self.copy(source["SnapshotId"]), self.copy(source["SnapshotId"])
        self.assertNotEqual(first, second)
        self.assertEqual((self.shown(first)["Description"], self.shown(first).get("Tags")), ("", None))
        self.assertEqual(len(self.snapshots()), 1)

    def test_bad_source_or_key_fails_after_the_call(self) -> None:
        encrypted, pending = self.snapshot(self.volume(Encrypted=True)), self.snapshot(self.volume())
        self.control("PATCH", "snapshots", {"ids": [pending], "set": {"state": "pending"}})
        self.control("PUT", "settings", {"unusable_key": True, "pending_snapshots": True})
        for source, message in [
            ("snap-12345678", "Source snapshot is not found"),
            (pending, "Source snapshot is not complete"),
            (encrypted, "Given key ID is not accessible"),
        ]:
            copy = self.copy(source)
            self.assertEqual(self.shown(copy)["State"], "pending")
            self.complete(copy)
            self.assertEqual((self.shown(copy)["State"], self.shown(copy)["StateMessage"]), ("error", message))

    def test_quota_counts_pending_copies_in_one_destination(self) -> None:
        source = self.snapshot(self.volume())
        self.control("PUT", "settings", {"copy_seconds": 1_000_000})
        copies = [self.copy(source) for _ in range(20)]
        self.refused("ResourceLimitExceeded", self.copy, source=source)
        self.ec2.copy_snapshot(SourceRegion=SOURCE, SourceSnapshotId=source)
        self.control("PATCH", "snapshots", {"ids": copies[:1], "set": {"state": "error"}})
        self.copy(source)

    def test_key_belongs_to_the_destination(self) -> None:
        source, prefix = self.snapshot(self.volume(Encrypted=True)), f"arn:aws:kms:{DESTINATION}:{self.account}:key/"
        default = self.shown(self.copy(source))["KmsKeyId"]
        by_alias = self.shown(self.copy(source, Encrypted=True, KmsKeyId="alias/copies"))["KmsKeyId"]
        self.assertTrue(default.startswith(prefix) and by_alias.startswith(prefix) and default != by_alias)
        self.assertEqual(self.shown(self.copy(source, Encrypted=True, KmsKeyId=f"{prefix}k"))["KmsKeyId"], f"{prefix}k")
        self.refused("InvalidParameterDependency", self.copy, source=source, KmsKeyId=f"{prefix}k")
        self.refused("InvalidParameterValue", self.copy, source=source, Encrypted=True, KmsKeyId=self.snapshots()[0]["KmsKeyId"])

    def test_encryption_by_default_is_forced(self) -> None:
        source = self.snapshot(self.volume())
        self.assertFalse(self.shown(self.copy(source))["Encrypted"])
        self.destination.enable_ebs_encryption_by_default()
        self.assertTrue(self.shown(self.copy(source))["Encrypted"])

    def test_description_is_limited_and_dry_run_ignores_the_source(self) -> None:
        self.copy("snap-12345678", Description="x" * 255)
        self.refused("InvalidParameterValue", self.copy, source="snap-12345678", Description="x" * 256)
        self.refused("DryRunOperation", self.copy, source="snap-12345678", DryRun=True)

    def test_blocks_are_readable_after_the_source_is_deleted(self) -> None:
        source, writer, reader = self.snapshot(self.volume()), self.client("ebs"), self.client("ebs", region=DESTINATION)
        self.addCleanup(writer.close)
        self.addCleanup(reader.close)
        checksum = {"Checksum": digest(BLOCK), "ChecksumAlgorithm": "SHA256"}
        writer.put_snapshot_block(SnapshotId=source, BlockIndex=3, BlockData=BLOCK, DataLength=len(BLOCK), **checksum)
        copy = self.copy(source)
        self.ec2.delete_snapshot(SnapshotId=source)
        [block] = reader.list_snapshot_blocks(SnapshotId=copy)["Blocks"]
        self.assertEqual(reader.get_snapshot_block(SnapshotId=copy, **block)["BlockData"].read(), BLOCK)

    def test_fault_and_log_know_the_region(self) -> None:
        self.fault("*", {"error": {"code": "Unavailable", "status": 503}}, region=SOURCE, times=None)
        self.destination.describe_snapshots()
        self.refused("Unavailable", self.snapshots)
        self.assertEqual([call["region"] for call in self.logged("DescribeSnapshots")], [DESTINATION, SOURCE])

    def test_zones_are_listed_by_region_and_can_be_denied(self) -> None:
        tokyo = self.client("ec2", region="ap-northeast-1")
        self.addCleanup(tokyo.close)
        filters = [{"Name": "zone-type", "Values": ["availability-zone"]}, {"Name": "state", "Values": ["available"]}]
        for client, letters in ((self.destination, "abc"), (tokyo, "acd")):
            zones = client.describe_availability_zones(Filters=filters)["AvailabilityZones"]
            self.assertEqual([zone["ZoneName"] for zone in zones], [client.meta.region_name + letter for letter in letters])
        self.fault("DescribeAvailabilityZones", {"error": {"code": "UnauthorizedOperation", "status": 403}})
        self.refused("UnauthorizedOperation", tokyo.describe_availability_zones)

    def test_groups_move_to_another_region_without_nodes(self) -> None:
        self.control("PUT", "members", {"region": SOURCE})
        self.control("POST", "groups", {"name": "nodes", "tags": {}, "zones": [SOURCE + "a"]})
        self.control("PUT", "groups_region", DESTINATION)
        self.assertEqual(self.control("GET", "groups")["groups"]["nodes"]["nodes"], [])


if __name__ == "__main__":
    unittest.main()
