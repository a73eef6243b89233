"""Defines the interface of the two engines that play on virtual time: simulator and guest kernel."""

import itertools
import shlex
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Generator, Mapping, Sequence
from concurrent.futures import Executor
from dataclasses import dataclass, field
from pathlib import Path

from msgspec.structs import replace

from shoal.engines.choice import EngineChoice
from shoal.engines.live.command import vary_options
from shoal.engines.progress import Progress
from shoal.engines.search.causes import with_cause_from_runs
from shoal.engines.search.detours import play_past_accepted_failures
from shoal.engines.search.first_start import with_control_on_installed_system
from shoal.engines.search.pools.seed_progress import SeedProgressBoard
from shoal.report.data_folders import FolderCopy
from shoal.runs.faults.chaos import generate_scenario_for_seed
from shoal.runs.faults.fork import remove_faults_after_times
from shoal.runs.log import Emit
from shoal.scenario.files.grid import Point
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.random_latencies import for_single_run
from shoal.scenario.schema.variant import FaultSelection
from shoal.system.advice.suggestions import suggested_command
lazy from shoal.web.runs import RunRecording


@dataclass(frozen=True, slots=True, kw_only=True)
class EngineOptions:
    """How a scenario is played. The fields are options of `shoal sim`."""

    guest: bool = False
    python: Mapping[str, str] = field(default_factory=dict)
    """The node setting that the option --python adds: the interpreter's path, under the key "python"."""
    allow_local: bool = False
    without: Sequence[str] = ()
    accept: Sequence[str] = ()
    point: Point = field(default_factory=dict)
    """The value of each name that the file varies."""
    latencies_option: str = ""
    """--random-latencies or --fixed-latencies, if a single run of the file needs it to play as these do."""
    replay: str = ""
    cluster: str = ""
    """The name of the running cluster from which images are taken; "" to use registries."""
    local_images: bool = True
    trace: Path | None = None
    keep: Path | None = None
    progress: Progress = field(default_factory=Progress)


class Engine(ABC):
    """Plays, replays and shrinks the scenario in ``file`` on virtual time."""

    def __init__(self, file: Path, options: EngineOptions, choice: EngineChoice) -> None:
        self.file, self.options, self.choice = file, options, choice
        self.without: Sequence[str] = options.without
        self.board = SeedProgressBoard.create()
        self.on_long_seed: Callable[[int], None] = lambda _: None
        """Called about every second with the seed whose result is awaited."""
        self._shown_at = time.monotonic()

    def scenario_for_seed(self, scenario: Scenario, seed: int) -> Scenario:
        """Return the scenario with its random faults generated from ``seed``.

        Faults that the user has excluded with the option --without are left out.
        """
        return (
            remove_faults_after_times(generate_scenario_for_seed(scenario, seed), self.without)
            if self.without
            else generate_scenario_for_seed(scenario, seed)
        )

    def shell_command_for(self, file: Path) -> str:
        """Return the shell command that plays a scenario file with this engine's options."""
        command = sim_command_for(file, self.options.python, allow_local=self.options.allow_local)
        if file == self.file and self.options.point:  # a shrunk scenario has the values
            command += f" {shlex.join(vary_options(self.options.point))}"
        return " --accept ".join([command, *self.options.accept])

    def replay_command(self, file: Path, result: Result) -> str:
        """Return the command that repeats a run."""
        command = f"{self.shell_command_for(file)} --seed {result.seed}"
        # Seed 0 never draws, and a shrunk scenario has the key.
        if self.options.latencies_option and result.seed and file == self.file:
            command += f" {self.options.latencies_option}"
        return " --without ".join([command, *self.without])

    def close(self) -> None:
        """Release the resources that the engine has prepared for its runs."""
        self.board.close()

    def play_scenario(self, scenario: Scenario, seed: int, emit: Emit | None) -> Result:
        """Play the scenario with one seed, and send progress lines to ``emit``."""

        def play(variant: Scenario) -> Result:
            if emit is not None and variant is not scenario:
                self.options.progress.log(
                    "That failure is accepted: playing the seed again without its fault"
                )
            return self._play_once(variant, seed, emit)

        return play_past_accepted_failures(play, scenario)

    def _record_progress(self, seed: int, at: float, operations: int) -> None:
        """Record and show the progress of a seed that is played by itself."""
        self.board.record(seed, at, operations)
        if time.monotonic() - self._shown_at >= 1.0:
            self._shown_at = time.monotonic()
            self.on_long_seed(seed)

    def explain_failure(self, scenario: Scenario, result: Result, *, has_pages: bool) -> Result:
        """Replay a failed run, and look for the cause of its first finding in runs with fewer faults."""
        if result.has_failed_set_up and not self.options.replay:  # it has had no faults
            return replace(result, run_log=())
        story, status = set(result.story), self.options.progress.status
        printed = [line for line in result.run_log if line not in story]
        result = self.replay_to_confirm_failure(scenario, result, has_pages=has_pages)
        if not result.verdict.findings or result.replay_differs:
            return result
        runs = itertools.count(1)

        def play(selection: FaultSelection, other_seed: int = 0) -> Result:
            if digest := result.verdict.findings[0].exit_digest:
                selection = replace(selection, known_exit=digest)
            status(f"Looking for the cause: run {next(runs)} with fewer faults")
            return self._play_selection(scenario, result.seed, selection, other_seed)

        explained = with_control_on_installed_system(with_cause_from_runs(result, printed, play), play)
        status("")
        return explained

    def copy_damaged_folders(self, scenario: Scenario, result: Result) -> list[FolderCopy]:
        """Replay a failed run for the data folders that its damaging crash has left, if it has any."""
        return []

    @abstractmethod
    def _play_selection(
        self, scenario: Scenario, seed: int, selection: FaultSelection, other_seed: int
    ) -> Result:
        """Play a seed with some of its faults. Each ``other_seed`` above 0 gives the run another timing."""

    @abstractmethod
    def _play_once(self, scenario: Scenario, seed: int, emit: Emit | None) -> Result:
        """Play one run, even if an accepted failure ends it."""

    @abstractmethod
    def play_seeds(
        self, scenario: Scenario, seeds: Sequence[int], machines: Executor | None
    ) -> Generator[Result]:
        """Play the scenario once with each seed, in parallel, and yield the results in seed order.

        The runs use all local processors, or the remote workers ``machines`` if those are given.
        """

    @abstractmethod
    def replay_to_confirm_failure(self, scenario: Scenario, result: Result, *, has_pages: bool) -> Result:
        """Replay a failed run to check that it is reproducible.

        Return ``result``, updated with any difference between the two runs. An engine may also add details
        for the report, such as the versions of Python packages.
        """

    @abstractmethod
    def recording_of_run(self, scenario: Scenario, result: Result) -> RunRecording:
        """Return the events and container output of the run that produced ``result``, which may replay it."""

    @abstractmethod
    def shrink_scenario(self, scenario: Scenario, result: Result) -> tuple[Scenario, Result] | None:
        """Shrink a scenario that has failed with ``result``.

        Return the smallest scenario found that fails in the same way, with its result, or None if there is no
        such scenario.
        """


def latencies_option_for(in_file: Scenario, played: Scenario) -> str:
    """Return the option with which a single run of a file gets the latencies of ``played``, or ""."""
    if played.random_latencies == for_single_run(in_file).random_latencies:
        return ""
    return "--random-latencies" if played.random_latencies else "--fixed-latencies"


def sim_command_for(file: Path, python: Mapping[str, str], *, allow_local: bool) -> str:
    """Return the `shoal sim` command for a scenario file, with --python if an interpreter was chosen."""
    words = ["sim", str(file)]
    if python:
        path = Path(python["python"])
        if path.parent.parent.is_relative_to(Path.cwd()):  # so the command also works in another clone
            path = path.relative_to(Path.cwd())
        words += ["--python", str(path)]
    if allow_local:
        words.append("--allow-local")
    return suggested_command(shlex.join(words))
