"""Tests every way an execution of infra/recover.yaml can end, using a release stack with a scripted function.

Quoted titles refer to the Step Functions developer guide. ministack does not time out executions, so
tests/tests/stack/state_machine.rs checks the timeouts.
"""

import json
import zipfile
from io import BytesIO
from pathlib import Path

from clone import Clone
from emulator import EmulatorTestCase
from manual import commands
from protokube import CLUSTER
from running_stack import Json, RunningStack
from subscriber import Subscriber
from waiting import wait_until

RECOVERED: Json = {"outcome": "recovered", "failed": False, "mail": {"subject": "Good", "message": "The nodes run."}}
STOPPED: Json = {"outcome": "stopped", "failed": True, "mail": {"subject": "Bad", "message": "It's \"{}\".\nNo node runs."}}


class StateMachine(EmulatorTestCase):
    def setUp(self) -> None:
        super().setUp()
        clone = Clone(self)
        clone.make_release("arm64")
        _, deploy = commands("From a release")
        clone.run(deploy.replace("--parameter-overrides", "--parameter-overrides Recover=on"))
        self.stack = RunningStack(self)
        self.outputs = self.stack.outputs()
        self.on_call = Subscriber(self, self.outputs["AlarmTopic"])
        self.emails_read = 0

    def test_each_outcome_is_reported_once(self) -> None:
        """The cases share one stack, because a deploy takes longer than all of them."""
        self.stack.functions.delete_function(FunctionName=self.outputs["RecoverFunctionName"])
        self.check_missing_function_fails()
        self.check_failed_replacement_names_member()

        self.deploy_scripted_function()
        self.check_retries_until_finished()
        self.check_failed_recovery_is_reported()
        self.check_abort_is_reported()

        self.aws("sns").delete_topic(TopicArn=self.outputs["AlarmTopic"])
        self.check_undeliverable_email_is_queued()
        self.aws("sqs").delete_queue(QueueUrl=self.outputs["FailureQueue"])
        self.assertEqual(json.loads(self.execute(respond=RECOVERED)["output"]), RECOVERED)

    def check_missing_function_fails(self) -> None:
        execution = self.execute()
        self.assertEqual((execution["status"], execution["error"]), ("FAILED", "FunctionFailed"))
        self.assertEqual(json.loads(execution["cause"])["Error"], "Lambda.ResourceNotFoundException")
        self.assert_next_email_contains(CLUSTER, execution["executionArn"], self.outputs["DashboardUrl"])

    def check_failed_replacement_names_member(self) -> None:
        execution = self.execute(replace_member="etcd-b")
        self.assertEqual((execution["status"], execution["error"]), ("FAILED", "FunctionFailed"))
        self.assert_next_email_contains("etcd-b", CLUSTER, execution["executionArn"], self.outputs["DashboardUrl"])

    def check_retries_until_finished(self) -> None:
        has_failed = self.folder / "has-failed"
        then = {"cluster": CLUSTER, "fail_once": str(has_failed), "respond": RECOVERED}
        execution = self.execute(respond={"outcome": "running", "then": then})
        self.assertTrue(has_failed.exists())
        self.assertEqual((execution["status"], json.loads(execution["output"])), ("SUCCEEDED", RECOVERED))
        self.assertEqual(self.next_email(), RECOVERED["mail"]["message"])

    def check_failed_recovery_is_reported(self) -> None:
        # "Fail workflow state" allows States.JsonToString in CausePath.
        execution = self.execute(respond=STOPPED)
        self.assertEqual((execution["error"], json.loads(execution["cause"])), ("RecoveryFailed", STOPPED))
        self.assertEqual(self.next_email(), STOPPED["mail"]["message"])

    def check_abort_is_reported(self) -> None:
        execution = self.start(work_seconds=600)
        self.stack.step_functions.stop_execution(executionArn=execution)
        self.assert_next_email_contains(execution, "ABORTED", self.outputs["DashboardUrl"])

    def check_undeliverable_email_is_queued(self) -> None:
        self.assertEqual(json.loads(self.execute(respond=RECOVERED)["output"]), RECOVERED)
        [queued] = self.aws("sqs").receive_message(QueueUrl=self.outputs["FailureQueue"])["Messages"]
        self.assertEqual(json.loads(queued["Body"])["mail"], RECOVERED["mail"])

    def deploy_scripted_function(self) -> None:
        code = BytesIO()
        with zipfile.ZipFile(code, "w") as archive:
            archive.writestr("index.py", Path(__file__).with_name("scripted_function.py").read_text())
        self.stack.functions.create_function(
            FunctionName=self.outputs["RecoverFunctionName"],
            Role=self.outputs["RecoverRoleArn"],
            Runtime="python3.11",
            Handler="index.handler",
            Timeout=900,
            Code={"ZipFile": code.getvalue()},
        )

    def start(self, **script: object) -> str:
        event = json.dumps({"cluster": CLUSTER, **script})
        machine = self.outputs["RecoverStateMachineArn"]
        return self.stack.step_functions.start_execution(stateMachineArn=machine, input=event)["executionArn"]

    def execute(self, **script: object) -> Json:
        return self.stack.wait_for_execution(self.start(**script))

    def next_email(self) -> str:
        wait_until("the next email is sent", lambda: len(self.on_call.messages()) > self.emails_read)
        [email] = self.on_call.messages()[self.emails_read :]
        self.emails_read += 1
        return email

    def assert_next_email_contains(self, *names: str) -> None:
        email = self.next_email()
        for name in names:
            self.assertIn(name, email)
