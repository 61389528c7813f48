"""The table of parameters is made from the template. With `WRITE=1`, as in `make tables`, this writes it."""

import os
import unittest

from samtranslator.yaml_helper import yaml_parse

from documents import REPOSITORY, read

PAGE = "docs/reference/parameters.md"
HEAD = "| parameter | default | meaning |\n|---|---|---|\n"


class Parameters(unittest.TestCase):
    def test_are_those_of_the_template(self) -> None:
        rows = []
        for name, parameter in yaml_parse(read("template.yaml"))["Parameters"].items():
            default = f"`{parameter['Default']}`" if parameter["Default"] != "" else "none"
            # GitHub would take a word in angle brackets for HTML.
            meaning = parameter["Description"].removesuffix(".").replace("<", "&lt;")
            rows.append(f"| `{name}` | {default} | {meaning} |\n")
        page = read(PAGE).partition(HEAD)[0] + HEAD + "".join(rows)
        if "WRITE" in os.environ:
            (REPOSITORY / PAGE).write_text(page)
        self.assertEqual(read(PAGE), page, "run `make tables`")
