"""Plays a scenario that has the key `finding`, by repeating its experiments of `shoal try`."""

import time
from dataclasses import dataclass, field

from msgspec.structs import replace

from shoal.cluster import lifecycle
from shoal.docker.compose.project import DeployableComposeProject
from shoal.engines.live.compose.runner import ComposeProgressLogger, Log
from shoal.engines.live.play import refuse_if_unplayable
from shoal.judge.verdict import Line
from shoal.runs.log import Emit, ignore_progress
from shoal.scenario.results.result import Result
from shoal.scenario.schema.model import Scenario
from shoal.testbed.interface import Unsupported
from shoal.trial.findings import TryFinding
from shoal.trial.labels import for_display
from shoal.trial.live.discovery import find_project
from shoal.trial.live.hosting import run_experiments_on_live_cluster
from shoal.trial.live.own_servers import require_published_ports_free
from shoal.trial.result import TESTS, ExperimentResultRow
from shoal.trial.runner import ExperimentRunner
from shoal.trial.saved import options_of_scenario, outcome_of_replay


@dataclass(slots=True)
class _Story:
    """Turns the runner's progress into the progress lines of a scenario."""

    emit: Emit
    lines: list[Line] = field(default_factory=list)
    began: float = field(default_factory=time.monotonic)

    def show_progress(self, text: str) -> None:
        text = for_display(text)
        self.lines.append(line := Line(at=time.monotonic() - self.began, who="scenario", what=text))
        self.emit(line.at, text)

    def on_planned(self, count: int, with_selection: int, expected_s: float) -> None:
        """Show nothing: a replay ends as soon as it has shown its finding."""

    def on_experiment_started(self, name: str) -> None:
        self.show_progress(name)

    def on_experiment_finished(self, row: ExperimentResultRow, left: int, left_s: float) -> None:
        self.show_progress(f"{row.name}: {row.effect_text}")

    def on_finding(self, finding: TryFinding) -> None:
        self.show_progress(f"{finding.severity}: {finding.summary}")


def play_finding(  # noqa: PLR0913 - those of play()
    scenario: Scenario,
    cluster: str = "",
    *,
    emit: Emit = ignore_progress,
    progress: lifecycle.Progress = lambda _: None,
    log: Log | None = None,
    allow_local: bool = False,
    local_images: bool,
) -> Result:
    """Repeat the experiments of a finding on a temporary cluster. Raises Unsupported and ClusterError."""
    refuse_if_unplayable(scenario, cluster, allow_local=allow_local)
    finding = scenario.finding
    assert finding is not None
    output, story = ComposeProgressLogger(log), _Story(emit)
    options, base = options_of_scenario(scenario, finding), replace(scenario, timeline=(), finding=None)
    files = scenario.compose_files
    definition = find_project(files, options, scenario.settings, output, local_images=local_images)
    project = DeployableComposeProject.from_compose_model(definition.model, base)
    for service in (finding.tests_service, *finding.service.split(", ")):
        is_known = service in ("", TESTS, *project.services_in_dependency_order)
        if not (is_known or options.has_local_tests):  # such tests may start it
            raise Unsupported(f'`finding` names the service "{service}", which the project does not have')
    runner = ExperimentRunner(base, project, options, story)
    if options.has_local_tests:
        require_published_ports_free(project, output.warn_once)
    named = [file for file in files if not file.is_dir()]
    start_notes = run_experiments_on_live_cluster(
        runner, output, progress, local_images=local_images, named_files=named
    )
    tried = runner.recorder.result
    notes = (*start_notes, *f"{tried.output}\n{tried.logs}".strip().splitlines())
    result = Result(
        title=scenario.title,
        world="live",
        seed=0,
        lasted_s=tried.lasted_s,
        story=tuple(story.lines),
        notes=notes,
    )
    return result.with_outcomes([outcome_of_replay(finding, tried)])
