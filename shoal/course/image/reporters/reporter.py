"""Reports the tests of unittest to the grader, and keeps a submission from replacing the tests' modules.

Each report is a line of JSON in a named pipe, which confined programs cannot see.
"""

import functools
import json
import os
import signal
import subprocess
import sys
import traceback
import unittest
from collections.abc import Callable, Iterator, Sequence
from importlib.machinery import ModuleSpec, PathFinder
from typing import Any

PIPE_VARIABLE, SUBMITTED_VARIABLE = "SHOAL_TEST_REPORTS", "SHOAL_SUBMITTED_FILES"
MESSAGE_CHARACTERS_MAX = 600
"""Keeps a usual line below PIPE_BUF, so that the lines of parallel tests do not mix."""
STDERR_LENGTH_MAX = 200
FOLDER = os.getcwd()
MAIN = vars(sys.modules["__main__"])
"""The namespace of the program that Python starts. A .pth file imports this module before that."""
PLACE_FIELD = "shoal_place"
"""The field of an exception that tells where a confined module has raised it."""


class TookTooLong(BaseException):
    """Ends a test at the grader's signal. As no Exception, it also leaves a loop that retries."""


def report(event: str, test: str = "", message: str = "") -> None:
    """Send one report. ``test`` is a dotted name."""
    if test.partition(".")[0] == "__main__":  # the same name as with `python -m unittest`
        test = test.replace("__main__", os.path.basename(sys.argv[0]).removesuffix(".py"), 1)
    fields = {"event": event, "test": test, "message": message[:MESSAGE_CHARACTERS_MAX]}
    # A message can quote half of a surrogate pair from the student's answer, which is not valid JSON.
    line = json.dumps({key: text.encode(errors="backslashreplace").decode() for key, text in fields.items()})
    pipe = os.open(os.environ[PIPE_VARIABLE], os.O_WRONLY | os.O_APPEND)
    try:
        os.write(pipe, f"{line}\n".encode())
    finally:
        os.close(pipe)


def describe_error(error: BaseException, captured_stderr: str = "") -> str:
    """Return an exception's text, after the last line of the tests that has led to it.

    ``captured_stderr`` is what the test runner has caught, including that of commands that the test ran.
    """
    text = f"{type(error).__name__}: {error}"
    if isinstance(error, subprocess.CalledProcessError) and (stderr := error.stderr or captured_stderr):
        # Its text has only the exit code, which does not say why a docker command has failed.
        decoded = stderr.decode(errors="replace") if isinstance(stderr, bytes) else stderr
        text += f"\n{decoded.strip()[-STDERR_LENGTH_MAX:]}"
    place = getattr(error, PLACE_FIELD, "") or place_of(error)
    return f"{place}\n{text}" if place else text


def place_of(error: BaseException) -> str:
    """Return the last line in the tests' folder that has led to an exception, or ""."""
    for frame in reversed(traceback.extract_tb(error.__traceback__)):
        if _is_in_folder(frame.filename) and not frame.filename.startswith("<"):
            return (
                f"{os.path.relpath(frame.filename, FOLDER)}, line {frame.lineno}: {(frame.line or '')[:150]}"
            )
    return ""


@functools.cache
def _submitted_files() -> frozenset[str]:
    with open(os.environ[SUBMITTED_VARIABLE]) as file:
        return frozenset(json.load(file))


def is_submitted(path: str | os.PathLike[str]) -> bool:
    """Return whether a file is the student's, and not the teacher's."""
    return os.path.abspath(path) in _submitted_files()


def report_load_error(error: BaseException | None) -> None:
    """Report an error that keeps the tests from loading, if it lies in a submitted file.

    A module that is not found may be a package that the lab has forgotten.
    """
    if error is None or isinstance(error, ModuleNotFoundError):
        return
    files = [frame.filename for frame in traceback.extract_tb(error.__traceback__)]
    if isinstance(error, SyntaxError):
        files.append(error.filename or "")
    elif isinstance(error, ImportError):  # the module lacks a name
        files = [error.path or ""]
    if any(map(is_submitted, files)):
        report("fail unloaded", message=describe_error(error))


def _follow_load_errors() -> None:
    make_test, show_error = vars(unittest.loader)["_make_failed_import_test"], sys.excepthook

    def make_failed_test(*arguments: Any) -> Any:
        report_load_error(sys.exception())
        return make_test(*arguments)

    def on_uncaught_error(kind: Any, error: BaseException, frames: Any) -> None:
        if PIPE_VARIABLE in os.environ and not is_submitted(sys.argv[0]):
            report_load_error(error)
        show_error(kind, error, frames)

    vars(unittest.loader)["_make_failed_import_test"] = make_failed_test
    sys.excepthook = on_uncaught_error


def install() -> None:
    """Begin to report. Python calls this at its start, through a .pth file."""
    if PIPE_VARIABLE in os.environ:
        _submitted_files()
        finders: list[Any] = sys.meta_path
        finders.insert(finders.index(PathFinder), _SubmittedModulesLast)
        _skip_submitted_tests()
        _follow_load_errors()
        _follow_unittest()


def is_installed() -> bool:
    """Return whether ``install`` has taken effect in this process."""
    finders: list[Any] = sys.meta_path
    return _SubmittedModulesLast in finders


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


class _SubmittedModulesLast:
    """Keeps a submitted module from hiding a library of the same name."""

    @staticmethod
    def find_spec(name: str, path: Sequence[str] | None = None, _: object = None) -> ModuleSpec | None:
        found = PathFinder.find_spec(name, path)
        if path is not None or found is None or not found.origin or not is_submitted(found.origin):
            return None
        return PathFinder.find_spec(name, [entry for entry in sys.path if not _is_in_folder(entry)])


def _is_in_folder(path: str) -> bool:
    return (os.path.abspath(path) + os.sep).startswith(FOLDER + os.sep)


def _skip_submitted_tests() -> None:
    """Keep unittest's discovery from the student's own tests. It has no public hook for packages."""
    find = vars(unittest.TestLoader)["_find_test_path"]

    def find_unless_submitted(loader: unittest.TestLoader, path: str, *rest: Any, **keywords: Any) -> Any:
        if is_submitted(path) or is_submitted(f"{path}/__init__.py"):
            return None, False
        return find(loader, path, *rest, **keywords)

    setattr(unittest.TestLoader, "_find_test_path", find_unless_submitted)  # noqa: B010 - mypy lacks it


def _follow_unittest() -> None:
    """Wrap the methods that every runner of unittest calls."""
    depth = 0
    run_suite = unittest.TestSuite.run

    def run(suite: unittest.TestSuite, *arguments: Any, **keywords: Any) -> Any:
        nonlocal depth
        if depth == 0:
            for test in _tests_in(suite):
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
