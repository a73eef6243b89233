"""Says what a Redis command does if it is executed again."""

import re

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
_CALLED = re.compile(rb"""\bp?call\s*\(\s*(?:['"]([\w.]+)['"])?""")
_GUARDS = names("EXISTS HEXISTS HSETNX SADD SETNX SISMEMBER NX")
_QUOTED_WORD = re.compile(rb"""['"](\w+)['"]""")
_CONDITION = re.compile(rb"\b(if|while|until|and|or|assert)\b")


def repeat_of_command(command: str, *, is_effect_unknown: bool) -> Repeat:
    """Classify a write by its name. A published message is not stored, so only its receivers can add."""
    if command in _ADDS:
        return "adds"
    if command in COUNTS_NEW_MEMBERS or command in SETS_ITS_KEY:
        return "keyed"
    return "unknown" if is_effect_unknown or command in SCRIPTS else "same"


def repeat_of_script(script: bytes) -> Repeat:
    """Classify a Lua script by the commands that it calls."""
    called = {name.upper().decode() for name in _CALLED.findall(script)}
    if not called or "" in called:
        return "unknown"
    if called.isdisjoint(_ADDS):
        return "same"
    return "unknown" if _CONDITION.search(script) else "adds"


def skips_known_arguments(script: bytes) -> bool:
    """Return whether a script has a condition, and asks whether a key or a member is already there."""
    words = {word.upper().decode() for word in _QUOTED_WORD.findall(script)}
    return bool(_CONDITION.search(script)) and not words.isdisjoint(_GUARDS)
