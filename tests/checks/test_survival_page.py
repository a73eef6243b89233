"""Every line of the table in docs/reference/cluster/what-is-real.md names its test in a comment."""

import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
PAGE = ROOT / "docs/reference/cluster/what-is-real.md"
TEST = re.compile(r"<!--(\S+)::(\w+)-->")


def test_every_line_of_the_table_has_its_test() -> None:
    lines = [line for line in PAGE.read_text().splitlines() if line.startswith("| **")]
    assert len(lines) >= 10
    for line in lines:
        found = TEST.search(line)
        assert found is not None, line
        path, name = found.groups()
        assert f"def {name}(" in (ROOT / path).read_text(), f"{path} has no {name}"
