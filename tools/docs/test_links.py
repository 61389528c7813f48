"""Every link inside the repository must have a target. Every page of docs/ that an error, an alarm or a comment names
must exist."""

import posixpath
import re
import unittest

from documents import DOCUMENTS, FILES, REPOSITORY, matching, prose, read


def anchors(document: str) -> set[str]:
    """The anchors that GitHub gives to the headings. If two headings are equal, the second anchor ends with `-1`. A
    heading that was renamed keeps its old one."""
    headings = re.findall(r"^#+ (.+)$", prose(document), re.MULTILINE)
    names = [re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings]
    numbered = {f"{name}-{earlier}" if (earlier := names[:at].count(name)) else name for at, name in enumerate(names)}
    return numbered | set(re.findall(r'<a id="([\w-]+)">', prose(document)))


class Links(unittest.TestCase):
    def leads_somewhere(self, document: str, link: str) -> None:
        path, _, anchor = link.partition("#")
        target = posixpath.normpath(posixpath.join(posixpath.dirname(document), path)) if path else document
        with self.subTest(document=document, link=link):
            self.assertTrue((REPOSITORY / target).exists() and not target.startswith(".."))
            if anchor:
                self.assertIn(anchor, anchors(target))

    def test_of_the_documents_lead_somewhere(self) -> None:
        links = [
            (document, link)
            for document in DOCUMENTS
            for link in re.findall(r'(?:\]\(|src="|srcset=")([^)"]+)', prose(document))
            if not link.startswith("https://")
        ]
        self.assertGreater(len(links), 150, "are these all?")
        for document, link in links:
            self.leads_somewhere(document, link)

    def test_of_code_and_templates_lead_somewhere(self) -> None:
        sources = matching(r"(functions|tests|tools)/.*\.rs|(infra/.*|template)\.yaml")
        links = re.findall(r"docs/[\w/-]+\.md(?:#[\w-]+)?", sources)
        self.assertGreater(len(links), 10, "are these all?")
        for link in links:
            self.leads_somewhere("README.md", link)

    def test_of_released_alarms_and_responses_still_lead_somewhere(self) -> None:
        for link in read("tools/docs/released-links.txt").split():
            self.leads_somewhere("README.md", link)

    def test_of_answers_become_addresses(self) -> None:
        text = re.findall(r"^(?! *//|.*include_str!).*?(docs/[\w/-]+\.md)", matching(r"functions/.*\.rs"), re.MULTILINE)
        known = re.findall(r'"(docs/[\w/-]+\.md)"', read("functions/contract/src/links.rs"))
        self.assertEqual(set(text), set(known), "functions/contract/src/links.rs knows these pages")
