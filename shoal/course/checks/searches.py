"""Validates the runs of a lab that have a `search` step, and tells a student what such a search covered."""

import random
from collections.abc import Iterator
from dataclasses import dataclass

from shoal.course.lab import LabRunConfig
from shoal.course.maelstrom import steps
from shoal.course.maelstrom.result import Result
from shoal.course.maelstrom.schedules.frontier import count_choices
from shoal.course.maelstrom.schedules.schedule import CRASH_KINDS, Schedule
from shoal.course.maelstrom.workloads.catalogue import WORKLOADS
from shoal.course.maelstrom.workloads.workload import Options
from shoal.scenario.validation.problems import Problem


@dataclass(slots=True)
class SearchCoverage:
    """The counts of schedules for one run of a lab, summed over all seeds."""

    possible_singles: int = 0
    singles: int = 0
    combinations: int = 0
    undecided: int = 0

    def count(self, schedule: Schedule, result: Result) -> None:
        """Count a played schedule."""
        if not schedule:
            self.possible_singles += sum(len(action.kinds) for action in result.actions)
        elif count_choices(schedule) == 1:
            self.singles += 1
        else:
            self.combinations += 1
        if result.undecided and not result.mistakes:
            self.undecided += 1

    def describe(self, run: str) -> str:
        """Return the counts as a sentence for the student."""
        tried = f"{self.singles} of {self.possible_singles} single faults"
        if self.combinations:
            tried += f", and {self.combinations} of their combinations"
        unjudged = f" {self.undecided} of its runs could not be judged." if self.undecided else ""
        return f'The run "{run}" has tried {tried}.{unjudged}'


def find_search_errors(run: LabRunConfig) -> Iterator[Problem]:
    """Yield the mistakes in a run's use of the steps `search` and `send`."""
    is_searching = False
    for number, step in enumerate(run.script):
        if is_searching:
            yield from ((("script", number), reason) for reason in _find_errors_after_search(run, step))
        is_searching |= isinstance(step, steps.Search)
        if isinstance(step, steps.Send):
            yield from ((("script", number), reason) for reason in _find_send_errors(run, step))
    if not is_searching:
        return
    if run.time_limit or run.tries > 1 or set(run.nemesis) - {"clock-skew"}:
        yield (), "a search chooses the faults: leave out time_limit, tries, and each nemesis but clock-skew"
    if run.has_own_requests and not run.rule:
        yield (), "nothing judges this search: add a rule or a workload"


def _find_errors_after_search(run: LabRunConfig, step: steps.AnyStep) -> Iterator[str]:
    assert run.search is not None
    if isinstance(step, steps.Kill | steps.Start):
        # Such a search could hit a node while it starts, and a node that does not start fails the run.
        if run.services or run.search.retry or set(run.search.faults) & set(CRASH_KINDS):
            yield "kill and start cannot follow a search with crash, outage, retry or services: move them up"
    elif not isinstance(step, steps.Send | steps.Wait | steps.Partition | steps.Heal):
        yield "after search, a script can have only send, wait, partition, heal, kill and start"


def _find_send_errors(run: LabRunConfig, step: steps.Send) -> Iterator[str]:
    if not run.search:
        yield "send needs a search step in its script: write ask"
    elif not isinstance(step.body.get("type"), str):
        yield 'the body needs a "type"'
    elif not run.has_own_requests and run.workload in WORKLOADS:
        try:
            WORKLOADS[run.workload](Options(("n1",), 1), random.Random(0)).request_for(step.body)
        except ValueError as error:
            yield f"{error}: correct the body, or write a rule in place of the workload"
