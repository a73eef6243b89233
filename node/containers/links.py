"""`--link` on the default bridge: lines in /etc/hosts and environment variables (moby: daemon/links).

On user-defined networks, a link is a DNS alias (node/networks/running_sandbox.py).
"""

from dataclasses import dataclass

from ..dns import files
from ..errors import Failed, NotFound
from ..model.container import ContainerRecord
from ..model.ids import short
from ..model.network import DEFAULT_BRIDGE, EndpointRecord
from ..networks.port_requests import exposed_ports
from .instances import ContainerInstanceRegistry

_NOT_PASSED_ON = ("HOME", "PATH")


@dataclass(frozen=True, slots=True)
class LegacyLink:
    """A `--link` on the default bridge, which lets one container reach another by the hostname ``alias``."""

    alias: str
    source: str
    """The name of the container that has the link."""
    target: ContainerRecord
    endpoint: EndpointRecord
    """The target's endpoint on the default bridge."""

    @property
    def linked_ipv4_address(self) -> str:
        """The linked container's IPv4 address, without prefix length."""
        return self.endpoint.address.partition("/")[0]

    @property
    def exposed_ports(self) -> tuple[tuple[int, str], ...]:
        """The linked container's exposed ports, as ordered (number, protocol) pairs."""
        return exposed_ports(self.target.spec)

    @property
    def etc_hosts_entry(self) -> tuple[str, str]:
        """The /etc/hosts entry for the linked container: its names and its IP address."""
        hostname = self.target.spec.hostname or short(self.target.id)
        return files.host_names_for_link(self.alias, hostname, self.target.name), self.linked_ipv4_address

    @property
    def environment_variables(self) -> tuple[str, ...]:
        """The variables that `--link` sets to describe the linked container's ports and environment."""
        prefix = self.alias.upper().replace("-", "_")
        lines: list[str] = []
        for number, protocol in self.exposed_ports:
            url = f"{protocol}://{self.linked_ipv4_address}:{number}"
            if not lines:
                lines.append(f"{prefix}_PORT={url}")
            name = f"{prefix}_PORT_{number}_{protocol.upper()}"
            lines += [f"{name}={url}", f"{name}_ADDR={self.linked_ipv4_address}", f"{name}_PORT={number}"]
            lines.append(f"{name}_PROTO={protocol}")
        lines.append(f"{prefix}_NAME=/{self.source}/{self.alias}")
        lines += [
            f"{prefix}_ENV_{variable}"
            for variable in self.target.spec.environment
            if variable.partition("=")[0] not in _NOT_PASSED_ON
        ]
        return tuple(lines)


def links_of(container: ContainerRecord, instances: ContainerInstanceRegistry) -> tuple[LegacyLink, ...]:
    """Return a container's links on the default bridge. Raises Failed if a target is not running."""
    if DEFAULT_BRIDGE not in container.networks:
        return ()
    found = []
    for link in container.links:
        try:
            target, instance = instances.find_record_and_instance(link.target)
        except NotFound:
            raise _not_running_error(link.name, container.name, link.alias) from None
        if DEFAULT_BRIDGE not in target.networks:
            raise Failed(f"container {target.id} not attached to default bridge network")
        found.append((link.alias, target, instance.running_sandbox))
    links = []
    for alias, target, running in found:
        attachment = running.attachments.get(DEFAULT_BRIDGE) if running is not None else None
        if attachment is None:
            raise _not_running_error(target.name, container.name, alias)
        links.append(LegacyLink(alias, container.name, target, attachment.endpoint))
    return tuple(links)


def _not_running_error(target: str, source: str, alias: str) -> Failed:
    return Failed(f"Cannot link to a non running container: /{target} AS /{source}/{alias}")
