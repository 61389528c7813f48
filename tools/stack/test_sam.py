"""Tests docs/deploy.md's commands for the source: the SAM CLI runs them against the local AWS."""

import json
import shutil
import tempfile
import time
import unittest
from pathlib import Path

from moto.cloudformation.models import cloudformation_backends
from moto.core import DEFAULT_ACCOUNT_ID
from samcli.commands.deploy.code_signer_utils import signer_config_per_function
from samcli.lib.providers.sam_stack_provider import SamLocalStackProvider

from deployed import REGION
from plain import REPOSITORY
from test_release import LocalAws, commands

# The stack with SAM's own bucket. SAM would make it by a change set, from which the local AWS takes no outputs.
BUCKET_OF_SAM = """
aws s3 mb s3://sam
aws cloudformation create-stack --stack-name aws-sam-cli-managed-default --tags Key=ManagedStackSource,Value=AwsSamCli \
    --template-body '{"Resources": {}, "Outputs": {"SourceBucket": {"Value": "sam"}}}'
"""


class Sam(unittest.TestCase):
    def test_the_documented_command_asks_nothing_and_sends_the_configured_tags(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "infra").mkdir()
        for file in (REPOSITORY / "template.yaml", REPOSITORY / "samconfig.toml", *REPOSITORY.glob("infra/*.yaml")):
            shutil.copy(file, folder / file.relative_to(REPOSITORY))
        aws = LocalAws(self, folder)
        aws.run(BUCKET_OF_SAM)
        # Otherwise the SAM CLI asks PyPI for a newer version of itself.
        (folder / "metadata.json").write_text(json.dumps({"lastVersionCheck": time.time()}))
        aws.environment["__SAM_CLI_APP_DIR"] = str(folder)

        # Without tags, the SAM CLI sends an empty list, like the AWS CLI: samcli/commands/deploy/deploy_context.py.
        config = folder / "samconfig.toml"
        config.write_text(config.read_text().replace("# tags =", "tags ="))

        [block] = commands("Build it yourself")
        # Any question ends the command with an error, because it has no input.
        aws.run(f"{block.split('sam build && ')[1].rstrip()} --no-execute-changeset < /dev/null")
        [made] = cloudformation_backends[DEFAULT_ACCOUNT_ID][REGION].change_sets.values()
        self.assertEqual(made.parameters["AlarmEmail"], "oncall@example.com")
        self.assertEqual(made.tags, {"owner": "platform", "cost-center": "4711"})

    def test_a_guided_deploy_still_needs_its_note(self) -> None:
        # The SAM CLI cannot resolve an Fn::If that has AWS::NoValue in a branch
        # (samcli/lib/intrinsic_resolver/intrinsic_property_resolver.py), and takes what is left for a configuration.
        stacks, _ = SamLocalStackProvider.get_stacks(str(REPOSITORY / "template.yaml"))
        functions, _ = signer_config_per_function(stacks)
        has_note = "Do you want to sign your code?" in (REPOSITORY / "docs/deploy.md").read_text()
        self.assertEqual(has_note, bool(functions), "docs/deploy.md must name this question as long as SAM asks it")
