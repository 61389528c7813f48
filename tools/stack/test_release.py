"""Tests the output of `make release`, and docs/deploy.md's commands: the AWS CLI runs them against the local AWS."""

import base64
import contextlib
import hashlib
import json
import logging
import os
import re
import subprocess
import sys
import tempfile
import unittest
import unittest.mock
import warnings
import zipfile
from pathlib import Path

from moto.moto_api._internal.models import moto_api_backend
from moto.server import ThreadedMotoServer

import plain
import release
from deployed import REGION
from manual import commands


def programs(name: str) -> release.Programs:
    return release.Programs(release.Built(f"functions: {name}".encode(), "{}"), release.Built(f"CLI: {name}".encode(), "{}"))


BUILDS = {name: programs(name) for name in release.TARGETS}


class Release(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.dist = cls.folder / "dist"
        with contextlib.redirect_stdout(None):
            release.write(cls.dist, "1.2.3", "It is new.\n", BUILDS)

    def test_has_a_zip_for_each_processor(self) -> None:
        zips = list(self.dist.glob("*.zip"))
        self.assertEqual(len(zips), len(release.TARGETS))
        for file in zips:
            _, version, _, architecture = file.stem.rsplit("-", 3)
            self.assertEqual(version, "1.2.3")
            with zipfile.ZipFile(file) as archive:
                [entry] = archive.infolist()
                self.assertEqual((entry.filename, entry.external_attr >> 16), ("bootstrap", 0o755))
                self.assertEqual(archive.read(entry), BUILDS[architecture].functions.executable)
            self.assertTrue(file.with_suffix(".cdx.json").exists())

    def test_other_code_has_another_name(self) -> None:
        other = BUILDS | {"arm64": programs("changed")}
        self.assertEqual(release.digest(BUILDS), release.digest(dict(BUILDS)))
        self.assertNotEqual(release.digest(BUILDS), release.digest(other))

    def test_another_template_has_another_address(self) -> None:
        # Terraform updates a stack only if `template_url` or another argument differs. It never reads what is at the
        # address: terraform-provider-aws, internal/service/cloudformation/stack.go.
        def name(version: str = "1.2.3", builds: release.Builds = BUILDS, docs: str = "") -> str:
            dist = Path(self.enterContext(tempfile.TemporaryDirectory()), "dist")
            with contextlib.redirect_stdout(None), unittest.mock.patch.dict(os.environ, DOCS=docs):
                release.write(dist, version, "", builds)
            [file] = dist.glob(f"stack-{version}-*.json")
            self.assertEqual(file.read_bytes(), (dist / "stack.json").read_bytes())
            return file.name

        other_code = BUILDS | {"arm64": programs("changed")}
        first = name()
        self.assertEqual(name(), first)
        self.assertEqual(len({first, name("1.2.4"), name(builds=other_code), name(docs="https://example.com/")}), 4)

    def test_the_terraform_example_names_the_template_with_its_version(self) -> None:
        [key] = re.findall(r'template_url *= "https://[^/]+/(.*)"', (plain.REPOSITORY / "docs/deploy.md").read_text())
        key = re.sub(r"\d+\.\d+\.\d+-[0-9a-f]{8}", "1.2.3-" + "[0-9a-f]" * 8, key).removeprefix(f"{release.FOLDER}/")
        self.assertIn("1.2.3", key)
        self.assertEqual(len(list(self.dist.glob(key))), 1)

    def test_the_checksums_cover_every_file(self) -> None:
        check = ["sha256sum", "--quiet", "--strict", "--check", "SHA256SUMS"]
        subprocess.run(check, cwd=self.dist, check=True)
        for file in set(self.dist.iterdir()) - {self.dist / "SHA256SUMS"}:
            content = file.read_bytes()
            file.write_bytes(b"changed")
            self.assertNotEqual(subprocess.run(check, cwd=self.dist, capture_output=True).returncode, 0, file)
            file.write_bytes(content)

    def test_the_template_is_small_enough_to_be_given_by_its_address(self) -> None:
        # "CloudFormation quotas": 1 MB in a bucket. In a request it would have to be smaller than 51,200 bytes.
        self.assertLess((self.dist / "stack.json").stat().st_size, 1_000_000)

    def test_the_template_asks_for_the_bucket_in_a_group_of_its_own(self) -> None:
        interface = json.loads((self.dist / "stack.json").read_text())["Metadata"]["AWS::CloudFormation::Interface"]
        self.assertEqual(interface["ParameterGroups"][-1]["Parameters"], [release.BUCKET])
        self.assertNotIn(release.BUCKET, plain.plain()["Parameters"])

    def test_the_template_only_offers_what_was_built(self) -> None:
        architecture = release.template("1.2.3", ["x86_64"])["Parameters"]["Architecture"]
        self.assertEqual((architecture["Default"], architecture["AllowedValues"]), ("x86_64", ["x86_64"]))

    def test_the_template_links_to_the_documentation_of_the_release(self) -> None:
        address = "https://github.com/example/etcd-volume-backup/blob/v1.2.3/"
        with unittest.mock.patch.dict(os.environ, DOCS=address):
            template = release.template("1.2.3", ["arm64"])
        self.assertEqual(template["Mappings"]["Release"]["Docs"]["Address"], address)
        self.assertRegex(address, template["Parameters"]["Docs"]["AllowedPattern"])

    def test_the_components_do_not_tell_where_they_were_built(self) -> None:
        here = f"path+file://{plain.REPOSITORY}/functions/core#0.3.0"
        self.assertEqual(release.without_paths(here), "path+file:///functions/core#0.3.0")

    def test_components_omit_unused_crates(self) -> None:
        used = {"bom-ref": "new", "name": "sha2", "version": "0.11.0"}
        unused = {"bom-ref": "old", "name": "sha2", "version": "0.10.9"}
        bom = {
            "components": [used, unused],
            "dependencies": [{"ref": "program", "dependsOn": ["new", "old"]}, {"ref": "old"}],
        }
        filtered = json.loads(release.without_unused(json.dumps(bom), {("sha2", "0.11.0")}))
        self.assertEqual(filtered, {"components": [used], "dependencies": [{"ref": "program", "dependsOn": ["new"]}]})

    def test_the_documented_commands_deploy_it_in_each_region_of_an_account(self) -> None:
        aws = LocalAws(self, self.folder)
        _, deploy = commands("From a release")
        for region in ("us-east-1", REGION):
            aws.run(deploy.replace(REGION, region))
        functions = json.loads(aws.run("aws lambda list-functions"))["Functions"]
        by_default = [each for each in plain.resources(plain.plain(), "AWS::Lambda::Function").values() if "Condition" not in each]
        self.assertEqual(len(functions), len(by_default))
        archive = release.zipped(BUILDS["arm64"].functions.executable)
        for function in functions:
            self.assertEqual(base64.b64decode(function["CodeSha256"]), hashlib.sha256(archive).digest())
            self.assertEqual(function["Handler"], function["FunctionName"].removeprefix("etcd-volume-backup-"))

    def test_the_documented_commands_deploy_it_to_many_accounts(self) -> None:
        aws = LocalAws(self, self.folder)
        [deploy] = commands("Multiple accounts and regions")
        aws.run("aws s3 mb s3://code-eu-central-1 && aws s3 mb s3://code-us-east-1 --region us-east-1")
        aws.run(f"BUCKET=code\n{deploy}")
        stack_set = json.loads(aws.run("aws cloudformation describe-stack-set --stack-set-name etcd-volume-backup"))["StackSet"]
        self.assertEqual(stack_set["TemplateBody"], (self.dist / "stack.json").read_text())


class Notes(unittest.TestCase):
    changelog = "# Changelog\n\n## Unreleased\n\n### Added\n- c\n\n## 1.1.0 - 2026-12-24\n\nIt\nis new.\n\n### Added\n- a, which\n  takes two lines\n- b\n\n## 1.0.0\n\nOld.\n"

    def test_are_the_section_of_the_version_with_a_line_for_each_paragraph(self) -> None:
        self.assertEqual(release.notes(self.changelog, "1.1.0"), "It is new.\n\n### Added\n- a, which takes two lines\n- b\n")
        self.assertEqual(release.notes(self.changelog, "1.0.0"), "Old.\n")

    def test_must_be_there(self) -> None:
        for version in ("1.1", "1.1.1", "1x0.0"):
            with self.assertRaises(SystemExit):
                release.notes(self.changelog, version)


class LocalAws:
    """moto behind the AWS CLI."""

    def __init__(self, test: unittest.TestCase, folder: Path) -> None:
        self.folder = folder
        # moto warns about each resource that it does not make.
        warnings.simplefilter("ignore")
        logging.disable()
        server = ThreadedMotoServer(ip_address="localhost", port=0, verbose=False)
        server.start()
        # All servers of a process share one account.
        test.addCleanup(moto_api_backend.reset)
        test.addCleanup(server.stop)
        _, port = server.get_host_and_port()
        self.environment = os.environ | {
            "AWS_ENDPOINT_URL": f"http://localhost:{port}",
            "AWS_ACCESS_KEY_ID": "local",
            "AWS_SECRET_ACCESS_KEY": "local",
            "AWS_DEFAULT_REGION": REGION,
            "AWS_EC2_METADATA_DISABLED": "true",
            "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        }

    def run(self, commands: str) -> str:
        command = ["bash", "-euc", commands]
        done = subprocess.run(command, cwd=self.folder, env=self.environment, capture_output=True, text=True, timeout=600)
        if done.returncode != 0:
            raise AssertionError(f"{commands}\n{done.stdout}\n{done.stderr}")
        return done.stdout


if __name__ == "__main__":
    unittest.main()
