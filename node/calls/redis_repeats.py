"""Says what a Redis command does if it is executed again."""

import re
from collections.abc import Hashable, Sequence

from ..model.call_protocols import Repeat
from .redis_commands import names

SCRIPTS = names("EVAL EVALSHA FCALL")
_ADDS = names("""
    APPEND DECR DECRBY HINCRBY HINCRBYFLOAT INCR INCRBY INCRBYFLOAT INCREX LINSERT LMOVE LMPOP LPOP LPUSH
    LPUSHX RPOP RPOPLPUSH RPUSH RPUSHX SPOP XADD ZINCRBY ZMPOP ZPOPMAX ZPOPMIN
    JSON.ARRAPPEND JSON.ARRINSERT JSON.ARRPOP JSON.NUMINCRBY JSON.NUMMULTBY JSON.STRAPPEND JSON.TOGGLE
    TS.DECRBY TS.INCRBY CMS.INCRBY
""")
COUNTS_NEW_MEMBERS = names("GEOADD HSET HSETNX SADD ZADD")
SETS_ITS_KEY = names("HMSET JSON.SET SET SETNX")
REMOVES_BY_POSITION = names("LTRIM ZREMRANGEBYRANK")
_PUSHES = names("LPUSH LPUSHX RPUSH RPUSHX")
MOVES_VALUES = _PUSHES | {"LREM"}
_ORDER: tuple[Repeat, ...] = ("", "same", "unknown", "adds")
_REMEMBERED_MAX = 64
_CALLED = re.compile(r"""\bp?call\s*\(\s*(?:['"]([\w.]+)['"]\s*,?([^()]*))?""")
"""Matches the name of a script's command, and its arguments up to the next bracket."""
_GUARDS = names("EXISTS HEXISTS HSETNX SADD SETNX SISMEMBER NX")
_QUOTED_WORD = re.compile(rb"""['"](\w+)['"]""")
_CONDITION = re.compile(rb"\b(if|while|until|and|or|assert)\b")


def repeat_of_command(command: str, arguments: Sequence[str], *, is_effect_unknown: bool) -> Repeat:
    """Classify a write. A published message is not stored, so only its receivers can add."""
    if command in _ADDS:
        return "adds"
    if command in COUNTS_NEW_MEMBERS or command in SETS_ITS_KEY:
        return "keyed"
    if is_effect_unknown or command in SCRIPTS or _removes_next_items(command, arguments):
        return "unknown"
    return "same"


def _removes_next_items(command: str, arguments: Sequence[str]) -> bool:
    """Return whether a command removes items by position, so that others take their place."""
    if command not in REMOVES_BY_POSITION:
        return False
    try:
        start, stop = map(int, arguments[1:3])
    except ValueError:  # a script computes them
        return True
    if command == "LTRIM":
        return start > 0 or stop < -1
    return (start < 0) == (stop < 0)


def plain_name(command: str, arguments: Sequence[str]) -> str:
    """Return a command's name, and SETNX for a SET that keeps an existing value."""
    return "SETNX" if command == "SET" and "NX" in map(str.upper, arguments) else command


class WriteSequence:
    """Classifies the writes of a transaction or a script as a whole."""

    def __init__(self) -> None:
        self.repeat: Repeat = ""
        self._replaced: set[Hashable] = set()
        """The keys that it has deleted or set, so that adding to them has the same result each time."""
        self._removed: set[tuple[Hashable, Hashable]] = set()
        """The values that it has taken out of lists, so that pushing them only moves them."""

    def add(self, command: str, key: Hashable, values: Sequence[Hashable], repeat: Repeat) -> None:
        """Take the next write. ``values`` stand for the arguments after its key."""
        if len(self._replaced) + len(self._removed) < _REMEMBERED_MAX:
            if command in ("DEL", "UNLINK", "SET"):
                self._replaced.add(key)
            elif command == "LREM" and values:
                self._removed.add((key, values[-1]))
        is_move = command in _PUSHES and values and all((key, value) in self._removed for value in values)
        if repeat == "keyed" or key in self._replaced or is_move:
            repeat = "same"
        self.repeat = max(self.repeat, repeat, key=_ORDER.index)


def repeat_of_script(script: bytes) -> Repeat:
    """Classify a Lua script by the commands that it calls. Equal expressions count as equal arguments."""
    writes = WriteSequence()
    has_condition = bool(_CONDITION.search(script))
    for name, text in _CALLED.findall(script.decode("latin-1")):
        if not name:
            return "unknown"
        command = name.upper()
        arguments = [argument.strip(" \t\r\n'\"") for argument in text.split(",")]
        repeat = repeat_of_command(command, arguments, is_effect_unknown=False)
        if has_condition and repeat == "adds":
            return "unknown"
        writes.add(plain_name(command, arguments), arguments[0], arguments[1:], repeat)
    return writes.repeat or "unknown"


def skips_known_arguments(script: bytes) -> bool:
    """Return whether a script has a condition, and asks whether a key or a member is already there."""
    words = {word.upper().decode() for word in _QUOTED_WORD.findall(script)}
    return bool(_CONDITION.search(script)) and not words.isdisjoint(_GUARDS)
