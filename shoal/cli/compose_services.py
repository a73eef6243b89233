"""Lets users give `shoal chaos` the name of a Compose service instead of the names of its containers."""

from collections.abc import Sequence

from shoal.cluster.node_containers import list_node_containers, task_and_service_names
from shoal.cluster.record import ClusterError, NodeEntry
from shoal.docker.compose.replicas import describe_unaffected_replicas
from shoal.scenario.schema.replicas import ALL, expand_container_lists
from shoal.scenario.schema.step import FaultStep

LABEL = "com.docker.compose."


def expand_compose_service_names(
    step: FaultStep, entries: Sequence[NodeEntry]
) -> tuple[FaultStep, list[str]]:
    """Replace the Compose service names in a fault step with the names of their containers.

    For a service called web, both `web` and `web-*` select all replicas. A name is left unchanged if a
    container or a swarm service has exactly that name.

    Return the new step, and warnings if it affects only some replicas of a service. Raises ClusterError if
    several Compose projects have a service of the given name.
    """
    named = (*step.containers, *step.to)
    if not named:
        return step, []
    taken: set[str] = set()
    projects: dict[str, dict[str, list[str]]] = {}
    for entry in entries:
        for container in sorted(
            list_node_containers(entry, ended=True) or (), key=lambda container: container.name
        ):
            taken.update((container.name, *task_and_service_names(container)))
            labels = container.labels
            if labels.get(f"{LABEL}oneoff") == "False" and f"{LABEL}service" in labels:
                replicas = projects.setdefault(labels.get(f"{LABEL}project", ""), {})
                replicas.setdefault(labels[f"{LABEL}service"] + ALL, []).append(container.name)
    meant = {}
    for name in named:
        pattern = name.removesuffix(ALL) + ALL
        owners = [project for project, replicas in projects.items() if pattern in replicas]
        if name in taken or not owners:
            continue
        if owners[1:]:
            raise ClusterError(f'the projects {", ".join(owners)} each have "{name}": name its containers')
        meant[name] = projects[owners[0]][pattern]
    step = expand_container_lists(step, meant)
    notes = [
        describe_unaffected_replicas((*step.containers, *step.to), replicas) for replicas in projects.values()
    ]
    return step, [f"{note[0].upper()}{note[1:]}." for note in notes if note]
