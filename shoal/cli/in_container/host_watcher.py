"""Follows the hosts' containers from the console: whether they have joined, and which ports they publish.

Docker's name server knows the hosts before they join. But `docker network connect` does not restore their
common name, so the addresses that the cluster knows count as well.
"""

import asyncio
import socket

from shoal.cli.in_container.compose_hosts import connected_cluster
from shoal.cli.in_container.layout import HOSTS_NAME, console_keys
from shoal.cli.in_container.published_ports import LocalhostPorts
from shoal.cluster.record import BENCH
from shoal.node.config import CONTROL_PORT
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.edge.tls.credentials import ReloadingTlsCredentials
from shoal.node.errors import NodeError
from shoal.node.interfaces import NodeUnreachable
from shoal.node.model.status import NodeStatus
from shoal.system.advice.suggestions import DEFAULT_CLUSTER

POLL_S = 0.25


class HostWatcher:
    """Reads the status of each host again and again, and opens its ports at localhost."""

    def __init__(self) -> None:
        self._credentials = ReloadingTlsCredentials(console_keys() / BENCH)
        self._ports = LocalhostPorts()
        self._opens_ports = False
        self._statuses: dict[str, NodeStatus | None] = {}
        """By address; None while a host does not answer."""

    @property
    def have_all_joined(self) -> bool:
        """Whether there are hosts, and each one reaches etcd and sees all others."""
        others = len(self._statuses) - 1
        return others >= 0 and all(
            status is not None and status.store_connected and len(status.members) >= others
            for status in self._statuses.values()
        )

    async def run(self) -> None:
        """Follow the hosts until this is cancelled."""
        followers: dict[str, asyncio.Task[None]] = {}
        async with asyncio.TaskGroup() as group:
            while True:
                addresses = await asyncio.to_thread(_addresses_of_running_hosts)
                cluster = connected_cluster(DEFAULT_CLUSTER)
                self._opens_ports = cluster is not None  # `shoal down` frees them
                if cluster is not None:
                    addresses |= {entry.config.underlay_address for entry in cluster.nodes}
                for status in filter(None, self._statuses.values()):
                    addresses |= {member.underlay_address for member in status.members}
                for address in addresses - followers.keys():
                    followers[address] = group.create_task(self._follow(address))
                for address in followers.keys() - addresses:
                    followers.pop(address).cancel()
                await asyncio.sleep(POLL_S)

    async def _follow(self, address: str) -> None:
        self._statuses[address] = None
        async with NodeClient(f"{address}:{CONTROL_PORT}", credentials=self._credentials) as client:
            try:
                while True:
                    try:
                        status = await client.fetch_status()
                    except NodeUnreachable, NodeError:
                        status = None  # it starts, or a fault has hit it
                    self._statuses[address] = status
                    ports = status.open_ports if status is not None and self._opens_ports else ()
                    reachable = {(port.protocol, port.number) for port in ports if port.address == address}
                    self._ports.update(address, reachable)
                    await asyncio.sleep(POLL_S)
            finally:
                del self._statuses[address]
                self._ports.update(address, set())


def _addresses_of_running_hosts() -> set[str]:
    try:
        return set(socket.gethostbyname_ex(HOSTS_NAME)[2])
    except socket.gaierror, socket.herror:  # it asks twice, and the last host can stop in between
        return set()  # the name exists only while a host runs
