"""Tells what a run in real time lacks: faults that it cannot have, and a machine that keeps up.

On virtual time, the clock stands still while a program computes or waits for a processor. In real time it
does not, so a right program can miss a time limit on a slow machine.
"""

import asyncio
import os
import time
from collections.abc import Iterator

from shoal.course.maelstrom.settings import Settings
from shoal.course.maelstrom.steps import search_step_of
from shoal.judge.verdict import Finding, Verdict, discount_findings
from shoal.node.model.gaps import Gap
from shoal.scenario.results.gaps import excuse
from shoal.system.machine.processes import descendants, is_runnable

SAMPLE_S = 0.04
TOLERATED_S = {"broken rule": 0.05, "check": 0.05, "broken program": 10.0}
"""The delay that can explain a finding, by its kind. A lab's rules and measures can have tight limits."""
OTHERS_TOLERATED_S = 0.5
"""Clients wait seconds for an answer."""
DELAYING_FAULTS = ("latency", "late-copy", "hold")
USE_VIRTUAL_TIME = "write the program so that it runs on virtual time, as without threads"


class DelayMonitor:
    """Measures the longest time for which Shoal or a node had work to do, and did not finish it."""

    def __init__(self) -> None:
        self._longest_s = 0.0
        self._sampled_at = time.monotonic()
        self._busy_since: dict[int, float] = {}

    def restart(self) -> None:
        """Forget the delays so far, such as those of the programs' start."""
        self._longest_s, self._sampled_at, self._busy_since = 0.0, time.monotonic(), {}

    async def watch(self) -> None:
        """Take samples until the task is cancelled."""
        while True:
            await asyncio.sleep(SAMPLE_S)
            self.longest_delay_s()

    def longest_delay_s(self) -> float:
        """Take a sample, and return the longest delay so far."""
        now = time.monotonic()
        busy = filter(is_runnable, descendants(os.getpid()))
        self._busy_since = {process: self._busy_since.get(process, now) for process in busy}
        # Two samples in a row can meet a process at work by chance.
        of_nodes = now - min(self._busy_since.values(), default=now) - SAMPLE_S / 2
        self._longest_s = max(self._longest_s, now - self._sampled_at - SAMPLE_S, of_nodes)
        self._sampled_at = now
        return self._longest_s


def verdict_despite_delay(delay_s: float, verdict: Verdict) -> Verdict:
    """Return the verdict without the findings that a delay of the machine may explain."""
    what = f"the run was in real time, and the machine has delayed it by {delay_s:.2f} s"
    gap = Gap("lacking", what, "run it again with less load")

    def gaps_for(finding: Finding) -> list[Gap]:
        return [gap] if delay_s >= TOLERATED_S.get(finding.kind, OTHERS_TOLERATED_S) else []

    return discount_findings(verdict, lambda finding: excuse(gaps_for(finding), finding))


def dropped_in_real_time(settings: Settings) -> Iterator[Gap]:
    """Yield the faults of a run that need virtual time."""
    if "clock-skew" in settings.faults:
        yield Gap("dropped", "the clocks of a program in real time have no skew", USE_VIRTUAL_TIME)
    if search_step_of(settings.script):
        yield Gap("dropped", "the search for faults cannot play a program in real time", USE_VIRTUAL_TIME)


def why_not_in_containers(settings: Settings) -> str:
    """Say which fault of a run does not act on containers and their packets; "" if all do."""
    for kind in (*DELAYING_FAULTS, "clock-skew"):
        if kind in settings.faults:
            return f"the fault {kind} does not act on containers and their real packets"
    if search_step_of(settings.script):
        return "a search for faults needs virtual time"
    return ""
