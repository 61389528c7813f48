"""Drives the deployed stack as an operator or an AWS service would."""

import json
import urllib.request
import zipfile
from datetime import UTC, datetime
from io import BytesIO
from typing import Any
from uuid import uuid4

from emulator import REGION, EmulatorTestCase
from waiting import wait_until

NAME = "etcd-volume-backup"
Json = dict[str, Any]


class FunctionFailed(AssertionError):
    def __init__(self, error: Json) -> None:
        super().__init__(error)
        self.type = error["errorType"]


class RunningStack:
    def __init__(self, account: EmulatorTestCase) -> None:
        self.cloudformation = account.aws("cloudformation")
        self.events = account.aws("events")
        self.cloudwatch = account.aws("cloudwatch")
        self.logs = account.aws("logs")
        self.functions = account.aws("lambda")
        self.step_functions = account.aws("stepfunctions")

    def describe(self) -> Json:
        [stack] = self.cloudformation.describe_stacks(StackName=NAME)["Stacks"]
        return stack

    def parameters(self) -> dict[str, str]:
        return {item["ParameterKey"]: item["ParameterValue"] for item in self.describe()["Parameters"]}

    def outputs(self) -> dict[str, str]:
        return {item["OutputKey"]: item["OutputValue"] for item in self.describe()["Outputs"]}

    def tags(self) -> dict[str, str]:
        return {item["Key"]: item["Value"] for item in self.describe().get("Tags", [])}

    def variables(self, function: str) -> dict[str, str]:
        return self.functions.get_function_configuration(FunctionName=f"{NAME}-{function}")["Environment"]["Variables"]

    def memory_sizes(self) -> dict[str, int]:
        """Returns each function's memory in MB, by its short name."""
        functions = self.functions.list_functions()["Functions"]
        return {function["FunctionName"].removeprefix(f"{NAME}-"): function["MemorySize"] for function in functions}

    def programs(self) -> set[tuple[str, bytes]]:
        """Returns each function's architecture and bootstrap executable."""
        programs = set()
        for function in self.functions.list_functions()["Functions"]:
            [architecture] = function["Architectures"]
            code = self.functions.get_function(FunctionName=function["FunctionName"])["Code"]
            with urllib.request.urlopen(code["Location"], timeout=60) as download:
                programs.add((architecture, zipfile.ZipFile(BytesIO(download.read())).read("bootstrap")))
        return programs

    def send(self, function: str, event: Json) -> Any:
        """Invokes a function by its short name, like the Lambda console's Test tab."""
        return self.invoke(f"{NAME}-{function}", event)

    def invoke(self, name_or_arn: str, event: Json) -> Any:
        invocation = self.functions.invoke(FunctionName=name_or_arn, Payload=json.dumps(event))
        response = json.load(invocation["Payload"])
        if "FunctionError" in invocation:
            raise FunctionFailed(response)
        return response

    def wait_for_execution(self, execution: str) -> Json:
        """Waits for a Step Functions execution to finish, and returns its description."""
        wait_until(
            "the execution has ended",
            lambda: self.step_functions.describe_execution(executionArn=execution)["status"] != "RUNNING",
        )
        return self.step_functions.describe_execution(executionArn=execution)

    def run_hourly_backup(self, time: str) -> Json:
        return self.run_schedule("cron(0 * * * ? *)", time)

    def run_schedule(self, expression: str, time: str) -> Any:
        """Sends EventBridge's scheduled event to the target of this rule, and returns the response."""
        enabled = [rule for rule in self.events.list_rules()["Rules"] if rule["State"] == "ENABLED"]
        [rule] = [rule for rule in enabled if rule.get("ScheduleExpression") == expression]
        [target] = self.events.list_targets_by_rule(Rule=rule["Name"])["Targets"]
        assert not any(map(target.get, ("InputPath", "InputTransformer"))), "the target gets another event"
        if target.get("Input"):
            return self.invoke(target["Arn"], json.loads(target["Input"]))
        event = {
            "version": "0",
            "id": str(uuid4()),
            "detail-type": "Scheduled Event",
            "source": "aws.events",
            "account": rule["Arn"].split(":")[4],
            "time": time,
            "region": REGION,
            "resources": [rule["Arn"]],
            "detail": {},
        }
        return self.invoke(target["Arn"], event)

    def notify_snapshot_completed(self, snapshot: str) -> None:
        """Publishes EC2's notification for a completed snapshot, in the format of tests/src/events.rs."""
        arn = f"arn:aws:ec2::{REGION}:snapshot/{snapshot}"
        detail = json.dumps({"event": "createSnapshot", "result": "succeeded", "cause": "", "snapshot_id": arn})
        entry = {"Source": "aws.ec2", "DetailType": "EBS Snapshot Notification", "Resources": [arn], "Detail": detail}
        response = self.events.put_events(Entries=[entry])
        assert response["FailedEntryCount"] == 0, response

    def run_and_publish_metric(self, function: str, expression: str) -> float:
        """Returns the run's metric. The emulator does not extract embedded metrics from logs, so this publishes it."""
        earlier = len(self.log(function))
        self.run_schedule(expression, datetime.now(UTC).isoformat())
        logged = self.log(function)[earlier:]
        records = [json.loads(line) for line in logged if '"_aws"' in line]
        assert len(records) == 1, logged
        [record] = records
        [directive] = record["_aws"]["CloudWatchMetrics"]
        [metric] = directive["Metrics"]
        assert directive["Dimensions"] == [[]], directive
        value = record[metric["Name"]]
        datum = {"MetricName": metric["Name"], "Value": value}
        self.cloudwatch.put_metric_data(Namespace=directive["Namespace"], MetricData=[datum])
        return value

    def log(self, function: str) -> list[str]:
        events = self.logs.filter_log_events(logGroupName=f"/aws/lambda/{NAME}-{function}")["events"]
        return [line for event in events for line in event["message"].splitlines()]
