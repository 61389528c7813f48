"""The documents, and the files that they are about."""

import os
import re
from pathlib import Path

REPOSITORY = Path(__file__).parents[2]
MADE = {".git", ".venv", "dist", "node_modules", "target"}


def files() -> list[str]:
    """The paths of all files of the repository, except those that a build makes."""
    found = []
    for folder, folders, names in os.walk(REPOSITORY):
        folders[:] = sorted(set(folders) - MADE)
        found += [str(Path(folder, name).relative_to(REPOSITORY)) for name in sorted(names)]
    return found


FILES = files()
# The changelog is about the past, and fixtures have documents of their own.
DOCUMENTS = [file for file in FILES if re.fullmatch(r"docs/.*\.md|(functions|tools)/README\.md|(?!CHANGELOG)\w+\.md", file)]
# The documents for people who use the stack, but do not change it.
PAGES = [file for file in DOCUMENTS if file == "README.md" or file.startswith("docs/")]


def read(*files: str) -> str:
    return "\n".join((REPOSITORY / file).read_text() for file in files)


def matching(pattern: str) -> str:
    """The text of all files whose paths match."""
    return read(*(file for file in FILES if re.fullmatch(pattern, file)))


def prose(document: str) -> str:
    """A document without its code blocks."""
    return re.sub(r"^ *```.*?^ *```$", "", read(document), flags=re.DOTALL | re.MULTILINE)


def blocks(document: str) -> list[str]:
    """The blocks of shell."""
    return re.findall(r"^ *```sh\n(.*?)^ *```$", read(document), re.DOTALL | re.MULTILINE)


def quoted(document: str) -> list[str]:
    """The texts between backticks in the prose."""
    return [" ".join(span.split()) for span in re.findall(r"`([^`]+)`", prose(document))]
