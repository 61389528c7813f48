"""All names in the documents must exist. README.md or docs/ must contain all names that operators see."""

import re
import unittest

from samtranslator.yaml_helper import yaml_parse

from documents import DOCUMENTS, FILES, PAGES, matching, quoted, read

CODE = matching(r"functions/(?!.*/tests).*\.rs|(infra|tools)/(?!docs/).*\.(py|yaml|mk)|events/.*|template\.yaml|Makefile")
TESTS = matching(r"(functions|tests|tools)/.*\.rs|.*\.toml")

# Names of AWS, kops and etcd that nothing here uses.
OF_OTHERS = set(
    """
    CERT COMPLIANCE GOVERNANCE EBS:SnapshotUsage ETCD_INITIAL_CLUSTER_STATE ETCD_MAX_WALS ListChangedBlocks
    UsePreviousValue manager.env EBS_VOLUME Keypair kubernetesVersion
    backupStore configBase discoveryStore etcdClusters[].image unstarted
    aws:PrincipalOrgID cloudLabels cluster-admin defrag encryptionconfig gh lambda:GetFunctionConfiguration lambda:InvokeFunction lambda:ListFunctions
    ec2:RunInstances lambda:PutFunctionEventInvokeConfig
    k8s.example.com/backups/etcd/ parameter_overrides update-stack-set /opt/kops/bin /root/main.db /var/etcd/data data-events
    """.split()
)

# Matches a word, a path, or the text of an answer, but no option, test or example in JSON.
NAME = re.compile(r"(?!-|.*::)[^\s\"{}<>%*]*[A-Za-z]{2}[^\s\"{}<>%*]*|[A-Z]\w+( \w+)+")

# Kinds of names that operators see: the file that defines them, the pattern of a definition, and the header of the
# tables that list them.
KINDS = [
    (r"infra/alerts\.yaml", r"AlarmName: !Sub \$\{Prefix\}(-[a-z-]+)", "alarm"),
    (r"infra/dashboard\.yaml", r'"EtcdVolumeBackup", "(\w+)"', "metric"),
    (r"template\.yaml", r"\n  (\w+):\n    Type: (?:String|Number|CommaDelimitedList)", "parameter"),
    (r"template\.yaml", r"\n +([A-Z][A-Z_]{3,}):", "variable"),
    (r"functions/contract/src/backup/mod\.rs", r'\n +([A-Z]\w+) = "', "reason"),
    (r"functions/contract/src/error\.rs", r' = "([A-Z]\w+)"', "error|refusal"),
    (r"functions/contract/src/warning\.rs", r' = "([A-Z]\w+)"', "warning"),
    (r"functions/contract/src/notification\.rs", r' = "(Etcd \w+ \w+)"', "event of EventBridge"),
]


def plain(name: str) -> str:
    """A name as the code has it. `…-backup-failed` begins with the stack's prefix, and `keep-last` is `KeepLast`."""
    name = re.sub(r"^(…|etcd-volume-backup(?=-))|(=|/?…).*$", "", name)
    return "".join(map(str.capitalize, name.split("-"))) if re.fullmatch(r"[a-z]+(-[a-z]+)*", name) else name


class Names(unittest.TestCase):
    def test_in_the_documents_exist(self) -> None:
        paths = "".join(f"/{file}/\n" for file in FILES)
        for documents, code in ((PAGES, CODE), (DOCUMENTS, CODE + TESTS)):
            words = set(re.findall(r"\w+", code))
            names = {(name, document) for document in documents for name in quoted(document)}
            names = {each for each in names if NAME.fullmatch(each[0])}
            self.assertGreater(len(names), 600, "are these all?")
            for name, document in sorted(names):
                with self.subTest(document=document, name=name):
                    found = [each in words if each.isidentifier() else each in code for each in (name, plain(name))]
                    found += [f"/{name.strip('/')}/" in paths, name in OF_OTHERS, plain(name) in OF_OTHERS]
                    self.assertIn(True, found, "this is neither in the code nor a file")

    def test_of_files_in_the_map_of_the_code_exist(self) -> None:
        paths = "".join(f"/{file}/" for file in FILES)
        [map_of_code] = re.findall(r"^```\n(functions/\n.*?)^```", read("ARCHITECTURE.md"), re.DOTALL | re.MULTILINE)
        names = re.findall(r"[\w-]+(?:/|\.(?:rs|yaml|py)\b)", map_of_code)
        self.assertGreater(len(names), 60, "are these all?")
        for name in names:
            with self.subTest(name=name):
                self.assertIn(f"/{name.strip('/')}/", paths)

    def test_that_operators_meet_are_in_the_pages(self) -> None:
        pages = read(*PAGES)
        named = {plain(name) for page in PAGES for name in quoted(page)}
        for files, definition, head in KINDS:
            with self.subTest(head):
                defined = set(re.findall(definition, matching(files)))
                self.assertGreater(len(defined), 5)
                self.assertEqual(defined - named, set(), "these are on no page")
                tables = re.findall(rf"^ *\| (?:{head}) \|.*\n.*\n((?: *\|.*\n)+)", pages, re.MULTILINE)
                rows = [row.split("|")[1] for table in tables for row in table.splitlines()]
                listed = {plain(name) for row in rows for name in re.findall("`([^`]+)`", row)}
                self.assertEqual(listed - defined - {""}, set(), "these do not exist")
                if head == "warning":  # The pages name other things that are called like some warnings.
                    self.assertEqual(defined - listed, set(), "these are not in the table")

    def test_of_parameters_have_values_that_the_template_accepts(self) -> None:
        parameters = yaml_parse(read("template.yaml"))["Parameters"]
        pages = read(*PAGES)
        given = [(name, value.strip('"')) for name, value in re.findall(r'\b(\w+)=("[^"]+"|[^\s"`]+)', pages) if name in parameters and "$" not in value]
        self.assertGreater(len(given), 10, "are these all?")
        for name, value in given:
            with self.subTest(name=name, value=value):
                allowed = parameters[name].get("AllowedValues")
                self.assertTrue(value in allowed if allowed else re.fullmatch(parameters[name].get("AllowedPattern", r"\d+"), value))
