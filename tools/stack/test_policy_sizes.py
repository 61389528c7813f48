"""Checks that the policies still have room for as many clusters, keys and trusted roles as before.

If a policy grows, even by a longer Sid, a stack that is near a size limit can no longer be updated.
"""

import json
import unittest
from typing import Any

import plain
from deployed import deployed

# IAM's limit for a role applies to the sum of its inline policies.
ROLE_LIMIT = 10_240
MANAGED_POLICY_LIMIT = 6_144
SERVICE_CONTROL_POLICY_LIMIT = 5_120


def key_arn(number: int) -> str:
    return f"arn:aws:kms:eu-central-1:123456789012:key/{number:08}-12ab-34cd-56ef-1234567890ab"


def cluster_name(number: int) -> str:
    """Returns a name of 36 characters."""
    return f"{number:024}.example.com"


def size(policy: dict[str, Any]) -> int:
    return len(json.dumps(policy, separators=(",", ":")))


STORE = f"s3://{'b' * 63}/{{cluster}}/backups/etcd/{{etcd_cluster}}"
ALL_FEATURES = {
    "Recover": "on",
    "Objects": "on",
    "Store": STORE,
    "StoreKmsKeyArn": key_arn(100),
    "ExportStore": f"{STORE}/x",
    "ExportStoreKmsKeyArn": key_arn(101),
    "CopyFromRegion": "eu-west-1",
    "CopyKmsKeyArn": key_arn(102),
}


class PolicySizes(unittest.TestCase):
    def test_most_clusters_and_keys_fit_with_default_features(self) -> None:
        self.assert_policies_fit({}, clusters=40, keys=0)
        self.assert_policies_fit({}, clusters=25, keys=15)
        self.assert_policies_fit({}, clusters=1, keys=32)

    def test_most_clusters_and_keys_fit_with_all_features(self) -> None:
        self.assert_policies_fit(ALL_FEATURES, clusters=37, keys=0)
        self.assert_policies_fit(ALL_FEATURES, clusters=25, keys=14)
        self.assert_policies_fit(ALL_FEATURES, clusters=1, keys=23)

    def test_service_control_policy_fits_13_trusted_roles(self) -> None:
        trusted = [f"arn:aws:iam::123456789012:role/operator-{number:05}" for number in range(13)]
        parameters = {"Targets": "ou-abcd-12345678", "Trusted": ",".join(trusted)}
        stack = deployed(parameters, plain.read("infra/guardrails/organization.yaml"))
        policy = stack["resources"]["Policy"]["properties"]["Content"]
        self.assertLessEqual(size(policy), SERVICE_CONTROL_POLICY_LIMIT)

    def assert_policies_fit(self, features: dict[str, str], clusters: int, keys: int) -> None:
        parameters = features | {
            "Clusters": ",".join(map(cluster_name, range(clusters))),
            "KmsKeyArns": ",".join(map(key_arn, range(keys))),
        }
        for name, resource in deployed(parameters)["resources"].items():
            properties = resource["properties"]
            with self.subTest(resource=name, clusters=clusters, keys=keys):
                if resource["type"] == "AWS::IAM::Role":
                    total = sum(size(policy["PolicyDocument"]) for policy in properties.get("Policies", []))
                    self.assertLessEqual(total, ROLE_LIMIT)
                elif resource["type"] == "AWS::IAM::ManagedPolicy":
                    self.assertLessEqual(size(properties["PolicyDocument"]), MANAGED_POLICY_LIMIT)
