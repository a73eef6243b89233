"""Decides how often the teacher's tests must run, what a test's result proves, and what of it she may see."""

from collections.abc import Callable, Iterator

from shoal.course.grade import failed_condition_verdict
from shoal.course.guest.channel import GuestFailed
from shoal.course.image.messages import TestsEnded
from shoal.course.image.slow_starts import DELAY_S, uneven_delays
from shoal.course.image.verdicts_of_tests import NAMES_SHOWN, verdict_for_test
from shoal.judge.verdict import Verdict
from shoal.node.model.gaps import Gap


class RepeatedTests:
    """The runs of the tests for one submission. Each is played once, when it is needed.

    ``play`` takes whether the submitted programs are guarded, and the delays of the containers' starts.
    It can raise GuestFailed.
    """

    def __init__(self, play: Callable[[bool, tuple[float, ...]], TestsEnded]) -> None:
        self._play = play
        self._runs: dict[tuple[bool, tuple[float, ...]], TestsEnded | GuestFailed] = {}

    def first(self) -> TestsEnded:
        """Return the run in which the tests get the submission as it is. Raises GuestFailed."""
        return self._run(is_guarded=False)

    def judge(self, test: str) -> tuple[Verdict, list[Gap]]:
        """Return a test's verdict in the first run, and the gaps that put its pass in doubt."""
        verdict = _verdict(test, self.first())
        if not verdict:
            seen = self._explain(test, verdict)
            return failed_condition_verdict(seen) if verdict.findings else Verdict(undecided=(seen,)), []
        try:
            return verdict, list(self._doubts_about_access(test)) or list(self._doubts_about_starts(test))
        except GuestFailed as error:
            return verdict, [Gap("trouble", str(error))]

    def _explain(self, test: str, verdict: Verdict) -> str:
        """Return why a test has not passed, from a run in which her code cannot have quoted the tests."""
        first = self.first()
        if not first.opened_programs:
            return _seen(test, first)
        try:
            guarded = self._run(is_guarded=True)
        except GuestFailed:
            return _withheld(f"the submitted {_names(first.opened_programs)} could read the tests")
        if _verdict(test, guarded).word != verdict.word:
            return _withheld(f"the submitted {_names(first.opened_programs)} could read the tests")
        return _seen(test, guarded)

    def _doubts_about_access(self, test: str) -> Iterator[Gap]:
        """Yield a gap unless a test also passes while no submitted program can touch it."""
        if not (opened := self.first().opened_programs):
            return
        guarded = self._run(is_guarded=True)
        yield from _gaps_of(guarded)
        if not _verdict(test, guarded):
            what = f"The test passes only while the submitted {_names(opened)} could change the tests"
            seen = _seen(test, guarded)
            yield Gap("dropped", what, f"the teacher must read that code.\nWithout that access: {seen}")

    def _doubts_about_starts(self, test: str) -> Iterator[Gap]:
        """Yield a gap if a test depends on the order in which its containers get ready."""
        is_guarded = bool(self.first().opened_programs)
        for delays_s in uneven_delays(self.first().containers):
            uneven = self._run(is_guarded=is_guarded, delays_s=delays_s)
            if _verdict(test, uneven):
                continue
            # Tests that do not wait for such a late start at all fail with every answer.
            if _verdict(test, self._run(is_guarded=is_guarded, delays_s=(DELAY_S,))):
                yield from _gaps_of(uneven)
                what = (
                    "The test passes only if all containers get ready at the same time, and not if one takes "
                    f"up to {DELAY_S:g} s longer, as on Docker"
                )
                remedy = "let each program wait for the others, or try again"
                yield Gap("dropped", what, f"{remedy}.\nWith such a start: {_seen(test, uneven)}")
            return

    def _run(self, *, is_guarded: bool, delays_s: tuple[float, ...] = ()) -> TestsEnded:
        key = is_guarded, delays_s
        if key not in self._runs:
            try:
                self._runs[key] = self._play(*key)
            except GuestFailed as error:
                self._runs[key] = error
        if isinstance(ended := self._runs[key], GuestFailed):
            raise ended
        return ended


def _verdict(test: str, ended: TestsEnded) -> Verdict:
    return verdict_for_test(test, ended.cases, ended.problem)


def _gaps_of(ended: TestsEnded) -> Iterator[Gap]:
    yield from (Gap("trouble", trouble) for trouble in ended.troubles)
    yield from (gap for gap in ended.gaps.certain if gap.prevents_pass)


def _seen(test: str, ended: TestsEnded) -> str:
    if ended.exposed_tests:
        return _withheld(f"the submission has read the lab's {_names(ended.exposed_tests)}")
    verdict = _verdict(test, ended)
    return verdict.findings[0].sentence if verdict.findings else verdict.undecided[0]


def _withheld(because: str) -> str:
    return f"its output is left out, because {because}"


def _names(paths: tuple[str, ...]) -> str:
    return ", ".join(paths[:NAMES_SHOWN])
