"""Checks the `expect` steps of a scenario."""

from __future__ import annotations

import re
from collections.abc import Mapping

from shoal.judge.verdict import Verdict
from shoal.node.model.address import format_ip, parse_ip
from shoal.node.model.network import family_of
from shoal.scenario.docker.client import DockerClient
from shoal.scenario.docker.commands import last_line
from shoal.scenario.docker.swarm_client import SwarmClient
from shoal.scenario.invariants.snapshot import SwarmSnapshot
from shoal.scenario.observers.recovery import MAY_NOT_PING, Convergence
from shoal.scenario.schema.model import ExpectStep
from shoal.scenario.worlds.testbed import Testbed

RETRY_S = 0.1
"""The retry interval of an expectation with `within`."""
_ADDRESS = re.compile(r"^Address(?: \d+)?:\s*(\d+\.\d+\.\d+\.\d+|[0-9a-f]*:[0-9a-f:]+)\s*$", re.MULTILINE)


class Expectations:
    """Checks `expect` steps against the swarm."""

    def __init__(self, testbed: Testbed, docker: DockerClient) -> None:
        self.drops_before: Mapping[str, int] = {}
        """The counts of dropped frames at the start, by reason."""
        self._convergence = Convergence()
        self._testbed = testbed
        self._docker = docker
        self._swarm = SwarmClient(testbed, docker.living)
        self._undecided: dict[str, None] = {}

    def verdict(self) -> Verdict:
        """Return a verdict with the expectations that could not be decided so far."""
        return Verdict(undecided=tuple(self._undecided))

    async def check(self, step: ExpectStep) -> str:
        """Return an error message if the expectation is not met, else "". Retry for up to `within`."""
        deadline = self._testbed.now() + step.within
        while True:
            problem = await self._once(step)
            if not problem or self._testbed.now() + RETRY_S > deadline:
                return problem
            await self._testbed.sleep_until(self._testbed.now() + RETRY_S)

    async def _once(self, step: ExpectStep) -> str:
        if step.reachable is not None:
            answered = await self._docker.ping(step.source, step.to)
            if not step.reachable and (
                MAY_NOT_PING.search(answered.text) or not await self._docker.has_run(step.source, answered)
            ):
                return f"{step.source} could not ping {step.to}: {last_line(answered.text)}"
            if (answered.code == 0) is not step.reachable:
                was = "got an answer" if step.reachable is False else last_line(answered.text)
                return f"{step.source} pinged {step.to}: {was}"
        if step.resolves and (problem := await self._names(step)):
            return problem
        if step.fetches:
            page = await self._docker.fetch(step.source, step.request)
            if page.code != 0:
                return f"{step.source} could not read {step.fetches}: {last_line(page.text)}"
        if step.throughput:
            rate, why = await self._docker.bits_per_second(step.source, step.to, step.throughput)
            if rate < step.throughput:
                why = f" ({why})" if why else ""
                return f"TCP carried {rate / 1e6:.3f} Mbit/s, not {step.throughput / 1e6:g}{why}"
        if step.service and (problem := await self._service(step)):
            return problem
        if (step.converged and not step.service) or step.no_drops or step.drops:
            return self._compare(step, await self._testbed.snapshot())
        return ""

    async def _names(self, step: ExpectStep) -> str:
        answered = await self._docker.resolve(step.source, step.resolves)
        # The first address is that of the name server. It has a port, so it does not match.
        heard = set(_ADDRESS.findall(answered.text))
        if step.addresses is None:
            return (
                ""
                if answered.code == 0
                else f"{step.source} cannot resolve {step.resolves}: {last_line(answered.text)}"
            )
        if not heard and not await self._docker.has_run(step.source, answered):
            return f"{step.source} could not ask for {step.resolves}: {last_line(answered.text)}"
        wanted: set[str] = set()
        for text in step.addresses:
            is_address = text[0].isdigit() or ":" in text
            wanted.update((_normal(text),) if is_address else await self._docker.addresses(text))
        if families := {family_of(address) for address in wanted}:
            heard = {address for address in heard if family_of(address) in families}
        if heard == wanted:
            return ""
        shown, right = (", ".join(sorted(some)) or "nothing" for some in (heard, wanted))
        return f"{step.source} resolves {step.resolves} to {shown}, not {right}"

    async def _service(self, step: ExpectStep) -> str:
        state = await self._swarm.look(step.service)
        if isinstance(state, str):
            return state
        is_met = (
            (state.is_converged or not step.converged)
            and step.running in (None, len(state.nodes))
            and (step.on is None or set(step.on) == set(state.nodes))
            and step.update in (None, state.update)
            and any(step.task_error in error for error in (state.errors or ("",)))
        )
        return "" if is_met else f"{step.service}: {state}"

    def _compare(self, step: ExpectStep, snapshot: SwarmSnapshot) -> str:
        if step.converged and not step.service:
            problem = self._convergence.tables(snapshot, self._docker.living) or self._convergence.names(
                snapshot
            )
            if problem:
                return problem
        counts = dropped(snapshot)
        for name in step.no_drops:
            if (count := counts.get(name, 0) - self.drops_before.get(name, 0)) > 0:
                return f"{count} frames were dropped as {name}"
        for name in step.drops:
            if counts.get(name, 0) <= self.drops_before.get(name, 0):
                return f"no frame was dropped as {name}"
        for node in self._testbed.nodes() if step.no_drops else ():
            if node in self._docker.ended_nodes or node not in snapshot.nodes:
                lost = f"{node} was down or did not answer, so its counts are missing"
                self._undecided[f"no_drops at {step.at:g} s: {lost}"] = None
        return ""


def dropped(snapshot: SwarmSnapshot) -> dict[str, int]:
    """Count the frames that all nodes together have dropped, by reason."""
    counts: dict[str, int] = {}
    for node in snapshot.nodes.values():
        for name, count in node.drops.items():
            counts[name] = counts.get(name, 0) + count
    return counts


def _normal(address: str) -> str:
    """Return an address as nslookup prints it; other text as it is, so that the finding shows it."""
    try:
        return format_ip(parse_ip(address))
    except ValueError:
        return address
