"""Turns the reports about the teacher's tests into a verdict for each test that gives points."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from shoal.course.grade import failed_condition_verdict
from shoal.course.lab import WHOLE_COMMAND
from shoal.judge.verdict import Verdict

CASES_MAX = 10_000
"""A limit on the size of the guest's reply. A test beyond it counts as not reported."""
NAMES_SHOWN = 8
UNLOADED = "unittest.loader."
"""How unittest names the failing test that it makes up for a module that it cannot import."""
NOT_LOADED = ""
"""The name of the case that stands for the tests that a mistake in a submitted module keeps from loading."""
Outcome = Literal["planned", "running", "passed", "failed", "skipped"]


@dataclass(slots=True)
class TestCase:
    """One test. Times are seconds on the guest's clock."""

    name: str
    """Its module, class and function, joined by dots, with its parameters in brackets."""
    outcome: Outcome = "planned"
    message: str = ""
    began: float = 0.0
    ended: float | None = None


class TestRecord:
    """Follows the reports of reporters/. A test that runs twice keeps its worse outcome."""

    def __init__(self) -> None:
        self.cases: dict[str, TestCase] = {}
        self._last_end = 0.0

    def record(self, event: str, name: str, message: str, at: float) -> None:
        """Take note of one report."""
        if event == "fail unloaded":
            self.cases.setdefault(NOT_LOADED, TestCase(NOT_LOADED, "failed", message))
            return
        if event == "fail group":
            # Its set-up has failed, so these tests will not run. A failed teardown finds none.
            for case in self.cases.values():
                if case.outcome == "planned" and case.name.startswith(f"{name}."):
                    case.outcome, case.message, case.began, case.ended = "failed", message, self._last_end, at
            return
        if name.startswith(UNLOADED) or (name not in self.cases and len(self.cases) >= CASES_MAX):
            return
        case = self.cases.setdefault(name, TestCase(name))
        if event == "start" and case.outcome in ("planned", "passed"):
            # A fixture of its class may have started the containers.
            case.outcome, case.began = "running", self._last_end
        elif event == "fail":
            case.message = case.message if case.outcome == "failed" and case.message else message
            case.outcome = "failed"
        elif event == "skip" and case.outcome != "failed":
            case.outcome, case.message = "skipped", message
        elif event == "end":
            case.outcome = "passed" if case.outcome == "running" else case.outcome
            case.ended = self._last_end = at

    def fail_current_tests(self, message: str) -> None:
        """Fail the running tests, however they end. If none runs, the set-up of the next class hangs."""
        current = [case for case in self.cases.values() if case.outcome == "running"]
        planned = [case for case in self.cases.values() if case.outcome == "planned"]
        if planned and not current:
            group = planned[0].name.rpartition(".")[0]
            current = [case for case in planned if case.name.startswith(f"{group}.")]
        for case in current:
            case.outcome, case.message = "failed", message

    def fail_all_if_none_has_begun(self, message: str) -> None:
        """Fail the planned tests, if the command has ended before the first of them."""
        if all(case.outcome == "planned" for case in self.cases.values()):
            for case in self.cases.values():
                case.outcome, case.message = "failed", message


def is_named_by(key: str, name: str) -> bool:
    """Return whether a key of `points` means a test: by its function, class or module, or by a path of them.

    >>> [is_named_by(key, "test_kv.Store.test_put[a.b]") for key in ("test_put", "Store", "test_p", "a")]
    [True, True, False, False]
    >>> is_named_by("test_kv.py::Store::test_put[a.b]", "test_kv.Store.test_put[a.b]")
    True
    """
    if name == WHOLE_COMMAND or key == WHOLE_COMMAND:
        return key == name
    path, bracket, parameters = key.partition("[")
    path = path.replace(".py::", ".").removesuffix(".py").replace("::", ".").replace("/", ".")
    whole_or_without_parameters = name if bracket else name.partition("[")[0]
    # JUnit's names are free text, which may have slashes and brackets of its own.
    return f".{path}{bracket}{parameters}." in f".{whole_or_without_parameters}." or f".{name}".endswith(
        f".{key}"
    )


def verdict_for_test(key: str, cases: Sequence[TestCase], problem: str) -> Verdict:
    """Return the verdict on all tests that a key of `points` means. ``problem`` explains missing ones."""
    named = [case for case in cases if is_named_by(key, case.name)]
    named = named or [case for case in cases if case.name == NOT_LOADED]
    if failed := [case for case in named if case.outcome == "failed"]:
        which = f"{failed[0].name}: " if len(named) > 1 else ""
        return failed_condition_verdict(which + (failed[0].message or "it has failed without a message"))
    if not named:
        names = [case.name for case in cases if case.name != WHOLE_COMMAND]
        others = f" It has reported {', '.join(names[:NAMES_SHOWN])}." if names else ""
        return Verdict(
            undecided=(f'The test command has reported no test "{key}".{others} {problem}'.strip(),)
        )
    for case in named:
        if case.outcome == "skipped":
            return Verdict(undecided=(f"The test {case.name} was skipped: {case.message or 'no reason'}",))
        if case.outcome != "passed":
            return Verdict(undecided=(f"The test {case.name} has not run to its end. {problem}".strip(),))
    return Verdict()
