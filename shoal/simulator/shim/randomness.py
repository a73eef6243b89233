"""Replaces what is random: os.urandom, and with it random, secrets and uuid. It follows from the seed."""

from __future__ import annotations

import _random
import os
import posix
import sys
from typing import Any

_rng = _random.Random(0)
_library_rng = _random.Random(0)
"""How much OpenSSL and SQLite draw depends on their versions. That does not move the program's numbers."""


def urandom(size: int) -> bytes:
    """See os.urandom."""
    if size < 0:
        raise ValueError("negative argument not allowed")
    return _rng.getrandbits(8 * size).to_bytes(size, "big") if size else b""


def for_libraries(size: int) -> bytes:
    """Return random bytes for a library in C."""
    return _library_rng.getrandbits(8 * size).to_bytes(size, "big")


class Random(_random.Random):
    """Replaces _random.Random, the base of random.Random. Without a seed, C would ask the kernel for one."""

    __module__ = "_random"

    def __init__(self, seed: Any = None) -> None:
        Random.seed(self, seed)

    def seed(self, n: Any = None, /) -> None:
        """See random.seed."""
        super().seed(_rng.getrandbits(256) if n is None else n)


def install() -> None:
    """Replace the system's random numbers. The module random may not be imported before."""
    for module in (os, posix):
        vars(module).update(urandom=urandom, getrandom=lambda size, flags=0: urandom(size))
    sys.modules["_uuid"] = None  # type: ignore[assignment]  # uuid1 reads the machine's clock there
    _random.Random = Random  # type: ignore[misc]
    import random  # noqa: F401 - once for all programs


def begin(seed: str) -> int:
    """Begin with the seed of this run of the program. Return a number for the choices between threads."""
    import random

    _rng.seed(int.from_bytes(seed.encode(), "big"))
    _library_rng.seed(int.from_bytes(f"{seed}/libraries".encode(), "big"))
    random.seed(_rng.getrandbits(256))
    return _rng.getrandbits(64)
