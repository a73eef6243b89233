"""Implements the Engine that plays scenarios in the guest kernel."""

import shlex
from collections.abc import Generator, Sequence
from concurrent.futures import Executor
from pathlib import Path

from msgspec.structs import replace

from shoal.docker.compose.program.reading import project_env_var_assignments, read_model
from shoal.engines.choice import EngineChoice
from shoal.engines.engine import Engine, EngineOptions
from shoal.engines.guest.archives.images import ImageSources
from shoal.engines.guest.experiment import Experiment
from shoal.engines.guest.messages import Variation
from shoal.engines.guest.shrink import GuestScenarioShrinker, seeds_likely_to_fail_alike
from shoal.report.data_folders import FolderCopy, period_to_copy
from shoal.runs.log import Emit, ignore_progress
from shoal.scenario.results import guest_run
from shoal.scenario.results.outcomes import Claim
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.variables import group_seeds_by_variable_values, variable_values_for_seed
from shoal.scenario.schema.variant import FaultSelection
from shoal.scenario.validation.data_folders import has_data_folders
lazy from shoal.web.runs import RunRecording


class GuestKernelEngine(Engine):
    """The engine that plays scenarios with programs in any language, inside user-mode Linux.

    The kernel and the container images are prepared when the first run needs them.
    """

    def __init__(self, file: Path, options: EngineOptions, choice: EngineChoice) -> None:
        super().__init__(file, options, choice)
        self._experiment: Experiment | None = None
        self._variables: dict[str, str] = {}
        """The values of the scenario's `variables` for which the current experiment was prepared."""
        self._assignments: list[str] = []

    def prepare_experiment(self, scenario: Scenario, seed: int) -> Experiment:
        """Return the Experiment (the prepared kernel, images and files) with which to play a seed.

        The previous Experiment is reused, unless the seed picks other values for the scenario's `variables`.
        """
        options, variables = self.options, variable_values_for_seed(scenario, seed)
        if self._experiment is not None and variables == self._variables:
            return self._experiment
        self._close_experiment()
        model = None
        if scenario.compose:
            model = read_model(scenario.compose_files, options.progress.log, variables=variables)
            self._assignments = project_env_var_assignments(scenario.compose_files)
        sources = ImageSources(options.cluster, options.local_images)
        self._experiment = Experiment(scenario, options.progress, sources, model, options.keep)
        self._experiment.on_progress = self.board.record
        self._variables = variables
        if options.replay:
            self._experiment.use_boot_settings_of_run(
                guest_run.ReplayId.parse(options.replay), scenario, self.without
            )
        return self._experiment

    def shell_command_for(self, file: Path) -> str:
        words = [*self._assignments, super().shell_command_for(file)]
        if self.options.guest:
            words.append("--guest")
        if not self.options.local_images:
            words.append("--no-local-images")
        if self.options.cluster:
            words += ["--name", shlex.quote(self.options.cluster)]
        return " ".join(words)

    def replay_command(self, file: Path, result: Result) -> str:
        return super().replay_command(file, result) + (f" --replay {result.guest.id}" if result.guest else "")

    def recording_of_run(self, scenario: Scenario, result: Result) -> RunRecording:
        return self.prepare_experiment(scenario, result.seed).recording_of_run(scenario, result, self.without)

    def close(self) -> None:
        self._close_experiment()
        super().close()

    def _close_experiment(self) -> None:
        if self._experiment is not None:
            self._experiment.close()
            self._experiment = None

    def _play_once(self, scenario: Scenario, seed: int, emit: Emit | None) -> Result:
        experiment = self.prepare_experiment(scenario, seed)
        experiment.on_progress = self._record_progress
        try:
            return experiment.play(scenario, seed, emit or ignore_progress, self.without)
        finally:
            experiment.on_progress = self.board.record

    def play_seeds(
        self, scenario: Scenario, seeds: Sequence[int], machines: Executor | None
    ) -> Generator[Result]:
        for block in group_seeds_by_variable_values(scenario, seeds):
            yield from self.prepare_experiment(scenario, block[0]).play_seeds(
                scenario, block, machines, self.on_long_seed
            )

    def replay_to_confirm_failure(self, scenario: Scenario, result: Result, *, has_pages: bool) -> Result:
        experiment = self.prepare_experiment(scenario, result.seed)
        if not (wanted := self.options.replay) or result.guest is None:
            return experiment.check_failure_replays_identically(scenario, result, self.without)
        if not (
            difference := experiment.describe_replay_difference(wanted, scenario, result.guest, self.without)
        ):
            return replace(result, guest=replace(result.guest, has_repeated=True), run_log=())
        result = result.with_further_outcome(Claim("replays", wanted).unchecked(difference))
        return experiment.check_failure_replays_identically(scenario, result, self.without)

    def _play_selection(
        self, scenario: Scenario, seed: int, selection: FaultSelection, other_seed: int
    ) -> Result:
        experiment, alike = self.prepare_experiment(scenario, seed), seeds_likely_to_fail_alike(seed)
        if other_seed:
            scenario = replace(scenario, random_latencies=True)
        return experiment.play_variation(scenario, alike[other_seed], self.without, Variation(selection))[0]

    def survey_stores(self, scenario: Scenario) -> Result:
        """Deploy a scenario, and return a result with the stores that run in it."""
        return self.prepare_experiment(scenario, 0).play_variation(scenario, 0, (), Variation(surveys=True))[
            0
        ]

    def copy_damaged_folders(self, scenario: Scenario, result: Result) -> list[FolderCopy]:
        period = period_to_copy(result)
        if period is None or result.replay_differs or not has_data_folders(scenario):
            return []
        self.options.progress.status("Playing the seed again, to copy the damaged data folders")
        experiment = self.prepare_experiment(scenario, result.seed)
        return experiment.play_variation(scenario, result.seed, self.without, Variation(copied=period))[1]

    def shrink_scenario(self, scenario: Scenario, result: Result) -> tuple[Scenario, Result] | None:
        experiment = self.prepare_experiment(scenario, result.seed)
        shrinker = GuestScenarioShrinker(experiment, result, self.options.progress.status)
        if (shrunk := shrinker.shrink(scenario)) == scenario:
            return None
        if not (smaller := experiment.play(shrunk, shrinker.seed)).verdict.findings:
            return None
        self.without = ()
        experiment.save_guest_start_date_for(shrunk)
        return shrunk, smaller
