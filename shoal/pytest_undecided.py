"""Tells the pytest tests that are undecided from those that have failed.

An undecided verdict is false, so `assert verdict` raises the same AssertionError as for a failed one. The
difference is in the asserted value, which is still in the frame that has raised the error.
"""

import ast
import linecache
import re
import traceback
from types import FrameType

from shoal.judge.by_model.terms import ModelVerdict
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
    values = _false_values(frame, line)
    return bool(values) and all(_is_undecided_verdict(value) for value in values)


def _is_undecided_verdict(value: object) -> bool:
    return _decision_of(value) is Decision.UNDECIDED


def _decision_of(value: object) -> Decision | None:
    verdict = value.verdict if isinstance(value, ModelVerdict) else value
    return verdict.decision if isinstance(verdict, Verdict) else None


def _false_values(frame: FrameType, line: int) -> list[object]:
    """Return the values that have made the `assert` in a line fail, or none if they are unknown."""
    computed = {
        int(found[1]): value
        for name, value in frame.f_locals.items()
        if (found := _INTERMEDIATE_VALUE.fullmatch(name)) and value is not None
    }
    variables = {**frame.f_globals, **frame.f_locals}
    match _asserted_expression(frame, line):
        case ast.Name(id=name):
            return [variables.get(name)]
        case ast.BoolOp():  # pytest numbers the result of `and` and `or` before their operands
            return [computed.get(0)]
        case ast.Call(func=ast.Name(id="all"), args=[ast.Name(id=name)]):
            return _unpassed_items(variables.get(name))
        case ast.Call(func=ast.Name(id="all"), args=[ast.List() | ast.ListComp()]) if computed:
            return _unpassed_items(computed[min(computed)])
        case ast.Attribute() | ast.Await() | ast.Call() | ast.Subscript() if computed:
            return [computed[max(computed)]]
    return []


def _unpassed_items(items: object) -> list[object]:
    """Return the items of a list or tuple that are not passed verdicts. A generator is used up by now."""
    if not isinstance(items, list | tuple):
        return []
    return [item for item in items if _decision_of(item) is not Decision.RIGHT]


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
