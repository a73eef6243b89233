"""Samples the memory of all processes that a piece of work starts."""

import os
import re
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.tools.bench import cpu

INTERVAL_S = 3
KIB_PER_GIB = 2**20
ENDED = FileNotFoundError, ProcessLookupError


@contextmanager
def sampled_gib() -> Iterator[list[float]]:
    """Yield a list that gets the total PSS of this process's new descendants, every few seconds.

    This process adopts orphans, so daemons and their containers remain its descendants.
    """
    cpu.adopt_orphans()
    samples, is_over = [], threading.Event()
    earlier = _processes()

    def sample() -> None:
        while not is_over.wait(INTERVAL_S):
            samples.append(sum(map(pss_kib, _processes() - earlier)) / KIB_PER_GIB)

    with ThreadPoolExecutor(1) as pool:
        sampling = pool.submit(sample)
        try:
            yield samples
        finally:
            is_over.set()
        sampling.result()


def _processes() -> set[int]:
    while True:
        with suppress(*ENDED):
            return set(cpu.tree(os.getpid()))


def pss_kib(pid: int) -> int:
    """Return the PSS of a process. If it hides that, return its RSS, which is never less."""
    for file, field in ("smaps_rollup", "Pss"), ("status", "VmRSS"):
        with suppress(PermissionError, *ENDED):
            if found := re.search(rf"\n{field}:\s+(\d+)", Path(f"/proc/{pid}/{file}").read_text()):
                return int(found[1])
    return 0
