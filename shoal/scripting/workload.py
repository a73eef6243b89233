"""The Workload class for scripts and tests."""

from __future__ import annotations

from typing import Any

from msgspec import structs

from shoal.judge.verdict import Verdict
from shoal.scenario.results.workload_result import WorkloadResult
from shoal.scenario.schema.model import HealStep
from shoal.scenario.schema.values import Seconds
from shoal.scenario.workload.clients import WorkloadRunner as Clients
from shoal.scripting.session import ScriptSession
from shoal.scripting.unread_failures import UNREAD

__tracebackhide__ = True
"""pytest shows the line of the test that failed, not the lines of this module."""
EVIDENCE = ("lost", "doubled", "anomalies")
"""The fields of a result whose reading counts as noticing a failure, but only if they are not empty."""


class _FailedWorkloadResult(WorkloadResult, frozen=True, dict=True):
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

    def __repr__(self) -> str:
        return f"<Workload {self._clients.spec.name}>"

    def finish(self) -> WorkloadResult:
        """Heal all faults, stop the clients, do the final read, judge the history, and return the result.

        Check the result with ``assert result.verdict``, or with ``assert result.lost`` if you expect lost
        writes, inside the swarm's `with` block or after it. A failure that is never read from the result
        fails the pytest test at its end, or makes the script exit with 1.

        Raises Undecided if there is too little evidence to judge, or AssertionError if that is because the
        system never recovered.
        """
        if self._result is None:
            self._result = self._finish_and_judge()
        self._to_raise.require()
        return self._result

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
        failed = _FailedWorkloadResult(**structs.asdict(result))
        vars(failed)["on_read"] = self._mark_failure_as_read
        return failed
