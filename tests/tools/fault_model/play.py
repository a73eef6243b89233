"""Plays one case, and compares each exchange with the model.

    round, [restart], round, fault, round, [fault, round], [restart, round], heal, round, [heal, round]
    round, faults, a long wait, names, round, services, heals, names, round, services

Each round opens new connections on all routes, and uses the earlier ones again. It begins as soon as the
fault or the heal has returned. What must arrive gets a long timeout, so a busy machine only takes longer.
"""

import asyncio
import math
from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import product

import msgspec

from shoal.scenario.schema.injections import fault_injection_requests
from shoal.scenario.schema.model import AnyStep
from shoal.scenario.schema.values import Seconds
from shoal.system.machine import timeouts
from tests.tools.fault_model.cases import LARGE, SMALL, Case, Fault
from tests.tools.fault_model.discovery import wrong_names, wrong_shares
from tests.tools.fault_model.model import (
    ANSWERED,
    REFUSED,
    Active,
    Exchange,
    Expected,
    dropped_hosts,
    expect,
    lacks_tunnel,
)
from tests.tools.fault_model.routes import HOST_OF, HOSTS
from tests.tools.fault_model.swarm import ARRIVAL_S, PROTOCOLS, QUIET_S, Seen, Swarm

SHORT_S, LONG_S = 6.0, 13.0
"""No host drops a peer in a shorter partition, and nearly all have done so in a longer one."""
ARP_S = 3.5
"""How long a stack asks for an address before it gives up, and drops the packets that wait for it."""
LATENCY_S = 0.015
"""More than an exchange takes in the simulator without a fault, and less than a delay."""
DELAYED_IN_KERNEL = "connections seen on the fast path under a delay or a bandwidth"


class Disagreement(Exception):
    """Shoal has not done what the model says."""


@dataclass(eq=False)
class Connection:
    source_port: int
    exchange: Exchange
    """Its next one."""


class Play:
    """``switched_frames`` counts the frames that switchboards have carried; None without a fast path."""

    def __init__(self, swarm: Swarm, case: Case, switched_frames: Callable[[], int] | None) -> None:
        self._swarm, self._case, self._switched_frames = swarm, case, switched_frames
        self.counts: Counter[str] = Counter()
        self._active: list[Active] = []
        self._begun = 0
        """The number of faults so far."""
        self._first_fault_at = math.inf
        self._dropped: set[tuple[str, str]] = set()
        """Each host with each peer that it must have dropped."""
        self._working: list[Connection] = []
        self._resting: list[Connection] = []
        """Those that are used again only after the last heal."""

    async def run(self) -> None:
        """Raises Disagreement."""
        await self._round("before the faults")
        await (self._play_long_faults() if self._case.is_long else self._play_short_faults())
        await self._swarm.tell({name: [] for name in HOST_OF})
        self._swarm.seen.clear()

    async def _play_long_faults(self) -> None:
        await self._reach_fast_path()
        for fault in self._case.faults:
            await self._inject(fault)
        await asyncio.sleep(LONG_S)
        await self._check_all_sides("in the long partition")
        self.counts[f"long partitions with{'' if self._dropped else 'out'} dropped hosts"] += 1
        for index in self._case.heal_order:
            await self._heal(index + 1)
        await asyncio.gather(self._swarm.settle(), asyncio.sleep(ARP_S))
        await self._check_all_sides("after the long partition")

    async def _check_all_sides(self, when: str) -> None:
        self._dropped = dropped_hosts([active.fault for active in self._active])
        if not (wrong := await wrong_names(self._swarm, self._dropped)):
            await self._round(when)
            self._working, self._resting = [], []  # the next step closes the connections
            wrong = await wrong_shares(self._swarm, self._active, self._dropped)
        if wrong:
            raise Disagreement("\n".join(f"{when}: {difference}" for difference in wrong))

    def _may_have_lost_path(self, exchange: Exchange) -> bool:
        """Return whether the faults have lasted long enough to remove a tunnel, or an ARP entry on the LAN.

        It is then open how an exchange fails. On a busy machine, this also happens to short faults.
        """
        is_late = asyncio.get_running_loop().time() > self._first_fault_at + SHORT_S
        uses_lan = any(leg.plane == "cable" for leg in exchange.route.legs)
        return is_late and (uses_lan or lacks_tunnel(exchange.route, dropped_hosts(self._case.faults)))

    async def _play_short_faults(self) -> None:
        case, restart = self._case, self._case.restart
        if restart and not restart.is_under_fault:
            await self._restart()
        await self._reach_fast_path()
        self._resting, self._working = self._working, []  # an idle connection notices no fault
        await self._round("before the faults")  # these begin on the fast path
        await self._reach_fast_path()
        for fault in case.faults:
            await self._inject(fault)
            await self._round(f"after the start of fault {self._begun}")
            if all(active.fault.delays_in_kernel for active in self._active):
                await self._reach_fast_path()
        if restart and restart.is_under_fault:
            await self._restart()
        for index in case.heal_order:
            await self._heal(index + 1)
            await self._round(f"after the heal of fault {index + 1}")

    async def _inject(self, fault: Fault) -> None:
        self._first_fault_at = min(self._first_fault_at, asyncio.get_running_loop().time())
        self._begun += 1
        fields = {**msgspec.to_builtins(fault), "at": 0, "for": 900, "id": f"f{self._begun}"}
        if fault.do == "partition":  # the model knows no managers: see tests/node/chaos/test_majority.py
            fields["majority"] = False
        step = msgspec.convert(fields, AnyStep, dec_hook=lambda _, seconds: Seconds(seconds))
        for node, injection in fault_injection_requests(
            step, HOSTS, {name: [host] for name, host in HOST_OF.items()}
        ):
            if warning := await self._swarm.testbed.inject_fault(node, injection):
                raise Disagreement(f"{node} warns: {warning}")
        self._active.append(Active(fault, self._begun))

    async def _heal(self, number: int) -> None:
        await self._swarm.testbed.end_faults((f"f{number}",))
        lost = [kept for kept in self._resting if self._may_have_lost_path(kept.exchange)]
        self._resting = [kept for kept in self._resting if kept not in lost]
        if lost or any(active.forgotten_by for active in self._active):
            await asyncio.sleep(ARP_S)
        self._active = [active for active in self._active if active.number != number]
        if not self._active:
            self._working += self._resting

    async def _restart(self) -> None:
        restart = self._case.restart
        await self._swarm.restart(restart)
        self._active = [active._replace(forgotten_by=restart.host) for active in self._active]
        for connections in (self._working, self._resting):
            connections[:] = [kept for kept in connections if restart.host not in kept.exchange.route.hosts]
        await self._round("after the restart")

    async def _reach_fast_path(self) -> None:
        """Use the connections that the kernel can carry, until no switchboard sees a frame of them."""
        able = [kept for kept in self._working if kept.exchange.route.has_fast_path(kept.exchange.protocol)]
        if self._switched_frames is None or not able:
            return
        deadline = timeouts.Deadline(ARRIVAL_S)
        while not deadline.is_over():
            for _ in range(3):
                await self._exchange(able, "on the way to the fast path")
            before = self._switched_frames()
            expected = await self._exchange(able, "on the fast path")
            if self._switched_frames() == before:
                self.counts["connections seen on the fast path"] += len(able)
                self.counts[DELAYED_IN_KERNEL] += sum(one.is_touched for one in expected)
                return
        raise Disagreement("the traffic does not reach the fast path")

    async def _round(self, when: str) -> None:
        has_large = any(fault.mtu or fault.bits_per_second for fault in self._case.faults)
        for route, protocol, size in product(self._case.routes, PROTOCOLS, (SMALL, LARGE)[: 1 + has_large]):
            exchange = Exchange(route, protocol, size, self._begun, opens=True)
            self._working.append(Connection(next(self._swarm.source_ports), exchange))
        used, self._working = self._working, []
        may_reset = any(fault.mode == "reject" or fault.do == "corrupt" for fault in self._case.faults)
        for connection, expected in zip(used, await self._exchange(used, when), strict=True):
            self.counts[_category(expected, has_faults=bool(self._active))] += 1
            if expected.outcomes == {ANSWERED}:
                self._working.append(connection)
            elif not may_reset and not connection.exchange.opens and not self._case.restart:
                self._resting.append(connection)  # it must recover
            connection.exchange = connection.exchange._replace(opens=False)

    async def _exchange(self, connections: Sequence[Connection], when: str) -> list[Expected]:
        """Send a request on each connection, and return what the model expects. Raises Disagreement."""
        swarm, requests, checks = self._swarm, defaultdict(list), []
        for connection in connections:
            exchange, tag, port = connection.exchange, next(swarm.tags), connection.source_port
            target = exchange.protocol, swarm.address(exchange.route), exchange.route.port, port
            requests[exchange.route.client].append((port, target, tag, exchange.size))
            checks.append((exchange, expect(exchange, self._active, self._dropped), swarm.seen[tag]))
        await swarm.tell(requests)
        await swarm.listen(lambda: not any(self._difference(*check) for check in checks), ARRIVAL_S)
        if self._active or swarm.is_simulated:
            delays_s = sum(active.fault.delay + active.fault.hold for active in self._active)
            await swarm.listen(lambda: False, QUIET_S + 8 * delays_s)
        differences = [
            f"{when}: {_describe(check[0])}: {difference}"
            for check in checks
            if (difference := self._difference(*check))
        ]
        if differences:
            raise Disagreement("\n".join(differences))
        return [expected for _, expected, _ in checks]

    def _difference(self, exchange: Exchange, expected: Expected, seen: Seen) -> str:
        if ANSWERED not in {seen.outcome, *expected.outcomes} and self._may_have_lost_path(exchange):
            return ""
        if seen.outcome not in expected.outcomes:
            outcome = seen.error if seen.outcome == REFUSED else seen.outcome
            return f"{outcome}, but must be {' or '.join(sorted(expected.outcomes))}"
        if expected.outcomes != {ANSWERED}:
            return ""
        replies, took_s = len(seen.round_trips_s), seen.round_trips_s[0]
        if replies != (expected.replies if exchange.protocol == "udp" else 1):
            return f"answered {replies} times instead of {expected.replies}"
        if took_s < 0.99 * expected.shortest_s:
            return f"took {took_s:.4f} s, but must take {expected.shortest_s:.4f} s"
        # Only virtual time has an upper bound. After a restart or the last heal, ARP and TCP may add time.
        is_exact = self._swarm.is_simulated and self._active and not self._active[0].forgotten_by
        if is_exact and took_s > expected.longest_s + LATENCY_S:
            return f"took {took_s:.4f} s, but faults may add only {expected.longest_s:.4f} s"
        return ""


def _describe(exchange: Exchange) -> str:
    age = "new" if exchange.opens else f"opened after {exchange.opened_after} faults"
    return f"{exchange.route}, {exchange.protocol}, {exchange.size} bytes, {age}"


def _category(expected: Expected, *, has_faults: bool) -> str:
    if not expected.is_touched:
        return "exchanges outside a fault's scope" if has_faults else "exchanges without a fault"
    if ANSWERED not in expected.outcomes:
        return "exchanges that must fail"
    return (
        "exchanges that must pass a fault"
        if len(expected.outcomes) == 1
        else "exchanges with a random outcome"
    )
