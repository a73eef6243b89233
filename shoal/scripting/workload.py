"""The Workload class for scripts and tests."""

from __future__ import annotations

import warnings
import weakref
from collections.abc import Callable
from typing import Any

from msgspec import structs

from shoal.judge.verdict import Verdict
from shoal.scenario.results.workload_result import WorkloadResult
from shoal.scenario.schema.model import HealStep
from shoal.scenario.schema.values import Seconds
from shoal.scenario.workload.clients import WorkloadRunner as Clients
from shoal.scripting.session import ScriptSession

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
        self._is_read = False

    def __repr__(self) -> str:
        return f"<Workload {self._clients.spec.name}>"

    def finish(self) -> WorkloadResult:
        """Heal all faults, stop the clients, do the final read, judge the history, and return the result.

        Check the result with ``assert result.verdict``, or with ``assert result.lost`` if you expect lost
        writes. If the workload failed and the script never reads that from the result, the swarm's own
        verdict fails.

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
            vars(failed)["on_read"] = self._mark_failure_as_seen
            self._handed_out = weakref.ref(failed)
        return failed

    def _mark_failure_as_seen(self) -> None:
        self._is_read = True
        self._session.run.script.mark_findings_read(self._clients)

    def _on_with_block_exit(self) -> None:
        """Let the user's script inspect a failed workload's result after the swarm's `with` block has ended.

        If the script still has a reference to the result, the failure is removed from the swarm's verdict. A
        warning is issued if the result is later garbage-collected without having been inspected.
        """
        if (failed := self._handed_out()) is not None:
            self._session.run.script.mark_findings_read(self._clients)
            weakref.finalize(failed, self._warn_if_failure_ignored, repr(failed))

    def _warn_if_failure_ignored(self, failure: str) -> None:
        if not self._is_read:
            warnings.warn(f"the script has ignored {failure}: assert its verdict", stacklevel=1)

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
        session.at_end_of_block.append(self._on_with_block_exit)
        return result
