"""Answers the docker-like commands with which a user looks into a stopped run."""

import json
import math
from collections.abc import Awaitable, Callable, Mapping, Sequence

from shoal.docker import api
from shoal.docker.api.errors import EngineApiError
from shoal.node.model.times import parse_duration
from shoal.testbed.interface import Testbed

LOG_LINES = 50
HELP = """\
ps                          the containers
logs NAME                   what a container has printed
exec NAME COMMAND ...       run a command in a container
inspect NAME                the details of a container
sleep TIME                  advance virtual time
"""


class DebugPrompt:
    """Executes the commands of the debugging prompt. ``homes`` maps each container to its node."""

    def __init__(self, testbed: Testbed, homes: Mapping[str, str]) -> None:
        self._testbed = testbed
        self._homes = homes

    async def answer(self, words: Sequence[str]) -> str:
        """Run a command, and return its output."""
        verb, *arguments = words
        commands: dict[str, Callable[[list[str]], Awaitable[str]]] = {
            "ps": self._list_containers,
            "sleep": self._run_sleep_command,
            "logs": self._container_logs,
            "exec": self._exec_in_container,
            "inspect": self._inspect_container,
        }
        if verb not in commands:
            return f'there is no command "{verb}": type help'
        if verb not in ("ps", "sleep") and (not arguments or arguments[0] not in self._homes):
            return f"name one of the containers: {', '.join(self._homes)}"
        return (await commands[verb](arguments)).replace("\r\n", "\n").rstrip("\n")

    async def _list_containers(self, _arguments: list[str]) -> str:
        lines = []
        for name, node in self._homes.items():
            try:
                status = (await api.send(self._testbed, node, api.containers.inspect(name))).state.status
            except EngineApiError as error:
                status = str(error)
            lines.append(f"{name:16} {node:10} {status}")
        return "\n".join(lines)

    async def _run_sleep_command(self, arguments: list[str]) -> str:
        try:
            seconds = parse_duration(arguments[0], ("", "us", "ms", "s", "m", "h"))
        except IndexError, ValueError:
            seconds = math.nan
        if not 0 <= seconds < math.inf:
            return "say how long: sleep 0.5s"
        await self._testbed.sleep_until(self._testbed.now() + seconds)
        return ""

    async def _container_logs(self, arguments: list[str]) -> str:
        lines = [
            line.what
            for line in (await self._testbed.read_container_output()).lines
            if line.who == arguments[0]
        ]
        return "\n".join(lines[-LOG_LINES:])

    async def _exec_in_container(self, arguments: list[str]) -> str:
        name, *command = arguments
        if not command:
            return f"name a command: exec {name} ls /"
        outcome = await self._testbed.exec_in_container(self._homes[name], name, tuple(command))
        return outcome.text if outcome.code == 0 else f"{outcome.text}(exit code {outcome.code})"

    async def _inspect_container(self, arguments: list[str]) -> str:
        name = arguments[0]
        try:
            shown = await api.send(self._testbed, self._homes[name], api.containers.inspect(name).whole())
        except EngineApiError as error:
            return str(error)
        return json.dumps(shown, indent=2)
