"""Names the changes to a host's network that do not have the effect that they have on Docker.

The kernel sees neither IPv6, nor the frames of macvlan and ipvlan containers, nor connections from the real
machine before docker-proxy.
"""

import json
from collections.abc import Collection, Iterator, Mapping
from enum import Enum, auto
from typing import Any, NamedTuple

from ..config import CONTROL_PORT, DATA_PORT
from ..drivers.machine import LAN_INTERFACE, HostNetworkHardware
from ..model.address import format_ip, is_link_local
from ..model.host_marks import HostRules
from ..stack.interface import LOOPBACK, is_loopback
from ..stack.sandbox import Sandbox
from .control import GOSSIP_PORT
from .netlink import Device, KernelNetwork

_NO_BRIDGE_FILTER = "it spares packets within a bridge, because your kernel has not loaded br_netfilter"
_BROADCASTS = "it spares the broadcasts and the IPv6 of containers"
_OUTSIDE = (
    "your own machine reaches programs of the host network without passing it; "
    "connect from a container, or use `shoal chaos`"
)
_INBOUND_HOOKS = "prerouting", "input", "forward"
_SWARM_PORTS = CONTROL_PORT, DATA_PORT, GOSSIP_PORT
_Chain = tuple[str, str, str]
"""Family, table and name."""


class Occasion(Enum):
    """The moment at which a change fails to have its effect. Until then, it is not named."""

    AT_ONCE = auto()
    IPV6 = auto()
    """An IPv6 packet reaches the host."""
    BRIDGED = auto()
    """A frame goes from one container of a bridge to another."""
    PARENT = auto()
    """The host has a macvlan or ipvlan network."""
    REAL_MACHINE = auto()
    """A program of the real machine connects to a server that NAT cannot reach."""


class IneffectiveChange(NamedTuple):
    """A change to a host's network, and why it lacks its effect."""

    what: str
    why: str
    occasion: Occasion = Occasion.AT_ONCE

    def __str__(self) -> str:
        return f"{self.what} does not work as on Docker: {self.why}"


def audit_devices(network: KernelNetwork, machine: HostNetworkHardware) -> Iterator[IneffectiveChange]:
    """Yield the ineffective changes to devices. The kernel must have got the host's current devices."""
    for device in network.devices.values():
        yield from _audit_device(device, machine.host)


def _audit_device(device: Device, host: Sandbox) -> Iterator[IneffectiveChange]:
    name, interfaces = device.name, host.stack.interfaces
    for own in device.addresses:
        if len(own.address) != 4 and not (is_loopback(own.address) or is_link_local(own.address)):
            yield IneffectiveChange(f"the address {format_ip(own.address)}", "the host network has only IPv4")
    if device.kind in ("vlan", "ipvlan", "ipvtap", "macvtap", "macsec") and device.parent in interfaces:
        yield IneffectiveChange(f"the {device.kind} device {name}", "only macvlan devices are connected")
    if name == LOOPBACK or name not in interfaces:
        return
    if (device.mac, device.mtu) != (interfaces[name].mac, interfaces[name].mtu):
        yield IneffectiveChange(f"the new MAC address or MTU of {name}", "its network keeps the old one")
    if name not in host.bridges and (device.has_qdisc or not device.is_up):
        what = f"the qdisc of {name}" if device.has_qdisc else f"disconnecting {name}"
        yield IneffectiveChange(what, "it spares macvlan and ipvlan containers", Occasion.PARENT)


def audit_firewall(
    firewall: HostRules, of_docker: Collection[tuple[str, int]]
) -> Iterator[IneffectiveChange]:
    """Yield the ineffective parts of a firewall. ``of_docker`` has the table and handle of Docker's rules."""
    for name in firewall["changed_settings"]:
        yield IneffectiveChange(f"the sysctl {name}", "Shoal needs its old value")
    if firewall["has_legacy_ipv6"]:
        yield IneffectiveChange("ip6tables", "IPv6 does not pass the firewall", Occasion.IPV6)
    chains: dict[_Chain, Mapping[str, Any]] = {}
    rules: dict[_Chain, list[dict[str, Any]]] = {}
    maps: dict[_Chain, Any] = {}
    for item in firewall["ruleset"]:
        if chain := item.get("chain"):
            chains[chain["family"], chain["table"], chain["name"]] = chain
        elif rule := item.get("rule"):
            rules.setdefault((rule["family"], rule["table"], rule["chain"]), []).append(rule)
        elif named := item.get("map"):
            maps[named["family"], named["table"], f"@{named['name']}"] = named.get("elem")
    for key, chain in chains.items():
        reached = list(_reachable_rules(key, rules, maps)) if "hook" in chain else []
        if reached or chain.get("policy") == "drop":
            yield from _audit_chain(key, chain)
        for rule in reached:
            if rule["family"] != "ip" or (rule["table"], rule["handle"]) not in of_docker:
                what = f"a rule in the chain {rule['chain']} of {rule['family']} {rule['table']}"
                for why, occasion in _audit_rule(rule["expr"], chain, firewall):
                    yield IneffectiveChange(what, why, occasion)


def _reachable_rules(
    first: _Chain, rules: Mapping[_Chain, list[dict[str, Any]]], maps: Mapping[_Chain, Any]
) -> Iterator[dict[str, Any]]:
    def jump_targets(value: Any) -> Iterator[str]:
        match value:
            case {"jump": {"target": name}} | {"goto": {"target": name}}:
                yield name
            case str():
                yield from jump_targets(maps.get((*first[:2], value)))
            case dict():
                yield from jump_targets(list(value.values()))
            case list():
                for part in value:
                    yield from jump_targets(part)

    names = [first[2]]
    for name in names:
        for rule in rules.get((*first[:2], name), ()):
            yield rule
            names.extend(target for target in jump_targets(rule["expr"]) if target not in names)


def _audit_chain(key: _Chain, chain: Mapping[str, Any]) -> Iterator[IneffectiveChange]:
    family, table, name = key
    what = f"the chain {name} of {family} {table}"
    if chain.get("policy") == "drop" and chain["hook"] in _INBOUND_HOOKS:
        yield IneffectiveChange(what, _OUTSIDE, Occasion.REAL_MACHINE)
    if family in ("ip6", "inet"):
        yield IneffectiveChange(what, "IPv6 does not pass the host's firewall", Occasion.IPV6)
    elif family == "netdev" and chain.get("dev", LAN_INTERFACE) == LAN_INTERFACE:
        yield IneffectiveChange(what, "it spares macvlan and ipvlan containers", Occasion.PARENT)
    elif family in ("bridge", "netdev"):
        yield IneffectiveChange(what, _BROADCASTS)


def _audit_rule(
    rule: list[dict[str, Any]], base: Mapping[str, Any], firewall: HostRules
) -> Iterator[tuple[str, Occasion]]:
    matches = {_subject(step["match"]["left"]): step["match"] for step in rule if "match" in step}
    equals = {subject: match["right"] for subject, match in matches.items() if match["op"] == "=="}
    extensions = {step["xt"]["name"] for step in rule if isinstance(step.get("xt"), dict)}
    accepts = any("accept" in step or "return" in step for step in rule)
    if "ether saddr" in matches or "mac" in extensions:
        yield (
            "packets for Docker's own sockets lack the sender's MAC address; select its IP address",
            Occasion.AT_ONCE,
        )
    if base["hook"] == "forward" and not accepts and not firewall["has_bridge_filter"]:
        yield _NO_BRIDGE_FILTER, Occasion.BRIDGED
    blocks = "REJECT" in extensions or any("drop" in step or "reject" in step for step in rule)
    is_for_hosts = "ip saddr" in equals or equals.get("tcp dport", equals.get("udp dport")) in _SWARM_PORTS
    if blocks and base["hook"] in _INBOUND_HOOKS and not is_for_hosts:
        yield _OUTSIDE, Occasion.REAL_MACHINE
    if any("flow" in step for step in rule):
        yield "the host offloads no flows", Occasion.AT_ONCE


def _subject(left: Any) -> str:
    """Return what a match reads, such as "ip saddr" or "meta iifname"."""
    match left:
        case {"payload": {"protocol": protocol, "field": name}}:
            return f"{protocol} {name}"
        case {"meta": {"key": key}}:
            return f"meta {key}"
        case {"ct": {"key": key}}:
            return f"ct {key}"
    return json.dumps(left)
