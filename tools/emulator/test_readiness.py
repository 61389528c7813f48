"""Tests a new stack's scheduled readiness checks, with the state bucket in another region."""

from clone import Clone
from emulator import DEFAULT_REGION, STATE_STORE, TWO_DAYS_AGO, EmulatorTestCase
from manual import enable_recover
from protokube import CLUSTER, Cluster
from running_stack import NAME, RunningStack
from subscriber import Subscriber
from waiting import time_for_backup, wait_until

RECOVER_CHECK = "cron(35 9 * * ? *)"


class Readiness(EmulatorTestCase):
    def test_schedules_run_and_deleted_ami_triggers_alarm(self) -> None:
        Clone(self).run(enable_recover())
        self.aws("s3", DEFAULT_REGION).create_bucket(Bucket=STATE_STORE)
        stack = RunningStack(self)
        on_call = Subscriber(self, stack.outputs()["AlarmTopic"])
        self.set_clock("00:05", TWO_DAYS_AGO)
        cluster = Cluster(self)
        cluster.launch()
        cluster.write("before", 10)
        stack.run_hourly_backup(self.set_clock("02:00"))
        self.reset_clock()
        self.assertEqual(stack.run_and_publish_metric("recover", RECOVER_CHECK), 0)

        cluster.write("after", 10)
        rules = stack.events.list_rules()["Rules"]
        schedules = [rule["ScheduleExpression"] for rule in rules if rule.get("ScheduleExpression")]
        self.assertEqual(len(schedules), 6)
        for schedule in schedules:
            stack.run_schedule(schedule, time_for_backup().isoformat())
        rollback = {"cluster": CLUSTER, "etcd_cluster": "main", "replace": True}
        self.assertEqual(stack.send("restore:check", rollback)["outcome"], "ready")
        apply = stack.send("recover", rollback)["apply"]
        self.assertEqual(stack.send("recover:check", apply)["outcome"], "ready")

        self.control("PATCH", "groups", {"name": "master-b", "set": {"image_is_gone": True}})
        self.assertEqual(stack.run_and_publish_metric("recover", RECOVER_CHECK), 1)
        wait_until("the alarm fires", lambda: f"{NAME}-not-ready" in on_call.alarms())
