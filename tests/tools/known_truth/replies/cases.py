"""Draws a store with one planted mistake in its replies, and the right twin of that store."""

import math
import random
from dataclasses import dataclass, replace

from shoal.databases.catalog import SYSTEMS

PAIRS = [
    (system, model)
    for system in SYSTEMS
    if system != "http" and not SYSTEMS[system].fork_of
    for model in SYSTEMS[system].models
]
"""Each driver with each of its models. A fork, such as MariaDB, builds on its origin's driver."""
WRONG_VALUES: dict[str, tuple[bytes | None, str]] = {
    "a wrong number": (b"987654321", "987654321"),
    "a negative number": (b"-987654", "-987654"),
    "other bytes": (b"a\0b", r"'a\x00b'"),
    "invalid UTF-8": (b"ab\xff", "'ab"),
    "empty": (b"", "''"),
    "NULL": (None, "NULL"),
    "a float": (b"N.0", ".0"),
    "a boolean": (b"true", "rue"),
    "a list": (b"[N]", "["),
    "a quoted number": (b'"N"', "'"),
    "a huge value": (b"9" * 5000, "9999..."),
    "leading zeros": (b"00N", "'00"),
    "a space": (b" N", "' "),
    "a sign": (b"+N", "'+"),
    "a newline": (b"N\n", r"\n'"),
    "an underscore": (b"0_N", "'0_"),
    "other digits": ("\N{ARABIC-INDIC DIGIT ONE}".encode(), "\N{ARABIC-INDIC DIGIT ONE}"),
    "markup": (b"[red]<b>{0}", "'[red]<b>{0}'"),
}
"""What a wrong store sends, and a text that the finding must show. N stands for the right value."""
GARBLED = "a reply out of protocol"
FAULTS = ("a cut reply", "an error")
ONCE, A_WHILE, FOR_GOOD = 1, 3, math.inf


@dataclass(frozen=True)
class Case:
    system: str
    model: str
    reply: str = ""
    """One of WRONG_VALUES or FAULTS, or GARBLED; "" if all replies are intact."""
    place: str = "run"
    """Where it begins: in the first read, run, cas, aborted transaction, checkup or final read."""
    times: float = ONCE
    seed: int = 0


def places_of(system: str, model: str) -> list[str]:
    places = ["run", "final"]
    if model not in ("register", "cas-register"):
        places.append("first")
    if model in ("set", "log"):
        places.append("checkup")
    if model == "cas-register" and system in ("consul", "nats", "zookeeper"):  # the others compare themselves
        places += ["cas", "cas"]
    if model == "list-append":
        places += ["aborted", "aborted"]
    return places


def can_send(system: str, model: str, reply: str) -> bool:
    """Return False for a NULL that means an absent key, or that would be an empty text in this protocol."""
    if reply != "NULL":
        return True
    return model in ("set", "log") if system == "redis" else system not in ("consul", "etcd", "nats")


def drawn(seed: int) -> tuple[Case, Case]:
    """Return a wrong store and its right twin. Consecutive seeds go through all drivers and models."""
    rng = random.Random(seed)
    system, model = PAIRS[seed % len(PAIRS)]
    replies = [*WRONG_VALUES, *["a wrong number", "NULL", GARBLED] * 2]
    reply = rng.choice([reply for reply in replies if can_send(system, model, reply)])
    place, times = rng.choice(places_of(system, model)), rng.choice((ONCE, A_WHILE, FOR_GOOD))
    wrong = Case(system, model, reply, place, times, seed)
    # A store that never answers cannot pass. So a lasting fault begins in the run, and ends with it.
    times = times if place == "run" else min(times, A_WHILE)
    return wrong, replace(wrong, reply=rng.choice(FAULTS), times=times)
