"""Decides from a workload command's exit code and output whether its operation succeeded.

Exit code 0 is not enough: redis-cli exits with 0 after an error reply, and psql after it has given up waiting
for a standby. So a write must print a known acknowledgement such as "OK", or match the user's `ok` pattern.
An operation has failed only if it matches the user's `failed` pattern, or is a rejected conditional write.
Any other outcome is unknown.
"""

import re
from typing import Any, NamedTuple

from shoal.databases.catalog import strip_shell_notices
from shoal.judge import Outcome
from shoal.judge.printed import compile_pattern
from shoal.scenario.schema.background import ScenarioCommand
from shoal.scenario.workload_models.base import Shape

INTERRUPTED = 124
"""Exit codes from here up: `timeout` ended the command, it could not start, or a signal killed it."""
HTTP_STATUSES = range(100, 600)
_COUNT = r"[1-9][0-9]{0,17}"
_ACKNOWLEDGEMENT = re.compile(
    rf"OK|ok|SUCCESS|true|t|(\(integer\) |INSERT 0 |UPDATE |DELETE |MERGE )?{_COUNT}|BEGIN|COMMIT|SET"
    r"|START TRANSACTION"
)
_REFUSAL = re.compile(r"FAILURE|false|f|\(nil\)|(\(integer\) |INSERT 0 |UPDATE |DELETE )?0")
_ERROR = re.compile(r"^[A-Z]{3,}:? +[A-Za-z]|(?i:\b(error|fatal|refused|timeout|timed out)\b)", re.MULTILINE)
"""Matches an error message. Those of Redis and PostgreSQL begin with a word in capitals."""
_WARNING = re.compile(
    r"(?i)error|exception|\b(warn|fail|cannot|can't|unable|partial|truncat|incomplete|reset|broken|closed|lost)"
    r"|\b(no|not|unavailable|unreachable)\b"
)
"""Matches a message that may or may not make an answer void. The user's `ok` decides."""
_NUMBER = re.compile(r"-?[0-9]{1,18}")
_SEPARATORS = re.compile(r'[\s,\[\]"]+')
_ARRAY = re.compile(r"\{([0-9,]+)\}\s*")
"""Matches an array of PostgreSQL."""
_NOTHING = ("(nil)", "null", "NULL", "(empty array)")


class OperationReply(NamedTuple):
    """The outcome of an operation, and the result of a read."""

    outcome: Outcome
    result: Any = None
    is_unreadable: bool = False
    """The command exited with 0, and its output is neither a response nor an error message."""
    is_refusal: bool = False
    """Whether the system has explicitly rejected a conditional write."""
    number: int = 0
    """The acknowledgement, if it is a bare number."""


class NumericReplyValidator:
    """Decides whether a bare number that a write command prints confirms the write.

    The number may be a count, such as the new length of a list, but also an HTTP status or an error code. A
    count grows by one per write. After one number that does not fit, numbers above 1 confirm no more writes.

    Set ``are_usual`` if writes normally print counts: then only numbers like HTTP statuses are doubted.
    ``servers`` is the number of servers, each of which may print the same count once.
    """

    def __init__(self, *, are_usual: bool, servers: int) -> None:
        self.unconfirmed = 0
        """The writes that were begun, and not confirmed."""
        self._are_usual, self._servers = are_usual, servers
        self._highest = self._last = self._repeats = 0
        self._are_counts = True

    def validate_reply(self, reply: OperationReply) -> OperationReply:
        """Return a write's reply, with an unknown outcome if the number in it may be an error code.

        A number confirms the write only if it is plausible as a count, such as the new length of a list.
        """
        if reply.outcome is not Outcome.OK:
            return reply
        number = reply.number
        self._repeats = self._repeats + 1 if number == self._last else 1
        self._last = number
        if not self._is_plausible_write_count(number):
            self._are_counts = False
        if number > 1 and not self._are_counts:
            return OperationReply(Outcome.UNKNOWN, is_unreadable=True)
        self._highest = max(self._highest, number)
        self.unconfirmed -= 1
        return reply

    def _is_plausible_write_count(self, number: int) -> bool:
        is_too_high = number > self._highest + self.unconfirmed
        if self._are_usual:
            return not (is_too_high and number in HTTP_STATUSES)
        return not is_too_high and self._repeats <= self._servers


def interpret_reply(
    shape: Shape, command: ScenarioCommand, code: int, stdout: str, stderr: str = ""
) -> OperationReply:
    """Interpret a command's exit code and output. ``code`` is negative if it has no exit code.

    The answer is on stdout, or on stderr if stdout is empty. Otherwise stderr is only searched for errors and
    warnings.
    """
    if not 0 <= code < INTERRUPTED:
        return OperationReply(Outcome.UNKNOWN)
    stdout = strip_shell_notices(stdout)
    text, aside = (stdout, stderr) if stdout.strip() else (stderr or stdout, "")
    is_ok = bool(command.ok_pattern and _output_matches_pattern(command.ok_pattern, stdout, stderr))
    if command.failed_pattern and _output_matches_pattern(command.failed_pattern, stdout, stderr):
        return OperationReply(Outcome.UNKNOWN if is_ok and not code else Outcome.FAILED)
    if code or (command.ok_pattern and not is_ok):
        return OperationReply(Outcome.UNKNOWN)
    if not is_ok and (_ERROR.search(aside) or _WARNING.search(aside)):
        return OperationReply(Outcome.UNKNOWN, is_unreadable=not _ERROR.search(aside))
    if shape in ("value", "values"):
        reply = _parse_read_reply(shape, command, text)
        if reply and not reply.result and aside.strip() and not is_ok:
            reply = None  # a pipeline prints 0 or nothing after any error
    else:
        reply = OperationReply(Outcome.OK) if is_ok else _parse_write_reply(shape, text)
    return reply or OperationReply(Outcome.UNKNOWN, is_unreadable=not _ERROR.search(text))


def mentions_error(text: str) -> bool:
    """Return whether a reply contains the word "error", ignoring case."""
    return "error" in text.lower()


def _output_matches_pattern(pattern: str, stdout: str, stderr: str) -> bool:
    texts = (stdout, stderr) if stdout and stderr else (stdout or stderr,)
    return any(map(compile_pattern(pattern, by_line=True, groups_max=None).search, texts))


def _parse_write_reply(shape: Shape, text: str) -> OperationReply | None:
    lines = [line.strip() for line in text.splitlines() if line.strip()]
    # An empty line is not the same as no output: it is how redis-cli prints nil.
    if all(map(_ACKNOWLEDGEMENT.fullmatch, lines)) and (lines or (shape == "write" and not text)):
        return OperationReply(Outcome.OK, number=max(map(int, filter(_NUMBER.fullmatch, lines)), default=0))
    if lines == ["ROLLBACK"]:  # PostgreSQL's answer to the commit of a transaction that it has aborted
        return OperationReply(Outcome.FAILED)
    if shape == "conditional" and text and len(lines) <= 1 and all(map(_REFUSAL.fullmatch, lines)):
        return OperationReply(Outcome.FAILED, is_refusal=True)
    return None


def _parse_read_reply(shape: Shape, command: ScenarioCommand, text: str) -> OperationReply | None:
    if not text.strip() or text.strip() in _NOTHING:
        words = []
    elif command.values:
        pattern = compile_pattern(command.values, by_line=True)
        words = [found.group(pattern.groups) or "" for found in pattern.finditer(text)]
        if not command.ok_pattern and (not words or _ERROR.search(text)):
            return None  # an error reply would look like an empty or a short result
    else:
        array = _ARRAY.fullmatch(text)
        words = [word for word in _SEPARATORS.split(array[1] if array else text) if word]
    if not all(map(_NUMBER.fullmatch, words)) or (shape == "value" and len(words) > 1):
        return None
    numbers = tuple(map(int, words))
    return OperationReply(Outcome.OK, numbers if shape == "values" else next(iter(numbers), None))
