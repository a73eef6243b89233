"""Plays a seed again without the fault that has brought about an accepted failure.

A server that refuses to start after one crash point would otherwise hide all later points, and its data would
never be judged. The detour depends only on the seed and the accepted ids, so a replay takes it too.
"""

from collections.abc import Callable

from msgspec.structs import replace

from shoal.node.disk_faults.crash_points import DiskCallPattern
from shoal.scenario.results.causes import DESTRUCTIVE_KINDS
from shoal.scenario.results.result import AcceptedFailure, Detour, Result
from shoal.scenario.schema.declared import node_names
from shoal.scenario.schema.model import Scenario

DETOURS_MAX = 12
"""How often a seed is played again. After that, it stays undecided."""


def play_past_accepted_failures(play: Callable[[Scenario], Result], scenario: Scenario) -> Result:
    """Play one seed with ``play`` until no accepted failure ends the run, and return the last result."""
    result, detour, earlier = play(scenario), None, list[AcceptedFailure]()
    for _ in range(DETOURS_MAX):
        further = _next_detour(result, scenario, detour or Detour())
        if further is None:
            break
        earlier += result.accepted
        detour = further
        result = play(with_detour(scenario, detour))
    return replace(result, accepted=(*earlier, *result.accepted), detour=detour)


def with_detour(scenario: Scenario, detour: Detour | None) -> Scenario:
    """Return the scenario that a seed has played in the end."""
    if detour is None:
        return scenario
    installed = True if detour.is_installed else scenario.installed
    return replace(scenario, spare=(*scenario.spare, *detour.spared), installed=installed)


def _next_detour(result: Result, scenario: Scenario, detour: Detour) -> Detour | None:
    """Return what to leave out next; None if the run has its verdict, or no random fault is to blame."""
    failure = next((failure for failure in result.accepted if failure.ends_the_run), None)
    if failure is None or result.verdict.findings or not scenario.chaos:
        return None
    if failure.follows_first_start and scenario.installed is None:
        return Detour(is_installed=True)  # the seed draws other faults then
    earlier = [fault for fault in result.faults if fault.at <= failure.at and fault.ended_by != "refusal"]
    subjects = {step.number: step.subject for step in result.steps}
    crashes = [fault for fault in earlier if fault.kind in DESTRUCTIVE_KINDS]
    own = [
        crash
        for crash in crashes
        if subjects.get(crash.step) == failure.subject or subjects.get(crash.step) in node_names(scenario)
    ]
    guilty = max(own or crashes or earlier, key=lambda fault: fault.at, default=None)
    if guilty is None or not guilty.is_drawn:
        return None
    spared = [*detour.spared, guilty.id]
    if (point := guilty.point) and point.call and point.when:
        spared.append(DiskCallPattern(point.call, point.file).point_name(point.when))
    return replace(detour, spared=tuple(spared))
