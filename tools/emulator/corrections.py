"""Patches ministack where the stack depends on different AWS behavior, or where a test must act as AWS."""

from functools import partial
from pathlib import Path
from subprocess import Popen
from typing import Any
from uuid import uuid4

from ministack.core.lambda_runtime import ProvidedWorker
from ministack.services import cloudwatch, eventbridge
from ministack.services.cloudformation import _stacks, changesets, engine, handlers, provisioners, stacks

Json = dict[str, Any]


def apply() -> None:
    resolve_functions_in_conditions()
    keep_attributes_in_nested_stacks()
    accept_metric_math()
    fire_alarms_on_lambda_metrics()
    collect_whole_logs()
    # Tests trigger schedules themselves. Otherwise a test that runs on the hour would get an extra backup.
    eventbridge.start_scheduler = lambda: None
    # EC2 is in the local AWS, so the tests send its notifications.
    eventbridge._put_events = partial(eventbridge._put_events, allow_aws_source=True)


def resolve_functions_in_conditions() -> None:
    """Adds Fn::Split, Fn::Sub and Fn::Join to conditions. ministack supports them only in resources."""
    evaluate = engine._evaluate_conditions

    def evaluate_resolved(template: Json, parameters: Json) -> Json:
        def resolve(node: Any) -> Any:
            match node:
                case {"Fn::Equals": sides}:
                    mappings = template.get("Mappings", {})
                    return {"Fn::Equals": engine._resolve_refs(sides, {}, parameters, {}, mappings, "", "")}
                case dict():
                    return {key: resolve(value) for key, value in node.items()}
                case list():
                    return [resolve(item) for item in node]
            return node

        return evaluate({"Conditions": resolve(template.get("Conditions", {}))}, parameters)

    for module in (changesets, engine, handlers, stacks):
        module._evaluate_conditions = evaluate_resolved


def keep_attributes_in_nested_stacks() -> None:
    """Keeps attributes of unchanged resources, such as a role's ARN, which ministack drops in nested stack updates."""
    update = provisioners._update_resource

    def update_with_attributes(
        kind: str, physical_id: str, old: Json, new: Json, stack: str, name: str, old_attrs: Json | None = None
    ) -> Any:
        attributes = old_attrs or _stacks[stack]["_resources"][name]["Attributes"]
        return update(kind, physical_id, old, new, stack, name, attributes)

    provisioners._update_resource = update_with_attributes


def accept_metric_math() -> None:
    """Points metric math alarms at an unused metric, because ministack would reject the stack."""
    alarm = provisioners._cw_metric_alarm_record

    def alarm_without_math(name: str, properties: Json) -> Json:
        if "Metrics" in properties:
            properties = properties | {"Metrics": None, "Namespace": "Unused", "MetricName": "Unused"}
        return alarm(name, properties)

    provisioners._cw_metric_alarm_record = alarm_without_math


def fire_alarms_on_lambda_metrics() -> None:
    """Evaluates an alarm when its own function reports an error. The alarm fires when it should, but never clears.

    Unpatched, ministack evaluates alarms only after PutMetricData, and sums a metric over all dimensions."""
    record = cloudwatch.record_metric

    def record_and_evaluate(
        namespace: str, metric_name: str, value: float, unit: str = "None", dimensions: Json | None = None
    ) -> None:
        record(namespace, metric_name, value, unit, dimensions)
        for alarm in list(cloudwatch._alarms.values()):
            watched = {dimension["Name"]: dimension["Value"] for dimension in alarm["Dimensions"]}
            if value and (alarm["Namespace"], alarm["MetricName"], watched) == (namespace, metric_name, dimensions):
                cloudwatch._evaluate_alarm(alarm)

    cloudwatch.record_metric = record_and_evaluate


def collect_whole_logs() -> None:
    """Stores all of an invocation's log before the invocation returns.

    ministack stops reading after 5 ms of silence. On a busy machine, the rest then waits for the next invocation."""

    def read_up_to_marker(worker: ProvidedWorker, **_waits: float) -> str:
        marker = str(uuid4())
        # The marker goes through the function's own pipe, so it arrives after all that the function has written.
        if write_to_stdout(worker._proc, f"\n{marker}\n"):
            next_line = partial(worker._stderr_queue.get, timeout=60)
            return "\n".join(iter(next_line, marker)).rstrip("\n")
        # Without the function, the pipe is closed, and the thread that reads it ends.
        worker._join_log_thread()
        return worker._drain_stderr()

    ProvidedWorker._drain_stderr_bounded = read_up_to_marker


def write_to_stdout(process: Popen[bytes] | None, text: str) -> bool:
    """Returns false if the process has exited, or if ministack has killed it and passes None."""
    if process is None:
        return False
    try:
        Path(f"/proc/{process.pid}/fd/1").write_text(text)
    except OSError:
        return False
    return True
