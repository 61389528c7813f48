"""The stack: its plain CloudFormation, and the grammar of its policies."""

import copy
import json
import unittest
from typing import Any
from unittest import mock

import parliament

import plain
from deployed import REGION, deployed

STORE = "s3://state-store/{cluster}/backups/etcd/{etcd_cluster}"
KEY = "arn:aws:kms:eu-central-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab"


class Plain(unittest.TestCase):
    def test_has_neither_macros_nor_nested_stacks(self) -> None:
        template = plain.plain()
        self.assertNotIn("Transform", template)
        self.assertNotIn("Globals", template)
        kinds = {resource["Type"] for resource in template["Resources"].values()}
        self.assertFalse({kind for kind in kinds if kind.startswith(("AWS::Serverless", "AWS::CloudFormation"))})

    def test_is_the_same_whatever_the_defaults_of_parameters(self) -> None:
        read = plain.read

        def with_other_defaults(path: str) -> plain.Template:
            template = read(path)
            for parameter in template["Parameters"].values():
                if "Default" in parameter:
                    others = [value for value in parameter.get("AllowedValues", ["7"]) if value != parameter["Default"]]
                    parameter["Default"] = others[0]
            return template

        first = plain.plain()
        with mock.patch.object(plain, "read", with_other_defaults):
            second = plain.plain()
        self.assertNotEqual(first.pop("Parameters"), second.pop("Parameters"))
        self.assertEqual(first, second)

    def test_uses_every_parameter_and_condition(self) -> None:
        template = plain.plain()
        text = json.dumps({section: template[section] for section in ("Conditions", "Resources", "Outputs")})
        for parameter in template["Parameters"]:
            self.assertTrue(f'{{"Ref": "{parameter}"}}' in text or f"${{{parameter}}}" in text, parameter)
        for condition in template["Conditions"]:
            self.assertIn(f'"{condition}"', text.replace(f'"{condition}":', ""), condition)

    def test_says_of_every_parameter_what_it_is_in_one_group(self) -> None:
        template = plain.plain()
        interface = template["Metadata"]["AWS::CloudFormation::Interface"]
        grouped = [name for group in interface["ParameterGroups"] for name in group["Parameters"]]
        self.assertEqual(sorted(grouped), sorted(template["Parameters"]))
        self.assertEqual(interface["ParameterLabels"].keys(), template["Parameters"].keys())
        for name, parameter in template["Parameters"].items():
            self.assertGreater(len(parameter["Description"]), 20, name)
            limited = parameter.keys() & {"AllowedPattern", "MinValue"}
            self.assertTrue(limited or "AllowedValues" in parameter, name)
            self.assertTrue(not limited or "ConstraintDescription" in parameter, name)

    def test_what_could_not_work_is_refused_before_anything_is_deployed(self) -> None:
        template = plain.plain()
        for given, broken in (
            ({}, []),
            ({"Clusters": ["a.example.com", "b.example.com"]}, []),
            ({"Clusters": ["*", "a.example.com"]}, ["Clusters"]),
            ({"Export": "daily"}, ["Export"]),
            ({"Export": "all", "Store": STORE, "EventBus": ""}, ["Export"]),
            ({"Export": "all", "EventBus": ""}, ["Export", "Export"]),
            ({"Export": "daily", "Store": STORE}, []),
            ({"ExportStore": STORE}, ["ExportStore"]),
            ({"Store": STORE, "ExportStoreKmsKeyArn": "key"}, ["ExportStoreKmsKeyArn"]),
            ({"Store": STORE, "ExportStore": f"{STORE}/x", "ExportStoreKmsKeyArn": "key"}, []),
            ({"Store": STORE, "EventBus": ""}, []),
            ({"CopyFromRegion": "eu-west-1"}, []),
            ({"CopyFromRegion": REGION}, ["CopyFromRegion"]),
        ):
            self.assertEqual(refusals(template, given), broken, given)

    def test_links_lead_to_the_console_of_the_partition(self) -> None:
        # Each partition has its own domain: the general reference of AWS, "Partitions", and the guides of both regions.
        template = json.dumps(plain.plain())
        govcloud = ["DashboardIsGovCloud", "console.amazonaws-us-gov.com", "console.aws.amazon.com"]
        choice = json.dumps({"Fn::If": ["DashboardIsChina", "console.amazonaws.cn", {"Fn::If": govcloud}]})
        self.assertIn(choice, template)
        self.assertNotIn("console.a", template.replace(choice, ""))

    def test_kms_knows_the_services_by_the_same_names_in_every_partition(self) -> None:
        # The developer guide of KMS, "kms:ViaService": the name ends in amazonaws.com also in China, where
        # AWS::URLSuffix is amazonaws.com.cn.
        names = via_services(plain.plain())
        self.assertGreater(len(names), 5, "are these all?")
        for name in names:
            self.assertRegex(name, r"^\w+\.\$\{(AWS::|CopyFrom)?Region\}\.amazonaws\.com$")

    def test_nested_stacks_are_given_what_they_take(self) -> None:
        root = {"Resources": {"N": {"Type": plain.NESTED, "Properties": {"Parameters": {"A": 1}}}}, "Conditions": {}}
        for taken in ({}, {"A": {"Type": "String"}, "B": {"Type": "String"}}):
            with self.assertRaisesRegex(ValueError, "N: gives"):
                plain.inlined(copy.deepcopy(root), "N", {"Parameters": taken, "Resources": {}})

    def test_inlining_keeps_the_meaning(self) -> None:
        root = {
            "Conditions": {"C": {"Fn::Equals": [{"Ref": "P"}, "a"]}},
            "Resources": {
                "Old": {"Type": "X", "Properties": {"Arn": {"Fn::GetAtt": ["N", "Outputs.Arn"]}}},
                "N": {
                    "Type": plain.NESTED,
                    "Properties": {"Parameters": {"Text": {"Ref": "P"}, "Att": {"Fn::GetAtt": ["Old", "Z"]}}},
                },
            },
        }
        nested = {
            "Parameters": {"Text": {"Type": "String"}, "Att": {"Type": "String"}},
            "Conditions": {"C": {"Fn::Not": [{"Fn::Equals": [{"Ref": "Text"}, ""]}]}},
            "Resources": {
                "New": {
                    "Type": "Y",
                    "Condition": "C",
                    "Properties": {
                        "Policy": {"Condition": {"Null": {"a": "true"}}},
                        "Sub": {"Fn::Sub": "${Text} ${Att} ${!Text} ${AWS::Region} ${New}"},
                        "If": {"Fn::If": ["C", {"Ref": "Text"}, {"Ref": "AWS::NoValue"}]},
                        "Own": {"Fn::Sub": ["${Text} ${Mine} ${Att}", {"Mine": {"Fn::Sub": "<${Text}>"}, "Att": "hidden"}]},
                    },
                }
            },
            "Outputs": {"Arn": {"Value": {"Fn::GetAtt": ["New", "Arn"]}}},
        }
        self.assertEqual(
            plain.inlined(root, "N", nested),
            {
                "Conditions": {
                    "C": {"Fn::Equals": [{"Ref": "P"}, "a"]},
                    "NC": {"Fn::Not": [{"Fn::Equals": [{"Ref": "P"}, ""]}]},
                },
                "Resources": {
                    "Old": {"Type": "X", "Properties": {"Arn": {"Fn::GetAtt": ["New", "Arn"]}}},
                    "New": {
                        "Type": "Y",
                        "Condition": "NC",
                        "Properties": {
                            "Policy": {"Condition": {"Null": {"a": "true"}}},
                            "Sub": {
                                "Fn::Sub": [
                                    "${P} ${Att} ${!Text} ${AWS::Region} ${New}",
                                    {"Att": {"Fn::GetAtt": ["Old", "Z"]}},
                                ]
                            },
                            "If": {"Fn::If": ["NC", {"Ref": "P"}, {"Ref": "AWS::NoValue"}]},
                            "Own": {"Fn::Sub": ["${P} ${Mine} ${Att}", {"Mine": {"Fn::Sub": "<${P}>"}, "Att": "hidden"}]},
                        },
                    },
                },
            },
        )


class Policies(unittest.TestCase):
    def test_no_policy_has_unknown_words(self) -> None:
        store = {"Store": STORE, "StoreKmsKeyArn": KEY, "StoreRegion": "eu-west-1"}
        copies = {"CopyFromRegion": "eu-west-1", "CopyKmsKeyArn": KEY.replace("1234abcd", "ffffffff")}
        resources = deployed(store | copies | {"KmsKeyArns": KEY, "Clusters": "a.example.com", "Recover": "on"})["resources"]
        with_policies = [each for each in resources.values() if each["type"] in ("AWS::IAM::Role", "AWS::IAM::ManagedPolicy")]
        self.assertGreater(len(with_policies), len(plain.resources(plain.read("template.yaml"), plain.FUNCTION)))
        for resource in with_policies:
            self.has_no_unknown_words(resource)
        for others in ("account", "any"):
            self.has_no_unknown_words(deployed({"ForeignSnapshots": others})["resources"]["RestoreRole"])

    def has_no_unknown_words(self, resource: dict[str, Any]) -> None:
        for policy in policies(resource["properties"]):
            analysed = parliament.analyze_policy_string(json.dumps(policy))
            findings = [finding for finding in analysed.findings if not is_one_of_two_resources(finding)]
            findings = [finding for finding in findings if not misses_express_executions(finding)]
            findings = [finding for finding in findings if not predates_copy_source_checks(finding)]
            self.assertEqual(findings, [], policy)

    def test_the_organisations_policy_has_no_unknown_words(self) -> None:
        organisation = deployed({"Targets": "ou-abcd-12345678"}, plain.read("infra/guardrails/organization.yaml"))
        content = organisation["resources"]["Policy"]["properties"]["Content"]
        self.assertEqual(parliament.analyze_policy_string(json.dumps(content)).findings, [])

    def test_an_unknown_word_would_be_noticed(self) -> None:
        statement = {"Effect": "Allow", "Action": "ec2:CreateTags", "Resource": "*", "Condition": {"StringEquals": {"ec2:CreateActions": "x"}}}
        policy = {"Version": "2012-10-17", "Statement": [statement]}
        self.assertTrue(parliament.analyze_policy_string(json.dumps(policy)).findings)


def refusals(template: plain.Template, given: dict[str, Any]) -> list[str]:
    """The parameters that the template's rules refuse. moto does not support rules."""
    defaults = {name: parameter["Default"] for name, parameter in template["Parameters"].items()}
    values = defaults | {"Clusters": [defaults["Clusters"]], "AWS::Region": REGION} | given

    def holds(node: Any) -> Any:
        match node:
            case {"Ref": name}:
                return values[name]
            case {"Fn::Not": [each]}:
                return not holds(each)
            case {"Fn::Or": each}:
                return any(map(holds, each))
            case {"Fn::Equals": [one, other]}:
                return holds(one) == holds(other)
            case {"Fn::EachMemberEquals": [each, one]}:
                return all(member == one for member in holds(each))
            case {"Fn::Contains": [each, one]}:
                return one in holds(each)
            case str():
                return node
        raise ValueError(f"what is {node}?")

    rules = [rule for rule in template["Rules"].values() if "RuleCondition" not in rule or holds(rule["RuleCondition"])]
    broken = [each for rule in rules for each in rule["Assertions"] if not holds(each["Assert"])]
    return [each["AssertDescription"].split(":")[0] for each in broken]


def via_services(node: Any, within: bool = False) -> list[str]:
    """The values of all conditions on kms:ViaService, with their variables."""
    match node:
        case {"Fn::Sub": str(text) | [str(text), _]} | str(text) if within:
            return [text]
        case dict():
            return [name for key, each in node.items() for name in via_services(each, within or key == "kms:ViaService")]
        case list():
            return [name for each in node for name in via_services(each, within)]
    return []


def policies(properties: dict[str, Any]) -> list[dict[str, Any]]:
    if "PolicyDocument" in properties:
        return [properties["PolicyDocument"]]
    return [policy["PolicyDocument"] for policy in properties.get("Policies", [])]


def is_one_of_two_resources(finding: Any) -> bool:
    """EC2 checks these actions for a volume and for a snapshot. parliament wants both in one statement."""
    actions = {each["action"] for each in finding.detail} if isinstance(finding.detail, list) else set()
    return finding.issue == "RESOURCE_MISMATCH" and actions <= {"ec2:CreateSnapshot", "ec2:CreateVolume"}


def predates_copy_source_checks(finding: Any) -> bool:
    """Since 2025, EC2 also checks CopySnapshot for the source snapshot. parliament lacks its keys, but the simulator has them."""
    return finding.detail == "Unknown condition ec2:Owner for action ec2:CopySnapshot"


def misses_express_executions(finding: Any) -> bool:
    """parliament wants the executions of both types of state machines. Ours is of the type STANDARD, and has no Map state."""
    return finding.detail in (
        [{"action": "states:DescribeExecution", "required_format": "arn:*:states:*:*:express:*:*:*"}],
        [{"action": "states:ListExecutions", "required_format": "arn:*:states:*:*:mapRun:*/*:*"}],
    )


if __name__ == "__main__":
    unittest.main()
