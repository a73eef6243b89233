"""Long logs are kept compressed, and read like short ones."""

import pickle
import random

import pytest

from shoal.testbed import line_store
from shoal.testbed.line_store import LineStore


@pytest.mark.parametrize("block_lines", [3, 1000])
def test_lines_come_back_whole_and_in_the_order_of_their_times(monkeypatch, block_lines):
    monkeypatch.setattr(line_store, "BLOCK_LINES", block_lines)
    monkeypatch.setattr(line_store, "AS_OBJECTS_MAX", block_lines)
    rng, store, names = random.Random(0), LineStore(), {0: "web", 2: "db"}
    rows = [(rng.randrange(40) / 4, n / 100, n % 3, rng.choice(["", "ä\r\x0c", f"{n}"])) for n in range(200)]
    for row in rows:
        store.append(*row)
    lines, late_s = pickle.loads(pickle.dumps(store.copy().read(names, start=1)))
    wanted = [row for row in sorted(rows, key=lambda row: row[0]) if row[2] in names]
    assert [(one.at, one.who, one.what) for one in lines] == [(at - 1, names[n], s) for at, _, n, s in wanted]
    assert [*late_s] == [row[1] for row in wanted]
    assert [*lines[-2:]] == [lines[-2], lines[-1]] == [*lines][-2:]
    for word in ("ä", "absent", *map(str, range(200))):
        assert line_store.lines_with_word(lines, word) == [line for line in lines if word in line.what]
