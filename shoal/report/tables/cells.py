"""Writes and reads cells of CSV so that pandas, R and spreadsheets all see the same values."""

import math
import re
from collections.abc import Iterable
from functools import lru_cache

from shoal.report.tables.rows import Cell

_NUMBER = re.compile(r"[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?", re.ASCII)
_FORMULA_STARTS = ("=", "+", "-", "@", "'")
"""A spreadsheet runs a text that begins so, unless an apostrophe precedes it. That one is doubled."""


def format_line(cells: Iterable[Cell]) -> str:
    """Return a line of CSV, with its end. No text may have a line break."""
    return ",".join(map(_format_cell, cells)) + "\n"


def _format_cell(cell: Cell) -> str:
    if isinstance(cell, float):
        return repr(cell) if math.isfinite(cell) else ""
    if isinstance(cell, str):
        return _format_text(cell)
    if isinstance(cell, bool):
        return "true" if cell else "false"
    return "" if cell is None else str(cell)


@lru_cache(1024)
def _format_text(text: str) -> str:
    if text.startswith(_FORMULA_STARTS) and not _NUMBER.fullmatch(text):
        text = f"'{text}"
    # Some spreadsheets split at semicolons, too, and would find a formula after one.
    return '"' + text.replace('"', '""') + '"' if re.search('[",;]', text) else text


def parse_text(field: str) -> str:
    """Return a text as it was before it was written."""
    return field.removeprefix("'")


def parse_cell(field: str) -> Cell:
    """Return the value of a field, with its type."""
    if _NUMBER.fullmatch(field):
        return int(field) if field.lstrip("+-").isdigit() else float(field)
    return {"": None, "true": True, "false": False}.get(field, parse_text(field))
