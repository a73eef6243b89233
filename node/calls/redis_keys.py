"""Finds the first key of a Redis command, and the expiry that the command gives it.

All words are in upper case.
"""

from .redis_commands import COMMANDS, SETUP, SUBSCRIPTIONS, names

_WITHOUT_KEY = (SETUP - {"WATCH"}).union(SUBSCRIPTIONS, names("""
    ACL BGREWRITEAOF BGSAVE CONFIG DBSIZE DEBUG EXEC FAILOVER FLUSHALL FLUSHDB FUNCTION HOTKEYS JSON.DEBUG
    KEYS LASTSAVE LATENCY LOLWUT MIGRATE MODULE PUBLISH PUBSUB REPLCONF REPLICAOF SCAN SHUTDOWN SLAVEOF
    SLOWLOG SPUBLISH SWAPDB TRIMSLOTS TS.MGET TS.MRANGE TS.MREVRANGE TS.QUERYINDEX WAIT WAITAOF
"""))  # fmt: skip
_MODULES_WITH_KEYS = ("JSON.", "TS.", "BF.", "CF.", "CMS.", "TOPK.", "TDIGEST.")
_KEY_IS_SECOND = names("""
    BITOP LMPOP MEMORY MSETEX OBJECT PFDEBUG SINTERCARD XGROUP XINFO ZDIFF ZINTER ZINTERCARD ZMPOP ZUNION
""")
_KEY_COUNT_IS_SECOND = names("EVAL EVAL_RO EVALSHA EVALSHA_RO FCALL FCALL_RO BLMPOP BZMPOP")
_WRITES_SEVERAL_KEYS = names("""
    BLMOVE BLPOP BRPOP BRPOPLPUSH BZPOPMAX BZPOPMIN COPY GEORADIUS GEORADIUSBYMEMBER JSON.MSET LMOVE LMPOP
    MSET MSETEX MSETNX RENAME RENAMENX RPOPLPUSH SMOVE SORT TS.MADD XREADGROUP ZMPOP
""")
_UNITS_PER_SECOND = {"SETEX": 1, "EXPIRE": 1, "PSETEX": 1000, "PEXPIRE": 1000}
_FIRST_OPTION = {"SET": 2, "GETEX": 1}
_ENDS_LIFETIME = names("DEL EXPIRE EXPIREAT GETDEL GETSET PERSIST PEXPIRE PEXPIREAT SET UNLINK")
NEEDS_LATER_ARGUMENTS = names("DEL UNLINK").union(
    _KEY_IS_SECOND, _KEY_COUNT_IS_SECOND, _UNITS_PER_SECOND, _FIRST_OPTION
)
"""The commands whose first argument does not tell all about their keys."""


def find_first_key(command: str, arguments: list[str]) -> int | None:
    """Return the position of the first key among the arguments, if it is known."""
    if command in _WITHOUT_KEY or not (command in COMMANDS or command.startswith(_MODULES_WITH_KEYS)):
        return None
    if command in _KEY_COUNT_IS_SECOND:
        position = 2 if _number_at(arguments, 1) else len(arguments)
    elif command in ("XREAD", "XREADGROUP"):
        position = arguments.index("STREAMS") + 1 if "STREAMS" in arguments else len(arguments)
    else:
        position = 1 if command in _KEY_IS_SECOND else 0
    return position if position < len(arguments) else None


def may_write_other_keys(command: str, arguments: list[str]) -> bool:
    """Return whether a write may change more than its first key."""
    if command in _KEY_COUNT_IS_SECOND:
        return _number_at(arguments, 1) > 1
    return len(arguments) > 1 if command in ("DEL", "UNLINK") else command in _WRITES_SEVERAL_KEYS


def lifetime_of(command: str, arguments: list[str]) -> float:
    """Return the relative expiry in seconds that a command gives its key, or 0."""
    if command in _UNITS_PER_SECOND:
        return _number_at(arguments, 1) / _UNITS_PER_SECOND[command]
    for position in range(_FIRST_OPTION.get(command, len(arguments)), len(arguments)):
        if arguments[position] in ("EX", "PX"):
            return _number_at(arguments, position + 1) / (1 if arguments[position] == "EX" else 1000)
    return 0.0


def ends_lifetime(command: str, arguments: list[str]) -> bool:
    """Return whether a command removes or replaces the expiry that its key had."""
    return command in _ENDS_LIFETIME and {"KEEPTTL", "NX"}.isdisjoint(arguments[2:])


def _number_at(arguments: list[str], position: int) -> int:
    return int(arguments[position]) if position < len(arguments) and arguments[position].isdecimal() else 0
