"""The manual's commands keep a stack's region, architecture, tags and parameters, and its functions work afterwards."""

import re
import shlex

from clone import Clone, CommandFailed
from emulator import DEFAULT_REGION, REGION, EmulatorTestCase
from manual import commands, enable_recover, first_deploy, section
from protokube import Cluster
from running_stack import RunningStack

# The example tags in samconfig.toml. Without tags, both CLIs send an empty list, which removes the stack's tags:
# samcli/commands/deploy/deploy_context.py, and awscli/customizations/cloudformation/deployer.py.
TAGS = {"owner": "platform", "cost-center": "4711"}
TAGS_WITH_SPACE = "team=Platform Team,CostCenter=42"
DEFAULT_FUNCTIONS = ["backup", "console", "plan", "restore", "verify"]
OPTIONAL_FUNCTIONS = ["copy", "export", "objects", "recover"]
SOURCE_REGION = "eu-west-1"

_, SAM_ARM64, SAM_X86_64 = commands("With the SAM CLI")
_, RELEASE_DEPLOY = commands("From a release")
SAM_CHANGE, RELEASE_CHANGE = commands("Change a parameter")
SAM_UPDATE, RELEASE_UPDATE = commands("Update from an earlier version", "docs/upgrade.md")


def quoting_example(tool: str) -> str:
    """The manual's example of a parameter with a space."""
    [argument] = re.findall(rf"^\| {tool} \| `(.*)` \|$", section("Accounts that require tags"), re.MULTILINE)
    return argument


class Updates(EmulatorTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.cluster = Cluster(self)
        self.stack = RunningStack(self)

    def test_sam_update_preserves_settings(self) -> None:
        first = self.clone_with_tags()
        first.run(f"{SAM_X86_64.strip()} {quoting_example('SAM CLI')} MemoryLimit=512")
        self.assert_runs(first, "x86_64", TAGS)
        self.assertEqual(self.stack.memory_sizes(), dict.fromkeys(DEFAULT_FUNCTIONS, 512))

        fresh = self.clone_with_tags()
        for mistake in (
            f"sam deploy --region {REGION} --parameter-overrides Prune=off",
            SAM_CHANGE.replace(REGION, DEFAULT_REGION),
            SAM_UPDATE.replace(REGION, DEFAULT_REGION),
        ):
            self.assert_is_refused(fresh, mistake)

        # These parameters also add the optional functions, and so change the nested stacks.
        store = "s3://state-store/{cluster}/backups/etcd/{etcd_cluster}"
        fresh.run(f"{SAM_CHANGE.strip()} Objects=on Store={store} Export=daily CopyFromRegion={SOURCE_REGION}")
        self.assert_runs(fresh, "x86_64", TAGS)
        self.assertEqual(self.stack.variables("export")["STORE"], store)
        self.assertEqual(self.stack.variables("copy")["COPY_FROM_REGION"], SOURCE_REGION)
        self.assertEqual(self.stack.outputs()["CopyFunctionName"], "etcd-volume-backup-copy")

        newer = self.clone_with_tags()
        newer.run(SAM_UPDATE)
        self.assert_runs(newer, "x86_64", TAGS)
        self.assertEqual(self.stack.variables("backup")["PRUNE"], "off")

        # Follow the README on an existing stack. The architecture must change together with the binary.
        self.assertEqual(shlex.split(first_deploy(), comments=True), shlex.split(SAM_ARM64))
        newer.run(SAM_ARM64)
        newer.run(enable_recover())
        self.assert_runs(newer, "arm64", TAGS)
        self.assertEqual(self.stack.variables("recover")["STATE_MACHINE"], self.stack.outputs()["RecoverStateMachineArn"])
        self.assertEqual(self.stack.memory_sizes(), dict.fromkeys(DEFAULT_FUNCTIONS + OPTIONAL_FUNCTIONS, 512))

    def test_release_update_preserves_settings(self) -> None:
        tags = {"owner": "Platform team", "cost-center": "a=4711"}
        with_tags = shlex.join(["--tags", *map("=".join, tags.items())])
        options = f"{with_tags} --parameter-overrides Architecture=x86_64 MemoryLimit=512 {quoting_example('AWS CLI')}"
        first = self.clone_with_release("arm64", "x86_64")
        first.run(RELEASE_DEPLOY.replace("--parameter-overrides", options))
        self.assert_runs(first, "x86_64", tags)

        bucket_and_region = RELEASE_DEPLOY.splitlines(keepends=True)[0]
        change, update = bucket_and_region + RELEASE_CHANGE, bucket_and_region + RELEASE_UPDATE
        self.assert_is_refused(Clone(self), change)
        self.assert_is_refused(first, change.replace(REGION, DEFAULT_REGION))
        self.assert_is_refused(self.clone_with_release("arm64"), update)

        first.run(change)
        self.assert_runs(first, "x86_64", tags)

        newer = self.clone_with_release("arm64", "x86_64")
        newer.run(update)
        self.assert_runs(newer, "x86_64", tags)
        self.assertEqual(self.stack.variables("backup")["PRUNE"], "off")
        self.assertEqual(self.stack.memory_sizes(), dict.fromkeys(DEFAULT_FUNCTIONS, 512))

        # The commands also work for a stack without tags.
        newer.run(RELEASE_DEPLOY.replace("--parameter-overrides", "--parameter-overrides Prune=on MemoryLimit=none"))
        newer.run(change)
        self.assert_runs(newer, "x86_64", {})
        self.assertEqual(self.stack.memory_sizes()["console"], 1769)

    def clone_with_tags(self) -> Clone:
        clone = Clone(self)
        config = clone.folder / "samconfig.toml"
        config.write_text(config.read_text().replace("# tags =", "tags ="))
        return clone

    def clone_with_release(self, *architectures: str) -> Clone:
        clone = Clone(self)
        clone.make_release(*architectures)
        return clone

    def assert_is_refused(self, clone: Clone, mistake: str) -> None:
        before = self.stack.describe(), self.stack.programs()
        with self.assertRaises(CommandFailed, msg=mistake):
            clone.run(mistake)
        self.assertEqual((self.stack.describe(), self.stack.programs()), before)

    def assert_runs(self, clone: Clone, architecture: str, tags: dict[str, str]) -> None:
        """Asserts that the only stack runs this clone's build, keeps its original parameters, and can back up."""
        self.assertEqual(self.aws("cloudformation", DEFAULT_REGION).describe_stacks()["Stacks"], [])
        self.assertEqual(self.stack.programs(), {(architecture, clone.program(architecture))})
        self.assertEqual(self.stack.tags(), tags)
        self.assertEqual(self.stack.parameters()["AlarmEmail"], "oncall@example.com")
        self.assertEqual(self.stack.variables("restore")["VOLUME_TAGS"], TAGS_WITH_SPACE)

        self.assertEqual(self.stack.variables("restore:check"), self.stack.variables("restore"))

        points = len(self.cluster.points())
        self.stack.run_hourly_backup(self.set_clock(f"{points:02}:00"))
        self.assertEqual(len(self.cluster.points()), points + 1)
