"""Plays the runs of `shoal sim`: one seed, a search over seeds, or a measurement of recovery times."""

import dataclasses
import shlex
from collections.abc import Generator, Mapping
from contextlib import closing
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import click
from msgspec.structs import replace

from shoal.cli.output import print_next_step, print_table
from shoal.cli.results import Report, ResultWriter
from shoal.cli.scenario_results import GapsOfRun, no_gaps, scenario_report, with_gaps
from shoal.cli.search_options import SeedSearchRequest, iter_runs_showing_progress, search_for_failures
from shoal.cli.seed_ranges import is_seed_count
from shoal.cli.terminal import print_stderr_line, set_status_line
from shoal.engines.engine import Engine
from shoal.engines.search.detours import with_detour
from shoal.engines.search.pools.dask_pool import dask_executor
from shoal.engines.search.seeds import SeedSearch, describe_failed_seed
from shoal.judge.values import counted
from shoal.report import reconvergence
from shoal.report.junit import junit
from shoal.report.messages import diagram_lines
from shoal.report.seeds import VerdictTally
from shoal.report.summary import engine_choice_lines, format_timed_event, verdict_line
from shoal.scenario.results import guest_run
from shoal.scenario.results.outcomes import RUN_IS_COMPLETE
from shoal.scenario.results.result import INTERRUPTED, Result
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.planned import planned_duration_of
from shoal.scenario.validation.needs import stubbed_images
lazy from shoal.web.runs import RunRecording

type _RunRecording = RunRecording  # named directly in a dataclass, it would be imported at once


class _PlayedFile(NamedTuple):
    file: Path
    scenario: Scenario
    result: Result


@dataclass(slots=True)
class SimulationRunner:
    """Plays one seed or searches many, and then confirms and shrinks a failure (a ReportingCommand)."""

    engine: Engine
    scenario: Scenario
    request: SeedSearchRequest | None
    writer: ResultWriter
    options: Mapping[str, Any]
    gaps_of: GapsOfRun = no_gaps
    _search: SeedSearch[Result] | None = None
    _played: _PlayedFile | None = None
    """The run that the files show: after shrinking, that of the smallest scenario."""
    _recording: _RunRecording | None = None
    _before_shrinking: Report | None = None

    def run(self) -> None:
        """Play, replay, shrink and record. Raises Unsupported, ConfigError, NodeError."""
        engine, scenario, has_pages = self.engine, self.scenario, self.writer.needs_recording
        engine.on_long_seed = self._show_progress
        if self.request is None:
            emit = None if self.writer.as_json else _print_event
            result = engine.play_scenario(scenario, self.options["seed"], emit)
            # The report comes only after the replays. A failed step is already among the printed events.
            if result.verdict.findings and not (emit and result.failures[0].kind == "step"):
                print_stderr_line(describe_failed_seed(result))
        else:
            result = self._search_seeds(self.request)
        scenario = with_detour(scenario, result.detour)
        self._played = _PlayedFile(engine.file, scenario, result)
        result = engine.explain_failure(scenario, result, has_pages=has_pages)
        self._played = self._played._replace(result=result)
        if self._search and result.passed and not self.writer.as_json:
            print_engine_choice(engine, scenario)
        if self.options["shrink"] and not result.passed:
            self._before_shrinking = self.report(is_interrupted=False)
            if not self.writer.as_json:  # shrinking can take minutes
                click.echo("\n".join(self._before_shrinking.summary))
            self._shrink(result)
        if has_pages:
            self._recording = engine.recording_of_run(self._played.scenario, self._played.result)
            if self.writer.folder:
                self._recording.copies = engine.copy_damaged_folders(*self._played[1:])

    def _show_progress(self, seed: int) -> None:
        progress = self.engine.board.progress_of(seed)
        text = f"seed {seed} is at {progress}" if progress else f"seed {seed} is starting the system"
        if self._search and self._search.run_count:
            text = f"{self._search.runs}; {text}"
        self.engine.options.progress.status(text)

    def report(self, *, is_interrupted: bool) -> Report:
        """Return the report of the worst run so far."""
        engine, search = self.engine, self._search
        file, scenario = engine.file, self.scenario
        if self._played is not None:
            file, scenario, result = self._played
        elif search and search.run_count:
            result = search.runs.worst_run
            scenario = with_detour(scenario, result.detour)
            if result.passed and self.request and (unfinished := self.request.seeds[search.run_count :]):
                scenario, result = self.scenario, _unfinished_run(engine, scenario, unfinished[0])
        else:
            seed = self.request.seeds[0] if self.request else self.options["seed"]
            result = _unfinished_run(engine, scenario, seed)
        result = with_gaps(replace(result, engine_reason=str(engine.choice)), self.gaps_of(result))
        if is_interrupted:
            result = result.with_further_outcome(RUN_IS_COMPLETE.judged(INTERRUPTED))
        as_played = engine.scenario_for_seed(scenario, result.seed)
        report = scenario_report(
            as_played, result, partial(engine.replay_command, file), self._recording, search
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

    def _search_seeds(self, request: SeedSearchRequest) -> Result:
        engine, search = self.engine, request.new_search(self.scenario.accept)
        self._search = search
        with dask_executor(self.options["on"], insecure=self.options["insecure"]) as machines:
            runs = self._with_gaps(engine.play_seeds(self.scenario, request.seeds, machines))
            search_for_failures(
                search, runs, partial(engine.replay_command, engine.file), err=self.writer.as_json
            )
        worst: Result = search.runs.worst_run
        if self.writer.needs_recording and worst.passed:  # passed runs of a search keep no events
            return engine.play_scenario(self.scenario, worst.seed, None)
        return worst

    def _with_gaps(self, runs: Generator[Result]) -> Generator[Result]:
        with closing(runs):
            for run in runs:
                yield with_gaps(run, self.gaps_of(run)) if run.passed else run

    def _shrink(self, result: Result) -> None:
        """Find the smallest scenario that fails in the same way, and save it as FILE.smaller.yaml."""
        if result.replay_differs or not result.verdict.findings:
            reason = "the run does not repeat" if result.replay_differs else "nothing has failed"
            click.echo(f"\nNothing is shrunk, because {reason}.", err=True)
            return
        engine, say = self.engine, partial(click.echo, err=self.writer.as_json)
        drawn = engine.scenario_for_seed(with_detour(self.scenario, result.detour), result.seed)
        found = engine.shrink_scenario(drawn, result)
        set_status_line("")
        if found is None:
            say("\nNo smaller scenario has failed in the same way.")
            return
        shrunk, smaller = found
        wanted = engine.file.with_name(f"{engine.file.stem}.smaller.yaml")
        settings = {
            name: value for name, value in self.scenario.settings.items() if name not in engine.options.python
        }
        file = self.writer.save_scenario(replace(shrunk, settings=settings), wanted)
        if file is None:
            return
        self._played = _PlayedFile(file, shrunk, smaller)
        size = f"{len(shrunk.timeline)} of {len(drawn.timeline)} steps"
        if smaller.guest:
            size += f", and lasts {planned_duration_of(shrunk):g} of {planned_duration_of(drawn):g} s"
        say(f"\nThe smallest scenario that fails has {size}. It is in {file}.")
        if result.messages:
            for line in diagram_lines(smaller):
                say(line)
        say(f"Play it: {engine.replay_command(file, smaller)}")


@dataclass(slots=True)
class ReconvergenceRunner:
    """Measures over many seeds how long the swarm takes to recover from each fault (a ReportingCommand)."""

    engine: Engine
    scenario: Scenario
    request: SeedSearchRequest
    writer: ResultWriter
    options: Mapping[str, Any]
    _results: list[Result] = field(default_factory=list)

    def run(self) -> None:
        """Play all seeds, and print the table of times. Raises Unsupported, ConfigError, NodeError."""
        seeds = self.request.seeds
        try:
            with dask_executor(self.options["on"], insecure=self.options["insecure"]) as machines:
                runs = self.engine.play_seeds(self.scenario, seeds, machines)
                for result in iter_runs_showing_progress(runs, len(seeds)):
                    self._results.append(result)
        finally:
            if self._results and not self.writer.as_json:
                self._print_table()

    def report(self, *, is_interrupted: bool) -> Report:
        """Return the report of the seeds so far. After an interrupt, the next seed counts as undecided."""
        results = list(self._results)
        if unplayed := self.request.seeds[len(results) :]:
            results.append(_unfinished_run(self.engine, self.scenario, unplayed[0]))
        return Report(
            verdict=VerdictTally(results).worst_run.verdict,
            summary=(),
            json=lambda: reconvergence.times_as_json(reconvergence.collect_recovery_times(results)),
            junit=lambda: junit(results),
            html=lambda: reconvergence.html_page(self.scenario, results, self._command_for_all_seeds()),
        )

    def _command_for_all_seeds(self) -> str:
        seeds, command = self.options["seeds"], self.engine.shell_command_for(self.engine.file)
        first = f" --seed {self.request.seeds[0]}" if is_seed_count(seeds) else ""
        return f"{command}{first} --seeds {shlex.quote(seeds)} --reconvergence"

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
            print_next_step(f"{self.engine.shell_command_for(self.engine.file)} --seed {runs.worst_run.seed}")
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


def _unfinished_run(engine: Engine, scenario: Scenario, seed: int) -> Result:
    world = guest_run.WORLD if engine.choice.is_guest else "simulated"
    progress = engine.board.progress_of(seed)
    note = f"seed {seed} was interrupted " + (f"at {progress}" if progress else "before its timeline began")
    lasted_s = progress.at if progress else 0.0
    result = Result(title=scenario.title, world=world, seed=seed, lasted_s=lasted_s, notes=(note,))
    return result.with_further_outcome(RUN_IS_COMPLETE.judged(INTERRUPTED))
