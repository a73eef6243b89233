"""Appends the rows of runs to the four CSV files of a folder, and reads them again."""

import csv
import os
from collections.abc import Collection, Iterator
from pathlib import Path

from shoal.report.tables.cells import format_line, parse_cell, parse_text
from shoal.report.tables.rows import HEADS, Label, Row, RunTables, clean_text
from shoal.report.tables.varied import Varied, number_columns, varied_cells
from shoal.scenario.results import columns

FILES = tuple(f"{table}.csv" for table in ("runs", *HEADS))
_TEXTS = frozenset({"error", "fault_text", "traffic_name", "distortion", "verdict_reason"})

type Key = tuple[str, ...]
"""The varied values, the repetition and the seed of a run, as they stand in the files."""


class TableFolder:
    """The CSV files of a run or a sweep. Its methods raise OSError.

    A run's row of runs.csv is written last, so a run that has one is complete in all files.
    """

    def __init__(self, folder: Path, varied: Varied | None = None) -> None:
        self.folder, self.varied = folder, varied or {}
        self._key_heads = [*self.varied, *columns.KEYS]
        self._run_heads: list[str] = []

    def append(self, tables: RunTables) -> Row:
        """Add a run to all files, and return its row of runs.csv. If that fails, none has a part of it."""
        paths = [self._path(table) for table in HEADS]
        sizes = [path.stat().st_size if path.exists() else 0 for path in paths]
        key, row = tables.key(self.varied), tables.run(self.varied)
        prefix = format_line(key.values())[:-1] + ","
        try:
            for table, size in zip(HEADS, sizes, strict=True):
                with self._path(table).open("a", encoding="utf-8", newline="") as file:
                    if not size:
                        file.write(format_line([*key, *HEADS[table]]))
                    file.writelines(prefix + format_line(cells) for cells in tables.cells(table))
            self._append_run(row)
        except BaseException:
            for path, size in zip(paths, sizes, strict=True):
                if path.exists():
                    os.truncate(path, size)
            raise
        return row

    def _append_run(self, row: Row) -> None:
        heads = self._run_heads = self._run_heads or next(self.fields("runs"), [])
        if row.keys() <= {*heads}:
            with self._path("runs").open("a", encoding="utf-8", newline="") as file:
                file.write(format_line(row.get(head) for head in heads))
            return
        # A later run can have further figures, so the file is written again with their columns.
        figures = [head for head in dict.fromkeys([*heads, *row]) if head not in columns.END_OF_RUNS]
        heads, draft = [*figures, *columns.END_OF_RUNS], self.folder / ".runs.csv.new"
        with draft.open("w", encoding="utf-8", newline="") as file:
            file.write(format_line(heads))
            for each in (*self.read("runs"), row):
                file.write(format_line(each.get(head) for head in heads))
        draft.replace(self._path("runs"))
        self._run_heads = heads

    def fields(self, table: str) -> Iterator[list[str]]:
        """Yield the lines of a table as texts, the heads first; nothing if its file is missing."""
        if self._path(table).exists():
            with self._path(table).open(encoding="utf-8-sig", errors="replace", newline="") as file:
                yield from csv.reader(line for line in file if line.endswith("\n"))

    def read(self, table: str) -> Iterator[Row]:
        """Yield the rows of "runs", "seconds", "requests" or "faults". Varied values stay as written."""
        lines = self.fields(table)
        heads = [*map(parse_text, next(lines, []))]
        is_text = [head in self.varied or head in _TEXTS for head in heads]
        for fields in lines:
            yield {
                head: (parse_text(field) or None) if keeps_text else parse_cell(field)
                for head, keeps_text, field in zip(heads, is_text, fields, strict=False)
            }

    def find_other_heads(self) -> Path | None:
        """Return a file beside runs.csv whose columns are not Shoal's, so that its rows have no key."""
        key = [*varied_cells(dict.fromkeys(self.varied, ""), number_columns(self.varied)), *columns.KEYS]
        for table, heads in HEADS.items():
            if next(self.fields(table), None) not in (None, [*key, *heads]):
                return self._path(table)
        return None

    def key_of_label(self, label: Label) -> Key:
        """Return the key that the rows of this run have, or will have."""
        return *(clean_text(label.point[name]) for name in self.varied), str(label.repeat), str(label.seed)

    def key_of_row(self, row: Row) -> Key:
        """Return the key of the run to which a row belongs."""
        return tuple(str(row[head]) for head in self._key_heads)

    def key_of_fields(self, fields: list[str]) -> Key:
        """Return the key of the run to which a line of ``fields`` belongs."""
        numbers, remaining = number_columns(self.varied), iter(fields)
        key = []
        for head in self._key_heads:
            key.append(parse_text(next(remaining, "")))
            if head in numbers:
                next(remaining, "")
        return tuple(key)

    def drop_unfinished(self, to_play_again: Collection[Key] = ()) -> None:
        """Remove the rows of these runs, and of one that a killed process has left half written."""
        finished = {self.key_of_row(row) for row in self.read("runs")} - {*to_play_again}
        for table in ("runs", *HEADS):  # runs.csv first, so that the next call completes an interrupted one
            path, draft = self._path(table), self.folder / f".{table}.csv.new"
            if path.exists() and sum(map(len, self._lines_of(path, finished))) < path.stat().st_size:
                with draft.open("wb") as file:
                    file.writelines(self._lines_of(path, finished))
                draft.replace(path)

    def _lines_of(self, path: Path, runs: Collection[Key]) -> Iterator[bytes]:
        """Yield the heads of a file, and the whole lines that belong to these runs."""
        width, prefix = len(self._key_heads) + len(number_columns(self.varied)), b"\0"
        with path.open("rb") as file:
            for number, line in enumerate(file):
                if number and not line.startswith(prefix):
                    fields = next(csv.reader([line.decode(errors="replace")]))
                    if self.key_of_fields(fields) not in runs:
                        continue
                    prefix = format_line(map(parse_text, fields[:width]))[:-1].encode() + b","
                if line.endswith(b"\n"):
                    yield line

    def _path(self, table: str) -> Path:
        return self.folder / f"{table}.csv"
