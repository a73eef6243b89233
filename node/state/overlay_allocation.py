"""Decides whether a new overlay network must wait until its subnet is free, and chooses its VNIs."""

from ipaddress import ip_network

from ..model.choices import record_choice
from ..model.network import NetworkRecord, NetworkSpec, Subnet
from . import ipam, keys, vni
from .view import View


def must_wait_for_subnet(view: View, spec: NetworkSpec) -> bool:
    """Return whether the subnet requested for a new overlay overlaps another network's subnet.

    A swarm accepts such an overlay, and allocates the subnet later.
    """
    if spec.driver != "overlay" or spec.ingress or spec.config_only or spec.enable_ipv6:
        return False
    if len(spec.subnets) > 1 or vni.VNI_OPTION in spec.options:  # their allocation could fail later
        return False
    wanted = [subnet for subnet in spec.subnets if subnet.subnet and not (subnet.pool or subnet.range)]
    return any(view.index.pools[4].overlaps(ip_network(subnet.subnet)) for subnet in wanted)


def describe_subnet_overlap(network: NetworkRecord) -> str:
    """Return the error message for attaching a container to an overlay whose subnet is not free yet."""
    subnets = ", ".join(subnet.subnet for subnet in network.waits_for)
    return (
        f"network {network.name} takes no containers while another network overlaps {subnets}: "
        "remove that one, or choose another --subnet"
    )


def choose_vnis(
    view: View, spec: NetworkSpec, network: str, subnets: tuple[Subnet, ...], pools: ipam.DefaultSubnetPools
) -> tuple[int, ...]:
    """Choose a VNI for each subnet of a new overlay network.

    Any VNIs that the user has listed in the network's options are used first. The remaining subnets get the
    next free VNIs.
    """
    taken = dict(view.index.vnis)
    listed = [text for text in spec.options.get(vni.VNI_OPTION, "").split(",") if text]
    chosen: list[int] = []
    last = view.last_allocated_vni_or_port(keys.NETWORKS_GUARD)
    for index, subnet in enumerate(subnets):
        if index < len(listed):
            number = vni.parse_requested_vni(listed[index], subnet.subnet, taken)
        else:
            what = f"VNI of {subnet.subnet} in network {network}"
            number = last = record_choice(
                pools.rng, what, vni.choose(taken, last), lambda recorded: recorded not in taken
            )
        taken[number] = None
        chosen.append(number)
    return tuple(chosen)
