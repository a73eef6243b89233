"""Describes the containers of a Compose project that has not come up."""

import asyncio
import json
from collections.abc import Mapping
from typing import Any

from shoal.docker.compose.names import NAME, PROJECT_LABEL
from shoal.docker.deployment.commands import last_line
from shoal.docker.deployment.tracker import error_message, ok
from shoal.node.text import without_terminal_codes
from shoal.play.run import Run
from shoal.system.masking.known import known_secrets
from shoal.testbed.interface import Testbed

LINES_IF_WELL, LINES_IF_FAILED = 4, 12
LINE_MAX = 300


async def describe_containers(run: Run) -> str:
    """Return the state and the last distinct log lines of each container, with the failed ones last.

    It asks the hosts, because the run does not know of a container whose start has failed.
    """
    testbed, lines = run.testbed, list[str]()
    by_host = await asyncio.gather(*(_inspect_project(testbed, node, lines) for node in testbed.node_names()))
    printed = (await testbed.read_container_output()).lines
    for shown in sorted((shown for host in by_host for shown in host), key=_has_failed):
        name = shown["Name"].lstrip("/")
        own = (without_terminal_codes(line.what).rstrip() for line in reversed(printed) if line.who == name)
        last = [*dict.fromkeys(filter(None, own))][: LINES_IF_FAILED if _has_failed(shown) else LINES_IF_WELL]
        lines += [f"{name}: {_describe_state(shown)}", *(f"  {line}" for line in reversed(last))]
    # A secret that is cut in two would not be masked later.
    return "\n".join(known_secrets.mask_text(line)[:LINE_MAX] for line in lines)


async def _inspect_project(testbed: Testbed, node: str, problems: list[str]) -> list[Any]:
    async def get(path: str) -> Any:
        if ok(answer := await testbed.request(node, "GET", path)):
            return json.loads(answer.text)
        problems.append(f"{node} does not show all its containers: {error_message(answer)}")
        return []

    own = [each for each in await get("/containers/json?all=1") if each["Labels"].get(PROJECT_LABEL) == NAME]
    return [shown for each in own if (shown := await get(f"/containers/{each['Id']}/json"))]


def _has_failed(shown: Mapping[str, Any]) -> bool:
    state = shown["State"]
    is_healthy = state.get("Health", {}).get("Status", "healthy") == "healthy"
    return bool(state["ExitCode"] or state.get("Error") or shown["RestartCount"] or not is_healthy)


def _describe_state(shown: Mapping[str, Any]) -> str:
    state = shown["State"]
    parts = [state["Status"]]
    if state["Status"] in ("exited", "restarting"):
        parts.append(f"exit code {state['ExitCode']}")
    if state.get("OOMKilled"):
        parts.append("out of memory")
    if shown["RestartCount"]:
        parts.append(f"restarts: {shown['RestartCount']}")
    if state["Status"] == "running" and (health := state.get("Health")):
        parts.append(health["Status"])
        if health["Status"] != "healthy" and health.get("Log"):
            parts.append(f"health check: {last_line(health['Log'][-1]['Output'])}")
    return ", ".join(filter(None, [*parts, state.get("Error")]))
