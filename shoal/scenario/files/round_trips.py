"""Reads a table of round trips in CSV or Markdown, as spreadsheets and the pages of clouds write it."""

import csv
import re
from collections import defaultdict
from dataclasses import dataclass
from difflib import get_close_matches
from itertools import takewhile
from statistics import fmean

from shoal.node.chaos.durations import span
from shoal.node.topology import DELAY_S_MAX

DELIMITERS = "\t;,"
"""The comma is last, because it also appears in the names and decimals of tables with another delimiter."""
TOP_ROWS = 100
"""The headings are looked for in this many rows, below any titles and captions."""
LEFT_COLUMNS = 4
"""The names of the rows are looked for in this many columns, and in the last."""
_GAPS = ("", "-", "--", "\N{EN DASH}", "\N{EM DASH}", "n/a", "na", "nan", "null")
_TIME = re.compile(r"((?:[0-9]{1,9}(?:[.,][0-9]*)?|[.,][0-9]+)(?:e[-+]?[0-9]{1,2})?) ?(|ms|s|us)")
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

    def cell(self, column: int) -> str:
        return self.cells[column] if column < len(self.cells) else ""

    @property
    def has_time(self) -> bool:
        return any(_TIME.fullmatch(cell.lower()) for cell in self.cells)


@dataclass(frozen=True, slots=True)
class _Layout:
    """One way to read a file as a table."""

    headings: list[str]
    rows: list[_Row]
    name_column: int
    regions: int
    """How many regions it gives both a row and a column."""


class RoundTripTable:
    """A table with a region in each row and column. Only the cells that are asked for must be valid.

    ``name`` is the file's name in messages. All methods raise TableError.
    """

    def __init__(self, name: str, text: str) -> None:
        self._name = name
        layouts = [_find_layout(rows) for rows in _split_file(name, text) if len(rows) > 1]
        if not layouts:
            raise TableError(
                f"{name} has no table: it needs the regions in its first row and its first column, "
                "and commas, semicolons or tabs between the cells"
            )
        layout = max(layouts, key=lambda layout: (layout.regions, len(layout.rows)))
        self._name_column = layout.name_column
        self._rows: dict[str, list[_Row]] = defaultdict(list)
        for row in layout.rows:
            self._rows[_identity(self._name_of(row))].append(row)
        self._headings = layout.headings + [""] * (self._name_column + 1 - len(layout.headings))
        if not self._name_column and self._headings[0] and self._rows_of(self._headings[0]):
            self._headings.insert(0, "")  # R leaves out the corner cell
        self._columns: dict[str, list[int]] = defaultdict(list)
        for column, heading in enumerate(self._headings):
            if column != self._name_column:
                self._columns[_identity(heading)].append(column)

    def require_region(self, region: str) -> None:
        """Check that a row or a column has this name."""
        if self._rows_of(region) or self._columns_of(region):
            return
        known = {name.casefold(): name for name in self._region_names() if name}
        near = [name for name in known if region.casefold() in name]
        near = near or get_close_matches(region.casefold(), known)
        names = ", ".join(f'"{known[name]}"' for name in (near or list(known))[:3])
        advice = f"did you mean {names}?" if near else f"its regions begin with {names}."
        raise TableError(f'{self._name} has no row or column "{region}": {advice}')

    def round_trip_s(self, region: str, other: str) -> float:
        """Return the round trip between two regions. If both of their cells are filled, it is the mean."""
        for name in (region, other):
            self._refuse_repeated(name)
        cells = [
            (row, column)
            for one, two in ((region, other), (other, region))
            for row in self._rows_of(one)
            for column in self._columns_of(two)
        ]
        if not cells:
            raise TableError(
                f'{self._name} has no cell for "{region}" and "{other}": one needs a row, the other a column'
            )
        # Published tables write 0 where they have no measurement.
        if times := [time for row, column in cells if (time := self._read_cell(row, column))]:
            return round(fmean(times), 6)
        raise self._cell_error(*cells[0], "it has no round trip: fill it in, or give this pair one in links")

    def _name_of(self, row: _Row) -> str:
        return row.cell(self._name_column)

    def _region_names(self) -> list[str]:
        """Return the names of the columns and of the rows, as the file spells them."""
        columns = [self._headings[columns[0]] for columns in self._columns.values()]
        return columns + [self._name_of(rows[0]) for rows in self._rows.values()]

    def _rows_of(self, region: str) -> list[_Row]:
        return self._rows.get(_identity(region), [])

    def _columns_of(self, region: str) -> list[int]:
        return self._columns.get(_identity(region), [])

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
                f"{self._name}, cell {_letters(len(row.cells) - 1)}{row.number} (row {self._name_of(row)}): "
                "its column has no name. Where commas separate the cells, write 12.5 and not 12,5"
            )
        text = row.cell(column)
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
        cell = f"{_letters(column)}{row.number} (row {self._name_of(row)}, column {self._headings[column]})"
        return TableError(f"{self._name}, cell {cell}: {reason}")


def _split_file(name: str, text: str) -> list[list[_Row]]:
    """Return the rows of a table in Markdown, or else the rows that each delimiter gives."""
    if rows := _split_markdown(text):
        return [rows]
    readings, errors = [], []
    for delimiter in DELIMITERS:
        try:
            readings.append(_split_rows(text, delimiter))
        except csv.Error as error:  # with another delimiter, a long line is no long cell
            errors.append(error)
    if errors and not any(readings):
        raise TableError(f"{name} is not CSV: {errors[0]}")
    return readings


def _find_layout(rows: list[_Row]) -> _Layout:
    """Find the column that names the rows. It is the first, unless only another has the headings' regions."""
    last = max(len(row.cells) for row in rows[:TOP_ROWS]) - 1
    for column in (*range(min(LEFT_COLUMNS, last)), last):
        if (layout := _find_headings(rows, column)).regions:
            return layout
    return _find_headings(rows, 0)


def _find_headings(rows: list[_Row], name_column: int) -> _Layout:
    """Tell the row of headings from the titles and captions above it.

    It is the row that names the most rows below it, or else the one with the most names.
    """
    places = {_identity(row.cell(name_column)): place for place, row in enumerate(rows)}
    last_with_time = max((place for place, row in enumerate(rows[:TOP_ROWS]) if row.has_time), default=0)
    best, best_score, above = 0, (0, 0), set[str]()
    for place, row in enumerate(rows[: max(1, last_with_time)]):
        if row.has_time and best_score[0] and _identity(row.cell(name_column)) in above:
            break  # the values have begun, and a later table does not count
        cells = {_identity(cell) for column, cell in enumerate(row.cells) if column != name_column}
        cells.difference_update(_GAPS)
        names = {cell for cell in cells if not _TIME.fullmatch(cell)}
        regions = names if name_column or names else cells  # the first column may name regions by numbers
        score = sum(places.get(region, 0) > place for region in regions), len(names)
        if score > best_score:
            best, best_score = place, score
        above |= cells
    return _Layout(rows[best].cells, rows[best + 1 :], name_column, best_score[0])


def _split_rows(text: str, delimiter: str) -> list[_Row]:
    """Return the rows of the table without their empty ends. A title in one cell is left out."""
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
