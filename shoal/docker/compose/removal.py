"""Removes a Compose project from all its hosts at once, without a grace period."""

import asyncio
from collections.abc import Collection, Mapping
from http import HTTPStatus

from shoal.docker import api
from shoal.docker.api.errors import EngineApiError
from shoal.docker.compose.names import NAME, PROJECT_LABEL, SERVICE_LABEL
from shoal.docker.compose.volumes import Volume
from shoal.testbed.interface import Testbed


async def remove_project(
    testbed: Testbed, services: Collection[str], volumes_by_host: Mapping[str, Mapping[str, Volume]]
) -> list[str]:
    """Remove the containers of a project, and its volumes that are not external; return the failures."""
    problems = []

    async def send[Result](node: str, call: api.Call[Result]) -> Result | None:
        try:
            return await api.send(testbed, node, call)
        except EngineApiError as error:
            if error.status != HTTPStatus.NOT_FOUND:
                problems.append(f"the project stays on {node}: {error}")
            return None

    async def remove_containers(node: str) -> None:
        for container in await send(node, api.containers.ps(ended=True)) or ():
            labels = container.labels
            if labels.get(PROJECT_LABEL) == NAME and labels.get(SERVICE_LABEL) in services:
                await send(node, api.containers.remove(container.id, force=True, volumes=True))

    async def remove_volumes(node: str) -> None:
        for volume in volumes_by_host[node].values():
            if not volume.get("external"):
                await send(node, api.volumes.remove(volume["name"]))

    await asyncio.gather(*map(remove_containers, volumes_by_host))
    await asyncio.gather(*map(remove_volumes, volumes_by_host))  # now no other host writes to a shared one
    return problems
