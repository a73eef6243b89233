"""Brings new grades into a table that the teacher has edited, also with a spreadsheet program.

Three versions take part: the table as Shoal last generated it, her table, and the new one. A cell of hers
changes only if Shoal has a new value for it, and it still has Shoal's former value.
"""

import codecs
import csv
import io
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from shoal.node.text import decode_text

KEYS = ("folder", "student")
"""The columns by which a row is recognised. The first that a table has is used."""
DELIMITERS = ",;\t"
WINDOWS = "cp1252"

type Column = tuple[str, int]
"""A heading, and how many earlier columns have it, too. A check can have any name, even "points"."""
FOLDER: Column = ("folder", 0)


@dataclass(frozen=True, slots=True)
class Table:
    """The cells that Shoal generates, by the student's folder and the column."""

    columns: tuple[Column, ...]
    rows: dict[str, dict[Column, str]]

    @classmethod
    def parse(cls, text: str) -> Table:
        """Return the table that Shoal has generated as CSV; an empty one for ""."""
        cells = list(csv.reader(io.StringIO(text)))
        columns = _columns_of(cells[0]) if cells else ()
        rows = (dict(zip(columns, row, strict=False)) for row in cells[1:])
        return cls(columns, {row[FOLDER]: row for row in rows if FOLDER in row})

    def as_cells(self) -> list[list[str]]:
        """Return the headings and the rows, sorted by folder."""
        rows = ([row.get(column, "") for column in self.columns] for _, row in sorted(self.rows.items()))
        return [[heading for heading, _ in self.columns], *rows]


@dataclass(frozen=True, slots=True)
class Sheet:
    """The content of a CSV file, with the way in which it was saved."""

    cells: list[list[str]]
    delimiter: str = ","
    encoding: str = "utf-8-sig"

    @classmethod
    def parse(cls, content: bytes) -> Sheet:
        """Read a table of grades. Raises ValueError, with the reason and the remedy."""
        text = decode_text(content)
        for delimiter in DELIMITERS:
            try:
                cells = list(csv.reader(io.StringIO(text), delimiter=delimiter))
            except csv.Error:
                continue
            if _find_headings(cells) is not None:
                return cls(cells, delimiter, _encoding_of(content))
        raise ValueError(f'it is no CSV table with a column "{KEYS[0]}": correct that')

    def as_text(self) -> str:
        """Return the text of the file."""
        text = io.StringIO()
        csv.writer(text, delimiter=self.delimiter).writerows(self.cells)
        return text.getvalue()


class Conflict(NamedTuple):
    """A cell for which Shoal has a new value, and that keeps the teacher's entry."""

    folder: str
    column: Column
    entry: str
    value: str


def merge(former: Table, hers: Sheet, new: Table) -> tuple[Sheet, list[Conflict]]:
    """Return her sheet with all that is new since ``former``. New rows and columns come last."""
    cells = [list(row) for row in hers.cells]
    found = _find_headings(cells)
    assert found is not None, "Sheet.parse has found them"
    position, key = found
    headings, body = cells[position], cells[position + 1 :]
    present = _columns_of(headings)
    # A column that she has removed or renamed returns only with new values.
    changed = {
        column
        for folder, values in new.rows.items()
        for column, value in values.items()
        if value != former.rows.get(folder, {}).get(column, "")
    }
    missing = [column for column in new.columns if column not in present]
    if added := [column for column in missing if column in changed or column not in former.columns]:
        _pad(headings, max(map(len, [headings, *body])))  # her notes may have no heading
        headings += [heading for heading, _ in added]
    places = {column: place for place, column in enumerate(_columns_of(headings))}
    conflicts, taken = [], set[int]()
    for folder, values in sorted(new.rows.items()):
        number = _find_row(body, places[key], values[key], taken)
        if number is None:
            cells.append([values.get(column, "") for column in places])
            continue
        taken.add(number)
        row, before = body[number], former.rows.get(folder, {})
        for column, place in places.items():
            old, value = "" if column in added else before.get(column, ""), values.get(column, "")
            entry = row[place] if place < len(row) else ""
            if value == old or _is_same_cell(entry, value):
                continue
            if _is_same_cell(entry, old):
                _pad(row, place + 1)
                row[place] = value
            else:
                conflicts.append(Conflict(folder, column, entry, value))
    return Sheet(cells, hers.delimiter, hers.encoding), conflicts


def _find_headings(cells: Sequence[Sequence[str]]) -> tuple[int, Column] | None:
    """Return the number of the row with the headings, and the column that identifies a student."""
    for key in KEYS:
        for number, row in enumerate(cells):
            if (key, 0) in _columns_of(row):
                return number, (key, 0)
    return None


def _columns_of(headings: Sequence[str]) -> tuple[Column, ...]:
    seen = Counter[str]()
    columns = []
    for heading in map(str.strip, headings):
        columns.append((heading, seen[heading]))
        seen[heading] += 1
    return tuple(columns)


def _find_row(rows: Sequence[Sequence[str]], place: int, name: str, taken: set[int]) -> int | None:
    """Return the number of the first free row that has ``name`` at ``place``; an exact match comes first."""
    names = {
        number: row[place] for number, row in enumerate(rows) if place < len(row) and number not in taken
    }
    if exact := [number for number, cell in names.items() if cell == name]:
        return exact[0]
    alike = [number for number, cell in names.items() if _is_same_cell(cell, name)]
    return alike[0] if len(alike) == 1 else None


def _is_same_cell(entry: str, value: str) -> bool:
    """Return whether ``entry`` can be what a spreadsheet program has made of Shoal's ``value``."""
    entry, value = entry.strip().removeprefix("'"), value.strip().removeprefix("'")
    if entry in (value, value.encode(WINDOWS, "replace").decode(WINDOWS)):
        return True
    try:
        return float(entry.replace(",", ".")) == float(value)
    except ValueError:
        return False


def _pad(row: list[str], length: int) -> None:
    row.extend([""] * (length - len(row)))


def _encoding_of(content: bytes) -> str:
    if content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return "utf-16"
    try:
        content.decode()
    except UnicodeDecodeError:
        return WINDOWS
    return "utf-8-sig"
