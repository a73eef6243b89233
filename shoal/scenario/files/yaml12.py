"""Reads and writes YAML 1.2 (chapter 10.3, the core schema) with PyYAML, which knows only version 1.1.

In YAML 1.1, `no` is false, 1:30 is 90 and 017 is 15. Here the first two are text, and the third is 17. There
are also limits on the size and depth of a file. The merge key `<<` of YAML 1.1 works, as in Compose files.

ruamel.yaml cannot replace this: it reads `1_000` as a number and `2024-01-01` as a date, unlike the core
schema, and writes `on` and `1:30` unquoted, which YAML 1.1 readers misread.
"""

import math
import re
from typing import Any

import yaml

DEPTH_MAX = 20
NODES_MAX = 1_000_000
"""The number of values and keys in one file. What an alias repeats counts each time.

A scenario that has no aliases reaches its limit of bytes first.
"""
EXPANDED_BYTES_MAX = 16 << 20
"""The size of all values and keys in one file, in UTF-8. What an alias repeats counts each time."""
MERGED_MAX = 1_000_000
"""The number of keys that all merges with `<<` in one file may look at."""
NUMBER_LENGTH_MAX = 40
KEY_LENGTH_MAX = 100

TOO_DEEP = f"lists and mappings can be nested at most {DEPTH_MAX} deep"
TOO_MANY = f"with its aliases expanded, a file has at most {NODES_MAX:,} keys and values"

_TAG = "tag:yaml.org,2002:"
_MERGE = f"{_TAG}merge"
_CORE = (
    ("merge", "<<", ["<"]),
    ("null", r"~|null|Null|NULL|", ["~", "n", "N", ""]),
    ("bool", r"true|True|TRUE|false|False|FALSE", list("tTfF")),
    ("int", r"[-+]?[0-9]+|0o[0-7]+|0x[0-9a-fA-F]+", list("-+0123456789")),
    (
        "float",
        r"[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?|[-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN)",
        list("-+.0123456789"),
    ),
)
"""The implicit resolvers of the core schema and of `<<`: tag, pattern, and the possible first characters."""


class YamlLimitExceeded(yaml.composer.ComposerError):
    """A file is past a limit of Shoal, and may well be valid YAML."""


class Yaml12Loader(yaml.SafeLoader):
    """Parses YAML. Raises YamlLimitExceeded if there are too many nodes, or if they are nested too deep."""

    yaml_implicit_resolvers = {}  # noqa: RUF012 - PyYAML's way

    def __init__(self, text: str) -> None:
        super().__init__(text)
        self._depth = 0
        self._count = self._merged = 0
        self._sizes: dict[yaml.Node, int] = {}
        """The number of nodes in each finished list and mapping, with its aliases expanded."""

    def compose_node(self, parent: yaml.Node | None, index: Any) -> yaml.Node:
        """Parse the next YAML node, and raise an error if the document is too large or too deeply nested."""
        self._depth += 1
        self._count += 1
        mark = self.peek_event().start_mark  # type: ignore[no-untyped-call]
        if self._depth > DEPTH_MAX or self._count > NODES_MAX:
            raise YamlLimitExceeded(None, None, TOO_DEEP if self._depth > DEPTH_MAX else TOO_MANY, mark)
        is_alias = self.check_event(yaml.AliasEvent)
        node = super().compose_node(parent, index)
        assert node is not None, "there was an event"
        self._depth -= 1
        if isinstance(node, yaml.CollectionNode) and not is_alias:
            parts = node.value
            if isinstance(node, yaml.MappingNode):
                self._merge_mappings(node)
                parts = [part for entry in node.value for part in entry]
            self._sizes[node] = 1 + sum(self._sizes.get(part, 1) for part in parts)
            if self._sizes[node] > NODES_MAX:
                raise YamlLimitExceeded(None, None, TOO_MANY, mark)
        return node

    def _merge_mappings(self, node: yaml.MappingNode) -> None:
        """Replace the key `<<` by the entries of its mappings (yaml.org/type/merge.html).

        The node's own keys win, and then those of the earlier mapping. PyYAML's own merge would keep the keys
        that lose, and they would look like duplicates.
        """
        merges = [(key, value) for key, value in node.value if key.tag == _MERGE]
        if not merges:
            return
        key, value = merges[-1]
        if len(merges) > 1:
            raise _error_at(key, 'duplicate key "<<": write one list, as in `<<: [*a, *b]`')
        entries = [entry for entry in node.value if entry[0] is not key]
        sources = value.value if isinstance(value, yaml.SequenceNode) else [value]
        for source in sources:
            if not isinstance(source, yaml.MappingNode):
                raise _error_at(key, "<< takes a mapping or a list of mappings, as in `<<: *member`")
            if source is node or source.end_mark is None or value.end_mark is None:
                raise _error_at(key, "<< cannot merge a mapping that it is a part of")
            self._merged += len(entries) + len(source.value)
            if self._merged > MERGED_MAX:
                reason = f"the merges with << in a file can have at most {MERGED_MAX:,} keys"
                raise YamlLimitExceeded(None, None, reason, key.start_mark)
            taken = {name.value for name, _ in entries if isinstance(name, yaml.ScalarNode)}
            entries += [
                (name, item)
                for name, item in source.value
                if not (isinstance(name, yaml.ScalarNode) and name.value in taken)
            ]
        node.value = entries


def _error_at(node: yaml.Node, reason: str) -> yaml.MarkedYAMLError:
    return yaml.composer.ComposerError(None, None, reason, node.start_mark)


class Yaml12Dumper(yaml.SafeDumper):
    """Writes YAML. Text that YAML 1.1 or 1.2 would read as another type gets quotes."""


for _name, _pattern, _first in _CORE:
    for _side in (Yaml12Loader, Yaml12Dumper):
        _side.add_implicit_resolver(f"{_TAG}{_name}", re.compile(rf"(?:{_pattern})\Z"), _first)


def parse_scalar_node(node: yaml.ScalarNode) -> Any:
    """Convert a YAML scalar to None, a bool, a number or a string. Raises ValueError if it is invalid."""
    text = str(node.value)
    match node.tag.removeprefix(_TAG):
        case "str" | "merge":
            return text
        case "null":
            return None
        case "bool" if text.lower() in ("true", "false"):
            return text.lower() == "true"
        case "int" | "float" as kind:
            if len(text) > NUMBER_LENGTH_MAX:
                raise ValueError(f"a number has at most {NUMBER_LENGTH_MAX} characters")
            if kind == "int":
                return int(text, {"0o": 8, "0x": 16}.get(text[:2], 10))
            if not math.isfinite(number := float(text)):
                raise ValueError("a number must be finite")
            return number
    raise ValueError(f"the tag {node.tag} means nothing here")
