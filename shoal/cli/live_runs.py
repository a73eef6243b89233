"""Plays the runs of `shoal play` on a live cluster."""

from collections.abc import AsyncIterator, Callable, Generator, Sequence
from concurrent.futures import Executor
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import click

from shoal.cli.kept_seeds import KeptSeeds
from shoal.cli.results import Report, ResultWriter
from shoal.cli.scenario_results import GapsOfRun, no_gaps, scenario_report, with_gaps
from shoal.cli.search_options import create_driver
from shoal.cli.start_progress import ClusterStartProgress
from shoal.cli.terminal import print_stderr_line
from shoal.cluster.processes import ignored_interrupts
from shoal.docker.compose.program.reading import project_env_var_assignments
from shoal.engines.live.command import LiveOptions
from shoal.engines.live.folder_copies import copy_data_folders
from shoal.engines.live.play import play
from shoal.engines.live.testbed import LiveTestbed
from shoal.engines.search.detours import play_past_accepted_failures, with_detour
from shoal.engines.search.driver import PlayedRun, SearchRequest, SeedPlayer
from shoal.report.summary import format_timed_event
from shoal.runs.faults.chaos import depends_on_seed, generate_scenario_for_seed
from shoal.scenario.files.grid import Point
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import Scenario
from shoal.scenario.validation.data_folders import has_data_folders
lazy from shoal.trial.entry import play_finding
lazy from shoal.web.runs import RunRecording, record_live_cluster

type _RunRecording = RunRecording  # named directly in a dataclass, it would be imported at once
type _LiveRun = PlayedRun[Result, RunRecording]


@dataclass(kw_only=True)
class LivePlayer(SeedPlayer[Result, _RunRecording]):
    """Plays a scenario on live clusters, and reports on it (a ReportingCommand).

    Unless the options name a running cluster, each run starts a new one. A live run cannot be reproduced, so
    every run is recorded, and none is confirmed or shrunk.
    """

    file: Path
    scenario: Scenario
    request: SearchRequest
    writer: ResultWriter
    options: LiveOptions
    point: Point
    gaps_of: GapsOfRun = no_gaps
    _assignments: Sequence[str] = ()
    _cut_short: _LiveRun | None = None

    def __post_init__(self) -> None:
        self.accepted_ids = self.scenario.accept
        self._driver = create_driver(self, self.request, err=self.writer.as_json)
        self._seeds = KeptSeeds(self.writer, self.scenario, self.point, self.replay_command)

    def run(self) -> None:
        """Play the scenario. Raises Unsupported if it cannot run on this cluster."""
        if self.scenario.compose:
            self._assignments = project_env_var_assignments(self.scenario.compose_files)
        self._driver.run()

    def report(self, *, is_interrupted: bool) -> Report:
        """Return the report of the worst run so far."""
        worst = self._driver.run_to_report(is_interrupted=is_interrupted)
        result = worst.result
        as_played = generate_scenario_for_seed(with_detour(self.scenario, result.detour), result.seed)
        return scenario_report(
            as_played, result, self.replay_command, worst.record, self._driver.search, self._seeds
        )

    def play_seeds(self, seeds: Sequence[int], machines: Executor | None) -> Generator[_LiveRun]:
        ignored_interrupts.clear()
        for seed in seeds:
            if ignored_interrupts:
                raise KeyboardInterrupt
            played = self.play(seed)
            self._seeds.keep_seed(played.result, played.record.printed if played.record else None)
            yield played

    def play(self, seed: int) -> _LiveRun:
        shows_events = self.request.limits is None and not self.writer.as_json
        starting = ClusterStartProgress()
        recording: RunRecording | None = None

        def emit(at: float, what: str) -> None:
            starting.erase_line()
            if shows_events:
                click.echo(format_timed_event(at, what))

        def log(what: str) -> None:
            starting.erase_line()
            print_stderr_line(what)

        @asynccontextmanager
        async def record(cluster: str, testbed: LiveTestbed) -> AsyncIterator[None]:
            nonlocal recording
            async with AsyncExitStack() as stack:
                if self.writer.needs_recording:
                    recording = RunRecording(keeps_output=self.writer.folder is not None)
                    as_played = generate_scenario_for_seed(self.scenario, seed)
                    await stack.enter_async_context(
                        record_live_cluster(recording, as_played, cluster, testbed)
                    )
                    if recording.keeps_output and has_data_folders(self.scenario):
                        stack.enter_context(copy_data_folders(testbed, recording.copies))
                yield

        def keep_partial(result: Result) -> None:
            self._cut_short = PlayedRun(result, recording)

        player: Callable[..., Result] = partial(play, seed=seed, beside=record, on_interrupt=keep_partial)
        if self.scenario.finding is not None:
            player = play_finding

        def play_once(scenario: Scenario) -> Result:
            if scenario is not self.scenario:
                log(f"Seed {seed} has met an accepted failure: playing it again without that fault")
            return player(
                scenario,
                self.options.cluster,
                emit=emit,
                progress=starting.show_ready_count,
                log=log,
                allow_local=self.options.allow_local,
                local_images=self.options.local_images,
            )

        result = play_past_accepted_failures(play_once, self.scenario)
        return PlayedRun(with_gaps(result, self.gaps_of(result)), recording)

    def knows_unfinished_run(self) -> bool:
        return self._cut_short is not None

    def unfinished_run(self, seed: int) -> _LiveRun:
        not_begun = Result(title=self.scenario.title, world="live", seed=seed)
        return self._cut_short or PlayedRun(not_begun.as_interrupted())

    def replay_command(self, result: Result) -> str:
        """Return the `shoal play` command line that runs the scenario again with the seed of ``result``."""
        seed = result.seed if result.seed or depends_on_seed(self.scenario) else None
        return " ".join([*self._assignments, self.options.command_for(self.file, self.point, seed)])
