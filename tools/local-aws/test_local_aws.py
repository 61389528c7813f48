"""Faults, events, accounts and the server itself. Run all: python -m unittest discover tools/local-aws"""

import json
import subprocess
import sys
import unittest

from botocore.exceptions import ClientError, ConnectionClosedError

from testing import ACCOUNTS, SERVER, LocalAws


class Faults(LocalAws):
    def test_errors_come_as_often_as_said(self) -> None:
        error = {"code": "RequestLimitExceeded", "message": "slow down", "status": 503}
        one, other = self.volume(), self.volume()
        self.fault("CreateSnapshot", {"error": error}, where={"VolumeId": one}, skip=1, times=1)
        self.snapshot(other)
        self.snapshot(one)
        self.refused("RequestLimitExceeded", self.snapshot, volume=one)
        self.snapshot(one)
        self.fault("DescribeSnapshots", {"error": error}, contains="tag:team")
        self.found(status=["completed"])
        self.refused("RequestLimitExceeded", self.found, **{"tag:team": ["x"]})
        self.control("DELETE", "faults")
        calls = [(each["action"], each["status"], each["error"]) for each in self.control("GET", "calls")]
        self.assertEqual(calls[4], ("CreateSnapshot", 503, "RequestLimitExceeded"))
        self.assertEqual(self.control("GET", "calls")[2]["params"]["VolumeId"], other)

    def test_a_rule_for_so_many_calls_passes_dry_runs_over_and_one_may_ask_for_what_is_missing(self) -> None:
        error = {"code": "UnauthorizedOperation", "message": "no", "status": 403}
        volume = self.volume()
        self.fault("CreateSnapshot", {"error": error}, times=1)
        self.refused("DryRunOperation", self.ec2.create_snapshot, VolumeId=volume, DryRun=True)
        self.refused("UnauthorizedOperation", self.snapshot, volume=volume)
        self.fault("CreateSnapshot", {"error": error}, lacks="Key=team", times=None)
        labelled = [{"ResourceType": "snapshot", "Tags": [{"Key": "team", "Value": "x"}]}]
        self.ec2.create_snapshot(VolumeId=volume, TagSpecifications=labelled)
        self.refused("UnauthorizedOperation", self.snapshot, volume=volume)
        self.refused("UnauthorizedOperation", self.ec2.create_snapshot, VolumeId=volume, DryRun=True)

    def test_answers_get_lost_after_the_deed_and_calls_before_it(self) -> None:
        volume = self.volume()
        for effect, raised, made in [
            ({"lost": "connection"}, ConnectionClosedError, 1),
            ({"lost": "500"}, ClientError, 2),
            ({"dropped": True}, ConnectionClosedError, 2),
        ]:
            self.fault("CreateSnapshot", effect)
            with self.assertRaises(raised):
                self.snapshot(volume)
            self.assertEqual(len(self.snapshots()), made)
        self.assertIsNone(self.control("GET", "calls")[1]["status"])

    def test_the_log_tells_what_was_done_whoever_heard_of_it(self) -> None:
        self.fault("CreateVolume", {"lost": "500"})
        self.fault("CreateVolume", {"dropped": True})
        for _ in range(2):
            with self.assertRaises(Exception):
                self.volume()
        self.refused("InvalidZone.NotFound", self.ec2.create_volume, AvailabilityZone="nowhere", Size=1)
        calls = [each for each in self.control("GET", "calls") if each["action"] == "CreateVolume"]
        self.assertEqual([each["performed"] for each in calls], [True, False, True])
        self.assertEqual([each["done"] is not None for each in calls], [True, False, False])
        [made] = self.ec2.describe_volumes()["Volumes"]
        self.assertEqual([each["made"] for each in calls], [made["VolumeId"], None, None])

    def test_what_a_killed_process_had_sent_never_arrives(self) -> None:
        volume = self.volume()
        processes = {token: self.client("ec2", session_token=token) for token in ("dead", "alive")}
        self.control("POST", "killed", {"session_token": "dead"})
        with self.assertRaises(ConnectionClosedError):
            processes["dead"].create_snapshot(VolumeId=volume)
        processes["alive"].create_snapshot(VolumeId=volume)
        self.assertEqual(len(self.snapshots()), 1)
        self.assertEqual([each["action"] for each in self.control("GET", "calls")].count("CreateSnapshot"), 1)


class Others(LocalAws):
    def test_instances_can_be_given_what_only_aws_writes(self) -> None:
        instance = self.ec2.run_instances(ImageId="ami-12345678", MinCount=1, MaxCount=1)["Instances"][0]["InstanceId"]
        tags = {"aws:autoscaling:groupName": "masters"}
        self.assertEqual(self.control("PATCH", "instances", {"ids": [instance], "set": {"tags": tags}})["changed"], [instance])
        found = self.ec2.describe_instances(Filters=[{"Name": "tag-key", "Values": ["aws:autoscaling:*"]}])
        self.assertEqual(found["Reservations"][0]["Instances"][0]["InstanceId"], instance)

    def test_events_are_kept_and_delivered(self) -> None:
        events, sqs = self.client("events"), self.client("sqs")
        queue = sqs.create_queue(QueueName="q")["QueueUrl"]
        arn = sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
        events.put_rule(Name="r", EventPattern='{"source": ["s"]}')
        events.put_targets(Rule="r", Targets=[{"Id": "q", "Arn": arn}])
        entry = {"Source": "s", "DetailType": "d", "Detail": '{"n": 1}', "EventBusName": "default"}
        events.put_events(Entries=[entry])
        self.assertEqual(self.control("GET", "events"), [entry | {"Detail": {"n": 1}}])
        message = sqs.receive_message(QueueUrl=queue)["Messages"][0]
        self.assertEqual(json.loads(message["Body"])["detail"], {"n": 1})
        self.fault("PutEvents", {"error": {"code": "ThrottlingException", "message": "m"}})
        self.refused("ThrottlingException", events.put_events, Entries=[entry])

    def test_accounts_do_not_meet(self) -> None:
        self.volume()
        other = str(next(ACCOUNTS))
        self.assertEqual(self.client("ec2", other).describe_volumes()["Volumes"], [])
        self.assertEqual(self.client("sts", other).get_caller_identity()["Account"], other)
        self.assertEqual(len(self.control("GET", "calls")), 1)

    def test_an_account_can_be_forgotten(self) -> None:
        self.volume()
        self.control("DELETE", "")
        self.assertEqual(self.control("GET", "calls"), [])
        self.assertEqual(self.ec2.describe_volumes()["Volumes"], [])

    def test_the_server_ends_when_told(self) -> None:
        command = [sys.executable, SERVER, "--port", "0"]
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as server:
            server.stdout.readline()
            server.terminate()
            self.assertEqual(server.wait(timeout=600), 0)


if __name__ == "__main__":
    unittest.main()
