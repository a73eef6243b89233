"""Lists the disturbances of a run: its faults, and disruptive steps such as `stop` and `disconnect`.

The user's system must recover from a temporary disturbance, but not from a disturbance that is never undone.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

from shoal.scenario.faults.record import Fault
from shoal.scenario.results.result import StepResult
from shoal.scenario.schema import model
from shoal.scenario.schema.descriptions import describe_step
from shoal.scenario.schema.swarm_steps import CreateServiceStep, SwarmStep
from shoal.scenario.worlds.transcript import MainProcessSummary

STOPS_PROGRAM = re.compile(
    r"(?<![\w.-])(p?kill|killall|shutdown|stop|quit|halt|segfault|crash)(?![\w.-])", re.IGNORECASE
)
"""Matches a command that ends a server on purpose, such as `kill 1` or `redis-cli shutdown`."""
KILLS_PROCESS = re.compile(r"(^|-c |[;&|] *)(p?kill|killall) ")
STOPPING_S = 10.0
"""How long a program may take to exit after a command that stops it."""
CLOCK_ERROR_S = 0.01
"""An exit can have a slightly earlier time than the fault that caused it."""
TOGETHER_S = 0.5


@dataclass(slots=True)
class DisruptiveAction:
    """A fault, or a step such as `stop`, that disturbs the system. Times are seconds since the start."""

    what: str
    began: float
    ended: float
    """When the disturbance ended, or infinity while it goes on."""
    is_lasting: bool = False
    """Whether the disturbance is permanent, because the run has not undone it."""
    stops: tuple[str, ...] = ()
    """For a command that can end programs: its container, and the names among its arguments."""
    needs_exit: bool = False
    """Whether it counts only if a container in ``stops`` exits: a test's name can contain "crash"."""

    def __str__(self) -> str:
        return f'"{self.what}" at {self.began:z.1f} s'


def disruptions_from_faults(faults: Iterable[Fault]) -> Iterator[DisruptiveAction]:
    """Convert each fault into a DisruptiveAction, except faults that could not be injected."""
    for fault in faults:
        if fault.why == "refusal":
            continue
        step, ended = fault.step, math.inf if fault.ended is None else fault.ended
        disturbance = DisruptiveAction(
            describe_step(step), fault.began, ended, is_lasting=fault.ended is None
        )
        if isinstance(step, model.CommandStep):
            disturbance.is_lasting, disturbance.stops = not step.undo, _names_in_command(step)
        yield disturbance


def disruption_from_command(step: model.ExecStep, began: float, ended: float) -> DisruptiveAction | None:
    """Return a DisruptiveAction if a step's command stops a program, as `pkill` does; otherwise None."""
    if not STOPS_PROGRAM.search(" ".join(step.command)):
        return None
    needs_exit = not KILLS_PROCESS.search(" ".join(step.command))
    return DisruptiveAction(
        describe_step(step),
        began,
        ended,
        is_lasting=True,
        stops=_names_in_command(step),
        needs_exit=needs_exit,
    )


def did_disruption_take_effect(disturbance: DisruptiveAction, programs: Sequence[MainProcessSummary]) -> bool:
    """Return whether a fault or a disruptive command really affected the system.

    Some commands are only suspected of stopping a program, and have ``needs_exit`` set. For such a command,
    the result is True only if its target exited soon afterwards. For everything else, it is always True.
    """
    if not disturbance.needs_exit:
        return True
    exits = (end for program in programs if program.container in disturbance.stops for end in program.exits)
    return any(
        disturbance.began <= end.at <= disturbance.ended + STOPPING_S
        and not (end.is_stopped or end.looks_like_programming_error)
        for end in exits
    )


def disruptions_from_steps(
    steps: Iterable[tuple[model.AnyStep, StepResult]], programs: Sequence[MainProcessSummary]
) -> list[DisruptiveAction]:
    """Return a DisruptiveAction for each disruptive step other than a fault, such as `stop`.

    ``steps`` must be in chronological order.
    """
    disturbances: list[DisruptiveAction] = []
    away: dict[tuple[str, str], DisruptiveAction] = {}
    finished_jobs = {program.container for program in programs if _is_finished_job(program)}
    for step, done in steps:
        expected_error = getattr(step, "fails", "")
        if done.is_skipped or expected_error:
            continue
        returned = None
        match step:
            case model.ExecStep():
                if command := disruption_from_command(step, done.began, done.ended):
                    disturbances.append(command)
            case model.StopStep() | model.RemoveStep() | model.DisconnectStep():
                key = step.container, getattr(step, "network", "")
                if key not in away and step.container not in finished_jobs and not done.problem:
                    away[key] = DisruptiveAction(done.what, done.began, math.inf, is_lasting=True)
                    disturbances.append(away[key])
            case model.StartStep() | model.RestartStep() | model.ConnectStep():
                returned = away.pop((step.container, getattr(step, "network", "")), None)
            case model.RunStep():
                returned = away.pop((step.name, ""), None)
            case SwarmStep() if not isinstance(step, CreateServiceStep):
                disturbances.append(DisruptiveAction(done.what, done.began, done.ended, is_lasting=True))
        if returned is not None:
            returned.ended, returned.is_lasting = done.ended, False
    return disturbances


def describe_preceding_fault(disturbances: Sequence[DisruptiveAction], at: float, container: str = "") -> str:
    """Return a sentence that names the last fault or disruptive step before time ``at``.

    ``disturbances`` must be sorted by time. If several began together, a disturbance that mentions
    ``container`` is preferred.
    """
    earlier = [disturbance for disturbance in disturbances if disturbance.began <= at + CLOCK_ERROR_S]
    if not earlier:
        return "No fault came before it"
    together = [disturbance for disturbance in earlier if disturbance.began >= earlier[-1].began - TOGETHER_S]
    own = [disturbance for disturbance in together if container in re.findall(r"[\w.-]+", disturbance.what)]
    return f"The fault before it: {(own or together)[-1]}"


def _names_in_command(step: model.ExecStep | model.CommandStep) -> tuple[str, ...]:
    return step.container, *re.findall(r"[\w.-]+", " ".join(step.command))


def _is_finished_job(program: MainProcessSummary) -> bool:
    return not program.is_running and all(end.code == 0 and not end.is_stopped for end in program.exits)
