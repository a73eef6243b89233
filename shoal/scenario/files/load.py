"""Reads scenario files. An error names the line and column of the problem.

The YAML is parsed into dicts and lists, converted into a Scenario by msgspec, and then validated. Only plain
YAML is allowed: no tags, and no aliases that make a small file huge.
"""

import itertools
import re
from collections.abc import Callable, Iterable, Iterator
from difflib import get_close_matches
from functools import partial
from pathlib import Path
from typing import Any

import msgspec
import yaml
from msgspec.structs import replace

from shoal.databases.credentials import mask_password
from shoal.node.errors import NodeError
from shoal.node.model.times import parse_duration
from shoal.node.text import TextDecodeError, decode_text
from shoal.scenario.files.compose_files import FILE_BYTES_MAX, has_keys_of_compose_file
from shoal.scenario.files.examples import example_hint
from shoal.scenario.files.load_errors import explain_validation_error
from shoal.scenario.files.node_settings import announce_settings, local_settings
from shoal.scenario.files.paths import map_compose_file_paths, with_absolute_folders
from shoal.scenario.files.project_reader import ProjectReader, ReadModel
from shoal.scenario.files.secret_references import with_secret_values
from shoal.scenario.files.sites import complete_sites, original_step_numbers, read_table_in
from shoal.scenario.files.yaml12 import (
    DEPTH_MAX,
    EXPANDED_BYTES_MAX,
    KEY_LENGTH_MAX,
    TOO_DEEP,
    Yaml12Loader,
    YamlLimitExceeded,
    parse_scalar_node,
)
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.step import with_default_id
from shoal.scenario.schema.topology import InvalidSites
from shoal.scenario.schema.values import Seconds
from shoal.scenario.validation.needs import simulator_problems
from shoal.scenario.validation.problems import Problem, problems
from shoal.scenario.validation.startable import (
    container_name_problems,
    folder_problems,
    script_encoding_problems,
)
from shoal.system.advice.suggestions import suggested_command
from shoal.system.decoding import prepared
from shoal.system.machine.installation import manual_page
from shoal.system.masking.known import UnknownSecret, known_secrets
from shoal.system.versions.stored_formats import FIRST, MARK, USER_FILE, UnknownFormat

REASON_LENGTH_MAX = 300

_PATH = re.compile(r" - at `\$([^`]*)`$")
_PART = re.compile(r"\[(\d+)\]|(\[\.\.\.\])|\.([^.\[]+)")

type Position = tuple[int, int]
type Key = tuple[str | int | None, ...]
"""The path to a value. A part is None where msgspec does not name the key of a mapping."""
type Positions = dict[Key, Position]


class ScenarioError(Exception):
    """A scenario file has an error. The text has the file, line, column and reason."""


def load(
    path: Path, *, simulated: bool = False, allow_local: bool = False, projects: ProjectReader | None = None
) -> Scenario:
    """Read and validate a scenario file. Raises ScenarioError.

    With ``simulated``, features that the simulator does not support are errors. Without ``projects``, the
    scenario's Compose project is not read. ``read_file`` explains ``allow_local``.
    """
    read_model = projects.read_model if projects else None
    scenario, positions = read_file(path, allow_local=allow_local, read_model=read_model)
    return resolve_references(scenario, positions, path, simulated=simulated, projects=projects)


def read_file(
    path: Path, *, quiet: bool = False, allow_local: bool = False, read_model: ReadModel | None = None
) -> tuple[Scenario, Positions]:
    """Read a scenario file, and its Compose project only if it refers to secrets. Raises ScenarioError.

    A setting that acts on this machine is an error without ``allow_local``. Every front end reads its file
    here, so none can start a run without that check. Unless ``quiet`` is set, the allowed and the overruled
    settings are named on stderr.
    """
    value, positions = parse_yaml(read_text(path), str(path))
    if isinstance(value, dict) and has_keys_of_compose_file(value):
        raise ScenarioError(
            f'{path} is a Compose file: name it in a scenario, with "compose: ./{path.name}" '
            f"({manual_page('reference/experiments/compose-projects.md')}), "
            f'let "{suggested_command(f"play {path}")}" search its stores, '
            f'or let "{suggested_command(f"try {path}")}" choose the faults for its tests'
        )
    try:
        value = with_secret_values(value, path.parent, read_model)
    except UnknownSecret as error:
        raise ScenarioError(f"{path}: {error}") from None
    if isinstance(value, dict):
        value.setdefault("title", path.name)
    scenario = scenario_from_parsed_yaml(value, positions, str(path), path.parent)
    for traffic in scenario.traffic:
        mask_password(traffic.system, traffic.password)
    known_secrets.add_public_names(
        [*scenario.containers, *scenario.services, *scenario.networks, *scenario.sites]
    )
    if not allow_local:
        raise_first_problem(_local_setting_problems(scenario), str(path), positions)
    if not quiet:
        announce_settings(str(path), scenario.settings)
    return scenario, positions


def _local_setting_problems(scenario: Scenario) -> Iterator[Problem]:
    for notice in local_settings(scenario.settings):
        # Without the value, which could be long enough to push the advice out of the message.
        yield (
            ("settings", notice.name),
            (
                f"the setting {notice.name} {notice.effect}. If you trust this file, "
                "add --allow-local to the command, or allow_local=True to shoal.play()"
            ),
        )


def read_text(path: Path) -> str:
    """Return the text of a YAML file. Raises ScenarioError."""
    try:
        with path.open("rb") as file:
            content = file.read(FILE_BYTES_MAX + 1)
    except FileNotFoundError:
        near = get_close_matches(path.name, [file.name for file in path.parent.glob("*.y*ml")], n=1)
        meant = f': did you mean "{path.with_name(near[0])}"?' if near else ""
        raise ScenarioError(f"{path}: there is no such file{meant or example_hint(path)}") from None
    except OSError as error:
        raise ScenarioError(f"{path}: it cannot be read: {error.strerror}") from None
    if len(content) > FILE_BYTES_MAX:
        raise ScenarioError(f"{path}: a scenario has at most {FILE_BYTES_MAX} bytes (1 MiB)")
    try:
        return decode_text(content)
    except TextDecodeError as error:
        raise ScenarioError(f"{path}: {error}") from None


def resolve_references(
    scenario: Scenario,
    positions: Positions,
    path: Path,
    *,
    simulated: bool = False,
    projects: ProjectReader | None = None,
) -> Scenario:
    """Validate the folders and Compose files that a scenario refers to, and make their paths absolute.

    Return the updated scenario. Raises ScenarioError.
    """
    if simulated:
        raise_first_problem(simulator_problems(scenario), str(path), positions)
    else:
        raise_first_problem(folder_problems(scenario, path.parent), str(path), positions)
    program_problems = [*container_name_problems(scenario), *script_encoding_problems(scenario, path.parent)]
    raise_first_problem(program_problems, str(path), positions)
    if scenario.compose:
        scenario = map_compose_file_paths(scenario, lambda file: str((path.parent / file).absolute()))
        if projects is not None:
            reject = partial(raise_first_problem, name=str(path), positions=positions)
            scenario = projects.apply_to(scenario, reject)
    return with_absolute_folders(scenario, path.parent)


def raise_first_problem(candidates: Iterable[Problem], name: str, positions: Positions) -> None:
    """Raise ScenarioError for the first problem, if there is any. ``name`` is the name of the file."""
    if problem := next(iter(candidates), None):
        key, reason = problem
        raise _make_error_at_position(name, _position_of_key(positions, key), reason)


def parse(text: str, name: str = "scenario") -> Scenario:
    """Read a scenario from text. ``name`` is the name of the file in errors. Raises ScenarioError."""
    value, positions = parse_yaml(text, name)
    return scenario_from_parsed_yaml(value, positions, name)


def parse_yaml(text: str, name: str) -> tuple[Any, Positions]:
    """Parse YAML into dicts, lists and scalars, and return them with the line and column of each value.

    The key that gives the file format's version is checked and removed. Raises ScenarioError.
    """
    try:
        root = yaml.compose(text, Loader=Yaml12Loader)
    except yaml.MarkedYAMLError as error:
        where = _line_and_column_of_yaml_mark(error.problem_mark) if error.problem_mark else (1, 1)
        if isinstance(error, YamlLimitExceeded):
            raise _make_error_at_position(name, where, str(error.problem)) from None
        raise _make_error_at_position(
            name, where, f"invalid YAML: {_whitespace_hint(text, where) or error.problem}"
        ) from None
    except yaml.YAMLError as error:
        raise _make_error_at_position(name, (1, 1), f"invalid YAML: {error}") from None
    if root is None:
        raise _make_error_at_position(
            name, (1, 1), 'the file is empty: give the scenario "containers" or "compose"'
        )
    positions: Positions = {}
    value = _YamlConverter(name, positions).convert_node(root, ())
    try:
        USER_FILE.require_readable_version(
            value.pop(MARK, FIRST) if isinstance(value, dict) else FIRST, "this file"
        )
    except UnknownFormat as error:
        raise _make_error_at_position(name, _position_of_key(positions, (MARK,)), str(error)) from None
    return value, positions


def _whitespace_hint(text: str, where: Position) -> str:
    """Return a hint if a tab or a no-break space near a YAML error may have caused it; else ""."""
    lines = text.split("\n")[max(where[0] - 2, 0) : where[0]]
    if lines and re.match(r" *\t", lines[-1]):
        return "this line is indented with a tab: use spaces"
    if any(re.search(r"(^ *|:)\xa0", line) for line in lines):
        return "this line or the one before has a no-break space (U+00A0): type an ordinary space"
    return ""


def scenario_from_parsed_yaml(value: Any, positions: Positions, name: str, folder: Path = Path()) -> Scenario:
    """Convert parsed YAML into a validated Scenario, whose table lies in ``folder``. Raises ScenarioError."""
    if isinstance(value, dict):  # as in Compose files, these keys only hold anchors
        value = {key: item for key, item in value.items() if not key.startswith("x-")}
    read = _with_default_step_ids(convert_and_validate(value, positions, name, Scenario, lambda _: ()))
    try:
        scenario = complete_sites(read, partial(read_table_in, folder), has_nodes="nodes" in value)
    except InvalidSites as error:
        raise _make_error_at_position(name, _position_of_key(positions, error.key), str(error)) from None
    if len(scenario.timeline) != len(read.timeline):
        _renumber_steps(positions, original_step_numbers(read, scenario))
    raise_first_problem(problems(scenario), name, positions)
    return scenario


def _renumber_steps(positions: Positions, originals: list[int]) -> None:
    """Give each step the positions of the written step from which it comes."""
    written: dict[object, Positions] = {}
    for key in [key for key in positions if key[:1] == ("timeline",) and key[1:]]:
        written.setdefault(key[1], {})[key[2:]] = positions.pop(key)
    for number, original in enumerate(originals):
        positions |= {("timeline", number, *key): place for key, place in written.get(original, {}).items()}


def _with_default_step_ids(scenario: Scenario) -> Scenario:
    return replace(scenario, timeline=tuple(map(with_default_id, scenario.timeline, itertools.count())))


def convert_and_validate[Whole](
    value: Any,
    positions: Positions,
    name: str,
    kind: type[Whole],
    check: Callable[[Whole], Iterable[Problem]],
) -> Whole:
    """Convert parsed YAML into the type ``kind``, and validate it with ``check``. Raises ScenarioError."""
    try:
        whole = msgspec.convert(value, prepared(kind), dec_hook=_decode_duration, strict=True)
    except (msgspec.ValidationError, NodeError) as error:
        reason, key = _split_error_message(str(error))
        raise _make_error_at_position(
            name,
            _position_of_key(positions, _append_unknown_field_to_path(key, reason)),
            explain_validation_error(reason, value, key, kind),
        ) from None
    raise_first_problem(check(whole), name, positions)
    return whole


def explain_error(error: msgspec.ValidationError, scenario: dict[str, Any]) -> str:
    """Turn a msgspec validation error into a readable message. ``scenario`` is the data that was rejected."""
    reason, key = _split_error_message(str(error))
    return explain_validation_error(reason, scenario, key)


def explain_step_error(error: msgspec.ValidationError, step: dict[str, Any]) -> str:
    """Return a readable message for msgspec's error about a single step."""
    reason, key = _split_error_message(str(error))
    return explain_validation_error(reason, {"timeline": [step]}, ("timeline", 0, *key))


class _YamlConverter:
    """Converts YAML nodes into plain values, and notes the position of each."""

    def __init__(self, name: str, positions: dict[Key, Position]) -> None:
        self._name = name
        self._positions = positions
        self._bytes = 0

    def convert_node(self, node: yaml.Node, key: Key) -> Any:
        """Convert a YAML node recursively into dicts, lists and scalars. Raises ScenarioError."""
        where = self._positions.setdefault(key, _line_and_column_of_yaml_mark(node.start_mark))
        if len(key) > DEPTH_MAX:  # through aliases
            raise _make_error_at_position(self._name, where, TOO_DEEP)
        if isinstance(node, yaml.MappingNode):
            return dict(self._convert_mapping_items(node, key))
        if isinstance(node, yaml.SequenceNode):
            return [self.convert_node(item, (*key, number)) for number, item in enumerate(node.value)]
        assert isinstance(node, yaml.ScalarNode), "YAML has three kinds of nodes"
        self._enforce_expanded_size_limit(node.value, where)
        try:
            value = parse_scalar_node(node)
        except ValueError as error:
            raise _make_error_at_position(
                self._name,
                _line_and_column_of_yaml_mark(node.start_mark),
                f"this value cannot be read: {error}",
            ) from None
        # An environment variable is text: 0644 must not become 644, nor 1.10 become 1.1.
        return node.value if key[:1] == ("variables",) and len(key) == 3 else value

    def _enforce_expanded_size_limit(self, text: str, where: Position) -> None:
        try:
            self._bytes += len(text.encode())
        except UnicodeEncodeError:
            reason = r"this text has half a surrogate pair: write the character itself, or as \U0001F600"
            raise _make_error_at_position(self._name, where, reason) from None
        if self._bytes > EXPANDED_BYTES_MAX:
            reason = f"with its aliases expanded, the file has more than {EXPANDED_BYTES_MAX >> 20} MiB"
            raise _make_error_at_position(self._name, where, reason)

    def _convert_mapping_items(self, node: yaml.MappingNode, key: Key) -> Iterator[tuple[str, Any]]:
        seen: set[str] = set()
        for name, value in node.value:
            where = _line_and_column_of_yaml_mark(name.start_mark)
            text = name.value if isinstance(name, yaml.ScalarNode) else ""
            if not 0 < len(text) <= KEY_LENGTH_MAX:
                raise _make_error_at_position(self._name, where, "a key is a word")
            if text in seen:
                raise _make_error_at_position(self._name, where, f'duplicate key "{text}"')
            seen.add(text)
            self._enforce_expanded_size_limit(text, where)
            self._positions[(*key, text)] = where
            yield text, self.convert_node(value, (*key, text))


def _decode_duration(kind: type[Any], value: object) -> object:
    """Decode durations, the only custom type (msgspec's dec_hook)."""
    assert kind is Seconds, f"scenarios hold no {kind}"
    return parse_seconds(value)


def parse_seconds(value: object) -> Seconds:
    """Parse a duration such as "250ms". Raises ValueError, which msgspec turns into a ValidationError."""
    return Seconds(parse_duration(value))


# -- where ----------------------------------------------------------------------------------------


def _line_and_column_of_yaml_mark(mark: yaml.Mark) -> Position:
    return mark.line + 1, mark.column + 1


def _make_error_at_position(name: str, place: Position, reason: str) -> ScenarioError:
    shown = reason if len(reason) <= REASON_LENGTH_MAX else f"{reason[:REASON_LENGTH_MAX]}..."
    return ScenarioError(f"{name}, line {place[0]}, column {place[1]}: {shown}")


def _split_error_message(text: str) -> tuple[str, Key]:
    """Split an error message of msgspec into the reason and the path."""
    match = _PATH.search(text)
    if match is None:
        return text, ()
    key: list[str | int | None] = []
    for number, unknown, name in _PART.findall(match[1]):
        if number:
            key.append(int(number))
        else:
            key.append(None if unknown else name)
    return text[: match.start()], tuple(key)


def _append_unknown_field_to_path(key: Key, reason: str) -> Key:
    """Append the field's name to the error path ``key`` if ``reason`` is msgspec's "unknown field" error."""
    unknown = re.search(r"unknown field `([^`]+)`", reason)
    return (*key, unknown[1]) if unknown is not None else key


def _position_of_key(positions: dict[Key, Position], key: Key) -> Position:
    """Return the line and column of the YAML value at path ``key``, or else of its nearest known parent."""
    while key:
        for known, place in positions.items():
            if len(known) == len(key) and all(b in (a, None) for a, b in zip(known, key, strict=True)):
                return place
        key = key[:-1]
    return 1, 1
