"""End-to-end tests from `sam deploy` to a restored protokube etcd, using only the manual's commands and events."""

import json

from clone import Clone
from console_jobs import ConsoleJobs
from emulator import TWO_DAYS_AGO, YESTERDAY
from manual import commands, console_event, enable_recover, first_deploy
from protokube import CLUSTER, MEMBERS
from real_etcd import RealEtcdTestCase
from recorded_cluster import ETCD_MANAGER, PROTOKUBE
from running_stack import NAME, FunctionFailed, Json
from waiting import wait_until


class Protokube(RealEtcdTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.clone = Clone(self)
        self.clone.run(first_deploy())

    def test_restore_keeps_all_writes_before_point(self) -> None:
        self.launch_cluster()
        self.cluster.write("before", 30)
        self.assert_all_members_have("before", 30)
        self.back_up_until_pruned()
        earlier_point = f"{YESTERDAY}T02:00:00Z"
        self.verify_via_queue(earlier_point)

        self.cluster.keep_writing("meanwhile")
        writes_before_point = max(self.cluster.keys("meanwhile").values())
        point = self.back_up_on_schedule("05:00")
        self.cluster.write("after", 5)
        self.verify_via_queue(point)

        self.lose_volumes_and_assert_alarm("06:00")
        self.assertGreater(self.cluster.stop_writer(), writes_before_point)

        self.reset_clock()
        self.restore_latest_point(point)
        self.assert_all_members_have("before", 30)
        self.assertGreaterEqual(min(self.cluster.keys("meanwhile").values()), writes_before_point)
        self.assert_all_members_have("after", 0)

        self.cluster.write("since", 7)
        applied = self.restore_from_snapshot(earlier_point)
        self.assert_all_members_have("before", 30)
        self.assert_all_members_have("meanwhile", 0)
        self.undo(applied)
        self.assert_all_members_have("since", 7)

        self.change_parameter(self.clone, prune="off")
        self.change_parameter(Clone(self), prune="on")

    def test_console_restores_and_survivor_recovery_succeed(self) -> None:
        """These share a stack because deploying is slow. The console restores need its default parameters."""
        self.assertEqual(self.stack.parameters()["Verify"], "all")
        for layout in (ETCD_MANAGER, PROTOKUBE):
            ConsoleJobs(self, self.stack, layout).check_all()
        self.assert_recover_keeps_all_survivor_writes()

    def assert_recover_keeps_all_survivor_writes(self) -> None:
        self.launch_cluster()
        # The manual tells protokube users to omit Store.
        self.clone.run(enable_recover().partition("Store=")[0])
        self.cluster.write("before", 30)
        self.verify_via_queue(self.back_up_on_schedule("02:00"))
        self.cluster.write("after", 5)
        self.assert_all_members_have("after", 5)
        self.reset_clock()
        self.cluster.keep_writing("meanwhile")
        wait_until("every member has a new key", lambda: min(self.cluster.keys("meanwhile").values()) > 0)
        self.cluster.lose_volumes(MEMBERS[1:])
        acknowledged_writes = self.cluster.stop_writer()

        plan = self.stack.send("recover", {})
        self.assertEqual(plan["outcome"], "planned", plan)
        started = self.stack.send("recover", plan["apply"])
        self.assertEqual(started["outcome"], "started", started)

        execution = self.stack.wait_for_execution(started["execution"]["arn"])
        self.assertEqual(execution["status"], "SUCCEEDED", execution)
        self.assert_all_members_have("before", 30)
        self.assert_all_members_have("after", 5)
        self.assertGreaterEqual(min(self.cluster.keys("meanwhile").values()), acknowledged_writes)
        wait_until("the result is sent", self.on_call.messages)
        self.assertEqual(self.on_call.messages(), [json.loads(execution["output"])["mail"]["message"]])
        followed = self.stack.send("recover", {"cluster": CLUSTER, "follow": execution["executionArn"]})
        self.assertEqual(followed["outcome"], "recovered", followed)

    def back_up_until_pruned(self) -> None:
        """The default retention keeps the oldest point, the last three, and the last one of each hour.

        Any other manual point is kept for a day."""
        for minute in ("00:10", "00:20", "00:30"):
            self.set_clock(minute, TWO_DAYS_AGO)
            self.assertEqual(self.stack.send("backup", console_event("Back up now"))["outcome"], "succeeded")
        oldest, _, last_in_hour = sorted(self.cluster.points())
        hourly = [self.back_up_on_schedule(hour) for hour in ("01:00", "02:00", "03:00")]
        self.assertEqual(sorted(self.cluster.points()), [oldest, last_in_hour, *hourly])

    def lose_volumes_and_assert_alarm(self, next_hour: str) -> None:
        self.assertEqual(self.on_call.messages(), [])
        self.cluster.lose_volumes()
        with self.assertRaises(FunctionFailed) as failed:
            self.stack.run_hourly_backup(self.set_clock(next_hour))
        self.assertEqual(failed.exception.type, "BackupIncomplete")

        wait_until("the failure notification is sent", self.on_call.texts)
        [text] = self.on_call.texts()
        self.assertIn(CLUSTER, text)
        wait_until("an alarm fires", self.on_call.alarms)
        self.assertEqual(self.on_call.alarms(), [f"{NAME}-backup-failed"])

    def undo(self, applied: Json) -> None:
        self.cluster.stop_nodes()
        self.assertEqual(self.stack.send("restore", applied["undo"])["outcome"], "undone")
        self.cluster.start_nodes()

    def change_parameter(self, clone: Clone, prune: str) -> None:
        with_sam, _ = commands("Change a parameter")
        clone.run(with_sam.replace("Prune=off", f"Prune={prune}"))
        self.assertEqual(self.stack.variables("backup")["PRUNE"], prune)
        self.assertEqual(self.stack.programs(), {("arm64", clone.program("arm64"))})

        earlier = set(self.cluster.points())
        self.stack.send("backup", console_event("Back up now"))
        [point] = self.cluster.points().keys() - earlier
        self.stack.send("verify", {"cluster": CLUSTER, "etcd_cluster": "main"})
        self.assertEqual(self.cluster.verdicts(point), ["ok"] * len(MEMBERS))
        self.assertIn(point, self.listed_points())
