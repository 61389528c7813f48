"""Updates stacks that were deployed from earlier templates, with the SAM commands in docs/upgrade.md."""

import json
import shlex

from clone import Clone
from emulator import REGION, STATE_STORE, TWO_DAYS_AGO
from manual import commands
from protokube import CLUSTER, kops_volumes
from real_etcd import RealEtcdTestCase
from running_stack import NAME
from testing import specified

COMMIT_0_8 = "d93f13154bb72d695ba4a6a3b05d8f07e32e1a37"
COMMIT_0_11 = "5cd4911b61511d9f42bde4f81e15f54c84bfff7f"
COMMIT_0_15 = "c6d6bc80d0cbb22f65f3c306b4f8cc2fbda23de0"
SOURCE_REGION = "eu-west-1"
# Verify is omitted, because a stack must also keep a default that has changed since it was deployed.
OVERRIDES = {
    "AlarmEmail": "oncall@example.com",
    "Architecture": "x86_64",
    "Clusters": CLUSTER,
    "LogRetentionDays": "30",
    "Objects": "on",
    "Recover": "on",
    "Retention": "keep-last=5,keep-daily=14",
    "SnapshotTags": "CostCenter=42",
    "Store": f"s3://{STATE_STORE}/{{cluster}}/backups/etcd/{{etcd_cluster}}",
}
REMOVED_PARAMETERS = {"OwnerTag", "CostCenterTag"}
NEW_ALARMS = {f"{NAME}-quorum-check-silent", f"{NAME}-recover-check-failed"}


class Upgrade(RealEtcdTestCase):
    def test_update_from_0_8_keeps_parameters_and_backups(self) -> None:
        self.deploy_earlier(COMMIT_0_8)
        self.assertEqual(self.alarms() & NEW_ALARMS, set())
        self.launch_cluster()
        self.cluster.write("before-update", 10)
        self.assert_all_members_have("before-update", 10)
        old_point = self.back_up_on_schedule("02:00")
        self.verify_via_queue(old_point)

        self.update_and_assert_settings_kept()
        self.assertEqual(self.stack.variables("verify")["VERIFY"], "3h")
        self.assert_new_resources_exist()

        self.cluster.write("after-update", 5)
        self.assert_all_members_have("after-update", 5)
        new_point = self.back_up_on_schedule("05:00")
        self.verify_via_queue(new_point)
        self.assertEqual({tags["CostCenter"] for tags in self.cluster.points()[new_point].values()}, {"42"})
        self.assertEqual(self.listed_points(), {old_point, new_point})

        self.cluster.lose_volumes()
        self.reset_clock()
        self.restore_latest_point(new_point)
        self.assert_all_members_have("before-update", 10)
        self.assert_all_members_have("after-update", 5)

        self.restore_from_snapshot(old_point)
        self.assert_all_members_have("before-update", 10)
        self.assert_all_members_have("after-update", 0)

    def test_update_from_0_15_adds_two_alarms_and_restores_an_old_point(self) -> None:
        self.deploy_earlier(COMMIT_0_15)
        self.launch_cluster()
        self.cluster.write("before-update", 10)
        self.assert_all_members_have("before-update", 10)
        old_point = self.back_up_on_schedule("02:00")
        self.verify_via_queue(old_point)
        alarms = self.alarms()

        self.update_and_assert_settings_kept()
        self.assertEqual(self.stack.parameters()["CopyFromRegion"], "")
        self.assertNotIn("CopyFunctionName", self.stack.outputs())
        self.assertEqual(self.alarms() - alarms, {f"{NAME}-{count}-clusters-unhealthy" for count in ("two", "three")})
        self.assertEqual(self.stack.variables("backup")["EXCLUDE_CLUSTERS"], "")

        self.cluster.write("after-update", 5)
        self.assert_all_members_have("after-update", 5)
        new_point = self.back_up_on_schedule("05:00")
        self.verify_via_queue(new_point)
        self.assertEqual(self.listed_points(), {old_point, new_point})

        self.cluster.lose_volumes()
        self.reset_clock()
        self.restore_from_snapshot(old_point)
        self.assert_all_members_have("before-update", 10)
        self.assert_all_members_have("after-update", 0)

    def test_update_of_a_0_11_standby_keeps_copying_and_restores_an_old_copy(self) -> None:
        clone = Clone(self, commit=COMMIT_0_11)
        overrides = "--parameter-overrides Architecture=x86_64 Verify=off"
        clone.run(f"sam build {overrides} && sam deploy --region {SOURCE_REGION} {overrides}")
        clone.run(f"sam deploy --region {REGION} {overrides} CopyFromRegion={SOURCE_REGION}")
        tags = kops_volumes("main")["a"]["tags"] | {"k8s.io/etcd/main": "a/a"}
        self.set_clock("00:05", TWO_DAYS_AGO)
        self.aws("ec2", SOURCE_REGION).create_volume(
            AvailabilityZone=f"{SOURCE_REGION}a", Size=20, **specified("volume", tags)
        )
        old_point = self.back_up_source_and_copy("02:00")

        self.update_and_assert_settings_kept()

        new_point = self.back_up_source_and_copy("08:00")
        [copies] = self.stack.send("plan", {})["copies"]
        self.assertEqual({point["recovery_point"] for point in copies["recovery_points"]}, {old_point, new_point})
        self.reset_clock()
        event = {"cluster": CLUSTER, "source_region": SOURCE_REGION, "recovery_point": old_point, "zone": f"{REGION}a"}
        self.stack.send("restore", self.stack.send("plan", event)["apply"])
        [volume] = self.aws("ec2").describe_volumes()["Volumes"]
        self.assertEqual({tag["Key"]: tag["Value"] for tag in volume["Tags"]}, tags)

    def back_up_source_and_copy(self, hour: str) -> str:
        point = self.set_clock(hour)
        event = json.dumps({"scheduled_time": point})
        backup = self.aws("lambda", SOURCE_REGION).invoke(FunctionName=f"{NAME}-backup", Payload=event)
        self.assertNotIn("FunctionError", backup)
        self.stack.send("copy", {})
        return point

    def deploy_earlier(self, commit: str) -> None:
        clone = Clone(self, commit=commit)
        overrides = shlex.join(["--parameter-overrides", *map("=".join, OVERRIDES.items())])
        clone.run(f"sam build {overrides} && sam deploy --region {REGION} {overrides}")
        self.assertLessEqual(OVERRIDES.items(), self.stack.parameters().items())

    def update_and_assert_settings_kept(self) -> None:
        parameters, outputs, alarms = self.stack.parameters(), self.stack.outputs(), self.alarms()
        with_sam, _ = commands("Update from an earlier version", "docs/upgrade.md")
        clone = Clone(self)
        clone.run(with_sam)

        self.assertEqual(self.stack.describe()["StackStatus"], "UPDATE_COMPLETE")
        self.assertEqual(self.stack.programs(), {("x86_64", clone.program("x86_64"))})
        # SAM sends UsePreviousValue for each omitted parameter: samcli/commands/deploy/deploy_context.py.
        kept = {name: value for name, value in parameters.items() if name not in REMOVED_PARAMETERS}
        self.assertLessEqual(kept.items(), self.stack.parameters().items())
        self.assertLessEqual(outputs.items(), self.stack.outputs().items())
        self.assertLessEqual(alarms, self.alarms())

    def assert_new_resources_exist(self) -> None:
        self.assertLessEqual(NEW_ALARMS, self.alarms())
        policies = self.aws("iam").list_policies(Scope="Local")["Policies"]
        self.assertIn(self.stack.outputs()["ReplaceMemberPolicyArn"], [policy["Arn"] for policy in policies])
        for function in (f"{NAME}-restore", f"{NAME}-recover"):
            config = self.stack.functions.get_function_event_invoke_config(FunctionName=function, Qualifier="check")
            self.assertEqual(config["MaximumEventAgeInSeconds"], 3600)

    def alarms(self) -> set[str]:
        return {alarm["AlarmName"] for alarm in self.stack.cloudwatch.describe_alarms()["MetricAlarms"]}
