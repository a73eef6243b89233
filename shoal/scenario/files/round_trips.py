"""Reads a table of round trips in CSV or Markdown, as spreadsheets and the pages of clouds write it."""

from __future__ import annotations

import csv
import re
from dataclasses import dataclass
from difflib import get_close_matches
from itertools import takewhile
from statistics import fmean

from shoal.node.chaos.durations import span
from shoal.node.topology import DELAY_S_MAX

DELIMITERS = "\t;,"
"""The comma is last, because it also appears in the names and decimals of tables with another delimiter."""
_GAPS = ("", "-", "--", "\N{EN DASH}", "\N{EM DASH}", "n/a", "na", "nan", "null")
_TIME = re.compile(r"([0-9]{1,9}(?:[.,][0-9]*)?|[.,][0-9]+) ?(|ms|s|us)")
_UNITS_S = {"": 1e-3, "ms": 1e-3, "s": 1.0, "us": 1e-6}
_WITH_CODE = re.compile(r".*\) ?([\w-]+)")
"""A heading such as "Africa (Cape Town) af-south-1"."""
_MARKDOWN_RULE = re.compile(r"\|?:?-+:?(?:\|:?-+:?)+\|?")
"""The line below the headings of a table in Markdown, without its spaces."""


class TableError(ValueError):
    """The table lacks a value, or has a wrong one. The message names the file, and the cell if it has one."""


@dataclass(frozen=True, slots=True)
class _Row:
    number: int
    """As in a spreadsheet, the first row is 1."""
    cells: list[str]


class RoundTripTable:
    """A table with a region in each row and column. Only the cells that are asked for must be valid.

    ``name`` is the file's name in messages. All methods raise TableError.
    """

    def __init__(self, name: str, text: str) -> None:
        self._name = name
        try:
            rows = _split_markdown(text) or max((_split_rows(text, mark) for mark in DELIMITERS), key=len)
        except csv.Error as error:
            raise TableError(f"{name} is not CSV: {error}") from None
        if len(rows) < 2:
            raise TableError(
                f"{name} has no table: it needs the regions in its first row and its first column, "
                "and commas, semicolons or tabs between the cells"
            )
        self._headings, self._rows = rows[0].cells, rows[1:]
        if self._headings[0] and self._rows_of(self._headings[0]):  # R leaves out the corner cell
            self._headings.insert(0, "")

    def require_region(self, region: str) -> None:
        """Check that a row or a column has this name."""
        if self._rows_of(region) or self._columns_of(region):
            return
        known = {name.casefold(): name for name in (*self._headings[1:], *self._row_names()) if name}
        near = [name for name in known if region.casefold() in name]
        near = near or get_close_matches(region.casefold(), known)
        names = ", ".join(f'"{known[name]}"' for name in (near or list(known))[:3])
        advice = f"did you mean {names}?" if near else f"its regions begin with {names}."
        raise TableError(f'{self._name} has no row or column "{region}": {advice}')

    def round_trip_s(self, region: str, other: str) -> float:
        """Return the round trip between two regions. If both of their cells are filled, it is the mean."""
        cells = [
            (row, column)
            for one, two in ((region, other), (other, region))
            for row in self._rows_of(one)
            for column in self._columns_of(two)
        ]
        for name in (region, other):
            self._refuse_repeated(name)
        if not cells:
            raise TableError(
                f'{self._name} has no cell for "{region}" and "{other}": one needs a row, the other a column'
            )
        # Published tables write 0 where they have no measurement.
        if times := [time for row, column in cells if (time := self._read_cell(row, column))]:
            return round(fmean(times), 6)
        raise self._cell_error(*cells[0], "it has no round trip: fill it in, or give this pair one in links")

    def _row_names(self) -> list[str]:
        return [row.cells[0] for row in self._rows]

    def _rows_of(self, region: str) -> list[_Row]:
        return [row for row in self._rows if _identity(row.cells[0]) == _identity(region)]

    def _columns_of(self, region: str) -> list[int]:
        wanted = _identity(region)
        return [place for place, name in enumerate(self._headings) if place and _identity(name) == wanted]

    def _refuse_repeated(self, region: str) -> None:
        rows = [str(row.number) for row in self._rows_of(region)]
        for kind, places in (("rows", rows), ("columns", [*map(_letters, self._columns_of(region))])):
            if len(places) > 1:
                where = f"{kind} {places[0]} and {places[1]}"
                raise TableError(f'{self._name} has "{region}" twice, in the {where}: remove one')

    def _read_cell(self, row: _Row, column: int) -> float:
        """Return the seconds in a cell; 0 if it is a gap."""
        if len(row.cells) > len(self._headings):
            raise TableError(
                f"{self._name}, cell {_letters(len(row.cells) - 1)}{row.number} (row {row.cells[0]}): "
                "its column has no name. Where commas separate the cells, write 12.5 and not 12,5"
            )
        text = row.cells[column] if column < len(row.cells) else ""
        if text.lower() in _GAPS:
            return 0.0
        if (found := _TIME.fullmatch(text.lower())) is None:
            reason = f'"{text[:40]}" is no round trip: write milliseconds, as in 80 or 80.5 ms'
            raise self._cell_error(row, column, reason)
        seconds = float(found[1].replace(",", ".")) * _UNITS_S[found[2]]
        if seconds > 2 * DELAY_S_MAX:
            reason = f"a round trip is at most {span(2 * DELAY_S_MAX)}, not {span(seconds)}"
            raise self._cell_error(row, column, reason)
        return seconds

    def _cell_error(self, row: _Row, column: int, reason: str) -> TableError:
        cell = f"{_letters(column)}{row.number} (row {row.cells[0]}, column {self._headings[column]})"
        return TableError(f"{self._name}, cell {cell}: {reason}")


def _split_rows(text: str, delimiter: str) -> list[_Row]:
    """Return the rows of the table without their empty ends. A title above it is left out."""
    rows: list[_Row] = []
    records = csv.reader(text.splitlines(keepends=True), delimiter=delimiter, skipinitialspace=True)
    for number, record in enumerate(records, 1):
        cells = [" ".join(cell.split()) for cell in record]
        while cells and not cells[-1]:
            cells.pop()
        is_part = len(record) > 1 and bool(cells) if rows else len(cells) > 1
        if is_part and cells[0].lower() != "sep=":
            rows.append(_Row(number, cells))
    return rows


def _split_markdown(text: str) -> list[_Row]:
    """Return the rows of the first table in Markdown, if there is one. Their numbers are those of lines."""
    lines = [*enumerate(text.splitlines(), 1)]
    for place in range(1, len(lines)):
        if _MARKDOWN_RULE.fullmatch("".join(lines[place][1].split())):
            body = takewhile(lambda line: "|" in line[1], lines[place + 1 :])
            return [_Row(number, _markdown_cells(line)) for number, line in (lines[place - 1], *body)]
    return []


def _markdown_cells(line: str) -> list[str]:
    inner = line.strip().removeprefix("|").removesuffix("|")
    return [" ".join(cell.split()).strip("*`") for cell in inner.split("|")]


def _identity(name: str) -> str:
    """Return the part of a region's name that counts: its code if it has one, and not its case."""
    name = " ".join(name.split()).casefold()
    return found[1] if (found := _WITH_CODE.fullmatch(name)) else name


def _letters(column: int) -> str:
    """Return a spreadsheet's name for a column: A for 0, and AA for 26."""
    before, last = divmod(column, 26)
    return (_letters(before - 1) if before else "") + chr(ord("A") + last)
