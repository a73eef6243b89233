"""The sandbox of a running container: its networks, default route, name server and files."""

from __future__ import annotations

import random
from dataclasses import dataclass

from ..dns.resolver import Resolver, ZoneLink
from ..dns.zone import Zone
from ..model.failpoint import Failpoint, no_fault
from ..model.network import EndpointRecord, EndpointSpec, NetworkRecord
from ..stack.sandbox import Sandbox
from .name_server import NameServer


@dataclass(frozen=True, slots=True)
class Attachment:
    """A container's place in one network."""

    network: NetworkRecord
    endpoint: EndpointRecord
    spec: EndpointSpec
    zone: Zone | None
    """The names of the network; None on the default bridge, which has none."""
    gateway_service: bool = True
    """The container gets the gateway bridge if no network leads outside."""


class RunningSandbox:
    """Keeps the default route and the name server of a sandbox in line with the networks it is attached to.

    ``shared``: the sandbox belongs to the host or another container, so that this container changes neither.
    ``name_gate`` may delay or drop queries to the name server.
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
        self.attachments: dict[str, Attachment] = {}
        """By the network's name, in the order in which they came."""
        self.resolver = Resolver(rng)
        self.hostname = ""
        self.files: dict[str, str] = {}
        """The files that the engine writes, such as /etc/hosts: text by path. Programs see each change."""
        self.environment: tuple[str, ...] = ()
        """Variables from the container's links, for its program."""
        self.link_hosts: tuple[tuple[str, str], ...] = ()
        """Names and address of each linked container, for /etc/hosts."""
        self._name_gate = name_failpoint
        self._name_server: NameServer | None = None

    @property
    def interfaces(self) -> set[str]:
        """The names of the endpoints' interfaces."""
        return {attachment.endpoint.interface for attachment in self.attachments.values()}

    @property
    def chosen_attachments(self) -> list[Attachment]:
        """All but that to the gateway bridge, which no user chooses."""
        return [one for one in self.attachments.values() if not one.network.is_gateway_bridge]

    def free_interface(self, prefix: str = "eth") -> str:
        """The first free interface name: eth0, then eth1, and so on."""
        used, number = self.interfaces, 0
        while f"{prefix}{number}" in used:
            number += 1
        return f"{prefix}{number}"

    def attach(self, attachment: Attachment) -> None:
        """Add a network; its interface is in the sandbox already."""
        self.attachments[attachment.network.name] = attachment
        self._update()

    def detach(self, network: NetworkRecord) -> Attachment:
        """Remove a network, and return its attachment; its interface is still in the sandbox."""
        attachment = self.attachments.pop(network.name)
        self._update()
        return attachment

    def gateway(self) -> Attachment | None:
        """The attachment that gets the default route, if any leads outside.

        The highest gateway priority wins, then any network before the gateway bridge, then the first name
        (moby: libnetwork/sandbox.go, Endpoint.Less).
        """
        offers = [attachment for attachment in self.attachments.values() if attachment.endpoint.gateway]
        return min(
            offers,
            key=lambda one: (-one.spec.gateway_priority, one.network.is_gateway_bridge, one.network.name),
            default=None,
        )

    @property
    def needs_gateway_bridge(self) -> bool:
        """A network of the container should lead outside, but none has a gateway.

        (moby: libnetwork/default_gateway.go, needDefaultGW.)
        """
        chosen = self.chosen_attachments
        outward = any(
            one.network.driver not in ("host", "null") and not one.network.internal and one.gateway_service
            for one in chosen
        )
        return outward and not any(one.endpoint.gateway for one in chosen)

    def _update(self) -> None:
        """Set the default route and the zones of the name server, which starts with the first zone."""
        if self.shared:
            return
        chosen = self.gateway()
        if chosen is None:
            self.sandbox.set_default_route("", "")
        else:
            self.sandbox.set_default_route(chosen.endpoint.gateway, chosen.endpoint.interface)
        named = sorted((one for one in self.attachments.values() if one.zone is not None), key=_naming_order)
        self.resolver.zone_links = tuple(_zone_link(attachment) for attachment in named)
        if named and self._name_server is None:
            self._name_server = NameServer(self.sandbox, self.resolver, self._name_gate, self._host)

    async def apply(self) -> None:
        """Wait until the container's programs see all changes. Raises Failed."""
        await self.sandbox.apply(self.files)

    def close(self) -> None:
        """Close the name server, and the sandbox with its sockets."""
        if self._name_server is not None:
            self._name_server.close()
        self.sandbox.close()


def _naming_order(attachment: Attachment) -> tuple[int, int, bool, bool, str]:
    """Sorts the networks in which a name is looked up: overlays of users, the ingress network, local ones.

    Within each group the order is that of gateways (moby: libnetwork/sandbox.go, ResolveName, Endpoint.Less).
    """
    network = attachment.network
    kind = 2 if network.scope == "local" else int(network.ingress)
    leads_nowhere = network.internal, not attachment.endpoint.gateway
    return kind, -attachment.spec.gateway_priority, *leads_nowhere, network.name


def _zone_link(attachment: Attachment) -> ZoneLink:
    assert attachment.zone is not None, "only networks with names are attached"
    links = dict(_link(text) for text in attachment.spec.links)
    return ZoneLink(attachment.zone, links)


def _link(text: str) -> tuple[str, str]:
    """Split "container:alias" into (alias, container)."""
    container, _, alias = text.partition(":")
    return alias or container, container
