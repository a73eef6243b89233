"""Reports the tests of unittest to the grader, and keeps a submission from replacing the tests' modules.

Each report is a line of JSON in a named pipe, so nothing that runs later can take it back.
"""

from __future__ import annotations

import json
import os
import signal
import sys
import traceback
import unittest
from collections.abc import Callable, Iterator, Sequence
from importlib.machinery import ModuleSpec, PathFinder
from typing import Any

PIPE_VARIABLE, SUBMITTED_VARIABLE = "SHOAL_TEST_REPORTS", "SHOAL_SUBMITTED_FILES"
MESSAGE_CHARACTERS_MAX = 600
"""Keeps a line below PIPE_BUF, so that the lines of parallel tests do not mix."""
FOLDER = os.getcwd()


class TookTooLong(BaseException):
    """Ends a test at the grader's signal. As no Exception, it also leaves a loop that retries."""


def report(event: str, test: str = "", message: str = "") -> None:
    """Send one report. ``test`` is a dotted name."""
    if test.partition(".")[0] == "__main__":  # the same name as with `python -m unittest`
        test = test.replace("__main__", os.path.basename(sys.argv[0]).removesuffix(".py"), 1)
    line = json.dumps({"event": event, "test": test, "message": message[:MESSAGE_CHARACTERS_MAX]})
    pipe = os.open(os.environ[PIPE_VARIABLE], os.O_WRONLY | os.O_APPEND)
    try:
        os.write(pipe, f"{line}\n".encode())
    finally:
        os.close(pipe)


def describe_error(error: BaseException) -> str:
    """Return an exception's text, after the last line of the tests that has led to it."""
    frames = [
        frame
        for frame in traceback.extract_tb(error.__traceback__)
        if os.path.abspath(frame.filename).startswith(FOLDER + os.sep) and not frame.filename.startswith("<")
    ]
    text = f"{type(error).__name__}: {error}"
    if not frames:
        return text
    place = f"{os.path.relpath(frames[-1].filename, FOLDER)}, line {frames[-1].lineno}"
    return f"{place}: {(frames[-1].line or '')[:150]}\n{text}"


def install() -> None:
    """Begin to report. Python calls this at its start, through a .pth file."""
    if PIPE_VARIABLE in os.environ:
        with open(os.environ[SUBMITTED_VARIABLE]) as file:
            _guard_against(frozenset(json.load(file)))
        _follow_unittest()


def begin_test(test: str) -> None:
    """Report the start of a test, and let the grader end it."""

    def give_up(*_: object) -> None:
        raise TookTooLong("the test has not ended in time")

    try:
        signal.signal(signal.SIGUSR1, give_up)
    except ValueError:  # a test in another thread cannot be interrupted
        report("start", test)
    else:
        report("start", test, str(os.getpid()))


def _guard_against(submitted: frozenset[str]) -> None:
    """Prefer every other module to one of the submission, and report those of its files that still run."""

    class OtherModulesFirst:
        @staticmethod
        def find_spec(name: str, path: Sequence[str] | None = None, _: object = None) -> ModuleSpec | None:
            found = PathFinder.find_spec(name) if path is None else None
            if found is None or os.path.abspath(found.origin or "") not in submitted:
                return None
            folders = {os.path.dirname(file) for file in submitted}
            return PathFinder.find_spec(
                name, [entry for entry in sys.path if os.path.abspath(entry) not in folders]
            )

    def audit(event: str, arguments: tuple[Any, ...]) -> None:
        if event == "exec":
            file = getattr(arguments[0], "co_filename", "")
        elif event == "import":  # only an extension module has its file here
            file = arguments[1]
        else:
            return
        if file and os.path.abspath(file) in submitted:
            report("ran", message=os.path.abspath(file))

    finders: list[Any] = sys.meta_path
    finders.insert(finders.index(PathFinder), OtherModulesFirst)
    sys.addaudithook(audit)


def _follow_unittest() -> None:
    """Wrap the methods that every runner of unittest calls."""
    depth = 0
    run_suite = unittest.TestSuite.run

    def run(suite: unittest.TestSuite, *arguments: Any, **keywords: Any) -> Any:
        nonlocal depth
        for test in _tests_in(suite) if depth == 0 else ():
            report("plan", test.id())
        depth += 1
        try:
            return run_suite(suite, *arguments, **keywords)
        finally:
            depth -= 1

    def fail(test: Any, error: Any) -> None:
        if error is None:  # a subtest has passed
            return
        if isinstance(test, unittest.TestCase):
            report("fail", test.id(), describe_error(error[1]))
        else:  # its id is such as "setUpClass (module.Class)"
            report("fail group", test.id().partition("(")[2].removesuffix(")"), describe_error(error[1]))

    reactions: dict[str, Callable[..., None]] = {
        "startTest": lambda test: begin_test(test.id()),
        "stopTest": lambda test: report("end", test.id()),
        "addError": fail,
        "addFailure": fail,
        "addSubTest": lambda test, _, error: fail(test, error),
        "addSkip": lambda test, reason: report("skip", test.id(), reason),
        "addUnexpectedSuccess": lambda test: report("fail", test.id(), "it was expected to fail"),
    }
    setattr(unittest.TestSuite, "run", run)  # noqa: B010 - mypy refuses the assignment
    for name, reaction in reactions.items():
        setattr(unittest.TestResult, name, _with_reaction(getattr(unittest.TestResult, name), reaction))


def _with_reaction(method: Callable[..., None], reaction: Callable[..., None]) -> Callable[..., None]:
    def wrapped(result: unittest.TestResult, *arguments: Any) -> None:
        reaction(*arguments)
        method(result, *arguments)

    return wrapped


def _tests_in(suite: unittest.TestSuite) -> Iterator[unittest.TestCase]:
    for member in suite:
        if isinstance(member, unittest.TestSuite):
            yield from _tests_in(member)
        elif member is not None:
            yield member
