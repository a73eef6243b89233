"""Decides to which link, published port and pair of services the calls of a connection belong."""

from collections.abc import Iterator

from shoal.cluster.calls.entries import Connection
from shoal.node.model.address import format_ip
from shoal.web.journal import ClusterEventJournal
from shoal.web.load_samples import subject_key


class CallSubjects:
    """Names the subjects of connections by the hosts that a journal has at this moment."""

    def __init__(self, journal: ClusterEventJournal) -> None:
        self._hosts = journal.latest_values_by_key("host")
        self._topology = journal.get("sites", "all")
        self._node_at = {host["address"]: node for node, host in self._hosts.items()}
        self._service_at: dict[str, str] = {}
        self._nodes_of: dict[str, set[str]] = {}
        """By the name of a container or a service."""
        for node, host in self._hosts.items():
            self._service_at |= host["virtual_addresses"]
            for container in host["containers"]:
                for name in filter(None, (container.name, container.service)):
                    self._nodes_of.setdefault(name, set()).add(node)
        self._known: dict[Connection, tuple[str, ...]] = {}

    def of(self, connection: Connection) -> tuple[str, ...]:
        """Return the keys under which the journal has the subjects of a connection."""
        if connection not in self._known:
            self._known[connection] = tuple(self._find(connection))
        return self._known[connection]

    def is_host_dead(self, address: bytes) -> bool:
        """Return whether the host at a LAN address has ended."""
        node = self._node_at.get(format_ip(address))
        return node is not None and self._hosts[node]["state"] == "dead"

    def _find(self, connection: Connection) -> Iterator[str]:
        address = format_ip(connection.address)
        called_node = self._node_at.get(address, "")
        if connection.is_from_machine:
            yield subject_key("port", str(connection.port))
            if self._topology is not None and called_node:
                yield from _link_between(self._topology.machine_site, self._topology.site_of(called_node))
        elif connection.caller:
            callee = connection.callee or self._service_at.get(address, "")
            if callee:
                yield subject_key("pair", connection.caller, callee)
            far = self._site_of(connection.callee_container or callee)
            yield from _link_between(self._site_of(connection.caller_container), far)
            if called_node:
                yield subject_key("port", str(connection.port))
        else:
            ports = (port for host in self._hosts.values() for port in host["ports"])
            server = connection.callee, connection.port
            for number in sorted({port.number for port in ports if (port.owner, port.target) == server}):
                yield subject_key("port", str(number))

    def _site_of(self, name: str) -> str:
        """Return the site of a container, or of all tasks of a service; "" if there is not exactly one."""
        if self._topology is None:
            return ""
        sites: set[str] = {self._topology.site_of(node) for node in self._nodes_of.get(name, ())}
        return sites.pop() if len(sites) == 1 else ""


def _link_between(site: str, other: str) -> Iterator[str]:
    if site and other and site != other:
        yield subject_key("link", site, other)
