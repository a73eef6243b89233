"""The judge against Porcupine, on the histories of Porcupine's own tests. PORCUPINE names its checkout."""

import itertools
import os
import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from shoal.judge import IMPOSSIBLE, CasRegister, History, Model, linearizable
from tests.tools.bench import cpu
from tests.tools.bench.figures import Benchmark, Row, Section, Ways
from tests.tools.bench.versions import run

BUILT = "porcupine.test"
"""The program that `go test -c` leaves in the checkout."""
Cases = dict[str, tuple[Path, bool]]
"""By Porcupine's test: the history, and whether that test expects it to be linearizable."""


class Text(Model):
    """A string with get, put and append, as a user would write it."""

    initial = ""

    def step(self, state, operation):
        if operation.function == "get":
            return state if operation.returned(state) else IMPOSSIBLE
        return operation.argument if operation.function == "put" else state + operation.argument


def read_etcd(text: str) -> tuple[History, Model]:
    """Read a log of Jepsen about one register."""
    history, calls = History(itertools.count().__next__), {}
    for who, kind, function, value in re.findall(r"- (\d+)\s+:(\w+)\s+:(\w+)\s+(.*)", text):
        numbers = tuple(map(int, re.findall(r"\d+", value)))
        argument = numbers if len(numbers) == 2 else next(iter(numbers), None)
        if kind == "invoke":
            calls[who] = history.begin(who, function, "x", argument)
        elif "timed-out" in value:
            calls[who].give_up()
        else:
            calls[who].succeed(argument if function == "read" else kind == "ok")
    return history, CasRegister()


def read_kv(text: str) -> tuple[History, Model]:
    """Read a history of a key-value store."""
    history, calls = History(itertools.count().__next__), {}
    line = r':process (\d+), :type :(\w+), :f :(\w+), :key "(.*?)", :value (?:nil|"(.*)")'
    for who, kind, function, key, value in re.findall(line, text):
        if kind == "invoke":
            calls[who] = history.begin(who, function, key, value)
        else:
            calls[who].succeed(value)
    return history, Text()


def cases(checkout: Path, call: str, file: str, count: int) -> Cases:
    """Find Porcupine's tests that consist of this call, whose groups name the file and the verdict."""
    tests = re.findall(rf"func (Test\w+)\(.*\{{\s+{call}", (checkout / "porcupine_test.go").read_text())
    assert len(tests) == count, f"Porcupine has {len(tests)} tests of this kind instead of {count}"
    return {test: (checkout / "test_data" / file.format(name), said == "true") for test, name, said in tests}


def judge(read: Callable[[str], tuple[History, Model]], chosen: Cases, *, earliest: bool) -> None:
    """Read and judge the histories. Each must get its published verdict."""
    for path, is_linearizable in chosen.values():
        word = linearizable(*read(path.read_text()), earliest=earliest).word
        assert word == ("passed" if is_linearizable else "failed"), (
            f"{path.name} gets the wrong verdict: {word}"
        )


@contextmanager
def against_porcupine(
    read: Callable[[str], tuple[History, Model]], *kind: str | int, earliest: bool = False
) -> Iterator[Ways]:
    """Time both checkers on the same histories. ``kind`` are the arguments of cases()."""
    checkout = Path(os.environ.get("PORCUPINE", "")).expanduser().resolve()
    assert (checkout / "porcupine_test.go").is_file(), "name a checkout of Porcupine: PORCUPINE=FOLDER"
    built = checkout / BUILT
    assert built.is_file(), f"build Porcupine's tests first: run `go test -c` in {checkout}"
    chosen = cases(checkout, *kind)
    theirs = partial(run, built, "-test.run", f"^({'|'.join(chosen)})$", cwd=checkout)
    yield {
        "shoal": partial(cpu.spent_s, partial(judge, read, chosen, earliest=earliest)),
        "porcupine": partial(cpu.spent_s, theirs),
    }


_ETCD = read_etcd, r"checkJepsen\(t, (\d+), (\w+)\)", "jepsen/etcd_{:0>3}.log", 102
_KV = read_kv, r'checkKv\(t, "([\w-]+)", (\w+), true\)', "kv/{}.txt", 6
SECTION = Section(
    "The judge",
    """
Each row compares the CPU time of Shoal's history checker with that of
[Porcupine](https://github.com/anishathalye/porcupine), a checker in Go, on
the histories in Porcupine's test suite. Set `PORCUPINE=FOLDER` to a checkout of Porcupine
in which you have run `go test -c`. Both checkers
read the history files, and must reach the verdict that Porcupine's tests expect for each file. The start of
Python is not counted. Porcupine stops at the first key that fails,
and so does `linearizable` by default. Scenarios and `shoal judge` search every key up to the earliest
violation (`earliest=True`).
""",
    (
        Benchmark(
            "judge-etcd",
            partial(against_porcupine, *_ETCD),
            (Row("102 histories of etcd", "s", "shoal", "porcupine", most=2),),
        ),
        Benchmark(
            "judge-kv",
            partial(against_porcupine, *_KV),
            (
                Row(
                    "6 histories of a key-value store, with a user's own model",
                    "s",
                    "shoal",
                    "porcupine",
                    most=10,
                ),
            ),
        ),
        Benchmark(
            "judge-every-key",
            partial(against_porcupine, *_KV, earliest=True),
            (Row("the same as the commands judge it", "s", "shoal", "porcupine", most=5),),
        ),
    ),
)
