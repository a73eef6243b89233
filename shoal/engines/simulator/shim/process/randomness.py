"""Replaces os.urandom with a seeded rng, which makes random, secrets and uuid deterministic."""

from __future__ import annotations

import _random
import os
import posix
import sys
from typing import Any

_rng = _random.Random(0)
_library_rng = _random.Random(0)
"""A separate rng for OpenSSL and SQLite. How much they draw varies by version, and must not affect `_rng`."""


def urandom(size: int) -> bytes:
    """Replace os.urandom: return bytes from the seeded rng."""
    if size < 0:
        raise ValueError("negative argument not allowed")
    return _rng.getrandbits(8 * size).to_bytes(size, "big") if size else b""


def random_bytes_for_c_library(size: int) -> bytes:
    """Return seeded random bytes for a C library."""
    return _library_rng.getrandbits(8 * size).to_bytes(size, "big")


class Random(_random.Random):
    """Replaces _random.Random, the base of random.Random, whose default seed would come from the kernel."""

    __module__ = "_random"

    def __init__(self, seed: Any = None) -> None:
        Random.seed(self, seed)

    def seed(self, n: Any = None, /) -> None:
        """Seed the generator with ``n``, or from the program's seeded rng if it is None."""
        super().seed(_rng.getrandbits(256) if n is None else n)


def install() -> None:
    """Patch the sources of randomness. The module random must not have been imported yet."""
    for module in (os, posix):
        vars(module).update(urandom=urandom, getrandom=lambda size, flags=0: urandom(size))
    sys.modules["_uuid"] = None  # type: ignore[assignment]  # uuid1 reads the machine's clock there
    _random.Random = Random  # type: ignore[misc]
    import random  # noqa: F401 - once for all programs


def seed_rngs(seed: str) -> int:
    """Seed the program's sources of randomness: os.urandom, the random module, and those of C libraries.

    Return a further seed, from which the shim chooses the order in which threads run.
    """
    import random

    _rng.seed(int.from_bytes(seed.encode(), "big"))
    _library_rng.seed(int.from_bytes(f"{seed}/libraries".encode(), "big"))
    random.seed(_rng.getrandbits(256))
    return _rng.getrandbits(64)
