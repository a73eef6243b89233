"""Drops and duplicates packets between the containers of nodes. Clients and services are not affected."""

import asyncio
import itertools
from collections.abc import Iterable, Iterator, Mapping, Sequence

from shoal.cluster.record import ClusterError
from shoal.course.maelstrom.network import Link
from shoal.engines.live.testbed import LiveTestbed
from shoal.node.chaos.faults import FAULT_S_MAX, Direction, FaultInjectionRequest, IpProtocol, Scope
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.impairments.selective import Duplicate, Loss
from shoal.node.chaos.kinds import Kind, Plane
from shoal.node.errors import NodeError

MESSAGES = (IpProtocol.UDP, IpProtocol.TCP)
"""The protocols that faults affect. ARP is spared, so addresses still resolve during a one-way partition."""


class PacketFaultInjector:
    """Injects partitions, loss and duplication into the real packets between the nodes' containers.

    Every method can raise ClusterError.
    """

    def __init__(self, testbed: LiveTestbed, hosts: Mapping[str, str]) -> None:
        """Start without any faults.

        ``hosts`` maps each Maelstrom node to the Docker host of its container.
        """
        self._testbed = testbed
        self._hosts = hosts
        self._numbers = itertools.count(1)
        self._active: dict[str, tuple[str, ...]] = {}
        """The ids of the faults of each kind."""
        self._lock = asyncio.Lock()

    async def set_cut_links(self, links: frozenset[Link]) -> None:
        sources = sorted({source for source, _ in links})
        await self._replace_faults(
            "cut",
            [
                (
                    self._hosts[source],
                    Partition(),
                    _fault_scope_between_nodes([source], [to for sender, to in links if sender == source]),
                )
                for source in sources
            ],
        )

    async def set_loss_rate(self, part: float) -> None:
        await self._replace_faults("loss", self._faults_on_all_hosts(Loss(part)) if part else ())

    async def set_duplication_rate(self, part: float) -> None:
        await self._replace_faults("duplicate", self._faults_on_all_hosts(Duplicate(part)) if part else ())

    def _faults_on_all_hosts(self, kind: Kind) -> Iterator[tuple[str, Kind, Scope]]:
        """Yield a (host, kind, scope) fault for each host, covering all traffic between the nodes."""
        for host in dict.fromkeys(self._hosts.values()):
            here = [node for node, its_host in self._hosts.items() if its_host == host]
            yield host, kind, _fault_scope_between_nodes(here, list(self._hosts))

    async def _replace_faults(self, name: str, faults: Iterable[tuple[str, Kind, Scope]]) -> None:
        """Replace the group of active faults called ``name`` with ``faults``.

        The new faults are injected before the old faults are healed.
        """
        async with self._lock:
            old, self._active[name] = self._active.get(name, ()), ()
            try:
                for host, kind, scope in faults:
                    identity = f"maelstrom-{next(self._numbers)}"
                    await self._testbed.inject_fault(
                        host, FaultInjectionRequest(kind, scope, FAULT_S_MAX, identity)
                    )
                    self._active[name] += (identity,)
            except NodeError as error:
                raise ClusterError(f"a fault cannot begin: {error}") from None
            if old:
                await self._testbed.end_faults(old)


def _fault_scope_between_nodes(sources: Sequence[str], destinations: Sequence[str]) -> Scope:
    """Return the fault scope that matches messages from ``sources`` to ``destinations``."""
    return Scope(
        direction=Direction.OUTGOING,
        planes=(Plane.CONTAINERS,),
        containers=tuple(sources),
        to=tuple(sorted(destinations)),
        protocols=MESSAGES,
    )
