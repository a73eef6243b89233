"""Turns the networks of a Compose project into those of a scenario. On several hosts they are overlays."""

import json
from collections.abc import Collection, Mapping, Sequence
from ipaddress import IPv4Network
from typing import Any

from shoal.docker.compose import deploy
from shoal.docker.compose.names import Model, network_name, run_name
from shoal.node.model.network import FLOOD_OPTION
from shoal.node.networks.bootstrap import INGRESS, INGRESS_SUBNET
from shoal.node.state.ipam import LOCAL_POOLS
from shoal.scenario.schema.containers import ScenarioNetwork, ScenarioSubnet

SPARE_INGRESS_SUBNETS = ("10.255.255.0/24", "198.18.0.0/24", "100.127.255.0/24")
"""The subnets to which `ingress` can move if the project uses its default subnet."""
UNUSABLE_ADDRESSES = 3
"""The network address, the gateway and the broadcast address of a subnet."""


def networks_of(model: Model, hosts: Sequence[str]) -> dict[str, ScenarioNetwork]:
    """Convert a Compose project's networks into scenario networks, keyed by names like `play_default`.

    ``hosts`` are the hosts on which the project's containers run.
    """
    return {run_name(key): _to_scenario_network(model, key, hosts) for key in model.get("networks", {})}


def networks_in_creation_order(networks: Mapping[str, ScenarioNetwork]) -> dict[str, ScenarioNetwork]:
    """Order the networks so that those with a fixed subnet are created first.

    If a network overlaps the subnet of `ingress`, a new ingress network on a spare subnet is put in front.
    """
    ordered = dict(sorted(networks.items(), key=lambda item: not item[1].subnet))
    overlays = [network for network in networks.values() if network.driver == "overlay"]

    def is_free(subnet: str) -> bool:
        return not any(
            subnets_overlap(subnet, block.subnet) for network in overlays for block in network.subnets
        )

    if is_free(INGRESS_SUBNET.subnet) or any(network.ingress for network in overlays):
        return ordered
    spare = next(filter(is_free, SPARE_INGRESS_SUBNETS), "")
    return {INGRESS: ScenarioNetwork(ingress=True, subnet=spare), **ordered}


def subnets_of(model: Model) -> list[str]:
    """Return the IPv4 subnets that a project asks for."""
    blocks = (block for network in networks_of(model, ()).values() for block in network.subnets)
    return [block.subnet for block in blocks if block.subnet and ":" not in block.subnet]


def address_pool_settings(model: Model) -> dict[str, str]:
    """Return node settings that prevent address conflicts with the subnets of a Compose project.

    The settings move the hosts' built-in networks, docker0 and docker_gwbridge, to other address pools. The
    result is empty if there is no conflict.
    """
    subnets = subnets_of(model)
    free = [pool for pool in LOCAL_POOLS if not any(subnets_overlap(pool[0], subnet) for subnet in subnets)]
    if free[:2] == list(LOCAL_POOLS[:2]):  # those two networks take the first two pools
        return {}
    return {"default_address_pools": json.dumps([{"base": base, "size": size} for base, size in free])}


def parse_subnet(text: str) -> IPv4Network | None:
    """Parse an IPv4 subnet or address; None if it is neither."""
    try:
        return IPv4Network(text)
    except ValueError:
        return None


def subnets_overlap(first: str, second: str) -> bool:
    """Return whether two IPv4 subnets or addresses are valid, and have an address in common."""
    left, right = parse_subnet(first), parse_subnet(second)
    return left is not None and right is not None and left.overlaps(right)


def fixed_addresses(model: Model, key: str) -> dict[str, str]:
    """Map each Compose service that has a static IPv4 address in the network ``key`` to that address."""
    endpoints = {
        name: service.get("networks", {}).get(key) or {} for name, service in model["services"].items()
    }
    return {name: options["ipv4_address"] for name, options in endpoints.items() if "ipv4_address" in options}


def _to_scenario_network(model: Model, key: str, hosts: Sequence[str]) -> ScenarioNetwork:
    network = model["networks"][key]
    blocks, driver = network.get("ipam", {}).get("config") or [], network.get("driver", "bridge")
    has_ipv6 = network.get("enable_ipv6", False)
    blocks4 = [block for block in blocks if ":" not in block.get("subnet", "")]
    blocks6 = [block for block in blocks if has_ipv6 and block not in blocks4]
    block: Mapping[str, Any] = next(iter(blocks4), {})
    block6: Mapping[str, Any] = next(iter(blocks6), {})
    options = network.get("driver_opts", {})
    if driver == "bridge" and len(hosts) > 1:
        driver, options = "overlay", {FLOOD_OPTION: "true", **options}
    reserved = dict(block.get("aux_addresses", {}))
    for name, address in block6.get("aux_addresses", {}).items():
        reserved[f"{name} (IPv6)" if name in reserved else name] = address
    ip_range, gateway = block.get("ip_range", ""), block.get("gateway", "")
    pool, fixed = parse_subnet(ip_range or block.get("subnet", "")), fixed_addresses(model, key)
    if driver == "overlay" and pool is not None:
        # Each host takes the lowest free address of an overlay, which a later service may ask for.
        members = [service for service in model["services"].values() if key in service.get("networks", ())]
        needed = sum(map(deploy.replica_count, members)) - len(fixed) + len(hosts) + 1  # the last is `client`
        free = _largest_free_block(pool, fixed.values())
        needed += sum(subnets_overlap(address, str(free)) for address in reserved.values())
        if free != pool and free.num_addresses > needed:
            starts_subnet = block.get("subnet", "").startswith(f"{pool[0]}/")
            usable = map(str, pool.hosts() if starts_subnet else pool)
            ip_range = str(free)
            gateway = gateway or next(address for address in usable if address not in reserved.values())
    return ScenarioNetwork(
        driver=driver,
        alias=network_name(model, key),
        subnet=block.get("subnet", ""),
        range=ip_range,
        gateway=gateway,
        enable_ipv4=network.get("enable_ipv4", True),
        enable_ipv6=has_ipv6,
        subnet6=block6.get("subnet", ""),
        range6=block6.get("ip_range", ""),
        gateway6=block6.get("gateway", ""),
        aux_addresses=reserved,
        further_subnets=tuple(map(_to_scenario_subnet, (*blocks4[1:], *blocks6[1:]))),
        ipam_options=network.get("ipam", {}).get("options", {}),
        labels={name: value.replace("$$", "$") for name, value in network.get("labels", {}).items()},
        internal=network.get("internal", False),
        options=options,
        on=() if driver == "overlay" else (*hosts,),
    )


def _to_scenario_subnet(block: Mapping[str, Any]) -> ScenarioSubnet:
    return ScenarioSubnet(
        subnet=block.get("subnet", ""),
        range=block.get("ip_range", ""),
        gateway=block.get("gateway", ""),
        aux_addresses=block.get("aux_addresses", {}),
    )


def _largest_free_block(pool: IPv4Network, addresses: Collection[str]) -> IPv4Network:
    """Return the largest subnet of ``pool`` that contains none of ``addresses``.

    Ties go to the highest subnet. If no address is free, return the whole pool.
    """
    free = {pool}
    for address in filter(None, map(parse_subnet, addresses)):
        for block in [block for block in free if address.subnet_of(block)]:
            free.remove(block)
            free.update(block.address_exclude(address))
    return max(free, key=lambda block: (block.num_addresses, block), default=pool)
