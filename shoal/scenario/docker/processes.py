"""Asks a node what the processes of a container have open."""

from __future__ import annotations

import msgspec

from shoal.decoding import prepared
from shoal.node.model.processes import ContainerProcesses
from shoal.scenario.docker.client import DockerClient, ok


async def read_processes(docker: DockerClient, container: str) -> ContainerProcesses:
    """Return the processes of a container; none if it is down, or if its host is too old to tell."""
    if container not in docker.containers:
        return ContainerProcesses()
    answer = await docker.send_container_request(container, "GET", "/shoal-processes")
    if not ok(answer):
        return ContainerProcesses()
    processes: ContainerProcesses = msgspec.json.decode(answer.text, type=prepared(ContainerProcesses))
    return processes
