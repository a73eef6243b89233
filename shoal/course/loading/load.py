"""Finds labs, and loads a lab.yaml with the random values of one student.

The student's seed picks the values from the file's `vary` section. They replace the <<name>> placeholders
before the YAML is parsed. Errors give the line and column, as for scenario files.
"""

import random
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import lru_cache, partial
from pathlib import Path
from typing import Any

from msgspec.structs import asdict, replace

from shoal.course.checks.rules import RULES, defined_function_names
from shoal.course.lab import (
    WHOLE_COMMAND,
    Condition,
    Lab,
    LabCheck,
    LabError,
    LabRunConfig,
    LabRunConfigWithRules,
)
from shoal.course.loading.hidden_files import gaps_of_withheld_files
from shoal.course.loading.lab_errors import find_cluster_section_errors, find_lab_definition_errors
from shoal.course.loading.lab_files import find_missing_file_errors, read_lab_files, read_starter_files
from shoal.node.model.gaps import Gap
from shoal.node.text import TextDecodeError, decode_text
from shoal.scenario.files.load import ScenarioError, convert_and_validate
from shoal.scenario.files.located_yaml import parse_yaml, raise_first_problem
from shoal.scenario.files.node_settings import announce_settings
from shoal.scenario.files.round_trips import TableError
from shoal.scenario.files.sites import complete_sites, read_table_in
from shoal.scenario.files.yaml12 import EXPANDED_BYTES_MAX
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.topology import InvalidSites
from shoal.scenario.validation.problems import Problem
from shoal.system.advice.suggestions import suggested_command

LABS = Path(__file__).parents[2] / "labs"
FILE = "lab.yaml"
ORDER = (1, 2, 3, 4, 19, 5, 20, 6, 7, 8, 9, 15, 10, 16, 11, 12, 17, 13, 18, 14)
"""The numbers of Shoal's labs, so that each builds on those before it. A lab keeps its number for ever."""
_PLACEHOLDER = re.compile(r"<< ?(\w+) ?>>")
_KEYS_WITH_FILES = re.compile("round_trips|submission|packages|files")
"""Saves parsing the text of a lab that has none of these keys."""
_RANGE = re.compile(r"(\d{1,9})-(\d{1,9})")


@dataclass(frozen=True, slots=True)
class LabFile:
    """The unparsed text of a lab.yaml, and the name of its folder. All methods can raise LabError."""

    name: str
    text: str
    rules: str = ""
    """The text of its rules.py, if it has one."""
    table_path: str = ""
    table: str = ""
    """The text of its cluster's table of round trips, if it has one. ``table_path`` is within its folder."""
    files: tuple[tuple[str, bytes], ...] = ()
    """The paths and contents of its other files, if its tests, packages or containers can use them."""
    withheld: tuple[str, ...] = ()
    """Its hidden files that lab.yaml does not name. They are not among ``files``."""
    starter: tuple[tuple[str, bytes], ...] = ()
    """The files of its starter/ that have the name of one of ``files``, such as a public copy of a test."""

    def placeholder_values(self, seed: int) -> dict[str, str]:
        """Return a seed's random value for each placeholder in the `vary` section of lab.yaml.

        Placeholders that are listed together, as in "a, b", get distinct values.
        """
        drawn: dict[str, str] = {}
        for key, choices in _read_per_student_variations(self).items():
            names = [name.strip() for name in key.split(",")]
            if isinstance(choices, str) and (found := _RANGE.fullmatch(choices)):
                choices = range(int(found[1]), int(found[2]) + 1)  # noqa: PLW2901
            if not isinstance(choices, list | range) or len(choices) < len(names):
                raise LabError(
                    f'{self.name}: vary "{key}" needs a list or a range (1-9) with a value for each name'
                )
            drawn.update(
                zip(names, map(str, random.Random(f"{seed}/{key}").sample(choices, len(names))), strict=True)
            )
        return drawn

    def fill_placeholders(self, text: str, seed: int) -> str:
        """Return ``text`` with each <<name>> placeholder replaced by its value for this seed."""
        values = self.placeholder_values(seed)
        size = len(text.encode())
        for name in _PLACEHOLDER.findall(text):
            if name not in values:
                raise LabError(f'{self.name}: <<{name}>> has no value: add it to "vary" in {FILE}')
            if (size := size + len(values[name].encode())) > EXPANDED_BYTES_MAX:
                raise LabError(
                    f"{self.name}: with its values, a file has more than {EXPANDED_BYTES_MAX >> 20} MiB"
                )
        return _PLACEHOLDER.sub(lambda found: values[found[1]], text)

    @property
    def gaps(self) -> tuple[Gap, ...]:
        """A gap for each withheld file that the lab's tests may need."""
        tests = self.parse_with_seed(0).tests
        if tests is None:
            return ()
        return tuple(gaps_of_withheld_files(self.withheld, {"": tests.command.encode(), **dict(self.files)}))

    def parse_with_seed(self, seed: int) -> Lab:
        """Parse and validate the lab, with the values for this seed."""
        return _parse_lab(self, seed)


def built_in_labs() -> list[Path]:
    """Return the folders of the labs that come with Shoal, sorted by lab number."""
    return sorted(file.parent for file in LABS.glob(f"[0-9]*/{FILE}"))


def find(name: str) -> Path:
    """Return the folder of a lab, by its path, number or name. Raises LabError."""
    if (Path(name) / FILE).is_file():
        return Path(name).resolve()
    for folder in built_in_labs():
        if name.zfill(2) in (folder.name, *folder.name.split("-", 1)):
            return folder
    raise LabError(
        f'there is no lab "{name}": name a folder with {FILE}, or one of "{suggested_command("lab list")}"'
    )


def load(folder: Path) -> LabFile:
    """Read the lab in a folder. Raises LabError, OSError."""
    rules = read_text(folder / RULES) if (folder / RULES).exists() else ""
    text = read_text(folder / FILE)
    try:
        value, _ = parse_yaml(text, FILE) if _KEYS_WITH_FILES.search(text) else (None, None)
    except ScenarioError:
        value = None  # parsing the lab reports it
    table_path, table = _read_round_trips(folder, value)
    files, withheld = read_lab_files(folder, value)
    starter = read_starter_files(folder, ()) if files else {}
    twins = tuple((name, content) for name, content in starter.items() if name in files)
    return LabFile(folder.name, text, rules, table_path, table, tuple(files.items()), tuple(withheld), twins)


def _read_round_trips(folder: Path, value: Any) -> tuple[str, str]:
    """Return the path and the text of the table that a lab's cluster names, if any. Raises LabError."""
    match value:
        case {"cluster": {"round_trips": str(name)}} if name:
            if Path(name).is_absolute() or not (folder / name).resolve().is_relative_to(folder.resolve()):
                raise LabError(
                    f"{folder.name}: put the table {name} into the lab's folder, and name it from there"
                )
            try:
                return name, read_table_in(folder, name)
            except TableError as error:
                raise LabError(f"{folder.name}: {error}") from None
    return "", ""


def read_text(path: Path) -> str:
    """Read a text file of a lab, detecting its encoding. Raises LabError, OSError."""
    with path.open("rb") as file:
        content = file.read(EXPANDED_BYTES_MAX + 1)
    if len(content) > EXPANDED_BYTES_MAX:
        raise LabError(f"{path}: a file of a lab has at most {EXPANDED_BYTES_MAX >> 20} MiB")
    try:
        return decode_text(content)
    except TextDecodeError as error:
        raise LabError(f"{path}: {error}") from None


@lru_cache(32)
def _parse_lab(file: LabFile, seed: int) -> Lab:
    name, drawn = f"{file.name}/{FILE}", file.placeholder_values(seed).values()
    problems = partial(find_lab_definition_errors, functions=defined_function_names(file.rules, file.name))
    try:
        value, positions = parse_yaml(file.fill_placeholders(file.text, seed), name)

        def convert(is_drawn: Callable[[str], bool], check: Callable[[Lab], Iterator[Problem]]) -> Lab:
            tailored = _filter_variants_and_add_defaults(value, is_drawn)
            lab = convert_and_validate(tailored, positions, name, Lab, lambda _: ())
            try:
                if lab.cluster is not None:
                    has_nodes = "nodes" in tailored["cluster"]
                    cluster = complete_sites(lab.cluster, lambda _: file.table, has_nodes=has_nodes)
                    lab = replace(lab, cluster=cluster)
            except InvalidSites as error:
                raise_first_problem([(("cluster", *error.key), str(error))], name, positions)
            lab = _with_implied_parts(lab)
            raise_first_problem(_at_written_keys(check(lab), lab), name, positions)
            raise_first_problem(find_missing_file_errors(lab, dict(file.files)), name, positions)
            return lab

        convert(lambda word: True, problems)
        lab = convert(lambda word: word in drawn, find_cluster_section_errors)
        if lab.cluster is not None:
            _announce_settings_once(name, tuple(lab.cluster.settings.items()))
        runs: dict[str, LabRunConfig] = {
            key: LabRunConfigWithRules(**asdict(run), rules=file.rules) for key, run in lab.runs.items()
        }
        return replace(lab, runs=runs) if file.rules else lab
    except ScenarioError as error:
        raise LabError(str(error)) from None


def _checks_of_tests(lab: Lab) -> tuple[LabCheck, ...]:
    points = lab.tests.points if lab.tests else {}
    if isinstance(points, int):
        return (LabCheck(name="The tests", points=points, conditions=(Condition(test=WHOLE_COMMAND),)),)
    return tuple(
        LabCheck(name=name, points=worth, conditions=(Condition(test=name),))
        for name, worth in points.items()
    )


def _with_implied_parts(lab: Lab) -> Lab:
    """Put a check for each test with points before the others, and give a submission a host to run on."""
    if lab.submission and lab.cluster is None:
        lab = replace(lab, cluster=Scenario(title="lab", nodes=1))
    return replace(lab, checks=(*_checks_of_tests(lab), *lab.checks))


def _at_written_keys(problems: Iterator[Problem], lab: Lab) -> Iterator[Problem]:
    """Number the checks of ``problems`` as the file does, which lacks the checks of the tests."""
    implied = len(_checks_of_tests(lab))
    for key, reason in problems:
        match key:
            case ("checks", int(number), *rest):
                yield (
                    ("checks", number - implied, *rest) if number >= implied else ("tests", "points"),
                    reason,
                )
            case _:
                yield key, reason


@lru_cache(32)
def _announce_settings_once(name: str, settings: tuple[tuple[str, str], ...]) -> None:
    """Name a lab's settings that act on this machine. The cache avoids a repetition for each seed."""
    announce_settings(name, dict(settings))


@lru_cache(32)
def _read_per_student_variations(file: LabFile) -> dict[str, Any]:
    try:
        value, _ = parse_yaml(file.text, f"{file.name}/{FILE}")
    except ScenarioError as error:
        raise LabError(str(error)) from None
    vary = value.get("vary") if isinstance(value, dict) else None
    return vary if isinstance(vary, dict) else {}


def _filter_variants_and_add_defaults(value: Any, is_drawn: Callable[[str], bool], key: str = "") -> Any:
    """Tailor a parsed lab.yaml to one student, and fill in defaults before it is validated.

    A list item marked `only: X` is kept only if ``is_drawn(X)`` is true, meaning that X is one of the
    student's random values. The keys `title` and `at` get defaults, because labs may omit them but the
    scenario schema requires them.
    """
    if isinstance(value, list):
        kept = [
            element
            for element in value
            if not (isinstance(element, dict) and "only" in element) or is_drawn(str(element["only"]))
        ]
        return [_filter_variants_and_add_defaults(element, is_drawn, key) for element in kept]
    if not isinstance(value, dict):
        return value
    defaults = {"cluster": {"title": "lab"}, "steps": {"at": "0s"}, "timeline": {"at": "0s"}}.get(key, {})
    return defaults | {
        name: _filter_variants_and_add_defaults(inner, is_drawn, name)
        for name, inner in value.items()
        if name != "only"
    }
