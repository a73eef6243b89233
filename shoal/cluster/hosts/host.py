"""Gives a command a host to operate, wherever the host runs."""

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from shoal.cluster import supervisor_client
from shoal.cluster.hosts.client import HostConnections, RemotePart
from shoal.cluster.hosts.clock import HostClock
from shoal.cluster.hosts.disks import HostDisks
from shoal.cluster.hosts.logs import HostLogs
from shoal.cluster.hosts.machine import HostMachine
from shoal.cluster.hosts.output import HostOutput
from shoal.cluster.hosts.power import HostPower
from shoal.cluster.hosts.protocol import PARTS
from shoal.cluster.live import node_processes
from shoal.cluster.record import Cluster, ClusterError, NodeEntry, State, require_cluster
from shoal.node.config import NodeConfig


@dataclass(frozen=True, slots=True)
class Host:
    """A host's power, logs, output and disks. Its Engine API is at ``config.socket_path``.

    All calls block. If the host is on another machine, each can also raise HostUnreachable.
    Close it after use.
    """

    config: NodeConfig
    power: HostPower
    logs: HostLogs
    output: HostOutput
    disks: HostDisks
    machine: HostMachine
    clock: HostClock = field(default_factory=HostClock)
    connections: HostConnections | None = None
    """None for a host of this machine."""

    def state(self) -> State:
        """Return the node's state now; "silent" if that cannot be found out."""
        try:
            return self.power.describe().state
        except ClusterError:
            return "silent"

    def is_up(self) -> bool:
        """Return whether the node is known to be alive, and not frozen by Shoal."""
        try:
            return self.power.is_up()
        except ClusterError:
            return False

    @property
    def failure(self) -> str:
        """Why a call has not reached the host; "" if all have."""
        return self.connections.failure if self.connections else ""

    def close(self) -> None:
        """Release the log, the journal and the crash points."""
        if self.connections is not None:
            self.connections.close()
        else:
            self.logs.close()
            self.output.close()
            self.disks.close()


def local_host(config: NodeConfig, power: HostPower) -> Host:
    """Return a host of this machine."""
    folder = config.directory
    return Host(config, power, HostLogs(config), HostOutput(folder), HostDisks(folder), HostMachine())


def open_host(cluster: Cluster, node: str) -> Host:
    """Return a host of a cluster. Raises ClusterError if there is no such node."""
    entry = cluster.node_by_name(node)
    if not entry.is_remote:
        power = HostPower(
            partial(_read_entry, cluster.name, node),
            partial(supervisor_client.restart_node, cluster.name, node),
        )
        return local_host(entry.config, power)
    clock = HostClock()
    connections = HostConnections(entry, clock)
    parts: dict[str, Any] = {part: RemotePart(connections, part) for part in PARTS}
    return Host(entry.config, **parts, clock=clock, connections=connections)


def open_hosts(cluster: Cluster) -> dict[str, Host]:
    """Return all hosts of a cluster, by name."""
    return {entry.config.name: open_host(cluster, entry.config.name) for entry in cluster.nodes}


def _read_entry(cluster: str, node: str) -> NodeEntry:
    return require_cluster(cluster).node_by_name(node)


def freeze_together(hosts: Sequence[Host], *, programs_only: bool = False) -> None:
    """Freeze hosts, or only their containers, as nearly at one moment as possible. Raises ClusterError."""
    if all(host.connections is None for host in hosts):
        freeze = node_processes.freeze_programs if programs_only else node_processes.freeze
        freeze(*(host.power.read_entry() for host in hosts))
        return
    with ThreadPoolExecutor(len(hosts)) as pool:
        calls = [
            pool.submit(host.power.freeze_programs if programs_only else host.power.freeze) for host in hosts
        ]
    for call in calls:
        call.result()
