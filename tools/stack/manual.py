"""Extracts commands and events from the manual, so that tests run what a reader would copy."""

import json
import re
from typing import Any

from plain import REPOSITORY


def section(heading: str, document: str = "docs/deploy.md") -> str:
    """The text between this heading of the document and the next one."""
    page = (REPOSITORY / document).read_text()
    _, found, rest = page.partition(f"# {heading}\n")
    assert found, f"{document} has no heading {heading!r}"
    return re.split(r"^#+ ", rest, flags=re.MULTILINE)[0]


def blocks(text: str, language: str) -> list[str]:
    return re.findall(rf"^ *```{language}\n(.*?)^ *```", text, re.MULTILINE | re.DOTALL)


def commands(heading: str, document: str = "docs/deploy.md") -> list[str]:
    return blocks(section(heading, document), "sh")


def readme_deploys() -> list[str]:
    return [block for block in blocks((REPOSITORY / "README.md").read_text(), "sh") if "sam deploy" in block]


def first_deploy() -> str:
    """The README's command that deploys the stack."""
    [command] = readme_deploys()
    return command


def enable_recover() -> str:
    """The manual's command that adds the `recover` function to that stack."""
    [command] = commands("Enable automated recovery")
    return command


def console_event(heading: str) -> dict[str, Any]:
    """Returns the first Lambda console event under the given heading."""
    return json.loads(blocks(section(heading, "docs/console.md"), "json")[0])
