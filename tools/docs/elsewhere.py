"""Checks that the documents' links to other sites work. `make check-links` runs this, and needs the internet."""

import re
import unittest
from urllib.request import Request, urlopen

from documents import DOCUMENTS, prose

# Some sites refuse the name that Python gives itself.
HEADERS = {"User-Agent": "Mozilla/5.0 (a check of links)"}


class LinksElsewhere(unittest.TestCase):
    def test_lead_somewhere(self) -> None:
        links = {link for document in [*DOCUMENTS, "CHANGELOG.md"] for link in re.findall(r"\]\((https://[^)#]+)", prose(document))}
        self.assertGreater(len(links), 3, "are these all?")
        for link in sorted(links):
            with self.subTest(link), urlopen(Request(link, headers=HEADERS), timeout=30) as answer:
                self.assertEqual(answer.status, 200)
