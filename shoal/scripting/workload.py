"""The Workload class for scripts and tests."""

import gc
import multiprocessing
import weakref
from collections.abc import Callable
from typing import Any

from msgspec import structs

from shoal.judge.verdict import Undecided, Verdict
from shoal.runs.workload.clients import WorkloadRunner as Clients
from shoal.scenario.results.traffic_figures import TrafficResult
from shoal.scenario.results.workload_result import WorkloadResult
from shoal.scenario.schema.model import HealStep
from shoal.scenario.schema.values import Seconds
from shoal.scripting.session import ScriptSession
from shoal.scripting.unread_failures import UNREAD

__tracebackhide__ = True
"""pytest shows the line of the test that failed, not the lines of this module."""
EVIDENCE = ("lost", "doubled", "anomalies")
"""The fields of a result whose reading counts as noticing a failure, but only if they are not empty."""


class _FailedWorkloadResult(WorkloadResult, frozen=True, dict=True, weakref=True):
    """The result of a failed workload, which detects whether the user's script has looked at the failure.

    Reading ``verdict``, or a non-empty field such as ``lost``, calls the callback ``on_read``.
    """

    def __getattribute__(self, name: str) -> Any:
        value = super().__getattribute__(name)
        shows_failure = name == "verdict" or (name in EVIDENCE and value)
        if shows_failure and (on_read := vars(self).get("on_read")):
            on_read()
        return value

    def __repr__(self) -> str:
        return f"<{self.name}, failed: {self.sentence}>"


class Workload:
    """A handle for the clients that ``Swarm.workload`` has started.

    The clients run only while the script is inside a blocking call, such as ``Swarm.sleep``.
    """

    def __init__(self, session: ScriptSession, clients: Clients) -> None:
        self._session, self._clients = session, clients
        self._result: WorkloadResult | None = None
        self._to_raise = Verdict()
        self._handed_out: Callable[[], _FailedWorkloadResult | None] = lambda: None
        """A weak reference to the failed result that the script has got."""

    def __repr__(self) -> str:
        return f"<Workload {self._clients.spec.name}>"

    def finish(self) -> WorkloadResult:
        """Heal all faults, stop the clients, do the final read, judge the history, and return the result.

        Check the result with ``assert result.verdict``, or with ``assert result.lost`` if you expect lost
        writes, inside the swarm's `with` block or after it. If the script drops a failed result unread, the
        end of the block raises AssertionError. If it keeps the result and never reads the failure, the pytest
        test fails at its end, or the script exits with 1.

        Raises Undecided if there is too little evidence to judge, or AssertionError if that is because the
        system never recovered.
        """
        if self._result is None:
            self._result = self._finish_and_judge()
        self._to_raise.require()
        if not self._result.verdict.findings:
            return self._result
        failed = self._handed_out()
        if failed is None:
            failed = _FailedWorkloadResult(**structs.asdict(self._result))
            vars(failed)["on_read"] = self._mark_failure_as_read
            self._handed_out = weakref.ref(failed)
        return failed

    def figures(self) -> TrafficResult:
        """Return the rate, the percentiles and the time to recover, as in ``figures().total.p99_s``.

        Call it after ``finish``, inside the swarm's `with` block. Raises ValueError before ``finish``, and
        Undecided if the clients have made no operation.
        """
        if self._result is None:
            raise ValueError("a workload has its figures at its end: call finish() first")
        figures = self._session.wait_for(
            self._session.run.script.measure_workload(self._clients, self._result)
        )
        if figures is None:
            raise Undecided(f"{self._result.name} has made no operation: let it run longer")
        return figures

    def _mark_failure_as_read(self) -> None:
        UNREAD.pop(self, None)
        self._session.run.script.mark_findings_read(self._clients)

    def _finish_and_judge(self) -> WorkloadResult:
        session, script = self._session, self._session.run.script
        session.play(HealStep(at=Seconds()), is_listed=False)
        result, works_again = session.wait_for(script.finish_workload(self._clients))
        session.note(f"{result.name}: {result.sentence}")
        if not result.verdict.findings:
            if result.verdict.undecided:
                self._to_raise = works_again + result.verdict
            return result
        session.has_wrong_history = True
        UNREAD[self] = f"the workload {result.name} failed with seed {session.run.seed}: {result.sentence}"
        return result


def defer_readable_failures(session: ScriptSession) -> list[Workload]:
    """At the end of a `with` block, take the failures that the script can still read out of the verdict.

    unread_failures.py reports those later, unless they are read. So references decide only when a run fails,
    and never whether it does. Return the other unread workloads, which stay in the verdict.
    """
    unread = [load for load in list(UNREAD) if isinstance(load, Workload) and load._session is session]
    if not unread or multiprocessing.parent_process() is not None:
        return unread  # a pool ignores the exit codes of its workers, so there is no later report
    gc.collect()  # nobody can read a result that only a dead cycle holds
    dropped = []
    for load in unread:
        if load._handed_out() is None:
            dropped.append(load)
        else:
            session.run.script.mark_findings_read(load._clients)
    return dropped
