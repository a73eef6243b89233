"""Writes the table of features in docs/reference/experiments/engines.md: python docs/engines.py."""

import re
from collections.abc import Iterable, Sequence
from pathlib import Path

from shoal.scenario.validation.needs import OFFERS, EngineFeature

PAGE = Path(__file__).resolve().parent / "reference/experiments/engines.md"
ENGINE_TITLES = {"simulator": "simulator", "guest": "guest kernel", "live": "live cluster"}


def _yes_no_table(header: Sequence[str], rows: Iterable[tuple[str, Sequence[bool]]]) -> str:
    lines = [f"| {' | '.join(header)} |", "|---" * len(header) + "|"]
    for title, answers in rows:
        cells = " | ".join("yes" if answer else "no" for answer in answers)
        lines.append(f"| {title} | {cells} |")
    return "\n".join(lines) + "\n"


def _feature_table() -> str:
    header = ["the scenario needs", *(ENGINE_TITLES[engine] for engine in OFFERS)]
    rows = [(feature.value, [feature in offered for offered in OFFERS.values()]) for feature in EngineFeature]
    return _yes_no_table(header, rows)


def with_current_tables(page: str) -> str:
    """Return the page with its generated table renewed. The table is found by its first cell."""
    table = _feature_table()
    first_cell = table.split("|")[1]
    page, count = re.subn(rf"^\|{first_cell}\|.*\n(\|.*\n)*", table, page, flags=re.MULTILINE)
    assert count == 1, f"{PAGE.name} needs one table that begins with |{first_cell}|"
    return page


if __name__ == "__main__":
    PAGE.write_text(with_current_tables(PAGE.read_text()))
