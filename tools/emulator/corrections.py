"""Changes ministack where it differs from AWS in what the stack uses, and where a test must play a part of AWS."""

from functools import partial
from typing import Any

from ministack.services import cloudwatch, eventbridge
from ministack.services.cloudformation import _stacks, changesets, engine, handlers, provisioners, stacks

Json = dict[str, Any]


def apply() -> None:
    resolve_functions_in_conditions()
    keep_attributes_in_nested_stacks()
    accept_metric_math()
    fire_alarms_on_the_metrics_of_lambda()
    # The tests say when an hour begins. Otherwise a test that runs at a full hour would get one backup more.
    eventbridge.start_scheduler = lambda: None
    # EC2 is in the local AWS, so the tests send its notifications.
    eventbridge._put_events = partial(eventbridge._put_events, allow_aws_source=True)


def resolve_functions_in_conditions() -> None:
    """ministack knows Fn::Split, Fn::Sub and Fn::Join only in resources."""
    evaluate = engine._evaluate_conditions

    def evaluate_resolved(template: Json, parameters: Json) -> Json:
        def resolved(node: Any) -> Any:
            match node:
                case {"Fn::Equals": sides}:
                    mappings = template.get("Mappings", {})
                    return {"Fn::Equals": engine._resolve_refs(sides, {}, parameters, {}, mappings, "", "")}
                case dict():
                    return {key: resolved(value) for key, value in node.items()}
                case list():
                    return [resolved(item) for item in node]
            return node

        return evaluate({"Conditions": resolved(template.get("Conditions", {}))}, parameters)

    for module in (changesets, engine, handlers, stacks):
        module._evaluate_conditions = evaluate_resolved


def keep_attributes_in_nested_stacks() -> None:
    """When ministack updates a nested stack, it forgets the attributes of unchanged resources, such as a role's ARN."""
    update = provisioners._update_resource

    def update_with_attributes(
        kind: str, physical_id: str, old: Json, new: Json, stack: str, name: str, old_attrs: Json | None = None
    ) -> Any:
        attributes = old_attrs or _stacks[stack]["_resources"][name]["Attributes"]
        return update(kind, physical_id, old, new, stack, name, attributes)

    provisioners._update_resource = update_with_attributes


def accept_metric_math() -> None:
    """ministack refuses a stack whose alarm has metric math. Here such an alarm watches a metric that nobody writes."""
    alarm = provisioners._cw_metric_alarm_record

    def alarm_without_math(name: str, properties: Json) -> Json:
        if "Metrics" in properties:
            properties = properties | {"Metrics": None, "Namespace": "Unused", "MetricName": "Unused"}
        return alarm(name, properties)

    provisioners._cw_metric_alarm_record = alarm_without_math


def fire_alarms_on_the_metrics_of_lambda() -> None:
    """ministack evaluates alarms only after PutMetricData, and adds up a metric over all dimensions.

    Here only a function's own error has its alarm evaluated. So an alarm fires when it should, but never ends."""
    record = cloudwatch.record_metric

    def record_and_evaluate(
        namespace: str, metric_name: str, value: float, unit: str = "None", dimensions: Json | None = None
    ) -> None:
        record(namespace, metric_name, value, unit, dimensions)
        for alarm in list(cloudwatch._alarms.values()):
            watched = {one["Name"]: one["Value"] for one in alarm["Dimensions"]}
            if value and (alarm["Namespace"], alarm["MetricName"], watched) == (namespace, metric_name, dimensions):
                cloudwatch._evaluate_alarm(alarm)

    cloudwatch.record_metric = record_and_evaluate
