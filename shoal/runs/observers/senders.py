"""Finds the member that sends the most packets. In a system with a leader, that is usually the leader."""

from collections.abc import Callable, Sequence

from shoal.docker import api
from shoal.docker.deployment.tracker import DockerClient
from shoal.testbed.interface import Testbed

WINDOW_S = 1.0
"""How long packets are counted. The answer then holds equally long, so steps that belong together agree."""


class BusiestSenderFinder:
    """Compares the counters of `docker stats`. ``is_away`` says whether a fault keeps a node silent."""

    def __init__(self, testbed: Testbed, docker: DockerClient, is_away: Callable[[str], bool]) -> None:
        self._testbed, self._docker, self._is_away = testbed, docker, is_away
        self._candidates: Sequence[str] = ()
        self._busiest, self._holds_until = "", 0.0

    async def find_busiest(self, candidates: Sequence[str]) -> str:
        """Return the busiest of these containers or nodes; the first of them if several are equally busy."""
        if candidates != self._candidates or self._testbed.now() > self._holds_until:
            before = {name: await self._count_sent_packets(name) for name in candidates}
            await self._testbed.sleep_until(self._testbed.now() + WINDOW_S)
            sent = {name: await self._count_sent_packets(name) - before[name] for name in candidates}
            self._candidates, self._busiest = candidates, max(sent, key=sent.__getitem__)
            self._holds_until = self._testbed.now() + WINDOW_S
        return self._busiest

    async def _count_sent_packets(self, candidate: str) -> int:
        """Count the packets of a container, or of all containers of a node. What is down has sent none."""
        count = 0
        for name, placed in list(self._docker.containers.items()):
            if candidate not in (name, placed.node) or self._is_away(placed.node):
                continue
            if stats := await api.try_send(self._testbed, placed.node, api.containers.stats(name)):
                count += sum(interface.tx_packets for interface in stats.networks.values())
        return count


def describe_busiest(candidates: Sequence[str]) -> str:
    """Return the role `busiest=a,b,c` in words."""
    return f"the member of {', '.join(candidates)} that sends the most packets"
