"""`shoal grade` against the release. Both grade the release's labs, so that their work is the same."""

import json
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from tests.shoal.course.handing_in import answer, hand_in
from tests.tools.bench import cpu
from tests.tools.bench.figures import COST_MAX, Benchmark, Row, Section, Ways
from tests.tools.bench.versions import RELEASE, Version, both

STUDENTS, SEEDS = 2, 4


@contextmanager
def grading() -> Iterator[Ways]:
    """A class in which everybody hands in the solution."""
    lab = str(RELEASE.root / "labs/10-broadcast")
    with tempfile.TemporaryDirectory() as folder:
        hand_in(Path(folder), {f"s{number}": answer(lab, f"s{number}") for number in range(STUDENTS)})

        def grade(version: Version) -> None:
            words = "grade", lab, f"{folder}/class", "--seeds", str(SEEDS), "--json"
            grades = json.loads(version.run("shoal", *words))["grades"]
            full = [grade for grade in grades.values() if grade["points"] == grade["points_max"]]
            assert len(full) == STUDENTS, "a solution does not get all points"

        cpu.adopt_orphans()
        yield both(lambda version: cpu.spent_s(partial(grade, version)))


SECTION = Section(
    "Courses",
    """
The row gives the CPU time of `shoal grade` for the release's version of the lab. Submissions are graded
independently, so the work grows with students and seeds, and spreads over all cores.
""",
    (
        Benchmark(
            "grading",
            grading,
            (
                Row(
                    f"`shoal grade --seeds {SEEDS}`: {STUDENTS} submissions of a program lab (broadcast)",
                    "CPU s",
                    most=COST_MAX,
                ),
            ),
            shares_core=True,
        ),
    ),
)
