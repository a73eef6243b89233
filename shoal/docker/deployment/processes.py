"""Asks a node what the processes of a container have open, and which files they have written."""

from shoal.docker import api
from shoal.docker.api.errors import EngineApiError
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.model.processes import ContainerProcesses, UnwatchedFiles


async def read_processes(docker: DockerClient, container: str) -> ContainerProcesses:
    """Return the processes of a container; none if it is down, or if its host is too old to tell."""
    if container not in docker.containers:
        return ContainerProcesses()
    try:
        return await docker.send_to_host_of(container, api.containers.processes(container))
    except EngineApiError:
        return ContainerProcesses()


async def read_unwatched_files(docker: DockerClient, container: str) -> UnwatchedFiles | None:
    """Return the files of a container that no power failure reaches; None if its host does not tell."""
    try:
        return await docker.send_to_host_of(container, api.containers.unwatched_files(container))
    except EngineApiError:
        return None
