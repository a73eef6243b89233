"""The sandbox of a running container: its networks, default route, name server and files."""

import contextlib
import random
from dataclasses import dataclass
from functools import cached_property

from ..dns.resolver import Resolver, ZoneWithAliases
from ..dns.zone import Zone
from ..model.address import format_ip
from ..model.failpoint import Failpoint, no_fault
from ..model.network import FAMILIES, EndpointRecord, EndpointSpec, Family, NetworkRecord
from ..stack.interface import LOOPBACK
from ..stack.sandbox import Sandbox
from .name_server import NameServer

EVERYWHERE = {4: "0.0.0.0/0", 6: "::/0"}
GROUPS = "224.0.0.0/4", "255.255.255.255/32"
"""The multicast and broadcast addresses that lie in no subnet, and so follow the default route."""


@dataclass(frozen=True)
class SandboxNetworkAttachment:
    """A sandbox's connection to one network: its endpoint, the user's settings for it, and the DNS zone."""

    network: NetworkRecord
    endpoint: EndpointRecord
    spec: EndpointSpec
    zone: Zone | None
    """The network's DNS zone; None on the default bridge, which has none."""
    gateway_service: bool = True
    """Whether to attach the container to docker_gwbridge if none of its networks gives it a gateway."""
    on_link: bool = False
    """Whether its default routes need no gateway."""
    stands_for_bridge: bool = False
    """Whether it is an overlay in place of a bridge, which would have had a gateway."""

    @cached_property
    def default_route_families(self) -> tuple[Family, ...]:
        """The IP versions (4, 6) for which this network can provide the sandbox's default route."""
        own = self.endpoint
        return tuple(
            family
            for family in FAMILIES
            if own.gateway_for_family(family) or (self.on_link and own.ip_for_family(family))
        )


class RunningSandbox:
    """Keeps a sandbox's default route and DNS server in sync with the networks it is attached to.

    ``shared`` means that the sandbox belongs to the host or to another container; its routes and DNS are then
    left unchanged. ``name_failpoint`` is a fault injection hook that may delay or drop DNS queries.
    """

    def __init__(
        self,
        sandbox: Sandbox,
        container: str,
        rng: random.Random,
        *,
        shared: bool,
        name_failpoint: Failpoint = no_fault,
        host: Sandbox | None = None,
    ) -> None:
        self._host = host or sandbox
        self.sandbox = sandbox
        self.container = container
        self.shared = shared
        self.has_ipv6 = True
        self.attachments: dict[str, SandboxNetworkAttachment] = {}
        """The sandbox's attachments by network name, in the order in which they were made."""
        self.resolver = Resolver(rng)
        self.hostname = ""
        self.files: dict[str, str] = {}
        """The files that the engine writes, such as /etc/hosts: text by path. Programs see each change."""
        self.environment: tuple[str, ...] = ()
        """Environment variables from the container's legacy links (--link)."""
        self.link_hosts: tuple[tuple[str, str], ...] = ()
        """Names and address of each linked container, for /etc/hosts."""
        self._name_failpoint = name_failpoint
        self._name_server: NameServer | None = None
        self._default_routes: dict[Family, tuple[str, str] | None] = {}
        """The gateway and interface that each family's default route was given."""
        self._group_interface = ""
        """The interface that has the routes to GROUPS, if any has."""

    @property
    def interface_names(self) -> set[str]:
        """The names of the endpoints' interfaces."""
        return {attachment.endpoint.interface for attachment in self.attachments.values()}

    @property
    def attachments_except_gwbridge(self) -> list[SandboxNetworkAttachment]:
        """The sandbox's network connections, except the automatic connection to docker_gwbridge."""
        return [
            attachment for attachment in self.attachments.values() if not attachment.network.is_gateway_bridge
        ]

    def disable_ipv6(self) -> None:
        """Disable IPv6 in the sandbox: remove ::1, and give no IPv6 address to endpoints created later."""
        self.has_ipv6 = False
        self.sandbox.stack.interfaces[LOOPBACK].remove_address("::1/128")

    def next_free_interface_name(self, prefix: str = "eth") -> str:
        """Return the first unused interface name: eth0, then eth1, and so on."""
        used, number = self.interface_names, 0
        while f"{prefix}{number}" in used:
            number += 1
        return f"{prefix}{number}"

    def add_network_attachment(self, attachment: SandboxNetworkAttachment) -> None:
        """Register a new network connection, and update the sandbox's routes and DNS.

        The caller must already have created the network's interface.
        """
        self.attachments[attachment.network.name] = attachment
        self._update_routes_and_dns()

    def detach_network(self, network: NetworkRecord) -> SandboxNetworkAttachment:
        """Unregister and return the connection to a network, and update the sandbox's routes and DNS.

        The caller removes the network's interface afterwards.
        """
        attachment = self.attachments.pop(network.name)
        self._update_routes_and_dns()
        return attachment

    def default_route_attachment(self, family: Family = 4) -> SandboxNetworkAttachment | None:
        """Return the network connection that provides the default route for an IP version, or None.

        Networks that route both IPv4 and IPv6 are preferred. Ties are broken by highest gateway priority,
        then by ranking docker_gwbridge last, then by name (moby 28: libnetwork/default_gateway.go,
        Endpoint.Less).
        """
        return min(
            (
                attachment
                for attachment in self.attachments.values()
                if family in attachment.default_route_families
            ),
            key=lambda attachment: (
                -len(attachment.default_route_families),
                -attachment.spec.gateway_priority,
                attachment.network.is_gateway_bridge,
                attachment.network.name,
            ),
            default=None,
        )

    @property
    def needs_gateway_bridge(self) -> bool:
        """Whether the container must be connected to docker_gwbridge to reach the outside world.

        This is the case if one of its networks allows external traffic, but none of them provides a default
        gateway (moby: libnetwork/default_gateway.go, needDefaultGW).
        """
        chosen = self.attachments_except_gwbridge
        outward = any(
            attachment.network.driver not in ("host", "null")
            and not attachment.network.internal
            and attachment.gateway_service
            for attachment in chosen
        )
        return outward and not any(attachment.default_route_families for attachment in chosen)

    def _update_routes_and_dns(self) -> None:
        """Update the sandbox's default routes and DNS zones to match its current networks.

        The embedded DNS server is started when the sandbox first joins a network that has a DNS zone.
        """
        if self.shared:
            return
        for family in FAMILIES:
            self._update_default_route(family)
        self._update_group_routes()
        named = sorted(
            (attachment for attachment in self.attachments.values() if attachment.zone is not None),
            key=_dns_lookup_order,
        )
        self.resolver.zone_links = tuple(_dns_zone_with_link_aliases(attachment) for attachment in named)
        if named and self._name_server is None:
            self._name_server = NameServer(self.sandbox, self.resolver, self._name_failpoint, self._host)

    def _update_default_route(self, family: Family) -> None:
        """Replace the default route for one IP version, but only if the chosen gateway has changed.

        This preserves a default route that a program in the container has set itself.
        """
        chosen = self.default_route_attachment(family)
        way = (chosen.endpoint.gateway_for_family(family), chosen.endpoint.interface) if chosen else None
        if way == self._default_routes.get(family):
            return
        self._default_routes[family] = way
        self.sandbox.set_default_route("", "", family)
        if way is not None:
            with contextlib.suppress(OSError):  # a program has deleted the route to the gateway
                self.sandbox.stack.routes.add(EVERYWHERE[family], way[0] or None, way[1])

    def _update_group_routes(self) -> None:
        """Route multicasts and broadcasts into the overlay whose bridge would have had the default route.

        Most programs name no interface when they send to a group or join it. They would get docker_gwbridge.
        """
        chosen = min(
            (
                attachment
                for attachment in self.attachments_except_gwbridge
                if 4 in attachment.default_route_families
                or (attachment.stands_for_bridge and not attachment.network.internal)
            ),
            key=lambda attachment: (-attachment.spec.gateway_priority, attachment.network.name),
            default=None,
        )
        interface = chosen.endpoint.interface if chosen is not None and chosen.stands_for_bridge else ""
        if interface == self._group_interface:
            return
        routes = self.sandbox.stack.routes
        for route in routes.routes_via_interface(self._group_interface):
            if f"{format_ip(route.destination)}/{route.prefix}" in GROUPS:
                routes.delete(route)
        self._group_interface = interface
        if interface:
            for group in GROUPS:
                with contextlib.suppress(FileExistsError):  # a program has added it
                    routes.add(group, None, interface)

    async def apply_pending_changes(self) -> None:
        """Apply pending changes to the sandbox's network and /etc files, and wait until programs see them.

        Raises Failed if the changes cannot be applied.
        """
        await self.sandbox.apply_pending_changes(self.files)

    def close(self) -> None:
        """Close the name server, and the sandbox with its sockets."""
        if self._name_server is not None:
            self._name_server.close()
        self.sandbox.close()


def _dns_lookup_order(attachment: SandboxNetworkAttachment) -> tuple[int, int, bool, int, str]:
    """Return the key that orders a container's networks for DNS lookups.

    User-defined overlays come first, then ingress, then local networks. Each group is ordered by its
    preference as a default gateway (moby: libnetwork/sandbox.go, ResolveName, Endpoint.Less).
    """
    network = attachment.network
    kind = 2 if network.scope == "local" else int(network.ingress)
    leads_nowhere = network.internal, -len(attachment.default_route_families)
    return kind, -attachment.spec.gateway_priority, *leads_nowhere, network.name


def _dns_zone_with_link_aliases(attachment: SandboxNetworkAttachment) -> ZoneWithAliases:
    assert attachment.zone is not None, "only networks with names are attached"
    links = dict(_parse_link(text) for text in attachment.spec.links)
    return ZoneWithAliases(attachment.zone, links)


def _parse_link(text: str) -> tuple[str, str]:
    """Split "container:alias" into (alias, container)."""
    container, _, alias = text.partition(":")
    return alias or container, container
