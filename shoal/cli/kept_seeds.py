"""Keeps the measurements of every seed of a search in the folder of --keep."""

from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from shoal.cli.results import ResultWriter
from shoal.cluster.processes import ignore_interrupts
from shoal.engines.search.detours import with_detour
from shoal.report.folder import write_run_folder
from shoal.report.tables import Label, TableFolder, tables_of
from shoal.runs.faults.chaos import generate_scenario_for_seed
from shoal.scenario.files.grid import Point
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import Scenario
from shoal.testbed.transcript import ContainerOutput

SEEDS = "seeds"


@dataclass(slots=True)
class KeptSeeds:
    """Adds each seed to the tables, and gives each one that has measured something a folder."""

    writer: ResultWriter
    scenario: Scenario
    point: Point
    replay_command: Callable[[Result], str]
    _count: int = field(default=0, init=False)
    _is_broken: bool = field(default=False, init=False)

    def keep_seed(self, result: Result, printed: ContainerOutput | None = None) -> None:
        """Store a seed of a search, if there is --keep. The caller looks at ``ignored_interrupts``."""
        if self.writer.folder is None or self._is_broken:
            return
        self._is_broken = True  # a full disk is reported once
        with ignore_interrupts(), self.writer.printing_write_error(self.writer.folder):
            if result.samples or result.workloads or result.files:
                (folder := self.writer.folder / SEEDS / str(result.seed)).mkdir(parents=True)
                played = generate_scenario_for_seed(with_detour(self.scenario, result.detour), result.seed)
                printed, again = printed or ContainerOutput(), self.replay_command(result)
                write_run_folder(folder, played, result, printed, again, private=self.writer.private)
            self._append(self.writer.folder, result)
            self._is_broken = False

    def write_tables(self, folder: Path, result: Result) -> None:
        """Write the tables of the reported run, unless a search has filled them. Raises OSError."""
        if not self._count:
            self._append(folder, result)

    def _append(self, folder: Path, result: Result) -> None:
        tables = TableFolder(folder, {name: [value] for name, value in self.point.items()})
        tables.append(tables_of(result, Label(self.point, self._count + 1, result.seed)))
        self._count += 1
