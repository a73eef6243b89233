"""States a host's firewall (node/drivers/firewall.py) as the iptables rules that Docker 28 makes for it.

Fewer rules could filter the same packets. But a program on the host network lists Docker's chains, and adds
its own rules to them, as to DOCKER-USER. So the names of the chains and the order of the rules are Docker's.

The script swarm/host-views of tests/tools/differential compares them with those of a real engine.
"""

from collections.abc import Iterator
from functools import partial
from ipaddress import IPv4Network
from typing import NamedTuple

from ..datapath.drops import DropReason
from ..drivers.firewall import NAT, NAT_UNPROTECTED, ROUTED, BridgeFirewallSettings, Firewall
from ..model.address import format_ipv4
from ..stack.interface import LOOPBACK, is_loopback
from ..stack.sandbox import Sandbox
from ..stack.translation.flow import End
from ..wire.ipv4 import PROTOCOL_ICMP

FORWARD, INGRESS = "DOCKER-FORWARD", "DOCKER-INGRESS"
STAGE_1, STAGE_2 = "DOCKER-ISOLATION-STAGE-1", "DOCKER-ISOLATION-STAGE-2"
NOT = "! "
"""Inverts an interface or a subnet. No interface has a space in its name."""


class Rule(NamedTuple):
    """An iptables rule. An empty field matches every packet."""

    table: str
    chain: str
    target: str
    source: str = ""
    destination: str = ""
    incoming: str = ""
    outgoing: str = ""
    protocol: int = 0
    source_port: int = 0
    destination_port: int = 0
    is_from_host: bool = False
    is_to_host: bool = False
    is_established: bool = False
    to: End = (b"", 0)
    """The new address and port, for DNAT and SNAT."""
    goes_first: bool = False
    """Whether it is inserted into its chain, and not appended."""
    drop: DropReason | None = None
    """The name under which the packets that it drops are counted."""


_filter, _nat, _raw = partial(Rule, "filter"), partial(Rule, "nat"), partial(Rule, "raw", "PREROUTING")
_ALWAYS = (
    _filter("FORWARD", "DOCKER-USER"),
    _filter("FORWARD", FORWARD),
    _filter(FORWARD, "DOCKER-CT"),
    _filter(FORWARD, STAGE_1),
    _filter(FORWARD, "DOCKER-BRIDGE"),
    _nat("PREROUTING", "DOCKER", is_to_host=True),
    # The host's own connections to 127.0.0.1 are left to docker-proxy.
    _nat("OUTPUT", "DOCKER", destination=NOT + "127.0.0.0/8", is_to_host=True),
)


def docker_rules(firewall: Firewall, host: Sandbox) -> list[Rule]:
    """Return the IPv4 rules for the present networks and ports, in the order in which to add them."""
    rules = list(_ALWAYS)
    ports = [
        port for port in firewall.list_published_ports() if len(port.host[0]) == len(port.serving[0]) == 4
    ]
    of_services = {(port.protocol, port.serving) for port in ports if port.is_of_service}
    for bridge, settings in firewall.bridges.items():
        if not (subnet := settings.subnet or _subnet_of(host, bridge)):
            continue
        if settings.internal:
            rules += _internal_bridge_rules(bridge, settings, subnet)
            continue
        rules += _bridge_rules(bridge, settings)
        rules += _masquerade_rules(bridge, settings, subnet)
        for protocol, serving in firewall.list_open_container_ports():
            if _is_in(serving, subnet) and (protocol, serving) not in of_services:
                rules += _container_port_rules(bridge, settings, protocol, serving)
        for port in ports:
            if _is_in(port.serving, subnet):
                make = _service_port_rules if port.is_of_service else _host_port_rules
                rules += make(bridge, port.protocol, port.host, port.serving)
    return list(dict.fromkeys(rules))


def _subnet_of(host: Sandbox, bridge: str) -> str:
    interface = host.stack.interfaces.get(bridge)
    own = [own for own in interface.addresses if len(own.address) == 4] if interface else []
    return f"{format_ipv4(own[0].network_address)}/{own[0].prefix}" if own else ""


def _is_in(end: End, subnet: str) -> bool:
    return len(end[0]) == 4 and IPv4Network(end[0]).subnet_of(IPv4Network(subnet))


def _within(bridge: str, settings: BridgeFirewallSettings) -> Rule:
    rule = _filter(FORWARD, "ACCEPT", incoming=bridge, outgoing=bridge)
    return rule if settings.icc else rule._replace(target="DROP", drop=DropReason.PORT_ISOLATED)


def _internal_bridge_rules(bridge: str, settings: BridgeFirewallSettings, subnet: str) -> Iterator[Rule]:
    drop = partial(_filter, STAGE_1, "DROP", goes_first=True, drop=DropReason.INTERNAL_NETWORK)
    yield drop(incoming=bridge, destination=NOT + subnet)
    yield drop(outgoing=bridge, source=NOT + subnet)
    yield _within(bridge, settings)


def _bridge_rules(bridge: str, settings: BridgeFirewallSettings) -> Iterator[Rule]:
    yield _filter("DOCKER-CT", "ACCEPT", outgoing=bridge, is_established=True)
    yield _filter("DOCKER-BRIDGE", "DOCKER", outgoing=bridge)
    if not settings.icc:
        yield _within(bridge, settings)
    yield _filter(FORWARD, "ACCEPT", incoming=bridge, outgoing="" if settings.icc else NOT + bridge)
    if settings.mode == ROUTED:
        yield _filter("DOCKER", "ACCEPT", outgoing=bridge, protocol=PROTOCOL_ICMP)
        yield _filter(STAGE_1, "RETURN", outgoing=bridge, goes_first=True)
        yield _filter(STAGE_1, "ACCEPT", incoming=bridge, is_established=True, goes_first=True)
    if settings.mode == NAT_UNPROTECTED:
        yield _filter("DOCKER", "ACCEPT", incoming=NOT + bridge, outgoing=bridge)
    else:
        yield _filter("DOCKER", "DROP", incoming=NOT + bridge, outgoing=bridge, drop=DropReason.NOT_PUBLISHED)
    # Two stages need two rules for each bridge, where a single chain would need one for each pair of bridges.
    yield _filter(STAGE_1, STAGE_2, incoming=bridge, outgoing=NOT + bridge)
    yield _filter(STAGE_2, "DROP", outgoing=bridge, goes_first=True, drop=DropReason.ISOLATED_NETWORKS)


def _masquerade_rules(bridge: str, settings: BridgeFirewallSettings, subnet: str) -> Iterator[Rule]:
    if not settings.masquerade:
        return
    yield _nat("DOCKER", "RETURN", incoming=bridge, goes_first=True)  # its containers use docker-proxy
    if settings.mode != ROUTED:
        rule = _nat("POSTROUTING", "MASQUERADE", source=subnet, outgoing=NOT + bridge, goes_first=True)
        yield rule._replace(target="SNAT", to=(settings.snat_address, 0)) if settings.snat_address else rule


def _container_port_rules(
    bridge: str, settings: BridgeFirewallSettings, protocol: int, serving: End
) -> Iterator[Rule]:
    address = format_ipv4(serving[0])
    if settings.mode != NAT_UNPROTECTED:
        rule = _filter("DOCKER", "ACCEPT", destination=address, incoming=NOT + bridge, outgoing=bridge)
        yield rule._replace(protocol=protocol, destination_port=serving[1], goes_first=True)
    # The table raw comes before DNAT, so only packets that name the container's own address are dropped.
    if settings.mode == NAT:
        for interface in settings.trusted:
            yield _raw("ACCEPT", destination=address, incoming=interface)
        yield _raw("DROP", destination=address, incoming=NOT + bridge, drop=DropReason.NOT_PUBLISHED)


def _host_port_rules(bridge: str, protocol: int, host: End, serving: End) -> Iterator[Rule]:
    address = format_ipv4(host[0]) if any(host[0]) else ""
    to_port = partial(Rule, destination=address, protocol=protocol, destination_port=host[1])
    yield to_port("nat", "DOCKER", "DNAT", incoming=NOT + bridge, to=serving)
    if is_loopback(host[0]):  # a neighbour on the LAN could send packets for 127.0.0.1 to this host
        yield to_port("raw", "PREROUTING", "DROP", incoming=NOT + LOOPBACK, drop=DropReason.MARTIAN)


def _service_port_rules(bridge: str, protocol: int, host: End, serving: End) -> Iterator[Rule]:
    yield _nat(INGRESS, "RETURN")
    yield _filter(INGRESS, "RETURN")
    for rule in (
        _nat("PREROUTING", INGRESS, is_to_host=True),
        _nat("OUTPUT", INGRESS, is_to_host=True),
        _nat("POSTROUTING", "MASQUERADE", outgoing=bridge, is_from_host=True),
        _nat(INGRESS, "DNAT", protocol=protocol, destination_port=host[1], to=serving),
        _filter(FORWARD, INGRESS),
        _filter(INGRESS, "ACCEPT", protocol=protocol, source_port=serving[1], is_established=True),
        _filter(INGRESS, "ACCEPT", protocol=protocol, destination_port=serving[1]),
    ):
        yield rule._replace(goes_first=True)
    yield _raw(
        "DROP", destination=format_ipv4(serving[0]), incoming=NOT + bridge, drop=DropReason.NOT_PUBLISHED
    )
