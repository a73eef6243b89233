"""Opens the operator ports of a local cluster, and starts their server when somebody first connects.

Most clusters are only used from their own machine, and so never pay for the server (hosts/server.py).
"""

import selectors
import socket
import subprocess
import sys

from shoal.cluster.record import Cluster, NodeEntry
from shoal.node.config import NodeConfig


def listen_for_operators(config: NodeConfig) -> socket.socket | None:
    """Open a node's operator port. If it is taken, say so on stderr: the node can run without it."""
    try:
        return socket.create_server((config.listens_at, config.operator_port))
    except OSError as error:
        print(
            f"{config.name} cannot be operated from other machines: {error.strerror}. "
            "Give it another operator_port",
            file=sys.stderr,
            flush=True,
        )
        return None


class OperatorPorts:
    """The listening operator ports of a cluster's nodes, driven by the supervisor's selector."""

    def __init__(self, cluster: Cluster, selector: selectors.BaseSelector) -> None:
        self._cluster, self._selector = cluster, selector
        self._listening: dict[str, socket.socket] = {}
        self._servers: dict[subprocess.Popen[bytes], list[str]] = {}
        """The nodes of each server. Nodes that are added after the start of a server get a further one."""

    def open(self, nodes: list[NodeEntry]) -> None:
        """Begin to listen for these nodes."""
        for config in (entry.config for entry in nodes):
            if config.operator_address and (listening := listen_for_operators(config)):
                self._listening[config.name] = listening
                self._selector.register(listening, selectors.EVENT_READ, self._start_server)

    def _start_server(self) -> None:
        if not self._listening:
            return  # another port was ready in the same round of the selector
        descriptors = {node: listening.fileno() for node, listening in self._listening.items()}
        arguments = [f"{node}={descriptor}" for node, descriptor in descriptors.items()]
        server = subprocess.Popen(  # noqa: S603 - our own module, and checked names
            [sys.executable, "-P", "-m", "shoal.cluster.hosts.server", self._cluster.name, *arguments],
            pass_fds=tuple(descriptors.values()),
        )
        self._servers[server] = list(descriptors)
        for listening in self._listening.values():
            self._selector.unregister(listening)
        self.close()

    def has_ended_server(self) -> bool:
        """Return whether a server has exited, so that nobody listens at its ports."""
        return any(server.poll() is not None for server in self._servers)

    def reopen(self) -> None:
        """Listen again for the nodes of the servers that have exited."""
        for server in [server for server in self._servers if server.poll() is not None]:
            self.open([*map(self._cluster.node_by_name, self._servers.pop(server))])

    def close(self) -> None:
        """Close this process's copies of the sockets."""
        while self._listening:
            self._listening.popitem()[1].close()

    def kill_servers(self) -> None:
        """Kill the servers that were started."""
        for server in self._servers:
            server.kill()
            server.wait()
