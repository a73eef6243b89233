"""How many distinct crash points of LevelDB the common recipe hits in a CPU minute."""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from tests.tools.bench.bench_try import EARLIER
from tests.tools.bench.figures import Benchmark, Row, Section, Ways
from tests.tools.bench.versions import CHECKOUT, HERE, Version, prepare
from tests.tools.real_bugs.table import BUGS, SCENARIOS


def points_in_a_minute(version: Version, file: Path) -> float:
    """Search for one CPU minute, and count the distinct crash points."""
    return float(version.run("python", HERE / "script_crash_points.py", file))


@contextmanager
def searches() -> Iterator[Ways]:
    """The gallery's scenario, on the default disk, in this version and in 0.5.0."""
    prepare(EARLIER)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(shutil.copytree(SCENARIOS / "leveldb", f"{name}/leveldb"))
        (folder / ".env").write_text(f"BUILD={BUGS['leveldb-195'].buggy.folder()}\n")
        file = folder / "search.yaml"
        file.write_text(file.read_text().replace(", disk: strict", ""))
        yield {
            "checkout": partial(points_in_a_minute, CHECKOUT, file),
            "earlier": partial(points_in_a_minute, EARLIER, file),
        }


ROW = Row("distinct crash points of LevelDB in a CPU minute", "points", baseline="earlier", least=5)
SECTION = Section(
    "Crash points",
    """
The common recipe searches LevelDB from seed 0, for one CPU minute with the boots. Two crash points are
distinct if they differ in the kind of call, in the file pattern, or in being before or after the call. The
baseline is version 0.5.0.
""",
    (Benchmark("crash-points", searches, (ROW,), timeout_s=1800),),
)
