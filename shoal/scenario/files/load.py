"""Reads scenario files. An error names the line and column of the problem.

The YAML is parsed into dicts and lists, converted into a Scenario by msgspec, and then validated. Only plain
YAML is allowed: no tags, and no aliases that make a small file huge.
"""

import itertools
import re
from collections.abc import Callable, Iterable, Iterator
from copy import deepcopy
from difflib import get_close_matches
from functools import lru_cache, partial
from pathlib import Path
from typing import Any

import msgspec
from msgspec.structs import replace

from shoal.databases.credentials import mask_password
from shoal.node.errors import NodeError
from shoal.node.model.times import parse_duration
from shoal.node.text import TextDecodeError, decode_text
from shoal.scenario.files.compose_files import FILE_BYTES_MAX, has_keys_of_compose_file
from shoal.scenario.files.earlier_releases import is_name_of_saved_scenario, with_partitions_as_saved
from shoal.scenario.files.examples import example_hint
from shoal.scenario.files.grid import KEY as VARY
from shoal.scenario.files.grid import Point, at_point, describe_point, grid_of, grid_problems
from shoal.scenario.files.load_errors import explain_validation_error
from shoal.scenario.files.located_yaml import (
    Key,
    Positions,
    error_at,
    parse_yaml,
    position_of_key,
    raise_first_problem,
)
from shoal.scenario.files.located_yaml import ScenarioError as ScenarioError
from shoal.scenario.files.members import replica_problems, with_listed_replicas, with_spread_replicas
from shoal.scenario.files.node_settings import announce_settings, local_settings
from shoal.scenario.files.paths import map_compose_file_paths, with_absolute_folders
from shoal.scenario.files.project_reader import ProjectReader, ReadModel
from shoal.scenario.files.secret_references import with_secret_values
from shoal.scenario.files.sites import complete_sites, original_step_numbers, read_table_in
from shoal.scenario.files.typed_texts import with_typed_texts
from shoal.scenario.schema.model import NODES_MAX, Scenario
from shoal.scenario.schema.replicas import expand_replica_patterns, expand_replicas_in_step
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

_PATH = re.compile(r" - at `\$([^`]*)`$")
_PART = re.compile(r"\[(\d+)\]|(\[\.\.\.\])|\.([^.\[]+)")


def load(
    path: Path,
    *,
    simulated: bool = False,
    allow_local: bool = False,
    projects: ProjectReader | None = None,
    point: Point | None = None,
) -> Scenario:
    """Read and validate a scenario file. Raises ScenarioError.

    With ``simulated``, features that the simulator does not support are errors. Without ``projects``, the
    scenario's Compose project is not read. ``read_file`` explains ``allow_local`` and ``point``.
    """
    read_model = projects.read_model if projects else None
    scenario, positions = read_file(path, allow_local=allow_local, read_model=read_model, point=point)
    return resolve_references(scenario, positions, path, simulated=simulated, projects=projects)


def read_file(
    path: Path,
    *,
    quiet: bool = False,
    allow_local: bool = False,
    read_model: ReadModel | None = None,
    point: Point | None = None,
) -> tuple[Scenario, Positions]:
    """Read a scenario file, and its Compose project only if it refers to secrets. Raises ScenarioError.

    A setting that acts on this machine is an error without ``allow_local``. Every front end reads its file
    here, so none can start a run without that check. Unless ``quiet`` is set, the allowed and the overruled
    settings are named on stderr. A file with `vary` needs a ``point``, with the value of each varied name.
    """
    value, positions = parse_scenario_file(path)
    raise_first_problem(grid_problems(value), str(path), positions)
    if names := grid_of(value).values.keys():
        if point is None or point.keys() != names:
            sim, play = (suggested_command(f"{command} {path}") for command in ("sim", "play"))
            reason = f'this file is a sweep of many runs: use "{sim}", "{play}" or shoal.sweep()'
            raise error_at(str(path), positions[VARY,], reason)
        value = at_point(value, point)
    try:
        scenario = _scenario_from_file(path, value, positions, read_model)
    except ScenarioError as error:
        raise ScenarioError(f"{error} (with {describe_point(point)})" if point else str(error)) from None
    if not allow_local:
        raise_first_problem(_local_setting_problems(scenario), str(path), positions)
    if not quiet:
        announce_settings(str(path), scenario.settings)
    return scenario, positions


def parse_scenario_file(path: Path) -> tuple[Any, Positions]:
    """Parse the YAML of a scenario file, and keep the varied values as written. Raises ScenarioError."""
    value, positions = _parse_shared(read_text(path), str(path))
    return deepcopy(value), dict(positions)


@lru_cache(1)
def _parse_shared(text: str, name: str) -> tuple[Any, Positions]:
    """Parse a text only once. A file is read for its grid, and again for each point. Change no result."""
    return parse_yaml(text, name, verbatim=("variables", VARY))


def _scenario_from_file(
    path: Path, value: Any, positions: Positions, read_model: ReadModel | None
) -> Scenario:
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
    value = with_partitions_as_saved(value, is_saved=is_name_of_saved_scenario(path))
    scenario = scenario_from_parsed_yaml(value, positions, str(path), path.parent)
    for traffic in scenario.traffic:
        mask_password(traffic.system, traffic.password)
    known_secrets.add_public_names(
        [*scenario.containers, *scenario.services, *scenario.networks, *scenario.sites]
    )
    return scenario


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


def parse(text: str, name: str = "scenario", *, is_saved: bool = False) -> Scenario:
    """Read a scenario from text. ``name`` is the name of the file in errors. Raises ScenarioError.

    ``is_saved`` says that some release of Shoal has written the text.
    """
    value, positions = parse_yaml(text, name)
    return scenario_from_parsed_yaml(with_partitions_as_saved(value, is_saved=is_saved), positions, name)


def scenario_from_parsed_yaml(value: Any, positions: Positions, name: str, folder: Path = Path()) -> Scenario:
    """Convert parsed YAML into a validated Scenario, whose table lies in ``folder``. Raises ScenarioError."""
    if isinstance(value, dict):  # as in Compose files, these keys only hold anchors
        value = {key: item for key, item in value.items() if not key.startswith("x-")}
    raise_first_problem(replica_problems(value), name, positions)
    value, replicas = with_listed_replicas(value, positions)
    read = _with_default_step_ids(convert_and_validate(value, positions, name, Scenario, lambda _: ()))
    try:
        scenario = complete_sites(read, partial(read_table_in, folder), has_nodes="nodes" in value)
    except InvalidSites as error:
        raise error_at(name, position_of_key(positions, error.key), str(error)) from None
    if len(scenario.timeline) != len(read.timeline):
        _renumber_steps(positions, original_step_numbers(read, scenario))
    if 1 <= scenario.nodes <= NODES_MAX:  # otherwise, that is the first problem
        scenario = with_spread_replicas(scenario, replicas)
    if replicas:
        counts = [len(expand_replicas_in_step(step, replicas)) for step in scenario.timeline]
        _renumber_steps(positions, [number for number, count in enumerate(counts) for _ in range(count)])
        scenario = expand_replica_patterns(scenario, replicas)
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
        whole = msgspec.convert(
            with_typed_texts(value, kind), prepared(kind), dec_hook=_decode_duration, strict=True
        )
    except (msgspec.ValidationError, NodeError) as error:
        reason, key = _split_error_message(str(error))
        raise error_at(
            name,
            position_of_key(positions, _append_unknown_field_to_path(key, reason)),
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


def _decode_duration(kind: type[Any], value: object) -> object:
    """Decode durations, the only custom type (msgspec's dec_hook)."""
    assert kind is Seconds, f"scenarios hold no {kind}"
    return parse_seconds(value)


def parse_seconds(value: object) -> Seconds:
    """Parse a duration such as "250ms". Raises ValueError, which msgspec turns into a ValidationError."""
    return Seconds(parse_duration(value))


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
