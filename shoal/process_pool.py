"""Plays many seeds on all processors.

Each processor has a process of its own. A world and the programs of its containers take turns, so they stay
together on one processor: free to move, they would wait for each other's caches.
"""

from __future__ import annotations

import multiprocessing
import os
import threading
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Executor, ProcessPoolExecutor
from concurrent.futures.process import BrokenProcessPool
from contextlib import contextmanager
from functools import partial
from itertools import chain, cycle, islice
from multiprocessing.queues import SimpleQueue
from typing import TypeVar

from shoal.node.errors import Failed

Outcome = TypeVar("Outcome")
AHEAD = 16
"""How many seeds each processor can be ahead of the one that is yielded next."""
AHEAD_ELSEWHERE = 1024
"""The same for all machines of a cluster together."""
SAFE_PATH = "PYTHONSAFEPATH"
_playing = threading.Lock()
_starting = threading.Lock()


def play_seeds(play: Callable[[int], Outcome], seeds: Iterable[int], processes: int = 0) -> Iterator[Outcome]:
    """Play each seed, and yield the outcomes in the order of the seeds: the first failure is always the same.

    ``play`` goes to other processes: it is a function of a module, or a functools.partial of one.
    Without ``processes``, each processor has one. Who needs no more outcomes closes the iterator.
    Raises Failed if one of them is killed.
    """
    later = iter(seeds)
    first = list(islice(later, processes or len(processors_for())))
    workers = max(1, len(first))
    context = multiprocessing.get_context("spawn")
    with safe_imports():
        free: SimpleQueue[int] = context.SimpleQueue()
        pool = ProcessPoolExecutor(workers, context, initializer=_start_worker, initargs=(free,))
        try:
            for _ in range(workers):
                pool.submit(int)  # a pool starts a process only for work
        finally:
            for processor in processors_for(workers):  # only now can they become idle
                free.put(processor)
    try:
        yield from _in_order(pool, play, chain(first, later), workers * AHEAD)
    except BrokenProcessPool:
        raise Failed(
            "a process that plays seeds was killed, perhaps because the machine has too little memory: "
            "play on fewer processors, as in `taskset --cpu-list 0 ...`"
        ) from None
    finally:
        pool.shutdown(wait=True, cancel_futures=True)


def play_seeds_on(
    machines: Executor, play: Callable[[int], Outcome], seeds: Iterable[int]
) -> Iterator[Outcome]:
    """Do the same on other machines (dask_pool.py)."""
    return _in_order(machines, partial(_alone, play), seeds, AHEAD_ELSEWHERE)


def processors_for(workers: int = 0) -> list[int]:
    """Return the processor of each worker, round robin. By default there is one worker for each."""
    allowed = sorted(os.sched_getaffinity(0))
    return list(islice(cycle(allowed), workers or len(allowed)))


def _in_order(
    pool: Executor, play: Callable[[int], Outcome], seeds: Iterable[int], ahead: int
) -> Iterator[Outcome]:
    waiting = iter(seeds)
    begun = deque(pool.submit(play, seed) for seed in islice(waiting, ahead))
    while begun:
        outcome = begun.popleft().result()
        begun.extend(pool.submit(play, seed) for seed in islice(waiting, 1))
        yield outcome


def _alone(play: Callable[[int], Outcome], seed: int) -> Outcome:
    """Play one seed at a time in a worker with several threads: its worlds share their fork server."""
    with _playing:
        return play(seed)


def _start_worker(free: SimpleQueue[int]) -> None:
    """Pin this process, and those that it starts, to one processor."""
    end_with_parent()
    os.sched_setaffinity(0, {free.get()})


@contextmanager
def safe_imports() -> Iterator[None]:
    """Let children of multiprocessing that start here import nothing from the current folder.

    They start with `python -c`, which would take a student's random.py for Python's own.
    """
    with _starting:
        is_set = SAFE_PATH in os.environ
        os.environ.setdefault(SAFE_PATH, "1")
        try:
            yield
        finally:
            if not is_set:
                del os.environ[SAFE_PATH]


def end_with_parent() -> None:
    """End this child of multiprocessing when its parent ends, also if that is killed."""
    os.environ.pop(SAFE_PATH, None)  # users' programs do import the files beside them
    parent = multiprocessing.parent_process()
    assert parent is not None, "multiprocessing has started this process"

    def watch() -> None:
        parent.join()
        os._exit(1)

    threading.Thread(target=watch, daemon=True).start()
