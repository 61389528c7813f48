"""What a version accepts and makes, as JSON: the events in events/, and the parameters, variables, outputs and resources
of template.yaml. `make record` keeps the new ones. The argument is the folder of the version's source.
"""

import json
import sys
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


def variables(properties: dict[str, Any]) -> set[str]:
    return set(properties.get("Environment", {}).get("Variables", {}))


def accepted(source: Path) -> dict[str, list[dict[str, Any]]]:
    template = yaml.load((source / "template.yaml").read_text(), Template)  # noqa: S506: it extends the safe loader.
    resources, common = template["Resources"], variables(template["Globals"]["Function"])
    functions = {name: each for name, each in resources.items() if each["Type"] == "AWS::Serverless::Function"}
    return {
        "parameters": [
            {"name": name} | {key: each[key] for key in ("Default", "AllowedValues") if key in each}
            for name, each in template["Parameters"].items()
        ],
        "variables": [
            {"function": function, "name": name}
            for function, each in functions.items()
            for name in sorted(common | variables(each["Properties"]))
        ],
        "outputs": [{"name": name} for name in sorted(template["Outputs"])],
        "resources": [{"name": name, "type": each["Type"]} for name, each in resources.items()],
        "events": [
            {"function": path.parent.name, "name": path.stem, "event": json.loads(path.read_text())}
            for path in sorted(source.glob("events/*/*.json"))
        ],
    }


if __name__ == "__main__":
    print(json.dumps(accepted(Path(sys.argv[1]))))
