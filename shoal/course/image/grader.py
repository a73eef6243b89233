"""Builds a submission's images in a guest, and checks one condition after another on them."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Callable
from functools import cached_property
from threading import Event
from typing import TypeVar

from shoal.course import shell
from shoal.course.checks.cluster_checks import outcome_given_gaps
from shoal.course.checks.tries import DrawnCondition
from shoal.course.grade import ConditionOutcome, failed_condition_verdict
from shoal.course.guest import channel
from shoal.course.guest.messages import Checked, GuestSetup, MetGaps
from shoal.course.image.folder_files import lab_files_for_tests
from shoal.course.image.messages import BuildImages, Built, PlayCondition, RunTests, TestsEnded
from shoal.course.image.omissions import describe_omissions
from shoal.course.image.results import verdict_for_test
from shoal.course.lab import WHOLE_COMMAND, Condition, Lab
from shoal.guest.machine import BootConfig, GuestMachine
from shoal.guest.messages import Play
from shoal.guest.snapshots import max_snapshots_fitting_in_memory
from shoal.judge.verdict import Verdict
from shoal.node.model.gaps import Gap
from shoal.scenario.schema.model import Scenario

NOT_BUILT = "Your image cannot be built."
Reply = TypeVar("Reply")


class ImageGrader:
    """The guest of one submission. It boots on first use, and must be closed.

    ``omitted`` are the submitted files that it lacks. ``show`` gets the output of the build and the tests.
    """

    def __init__(
        self,
        lab: Lab,
        guest: tuple[BootConfig, GuestSetup],
        omitted: tuple[str, ...] = (),
        stop: Event | None = None,
        show: Callable[[bytes], None] = lambda output: None,
    ) -> None:
        self._boot, self._setup = guest
        self._lab, self._omitted, self._stop, self._show = lab, omitted, stop, show
        self._machine: GuestMachine | None = None
        self._has_shown_build_log = False
        self.remark = ""
        """What the teacher should look at."""
        self.last_log: tuple[str, ...] = ()
        """The last lines of the containers in the latest try."""

    def close(self) -> None:
        """End the guest."""
        if self._machine is not None:
            self._machine.close()
            self._machine = None

    def check_condition(self, cluster: Scenario, condition: Condition) -> ConditionOutcome:
        """Return the outcome of a test, or play a condition on new containers of ``cluster``."""
        built = self._built
        if isinstance(built, channel.GuestFailed):
            return ConditionOutcome(Verdict(undecided=(str(built),)))
        if built.failure:
            # One copy of the log is enough for the student.
            seen = built.failure.partition("\n")[0] if self._has_shown_build_log else built.failure
            verdict, self._has_shown_build_log = failed_condition_verdict(seen), True
            gaps = self._describe(built.gaps, only_named=built.is_mistake)
            return self._outcome(verdict, NOT_BUILT, gaps, built.troubles)
        if condition.test:
            return self._outcome_of_test(condition)
        assert isinstance(condition, DrawnCondition), "tries.py gives each try its seed"
        try:
            checked = self._play(PlayCondition(cluster, condition), condition.seed, Checked)
        except channel.GuestFailed as error:
            return ConditionOutcome(Verdict(undecided=(str(error),)))
        self.last_log = checked.log
        return self._outcome(checked.verdict, checked.why, self._describe(checked.gaps), (), condition)

    def _outcome_of_test(self, condition: Condition) -> ConditionOutcome:
        ended = self._tests_ended
        if isinstance(ended, channel.GuestFailed):
            return ConditionOutcome(Verdict(undecided=(str(ended),)))
        verdict = verdict_for_test(condition.test, ended.cases, ended.problem)
        subject = "The test command" if condition.test == WHOLE_COMMAND else f"The test {condition.test}"
        why = "" if condition.why else f"{subject} must pass."
        gaps = (*self._describe(ended.gaps), *self._gaps_of_docker)
        return self._outcome(verdict, why, gaps, ended.troubles, condition)

    def _describe(self, met: MetGaps, *, only_named: bool = False) -> tuple[str, ...]:
        omissions = describe_omissions(self._lab, self._setup.files, self._omitted, only_named=only_named)
        return *channel.describe_gaps(met), *omissions

    @cached_property
    def _gaps_of_docker(self) -> tuple[str, ...]:
        """What this machine's docker and Compose lack for the teacher's tests."""
        assert self._lab.tests is not None, "only tests call docker"
        texts = {**self._setup.lab_files, "": self._lab.tests.command.encode()}
        uses_compose = any(re.search(rb"docker\W{1,4}compose\b(?!\.ya?ml)", text) for text in texts.values())
        if uses_compose and shell.COMPOSE not in shell.docker_programs(texts):
            return tuple(shell.describe_missing_tools([shell.COMPOSE], "the test command"))
        return shell.outdated_clients(texts)

    def _outcome(
        self,
        verdict: Verdict,
        why: str,
        gaps: tuple[str, ...],
        troubles: tuple[str, ...],
        condition: Condition | None = None,
    ) -> ConditionOutcome:
        """Return an outcome in which no failure counts that a gap or Shoal's own trouble may explain."""
        if troubles:
            return ConditionOutcome(Verdict(undecided=troubles))
        gaps = gaps if verdict.findings else ()
        explained = Condition(why=why) if why or condition is None else condition
        return outcome_given_gaps([Gap("lacking", gap) for gap in gaps], explained, verdict)._replace(why=why)

    @cached_property
    def _built(self) -> Built | channel.GuestFailed:
        for image in self._lab.submitted_images:
            if posixpath.normpath(image.dockerfile) not in self._setup.files:
                return Built(b"", f"the submission has no file {image.dockerfile}", is_mistake=True)
        try:
            built = self._boot_and_build()
        except channel.GuestFailed as error:
            self.close()
            return error
        self._show(built.log)
        return built

    @cached_property
    def _tests_ended(self) -> TestsEnded | channel.GuestFailed:
        assert self._lab.tests is not None, "the loader refuses a test without a command"
        count = sum(bool(condition.test) for condition in self._lab.all_check_conditions())
        request = RunTests(self._lab.tests, lab_files_for_tests(self._lab, self._setup.lab_files), count)
        try:
            # The seed 0 stalls no threads, so all students' programs run as on an idle machine.
            ended = self._play(request, 0, TestsEnded)
        except channel.GuestFailed as error:
            return error
        self._show(ended.output)
        if ended.submitted_files_run:
            names = ", ".join(ended.submitted_files_run[:5])
            self.remark = f"The tests have run the submission's own {names}, which could forge their results."
        return ended

    def _boot_and_build(self) -> Built:
        has_tries = any(
            not (condition.test or condition.fact) for condition in self._lab.all_check_conditions()
        )
        takes_snapshot = has_tries and max_snapshots_fitting_in_memory(self._boot) > 0
        self._machine = machine = GuestMachine(
            self._boot, takes_snapshot=takes_snapshot, cancelled=self._stop
        )
        machine.start()
        channel.hand_over(machine, f"{__package__}.in_guest", self._boot.shared)
        return channel.ask(machine, BuildImages(self._setup, self._lab.submitted_images), Built)

    def _play(self, request: RunTests | PlayCondition, seed: int, kind: type[Reply]) -> Reply:
        """Play a request on the freshly built images. A new guest gives the same run as the snapshot."""
        try:
            if self._machine is None:
                self._boot_and_build()
            assert self._machine is not None
            self._machine.queue_play_request(Play("", seed=seed), self._stop)
            reply = channel.ask(self._machine, request, kind)
        except channel.GuestFailed:
            self.close()
            raise
        if not self._machine.takes_snapshot:
            self.close()
        return reply
