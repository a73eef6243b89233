"""Plays the runs of `shoal sim`: one seed, a search over seeds, or a measurement of recovery times."""

import dataclasses
import shlex
from collections.abc import Generator, Sequence
from concurrent.futures import Executor
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import NamedTuple

import click
from msgspec.structs import replace

from shoal.cli.kept_seeds import KeptSeeds
from shoal.cli.output import print_next_step, print_table
from shoal.cli.results import Report, ResultWriter
from shoal.cli.scenario_results import GapsOfRun, scenario_report, with_gaps
from shoal.cli.search_options import create_driver
from shoal.cli.seed_ranges import is_seed_count
from shoal.cli.terminal import StatusLine, print_stderr_line, set_status_line
from shoal.cluster.processes import ignored_interrupts
from shoal.engines.engine import Engine
from shoal.engines.search.detours import with_detour
from shoal.engines.search.driver import PlayedRun, SearchRequest, SeedPlayer, open_runs
from shoal.engines.search.seeds import describe_failed_seed
from shoal.judge.values import counted
from shoal.report import reconvergence
from shoal.report.junit import junit
from shoal.report.seeds import VerdictTally
from shoal.report.sequence_diagram import diagram_lines
from shoal.report.summary import engine_choice_lines, format_timed_event, verdict_line
from shoal.scenario.results import guest_run
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.planned import planned_duration_of
from shoal.scenario.validation.needs import stubbed_images
lazy from shoal.web.runs import RunRecording


class _PlayedFile(NamedTuple):
    file: Path
    scenario: Scenario
    result: Result


class VirtualTimePlayer(SeedPlayer[Result, None, _PlayedFile]):
    """Plays a scenario in the simulator or the guest kernel, and reports on it (a ReportingCommand)."""

    def __init__(
        self,
        engine: Engine,
        scenario: Scenario,
        request: SearchRequest,
        writer: ResultWriter,
        gaps_of: GapsOfRun,
    ) -> None:
        self.engine, self.scenario, self.request, self.writer = engine, scenario, request, writer
        self.accepted_ids = scenario.accept
        self._gaps_of = gaps_of
        self._driver = create_driver(self, request, err=writer.as_json)
        self._seeds = KeptSeeds(writer, scenario, engine.options.point, self.replay_command)
        self._recording: RunRecording | None = None
        self._before_shrinking: Report | None = None

    def run(self) -> None:
        """Play, replay, shrink and record. Raises Unsupported, ConfigError, NodeError."""
        self.engine.on_long_seed = self._show_progress
        self._driver.run()
        _, scenario, result = self._shown_run(is_interrupted=False)
        if self._driver.search and result.passed and not self.writer.as_json:
            print_engine_choice(self.engine, scenario)
        if self.writer.needs_recording:
            self._recording = self.engine.recording_of_run(scenario, result)
            if self.writer.folder:
                self._recording.copies = self.engine.copy_damaged_folders(scenario, result)

    def report(self, *, is_interrupted: bool) -> Report:
        """Return the report of the worst run so far."""
        engine, search = self.engine, self._driver.search
        file, scenario, result = self._shown_run(is_interrupted=is_interrupted)
        result = with_gaps(replace(result, engine_reason=str(engine.choice)), self._gaps_of(result))
        as_played = engine.scenario_for_seed(scenario, result.seed)
        report = scenario_report(
            as_played, result, partial(engine.replay_command, file), self._recording, search, self._seeds
        )
        if whole := self._before_shrinking:
            return dataclasses.replace(
                whole, summary=(), junit=report.junit, html=report.html, keep=report.keep
            )
        # The summary of the search has said all but the verdict.
        if search and result.passed and not search.gaps:
            last_line = verdict_line(result.verdict, f"{result.title} ({counted(search.run_count, 'seed')})")
            return dataclasses.replace(report, summary=(), last_line=last_line)
        return report

    def _shown_run(self, *, is_interrupted: bool) -> _PlayedFile:
        """Return the run that the files show: after shrinking, that of the smallest scenario."""
        if smaller := self._driver.smaller:
            return smaller._replace(result=smaller.result.as_interrupted()) if is_interrupted else smaller
        result = self._driver.run_to_report(is_interrupted=is_interrupted).result
        return _PlayedFile(self.engine.file, with_detour(self.scenario, result.detour), result)

    def _show_progress(self, seed: int) -> None:
        progress, search = self.engine.board.progress_of(seed), self._driver.search
        text = f"seed {seed} is at {progress}" if progress else f"seed {seed} is starting the system"
        if search and search.run_count:
            text = f"{search.runs}; {text}"
        self.engine.options.progress.status(text)

    def play(self, seed: int) -> PlayedRun[Result]:
        emit = None if self.writer.as_json else _print_event
        result = self.engine.play_scenario(self.scenario, seed, emit)
        # The report comes only after the replays. A failed step is already among the printed events.
        if result.verdict.findings and not (emit and result.failures[0].kind == "step"):
            print_stderr_line(describe_failed_seed(result))
        return PlayedRun(result)

    def play_seeds(self, seeds: Sequence[int], machines: Executor | None) -> Generator[PlayedRun[Result]]:
        with closing(self.engine.play_seeds(self.scenario, seeds, machines)) as results:
            ignored_interrupts.clear()
            for result in results:
                played = PlayedRun(with_gaps(result, self._gaps_of(result)) if result.passed else result)
                self._seeds.keep_seed(played.result)
                yield played
                if ignored_interrupts:
                    raise KeyboardInterrupt

    def with_details(self, worst: PlayedRun[Result]) -> PlayedRun[Result]:
        if self.writer.needs_recording and worst.result.passed:  # passed runs of a search keep no events
            return PlayedRun(self.engine.play_scenario(self.scenario, worst.result.seed, None))
        return worst

    def confirm(self, result: Result) -> Result:
        scenario = with_detour(self.scenario, result.detour)
        return self.engine.explain_failure(scenario, result, has_pages=self.writer.needs_recording)

    def shrink(self, worst: PlayedRun[Result]) -> _PlayedFile | None:
        """Find the smallest scenario that fails in the same way, and save it as FILE.smaller.yaml."""
        engine, result, say = self.engine, worst.result, partial(click.echo, err=self.writer.as_json)
        self._before_shrinking = self.report(is_interrupted=False)
        if not self.writer.as_json:  # shrinking can take minutes
            click.echo("\n".join(self._before_shrinking.summary))
        if result.replay_differs or not result.verdict.findings:
            reason = "the run does not repeat" if result.replay_differs else "nothing has failed"
            click.echo(f"\nNothing is shrunk, because {reason}.", err=True)
            return None
        drawn = engine.scenario_for_seed(with_detour(self.scenario, result.detour), result.seed)
        found = engine.shrink_scenario(drawn, result)
        set_status_line("")
        if found is None:
            say("\nNo smaller scenario has failed in the same way.")
            return None
        shrunk, smaller = found
        wanted = engine.file.with_name(f"{engine.file.stem}.smaller.yaml")
        settings = {
            name: value for name, value in self.scenario.settings.items() if name not in engine.options.python
        }
        saved = replace(shrunk, settings=settings, random_latencies=smaller.has_random_latencies or None)
        file = self.writer.save_scenario(saved, wanted)
        if file is None:
            return None
        size = f"{len(shrunk.timeline)} of {len(drawn.timeline)} steps"
        if smaller.guest:
            size += f", and lasts {planned_duration_of(shrunk):g} of {planned_duration_of(drawn):g} s"
        say(f"\nThe smallest scenario that fails has {size}. It is in {file}.")
        if result.messages:
            for line in diagram_lines(smaller):
                say(line)
        say(f"Play it: {engine.replay_command(file, smaller)}")
        return _PlayedFile(file, shrunk, smaller)

    def unfinished_run(self, seed: int) -> PlayedRun[Result]:
        world = guest_run.WORLD if self.engine.choice.is_guest else "simulated"
        progress = self.engine.board.progress_of(seed)
        when = f"at {progress}" if progress else "before its timeline began"
        notes, lasted_s = (f"seed {seed} was interrupted {when}",), progress.at if progress else 0.0
        result = Result(title=self.scenario.title, world=world, seed=seed, lasted_s=lasted_s, notes=notes)
        return PlayedRun(result.as_interrupted())

    def replay_command(self, result: Result) -> str:
        return self.engine.replay_command(self.engine.file, result)


class ReconvergenceRunner:
    """Measures over many seeds how long the swarm takes to recover from each fault (a ReportingCommand)."""

    def __init__(self, player: VirtualTimePlayer, seeds_option: str) -> None:
        self.engine, self.scenario, self.writer = player.engine, player.scenario, player.writer
        self._player, self._seeds_option = player, seeds_option
        self._results: list[Result] = []

    def run(self) -> None:
        """Play all seeds, and print the table of times. Raises Unsupported, ConfigError, NodeError."""
        try:
            with open_runs(self._player, self._player.request, StatusLine()) as runs:
                for played in runs:
                    self._results.append(played.result)
        finally:
            if self._results and not self.writer.as_json:
                self._print_table()

    def report(self, *, is_interrupted: bool) -> Report:
        """Return the report of the seeds so far. After an interrupt, the next seed counts as undecided."""
        results = list(self._results)
        if unplayed := self._player.request.seeds[len(results) :]:
            results.append(self._player.unfinished_run(unplayed[0]).result)
        return Report(
            verdict=VerdictTally(results).worst_run.verdict,
            summary=(),
            json=lambda: reconvergence.times_as_json(reconvergence.collect_recovery_times(results)),
            junit=lambda: junit(results),
            html=lambda: reconvergence.html_page(self.scenario, results, self._command_for_all_seeds()),
        )

    def _command_for_all_seeds(self) -> str:
        seeds, command = self._seeds_option, self.engine.shell_command_for(self.engine.file)
        first = f" --seed {self._player.request.seeds[0]}" if is_seed_count(seeds) else ""
        fixed = "" if self.scenario.random_latencies else " --fixed-latencies"
        return f"{command}{first} --seeds {shlex.quote(seeds)}{fixed} --reconvergence"

    def _print_table(self) -> None:
        print_engine_choice(self.engine, self.scenario)
        times, runs = reconvergence.collect_recovery_times(self._results), VerdictTally(self._results)
        if times:
            headings = [head.upper() for head in reconvergence.HEADS]
            print_table(headings, reconvergence.recovery_time_table_rows(times))
        elif runs.worst_run.passed:
            click.echo("There is nothing to recover from: the scenario has no fault, pause or restart.")
        click.echo(f"{runs}.")
        if not runs.worst_run.passed:
            print_next_step(self._player.replay_command(runs.worst_run))
        elif times and self.writer.html is None:
            print_next_step(f"{self._command_for_all_seeds()} --report times.html", "to see the distribution")


def print_engine_choice(engine: Engine, scenario: Scenario) -> None:
    """Print why the simulator was chosen for a scenario, and which images were replaced by stub programs.

    Call this only if the run's summary, which has the same information, will not be printed. For the guest
    kernel this function does nothing, because that choice is announced before the run.
    """
    if not engine.choice.is_guest:
        for line in engine_choice_lines(str(engine.choice), stubbed_images(scenario)):
            click.echo(line, err=True)


def _print_event(at: float, what: str) -> None:
    set_status_line("")
    click.echo(format_timed_event(at, what))
