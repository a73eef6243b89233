"""Reads the Compose project of a scenario, and checks it with each value of its `variables`."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass

from shoal.docker.compose.placed import replica_names
from shoal.docker.compose.project import DeployableComposeProject
from shoal.docker.compose.replacement import with_replaced_containers
from shoal.scenario.files.project_reader import ReadModel
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.replicas import expand_replica_patterns
from shoal.scenario.schema.variables import variable_values_for_seed
from shoal.scenario.validation.limits import Problem


@dataclass(frozen=True, slots=True)
class ComposeReader:
    """The ProjectReader that callers hand to the loader of scenarios."""

    read_model: ReadModel

    def apply_to(self, scenario: Scenario, reject: Callable[[Iterable[Problem]], None]) -> Scenario:
        project = read_project_with_default_variables(scenario, self.read_model)
        reject(project_problems(scenario, project, self.read_model))
        scenario = expand_replica_patterns(scenario, replica_names(project))
        return with_replaced_containers(scenario, project)


def read_project_with_default_variables(
    scenario: Scenario, read_model: ReadModel
) -> DeployableComposeProject:
    """Read a scenario's Compose project, with each of the scenario's `variables` set to its first value."""
    options = {"variables": variable_values_for_seed(scenario, 0)} if scenario.variables else {}
    return DeployableComposeProject.from_compose_model(
        read_model(scenario.compose_files, **options), scenario
    )


def project_problems(
    scenario: Scenario, first: DeployableComposeProject, read_model: ReadModel
) -> Iterator[Problem]:
    """Validate a Compose project with each value of the scenario's `variables`; yield (path, message).

    ``first`` is the project with the first value of every variable. One variable is changed at a time.
    """
    yield from first.find_scenario_errors(scenario)
    for name, values in scenario.variables.items():
        for value in values[1:]:
            variables = variable_values_for_seed(scenario, 0) | {name: str(value)}
            project = DeployableComposeProject.from_compose_model(
                read_model(scenario.compose_files, variables=variables), scenario
            )
            if project.model == first.model:
                reason = f"{values[0]} and {value} give the same project: use ${{{name}}} in the Compose file"
                yield ("variables", name), reason
            for key, reason in project.find_scenario_errors(scenario):
                yield key, f"with {name}={value}: {reason}"
            if replica_names(project) != replica_names(first):
                yield (
                    ("variables", name),
                    f"{value} gives other containers: write a scenario of its own for it",
                )
