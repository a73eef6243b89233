"""Suggests a ready client for the servers that it recognizes in a scenario."""

import shlex
from collections.abc import Iterator

from shoal.docker.compose.databases import system_of
from shoal.docker.compose.placed import ComposeProjectOnHosts
from shoal.scenario.schema.model import Scenario
from shoal.system.advice.suggestions import suggested_command


def ready_client_suggestions(scenario: Scenario, project: ComposeProjectOnHosts | None) -> Iterator[str]:
    """Yield a sentence for each system whose servers no ready client of the scenario tests."""
    systems = {
        name: system_of({"image": container.image, "command": container.command})
        for name, container in scenario.containers.items()
    }
    if project is not None:
        for name, service in project.services_in_dependency_order.items():
            systems |= dict.fromkeys(project.containers_of(name), system_of(service))
    ready = [spec for spec in scenario.traffic if spec.system]
    tested = {name for spec in ready for name in (*spec.source_containers, *spec.targets)}
    coordinators = {name for chaos in scenario.chaos for name in chaos.coordinators}
    for system in sorted({*systems.values()} - {""}):
        servers = [name for name in systems if systems[name] == system and name not in coordinators]
        if servers and tested.isdisjoint(servers):
            entry = f"{{system: {system}, model: set, from: [{', '.join(servers)}]}}"
            split = " (one entry for each cluster)" if len(servers) > 1 else ""
            yield f"Shoal has a ready client for {system}. To use it, add to traffic{split}: {entry}"
    if project is not None and not tested and any(systems.values()):
        command = suggested_command(f"play {shlex.quote(str(scenario.compose_files[0]))}")
        yield f'These are guesses from the names of images. "{command}" derives a scenario from what runs'
