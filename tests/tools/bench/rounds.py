"""Runs the rounds of a benchmark in a process of its own, so that a crash or a hang loses only its rows."""

import multiprocessing
import os
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from multiprocessing.connection import Connection
from pathlib import Path

import msgspec

from tests.tools.bench import cpu
from tests.tools.bench.figures import ROUNDS_MAX, ROUNDS_MIN, Benchmark, Figures, Measured, Ways

CLEAN_UP_S = 60


def reason(error: BaseException) -> str:
    """Print an error in full, and return its first line."""
    traceback.print_exception(error)
    return str(error).strip().partition("\n")[0] or type(error).__name__


Outcomes = dict[str, Figures | str]
"""What each way has measured in a round, or why it has failed."""


def _outcome(way: Callable[[], Figures]) -> Figures | str:
    try:
        return way()
    except Exception as error:  # noqa: BLE001 - the rows report it
        return reason(error)


def _send_outcome(way: Callable[[], Figures], core: int, pipe: Connection) -> None:
    os.sched_setaffinity(0, {core})
    cpu.adopt_orphans()
    pipe.send(_outcome(way))


def _on_shared_cores(ways: Ways, cores: list[int]) -> list[Outcomes]:
    """Play a round on each core, with all its ways at the same time, each in a process of its own.

    The speed of a core changes by tens of percent within seconds, with its clock and its neighbours. Ways
    that take turns then differ by more than the guard allows, and need dozens of rounds. Ways that share a
    core alternate every few milliseconds, and so meet the same speed.
    """
    context, children, outcomes = multiprocessing.get_context("fork"), [], [{} for _ in cores]
    try:
        for core, round_outcomes in zip(cores, outcomes, strict=True):
            for name, way in ways.items():
                receiver, sender = context.Pipe(duplex=False)
                child = context.Process(target=_send_outcome, args=(way, core, sender))
                child.start()
                sender.close()
                children.append((child, receiver, round_outcomes, name))
        for child, receiver, round_outcomes, name in children:
            child.join()
            round_outcomes[name] = (
                f"its process exits with {child.exitcode}" if child.exitcode else receiver.recv()
            )
    finally:
        for child, receiver, _, _ in children:
            child.terminate()
            receiver.close()
    return outcomes


def _add_round(measured: Measured, outcomes: Outcomes) -> None:
    for way, found in outcomes.items():
        if isinstance(found, str):
            measured.errors[way] = found
            continue
        named = {f"{way}.{key}": found[key] for key in found} if isinstance(found, dict) else {way: found}
        for name, figure in named.items():
            measured.figures.setdefault(name, []).append(figure)


def in_turns(benchmark: Benchmark, ways: Ways, rounds: int | None) -> Measured:
    """Measure each way once a round. The order alternates, so that a drift of the machine hits all alike.

    Without a number of ``rounds``, go on until all rows are decided or the budget is spent.
    """
    measured, order, begun, done = Measured(), list(ways), time.monotonic(), 0
    cores = sorted(os.sched_getaffinity(0))[:ROUNDS_MIN]
    while left := (rounds or ROUNDS_MAX) - done:
        working = {name: ways[name] for name in order if name not in measured.errors}
        if benchmark.shares_core:
            played = _on_shared_cores(working, cores[:left])
        else:
            played = [{name: _outcome(way) for name, way in working.items()}]
        for outcomes in played:
            _add_round(measured, outcomes)
        done += len(played)
        order.reverse()
        is_over = benchmark.is_decided(measured) or time.monotonic() - begun > benchmark.budget_s
        if rounds is None and done >= benchmark.rounds_min and is_over:
            break
    return measured


def _child(benchmark: Benchmark, rounds: int | None, folder: Path) -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that it stops its clusters
    os.environ["SHOAL_HOME"] = str(folder / "home")
    try:
        with benchmark.ways() as ways:
            measured = in_turns(benchmark, ways, rounds)
    except Exception as error:  # noqa: BLE001 - the rows report it
        measured = Measured(errors={"": reason(error)})
    (folder / "result").write_bytes(msgspec.json.encode(measured))


def measure(benchmark: Benchmark, rounds: int | None) -> Measured:
    """Return the figures of a benchmark, or why there are none."""
    timeout_s = benchmark.timeout_s * (rounds or benchmark.rounds_min) + benchmark.budget_s
    with tempfile.TemporaryDirectory(prefix="shoal-bench-", ignore_cleanup_errors=True) as folder:
        arguments = benchmark, rounds, Path(folder)
        child = multiprocessing.get_context("fork").Process(target=_child, args=arguments)
        child.start()
        try:
            child.join(timeout_s)
        finally:
            code = child.exitcode
            child.terminate()
            child.join(CLEAN_UP_S)
            child.kill()
        if code != 0:
            why = f"it takes more than {timeout_s} s" if code is None else f"its process exits with {code}"
            return Measured(errors={"": why})
        return msgspec.json.decode(Path(folder, "result").read_bytes(), type=Measured)
