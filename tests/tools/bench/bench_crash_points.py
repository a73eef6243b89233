"""How many distinct crash points of LevelDB the common recipe hits in a CPU minute."""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.tools.bench.figures import RATE_MIN, Benchmark, Row, Ways
from tests.tools.bench.versions import both_in_guest
from tests.tools.real_bugs.table import BUGS, SCENARIOS


@contextmanager
def searches() -> Iterator[Ways]:
    """The gallery's scenario, on the default disk."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(shutil.copytree(SCENARIOS / "leveldb", f"{name}/leveldb"))
        (folder / ".env").write_text(f"BUILD={BUGS['leveldb-195'].buggy.folder()}\n")
        file = folder / "search.yaml"
        file.write_text(file.read_text().replace(", disk: strict", ""))
        yield both_in_guest("script_crash_points.py", file)


ROW = Row("distinct crash points of LevelDB in a CPU minute", "points", least=RATE_MIN)
CRASH_POINTS = Benchmark("crash-points", searches, (ROW,), budget_s=900, timeout_s=1800)
