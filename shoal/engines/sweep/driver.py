"""Drives a sweep: plays the runs that its folder lacks, stores each as it arrives, and shows the progress."""

import dataclasses
import threading
import time
from collections import deque
from collections.abc import Iterator
from concurrent.futures import Executor
from contextlib import closing, contextmanager
from functools import cached_property, partial
from pathlib import Path

from msgspec.structs import replace

from shoal.cluster.processes import ignore_interrupts, ignored_interrupts
from shoal.engines.creation import create_engine
from shoal.engines.engine import latencies_option_for
from shoal.engines.live.command import LiveOptions
from shoal.engines.progress import Progress
from shoal.engines.search.detours import with_detour
from shoal.engines.search.pools.dask_pool import dask_executor
from shoal.engines.sweep.folder import SweepFolder, open_folder
from shoal.engines.sweep.identity import PLACES, identity_of
from shoal.engines.sweep.outcome import SweepOutcome, is_provisional
from shoal.engines.sweep.plan import PlannedRun, SweepRequest
from shoal.engines.sweep.player import Job, Measurement, RunPlayer, measurement_of_error
from shoal.engines.sweep.points import ChangedScenario, PointReader
from shoal.engines.sweep.progress import SweepProgress
from shoal.engines.sweep.sources import SourceDigests
from shoal.judge.values import counted
from shoal.report.folder import write_lines, write_run_folder
from shoal.report.summary import engine_choice_lines
from shoal.report.tables import Label, tables_of
from shoal.runs.faults.chaos import generate_scenario_for_seed
from shoal.scenario.results.outcomes import SHOAL_IS_SOUND
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import Scenario
from shoal.system.masking.known import known_secrets
from shoal.system.masking.private_folder import PrivateFolder
from shoal.testbed.interface import Unsupported
lazy from shoal.docker.compose.program.reading import project_env_var_assignments
lazy from shoal.engines.sweep.guest_player import GuestPlayer
lazy from shoal.engines.sweep.live_player import ClusterPlayer
lazy from shoal.engines.sweep.simulator_player import SimulatorPlayer

BREAKS_MAX = 5
"""How often in a row the pool may break before the sweep stops."""
NOTES_MAX = 8
MORE_NOTES = "note: further notes are only in the verdict.txt of each run, which --keep saves"


class _Stopped(Exception):
    """The sweep cannot go on. The message says why."""


class SweepDriver:
    """Carries out a request, and knows at each moment what it has measured."""

    def __init__(
        self,
        request: SweepRequest,
        points: PointReader,
        player: RunPlayer,
        folder: SweepFolder,
        progress: Progress,
    ) -> None:
        self._request, self._points, self._player, self._folder = request, points, player, folder
        self._rows = folder.read_runs()
        self._pending = self._runs_to_play()
        self._progress = SweepProgress(progress, len(self._rows), len(self._pending), time.monotonic)
        self._planned = len(self._rows) + len(self._pending)
        self._is_playable = False
        """Whether this command has played a run, so that a refusal concerns only its point."""
        self._why_stopped = ""
        self._notes: dict[str, None] = {}
        self._private, self._log = PrivateFolder(folder.path), progress.log
        self._scenarios: dict[tuple[str, ...], Scenario] = {}
        """The scenarios of the runs that the pool holds."""

    def _runs_to_play(self) -> deque[PlannedRun]:
        """Return the runs that have no final row, and remove all traces of them from the tables."""
        folder, first = self._folder, self._player.set_up_of(self._points.first)
        costly = {name for name, loaded in self._points.neighbours if self._player.set_up_of(loaded) != first}
        again = [folder.run_of(row) for row in self._rows if is_provisional(row)]
        self._rows = [row for row in self._rows if not is_provisional(row)]
        done = {folder.key_of(folder.run_of(row)) for row in self._rows}
        folder.tables.drop_unfinished([folder.key_of(run) for run in again])
        beyond = [run for run in again if run.repeat > self._request.repeat]
        return deque(
            [*(run for run in self._request.runs(costly) if folder.key_of(run) not in done), *beyond]
        )

    def run(self) -> None:
        """Play the missing runs. Raises Unsupported if not even the first can be played, and NodeError."""
        request = self._request
        self._progress.announce(self._about(), self._points.first.scenario if self._is_serial else None)
        if not self._pending:
            return
        try:
            with (
                dask_executor(request.scheduler, insecure=request.insecure) as machines,
                closing(self._player),
            ):
                self._play_despite_breaks(machines)
        except (_Stopped, ChangedScenario) as error:
            self._why_stopped = str(error)
        finally:
            for note in self._private.notes():
                self._log(note)

    @property
    def _is_serial(self) -> bool:
        return self._request.is_live and not self._request.scheduler

    def _about(self) -> str:
        grid, place = self._request.grid, self._points.choice or PLACES[self._player.world]
        points = f" of {counted(grid.size, 'point')}" if grid.values else ""
        return f"{self._title}: {counted(self._planned, 'run')}{points}, {place}"

    @cached_property
    def _title(self) -> str:
        titles = {loaded.scenario.title for _, loaded in self._points.neighbours}
        title = self._points.first.scenario.title
        return title if titles <= {title} else self._request.file.name

    def _play_despite_breaks(self, machines: Executor | None) -> None:
        """Start the pool again if it breaks, as when a worker is killed. A run that does so twice is lost."""
        breaks = 0
        while self._pending:
            jobs = (self._job_for(run, is_remote=machines is not None) for run in [*self._pending])
            with closing(self._player.play(jobs, machines)) as measurements:
                while self._pending:
                    try:
                        measured = next(measurements)
                    except ChangedScenario:
                        raise
                    except Exception as error:  # noqa: BLE001 - Dask has errors of its own
                        if (breaks := breaks + 1) == BREAKS_MAX:
                            raise _Stopped(str(error) or repr(error)) from None
                        if breaks % 2 == 0:
                            lost = measurement_of_error(self._blank_result(self._pending[0]), error)
                            self._accept(dataclasses.replace(lost, refusal=""))
                        break
                    breaks = 0
                    self._accept(measured)
                    del measured  # a million requests need not stay during the next run

    def _blank_result(self, run: PlannedRun) -> Result:
        return Result(title=self._title, world=self._player.world, seed=run.seed)

    def _job_for(self, run: PlannedRun, *, is_remote: bool) -> Job:
        prepare = self._player.prepare_for_dask if is_remote else self._player.prepare_here
        blank = self._blank_result(run)
        try:
            loaded = self._points.load(run.point)
            self._scenarios[self._folder.key_of(run)] = loaded.scenario
            return Job(prepare(loaded, run.seed), blank)
        except ChangedScenario:
            raise
        except Exception as error:  # noqa: BLE001 - it concerns only this run
            return Job(partial(_known, measurement_of_error(blank, error)), blank)

    def _accept(self, measured: Measurement) -> None:
        """Store the measurement of the run that is due. Ctrl-C takes effect only afterwards."""
        run = self._pending[0]
        if measured.refusal and not self._is_playable:
            played = (self._folder.run_of(row).point for row in self._rows)
            if not self._rows or run.point in played:
                raise Unsupported(measured.refusal)
        self._is_playable |= not measured.refusal
        with ignore_interrupts():
            try:
                self._store(run, measured)
            except OSError as error:
                raise _Stopped(
                    f"{error.filename or self._folder.path} cannot be written: {error.strerror}"
                ) from None
            self._pending.popleft()
        self._progress.show_run(run, self._rows[-1])
        if ignored_interrupts:
            raise KeyboardInterrupt

    def _store(self, run: PlannedRun, measured: Measurement) -> None:
        result = replace(measured.result, engine_reason=str(self._points.choice or ""))
        for line in (*engine_choice_lines("", result.stubs), *(f"note: {note}" for note in result.notes)):
            self._notes[line if line in self._notes or len(self._notes) < NOTES_MAX else MORE_NOTES] = None
        if measured.attempts > 1:
            result = replace(result, notes=(*result.notes, f"this is attempt {measured.attempts} of the run"))
        if result.passed and result.distortions:
            result = result.with_further_outcome(SHOAL_IS_SOUND.unchecked(*result.distortions))
        scenario = self._scenarios.pop(self._folder.key_of(run), Scenario(title=self._title))
        if self._request.options.keep:
            played = generate_scenario_for_seed(with_detour(scenario, result.detour), run.seed)
            folder, again = self._folder.make_folder_of(run), self.replay_command(run)
            write_run_folder(
                folder, played, result, measured.printed, again, private=self._private, with_requests=False
            )
            if measured.crash:
                write_lines(folder / "crash.txt", measured.crash.splitlines())
        self._rows.append(self._folder.tables.append(tables_of(result, Label(*run))))

    def replay_command(self, run: PlannedRun) -> str:
        """Return the command that plays one run of the sweep by itself."""
        request, first, choice = self._request, self._points.first, self._points.choice
        if choice is None:
            command = _live_options(request).command_for(request.file, run.point, run.seed)
        else:
            options = dataclasses.replace(
                request.options,
                point=run.point,
                guest=self._points.forces_guest,
                latencies_option=latencies_option_for(first.in_file, first.scenario),
            )
            with closing(create_engine(request.file, options, choice)) as engine:
                command = engine.replay_command(request.file, self._blank_result(run))
        return " ".join([*self._assignments, command])

    @cached_property
    def _assignments(self) -> list[str]:
        scenario = self._points.first.scenario
        return project_env_var_assignments(scenario.compose_files) if scenario.compose else []

    def outcome(self, *, is_interrupted: bool) -> SweepOutcome:
        """Return what the folder has so far, including the runs of earlier commands."""
        return SweepOutcome(
            title=self._title,
            about=self._about(),
            world=self._player.world,
            folder=self._folder,
            is_kept=self._request.options.keep is not None,
            rows=self._rows,
            planned=self._planned,
            notes=[*map(known_secrets.mask_text, self._notes)],
            why_stopped="it was interrupted" if is_interrupted else self._why_stopped,
            replay_command=self.replay_command,
        )


def _known(measured: Measurement, _cancelled: threading.Event) -> Measurement:
    return measured


def _live_options(request: SweepRequest) -> LiveOptions:
    options = request.options
    return LiveOptions(
        cluster=options.cluster,
        python=options.python.get("python", ""),
        accept=options.accept,
        allow_local=options.allow_local,
        local_images=options.local_images,
    )


@contextmanager
def open_sweep(
    request: SweepRequest, points: PointReader, path: Path, progress: Progress
) -> Iterator[SweepDriver]:
    """Give the driver of a sweep whose tables lie in ``path``. Raises Unsupported if it may not use that.

    ``progress`` gets a status for each run that has passed, and a log line for each other one.
    """
    ignored_interrupts.clear()
    sources = SourceDigests(request.outputs)
    player: RunPlayer
    if points.choice is None:
        player = ClusterPlayer(_live_options(request), sources, progress.log)
    elif points.choice.is_guest:
        player = GuestPlayer(request.options)
    else:
        player = SimulatorPlayer(sources)
    with open_folder(path, request, identity_of(request, player.world, points, sources)) as folder:
        yield SweepDriver(request, points, player, folder, progress)
