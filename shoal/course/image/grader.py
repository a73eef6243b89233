"""Builds a submission's images in a guest, and checks one condition after another on them."""

import posixpath
import re
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import cached_property
from itertools import islice
from threading import Event

from shoal.course import shell
from shoal.course.checks.cluster_checks import outcome_given_gaps
from shoal.course.checks.tries import DrawnCondition
from shoal.course.grade import ConditionOutcome, failed_condition_verdict
from shoal.course.guest import channel
from shoal.course.guest.boot import prepare_boot
from shoal.course.guest.messages import Checked, GuestSetup, MetGaps
from shoal.course.image.folder_files import gaps_of_replaced_files, lab_files_for_tests, secret_tests
from shoal.course.image.lab_secrets import secrets_of_lab
from shoal.course.image.messages import BuildImages, Built, PlayCondition, RunTests, TestsEnded
from shoal.course.image.omissions import gaps_of_omissions
from shoal.course.image.repeated_tests import RepeatedTests
from shoal.course.image.verdicts_of_tests import NAMES_SHOWN
from shoal.course.job import GradingJob
from shoal.course.lab import WHOLE_COMMAND, Condition
from shoal.engines.guest.machine import BootConfig, GuestMachine
from shoal.engines.guest.messages import Play
from shoal.engines.guest.snapshot_cache import max_snapshots_fitting_in_memory
from shoal.judge.verdict import Verdict
from shoal.node.model.gaps import Gap
from shoal.scenario.schema.model import Scenario

NOT_BUILT = "Your image cannot be built."


class ImageGrader:
    """The guest of one submission. It is prepared and booted on first use, and must be closed.

    ``show`` gets the output of the build and the tests. The methods can raise LabError and NodeError.
    """

    def __init__(
        self, job: GradingJob, stop: Event | None = None, show: Callable[[bytes], None] = lambda output: None
    ) -> None:
        self._job, self._stop, self._show = job, stop, show
        self._lab, self._lab_files = job.lab_in_guest(job.seeds[0]), dict(job.file.files)
        self._secrets = secrets_of_lab(self._lab.tests.command if self._lab.tests else "", self._lab_files)
        self._machine: GuestMachine | None = None
        self._test_runs = RepeatedTests(self._run_tests)
        self._has_shown_build_log = False
        self.last_log: tuple[str, ...] = ()
        """The last lines of the containers in the latest try."""

    def close(self) -> None:
        """End the guest."""
        if self._machine is not None:
            self._machine.close()
            self._machine = None

    def check_condition(self, cluster: Scenario, condition: Condition) -> ConditionOutcome:
        """Return the outcome of a test, or play a condition on new containers of ``cluster``."""
        outcome, mask = self._check(cluster, condition), self._secrets.mask_text
        findings = tuple(replace(each, sentence=mask(each.sentence)) for each in outcome.verdict.findings)
        undecided = tuple(map(mask, outcome.verdict.undecided))
        return outcome._replace(verdict=replace(outcome.verdict, findings=findings, undecided=undecided))

    def _check(self, cluster: Scenario, condition: Condition) -> ConditionOutcome:
        built = self._built
        if isinstance(built, channel.GuestFailed):
            return ConditionOutcome(Verdict(undecided=(str(built),)))
        if built.failure:
            # One copy of the log is enough for the student.
            seen = built.failure.partition("\n")[0] if self._has_shown_build_log else built.failure
            verdict, self._has_shown_build_log = failed_condition_verdict(seen), True
            gaps = self._gaps(built.gaps, only_named=built.is_mistake)
            if self._missing_dockerfile and self._missing_dockerfile not in self._job.omitted:
                gaps = ()
            return self._outcome(verdict, NOT_BUILT, gaps, built.troubles)
        if condition.test:
            return self._outcome_of_test(condition)
        assert isinstance(condition, DrawnCondition), "tries.py gives each try its seed"
        try:
            checked = self._play(PlayCondition(cluster, condition), condition.seed, Checked)
        except channel.GuestFailed as error:
            return ConditionOutcome(Verdict(undecided=(str(error),)))
        self.last_log = tuple(map(self._secrets.mask_text, checked.log))
        return self._outcome(checked.verdict, checked.why, self._gaps(checked.gaps), (), condition)

    def _outcome_of_test(self, condition: Condition) -> ConditionOutcome:
        try:
            ended = self._test_runs.first()
        except channel.GuestFailed as error:
            return ConditionOutcome(Verdict(undecided=(str(error),)))
        verdict, doubts = self._test_runs.judge(condition.test)
        subject = "The test command" if condition.test == WHOLE_COMMAND else f"The test {condition.test}"
        why = "" if condition.why else f"{subject} must pass."
        gaps = [*self._gaps(ended.gaps), *self._gaps_of_tests, *doubts]
        outcome = self._outcome(verdict, why, gaps, ended.troubles, condition)
        # If Shoal has had trouble, that may be why the test has not passed again.
        is_suspect = bool(doubts) and not ended.troubles and not any(gap.may_cause_failure for gap in doubts)
        return outcome._replace(is_suspect=is_suspect)

    def _gaps(self, met: MetGaps, *, only_named: bool = False) -> tuple[Gap, ...]:
        job = self._job
        omissions = gaps_of_omissions(self._lab, job.files, job.omitted, only_named=only_named)
        return *channel.harmful_gaps(met), *omissions

    @cached_property
    def _gaps_of_tests(self) -> tuple[Gap, ...]:
        """The files that the teacher's tests lack, and what this machine's docker and Compose lack."""
        assert self._lab.tests is not None, "only tests call docker"
        texts = {**self._lab_files, "": self._lab.tests.command.encode()}
        uses_compose = any(re.search(rb"docker\W{1,4}compose\b(?!\.ya?ml)", text) for text in texts.values())
        if uses_compose and shell.COMPOSE not in shell.docker_programs(texts):
            of_docker = channel.as_lacking(shell.describe_missing_tools([shell.COMPOSE], "the test command"))
        else:
            of_docker = channel.as_lacking(shell.outdated_clients(texts))
        replaced = gaps_of_replaced_files(self._lab, self._job.file, self._job.files)
        return *of_docker, *self._job.file.gaps, *islice(replaced, NAMES_SHOWN)

    def _outcome(
        self,
        verdict: Verdict,
        why: str,
        gaps: Sequence[Gap],
        troubles: tuple[str, ...],
        condition: Condition | None = None,
    ) -> ConditionOutcome:
        """Return an outcome in which nothing counts that a gap or Shoal's own trouble may explain."""
        if troubles:
            return ConditionOutcome(Verdict(undecided=troubles))
        explained = Condition(why=why) if why or condition is None else condition
        return outcome_given_gaps(gaps, explained, verdict)._replace(why=why)

    @property
    def _missing_dockerfile(self) -> str:
        names = (posixpath.normpath(image.dockerfile) for image in self._lab.submitted_images)
        return next((name for name in names if name not in self._job.files), "")

    @cached_property
    def _built(self) -> Built | channel.GuestFailed:
        if self._missing_dockerfile:
            return Built(b"", f"the submission has no file {self._missing_dockerfile}", is_mistake=True)
        try:
            built = self._boot_and_build()
        except channel.GuestFailed as error:
            self.close()
            return error
        self._show(self._secrets.mask_bytes(built.log))
        return built

    def _run_tests(self, is_guarded: bool, start_delays_s: tuple[float, ...]) -> TestsEnded:
        lab = self._lab
        assert lab.tests is not None, "the loader refuses a test without a command"
        count = sum(bool(condition.test) for condition in lab.all_check_conditions())
        files, secret = lab_files_for_tests(lab, self._lab_files), secret_tests(lab, self._job.file)
        # The seed 0 stalls no threads, so all students' programs run as on an idle machine.
        ended = self._play(
            RunTests(lab.tests, files, secret, count, is_guarded, start_delays_s), 0, TestsEnded
        )
        if not (is_guarded or start_delays_s):
            self._show(self._secrets.mask_bytes(ended.output))
        return ended

    @cached_property
    def _guest(self) -> tuple[BootConfig, GuestSetup]:
        job = self._job
        return prepare_boot(job.file, self._lab, job.folder, job.files, trusts=job.trusts)

    def _boot_and_build(self) -> Built:
        boot, setup = self._guest
        takes_snapshot = max_snapshots_fitting_in_memory(boot) > 0
        self._machine = machine = GuestMachine(boot, takes_snapshot=takes_snapshot, cancelled=self._stop)
        machine.start()
        channel.hand_over(machine, f"{__package__}.in_guest", boot.shared)
        return channel.ask(machine, BuildImages(setup, self._lab.submitted_images), Built)

    def _play[Reply](self, request: RunTests | PlayCondition, seed: int, kind: type[Reply]) -> Reply:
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
