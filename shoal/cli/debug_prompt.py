"""A prompt for inspecting a simulation that is paused at a failure.

Virtual time advances only while a command at the prompt needs it.
"""

from __future__ import annotations

import json
import math
import shlex
import sys
from collections.abc import Awaitable, Callable, Mapping
from typing import TYPE_CHECKING

import click

if TYPE_CHECKING:
    from shoal.judge.verdict import Verdict
    from shoal.scenario.schema.model import Scenario
    from shoal.simulator.testbed import SimulatedTestbed

LOG_LINES = 50
HELP = """\
ps                          the containers
logs NAME                   what a container has printed
exec NAME COMMAND ...       run a command in a container
inspect NAME                the details of a container
sleep SECONDS               advance virtual time
quit
"""


def debug(scenario: Scenario, seed: int) -> Verdict:
    """Play a scenario until its first failure, and open the prompt. Return the verdict.

    The first run finds the failure, and the second one stops at it. In the second one, `breakpoint()` in a
    program opens a debugger.
    """
    from shoal.report.summary import moment
    from shoal.simulator.kernel.fork_server import enable_debugger
    from shoal.simulator.play import play

    verdict = play(scenario, seed).result.verdict
    failures = verdict.findings
    enable_debugger(scenario.settings.get("python", sys.executable))
    homes = {name: container.on for name, container in scenario.containers.items()}

    async def prompt(testbed: SimulatedTestbed) -> None:
        if failures:
            click.echo(f"\nseed {seed} fails here: {failures[0].text}")
        await DebugPrompt(testbed, homes).run()

    play(
        scenario,
        seed,
        emit=lambda at, what: click.echo(moment(at, what)),
        until=failures[0].at if failures else math.inf,
        at_end=prompt,
    )
    return verdict


class DebugPrompt:
    """A REPL with docker-like commands. ``homes`` maps each container to its node."""

    def __init__(self, testbed: SimulatedTestbed, homes: Mapping[str, str]) -> None:
        self._testbed = testbed
        self._homes = homes

    async def run(self) -> None:
        """Read and run commands until "quit" or EOF."""
        click.echo(f"\nThe simulation is paused at {self._testbed.now():.3f} s. Commands:\n{HELP}", nl=False)
        while True:
            try:
                # Blocks the event loop on purpose: the simulation must stay paused.
                words = shlex.split(input(f"{self._testbed.now():.3f} s> "))  # noqa: ASYNC250
            except EOFError:
                return
            except ValueError as error:  # an unclosed quote
                click.echo(str(error))
                continue
            if words[:1] == ["docker"]:
                del words[0]
            if words[:1] in (["quit"], ["exit"]):
                return
            if words:
                click.echo(await self._answer(words[0], words[1:]))

    async def _answer(self, verb: str, arguments: list[str]) -> str:
        commands: dict[str, Callable[[list[str]], Awaitable[str]]] = {
            "ps": self._ps,
            "sleep": self._sleep,
            "logs": self._logs,
            "exec": self._execute,
            "inspect": self._inspect,
        }
        if verb not in commands:
            return HELP
        if verb not in ("ps", "sleep") and (not arguments or arguments[0] not in self._homes):
            return f"name one of the containers: {', '.join(self._homes)}"
        return (await commands[verb](arguments)).rstrip("\n")

    async def _ps(self, _arguments: list[str]) -> str:
        lines = []
        for name, node in self._homes.items():
            outcome = await self._testbed.request(node, "GET", f"/containers/{name}/json")
            status = json.loads(outcome.text)["State"]["Status"] if outcome.code == 200 else outcome.text
            lines.append(f"{name:16} {node:10} {status}")
        return "\n".join(lines)

    async def _sleep(self, arguments: list[str]) -> str:
        try:
            seconds = float(arguments[0])
        except (IndexError, ValueError):
            return "say how many seconds: sleep 0.5"
        await self._testbed.sleep_until(self._testbed.now() + seconds)
        return ""

    async def _logs(self, arguments: list[str]) -> str:
        return (await self._testbed.clients.logs(self._homes[arguments[0]], arguments[0], LOG_LINES)).text

    async def _execute(self, arguments: list[str]) -> str:
        name, *command = arguments
        outcome = await self._testbed.execute(self._homes[name], name, tuple(command) or ("sh", "-c", ""))
        return outcome.text if outcome.code == 0 else f"{outcome.text}(exit code {outcome.code})"

    async def _inspect(self, arguments: list[str]) -> str:
        name = arguments[0]
        return (await self._testbed.request(self._homes[name], "GET", f"/containers/{name}/json")).text
