"""Keeps a search from playing ahead of a failure, after which it probably ends.

A run is cancelled by ending its guest. That loses the snapshot, which the runs for the cause need.
"""

import threading
from collections.abc import Callable, Generator, Iterable
from concurrent.futures import CancelledError, ThreadPoolExecutor

from shoal.engines.search.pools.process_pool import play_in_seed_order
from shoal.report.seeds import HasVerdict

AHEAD = 2
"""How many seeds per thread may be submitted ahead of the one that is yielded next."""


def play_seeds_in_threads[Seed, Run: HasVerdict](
    play: Callable[[Seed, threading.Event], Run],
    seeds: Iterable[Seed],
    threads: int,
    on_wait: Callable[[Seed], None] | None = None,
) -> Generator[Run]:
    """Yield the seeds' results in order. After a failure, no later seed begins until the caller goes on.

    ``play`` gets a seed, and an event that is set when the caller has closed the generator. ``on_wait``
    regularly gets the seed whose result is awaited.
    """
    pool, cancelled, changed = ThreadPoolExecutor(threads), threading.Event(), threading.Condition()
    submitted: dict[int, Seed] = {}  # seeds by their position, since they may come in any order
    unseen_failures: set[int] = set()

    def positions() -> Generator[int]:
        for position, seed in enumerate(seeds):
            submitted[position] = seed
            yield position

    def play_in_turn(position: int) -> Run:
        with changed:
            changed.wait_for(lambda: cancelled.is_set() or all(position < other for other in unseen_failures))
        if cancelled.is_set():
            raise CancelledError
        result = play(submitted[position], cancelled)
        if result.verdict.findings:
            with changed:
                unseen_failures.add(position)
        return result

    def report_wait(position: int) -> None:
        if on_wait is not None:
            on_wait(submitted[position])

    results = play_in_seed_order(pool, play_in_turn, positions(), AHEAD * threads, report_wait)
    try:
        for position, result in enumerate(results):
            del submitted[position]
            yield result
            with changed:
                unseen_failures.discard(position)
                changed.notify_all()
    finally:
        with changed:
            cancelled.set()
            changed.notify_all()
        pool.shutdown(cancel_futures=True)
