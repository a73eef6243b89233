"""Loads incidents: explanations of real swarm failures, with scenarios that reproduce and fix them.

An incident file has two YAML documents: the explanation, and the failing scenario. The explanation includes a
patch that makes the scenario pass, with fewer faults or better settings. Nodes have no special code for
incidents: ordinary settings and faults are enough.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import msgspec

from shoal.node.model.times import parse_duration
from shoal.scenario.files.load import ScenarioError, scenario_from_parsed_yaml
from shoal.scenario.files.located_yaml import parse_yaml
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import Scenario
from shoal.system.decoding import prepared

HERE = Path(__file__).parent
SEPARATOR = "\n---\n"


class IncidentRecordBase(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The base class of the records in an incident's explanation: frozen, and rejecting unknown fields."""


class WalkthroughCommand(IncidentRecordBase, frozen=True, kw_only=True):
    """One command that a student types on a live cluster."""

    run: str
    on: str = ""
    """The node for docker commands; "" if it makes no difference."""
    shows: str = ""
    """What the output shows, and what it means."""
    fails: bool = False
    """The command fails, as expected."""


class ScenarioFixPatch(IncidentRecordBase, frozen=True, kw_only=True):
    """Changes that turn the failing scenario into the fixed one."""

    drop: tuple[str, ...] = ()
    """Ids of faults to leave out."""
    add: tuple[dict[str, Any], ...] = ()
    """Steps to add."""
    set: dict[str, Any] = {}
    """Settings to merge into the scenario (RFC 7396)."""


class IncidentExplanation(IncidentRecordBase, frozen=True, kw_only=True):
    """The explanation of an incident."""

    title: str
    issue: str
    """The upstream issue, such as "moby#20398"."""
    sees: str
    reproduce: tuple[WalkthroughCommand, ...]
    diagnosis: tuple[WalkthroughCommand, ...]
    cause: str
    remedy: str
    fix: tuple[WalkthroughCommand, ...]
    """Commands that fix it. The last one shows that it works."""
    fixed: ScenarioFixPatch
    fails: str
    """A part of the error of the failing scenario."""

    @property
    def issue_url(self) -> str:
        """The URL of the GitHub issue in which the incident was reported."""
        project, _, number = self.issue.partition("#")
        return f"https://github.com/moby/{project}/issues/{number}"


@dataclass(frozen=True, slots=True)
class Incident:
    """A real swarm failure: its explanation, a scenario that reproduces it, and the fixed scenario."""

    name: str
    page: IncidentExplanation
    faulty: Scenario
    fixed: Scenario

    def is_expected_result(self, result: Result, *, fixed: bool) -> bool:
        """Return whether a run of the incident's scenario had the expected result.

        With ``fixed``, the run must pass. Otherwise it must fail with the error that the incident documents.
        """
        if fixed:
            return result.passed
        return any(self.page.fails in finding.sentence for finding in result.verdict.findings)


def names() -> tuple[str, ...]:
    """Return the names of all incidents."""
    return tuple(sorted(path.stem for path in HERE.glob("*.yaml")))


def incident(name: str) -> Incident:
    """Read an incident. Raises KeyError if there is none, ScenarioError if its file is wrong."""
    if name not in names():
        raise KeyError(name)
    path = HERE / f"{name}.yaml"
    head, _, text = path.read_text().partition(SEPARATOR)
    fields = parse_yaml(head, str(path))[0]
    try:
        page = msgspec.convert(fields, prepared(IncidentExplanation))
    except msgspec.ValidationError as error:
        raise ScenarioError(f"{path}: {error}") from None
    blank = "\n" * (head.count("\n") + 2)  # so that errors name the lines of the file
    value, places = parse_yaml(blank + text, str(path))
    faulty = scenario_from_parsed_yaml(value, places, str(path))
    fixed = scenario_from_parsed_yaml(_apply_fix(value, page.fixed), {}, f"{path}, fixed")
    return Incident(name, page, faulty, fixed)


def _apply_fix(faulty: dict[str, Any], patch: ScenarioFixPatch) -> dict[str, Any]:
    timeline = [step for step in faulty["timeline"] if step.get("id") not in patch.drop]
    timeline += patch.add
    ordered = sorted(timeline, key=lambda step: parse_duration(step["at"]))
    return {**_merge_patch(faulty, patch.set), "timeline": ordered}


def _merge_patch(value: Any, patch: Any) -> Any:
    """Apply a JSON Merge Patch (RFC 7396)."""
    if not isinstance(patch, Mapping):
        return patch
    merged = dict(value) if isinstance(value, Mapping) else {}
    for key, change in patch.items():
        if change is None:
            merged.pop(key, None)
        else:
            merged[key] = _merge_patch(merged.get(key), change)
    return merged
