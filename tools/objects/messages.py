"""What the table of names says about Kubernetes' messages, whichever source it is read from."""

import re
from typing import NamedTuple

# Types with a form of their own in JSON. `functions/kubernetes/src/decoding/names.rs` knows these letters.
SPECIAL = {
    "resource.Quantity": "q",
    "intstr.IntOrString": "o",
    "meta.v1.Time": "t",
    "meta.v1.MicroTime": "u",
    "meta.v1.FieldsV1": "j",
    "runtime.RawExtension": "j",
    "apiextensions.v1.JSON": "j",
    "apiextensions.v1.JSONSchemaPropsOrArray": "a",
    "apiextensions.v1.JSONSchemaPropsOrBool": "x",
    "apiextensions.v1.JSONSchemaPropsOrStringArray": "p",
    "apiextensions.v1beta1.JSON": "j",
    "apiextensions.v1beta1.JSONSchemaPropsOrArray": "a",
    "apiextensions.v1beta1.JSONSchemaPropsOrBool": "x",
    "apiextensions.v1beta1.JSONSchemaPropsOrStringArray": "p",
}
# The types whose zero can be left out.
WITH_ZERO = ("s", "b", "i", "d", "t", "u")


class Field(NamedTuple):
    """A field of a message, without its number."""

    # A letter or `@message`, after `[` for a list and `{` for a map.
    kind: str
    # `^` if the fields of the message in it belong to this one.
    name: str
    # Whether JSON leaves out a zero. None if the source does not say.
    is_dropped: bool | None

    def message(self) -> str:
        """The message in this field, or nothing."""
        return self.kind.partition("@")[2]

    def form(self) -> str:
        """The type without the name of its message."""
        return self.kind.removesuffix(self.message())

    def __str__(self) -> str:
        has_mark = self.kind in WITH_ZERO and self.is_dropped is not False
        return f"{self.kind}{'?' if has_mark else ''}:{self.name}"


# The fields of each message by number. A message is called `<package>.<name>`.
Messages = dict[str, dict[int, Field]]


def room(path: str) -> str:
    """The short name of a package: `core.v1`, `meta.v1`, or `resource`."""
    parts = re.split(r"[/.]", path)
    return ".".join(parts[-2:]) if re.match(r"v\d", parts[-1]) else parts[-1]
