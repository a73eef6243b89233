"""The judge on long histories of one key: 100,000 operations of five clients, 1 % of them unanswered."""

from __future__ import annotations

import json
import multiprocessing
import resource
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from typing import Any

from shoal.judge import Operation, Outcome, linearizable, read_history
from tests.shoal.judge.clients import WORKLOADS, history

OPERATIONS = 100_000
SECONDS_MAX = 10
MEGABYTES_MAX = 300
PRINTED = "set: adds, one last read"


def lines(operations: list[Operation]) -> Iterator[tuple[float, str, str]]:
    """What the clients would print."""
    for number, one in enumerate(operations):
        yield (
            one.begin,
            one.client,
            json.dumps({"begin": number, "function": one.function, "argument": one.argument}),
        )
        if one.outcome is Outcome.OK:
            yield one.end, one.client, json.dumps({"end": number, "result": one.result})


def judged(workload: str, loses: bool, is_printed: bool) -> tuple[float, float, bool]:
    """Return the CPU seconds, the peak megabytes of the process, and whether the verdict is true."""
    model, operations = history(workload, OPERATIONS, forgets=range(40_000, 41_000) if loses else ())
    printed = sorted(lines(operations)) if is_printed else []
    begun = time.process_time()
    verdict = linearizable(read_history(printed) if is_printed else operations, model)
    took = time.process_time() - begun
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024 / 1e6
    return took, peak, verdict.word == ("failed" if loses else "passed")


def measure() -> dict[str, Any]:
    """See tests/tools/bench/__main__.py."""
    cases = {name: (name, False, False) for name in WORKLOADS}
    for name in PRINTED, "counter: +1, half are reads", "queue: unique items":
        cases[f"{name}, 1,000 writes lost"] = name, True, False
    cases[f"{PRINTED}, from printed lines"] = PRINTED, False, True
    rows, most = [], 0.0
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn"), max_tasks_per_child=1) as pool:
        for what, case in cases.items():
            took, peak, is_true = pool.submit(judged, *case).result()
            assert is_true, f"{what}: the verdict is wrong or undecided"
            rows.append(row(what, took, "s", SECONDS_MAX))
            most = max(most, peak)
    rows.append(row("most memory of one of these, with the history (RSS)", most, "MB", MEGABYTES_MAX))
    return {"title": "The judge: 100,000 operations of five clients, 1 % without an answer", "rows": rows}


def row(what: str, value: float, unit: str, limit: int) -> dict[str, Any]:
    """One figure with an upper limit."""
    return {"what": what, "value": value, "unit": unit, "target": f"at most {limit}", "ok": value <= limit}
