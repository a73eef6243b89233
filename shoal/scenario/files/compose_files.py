"""Tells a Compose project from a scenario file."""

from collections.abc import Collection, Iterator
from pathlib import Path

import yaml

from shoal.scenario.schema.model import Scenario

FILE_BYTES_MAX = 1 << 20
"""Any file can be named by mistake, so only its beginning is parsed."""
_DEPTH_MAX = 100
_ONLY_IN_SCENARIOS = frozenset(Scenario.__struct_encode_fields__) - {"services", "networks"}


def has_keys_of_compose_file(keys: Collection[str]) -> bool:
    """Return whether the top-level keys of a file are those of a Compose file."""
    return ("services" in keys or "include" in keys) and _ONLY_IN_SCENARIOS.isdisjoint(keys)


def is_compose_project(path: Path) -> bool:
    """Return whether a path is a folder or a Compose file. The reader of scenarios explains any other path.

    Only the keys are read, because Compose has tags and merges that a scenario may not have.
    """
    if not path.is_file():  # a pipe can be read only once
        return path.is_dir()
    keys = []
    try:
        with path.open("rb") as file:
            content = file.read(FILE_BYTES_MAX)
        for key in _top_level_keys(content):
            if key in _ONLY_IN_SCENARIOS:  # a long scenario takes seconds to parse
                return False
            keys.append(key)
    except OSError, yaml.YAMLError:
        return False
    return has_keys_of_compose_file(keys)


def _top_level_keys(content: bytes) -> Iterator[str]:
    """Yield the keys of a YAML mapping as they are parsed. Raises YAMLError."""
    depth, is_key = 0, True
    for event in yaml.parse(content, Loader=yaml.SafeLoader):
        if depth == 0 and isinstance(event, yaml.SequenceStartEvent):
            return
        if depth == 1 and isinstance(event, yaml.NodeEvent):
            if is_key and isinstance(event, yaml.ScalarEvent):
                yield event.value
            is_key = not is_key
        if isinstance(event, yaml.CollectionStartEvent):
            depth += 1
        elif isinstance(event, yaml.CollectionEndEvent):
            depth -= 1
        if depth > _DEPTH_MAX:  # the parser's time grows with the depth
            return
