"""Checks the commands of the documents. The shell runs them, but a check of the arguments replaces each program."""

import json
import os
import re
import subprocess
import tempfile
import unittest
from collections.abc import Callable
from contextlib import chdir
from itertools import pairwise
from pathlib import Path

import botocore.model
import botocore.session
from botocore import xform_name
from botocore.validate import ParamValidator
from click.testing import CliRunner
from samcli.cli.main import cli
from samtranslator.yaml_helper import yaml_parse

from documents import DOCUMENTS, FILES, REPOSITORY, blocks, matching, quoted, read

# Options of the AWS CLI for every command, and its commands that make more than one call.
GLOBAL = {"--cli-binary-format", "--cli-read-timeout", "--no-paginate", "--output", "--query", "--region"}
OWN = {
    "cloudformation deploy": {"--capabilities", "--parameter-overrides", "--s3-bucket", "--stack-name", "--tags", "--template-file"},
    "configure export-credentials": {"--format", "--profile"},
    "ec2 wait": {"--instance-ids"},
    "s3 cp": {"--exclude", "--quiet", "--recursive"},
    "s3 ls": {"--recursive"},
    "s3 mb": set(),
    "s3 rm": {"--quiet", "--recursive"},
    "s3 sync": set(),
}

# Programs whose arguments nothing here can check.
OTHERS = set(
    """
    awk backups basename copy_back cp curl cut date etcd-manager-ctl etcdctl etcdutl find findmnt gh grep head jq kops kubectl ls
    moto_server mount nsenter old_volumes openssl pgrep pip ps python3 resize2fs rm rustup sed sha256sum sleep snapshot_ids
    sort tail tar tee terraform xargs xxd
    """.split()
)

# Records each program with its arguments, instead of running it. Both ends of a pipe run at the same time, so each has
# its own file. No virtual environment is activated, because its programs would really run.
SHELL = r"""
PATH=/nowhere CALLS=$PWD/calls
.() { :; }
kill() { :; }
command_not_found_handle() {
    if [ "$1" = cat ]; then shift; /bin/cat "$@"; else printf '%s\0' "$@" > "$CALLS/$BASHPID"; fi
}
"""


def aws(words: list[str]) -> None:
    command, options = " ".join(words[:2]), options_of(words[2:])
    if command in OWN:
        assert options.keys() <= OWN[command] | GLOBAL, options
        # tools/stack/test_release.py runs the commands that deploy a release.
        template = Path(options.get("--template-file", ["dist"])[0])
        if (parameters := options.get("--parameter-overrides")) and template.parent.name != "dist":
            template = yaml_parse(template.read_text())
            assert {each.split("=")[0] for each in parameters} <= template["Parameters"].keys(), parameters
        return
    service = botocore.session.get_session().get_service_model({"s3api": "s3"}.get(words[0], words[0]))
    if len(words) > 1:
        calls = {xform_name(name, "-"): name for name in service.operation_names}
        shapes = service.operation_model(calls[words[1]]).input_shape.members
        shapes = {f"--{xform_name(name, '-')}": shape for name, shape in shapes.items()}
        for option in options.keys() - GLOBAL:
            for value in options[option]:
                fits(value, shapes[option])
            assert option in shapes, option


def fits(value: str, shape: botocore.model.Shape) -> None:
    """Checks a value: a text, JSON, `Name=value,…`, or a file."""
    if value.startswith("file://"):
        value = Path(value.removeprefix("file://")).read_text()
    if shape.type_name == "list" and not value.startswith("["):
        shape = shape.member
    if shape.type_name == "structure" and not value.startswith("{"):
        assert set(re.findall(r"(?:^|,)(\w+)=", value)) <= shape.members.keys(), value
    elif shape.type_name in ("list", "structure"):
        report = ParamValidator().validate(json.loads(value), shape)
        assert not report.has_errors(), report.generate_report()
    elif allowed := getattr(shape, "enum", []):
        assert value in allowed, value


def options_of(words: list[str]) -> dict[str, list[str]]:
    options: dict[str, list[str]] = {}
    for word in words:
        if word.startswith("--"):
            options[word] = []
        elif options:
            options[[*options][-1]].append(word)
    return options


def sam(words: list[str]) -> None:
    result = CliRunner().invoke(cli, [*words, "--help"])
    assert result.exit_code == 0, result.output


def make(words: list[str]) -> None:
    environment = {name: value for name, value in os.environ.items() if not name.startswith("MAKE")}
    subprocess.run(["make", "--dry-run", *words], cwd=REPOSITORY, env=environment, check=True, stdout=subprocess.DEVNULL)


def cargo(words: list[str]) -> None:
    packages = re.findall(r'^name = "(.*)"', matching(r".*Cargo\.toml"), re.MULTILINE)
    for option, value in pairwise(words):
        if option in ("--package", "--test"):
            assert value in packages or any(f"/tests/{value}/" in file for file in FILES), value


def etcd_backup(words: list[str]) -> None:
    """Its flags are those of its helps. A scenario compares these with the program's."""
    helps = matching(r"tests/tests/screens/snapshots/.*__helps__long\.snap")
    command = " ".join(words[:2] if words[0] == "objects" else words[:1])
    _, found, rest = helps.partition(f"$ etcd-backup {command} --help\n")
    assert found, command
    flags = re.findall(r"^ +(?:(-\w), )?(--[\w-]+)", rest.partition("\n$ ")[0], re.MULTILINE)
    for option in options_of(words):
        assert any(option in names for names in flags), option


CHECKS: dict[str, Callable[[list[str]], None]] = {
    "aws": aws,
    "cargo": cargo,
    "etcd-backup": etcd_backup,
    "make": make,
    "sam": sam,
}


def snippets(document: str) -> list[str]:
    """The blocks of shell, the commands in transcripts, and those within sentences."""
    typed = re.findall(r"^\$ (.*)", read(document), re.MULTILINE)
    return blocks(document) + typed + [span for span in quoted(document) if " " in span and span.split()[0] in CHECKS.keys() | OTHERS]


def calls(snippet: str) -> list[list[str]]:
    """The programs that a snippet starts in this folder, each with its arguments."""
    # A snippet must not activate a real virtual environment, or overwrite files in the real build directory.
    for name in set(os.listdir(REPOSITORY)) - {"target"}:
        Path(name).symlink_to(REPOSITORY / name)
    for folder in ("calls", "dist", "target"):
        Path(folder).mkdir(exist_ok=True)
    script = SHELL + re.sub(r"<[A-Za-z][\w ]*>", "placeholder", snippet)
    ended = subprocess.run(["bash", "-c", script], capture_output=True, text=True, timeout=600)
    assert ended.stderr == "", ended.stderr
    return [call.read_text().split("\0")[:-1] for call in Path("calls").iterdir()]


class Commands(unittest.TestCase):
    def test_of_the_documents_exist(self) -> None:
        all_snippets = {snippet for document in DOCUMENTS for snippet in snippets(document)}
        self.assertGreater(len(all_snippets), 60, "are these all?")
        for snippet in sorted(all_snippets):
            with self.subTest(snippet), tempfile.TemporaryDirectory() as folder, chdir(folder):
                for program, *words in calls(snippet):
                    self.assertIn(program, CHECKS.keys() | OTHERS)
                    CHECKS.get(program, lambda _: None)(words)

    def test_deploy_each_template_to_a_stack_of_its_own(self) -> None:
        # CloudFormation deletes what a stack has and its new template lacks. So the second template would take the first
        # one's resources away.
        deployed = re.findall(r"deploy .*?--stack-name (\S+) --template-file (\S+)", read(*DOCUMENTS))
        templates = {template: stack for stack, template in deployed}
        self.assertGreater(len(templates), 2, "are these all?")
        self.assertEqual(len(set(templates.values())), len(templates), templates)

    def test_deploy_with_sam_only_what_they_have_built_and_name_the_region(self) -> None:
        # `make test-stack` runs today's commands. This check notices a shorter one that somebody adds to a page.
        mentions = {"sam deploy", "sam deploy --guided"}
        deploys = {each for document in DOCUMENTS for each in snippets(document) if "sam deploy" in each} - mentions
        self.assertGreater(len(deploys), 3, "are these all?")
        for snippet in deploys:
            self.assertRegex(snippet, r"sam build.*&&\ssam deploy --region ")
            self.assertIn("Architecture=", snippet)
