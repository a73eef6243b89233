"""Stores the runs of a sweep in a folder, and finds out which of them an earlier command has played.

runs.csv is the whole state: a run is done once it has its row there, which is written last.
"""

import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import msgspec

from shoal.cluster.locks import try_command_lock
from shoal.engines.sweep.identity import SweepIdentity
from shoal.engines.sweep.plan import PlannedRun, SweepRequest
from shoal.judge.verdict import EXIT_CODES
from shoal.report.folder import SWEEP_FILE
from shoal.report.tables import FILES, Label, Row, TableFolder
from shoal.report.tables.rows import clean_text
from shoal.scenario.files.grid import Point
from shoal.system.decoding import prepared
from shoal.system.versions.stored_formats import SWEEP, UnknownFormat
from shoal.testbed.interface import Unsupported

RUNS = "runs"
_PLAIN_NAME = re.compile(r"\w+=[\w%.+-]+(,\w+=[\w%.+-]+)*", re.ASCII)
NAME_LENGTH_MAX = 200
_ELSEWHERE = "name a new folder with --keep"


class SweepFolder:
    """The folder of a sweep. Its methods raise OSError."""

    def __init__(self, path: Path, request: SweepRequest) -> None:
        self.path, self._request = path, request
        self.tables = TableFolder(path, request.grid.values)
        self._written = {
            name: {clean_text(value): value for value in values}
            for name, values in request.grid.values.items()
        }
        """Each varied value as the user has written it, by its text in the tables."""

    def run_of(self, row: Row) -> PlannedRun:
        """Return the run to which a row of runs.csv belongs. Raises KeyError or ValueError if none."""
        point = {name: values[str(row[name])] for name, values in self._written.items()}
        return PlannedRun(point, int(str(row["repeat"])), int(str(row["seed"])))

    def key_of(self, run: PlannedRun) -> tuple[str, ...]:
        """Return what identifies a run in the tables."""
        return self.tables.key_of_label(Label(*run))

    def folder_of(self, run: PlannedRun) -> Path:
        """Return the folder with the verdict and the logs of a run."""
        return self.path / RUNS / self._name_of(run.point) / f"repeat-{run.repeat}"

    def _name_of(self, point: Point) -> str:
        name = ",".join(f"{name}={clean_text(value)}" for name, value in point.items())
        if not name or (_PLAIN_NAME.fullmatch(name) and len(name) <= NAME_LENGTH_MAX):
            return name
        places = (self._request.grid.values[name].index(value) + 1 for name, value in point.items())
        return f"point-{'-'.join(map(str, places))}"

    def make_folder_of(self, run: PlannedRun) -> Path:
        """Create the folder of a run, in place of what an attempt without a row has left."""
        if (folder := self.folder_of(run)).exists():
            shutil.rmtree(folder)
        folder.mkdir(parents=True)
        return folder

    def read_runs(self) -> list[Row]:
        """Return the rows of runs.csv. Raises Unsupported if somebody has changed a table."""
        rows = list(self.tables.read("runs"))
        try:
            keys = {self.key_of(self.run_of(row)) for row in rows if _is_intact(row)}
        except KeyError, ValueError:
            keys = set()
        # Without that file, a resume would take all other rows for those of unfinished runs.
        file = self.path / "runs.csv"
        is_lost = not file.exists() and len([*self.path.glob(f"{RUNS}/**/verdict.json")]) > 1
        changed = file if is_lost or len(keys) != len(rows) else self.tables.find_other_heads()
        if changed:
            raise Unsupported(f"{changed} is not as Shoal wrote it: restore it, or {_ELSEWHERE}")
        return rows


def _is_intact(row: Row) -> bool:
    # A spreadsheet saves false as FALSE, which is a text, and would have every run played again.
    return row.get("verdict") in EXIT_CODES and isinstance(row.get("distorted"), bool)


@contextmanager
def open_folder(path: Path, request: SweepRequest, identity: SweepIdentity) -> Iterator[SweepFolder]:
    """Lock a folder that is new or has the same sweep. Raises Unsupported, and then has changed nothing."""
    mark = path / SWEEP_FILE
    try:
        path.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise Unsupported(f"{path} cannot be used: {error.strerror}") from None
    with try_command_lock(path) as is_locked:
        if not is_locked:
            raise Unsupported(f"another sweep is writing to {path}: let it end, or {_ELSEWHERE}")
        if _is_unused(path):
            mark.write_bytes(SWEEP.add_version_field(msgspec.json.encode(identity)))
        else:
            _require_same_sweep(path, request, identity)
        try:
            yield SweepFolder(path, request)
        finally:
            if [*path.glob("*")] == [mark]:  # the sweep was refused, so any command may use the folder
                mark.unlink()


def _is_unused(path: Path) -> bool:
    """Return whether a folder is empty, or has a sweep that has ended before its first run."""
    names = {entry.name for entry in path.iterdir()}
    return not names or (SWEEP_FILE in names and names.isdisjoint((RUNS, *FILES)))


def _require_same_sweep(path: Path, request: SweepRequest, identity: SweepIdentity) -> None:
    mark = path / SWEEP_FILE
    try:
        stored = msgspec.json.decode(
            SWEEP.check_json_version(mark.read_bytes(), mark), type=prepared(SweepIdentity)
        )
    except FileNotFoundError:
        raise Unsupported(f"{path} is not empty, and has no sweep to resume: {_ELSEWHERE}") from None
    except UnknownFormat as error:
        raise Unsupported(str(error)) from None
    except (OSError, msgspec.DecodeError, UnicodeDecodeError) as error:
        raise Unsupported(f"{mark} cannot be read ({error}): {_ELSEWHERE}") from None
    if difference := stored.describe_difference(identity, request.file):
        raise Unsupported(f"the sweep in {path} {difference}, so this one cannot resume it: {_ELSEWHERE}")
