"""Changes the paths of the folders and Compose files that a scenario names."""

import os
from collections.abc import Callable
from pathlib import Path

from msgspec.structs import replace

from shoal.scenario.schema.containers import ContainerOrServiceSpec
from shoal.scenario.schema.model import AnyStep, ExecStep, RunStep, Scenario
from shoal.scenario.schema.swarm_steps import CreateServiceStep


def with_absolute_folders(scenario: Scenario, beside: Path) -> Scenario:
    """Return the scenario with its folder paths made absolute, resolving them against ``beside``."""
    return map_folder_paths(scenario, lambda folder: str((beside / folder).resolve()))


def with_relative_folders(scenario: Scenario, beside: Path) -> Scenario:
    """Return the scenario with its paths made relative to the folder ``beside``, so it can be saved there."""
    scenario = map_compose_file_paths(scenario, lambda file: os.path.relpath(file, beside))
    return map_folder_paths(scenario, lambda folder: os.path.relpath(folder, beside.resolve()))


def map_compose_file_paths(scenario: Scenario, changed: Callable[[str], str]) -> Scenario:
    """Return the scenario with the function ``changed`` applied to the path of each Compose file."""
    if isinstance(scenario.compose, str):
        return replace(scenario, compose=scenario.compose and changed(scenario.compose))
    return replace(scenario, compose=tuple(map(changed, scenario.compose)))


def map_folder_paths(scenario: Scenario, changed: Callable[[str], str]) -> Scenario:
    """Return the scenario with the function ``changed`` applied to each local folder path.

    These are the `files` folders of containers and services, and the working folders of local commands.
    """

    def map_paths_in_program[AnyProgram: ContainerOrServiceSpec](program: AnyProgram) -> AnyProgram:
        if not program.files:
            return program
        return replace(program, files=changed(program.files))

    def map_paths_in_step(step: AnyStep) -> AnyStep:
        match step:
            case RunStep():
                return replace(step, container=map_paths_in_program(step.container))
            case ExecStep() if step.folder:
                return replace(step, folder=changed(step.folder))
            case CreateServiceStep():
                return replace(step, service=map_paths_in_program(step.service))
        return step

    return replace(
        scenario,
        containers={name: map_paths_in_program(container) for name, container in scenario.containers.items()},
        services={name: map_paths_in_program(service) for name, service in scenario.services.items()},
        timeline=tuple(map_paths_in_step(step) for step in scenario.timeline),
    )
