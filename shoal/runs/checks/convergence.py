"""Measures when a swarm has recovered: nodes agree with the store, and containers reach each other.

Each round takes a snapshot of the swarm and, if all nodes agree and all containers run, pings between pairs
of containers. The recovery time is the start of the first round in which every ping is answered.
"""

import asyncio
import math
import re
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass

from shoal.docker.deployment.commands import STARTING_S, TIMEOUT_S
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.model.contact_events import PROBE_COMMAND
from shoal.runs.checks.invariants.invariant import SETTLE_S, ConvergenceInvariant
from shoal.runs.checks.invariants.names import DnsInvariant
from shoal.runs.checks.invariants.tables import ForwardingTableInvariant
from shoal.runs.checks.invariants.views import MembershipInvariant, ViewMatchesStoreInvariant
from shoal.scenario.schema.distance import longest_round_trip_s
from shoal.system.machine import timeouts
from shoal.testbed.interface import Outcome, Testbed
from shoal.testbed.snapshot import SWARM, SwarmSnapshot

PAUSE_S, PAUSE_S_MAX = 0.01, 0.1
"""The initial and the maximum pause between two rounds. It backs off exponentially."""
PING_S = 0.5
NO_PING = (126, 127)
"""The exit codes if a container has no `ping`, so that its connectivity is unknown."""
MAY_NOT_PING = re.compile(r"^(?!.*send(to|msg)).*(permission denied|operation not permitted)", re.I | re.M)
"""Matches ping's error if it lacks permission. Not from sendto or sendmsg: those come from a firewall."""
PAIRS_MAX = 64
"""The maximum number of pings in one round."""
NOT_PINGED = "containers were not pinged, because another fault was active or about to begin"


class SwarmConvergenceCheck:
    """Checks whether the membership, views, forwarding tables and DNS records of all nodes match the store.

    It reuses the comparisons of the swarm's invariants. Unlike an invariant, it reports even a brief
    mismatch, and also checks nodes that have an active fault.
    """

    def __init__(self) -> None:
        self._tables: tuple[ConvergenceInvariant, ...] = (
            MembershipInvariant(),
            ViewMatchesStoreInvariant(),
            ForwardingTableInvariant(),
        )
        self._names: tuple[ConvergenceInvariant, ...] = (DnsInvariant(),)

    def describe_table_mismatch(self, snapshot: SwarmSnapshot, living: Collection[str]) -> str:
        """Return the first mismatch in membership, views or forwarding tables; "" if there is none.

        ``living`` are the names of the nodes that must be alive.
        """
        silent = next((node for node in living if node not in snapshot.nodes), None)
        return (
            f"{silent} does not answer"
            if silent is not None
            else _describe_first_mismatch(self._tables, snapshot)
        )

    def describe_dns_mismatch(self, snapshot: SwarmSnapshot) -> str:
        """Return the first mismatch in the name servers' records; "" if there is none."""
        return _describe_first_mismatch(self._names, snapshot)


def _describe_first_mismatch(invariants: Collection[ConvergenceInvariant], snapshot: SwarmSnapshot) -> str:
    nodes = tuple(snapshot.nodes.values())
    problems = (
        problem for invariant in invariants for problem in invariant.find_mismatches(snapshot, nodes).values()
    )
    return next(problems, "")


@dataclass(frozen=True, slots=True)
class RecoveryTimes:
    """The times at which a swarm's forwarding tables, its DNS records, and everything had recovered.

    Times are seconds since the start, or None without a recovery. DNS counts as recovered only once the
    tables have recovered too.
    """

    everything: float | None
    tables: float | None
    names: float | None
    reason: str = ""
    """The last problem, or what was not checked."""
    has_pinged: bool = True

    @property
    def first_late_part(self) -> str:
        """For a swarm that has not recovered: the first of its tables, names and containers that was late."""
        if self.tables is None:
            return "tables"
        if self.names is None:
            return "names"
        return "containers"


class SwarmRecoveryCheck:
    """Waits until a swarm has recovered."""

    def __init__(
        self, testbed: Testbed, docker: DockerClient, tests_programs: Callable[[], bool] = lambda: False
    ) -> None:
        self._tests_programs = tests_programs
        self._testbed = testbed
        self._docker = docker
        self._convergence = SwarmConvergenceCheck()

    @property
    def ping_s(self) -> float:
        """How long a ping of this check waits for its reply."""
        return PING_S + longest_round_trip_s(self._testbed.topology)

    async def wait_for_recovery(
        self, within_s: float, may_ping: Callable[[], bool] = lambda: True
    ) -> RecoveryTimes:
        """Poll until the swarm has recovered, and return the times at which it did.

        Give up after ``within_s`` seconds. That limit is extended on a slow machine.
        """
        deadline = timeouts.now() + within_s
        tables = names = None
        pause_s = PAUSE_S
        while True:
            begun = self._testbed.now()
            snapshot = await self._testbed.take_swarm_snapshot()
            wrong_tables = self._convergence.describe_table_mismatch(snapshot, self._docker.living)
            wrong_names = self._convergence.describe_dns_mismatch(snapshot)
            if wrong_tables:
                tables = None
            elif tables is None:
                tables = begun
            if wrong_tables or wrong_names:
                names = None
            elif names is None:
                names = begun
            reason = wrong_tables or wrong_names or self._describe_missing_container(snapshot)
            if not reason and not may_ping():
                return RecoveryTimes(begun, tables, names, NOT_PINGED, has_pinged=False)
            if not (reason := reason or await self._describe_unreachable_pair(snapshot)):
                return RecoveryTimes(begun, tables, names)
            if timeouts.now() + pause_s > deadline:
                return RecoveryTimes(None, tables, names, reason)
            await self._testbed.sleep_until(self._testbed.now() + pause_s)
            pause_s = min(PAUSE_S_MAX, 1.5 * pause_s)

    async def wait_for_propagation(self) -> None:
        """Wait until all hosts have learned of the newly started containers.

        Return immediately if a fault is active.
        """
        deadline = timeouts.Deadline(SETTLE_S)
        while self._docker.containers and not deadline.is_over():
            snapshot = await self._testbed.take_swarm_snapshot()
            is_behind = any(node.revision < snapshot.revision for node in snapshot.nodes.values())
            if snapshot.faults or not (snapshot.members and is_behind):
                return
            await self._testbed.sleep_until(self._testbed.now() + PAUSE_S)

    def _describe_missing_container(self, snapshot: SwarmSnapshot) -> str:
        if self._tests_programs():  # a program may fail by itself: automatic/comeback.py judges that
            return ""
        for name, placed in self._docker.containers.items():
            node = snapshot.nodes.get(placed.node)
            if self._docker.knows_all and placed.expected and not placed.spec.command and node is not None:
                standing = any(e.name == name for e in node.endpoints)
                if not standing and set(placed.networks) - {"host", "none"}:
                    return f"{name} should run on {placed.node}, but it does not"
        return ""

    async def _describe_unreachable_pair(self, snapshot: SwarmSnapshot) -> str:
        # A container that may configure its own network says nothing about the swarm's.
        placed = self._docker.containers if self._docker.knows_all else {}
        mine = {name for name, container in placed.items() if not container.spec.cap_add}
        wanted = [pair for pair in pairs_to_ping(snapshot) if pair[0] in mine and pair[1] in mine]
        answers = await asyncio.gather(*(self._probe(source, address) for source, _, address in wanted))
        for (source, to, _), outcome in zip(wanted, answers, strict=True):
            if outcome.code not in (0, *NO_PING) and not MAY_NOT_PING.search(outcome.text):
                return f"{source} does not reach {to}"
        return ""

    async def _probe(self, source: str, address: str) -> Outcome:
        """Send a ping that the nodes recognise as Shoal's own, and do not report as a contact."""
        is_simulated = self._testbed.world == "simulated"
        # BusyBox accepts only whole seconds.
        wait_s, start_s = (self.ping_s, TIMEOUT_S) if is_simulated else (math.ceil(self.ping_s), STARTING_S)
        command = (*PROBE_COMMAND, "-c", "1", "-W", f"{wait_s:g}", address)
        return await self._docker.execute(source, command, self.ping_s + start_s, is_own=True)


def pairs_to_ping(snapshot: SwarmSnapshot) -> list[tuple[str, str, str]]:
    """Return (source, target, target's address) for the container pairs to ping in a connectivity check.

    In each overlay network, every container pings the next in a ring. Too many pairs are thinned out evenly.
    """
    ring_pairs = list(_neighbor_pairs(snapshot))
    if len(ring_pairs) > PAIRS_MAX:
        ring_pairs = [ring_pairs[number * len(ring_pairs) // PAIRS_MAX] for number in range(PAIRS_MAX)]
    return ring_pairs


def _neighbor_pairs(snapshot: SwarmSnapshot) -> Iterator[tuple[str, str, str]]:
    for network in snapshot.networks:
        if network.driver != "overlay" or network.scope != SWARM:
            continue
        standing = sorted(
            (endpoint.name, endpoint.address)
            for node in snapshot.nodes.values()
            for endpoint in node.endpoints
            if endpoint.network == network.id and endpoint.container and endpoint.address
        )
        if len(standing) < 2:
            continue
        for (source, _), (to, address) in zip(standing, [*standing[1:], standing[0]], strict=True):
            yield source, to, address
