"""Operates a lab's cluster in a guest kernel. Written answers and points stay outside the guest."""

from dataclasses import replace

from shoal.course.checks.certain_failures import CertainFailures
from shoal.course.checks.cluster_checks import outcome_given_gaps
from shoal.course.grade import ConditionOutcome
from shoal.course.guest import channel
from shoal.course.guest.messages import Checked, GuestSetup
from shoal.course.lab import Condition
from shoal.course.script.guest_messages import ScriptEnded
from shoal.course.shell import outdated_clients
from shoal.engines.guest.machine import GuestMachine
from shoal.judge.verdict import Verdict
from shoal.node.model.gaps import Gap


class GuestLabCluster:
    """Runs answer.sh in a booted guest, and then checks conditions there.

    If the guest ends early, as it does at its limits, all remaining conditions are undecided.
    """

    def __init__(self, machine: GuestMachine, shared: tuple[str, ...]) -> None:
        self._machine = machine
        self._trouble = ""
        self._gaps: tuple[Gap, ...] = ()
        channel.hand_over(machine, f"{__package__}.in_guest", shared)

    def run_script(self, setup: GuestSetup) -> ScriptEnded:
        """Start the cluster, and run answer.sh."""
        ended = self._ask(setup, ScriptEnded) or ScriptEnded(b"", [])
        self._gaps = channel.harmful_gaps(ended.gaps)
        if outdated := outdated_clients(setup.files):
            self._gaps = channel.as_lacking(outdated) + self._gaps
            return replace(ended, has_reached_end=False)  # a command may not have run
        return ended

    def check_condition(self, condition: Condition, certain: CertainFailures) -> ConditionOutcome:
        """Evaluate one condition on the cluster that answer.sh has left."""
        if (checked := self._ask(condition, Checked)) is None:
            return ConditionOutcome(Verdict(undecided=(self._trouble,)))
        gaps = tuple(dict.fromkeys(channel.harmful_gaps(checked.gaps) + self._gaps))
        if certain.includes(condition, checked.verdict):
            gaps = ()
        return outcome_given_gaps(gaps, condition, checked.verdict)._replace(look=checked.look)

    def _ask[Reply](self, request: GuestSetup | Condition, kind: type[Reply]) -> Reply | None:
        if self._trouble:
            return None
        try:
            return channel.ask(self._machine, request, kind)
        except channel.GuestFailed as error:
            self._trouble = str(error)
            return None
