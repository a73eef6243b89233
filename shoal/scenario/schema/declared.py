"""Lists the nodes, containers and services of a scenario, including those that timeline steps start."""

from collections.abc import Iterator

from shoal.node.runtime import catalogue
from shoal.scenario.schema import model
from shoal.scenario.schema.containers import ContainerOrServiceSpec
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.services import ScenarioService
from shoal.scenario.schema.swarm_steps import CreateServiceStep


def all_programs(scenario: Scenario) -> Iterator[tuple[tuple[str | int, ...], ContainerOrServiceSpec]]:
    """Yield (key path in the scenario, spec) for every container and service, including those of steps."""
    for name, container in scenario.containers.items():
        yield ("containers", name), container
    for name, service in scenario.services.items():
        yield ("services", name), service
    for number, step in enumerate(scenario.timeline):
        if isinstance(step, model.RunStep):
            yield ("timeline", number, "container"), step.container
        if isinstance(step, CreateServiceStep):
            yield ("timeline", number, "service"), step.service


def node_names(scenario: Scenario) -> tuple[str, ...]:
    """Return the names of all nodes: node-1, node-2, ..."""
    return tuple(f"node-{number}" for number in range(1, scenario.nodes + 1))


def is_python(program: ContainerOrServiceSpec) -> bool:
    """Return whether a container or service has the built-in image python."""
    image = catalogue.find_built_in_image(program.image)
    return image is not None and image.name == "python"


def container_specs_for_targets(
    scenario: Scenario, nodes: tuple[str, ...], containers: tuple[str, ...]
) -> Iterator[ContainerOrServiceSpec]:
    """Yield the specs of the named containers, and of all that can run on the given nodes.

    The latter are the containers placed on ``nodes``, and every swarm service.
    """
    runs = ((step.name, step.container) for step in scenario.timeline if isinstance(step, model.RunStep))
    yield from (
        container
        for name, container in (*scenario.containers.items(), *runs)
        if name in containers or container.on in nodes
    )
    if nodes:
        yield from (program for _, program in all_programs(scenario) if isinstance(program, ScenarioService))
