"""Asks a node what the processes of a container have open, and which files they have written."""

import msgspec

from shoal.docker.deployment.tracker import DockerClient, ok
from shoal.node.model.processes import ContainerProcesses, UnwatchedFiles
from shoal.system.decoding import prepared


async def read_processes(docker: DockerClient, container: str) -> ContainerProcesses:
    """Return the processes of a container; none if it is down, or if its host is too old to tell."""
    if container not in docker.containers:
        return ContainerProcesses()
    answer = await docker.send_container_request(container, "GET", "/shoal-processes")
    if not ok(answer):
        return ContainerProcesses()
    processes: ContainerProcesses = msgspec.json.decode(answer.text, type=prepared(ContainerProcesses))
    return processes


async def read_unwatched_files(docker: DockerClient, container: str) -> UnwatchedFiles | None:
    """Return the files of a container that no power failure reaches; None if its host does not tell."""
    answer = await docker.send_container_request(container, "GET", "/shoal-unwatched")
    if not ok(answer):
        return None
    files: UnwatchedFiles = msgspec.json.decode(answer.text, type=prepared(UnwatchedFiles))
    return files
