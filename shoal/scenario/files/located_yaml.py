"""Parses YAML into plain values with their positions, so that an error can name its line and column."""

import re
from collections.abc import Collection, Iterable, Iterator
from typing import Any

import yaml

from shoal.scenario.files.yaml12 import (
    DEPTH_MAX,
    EXPANDED_BYTES_MAX,
    KEY_LENGTH_MAX,
    TOO_DEEP,
    Yaml12Loader,
    YamlLimitExceeded,
    parse_scalar_node,
)
from shoal.scenario.validation.problems import Problem
from shoal.system.versions.stored_formats import FIRST, MARK, USER_FILE, UnknownFormat

REASON_LENGTH_MAX = 300

type Position = tuple[int, int]
type Key = tuple[str | int | None, ...]
"""The path to a value. A part is None where msgspec does not name the key of a mapping."""
type Positions = dict[Key, Position]


class ScenarioError(Exception):
    """A scenario file has an error. The text has the file, line, column and reason."""


def raise_first_problem(candidates: Iterable[Problem], name: str, positions: Positions) -> None:
    """Raise ScenarioError for the first problem, if there is any. ``name`` is the name of the file."""
    if problem := next(iter(candidates), None):
        key, reason = problem
        raise error_at(name, position_of_key(positions, key), reason)


def parse_yaml(text: str, name: str, verbatim: Collection[str] = ("variables",)) -> tuple[Any, Positions]:
    """Parse YAML into dicts, lists and scalars, and return them with the line and column of each value.

    The key that gives the file format's version is checked and removed. Under the top-level keys
    ``verbatim``, all values stay texts: 0644 must not become 644, nor 1.10 become 1.1. Raises ScenarioError.
    """
    try:
        root = yaml.compose(text, Loader=Yaml12Loader)
    except yaml.MarkedYAMLError as error:
        where = _line_and_column_of_yaml_mark(error.problem_mark) if error.problem_mark else (1, 1)
        if isinstance(error, YamlLimitExceeded):
            raise error_at(name, where, str(error.problem)) from None
        raise error_at(name, where, f"invalid YAML: {_syntax_hint(text, where) or error.problem}") from None
    except yaml.YAMLError as error:
        raise error_at(name, (1, 1), f"invalid YAML: {error}") from None
    if root is None:
        raise error_at(name, (1, 1), 'the file is empty: give the scenario "containers" or "compose"')
    positions: Positions = {}
    value = _YamlConverter(name, positions, verbatim).convert_node(root, ())
    try:
        USER_FILE.require_readable_version(
            value.pop(MARK, FIRST) if isinstance(value, dict) else FIRST, "this file"
        )
    except UnknownFormat as error:
        raise error_at(name, position_of_key(positions, (MARK,)), str(error)) from None
    return value, positions


def _syntax_hint(text: str, where: Position) -> str:
    """Return a hint if a tab, a no-break space or a bare `${name}` may explain a YAML error; else ""."""
    lines = text.split("\n")[max(where[0] - 2, 0) : where[0]]
    if lines and re.match(r" *\t", lines[-1]):
        return "this line is indented with a tab: use spaces"
    if any(re.search(r"(^ *|:)\xa0", line) for line in lines):
        return "this line or the one before has a no-break space (U+00A0): type an ordinary space"
    if lines and (bare := re.search(r"[{\[,:] *(\$\{\w+\})", lines[-1])):
        return f'inside brackets, {bare[1]} needs quotes: write "{bare[1]}"'
    return ""


class _YamlConverter:
    """Converts YAML nodes into plain values, and notes the position of each."""

    def __init__(self, name: str, positions: dict[Key, Position], verbatim: Collection[str]) -> None:
        self._name = name
        self._verbatim = verbatim
        self._positions = positions
        self._bytes = 0

    def convert_node(self, node: yaml.Node, key: Key) -> Any:
        """Convert a YAML node recursively into dicts, lists and scalars. Raises ScenarioError."""
        where = self._positions.setdefault(key, _line_and_column_of_yaml_mark(node.start_mark))
        if len(key) > DEPTH_MAX:  # through aliases
            raise error_at(self._name, where, TOO_DEEP)
        if isinstance(node, yaml.MappingNode):
            return dict(self._convert_mapping_items(node, key))
        if isinstance(node, yaml.SequenceNode):
            return [self.convert_node(item, (*key, number)) for number, item in enumerate(node.value)]
        assert isinstance(node, yaml.ScalarNode), "YAML has three kinds of nodes"
        self._enforce_expanded_size_limit(node.value, where)
        try:
            value = parse_scalar_node(node)
        except ValueError as error:
            raise error_at(
                self._name,
                _line_and_column_of_yaml_mark(node.start_mark),
                f"this value cannot be read: {error}",
            ) from None
        return node.value if len(key) >= 3 and key[0] in self._verbatim else value

    def _enforce_expanded_size_limit(self, text: str, where: Position) -> None:
        try:
            self._bytes += len(text.encode())
        except UnicodeEncodeError:
            reason = r"this text has half a surrogate pair: write the character itself, or as \U0001F600"
            raise error_at(self._name, where, reason) from None
        if self._bytes > EXPANDED_BYTES_MAX:
            reason = f"with its aliases expanded, the file has more than {EXPANDED_BYTES_MAX >> 20} MiB"
            raise error_at(self._name, where, reason)

    def _convert_mapping_items(self, node: yaml.MappingNode, key: Key) -> Iterator[tuple[str, Any]]:
        seen: set[str] = set()
        for name, value in node.value:
            where = _line_and_column_of_yaml_mark(name.start_mark)
            text = name.value if isinstance(name, yaml.ScalarNode) else ""
            if not 0 < len(text) <= KEY_LENGTH_MAX:
                raise error_at(self._name, where, "a key is a word")
            if text in seen:
                raise error_at(self._name, where, f'duplicate key "{text}"')
            seen.add(text)
            self._enforce_expanded_size_limit(text, where)
            self._positions[(*key, text)] = where
            yield text, self.convert_node(value, (*key, text))


def _line_and_column_of_yaml_mark(mark: yaml.Mark) -> Position:
    return mark.line + 1, mark.column + 1


def error_at(name: str, place: Position, reason: str) -> ScenarioError:
    """Return the error for a place in the file ``name``."""
    shown = reason if len(reason) <= REASON_LENGTH_MAX else f"{reason[:REASON_LENGTH_MAX]}..."
    return ScenarioError(f"{name}, line {place[0]}, column {place[1]}: {shown}")


def position_of_key(positions: dict[Key, Position], key: Key) -> Position:
    """Return the line and column of the YAML value at path ``key``, or else of its nearest known parent."""
    while key:
        for known, place in positions.items():
            if len(known) == len(key) and all(b in (a, None) for a, b in zip(known, key, strict=True)):
                return place
        key = key[:-1]
    return 1, 1
