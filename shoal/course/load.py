"""Finds labs, and loads a lab.yaml with the random values of one student.

The student's seed picks the values from the file's `vary` section. They replace the <<name>> placeholders
before the YAML is parsed. Errors give the line and column, as for scenario files.
"""

from __future__ import annotations

import random
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import lru_cache, partial
from pathlib import Path
from typing import Any

from msgspec.structs import asdict, replace

from shoal.advice.suggestions import suggested_command
from shoal.course.lab import Condition, Lab, LabError, LabRunConfig, LabRunConfigWithRules
from shoal.course.reasons import required_feedback_keys
from shoal.course.rules import RULES, defined_function_names
from shoal.course.searches import find_search_errors
from shoal.maelstrom import steps
from shoal.maelstrom.adversary import POINT_KINDS
from shoal.maelstrom.workloads.catalogue import WORKLOADS
from shoal.node.text import TextDecodeError, decode_text
from shoal.scenario.files.load import ScenarioError, convert_and_validate, parse_yaml, raise_first_problem
from shoal.scenario.files.node_settings import announce_settings
from shoal.scenario.files.round_trips import TableError
from shoal.scenario.files.sites import complete_sites, read_table_in
from shoal.scenario.files.yaml12 import EXPANDED_BYTES_MAX
from shoal.scenario.invariants.catalogue import KINDS
from shoal.scenario.schema.programs import node_names
from shoal.scenario.schema.site_members import takes_sites
from shoal.scenario.schema.topology import InvalidSites
from shoal.scenario.validation import limits
from shoal.scenario.validation import problems as validation
from shoal.scenario.validation.problems import Problem
from shoal.scenario.validation.traffic import traffic_problems

LABS = Path(__file__).parents[1] / "labs"
FILE = "lab.yaml"
ORDER = (1, 2, 3, 4, 19, 5, 20, 6, 7, 8, 9, 15, 10, 16, 11, 12, 17, 13, 18, 14)
"""The numbers of Shoal's labs, so that each builds on those before it. A lab keeps its number for ever."""
_PLACEHOLDER = re.compile(r"<< ?(\w+) ?>>")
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
    return LabFile(folder.name, text, rules, *_read_round_trips(folder, text))


def _read_round_trips(folder: Path, text: str) -> tuple[str, str]:
    """Return the path and the text of the table that a lab's cluster names, if any. Raises LabError."""
    try:
        value, _ = parse_yaml(text, FILE) if "round_trips" in text else (None, None)
    except ScenarioError:
        return "", ""  # parsing the lab reports it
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
    problems = partial(_find_lab_definition_errors, functions=defined_function_names(file.rules, file.name))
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
            raise_first_problem(check(lab), name, positions)
            return lab

        convert(lambda word: True, problems)
        lab = convert(lambda word: word in drawn, _find_cluster_section_errors)
        if lab.cluster is not None:
            _announce_settings_once(name, tuple(lab.cluster.settings.items()))
        runs: dict[str, LabRunConfig] = {
            key: LabRunConfigWithRules(**asdict(run), rules=file.rules) for key, run in lab.runs.items()
        }
        return replace(lab, runs=runs) if file.rules else lab
    except ScenarioError as error:
        raise LabError(str(error)) from None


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


def _find_cluster_section_errors(lab: Lab) -> Iterator[Problem]:
    if lab.cluster is not None:
        for key, reason in validation.problems(lab.cluster):
            yield ("cluster", *key), reason
        for unused in ("traffic", "watch", "chaos", "judge", "invariants"):
            if getattr(lab.cluster, unused):
                yield ("cluster", unused), f'"{unused}" does nothing while a student works: leave it out'


def _find_lab_definition_errors(lab: Lab, functions: Sequence[str]) -> Iterator[Problem]:
    if (lab.cluster is None) == (not lab.runs):
        yield ("title",), "a lab has either a cluster, for docker commands, or runs, for a program"
    earlier: list[str] = []
    for number, check in enumerate(lab.checks):
        if check.name in earlier:
            yield ("checks", number, "name"), "another check has this name"
        for part in ("needs", "after"):
            for name in getattr(check, part):
                if name not in earlier:
                    yield ("checks", number, part), f'no earlier check has the name "{name}"'
        earlier.append(check.name)
        for place, condition in enumerate(check.conditions):
            for reason in (
                *_find_check_condition_errors(lab, condition),
                *_find_missing_feedback_errors(lab, condition),
            ):
                yield ("checks", number, "conditions", place), reason
    for name, run in lab.runs.items():
        for key, reason in (
            *_find_run_config_errors(run),
            *find_search_errors(run),
            *_find_rule_errors(run, functions),
        ):
            yield ("runs", name, *key), reason
    for fact in sorted(set(lab.readable).difference(lab.facts)):
        yield ("readable",), f'there is no fact "{fact}": this lab has {", ".join(lab.facts) or "none"}'
    yield from limits.problems(lab)


def _find_missing_feedback_errors(lab: Lab, condition: Condition) -> Iterator[str]:
    if condition.why:
        return
    if condition.run not in lab.runs:
        yield '"why" is missing: say which rule is broken if this condition fails'
        return
    for name in required_feedback_keys(condition, lab.runs[condition.run]):
        if name not in lab.promises:
            yield f'a student would get no reason: add "why" here, or "{name}" to the lab\'s promises'


def _find_check_condition_errors(lab: Lab, condition: Condition) -> Iterator[str]:
    if (
        sum(
            map(
                bool,
                (condition.steps, condition.invariants, condition.inspect, condition.fact, condition.run),
            )
        )
        != 1
    ):
        yield "a condition has exactly one of steps, invariants, inspect, fact and run"
    if bool(condition.inspect or condition.fact) != (
        condition.equals is not None
        or condition.is_not is not None
        or condition.below is not None
        or bool(condition.contains or condition.apart_from)
    ):
        yield "inspect and fact go together with is, is_not, contains or below"
    if (condition.traffic and not condition.steps) or (
        (condition.without or condition.at_most or condition.at_least) and not condition.run
    ):
        yield "traffic needs steps; without, at_most and at_least need a run"
    yield from (
        f"traffic: {reason}" for traffic in condition.traffic for _, reason in traffic_problems(traffic)
    )
    if condition.apart_from and not condition.inspect:
        yield "apart_from needs inspect"
    inspected = [inspection for inspection in (condition.inspect, condition.apart_from) if inspection]
    if any(
        sum(map(bool, (inspection.container, inspection.network, inspection.service))) != 1
        for inspection in inspected
    ):
        yield "inspect names one container, network or service"
    if lab.cluster is None and not (condition.run or condition.fact):
        yield "this condition needs a lab with a cluster"
    sites = lab.cluster.sites if lab.cluster else {}
    hosts = [
        node
        for step in condition.steps
        for _, node in validation.nodes_named_in_step(step)
        if not (node in sites and takes_sites(step))
    ]
    known_hosts: list[str] = []
    if lab.cluster:
        known_hosts = list(node_names(lab.cluster))
    for what, names, known in (
        ("fact", [condition.fact], [*lab.facts]),
        ("run", [condition.run], [*lab.runs]),
        ("invariant", condition.invariants, [kind.name for kind in KINDS]),
        ("host", [inspection.on for inspection in inspected] or hosts, known_hosts),
    ):
        for name in names:
            if name and name not in known:
                yield f'there is no {what} "{name}": this lab has {", ".join(known) or "none"}'


def _find_run_config_errors(run: LabRunConfig) -> Iterator[Problem]:
    if run.workload not in WORKLOADS:
        yield ("workload",), f"write one of {', '.join(WORKLOADS)}"
    if not (run.script or run.time_limit > 0):
        yield (), "nothing happens in this run: add a time_limit or a script"
    if run.nemesis and run.nemesis_interval <= 0:
        yield ("nemesis_interval",), "nemesis_interval must be more than 0s"
    for kind in run.nemesis:
        if kind in (*POINT_KINDS, "hold", "lull") and not run.time_limit:
            yield ("nemesis",), f"{kind} needs a time_limit"
    if run.recovery and (run.script or not run.time_limit):
        yield ("recovery",), "recovery needs a time_limit, and no script"
    if len(run.sizes) >= run.tries:
        yield ("sizes",), f"not all sizes would be played: raise tries to {len(run.sizes) + 1}"
    fewest = min([run.nodes, *(size.nodes for size in run.sizes if size.nodes)])
    known = {f"n{number}" for number in range(1, fewest + 1)}
    for number, step in enumerate(run.script):
        for name in _nodes_named_by(step):
            if name and name not in known:
                yield (
                    ("script", number),
                    f'there is no host "{name}": write one of {", ".join(sorted(known))}',
                )
        if isinstance(step, steps.Question) and step.every <= 0:
            yield ("script", number), "every must be more than 0s"
        if isinstance(step, steps.Find):
            known |= {step.name, f"not-{step.name}", *step.others}
        if isinstance(step, steps.Ask):
            yield from ((("script", number), reason) for reason in _find_ask_step_errors(step))


def _find_rule_errors(run: LabRunConfig, functions: Sequence[str]) -> Iterator[Problem]:
    rules = [("rule", name) for name in run.rule_names]
    for key, name in (*rules, ("requests", run.requests), ("last_requests", run.last_requests)):
        if name and name not in functions:
            yield (key,), f'{RULES} has no function "{name}": it has {", ".join(functions) or "none"}'
    if run.requests and (not run.rule or not run.time_limit or run.workload != LabRunConfig().workload):
        yield ("requests",), "requests needs a rule and a time_limit, and takes the place of a workload"
    if run.last_requests and not run.has_own_requests:
        yield ("last_requests",), "last_requests needs requests"
    if run.observe and not run.rule:
        yield ("observe",), "observe needs a rule"


def _find_ask_step_errors(step: steps.Ask) -> Iterator[str]:
    if step.client and (step.source or step.background or not isinstance(step.body.get("msg_id"), int)):
        yield "client needs a whole number as the msg_id of its body, and neither from nor background"
    if step.rising and not isinstance(step.body.get(step.rising), int):
        yield f'rising needs a whole number in the field "{step.rising}" of the body'
    if step.final and not step.within:
        yield "final needs within"
    if step.background and (step.within or step.lasts or step.times > 1 or step.source or step.or_end):
        yield "a client in the background asks once: leave out within, for, times, from and or_end"


def _nodes_named_by(step: steps.Step) -> Iterator[str]:
    if isinstance(step, steps.NodeStep):
        yield from step.nodes
    if isinstance(step, steps.Partition):
        yield from step.to
    if isinstance(step, steps.Ask):
        yield step.source
