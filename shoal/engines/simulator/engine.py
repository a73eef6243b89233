"""Implements the Engine that plays scenarios in the simulator."""

import sys
from collections.abc import Generator, Sequence
from concurrent.futures import Executor
from functools import partial
from pathlib import Path

from msgspec.structs import replace

from shoal.engines.engine import Engine
from shoal.engines.simulator import play as simulator
from shoal.engines.simulator.explore import explore
from shoal.engines.simulator.package_versions import describe_versions
from shoal.engines.simulator.shrink import SimulatorShrinker
from shoal.runs.log import Emit, ignore_progress
from shoal.scenario.results.result import Result
from shoal.scenario.schema.declared import all_programs
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.variant import FaultSelection, with_selected_faults
from shoal.system.masking.known import known_secrets
lazy from shoal.engines.simulator.playback import replay_and_record_run
lazy from shoal.web.runs import RunRecording


class SimulatorEngine(Engine):
    """The engine that simulates all nodes in this process. It supports stub programs and Python programs."""

    def _play_once(self, scenario: Scenario, seed: int, emit: Emit | None) -> Result:
        trace: Path | None = self.options.trace
        played = simulator.play_showing_progress(
            self.scenario_for_seed(scenario, seed),
            seed,
            partial(self._record_progress, seed),
            emit or ignore_progress,
            trace=bool(trace),
        )
        if trace is not None:
            trace.write_text(known_secrets.mask_text(played.trace))
        return played.result

    def play_seeds(
        self, scenario: Scenario, seeds: Sequence[int], machines: Executor | None
    ) -> Generator[Result]:
        measures = self.options.keep is not None
        return explore(scenario, seeds, 0, machines, self.board, self.on_long_seed, measures=measures)

    def replay_to_confirm_failure(self, scenario: Scenario, result: Result, *, has_pages: bool) -> Result:
        scenario = self.scenario_for_seed(scenario, result.seed)
        result = simulator.check_failure_reproduces(scenario, result)
        folders = sorted({program.files for _, program in all_programs(scenario) if program.files})
        if folders and (has_pages or not result.passed):
            result = replace(
                result, versions=describe_versions(scenario.settings.get("python", sys.executable), folders)
            )
        return result

    def explain_failure(self, scenario: Scenario, result: Result, *, has_pages: bool) -> Result:
        result = super().explain_failure(scenario, result, has_pages=has_pages)
        if result.verdict.findings and result.versions and not result.replay_differs:
            return simulator.replay_to_collect_messages(self.scenario_for_seed(scenario, result.seed), result)
        return result

    def _play_selection(
        self, scenario: Scenario, seed: int, selection: FaultSelection, other_seed: int
    ) -> Result:
        selected = with_selected_faults(self.scenario_for_seed(scenario, seed), selection)
        if other_seed:
            selected = replace(selected, random_latencies=True)
        return simulator.play(selected, seed + other_seed).result

    def recording_of_run(self, scenario: Scenario, result: Result) -> RunRecording:
        return replay_and_record_run(self.scenario_for_seed(scenario, result.seed), result)

    def shrink_scenario(self, scenario: Scenario, result: Result) -> tuple[Scenario, Result]:
        shrunk = SimulatorShrinker(result.seed, result.failures[0], self.options.progress.status).shrink(
            scenario
        )
        smaller = simulator.play(shrunk, result.seed).result
        self.without = ()
        return shrunk, simulator.replay_to_collect_messages(shrunk, smaller) if result.messages else smaller
