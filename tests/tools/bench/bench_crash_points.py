"""How many distinct crash points of LevelDB the common recipe hits in a CPU minute.

Two crash points are distinct if they differ in the kind of call, in the file pattern, or in being before or
after the call.
"""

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


ROW = Row("guest kernel: distinct crash points of LevelDB, with the boots", "a CPU minute", least=RATE_MIN)
CRASH_POINTS = Benchmark("crash-points", searches, (ROW,), timeout_s=1800, shares_core=True)
