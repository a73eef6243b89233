"""Recognizes the report that a language's runtime prints when a panic ends a program.

A failed assertion and an uncaught exception count as panics, too. Only the fixed form of the report, its time
and the exit code decide. The message and the type of the exception are merely quoted.

A report need not be the last output: buffered stdout and the output of exit handlers can follow it.
"""

import math
import re
from collections.abc import Callable, Sequence
from typing import NamedTuple

from shoal.node.text import without_terminal_codes
from shoal.testbed.last_error import LENGTH_MAX, LINES_MAX, TimedLine

EXIT_WITHIN_S = 5.0
"""A program that runs for longer than this after a report has survived the error."""
ERROR_LINE_LOST = f"a panic whose report has more than {LINES_MAX} lines"
"""Stands for an error line that the rest of its report has pushed out of the kept lines."""
_ABORTED = (133, 134, 139)
"""The exit codes of abort(). Process 1 ignores SIGABRT, and dies of SIGTRAP or SIGSEGV instead."""
_READ_LENGTH_MAX = 2000

_GO_HEADER = re.compile(r"panic: |fatal error: |SIG(ABRT|BUS|FPE|ILL|SEGV): ")
_GOROUTINE = re.compile(r"goroutine \d+ (gp=.* )?\[.*\]:$")
_GO_LOCATION = re.compile(r"\t.+:\d+( |$)")
_RUST_HEADER = re.compile(r"thread '.*?' (\(\d+\) )?(?P<error>panicked at .+)")
_JAVA_HEADER = re.compile(r'Exception in thread "(?P<thread>.*?)" (?P<error>.+)')
_JAVA_MAIN_FRAME = re.compile(r"\tat \S+\.main\(")
_PYTHON_HEADER = re.compile(r"(?P<group>  \+ Exception Group )?Traceback \(most recent call last\):$")
_PYTHON_FRAME = re.compile(r'[ |]+File ".*", line \d+, in (?P<function>.+)')
_PYTHON_GROUP_MEMBER = re.compile(r" {4,}\| (?P<error>[\w.<>]+(: .*)?)$")
_NODE_LOCATION = re.compile(r"\S.*:\d+$")
_NODE_UNDERLINE = re.compile(r"\s*\^+$|\s{1000,}$")
"""Node.js cuts the underline of a minified source line before it reaches the caret."""
_NODE_VERSION = re.compile(r"Node\.js v\d+\.\d+\.\d+\S*$")


class _ReportForm(NamedTuple):
    """One way in which a runtime reports a panic, and then exits."""

    find_error: Callable[[list[str]], str]
    exit_codes: tuple[int, ...]
    exit_within_s: float = EXIT_WITHIN_S


def find_panic(lines: Sequence[TimedLine], exit_code: int, exited_at: float) -> str:
    """Return the error line of the report with which a program ended, or "" if there is no report.

    ``lines`` holds the program's last non-empty lines, at most LINES_MAX, as (time, text) pairs.
    """
    for form in _FORMS:
        if exit_code not in form.exit_codes:
            continue
        since = exited_at - form.exit_within_s
        recent = [without_terminal_codes(text[:_READ_LENGTH_MAX]) for at, text in lines if at >= since]
        if error := form.find_error(recent):
            return error.strip()[:LENGTH_MAX]
    return ""


def _split_reports(header: re.Pattern[str], lines: list[str]) -> list[tuple[re.Match[str], list[str]]]:
    """Return each match of ``header`` with the lines up to the next match. The latest comes first."""
    reports: list[tuple[re.Match[str], list[str]]] = []
    for line in lines:
        if match := header.match(line):
            reports.append((match, []))
        elif reports:
            reports[-1][1].append(line)
    return reports[::-1]


def _go_error(lines: list[str]) -> str:
    """Find a panic or fatal error of Go. Of nested panics, the first is quoted."""
    reports = _split_reports(_GO_HEADER, lines)
    if not reports:
        return ERROR_LINE_LOST if _is_end_of_goroutine_dump(lines) else ""
    header, body = reports[0]
    goroutines = _split_reports(_GOROUTINE, body)
    if not goroutines:  # GOTRACEBACK=none
        return header.string if header[0] == "panic: " else ""
    _, frames = goroutines[-1]
    # A program that has recovered may imitate the report, but its stack shows the call that has taken it.
    is_logged = frames[:1] == ["runtime/debug.Stack()"]
    return "" if is_logged else header.string


def _is_end_of_goroutine_dump(lines: list[str]) -> bool:
    """Return whether the lines begin in the middle of a dump of goroutines, and mostly consist of it."""
    locations = [number for number, line in enumerate(lines) if _GO_LOCATION.match(line)]
    return (
        len(lines) >= LINES_MAX
        and len(locations) > LINES_MAX // 4
        and locations[0] <= 3
        and any(_GOROUTINE.match(line) for line in lines)
        and "runtime/debug.Stack()" not in lines
    )


def _go_run_error(lines: list[str]) -> str:
    """Find a panic under `go run`, which prints the program's exit code, and exits with 1 itself."""
    return _go_error(lines) if "exit status 2" in lines else ""


def _rust_error(lines: list[str]) -> str:
    """Find a panic of Rust, and quote its place and message."""
    error = ""
    for header, body in _split_reports(_RUST_HEADER, lines):
        error = header["error"]
        if error.endswith(":") and body:  # since Rust 1.73, the message has a line of its own
            error = f"{error} {body[0]}"
        # Unwrapping the result of a panicked thread hides its message, so the report before is quoted.
        if "Any { .. }" not in error:
            break
    return error


def _java_error(lines: list[str]) -> str:
    """Find an uncaught exception of Java's main thread, and quote its root cause.

    The JVM survives the exceptions of all other threads.
    """
    for header, body in _split_reports(_JAVA_HEADER, lines):
        trace = _java_stack_trace(body)
        if header["thread"] == "main" or any(_JAVA_MAIN_FRAME.match(line) for line in trace):
            causes = [line.removeprefix("Caused by: ") for line in trace if not line.startswith("\t")]
            return causes[-1] if causes else header["error"]
    return ""


def _java_stack_trace(lines: list[str]) -> list[str]:
    """Return the frames and causes of the first stack trace in the lines."""
    trace = []
    for line in lines:
        if line.startswith(("\t", "Caused by: ")):
            trace.append(line)
        elif trace:
            break
    return trace


def _java_overflow_error(lines: list[str]) -> str:
    """Find the end of a stack trace that has lost its beginning. A stack overflow prints 1,024 frames."""
    is_cut = len(lines) >= LINES_MAX and all(line.startswith("\tat ") for line in lines[: LINES_MAX // 2])
    return ERROR_LINE_LOST if is_cut else ""


def _python_error(lines: list[str]) -> str:
    """Find a traceback of Python that has reached the top level of the program.

    A traceback begins at the frame that has caught the exception. So one that a function has logged begins in
    that function, while one that the top level has logged looks exactly like an uncaught exception.
    """
    for header, body in _split_reports(_PYTHON_HEADER, lines):
        frames = {number: match for number, line in enumerate(body) if (match := _PYTHON_FRAME.match(line))}
        if not frames or frames[min(frames)]["function"] not in ("<module>", "_run_module_as_main"):
            continue
        if header["group"]:
            errors = [match["error"] for line in body if (match := _PYTHON_GROUP_MEMBER.match(line))]
        else:
            errors = [line for line in body[max(frames) :] if line[:1].strip()]
        return errors[0] if errors else header.string
    return ""


def _node_error(lines: list[str]) -> str:
    """Find a report of Node.js: a location, its source line, an underline, and then the thrown value."""
    for number in reversed(range(3, len(lines))):
        location, _, underline, error = lines[number - 3 : number + 1]
        if _NODE_LOCATION.match(location) and _NODE_UNDERLINE.match(underline):
            return "an uncaught object" if error == "{" else error
    # The dump of an error's fields can be very long. Only its closing brace and the version remain then.
    for number in range(LINES_MAX // 2, len(lines)):
        if lines[number - 1] == "}" and _NODE_VERSION.match(lines[number]):
            return ERROR_LINE_LOST
    return ""


_FORMS = (
    # Rust runs destructors and Java waits for its other threads, which can take any time.
    _ReportForm(_rust_error, (101,), math.inf),
    _ReportForm(_java_error, (1,), math.inf),
    _ReportForm(_rust_error, _ABORTED),
    _ReportForm(_java_overflow_error, (1,)),
    _ReportForm(_go_error, (2, *_ABORTED)),
    _ReportForm(_go_run_error, (1,)),
    _ReportForm(_python_error, (1, 120)),  # 120 if stdout cannot be flushed afterwards
    _ReportForm(_node_error, (1, 7)),  # 7 if the handler of uncaught exceptions has thrown
)
