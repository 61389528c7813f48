"""Makes stacks in the local AWS. Each line of standard input has a template's path (or null for the stack's own),
parameters and optionally a region, as JSON. The answer is a line with the result.

moto only makes the resources that it supports, but this script resolves the properties of all.
"""

import json
import logging
import os
import sys
import warnings
from functools import cache
from typing import Any
from unittest.mock import patch

import boto3
from moto import mock_aws
from moto.awslambda.models import lambda_backends
from moto.cloudformation import parsing
from moto.cloudformation.exceptions import AlreadyExistsException
from moto.cloudformation.models import cloudformation_backends
from moto.cloudwatch.models import Dashboard, cloudwatch_backends
from moto.core import DEFAULT_ACCOUNT_ID
from moto.core.common_models import CloudFormationModel

from plain import Template, plain, read

# This name is as long as that of a stack in a stack set.
NAME = "StackSet-etcd-volume-backup-12345678-1234-1234-1234-123456789012"
REGION = "eu-central-1"

# moto leaves `AWS::NoValue` in lists as `None`.
clean_json = parsing.clean_json
parsing.clean_json = lambda node, resources: without_nothing(clean_json(node, resources))


def without_nothing(node: Any) -> Any:
    return [each for each in node if each is not None] if isinstance(node, list) else node


# moto has dashboards of each region. In AWS, "all dashboards in your account are global" (CloudFormation's reference,
# AWS::CloudWatch::Dashboard), and a stack cannot make one whose name is taken.
make_dashboard = Dashboard.create_from_cloudformation_json


def make_global_dashboard(logical_id: str, resource: dict[str, Any], account: str, region: str, **more: Any) -> Dashboard:
    name = resource["Properties"]["DashboardName"]
    if any(name in backend.dashboards for backend in cloudwatch_backends[account].values()):
        raise AlreadyExistsException(f"Dashboard {name} already exists")
    return make_dashboard(logical_id, resource, account, region, **more)


Dashboard.create_from_cloudformation_json = staticmethod(make_global_dashboard)


class Alias(CloudFormationModel):
    """moto's CloudFormation has no aliases. `Ref` returns the alias's ARN (the reference for AWS::Lambda::Alias)."""

    # moto takes the service of a model from the name of its module.
    __module__ = "moto.awslambda.models"

    def __init__(self, arn: str) -> None:
        self.physical_resource_id = arn

    @staticmethod
    def cloudformation_type() -> str:
        return "AWS::Lambda::Alias"

    @classmethod
    def create_from_cloudformation_json(cls, _: str, resource: Template, account: str, region: str, **__: Any) -> "Alias":
        name, function, version = (resource["Properties"][key] for key in ("Name", "FunctionName", "FunctionVersion"))
        return cls(lambda_backends[account][region].create_alias(name, function, version, "", "").arn)


@cache
def of_stack() -> Template:
    return plain()


def deployed(parameters: dict[str, str], template: Template | None = None, region: str = REGION) -> dict[str, Any]:
    template = template or of_stack()
    credentials = {"AWS_ACCESS_KEY_ID": "local", "AWS_SECRET_ACCESS_KEY": "local", "AWS_DEFAULT_REGION": REGION}
    os.environ.update(credentials)
    # moto warns about each resource that it does not make.
    warnings.simplefilter("ignore")
    logging.disable()
    # moto answers within this process, but only calls to AWS's own addresses. A developer may have configured another.
    only_moto = patch.dict(os.environ, AWS_IGNORE_CONFIGURED_ENDPOINT_URLS="true")
    # A new session would load the models of all services again.
    mocked = mock_aws(config={"core": {"reset_boto3_session": False}})
    # We give moto JSON, which its parser of YAML reads ten times more slowly.
    with only_moto, mocked, patch("yaml.load", lambda text, **_: json.loads(text)):
        put_what_is_there(parameters, region)
        cloudformation = boto3.client("cloudformation", region)
        cloudformation.create_stack(
            StackName=NAME,
            TemplateBody=json.dumps(template),
            Capabilities=["CAPABILITY_IAM"],
            Parameters=[{"ParameterKey": key, "ParameterValue": value} for key, value in parameters.items()],
        )
        [stack] = cloudformation.describe_stacks(StackName=NAME)["Stacks"]
        [backend] = cloudformation_backends[DEFAULT_ACCOUNT_ID][region].stacks.values()
        is_there = lambda resource: backend.resource_map.lazy_condition_map.get(resource.get("Condition"), True)
        return {
            "status": stack["StackStatus"],
            "template": template,
            "outputs": {output["OutputKey"]: output["OutputValue"] for output in stack.get("Outputs", [])},
            "resources": {
                name: {
                    "type": resource["Type"],
                    "properties": parsing.clean_json(resource["Properties"], backend.resource_map),
                }
                for name, resource in template["Resources"].items()
                if is_there(resource)
            },
        }


def put_what_is_there(parameters: dict[str, str], region: str) -> None:
    bus = parameters.get("EventBus", "default")
    if bus not in ("", "default") and ":" not in bus:
        boto3.client("events", region).create_event_bus(Name=bus)
    boto3.client("s3", region).create_bucket(Bucket="code", CreateBucketConfiguration={"LocationConstraint": region})


if __name__ == "__main__":
    answers = {}
    for line in sys.stdin:
        if line not in answers:
            asked = json.loads(line)
            template = read(asked["template"]) if asked["template"] else None
            answers[line] = json.dumps(deployed(asked["parameters"], template, asked.get("region", REGION)))
        print(answers[line], flush=True)
