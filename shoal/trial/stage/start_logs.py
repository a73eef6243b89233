"""Describes the containers of a Compose project that has not come up."""

import asyncio

from shoal.docker import api
from shoal.docker.api.containers import Container
from shoal.docker.api.errors import EngineApiError
from shoal.docker.compose.names import NAME, PROJECT_LABEL
from shoal.docker.deployment.commands import last_line
from shoal.node.text import without_terminal_codes
from shoal.runs.run import Run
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
        name = shown.name
        own = (without_terminal_codes(line.what).rstrip() for line in reversed(printed) if line.who == name)
        last = [*dict.fromkeys(filter(None, own))][: LINES_IF_FAILED if _has_failed(shown) else LINES_IF_WELL]
        lines += [f"{name}: {_describe_state(shown)}", *(f"  {line}" for line in reversed(last))]
    # A secret that is cut in two would not be masked later.
    return "\n".join(known_secrets.mask_text(line)[:LINE_MAX] for line in lines)


async def _inspect_project(testbed: Testbed, node: str, problems: list[str]) -> list[Container]:
    async def send[Result](call: api.Call[Result]) -> Result | None:
        try:
            return await api.send(testbed, node, call)
        except EngineApiError as error:
            problems.append(f"{node} does not show all its containers: {error}")
            return None

    listed = await send(api.containers.ps(ended=True)) or []
    own = [each for each in listed if each.labels.get(PROJECT_LABEL) == NAME]
    return [shown for each in own if (shown := await send(api.containers.inspect(each.id)))]


def _has_failed(shown: Container) -> bool:
    state = shown.state
    is_healthy = state.health is None or state.health.status == "healthy"
    return bool(state.exit_code or state.error or shown.restart_count or not is_healthy)


def _describe_state(shown: Container) -> str:
    state = shown.state
    parts = [state.status]
    if state.status in ("exited", "restarting"):
        parts.append(f"exit code {state.exit_code}")
    if state.oom_killed:
        parts.append("out of memory")
    if shown.restart_count:
        parts.append(f"restarts: {shown.restart_count}")
    if state.status == "running" and (health := state.health):
        parts.append(health.status)
        if health.status != "healthy" and health.log:
            parts.append(f"health check: {last_line(health.log[-1].output)}")
    return ", ".join(filter(None, [*parts, state.error]))
