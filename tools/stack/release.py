"""Builds what a release consists of, in dist/:

- for each processor, a zip with the functions and an archive with the CLI, each with a list of components (CycloneDX),
- stack.json: the stack as one plain CloudFormation template, which StackSets accept too,
- stack-<version>-<checksum>.json: the same template, for Terraform,
- notes.md: what the changelog says about this version,
- SHA256SUMS: the checksums of all these files.

    python tools/stack/release.py arm64 x86_64

Lambda takes code only from a bucket in its own region. So the template asks for the common part of the buckets' names,
and adds the region.
"""

import argparse
import gzip
import hashlib
import json
import os
import re
import shutil
import subprocess
import tarfile
import tempfile
import tomllib
import zipfile
from io import BytesIO
from pathlib import Path
from typing import NamedTuple

from plain import REPOSITORY, Template, plain

DIST = REPOSITORY / "dist"
TARGETS = {"arm64": "aarch64-unknown-linux-gnu", "x86_64": "x86_64-unknown-linux-gnu"}
BUCKET = "ArtifactBucket"
# The folder of the buckets that has the content of dist/.
FOLDER = "etcd-volume-backup"


class Built(NamedTuple):
    executable: bytes
    components: str


class Programs(NamedTuple):
    functions: Built
    cli: Built


PROGRAM = "etcd-backup"
BOOTSTRAP = "etcd-backup-bootstrap"
# By architecture.
Builds = dict[str, Programs]


def release(architectures: list[str], *, only_compile: bool) -> None:
    version = tomllib.loads((REPOSITORY / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    # We check this before the build, which takes minutes.
    text = notes((REPOSITORY / "CHANGELOG.md").read_text(), version)
    if only_compile:
        for architecture in architectures:
            print(f"Building for {architecture} ...", flush=True)
            compiled(BOOTSTRAP, architecture)
            compiled(PROGRAM, architecture)
        return
    builds = {name: Programs(build(BOOTSTRAP, name), build(PROGRAM, name)) for name in architectures}
    shutil.rmtree(DIST, ignore_errors=True)
    write(DIST, version, text, builds)


def build_command(package: str, architecture: str) -> list[str]:
    # cargo-lambda rejects --target, because CargoLambda.toml sets an architecture.
    flag = {"arm64": "--arm64", "x86_64": "--x86-64"}[architecture]
    return ["cargo", "lambda", "build", "--package", package, "--release", "--locked", flag]


def compiled(package: str, architecture: str) -> bytes:
    run("rustup", "target", "add", TARGETS[architecture])
    with tempfile.TemporaryDirectory() as folder:
        run(*build_command(package, architecture), "--lambda-dir", folder)
        return Path(folder, package, "bootstrap").read_bytes()


def build(package: str, architecture: str) -> Built:
    target, executable = TARGETS[architecture], compiled(package, architecture)
    # cargo-cyclonedx writes a list beside each Cargo.toml. Without the build time, the same code gives the same list.
    cyclonedx = ["env", "SOURCE_DATE_EPOCH=0", "cargo", "cyclonedx", "--quiet"]
    run(*cyclonedx, "--format=json", "--spec-version=1.5", "--describe=binaries", "--target", target)
    [listed] = REPOSITORY.glob(f"functions/*/{package}_bin.cdx.json")
    components = without_paths(without_unused(listed.read_text(), used_crates(package, target)))
    for file in [*REPOSITORY.glob("*/*_bin.cdx.json"), *REPOSITORY.glob("*/*/*_bin.cdx.json")]:
        file.unlink()
    return Built(executable, components)


def used_crates(package: str, target: str) -> set[tuple[str, str]]:
    """The name and version of each crate that a build of this package compiles."""
    options = ["--locked", "--target", target, "--edges=normal,build", "--prefix=none"]
    tree = subprocess.check_output(["cargo", "tree", "--package", package, *options], cwd=REPOSITORY, text=True)
    return set(re.findall(r"^(\S+) v(\S+)", tree, re.MULTILINE))


def without_unused(components: str, used: set[tuple[str, str]]) -> str:
    """cargo-cyclonedx enables the features of the whole workspace, so it lists the CLI's crates for the functions too."""
    bom = json.loads(components)
    unused = {crate["bom-ref"] for crate in bom["components"] if (crate["name"], crate["version"]) not in used}
    bom["components"] = [crate for crate in bom["components"] if crate["bom-ref"] not in unused]
    bom["dependencies"] = [entry for entry in bom["dependencies"] if entry["ref"] not in unused]
    for entry in bom["dependencies"]:
        entry["dependsOn"] = [ref for ref in entry.get("dependsOn", []) if ref not in unused]
    return json.dumps(bom, indent=2)


def run(*command: str) -> None:
    subprocess.run(command, cwd=REPOSITORY, check=True)


def without_paths(components: str) -> str:
    """Our own crates are named by their folders. Without the repository's own folder, the list is the same everywhere."""
    return components.replace(str(REPOSITORY), "")


def notes(changelog: str, version: str) -> str:
    """The section of this version. GitHub shows each line break in the notes of a release, so each paragraph is one line."""
    section = re.search(rf"^## {re.escape(version)}(?: .*)?\n((?:(?!## ).*\n)*)", changelog, re.MULTILINE)
    if not section:
        raise SystemExit(f"CHANGELOG.md has no section '## {version}'")
    return re.sub(r"(?<=[^\n])\n *(?![-#\n ]|$)", " ", section[1].strip()) + "\n"


def write(folder: Path, version: str, text: str, builds: Builds) -> None:
    folder.mkdir()
    # CloudFormation updates a function only if the name of its zip has changed.
    name = f"{version}-{digest(builds)}"
    for architecture, (built, cli) in builds.items():
        file = folder / f"{PROGRAM}-{name}-{architecture}.zip"
        file.write_bytes(zipped(built.executable))
        file.with_suffix(".cdx.json").write_text(built.components)
        (folder / f"{PROGRAM}-{name}-linux-{architecture}.tar.gz").write_bytes(archived(cli.executable))
        (folder / f"{PROGRAM}-{name}-linux-{architecture}.tar.gz.cdx.json").write_text(cli.components)
        print(f"{file.name}: {mebibytes(file.stat().st_size)}, unpacked {mebibytes(len(built.executable))}")
    stack = json.dumps(template(name, list(builds)), separators=(",", ":")).encode()
    (folder / "stack.json").write_bytes(stack)
    # Terraform notices a new template only by its address. Two builds of one version can differ, hence the checksum.
    (folder / f"stack-{version}-{hashlib.sha256(stack).hexdigest()[:8]}.json").write_bytes(stack)
    (folder / "notes.md").write_text(text)
    (folder / "SHA256SUMS").write_text(sums(folder))
    print(f"Next: docs/deploy.md#from-a-release, with the files in {folder}")


def digest(builds: Builds) -> str:
    executables = [hashlib.sha256(built.executable).digest() for programs in builds.values() for built in programs]
    return hashlib.sha256(b"".join(executables)).hexdigest()[:8]


def zipped(executable: bytes) -> bytes:
    """Packs an executable. The same executable always gives the same bytes."""
    archive = BytesIO()
    entry = zipfile.ZipInfo("bootstrap", date_time=(1980, 1, 1, 0, 0, 0))
    entry.external_attr = 0o755 << 16
    entry.compress_type = zipfile.ZIP_DEFLATED
    with zipfile.ZipFile(archive, "w") as file:
        file.writestr(entry, executable, compresslevel=9)
    return archive.getvalue()


def archived(executable: bytes) -> bytes:
    """Packs an executable for people. The same executable always gives the same bytes."""
    entry = tarfile.TarInfo(PROGRAM)
    entry.size, entry.mode = len(executable), 0o755
    archive = BytesIO()
    with gzip.GzipFile(fileobj=archive, mode="wb", mtime=0) as packed, tarfile.open(fileobj=packed, mode="w") as files:
        files.addfile(entry, BytesIO(executable))
    return archive.getvalue()


def template(name: str, architectures: list[str]) -> Template:
    bucket = {"Fn::Sub": f"${{{BUCKET}}}-${{AWS::Region}}"}
    template = plain({"Bucket": bucket, "Key": {"Fn::Sub": f"{FOLDER}/{PROGRAM}-{name}-${{Architecture}}.zip"}})
    template["Parameters"][BUCKET] = {
        "Type": "String",
        "Description": "The name of the S3 bucket with the functions' code, without its ending -<region>. Each region needs its own bucket.",
        "AllowedPattern": "^[a-z0-9][a-z0-9.-]{1,40}$",
        "ConstraintDescription": "give the beginning of a bucket's name, without -<region>",
    }
    # The workflow of a release knows where its documentation will be. A parameter's default would not do: an update keeps
    # the value that the parameter had.
    template["Mappings"]["Release"]["Docs"]["Address"] = os.environ.get("DOCS", "")
    template["Parameters"]["Architecture"] |= {"Default": architectures[0], "AllowedValues": architectures}
    interface = template["Metadata"]["AWS::CloudFormation::Interface"]
    interface["ParameterGroups"].append({"Label": {"default": "Where the code is"}, "Parameters": [BUCKET]})
    interface["ParameterLabels"][BUCKET] = {"default": "Bucket with the code"}
    return template


def sums(folder: Path) -> str:
    """The checksums of the files in this folder, in the form of sha256sum."""
    files = sorted(folder.iterdir())
    return "".join(f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n" for file in files)


def mebibytes(size: int) -> str:
    return f"{size / 1024**2:.1f} MiB"


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("architectures", nargs="+", choices=TARGETS)
    parser.add_argument("--only-compile", action="store_true")
    arguments = parser.parse_args()
    release(arguments.architectures, only_compile=arguments.only_compile)
