"""Plays the runs of `shoal play`, prints the result, and writes the reports."""

from __future__ import annotations

import shlex
from collections.abc import Generator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

import click

from shoal.advice.suggestions import suggested_command
from shoal.cli.scenario_results import ReportWriter, print_result_with_verdict_last
from shoal.cli.seeds import SeedSearchRequest
from shoal.cli.start_progress import ClusterStartProgress
from shoal.cli.terminal import print_stderr_line
from shoal.cluster.processes import ignored_interrupts
from shoal.cluster.testbed.compose import project_env_var_assignments
from shoal.cluster.testbed.play import play
from shoal.report.seeds import VerdictTally
from shoal.report.summary import format_timed_event
from shoal.scenario.faults.chaos import depends_on_seed, generate_scenario_for_seed
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import Scenario


@dataclass(frozen=True, slots=True)
class LiveScenarioRunner:
    """Implements `shoal play`: runs a scenario on a live cluster with one or many seeds, and reports on it.

    ``cluster`` is the name of a running cluster. If it is empty, each run starts a new cluster.
    """

    file: Path
    scenario: Scenario
    reports: ReportWriter
    cluster: str
    python: str
    allows_local: bool
    as_json: bool

    def play_single_seed(self, seed: int) -> int:
        """Play one seed, and return the exit code. Raises Unsupported."""
        return self._report_result(self._play_seed(seed, self.reports, shows_events=not self.as_json))

    def search_seeds(self, request: SeedSearchRequest) -> int:
        """Run the scenario with one seed after another to find a failure, and return the exit code.

        Raises Unsupported if the scenario cannot run on this cluster.
        """
        search = request.search_for_failures(
            self._play_seeds(request.seeds), self._replay_command, err=self.as_json
        )
        self.reports.other_failures = search.other_failures
        return self._report_result(search.runs.worst_run, search.as_json(self._replay_command))

    def _play_seeds(self, seeds: Sequence[int]) -> Generator[Result, None, None]:
        """Run the scenario with each seed, and yield the results.

        A live run cannot be reproduced, so the data for an HTML report is recorded during every run. Only the
        recording of the run with the worst verdict is kept.
        """
        runs = VerdictTally[Result]()
        ignored_interrupts.clear()
        for seed in seeds:
            if ignored_interrupts:
                raise KeyboardInterrupt
            reports = replace(self.reports)
            runs.count_run(result := self._play_seed(seed, reports, shows_events=False))
            if runs.worst_run is result:
                self.reports.recording = reports.recording
            yield result

    def _play_seed(self, seed: int, reports: ReportWriter, *, shows_events: bool) -> Result:
        starting, as_played = ClusterStartProgress(), generate_scenario_for_seed(self.scenario, seed)

        def emit(at: float, what: str) -> None:
            starting.erase_line()
            if shows_events:
                click.echo(format_timed_event(at, what))

        def log(what: str) -> None:
            starting.erase_line()
            print_stderr_line(what)

        interrupted: list[Result] = []
        try:
            return play(
                self.scenario,
                self.cluster,
                seed=seed,
                emit=emit,
                progress=starting.show_ready_count,
                log=log,
                beside=partial(reports.record_live_run, as_played),
                on_interrupt=interrupted.append if reports.folder else None,
                allow_local=self.allows_local,
            )
        except KeyboardInterrupt:
            for result in interrupted:
                reports.write(as_played, result, self._replay_command(result))
            raise

    def _report_result(self, result: Result, search: dict[str, Any] | None = None) -> int:
        as_played, again = (
            generate_scenario_for_seed(self.scenario, result.seed),
            self._replay_command(result),
        )
        with print_result_with_verdict_last(as_played, result, again, as_json=self.as_json, search=search):
            self.reports.write(as_played, result, again)
        return result.verdict.exit_code

    def _replay_command(self, result: Result) -> str:
        """Return the `shoal play` command line that runs the scenario again with the seed of ``result``."""
        seed = str(result.seed) if result.seed or depends_on_seed(self.scenario) else ""
        given = {"--name": self.cluster, "--seed": seed, "--python": self.python}
        words = [word for option, value in given.items() if value for word in (option, value)]
        if self.allows_local:
            words.append("--allow-local")
        assignments = (
            project_env_var_assignments(self.scenario.compose_files) if self.scenario.compose else []
        )
        return " ".join([*assignments, suggested_command(f"play {shlex.join([str(self.file), *words])}")])
