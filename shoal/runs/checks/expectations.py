"""Checks the `expect` steps of a scenario."""

import asyncio
import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple
from urllib.parse import urlsplit

from shoal.docker.deployment.addresses import AddressFinder
from shoal.docker.deployment.commands import last_line
from shoal.docker.deployment.swarm_client import SwarmClient
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.chaos.kinds import Plane
from shoal.node.model.address import format_ip, parse_ip
from shoal.node.model.network import address_family_of
from shoal.runs.checks.convergence import MAY_NOT_PING, SwarmConvergenceCheck
from shoal.scenario.results.outcomes import STEP_SUCCEEDS, CheckOutcome, Claim
from shoal.scenario.schema.descriptions import describe_step
from shoal.scenario.schema.model import ExpectStep
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import StepFailed, Testbed, command_failure
from shoal.testbed.snapshot import SwarmSnapshot

RETRY_S = 0.1
"""The retry interval of an expectation with `within`."""
_ADDRESS = re.compile(r"^Address(?: \d+)?:\s*(\d+\.\d+\.\d+\.\d+|[0-9a-f]*:[0-9a-f:]+)\s*$", re.MULTILINE)


class FailedProbe(NamedTuple):
    """A ping or a connection with the wrong result. A connection's destination has a port."""

    node: str
    source: str
    destination: str


class ExpectStepChecker:
    """Checks `expect` steps against the swarm."""

    def __init__(self, testbed: Testbed, docker: DockerClient) -> None:
        self.drops_before: Mapping[str, int] = {}
        """The counts of dropped frames at the start, by reason."""
        self._convergence = SwarmConvergenceCheck()
        self._testbed = testbed
        self._docker = docker
        self._swarm = SwarmClient(testbed, docker.living)
        self._addresses = AddressFinder(testbed, docker)
        self.failed_probe: FailedProbe | None = None
        """The probe at which the last step has failed, if it has."""
        self.unchecked: dict[str, CheckOutcome] = {}
        """The expectations that could not be decided, by the reason."""

    async def check(self, step: ExpectStep) -> None:
        """Check an `expect` step, retrying for up to ``step.within`` seconds. Raises StepFailed if unmet."""
        deadline = self._testbed.now() + step.within
        while True:
            try:
                await self._check_once(step)
                break
            except StepFailed as error:
                if self._testbed.now() + RETRY_S > deadline:
                    error.facts = replace(error.facts, doubts=_doubts_about_further_expectations(step))
                    raise
            await self._testbed.sleep_until(self._testbed.now() + RETRY_S)

    async def _check_once(self, step: ExpectStep) -> None:
        self.failed_probe = None
        if step.reachable is not None:
            await (self._check_reachability(step) if step.reachable else self._check_isolation(step))
        if step.resolves:
            await self._check_dns_resolution(step)
        if step.fetches:
            page = await self._docker.send_http_request(step.source, step.http_request)
            if page.code != 0:
                self._note_probe(step.source, _host_and_port(step.fetches))
                raise StepFailed(
                    f"{step.source} could not read {step.fetches}: {last_line(page.text)}",
                    command_failure(page).during("fetch"),
                )
        if step.throughput:
            await self._check_throughput(step)
        if step.service:
            await self._check_service(step)
        if (step.converged and not step.service) or step.no_drops or step.drops:
            self._check_convergence_and_drops(step, await self._testbed.take_swarm_snapshot())

    def _note_probe(self, source: str, destination: str) -> None:
        if placed := self._docker.containers.get(source):
            self.failed_probe = FailedProbe(placed.node, source, destination)

    async def _check_reachability(self, step: ExpectStep) -> None:
        ping = await self._docker.ping(step.source, step.to)
        if ping.code != 0:
            self._note_probe(step.source, step.to)
            raise StepFailed(
                f"{step.source} pinged {step.to}: {last_line(ping.text)}",
                command_failure(ping).during("ping"),
            )

    async def _check_isolation(self, step: ExpectStep) -> None:
        """Ping the target's name, and each of its addresses: an unknown name alone isolates nothing."""
        source, targets, snapshot = step.source, [step.to], await self._testbed.take_swarm_snapshot()
        if not self._has_silent_name_server(source, snapshot):
            targets += await self._addresses.all_addresses(source, step.to, snapshot)
        pings = await asyncio.gather(*(self._docker.ping(source, target) for target in targets))
        for target, ping in zip(targets, pings, strict=True):
            if MAY_NOT_PING.search(ping.text) or not await self._docker.was_command_executed(source, ping):
                raise StepFailed(
                    f"{source} could not ping {target}: {last_line(ping.text)}",
                    command_failure(ping).during("ping"),
                )
            if ping.code == 0:
                self._note_probe(source, target)
                where = "" if target == step.to else f" at its address {target}"
                raise StepFailed(
                    f"{source} pinged {step.to}{where}: got an answer", FailureFacts("reachable")
                )

    def _has_silent_name_server(self, source: str, snapshot: SwarmSnapshot) -> bool:
        """Return whether the scenario has cut off a container's name server, and so asks about the name."""
        placed = self._docker.containers.get(source)
        return placed is not None and any(
            (fault.node, fault.kind, fault.planes) == (placed.node, "Partition", (Plane.NAMES,))
            for fault in snapshot.faults
        )

    async def _check_throughput(self, step: ExpectStep) -> None:
        why = ""
        try:
            rate = await self._docker.measure_throughput(step.source, step.to, step.throughput)
        except StepFailed as error:
            rate, why = 0.0, f" ({error})"
        if rate < step.throughput:
            raise StepFailed(
                f"TCP carried {rate / 1e6:.3f} Mbit/s, not {step.throughput / 1e6:g}{why}",
                FailureFacts("throughput" if rate else "no transfer"),
            )

    async def _check_dns_resolution(self, step: ExpectStep) -> None:
        answered = await self._docker.resolve_dns_name(step.source, step.resolves)
        # The first address is that of the name server. It has a port, so it does not match.
        heard = set(_ADDRESS.findall(answered.text))
        if step.addresses is None:
            if answered.code != 0:
                self._note_probe(step.source, step.resolves)
                raise StepFailed(
                    f"{step.source} cannot resolve {step.resolves}: {last_line(answered.text)}",
                    command_failure(answered).during("resolve"),
                )
            return
        if not heard and not await self._docker.was_command_executed(step.source, answered):
            raise StepFailed(
                f"{step.source} could not ask for {step.resolves}: {last_line(answered.text)}",
                command_failure(answered).during("resolve"),
            )
        wanted = await self._expected_addresses(step.source, step.addresses, heard)
        if families := {address_family_of(address) for address in wanted}:
            heard = {address for address in heard if address_family_of(address) in families}
        if heard != wanted:
            self._note_probe(step.source, step.resolves)
            actual, expected = (", ".join(sorted(addresses)) or "nothing" for addresses in (heard, wanted))
            raise StepFailed(
                f"{step.source} resolves {step.resolves} to {actual}, not {expected}",
                FailureFacts("wrong addresses" if heard else "no addresses"),
            )

    async def _expected_addresses(self, source: str, listed: Sequence[str], heard: set[str]) -> set[str]:
        """Replace containers with their addresses. Docker answers from one network that the source shares."""
        wanted = {_normalize_address(text) for text in listed if text[0].isdigit() or ":" in text}
        names = [text for text in listed if not text[0].isdigit() and ":" not in text]
        if not names:
            return wanted
        targets = [await self._addresses.addresses_by_network(name) for name in names]
        # A container that does not run has no address, and must not be in the answer.
        running = [target for target in targets if target]
        answers = [
            wanted.union(*(target[network] for target in running))
            for network in await self._addresses.addresses_by_network(source)
            if all(network in target for target in running)
        ]
        if not answers:
            raise StepFailed(
                f"{source} and {', '.join(names)} share no network", FailureFacts("no addresses")
            )
        return max(answers, key=lambda answer: len(answer & heard))

    async def _check_service(self, step: ExpectStep) -> None:
        state = await self._swarm.read_service_state(step.service)
        is_met = (
            (state.is_converged or not step.converged)
            and step.running in (None, len(state.nodes))
            and (step.on is None or set(step.on) == set(state.nodes))
            and step.update in (None, state.update)
            and any(step.task_error in error for error in (state.errors or ("",)))
        )
        if not is_met:
            raise StepFailed(f"{step.service}: {state}", FailureFacts("state of the service"))

    def _check_convergence_and_drops(self, step: ExpectStep, snapshot: SwarmSnapshot) -> None:
        if step.converged and not step.service:
            if mismatch := self._convergence.describe_table_mismatch(snapshot, self._docker.living):
                raise StepFailed(mismatch, FailureFacts("tables"))
            if mismatch := self._convergence.describe_dns_mismatch(snapshot):
                raise StepFailed(mismatch, FailureFacts("names"))
        counts = count_drops(snapshot)
        for name in step.no_drops:
            if (count := counts.get(name, 0) - self.drops_before.get(name, 0)) > 0:
                raise StepFailed(f"{count} frames were dropped as {name}", FailureFacts(f"drops: {name}"))
        for name in step.drops:
            if counts.get(name, 0) <= self.drops_before.get(name, 0):
                raise StepFailed(f"no frame was dropped as {name}", FailureFacts(f"no drops: {name}"))
        if not step.no_drops:
            return
        for node in self._testbed.node_names():
            if node in self._docker.ended_nodes or node not in snapshot.nodes:
                lost = f"{node} was down or did not answer, so its counts are missing"
                reason = f"no_drops at {step.at:g} s: {lost}"
                self.unchecked[reason] = Claim(STEP_SUCCEEDS, describe_step(step)).unchecked(reason)


def _doubts_about_further_expectations(step: ExpectStep) -> tuple[str, ...]:
    """Return why accepting a step's failure decides nothing, if the step has several expectations."""
    stated = (step.reachable is not None, step.resolves, step.fetches, step.throughput)
    stated_too = (step.service or step.converged, *step.no_drops, *step.drops)
    if sum(map(bool, (*stated, *stated_too))) < 2:
        return ()
    return (f'"{describe_step(step)}" stops at its first failure: give each expectation a step of its own',)


def count_drops(snapshot: SwarmSnapshot) -> dict[str, int]:
    """Count the frames that all nodes together have dropped, by reason."""
    counts: dict[str, int] = {}
    for node in snapshot.nodes.values():
        for name, count in node.drops.items():
            counts[name] = counts.get(name, 0) + count
    return counts


def _host_and_port(url: str) -> str:
    place = urlsplit(url if "://" in url else f"//{url}").netloc.rpartition("@")[2]
    has_port = ":" in place.rpartition("]")[2]
    if has_port:
        return place
    return f"{place}:443" if url.startswith("https:") else f"{place}:80"


def _normalize_address(address: str) -> str:
    """Return an IP address in the canonical form that nslookup prints. Return any other text unchanged."""
    try:
        return format_ip(parse_ip(address))
    except ValueError:
        return address
