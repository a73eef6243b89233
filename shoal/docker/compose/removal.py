"""Removes a Compose project from all its hosts at once, without a grace period."""

import asyncio
import json
from collections.abc import Collection, Mapping
from urllib.parse import quote

from shoal.docker.compose.names import NAME, PROJECT_LABEL, SERVICE_LABEL
from shoal.docker.compose.volumes import Volume
from shoal.docker.deployment.tracker import error_message, ok
from shoal.testbed.interface import Testbed


async def remove_project(
    testbed: Testbed, services: Collection[str], volumes_by_host: Mapping[str, Mapping[str, Volume]]
) -> list[str]:
    """Remove the containers of a project, and its volumes that are not external; return the failures."""
    problems = []

    async def send(node: str, method: str, path: str) -> str:
        if ok(answer := await testbed.request(node, method, path)):
            return answer.text
        if answer.code != 404:
            problems.append(f"the project stays on {node}: {error_message(answer)}")
        return ""

    async def remove_containers(node: str) -> None:
        for container in json.loads(await send(node, "GET", "/containers/json?all=1") or "[]"):
            labels = container["Labels"]
            if labels.get(PROJECT_LABEL) == NAME and labels.get(SERVICE_LABEL) in services:
                await send(node, "DELETE", f"/containers/{container['Id']}?force=1&v=1")

    async def remove_volumes(node: str) -> None:
        for volume in volumes_by_host[node].values():
            if not volume.get("external"):
                await send(node, "DELETE", f"/volumes/{quote(volume['name'])}")

    await asyncio.gather(*map(remove_containers, volumes_by_host))
    await asyncio.gather(*map(remove_volumes, volumes_by_host))  # now no other host writes to a shared one
    return problems
