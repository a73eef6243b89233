"""Runs the rounds of a benchmark in a process of its own, so that a crash or a hang loses only its rows."""

from __future__ import annotations

import multiprocessing
import os
import signal
import sys
import tempfile
import time
import traceback
from pathlib import Path

import msgspec

from tests.tools.bench.figures import ROUNDS_MAX, ROUNDS_MIN, Benchmark, Measured, Ways

CLEAN_UP_S = 60


def reason(error: BaseException) -> str:
    """Print an error in full, and return its first line."""
    traceback.print_exception(error)
    return str(error).strip().partition("\n")[0] or type(error).__name__


def in_turns(benchmark: Benchmark, ways: Ways, rounds: int | None) -> Measured:
    """Measure each way once a round. The order alternates, so that a drift of the machine hits all alike.

    Without a number of ``rounds``, go on until all rows are decided or the budget is spent.
    """
    measured, order, begun = Measured(), list(ways), time.monotonic()
    for done in range(1, (rounds or ROUNDS_MAX) + 1):
        for way in [way for way in order if way not in measured.errors]:
            try:
                found = ways[way]()
            except Exception as error:  # noqa: BLE001 - the rows report it
                measured.errors[way] = reason(error)
                continue
            named = {f"{way}.{key}": found[key] for key in found} if isinstance(found, dict) else {way: found}
            for name, figure in named.items():
                measured.figures.setdefault(name, []).append(figure)
        order.reverse()
        is_decided = done >= ROUNDS_MIN and benchmark.is_decided(measured)
        if rounds is None and (is_decided or time.monotonic() - begun > benchmark.budget_s):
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
    timeout_s = benchmark.timeout_s * rounds if rounds else benchmark.timeout_s + benchmark.budget_s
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
