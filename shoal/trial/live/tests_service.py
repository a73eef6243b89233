"""Decides whether the service of `shoal try --in` serves, or runs tests once and ends.

A service of the second kind becomes idle: its container only waits, and each test run is a command in it.
"""

import asyncio
from pathlib import PurePath

from shoal.docker.compose.idle import dependents_of, may_end, unescaped, with_services_enabled
from shoal.docker.compose.names import Model
from shoal.docker.compose.program.refusals import describe_unsupported_keys
from shoal.docker.compose.readiness import POLL_S
from shoal.docker.deployment.tracker import DockerClient
from shoal.engines.live.compose.runner import ComposeProjectRunner
from shoal.system.machine import timeouts
from shoal.testbed.interface import Unsupported

WATCH_S = 15.0
"""A program that runs for longer counts as a server, if the Compose file leaves that open."""
WAITING_PROGRAMS = ("sleep", "tail")


def with_tests_service(model: Model, name: str, command: tuple[str, ...]) -> tuple[Model, tuple[str, ...]]:
    """Return the model with the service ``name`` (if any), and the scenario's `idle`. Raises Unsupported."""
    has_inactive_profile = name not in model["services"]
    model = with_services_enabled(model, [name])
    if name not in model["services"]:
        return model, ()
    if reason := next(describe_unsupported_keys(model), None):
        raise Unsupported(reason)
    if not command:
        if dependents := dependents_of(model, name):
            raise Unsupported(
                f"--in needs a command, because {dependents[0]} depends on {name}: write it after --"
            )
        return model, (name,)
    own = unescaped(model["services"][name].get("command"))
    is_own_command = bool(own) and own[: len(command)] == command[: len(own)]
    return model, (name,) if may_end(model, name) and (has_inactive_profile or is_own_command) else ()


async def start_with_tests_service(running: ComposeProjectRunner, name: str, docker: DockerClient) -> None:
    """Start a project, and make the service ``name`` (if any) idle if its own program turns out to end.

    ``running.project.idle`` has the result. Raises StepFailed and Unsupported.
    """
    project = running.project
    if not name or name in project.idle or not may_end(project.model, name):
        await running.build_and_start_services(docker)
        return
    await running.build_and_start_services(docker, may_fail=name)
    if await _ends_soon(docker, next(iter(project.containers_of(name)))):
        await running.make_idle(docker, name)


async def _ends_soon(docker: DockerClient, container: str) -> bool:
    deadline = timeouts.now() + WATCH_S
    while shown := await docker.try_inspect(container):
        if shown.state.status == "exited":
            return True
        programs = {PurePath(word).name for word in (shown.path, *shown.args[:1])}
        if programs.intersection(WAITING_PROGRAMS) or timeouts.now() > deadline:
            break
        await asyncio.sleep(POLL_S)
    return False
