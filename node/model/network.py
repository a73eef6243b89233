"""Records for networks, endpoints and ports: the user's options (spec), and what is stored (record)."""

from typing import Literal

import msgspec

from .address import format_ip, parse_ip

ANY_IPV4, ANY_IPV6 = "0.0.0.0", "::"  # noqa: S104 - as Docker shows them; nothing binds to them here

Family = Literal[4, 6]
FAMILIES: tuple[Family, Family] = (4, 6)


def address_family_of(text: str) -> Family:
    """Return the address family of an address or subnet in text."""
    return 6 if ":" in text else 4


FLOOD_OPTION = "shoal.flood"
"""An overlay option: whether the network floods between hosts, as one bridge would."""
LAN_SUBNET6 = "fd00:5ea::/64"
"""The IPv6 subnet of the hosts' LAN."""


def lan_address6(lan_address: str) -> str:
    """Derive a host's IPv6 LAN address from its IPv4 address: 192.168.65.2 gives fd00:5ea::192:168:65:2."""
    groups = lan_address.partition("/")[0].replace(".", ":")
    return format_ip(parse_ip(f"fd00:5ea:0:0:{groups}"))


class PublishedPort(msgspec.Struct, frozen=True):
    """A host port that is forwarded to a container port."""

    container_port: int
    protocol: str
    host_address: str
    host_port: int


class PortPublishRequest(msgspec.Struct, frozen=True):
    """A request to publish a container port on a host port between ``first`` and ``last``.

    If both are 0, any free host port will do.
    """

    container_port: int
    protocol: str
    host_address: str
    first: int = 0
    last: int = 0


Scope = Literal["local", "swarm"]
DEFAULT_IPAM, NULL_IPAM = "default", "null"
"""The built-in IPAM drivers. The null driver allocates no addresses."""
ANY_SUBNET = "0.0.0.0/0"
"""The subnet that the null IPAM driver returns, and that of a network with neither address family."""

INGRESS_SANDBOX = "ingress-sbox"
"""Takes the place of the container id in a node's own endpoint in the ingress network."""
BALANCER_PREFIX = "lb-"
"""Followed by the network's name, it takes the place of the container id in a load balancer's endpoint."""

DEFAULT_BRIDGE = "bridge"
"""The network that containers join by default."""
GATEWAY_BRIDGE = "docker_gwbridge"
"""The bridge that connects overlay containers to the outside (moby: libnetwork/default_gateway.go)."""
PREDEFINED_NAMES = (DEFAULT_BRIDGE, "host", "none", "default")
"""Names that users cannot give to a network."""


class Subnet(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A subnet of a network. Addresses are strings; ``subnet`` and ``range`` use CIDR notation."""

    subnet: str
    gateway: str = ""
    range: str = ""
    auxiliary: dict[str, str] = {}
    given: bool = False
    """Whether the user specified the subnet. Only then can a container request a static address."""
    pool: str = ""
    """The pool's id at its IPAM plugin."""
    address_space: str = ""
    """The address space at its IPAM plugin."""
    gateway_given: bool = False
    """Whether inspect shows the gateway: the user specified it, or the subnet was allocated automatically."""
    typed: dict[str, str] = {}
    """What the user typed for a value above, if that is not its normal form (RFC 5952). Inspect shows it."""


class NetworkSpec(msgspec.Struct, frozen=True, kw_only=True):
    """The options of `docker network create`. ``subnets`` are not validated yet."""

    name: str
    driver: str = "bridge"
    scope: str = ""
    subnets: tuple[Subnet, ...] = ()
    subnets6: tuple[Subnet, ...] = ()
    ipam_driver: str = "default"
    ipam_options: dict[str, str] | None = None
    """None if the request has none: inspect shows null."""
    internal: bool = False
    attachable: bool = False
    ingress: bool = False
    config_only: bool = False
    config_from: str = ""
    enable_ipv4: bool = True
    enable_ipv6: bool = False
    options: dict[str, str] = {}
    labels: dict[str, str] = {}


class NetworkRecord(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The stored record of a Docker network. ``created`` is an RFC 3339 time in UTC, with nanoseconds."""

    id: str
    name: str
    driver: str
    scope: Scope
    created: str
    subnets: tuple[Subnet, ...] = ()
    vnis: tuple[int, ...] = ()
    """One VXLAN network identifier for each subnet of a network of the swarm."""
    ipam_driver: str = "default"
    ipam_options: dict[str, str] | None = None
    internal: bool = False
    attachable: bool = False
    ingress: bool = False
    enable_ipv4: bool = True
    enable_ipv6: bool = False
    options: dict[str, str] = {}
    driver_state: dict[str, str] = {}
    """The result of Driver.prepare_new_network, shared with the drivers on all nodes."""
    labels: dict[str, str] = {}
    predefined: bool = False
    config_only: bool = False
    """It only holds settings for other networks, and has no endpoints."""
    config_from: str = ""
    """The name of the configuration network whose settings it uses."""
    node_local: bool = False
    """A swarm network of a local driver. Each node that uses it makes a local network from it."""
    swarm_id: str = ""
    """For a local network that was made from a swarm network, the id of the swarm network."""
    subnets6: tuple[Subnet, ...] = ()
    """IPv6 subnets; ``subnets`` has only IPv4. Those of a family that is disabled are shown, but not used."""
    waits_for: tuple[Subnet, ...] = ()
    """The IPv4 subnets that an overlay was created with, as long as another network has one of them."""

    def subnets_of(self, family: Family) -> tuple[Subnet, ...]:
        """Return the network's IPv4 or IPv6 subnets; empty if that IP version is disabled."""
        if family == 4:
            return self.subnets if self.enable_ipv4 else ()
        return self.subnets6 if self.enable_ipv6 else ()

    @property
    def used_subnets(self) -> tuple[Subnet, ...]:
        """Return the subnets of the enabled families, IPv4 first."""
        return self.subnets_of(4) + self.subnets_of(6)

    @property
    def has_interfaces(self) -> bool:
        """Return whether the network's endpoints have interfaces; False for the networks host and none."""
        return bool(self.subnets or self.subnets6)

    @property
    def is_waiting_for_subnet(self) -> bool:
        """Return whether this swarm network still waits for a subnet.

        That happens if the requested subnet is in use, or if no subnet is free.
        """
        return self.scope == "swarm" and not (self.subnets or self.node_local or self.config_only)

    @property
    def is_default_bridge(self) -> bool:
        """Return whether this is the default bridge, which has no name server."""
        return self.predefined and self.name == DEFAULT_BRIDGE

    @property
    def is_gateway_bridge(self) -> bool:
        """Return whether this is docker_gwbridge, used by containers with no other route to the outside."""
        return self.name == GATEWAY_BRIDGE

    @property
    def has_ipv4_ipam(self) -> bool:
        """Whether IPAM allocates the IPv4 addresses of this network's endpoints.

        If not, an endpoint has an IPv4 address only if the network driver supplies one.
        """
        return 4 in self.address_families

    @property
    def address_families(self) -> tuple[Family, ...]:
        """Return the IP versions (4, 6) for which this network's endpoints get an address from IPAM."""
        if self.ipam_driver == NULL_IPAM:
            return ()
        return tuple(family for family in FAMILIES if self.subnets_of(family))


class EndpointSpec(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Holds a user's options for a container's endpoint in one network (from EndpointSettings)."""

    address: str = ""
    """An IPv4 address without prefix length; "" for any."""
    link_local: tuple[str, ...] = ()
    """Additional link-local addresses (RFC 3927), without prefix length."""
    mac: str = ""
    aliases: tuple[str, ...] = ()
    links: tuple[str, ...] = ()
    driver_options: dict[str, str] = {}
    gateway_priority: int = 0
    blank: tuple[str, ...] = ()
    """Settings that are present but empty in the request: inspect shows them as empty, not as null."""
    connected: str = ""
    """The time of a `network connect` while the container was stopped, RFC 3339; else empty."""
    address6: str = ""
    """An IPv6 address without prefix length, as the user wrote it; "" for any."""

    def ip_for_family(self, family: Family) -> str:
        """Return the static IPv4 or IPv6 address that the user requested; "" if none was requested."""
        return self.address if family == 4 else self.address6


class EndpointOptions(msgspec.Struct, frozen=True, kw_only=True):
    """The user's settings, such as MAC address and ports, that a network plugin gets for a new endpoint."""

    driver_options: dict[str, str] = {}
    mac: str = ""
    dns_servers: tuple[str, ...] = ()
    exposed_ports: tuple[tuple[int, str], ...] = ()
    """Port numbers and protocols."""
    ports: tuple[PortPublishRequest, ...] = ()
    """Ports to publish. The host address is empty if the user chose none."""
    published_elsewhere: bool = False
    """Another network of the container publishes the ports already."""


NO_OPTIONS = EndpointOptions()


class EndpointRecord(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The stored record of a container's attachment to a network. It exists while the container runs."""

    id: str
    network: str
    """The network's id."""
    node: str
    """The name of the node that runs the container."""
    name: str
    """The container's name; "gateway_..." or "ingress-endpoint" for endpoints that the engine creates."""
    container: str
    """The container's id, or the name of a balancer's sandbox."""
    task: str = ""
    """The id of the swarm task that owns the container; "" if there is none."""
    address: str = ""
    """IPv4 with prefix length, "10.0.1.3/24"; empty on host and none."""
    mac: str = ""
    gateway: str = ""
    dns_names: tuple[str, ...] = ()
    """Names in the engine's order. A reverse lookup returns the first."""
    interface: str = ""
    """Its name inside the sandbox, such as eth0."""
    address6: str = ""
    """IPv6 with prefix length, "fd00::3/64", in the form of RFC 5952; empty on a network without IPv6."""
    gateway6: str = ""

    @property
    def addresses(self) -> tuple[str, ...]:
        """Return the endpoint's addresses with their prefix lengths, IPv4 first."""
        return tuple(address for address in (self.address, self.address6) if address)

    @property
    def ip_addresses(self) -> tuple[str, ...]:
        """Return the endpoint's addresses without prefix lengths, IPv4 first."""
        return tuple(address.partition("/")[0] for address in self.addresses)

    def ip_for_family(self, family: Family) -> str:
        """Return the endpoint's address of a family, without prefix length; "" if it has none."""
        return (self.address if family == 4 else self.address6).partition("/")[0]

    def gateway_for_family(self, family: Family) -> str:
        """Return the endpoint's gateway for an address family; "" if it has none."""
        return self.gateway if family == 4 else self.gateway6

    @property
    def is_balancer(self) -> bool:
        """Return whether the endpoint belongs to a node's load balancer rather than to a container."""
        return self.container == INGRESS_SANDBOX or self.container.startswith(BALANCER_PREFIX)
