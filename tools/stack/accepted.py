"""The resources of template.yaml, as JSON. `make record` keeps the new ones."""

import json
from pathlib import Path
from typing import Any

import yaml


class Template(yaml.SafeLoader):
    """Reads CloudFormation's short functions as their arguments."""


def argument(loader: yaml.SafeLoader, _: str, node: yaml.Node) -> Any:
    if isinstance(node, yaml.ScalarNode):
        return loader.construct_scalar(node)
    if isinstance(node, yaml.SequenceNode):
        return loader.construct_sequence(node, deep=True)
    assert isinstance(node, yaml.MappingNode)
    return loader.construct_mapping(node, deep=True)


Template.add_multi_constructor("!", argument)


def accepted() -> dict[str, list[dict[str, Any]]]:
    template = yaml.load(Path("template.yaml").read_text(), Template)  # noqa: S506: it extends the safe loader.
    return {"resources": [{"name": name, "type": each["Type"]} for name, each in template["Resources"].items()]}


if __name__ == "__main__":
    print(json.dumps(accepted()))
