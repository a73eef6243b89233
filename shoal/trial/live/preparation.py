"""Checks the input of `shoal try`, and places its project on hosts."""

import dataclasses
import os
import shutil
from collections.abc import Iterator, Sequence
from pathlib import Path

from msgspec.structs import replace

from shoal.docker.compose.idle import ALL_PROFILES
from shoal.docker.compose.names import Model
from shoal.docker.compose.program.project_files import locate_project
from shoal.docker.compose.project import DeployableComposeProject
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.saved_finding import FINDING_KINDS, OUTAGE_S_MAX
from shoal.testbed.interface import Unsupported
from shoal.trial.docker_proxy.declaration import Definition
from shoal.trial.judge.ids import UNEXPLAINED
from shoal.trial.live.tests_service import with_tests_service
from shoal.trial.options import TryCommandOptions
from shoal.trial.plan.layout import HOSTS_MAX, scenario_for_compose_project


def check_options(files: Sequence[Path], options: TryCommandOptions) -> None:
    """Raise Unsupported for a mistake that shows without reading the project."""
    for file in files:
        if shutil.which(file) and not (file.is_dir() or file.suffix in (".yaml", ".yml", ".json")):
            raise Unsupported(f"{file} is a program, not a Compose file: write -- before your command")
    program = options.command[0] if options.command and not options.tester else ""
    if program not in ("", "docker-compose") and not shutil.which(program):  # Shoal can lend its Compose
        raise Unsupported(
            f'this machine has no program "{program}": install it, or put it on your PATH. '
            "For a line of shell, write -- sh -c LINE"
        )
    if min(options.settle_s, options.budget_s) <= 0:
        raise Unsupported("--settle and --budget are longer than 0s")
    if not 0 < options.outage_s <= OUTAGE_S_MAX:
        raise Unsupported(f"--outage is longer than 0s, and at most {OUTAGE_S_MAX:g}s")
    if options.test_report and not (options.command or options.tester):
        raise Unsupported("--test-report needs tests: write their command after --")
    for accepted in options.accepted:
        kind, _, subject = accepted.partition(":")
        if kind not in (*FINDING_KINDS, UNEXPLAINED) or not subject:
            raise Unsupported(
                f'"{accepted}" is no id of a finding: copy one from the output, such as crash:web'
            )


def place_project(
    model: Model,
    files: Sequence[Path],
    options: TryCommandOptions,
    settings: dict[str, str],
    hosts_max: int = HOSTS_MAX,
) -> tuple[Scenario, DeployableComposeProject]:
    """Spread a project over hosts. ``settings`` are those of the nodes. Raises Unsupported."""
    model, idle = with_tests_service(model, options.tester, options.command)
    scenario = replace(scenario_for_compose_project(model, files, hosts_max), settings=settings, idle=idle)
    project = DeployableComposeProject.from_compose_model(model, scenario)
    started = [name for name in project.services_in_dependency_order if project.hosts_of(name)]
    # Tests on this machine may activate a profile.
    inactive = (
        model.get(ALL_PROFILES, model)["services"].keys() - model["services"]
        if options.has_local_tests
        else ()
    )
    for name in (*options.services, options.tester):
        if name and name not in (*started, *inactive):
            raise Unsupported(
                f'there is no service "{name}": the project starts {", ".join(started)}. '
                "If it has a profile, set COMPOSE_PROFILES"
            )
    if problem := next(iter(project.find_scenario_errors(scenario)), None):
        _, reason = problem
        raise Unsupported(f"this project cannot be tried: {reason}")
    return scenario, project


def place_definition(
    definition: Definition, options: TryCommandOptions, settings: dict[str, str]
) -> tuple[Scenario, DeployableComposeProject]:
    """Spread a project that the tests have defined. Raises Unsupported."""
    hosts_max = 1 if definition.needs_one_host else HOSTS_MAX
    # A later command of the tests may add the services that --service names.
    options = dataclasses.replace(options, services=())
    return place_project(definition.model, definition.files, options, settings, hosts_max)


def describe_definition(
    definition: Definition, scenario: Scenario, project: DeployableComposeProject
) -> Iterator[str]:
    """Yield the notes on a project that the tests have defined."""
    files = ", ".join(map(os.path.relpath, locate_project(definition.files).compose_files))
    yield f"the project is as your tests start it, from {files}: {', '.join(project.model['services'])}"
    for name in sorted(definition.own_services):
        yield f"{name} ends by itself when your tests start it, so it counts as a part of them"
    if definition.needs_one_host:
        yield "all services run on one host, because a container of your tests needs that"
    yield from project.multi_host_notes(scenario)
