"""Tells whether a user has left changes in a host's network, which only the kernel can apply."""

from ..model.host_marks import UPLINK_PREFIX, HostRules
from ..stack.interface import LOOPBACK
from ..stack.sandbox import Sandbox
from .netlink import KernelNetwork


def has_own_rules(firewall: HostRules, of_docker: set[tuple[str, int]]) -> bool:
    """Return whether the firewall differs from Docker's rules, which are given by table and handle."""
    rules = [item["rule"] for item in firewall["ruleset"] if "rule" in item]
    return (
        firewall["has_legacy_ipv4"]
        or firewall["is_forwarding_off"]
        or {(rule["table"], rule["handle"]) for rule in rules} != of_docker
        or any(rule["family"] != "ip" for rule in rules)
        or any(item.get("chain", {}).get("policy") == "drop" for item in firewall["ruleset"])
    )


def has_own_devices(network: KernelNetwork, host: Sandbox) -> bool:
    """Return whether a device was added, removed, moved, shaped or brought down."""
    masters = dict.fromkeys(host.stack.interfaces, "")
    masters |= {veth: bridge for bridge, veths in host.bridges.items() for veth in veths}
    # The kernel makes tunnel devices of its own, which are down.
    used = [device for device in network.devices.values() if device.is_up]
    found = {device.name: device.master for device in used if not device.name.startswith(UPLINK_PREFIX)}
    return found != masters or any(device.has_qdisc and device.name != LOOPBACK for device in used)
