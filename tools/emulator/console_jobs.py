"""Checks how many Lambda console invocations the common restores take, and which volumes they produce."""

import json
from datetime import UTC, datetime

from console_operator import follow_summaries
from emulator import TWO_DAYS_AGO, EmulatorTestCase
from protokube import MEMBERS, resource_tags
from recorded_cluster import ETCD_TAG, PROTOKUBE, Layout, RecordedCluster
from running_stack import Json, RunningStack
from waiting import time_for_backup

VERIFY_SWEEP = "cron(30 * * * ? *)"
SINGLE_MEMBER = ("a",)
MAX_STEPS = 8
# A ready plan's summary should have about 60 words.
MAX_SUMMARY_WORDS = 70


class ConsoleJobs:
    def __init__(self, test: EmulatorTestCase, stack: RunningStack, layout: Layout) -> None:
        self.test = test
        self.stack = stack
        self.layout = layout

    def check_all(self) -> None:
        for job in (
            self.restore_only_volume_from_snapshot_id,
            self.restore_only_volume_from_empty_event,
            self.roll_back_three_members,
            self.advise_replacing_lost_member,
        ):
            with self.test.subTest(layout=self.layout.name, job=job.__name__):
                job()
            # This empties EC2 and Auto Scaling, but keeps the stack.
            self.test.control("DELETE", "")

    def restore_only_volume_from_snapshot_id(self) -> None:
        self.start_backed_up_cluster(SINGLE_MEMBER)
        self.cluster.lose_volumes(SINGLE_MEMBER)
        self.follow({"snapshot_id": self.snapshots["a"]}, invocations=2)
        self.assert_restored(["a"])

    def restore_only_volume_from_empty_event(self) -> None:
        self.start_backed_up_cluster(SINGLE_MEMBER)
        self.cluster.lose_volumes(SINGLE_MEMBER)
        self.follow({}, invocations=3)
        self.assert_restored(["a"])

    def roll_back_three_members(self) -> None:
        self.start_backed_up_cluster(MEMBERS)
        *_, plan, _ = self.follow({"snapshot_id": self.snapshots["a"]}, invocations=4)
        first_stage = plan["stages"][0]
        self.test.assertGreater(len(first_stage), len(MEMBERS) // 2)
        self.assert_restored(first_stage)

    def advise_replacing_lost_member(self) -> None:
        self.start_backed_up_cluster(MEMBERS)
        self.cluster.lose_volumes(("b",))
        before = self.test.control("GET", "volumes")
        [response] = self.follow({"snapshot_id": self.snapshots["b"]}, invocations=1)
        self.test.assertRegex(response["summary"], r"[Rr]eplace\b[^.]*\bmember")
        self.test.assertEqual(self.test.control("GET", "volumes"), before)

    def start_backed_up_cluster(self, members: tuple[str, ...]) -> None:
        """Starts a cluster, and lets the stack's schedules take and verify this hour's recovery point."""
        self.test.set_clock("00:05", TWO_DAYS_AGO)
        self.cluster = RecordedCluster(self.test, self.layout, members)
        self.cluster.launch()
        self.originals = self.cluster.mounted()
        self.test.reset_clock()

        point = time_for_backup().strftime("%Y-%m-%dT%H:00:00Z")
        self.stack.run_hourly_backup(point)
        by_volume = {snapshot["volume"]: snapshot["id"] for snapshot in self.test.control("GET", "snapshots")}
        self.snapshots = {member: by_volume[volume["VolumeId"]] for member, volume in self.originals.items()}
        self.stack.run_schedule(VERIFY_SWEEP, datetime.now(UTC).isoformat())
        self.test.assertEqual(self.cluster.verdicts(point), ["ok"] * len(members))

    def follow(self, event: Json, invocations: int) -> list[Json]:
        responses = follow_summaries(self.stack, event, self.cluster.stop_nodes)
        self.test.assertEqual(len(responses), invocations, [response["summary"] for response in responses])
        if responses[-1]["outcome"] == "applied":
            self.assert_plan_is_concise(responses[-2])
        return responses

    def assert_plan_is_concise(self, plan: Json) -> None:
        steps = json.dumps(plan["next_steps"], indent=2)
        self.test.assertLessEqual(len(plan["next_steps"]), MAX_STEPS, steps)
        self.test.assertLessEqual(len(plan["summary"].split()), MAX_SUMMARY_WORDS, plan["summary"])
        if self.layout == PROTOKUBE:
            self.test.assertNotRegex(steps, "etcd-manager|etcdutl")

    def assert_restored(self, members: list[str]) -> None:
        """Asserts that nodes can find only these members' restored volumes, which have the original settings."""
        volumes = self.cluster.ec2.describe_volumes(Filters=[{"Name": "tag-key", "Values": [ETCD_TAG]}])["Volumes"]
        self.test.assertCountEqual([volume["AvailabilityZone"][-1] for volume in volumes], members)
        for volume in volumes:
            member = volume["AvailabilityZone"][-1]
            original = self.originals[member]
            self.test.assertEqual(volume["SnapshotId"], self.snapshots[member])
            self.test.assertLessEqual(resource_tags(original).items(), resource_tags(volume).items())
            for setting in ("Size", "VolumeType", "Encrypted"):
                self.test.assertEqual(volume[setting], original[setting])
