"""Runs the simulations for many seeds in parallel, with one worker process for each CPU.

Each worker and its child processes are pinned to one CPU. A simulation and the programs in its containers
never run at the same time, so spreading them over CPUs would only add cache misses.

A seed is usually a number, but it can be anything picklable that names a run, as in a sweep.
"""

import gc
import multiprocessing
import os
import signal
import sys
import threading
from collections import deque
from collections.abc import Callable, Generator, Iterable, Iterator
from concurrent.futures import CancelledError, Executor, ProcessPoolExecutor, wait
from concurrent.futures.process import BrokenProcessPool
from contextlib import contextmanager
from ctypes import c_bool
from functools import partial
from itertools import chain, cycle, islice
from multiprocessing.process import BaseProcess
from multiprocessing.queues import SimpleQueue
from multiprocessing.util import Finalize
from types import ModuleType

from shoal.node.errors import Failed
from shoal.system.machine import timeouts

AHEAD = 16
"""How many seeds per worker may be submitted ahead of the one that is yielded next."""
AHEAD_ELSEWHERE = 1024
"""How many seeds may be submitted ahead to a whole Dask cluster."""
INTERRUPTS = signal.SIGINT, signal.SIGTERM, signal.SIGHUP
PROGRESS_S = 1.0
GRACE_S = 2
"""How long workers may take to end by themselves after Ctrl-C or SIGTERM."""
SAFE_PATH = "PYTHONSAFEPATH"
_playing = threading.Lock()
_starting = threading.Lock()


class _Worker:
    """What a worker shares with the process that has started it."""

    is_search_over = c_bool()


def play_seeds[Seed, Outcome](
    play: Callable[[Seed], Outcome],
    seeds: Iterable[Seed],
    processes: int = 0,
    on_wait: Callable[[Seed], None] | None = None,
) -> Generator[Outcome]:
    """Call ``play(seed)`` for each seed in parallel worker processes, and yield the results.

    Results come in the order of ``seeds``, so the first failure is always the same. ``play`` must be
    picklable, such as a module-level function or a functools.partial. By default there is one worker per CPU.
    Close the iterator to stop early. Raises Failed if a worker is killed.
    """
    later = iter(seeds)
    first = list(islice(later, processes or len(assign_cpus())))
    workers = max(1, len(first))
    context = multiprocessing.get_context(_multiprocessing_start_method())
    with _deferred_interrupts(), exclude_cwd_from_child_imports(), _without_main_script(play):
        free: SimpleQueue[int] = context.SimpleQueue()
        is_over = context.RawValue(c_bool)
        pool = ProcessPoolExecutor(workers, context, initializer=_initialize_worker, initargs=(free, is_over))
        try:
            for _ in range(workers):
                pool.submit(int)  # the pool spawns workers only on demand
        finally:
            for processor in assign_cpus(workers):  # blocked until now, so no submit reused an idle worker
                free.put(processor)
    members = list(pool._processes.values())  # after terminate_workers, shutdown would not wait for them
    try:
        yield from play_in_seed_order(
            pool, partial(_play_unless_over, play), chain(first, later), workers * AHEAD, on_wait
        )
    except BrokenProcessPool:
        raise Failed(
            "a process that plays seeds was killed, perhaps because the machine has too little memory: "
            "play on fewer processors, as in `taskset --cpu-list 0 ...`"
        ) from None
    except KeyboardInterrupt:
        _terminate(members)
        raise
    finally:
        is_over.value = True
        try:
            pool.shutdown(wait=True, cancel_futures=True)
        except KeyboardInterrupt:  # the pool could no longer tell its workers to end
            _terminate(members)
            raise


def _terminate(workers: Iterable[BaseProcess]) -> None:
    """Pass on a signal that may have come to this process alone, whose results must not wait for a seed."""
    for worker in workers:
        worker.terminate()


def _play_unless_over[Seed, Outcome](play: Callable[[Seed], Outcome], seed: Seed) -> Outcome:
    """Play a seed in a worker. The pool itself cannot cancel the seeds that it has queued for its workers."""
    if _Worker.is_search_over.value:
        raise CancelledError
    return play(seed)


def play_seeds_on_dask[Seed, Outcome](
    machines: Executor, play: Callable[[Seed], Outcome], seeds: Iterable[Seed]
) -> Generator[Outcome]:
    """Play seeds on a Dask cluster (dask_pool.py), and yield the outcomes in seed order."""
    return play_in_seed_order(machines, partial(_play_one_seed_at_a_time, play), seeds, AHEAD_ELSEWHERE)


def assign_cpus(workers: int = 0) -> list[int]:
    """Assign a CPU to each worker, round robin. By default there is one worker for each allowed CPU."""
    allowed = sorted(os.sched_getaffinity(0))
    return list(islice(cycle(allowed), workers or len(allowed)))


def play_in_seed_order[Seed, Outcome](
    pool: Executor,
    play: Callable[[Seed], Outcome],
    seeds: Iterable[Seed],
    ahead: int,
    on_wait: Callable[[Seed], None] | None = None,
) -> Generator[Outcome]:
    """Run ``play(seed)`` in the pool for each seed, and yield the results in the order of ``seeds``.

    At most ``ahead`` seeds are submitted to the pool before their results are consumed. ``on_wait`` is
    called every second with the seed whose result is due.
    """
    waiting = iter(seeds)
    begun = deque((seed, pool.submit(play, seed)) for seed in islice(waiting, ahead))
    while begun:
        due, future = begun.popleft()
        while on_wait is not None and wait([future], timeout=PROGRESS_S).not_done:
            on_wait(due)
        outcome = future.result()
        begun.extend((seed, pool.submit(play, seed)) for seed in islice(waiting, 1))
        yield outcome


def _play_one_seed_at_a_time[Seed, Outcome](play: Callable[[Seed], Outcome], seed: Seed) -> Outcome:
    """Call ``play(seed)`` under a lock, so that only one simulation at a time runs in this process.

    The lock is needed on Dask workers, which have several threads. All simulations in a process share one
    helper process that forks their programs, and must not use it concurrently.
    """
    with _playing:
        return play(seed)


def _multiprocessing_start_method() -> str:
    """Return the multiprocessing start method: "fork", or "spawn" if other threads might hold locks.

    Forking is preferred, because a new interpreter's imports take as long as playing several seeds.
    """
    return "fork" if len(os.listdir("/proc/self/task")) == 1 else "spawn"


@contextmanager
def _without_main_script(play: Callable[..., object]) -> Iterator[None]:
    """Keep spawned workers from running the main script again, if ``play`` is Shoal's own function.

    A user's script that calls shoal.sweep() would start a sweep in each of them.
    """
    main = sys.modules["__main__"]
    if getattr(play, "__module__", "").startswith("shoal."):
        sys.modules["__main__"] = ModuleType("__main__")
    try:
        yield
    finally:
        sys.modules["__main__"] = main


@contextmanager
def _deferred_interrupts() -> Iterator[None]:
    """Block signals while workers start, because Python discards a KeyboardInterrupt in a hook of fork."""
    before = signal.pthread_sigmask(signal.SIG_BLOCK, INTERRUPTS)
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def _initialize_worker(free: SimpleQueue[int], is_over: c_bool) -> None:
    """Initialize a pool worker: make it exit with its parent, and pin it to a CPU from the queue ``free``."""
    exit_when_parent_exits()
    _Worker.is_search_over = is_over
    for number in INTERRUPTS:
        if signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, _exit_after_grace_period)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, INTERRUPTS)
    gc.freeze()  # collections would search all modules, and copy the pages that are shared with the parent
    os.sched_setaffinity(0, {free.get()})


def _exit_after_grace_period(_number: int, _frame: object) -> None:
    """Handle a signal in a worker. A KeyboardInterrupt could strike while it holds a lock of the pool."""
    signal.signal(signal.SIGALRM, signal.SIG_DFL)
    signal.setitimer(signal.ITIMER_REAL, GRACE_S * timeouts.timeout_scale_factor())


def register_exit_callback(callback: Callable[[], None]) -> None:
    """Register ``callback`` to run when this process exits. Unlike atexit, this works in forked workers."""
    Finalize(None, callback, exitpriority=0)


@contextmanager
def exclude_cwd_from_child_imports() -> Iterator[None]:
    """Stop multiprocessing children started in the `with` block from importing from the working directory.

    They are started with `python -c`, so a student's random.py would otherwise shadow the standard module.
    """
    with _starting:
        is_set = SAFE_PATH in os.environ
        os.environ.setdefault(SAFE_PATH, "1")
        try:
            yield
        finally:
            if not is_set:
                del os.environ[SAFE_PATH]


def exit_when_parent_exits() -> None:
    """Make this multiprocessing child exit when its parent exits, even if the parent is killed."""
    os.environ.pop(SAFE_PATH, None)  # users' programs do import the files beside them
    parent = multiprocessing.parent_process()
    assert parent is not None, "multiprocessing has started this process"

    def watch() -> None:
        parent.join()
        os._exit(1)

    threading.Thread(target=watch, daemon=True).start()
