"""Gives Python the rows of a sweep, or of a single run: ``shoal.sweep`` and ``shoal.tables``."""

import os
import shutil
import sys
import tempfile
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from pathlib import Path

from shoal.docker.compose.program.reading import read_model
from shoal.engines.engine import EngineOptions
from shoal.engines.progress import Progress
from shoal.engines.python_warning import ScriptWarner
from shoal.judge.verdict import Verdict
from shoal.scenario.files.vary import Grid, read_grid
from shoal.scenario.results.result import Result
from shoal.scripting.session import check_no_running_event_loop
from shoal.system.masking.known import known_secrets
lazy from shoal.engines.sweep.driver import open_sweep
lazy from shoal.engines.sweep.plan import SweepRequest
lazy from shoal.engines.sweep.points import PointReader
lazy from shoal.report.tables import Row, TableFolder, tables_of


class Tables:
    """The rows of runs.csv, seconds.csv, requests.csv and faults.csv, as dicts, and the worst verdict.

    ``pandas.DataFrame(tables.runs)`` takes each of the four.
    """

    def __init__(self, verdict: Verdict, read: Callable[[str], Iterator[Row]]) -> None:
        self.verdict, self._read = verdict, read

    @property
    def passed(self) -> bool:
        """Whether every run has passed."""
        return bool(self.verdict)

    @property
    def runs(self) -> list[Row]:
        """A row for each run."""
        return list(self._read("runs"))

    @property
    def seconds(self) -> list[Row]:
        """A row for each second of each run's traffic."""
        return list(self._read("seconds"))

    @property
    def faults(self) -> list[Row]:
        """A row for each fault of each run, and each entry of `traffic`."""
        return list(self._read("faults"))

    @property
    def requests(self) -> Iterator[Row]:
        """A row for each request. There can be millions, so each use of this gives a new iterator."""
        return self._read("requests")

    def __bool__(self) -> bool:
        return self.passed

    def __repr__(self) -> str:
        return f"<tables of {len(self.runs):,} runs: {self.verdict.word}>"


def tables(result: Result) -> Tables:
    """Return the rows of a result of ``shoal.play``, as `--keep` writes them.

    >>> import shoal
    >>> shoal.tables(shoal.play("examples/partition.yaml")).runs[0]["verdict"]
    'passed'
    """
    return Tables(result.verdict, tables_of(result).rows)


def sweep(  # noqa: PLR0913 - all but the file are optional
    scenario: str | Path,
    repeat: int = 1,
    *,
    keep: str | Path | None = None,
    vary: Mapping[str, object] | None = None,
    seed: int = 1,
    live: bool = False,
    guest: bool = False,
    allow_local: bool = False,
    on: str = "",
    insecure: bool = False,
) -> Tables:
    """Play each point of a file's `vary` ``repeat`` times, on virtual time or ``live``, and return the rows.

    The arguments are the options of `shoal sim` and `shoal play`. ``vary`` has a value or a list for some
    names. With ``keep``, the same call resumes the sweep, or only reads it if it is complete. Progress goes
    to stderr. Raises ScenarioError for an invalid file, and Unsupported for a folder with other results.
    """
    if live and guest:
        raise ValueError("a sweep is either live or in the guest kernel: leave out one of the two")
    if repeat < 1 or seed < 0:
        raise ValueError(f"repeat is at least 1, and seed at least 0, not {repeat} and {seed}")
    if live and not on:
        check_no_running_event_loop()
    known_secrets.add_environment()
    file, kept = Path(scenario), None if keep is None else Path(keep).absolute()
    request = SweepRequest(
        file=file,
        grid=narrowed_grid(file, vary or {}),
        repeat=repeat,
        first_seed=seed,
        is_live=live,
        options=EngineOptions(guest=guest, allow_local=allow_local, keep=kept, progress=Progress(_log)),
        scheduler=on,
        insecure=insecure,
    )
    points = PointReader(request)
    ScriptWarner(points.first.scenario.settings).look_at(points.first.scenario)
    folder = _Folder(kept)
    with open_sweep(request, points, folder.path, Progress(_log, _log)) as driver:
        driver.run()
        outcome = driver.outcome(is_interrupted=False)
        if kept:
            outcome.write_page()
    return Tables(outcome.verdict, partial(folder.read, outcome.folder.tables))


def _log(text: str) -> None:
    print(known_secrets.mask_text(text), file=sys.stderr)


class _Folder:
    """The folder of a sweep. A temporary one lasts for as long as somebody can read rows from it."""

    def __init__(self, kept: Path | None) -> None:
        self.path = kept or Path(tempfile.mkdtemp(prefix="shoal-sweep-"))
        if kept is None:
            weakref.finalize(self, _remove_own_folder, self.path, os.getpid())

    def read(self, files: TableFolder, table: str) -> Iterator[Row]:
        yield from files.read(table)


def _remove_own_folder(path: Path, owner: int) -> None:
    if os.getpid() == owner:  # and not a worker that was forked from it
        shutil.rmtree(path, ignore_errors=True)


def narrowed_grid(file: Path, vary: Mapping[str, object], *, to_one_point: bool = False) -> Grid:
    """Return a file's grid with the values of an argument ``vary``. Raises ValueError, ScenarioError."""
    chosen = {
        name: [*map(str, given)]
        if isinstance(given, Iterable) and not isinstance(given, str)
        else [str(given)]
        for name, given in vary.items()
    }
    grid = read_grid(file, read_model).narrowed(chosen)
    if to_one_point and grid.size > 1:
        names = ", ".join(name for name, values in grid.values.items() if values[1:])
        raise ValueError(f"vary must give one value for {names} too. shoal.sweep() plays several")
    return grid
