"""Builds the definitions of a Compose project's named volumes for each host of a live cluster."""

from collections.abc import Callable, Mapping, Sequence

from shoal.docker import api
from shoal.docker.compose.project import DeployableComposeProject
from shoal.docker.compose.readiness import ProjectStartFailed
from shoal.docker.compose.volumes import Volume, shared_volume_definitions, volume_with_prefixed_name
from shoal.engines.live.testbed import LiveTestbed
from shoal.testbed.failure_facts import FailureFacts


async def volumes_by_host(
    project: DeployableComposeProject,
    testbed: LiveTestbed,
    warn: Callable[[str], None],
) -> dict[str, dict[str, Volume]]:
    """Build the top-level `volumes` section of each host's Compose file, keyed by host name.

    Hosts that run none of the project's services are omitted.
    """
    sections: dict[str, dict[str, Volume]] = {
        node: {} for name in project.services_in_dependency_order for node in project.hosts_of(name)
    }
    shared_keys = project.shared_volumes()
    for key, written in project.model.get("volumes", {}).items():
        volume, empty = volume_with_prefixed_name(key, written), volume_with_prefixed_name(key, {})
        hosts = [node for name in project.services_mounting_volume(key) for node in project.hosts_of(name)]
        holders = await hosts_with_volume(testbed, volume["name"], hosts) if volume.get("external") else hosts
        if hosts and not holders:
            warn(f"no host has the external volume {volume['name']}, so this run uses an empty one")
            volume, holders = empty, hosts
        by_host = dict.fromkeys(hosts, volume)
        # Only a private copy gets here on several machines, each of which has its own original.
        if key in shared_keys and testbed.hosts[holders[0]].connections is None:
            original, link = shared_volume_definitions(
                key, volume, testbed.configs[holders[0]].directory.resolve() / "volumes"
            )
            by_host = dict.fromkeys(hosts, link) | {holders[0]: original}
        for node, section in sections.items():
            section[key] = by_host.get(node, empty)  # Compose also looks for those of other hosts' services
    return sections


async def reject_existing_volumes(testbed: LiveTestbed, node: str, volumes: Mapping[str, Volume]) -> None:
    """Raise ProjectStartFailed if one of the project's own volumes already exists on the node.

    Its old data would affect the run, and the cleanup afterwards would delete it.
    """
    for volume in volumes.values():
        if not volume.get("external"):
            name = volume["name"]
            if await api.try_send(testbed, node, api.volumes.inspect(name)):
                raise ProjectStartFailed(
                    f"{node} already has the volume {name}, which this run would use and delete: "
                    "use another cluster, or remove it with docker volume rm",
                    FailureFacts("existing volume"),
                )


async def hosts_with_volume(testbed: LiveTestbed, volume: str, preferred: Sequence[str]) -> list[str]:
    """Return the hosts that have a volume, the preferred ones first."""
    nodes = dict.fromkeys((*preferred, *testbed.node_names()))
    return [node for node in nodes if await api.try_send(testbed, node, api.volumes.inspect(volume))]
