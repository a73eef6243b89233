"""Names the changes to a host's network that do not have the effect that they have on Docker.

The kernel sees neither IPv6, nor frames between the containers of one bridge, nor those of macvlan and ipvlan
containers. And Docker's own rules are not in the kernel, so nothing there can override them.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from enum import Enum, auto
from ipaddress import IPv4Network
from typing import Any, NamedTuple

from ..config import CONTROL_PORT, DATA_PORT
from ..drivers.machine import LAN_INTERFACE, HostNetworkHardware
from ..model.address import format_ip, is_link_local
from ..stack.interface import LOOPBACK, is_loopback
from ..stack.sandbox import Sandbox
from .control import GOSSIP_PORT
from .netlink import Device, KernelNetwork

_BYPASS = "frames between the containers of a bridge do not pass the host's kernel; use `shoal chaos`"
_OUTSIDE = "connections from your own machine do not pass it; connect from a container, or use `shoal chaos`"
_INBOUND_HOOKS = "prerouting", "input", "forward"
_SWARM_PORTS = CONTROL_PORT, DATA_PORT, GOSSIP_PORT
_DOCKER_CHAIN = "ip", "filter", "DOCKER-FORWARD"
_Chain = tuple[str, str, str]
"""Family, table and name."""


class Occasion(Enum):
    """The moment at which a change fails to have its effect. Until then, it is not named."""

    AT_ONCE = auto()
    IPV6 = auto()
    """An IPv6 packet reaches the host."""
    ISOLATION = auto()
    """Docker's rules drop a packet."""
    MASQUERADE = auto()
    """Docker's rules masquerade a connection."""
    PUBLISHED = auto()
    """Docker's rules lead a connection to a published port."""
    PARENT = auto()
    """The host has a macvlan or ipvlan network."""
    REAL_MACHINE = auto()
    """A program of the real machine connects to a port of the host."""


class IneffectiveChange(NamedTuple):
    """A change to a host's network, and why it lacks its effect."""

    what: str
    why: str
    occasion: Occasion = Occasion.AT_ONCE

    def __str__(self) -> str:
        return f"{self.what} does not work as on Docker: {self.why}"


def audit_devices(network: KernelNetwork, machine: HostNetworkHardware) -> Iterator[IneffectiveChange]:
    """Yield the ineffective changes to devices. The kernel must have got the host's current devices."""
    host = machine.host
    for bridge, veths in host.bridges.items():
        for name in (bridge, *veths):
            device = network.devices.get(name)
            if device is None or not device.is_up or (name != bridge and device.master != bridge):
                yield IneffectiveChange(f"disconnecting {name}", _BYPASS)
            elif name != bridge and device.has_qdisc:
                yield IneffectiveChange(f"the qdisc of {name}", _BYPASS)
    for device in network.devices.values():
        yield from _audit_device(device, host)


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


def audit_rules(ruleset: Sequence[Mapping[str, Any]], host: Sandbox) -> Iterator[IneffectiveChange]:
    """Yield the ineffective parts of a ruleset, which is in the format of libnftables-json(5)."""
    chains: dict[_Chain, Mapping[str, Any]] = {}
    rules: dict[_Chain, list[list[dict[str, Any]]]] = {}
    for item in ruleset:
        if chain := item.get("chain"):
            chains[chain["family"], chain["table"], chain["name"]] = chain
        elif rule := item.get("rule"):
            rules.setdefault((rule["family"], rule["table"], rule["chain"]), []).append(rule["expr"])
    if not rules.pop(_DOCKER_CHAIN, None):
        yield IneffectiveChange("removing Docker's rules", "networks stay isolated", Occasion.ISOLATION)
    if ("ip", "nat", "PREROUTING") not in rules:
        yield IneffectiveChange(
            "removing Docker's rules", "published ports keep their DNAT", Occasion.PUBLISHED
        )
        yield IneffectiveChange("removing Docker's rules", "masquerading goes on", Occasion.MASQUERADE)
    for key, chain in chains.items():
        reached = list(_reachable_rules(key, rules)) if "hook" in chain else []
        if reached or chain.get("policy") == "drop":
            yield from _audit_chain(key, chain)
        for (family, table, name), rule in reached:
            for why, occasion in _audit_rule(rule, chain, host):
                yield IneffectiveChange(f"a rule in the chain {name} of {family} {table}", why, occasion)


def _reachable_rules(
    first: _Chain, rules: Mapping[_Chain, list[list[dict[str, Any]]]]
) -> Iterator[tuple[_Chain, list[dict[str, Any]]]]:
    chains = [first]
    for chain in chains:
        for rule in rules.get(chain, ()):
            yield chain, rule
            for step in rule:
                jump = step.get("jump") or step.get("goto")
                if jump and (target := (*first[:2], jump["target"])) not in chains:
                    chains.append(target)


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
        yield IneffectiveChange(what, _BYPASS)


def _audit_rule(
    rule: list[dict[str, Any]], base: Mapping[str, Any], host: Sandbox
) -> Iterator[tuple[str, Occasion]]:
    matches = {_subject(step["match"]["left"]): step["match"] for step in rule if "match" in step}
    equals = {subject: match["right"] for subject, match in matches.items() if match["op"] == "=="}
    extensions = {step["xt"]["name"] for step in rule if isinstance(step.get("xt"), dict)}
    accepts = any("accept" in step or "return" in step for step in rule)
    if "ether saddr" in matches or "mac" in extensions:
        yield "rules do not see the sender's MAC address; select its IP address", Occasion.AT_ONCE
    if "physdev" in extensions or (base["hook"] == "forward" and not accepts and _is_bridged(equals, host)):
        yield _BYPASS, Occasion.AT_ONCE
    blocks = "REJECT" in extensions or any("drop" in step or "reject" in step for step in rule)
    is_for_hosts = "ip saddr" in equals or equals.get("tcp dport", equals.get("udp dport")) in _SWARM_PORTS
    if blocks and base["hook"] in _INBOUND_HOOKS and not is_for_hosts:
        yield _OUTSIDE, Occasion.REAL_MACHINE
    if any("flow" in step for step in rule):
        yield "the host offloads no flows", Occasion.AT_ONCE
    # As on Docker, a verdict can override only the rules of the same table.
    place = base["family"], base["table"], base["hook"]
    is_for_known = "conntrack" in extensions or "ct state" in matches
    if place == ("ip", "filter", "forward") and any("accept" in step for step in rule) and not is_for_known:
        yield "it cannot accept what Docker's rules drop; use a gateway mode", Occasion.ISOLATION
    if place == ("ip", "nat", "postrouting") and accepts:
        yield "it cannot prevent masquerading; use the option enable_ip_masquerade", Occasion.MASQUERADE
    if place == ("ip", "nat", "prerouting") and accepts:
        yield "it cannot hide a published port; drop the packet instead", Occasion.PUBLISHED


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


def _is_bridged(equals: Mapping[str, Any], host: Sandbox) -> bool:
    """Return whether a rule selects only packets whose two ends are on the same bridge."""

    def is_on(bridge: str, device: str, address: str) -> bool:
        if bridge in (equals.get(f"meta {device}"), equals.get(f"meta {device}name")):
            return True
        own = [own for own in host.stack.interfaces[bridge].addresses if len(own.address) == 4]
        subnets = [IPv4Network((each.network_address, each.prefix)) for each in own]
        return any(part.subnet_of(subnet) for part in _subnets(equals.get(address)) for subnet in subnets)

    bridges = [name for name in host.bridges if name in host.stack.interfaces]
    return any(is_on(name, "iif", "ip saddr") and is_on(name, "oif", "ip daddr") for name in bridges)


def _subnets(value: Any) -> list[IPv4Network]:
    match value:
        case str() if not value.startswith("@"):
            return [IPv4Network(value)]
        case {"prefix": {"addr": address, "len": length}}:
            return [IPv4Network((address, length), strict=False)]
        case {"set": members} | {"range": members}:
            return [subnet for member in members for subnet in _subnets(member)]
    return []
