"""Every piece of YAML in docs/reference/experiments/scenarios.md can stand in a scenario file."""

import re
from pathlib import Path

import pytest

from shoal.scenario.files.load import parse
from shoal.scenario.schema.model import Scenario

PAGE = Path(__file__).parents[3] / "docs/reference/experiments/scenarios.md"
PIECES = re.findall(r"^```yaml\n(.*?)^```$", PAGE.read_text(), re.DOTALL | re.MULTILINE)
NAMES = ("kv-1", "kv-2", "n1", "n2", "n3", "alice", "bob")
REST = (
    "title: x\n",
    "networks: {app: {}}\n",
    "containers:\n" + "".join(f"  {name}: {{on: node-1, image: python}}\n" for name in NAMES),
)


@pytest.mark.parametrize("piece", PIECES, ids=lambda piece: piece.partition(":")[0])
def test_a_piece_of_the_page_is_right(piece: str) -> None:
    missing = "".join(
        part for part in REST if not re.search(f"^{part.partition(':')[0]}:", piece, re.MULTILINE)
    )
    assert isinstance(parse(missing + piece), Scenario)


def test_the_page_has_pieces() -> None:
    assert len(PIECES) >= 4
