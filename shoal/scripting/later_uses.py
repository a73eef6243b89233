"""Tells whether a script goes on to use an object after the `with` block that is ending.

A variable outlives its block, so a reference alone does not show that. The answer comes from the bytecode of
the block's function: a variable counts if it is read again before it is overwritten.
"""

import dis
import inspect
import itertools
from collections.abc import Iterator
from types import FrameType

_VARIABLE_KINDS = ("FAST", "NAME", "GLOBAL", "DEREF")


def is_used_after_block(target: object) -> bool:
    """Return whether the script reads or returns a variable that is ``target``, or that directly holds it."""
    frame = inspect.currentframe()
    while frame and str(frame.f_globals.get("__name__")).partition(".")[0] in ("shoal", "contextlib"):
        frame = frame.f_back
    if frame is None:
        return False
    variables = {**frame.f_globals, **frame.f_locals}
    return any(_holds(variables.get(name), target) for name in _variables_read_later(frame))


def _variables_read_later(frame: FrameType) -> Iterator[str]:
    overwritten = set()
    for instruction, following in itertools.pairwise(dis.get_instructions(frame.f_code)):
        is_returned = following.opname == "SWAP"  # `return load` keeps its value below the block's exit
        for action, name in _variable_accesses(instruction):
            if action != "LOAD":
                if instruction.offset > frame.f_lasti:
                    overwritten.add(name)
            elif name not in overwritten and (instruction.offset > frame.f_lasti or is_returned):
                yield name


def _variable_accesses(instruction: dis.Instruction) -> list[tuple[str, str]]:
    """Return each (LOAD, STORE or DELETE; variable) of an instruction. STORE_FAST_LOAD_FAST has two."""
    words = instruction.opname.split("_")
    actions = [action for action, kind in itertools.pairwise(words) if kind in _VARIABLE_KINDS]
    names = instruction.argval if isinstance(instruction.argval, tuple) else (instruction.argval,)
    return list(zip(actions, names, strict=False))


def _holds(value: object, target: object) -> bool:
    if isinstance(value, list | tuple | set):
        members = list(value)
    elif isinstance(value, dict):
        members = list(value.values())
    else:
        members = list(getattr(value, "__dict__", {}).values())
    return any(member is target for member in (value, *members))
