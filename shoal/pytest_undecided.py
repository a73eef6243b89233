"""Tells the pytest tests that are undecided from those that have failed.

An undecided verdict is false, so `assert verdict` raises the same AssertionError as for a failed one. The
difference is in the asserted value, which is still in the frame that has raised the error.
"""

import ast
import linecache
import re
import traceback
from types import FrameType

from shoal.judge.verdict import Decision, Undecided, Verdict

_INTERMEDIATE_VALUE = re.compile(r"@py_assert(\d+)")
"""The variables in which pytest keeps the values that it needs to explain a failed `assert`."""


def is_undecided(error: BaseException | None) -> bool:
    """Return whether an error is Undecided, or comes from an ``assert`` of an undecided verdict."""
    if isinstance(error, Undecided):
        return True
    if not isinstance(error, AssertionError):
        return False
    *_, (frame, line) = traceback.walk_tb(error.__traceback__)
    value = _asserted_value(frame, line)
    return isinstance(value, Verdict) and value.decision is Decision.UNDECIDED


def _asserted_value(frame: FrameType, line: int) -> object:
    """Return the false value of the `assert` in a line, or None if it is unknown or cannot be a verdict."""
    computed = {
        int(found[1]): value
        for name, value in frame.f_locals.items()
        if (found := _INTERMEDIATE_VALUE.fullmatch(name)) and value is not None
    }
    match _asserted_expression(frame, line):
        case ast.Name(id=name):
            return frame.f_locals.get(name, frame.f_globals.get(name))
        case ast.BoolOp():  # pytest numbers the result of `and` and `or` before their operands
            return computed.get(0)
        case ast.Attribute() | ast.Await() | ast.Call() | ast.Subscript() if computed:
            return computed[max(computed)]
    return None


def _asserted_expression(frame: FrameType, line: int) -> ast.expr | None:
    source = "".join(linecache.getlines(frame.f_code.co_filename, frame.f_globals))
    try:
        module = ast.parse(source)
    except SyntaxError:  # the file has been edited since its import
        return None
    for node in ast.walk(module):
        if isinstance(node, ast.Assert) and node.lineno <= line <= (node.end_lineno or node.lineno):
            return node.test
    return None
