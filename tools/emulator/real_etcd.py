"""Backs up and restores a real etcd cluster through the stack, with the manual's events."""

from console_operator import named_event
from emulator import TWO_DAYS_AGO, EmulatorTestCase
from manual import console_event
from protokube import MEMBERS, Cluster, kops_volumes, resource_tags
from running_stack import Json, RunningStack
from subscriber import Subscriber
from waiting import wait_until


class RealEtcdTestCase(EmulatorTestCase):
    """Base class for tests that deploy a stack and then call `launch_cluster`."""

    def setUp(self) -> None:
        super().setUp()
        self.stack = RunningStack(self)

    def launch_cluster(self) -> None:
        self.on_call = Subscriber(self, self.stack.outputs()["AlarmTopic"])
        self.set_clock("00:05", TWO_DAYS_AGO)
        self.cluster = Cluster(self)
        self.cluster.launch()

    def assert_all_members_have(self, prefix: str, keys: int) -> None:
        self.assertEqual(self.cluster.keys(prefix), dict.fromkeys(MEMBERS, keys))

    def back_up_on_schedule(self, hour: str) -> str:
        point = self.set_clock(hour)
        self.assertEqual(self.stack.run_hourly_backup(point)["outcome"], "succeeded")
        self.assertEqual(len(self.cluster.points()[point]), len(MEMBERS))
        return point

    def verify_via_queue(self, point: str) -> None:
        for snapshot in self.cluster.points()[point]:
            self.stack.notify_snapshot_completed(snapshot)
        wait_until("the point is verified", lambda: {"unread", "begun"}.isdisjoint(self.cluster.verdicts(point)))
        self.assertEqual(self.cluster.verdicts(point), ["ok"] * len(MEMBERS), self.cluster.points()[point])

    def listed_points(self) -> set[str]:
        listed = self.stack.send("plan", console_event("What can I restore?"))
        return {point["recovery_point"] for point in listed["recovery_points"]}

    def restore_latest_point(self, point: str) -> None:
        self.assertEqual(max(self.listed_points()), point)
        # This cluster has no `events`.
        event = console_event("Restore the latest recovery point") | {"etcd_cluster": "main"}
        plan = self.stack.send("plan", event)
        if named_event(plan["summary"]) == ("verify", "verify"):
            # The oldest point was never verified, and only it can show that etcd was not wiped since.
            plan = self.stack.send("plan", self.stack.send("verify", plan["verify"])["plan"])
        self.cluster.stop_nodes()
        self.apply(plan, point)

    def restore_from_snapshot(self, point: str) -> Json:
        event = console_event("Restore this snapshot")
        [field] = event.keys() & {"snapshot", "snapshot_id"}
        member_plan = self.stack.send("plan", event | {field: min(self.cluster.points()[point])})
        self.assertEqual(named_event(member_plan["summary"]), ("plan", "plan"))
        self.cluster.stop_nodes()
        return self.apply(self.stack.send("plan", member_plan["plan"]), point)

    def apply(self, plan: Json, point: str) -> Json:
        """Applies the plan, starts the stopped nodes, and returns the response that the manual says to save."""
        self.assertFalse(plan.get("refusals"))
        self.assertEqual(named_event(plan["summary"]), ("apply", "restore"))
        applied = self.stack.send("restore", plan["apply"])
        # The second stage is refused until the volumes of the first have been attached for a minute.
        self.reset_clock(seconds_behind=120)
        self.cluster.start_nodes()
        self.reset_clock()
        if applied.get("then"):
            # etcd is healthy when it accepts a write.
            self.cluster.write("first-stage", 1)
            self.assertIsNone(self.stack.send("restore", applied["then"]).get("then"))

        mounted = self.cluster.mounted()
        self.assertEqual({volume["SnapshotId"] for volume in mounted.values()}, set(self.cluster.points()[point]))
        for member, original in kops_volumes().items():
            self.assertLessEqual(original["tags"].items(), resource_tags(mounted[member]).items())
        return applied
