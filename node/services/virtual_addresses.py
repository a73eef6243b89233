"""Reserves the virtual IPs of services: one in each network of a service, for as long as it exists.

A virtual IP is reserved in the transaction that creates the service. It uses the same kind of store key as a
container's address, so no address is given out twice. If a network is full, the service is still accepted,
and the leader reserves its virtual IP later.
"""

import random
from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import partial

from msgspec.structs import replace

from shoal.kvstore.store import Compare, Delete, Put, Transaction, absent

from ..errors import Failed, NotFound
from ..model.choices import Keep, record_choice
from ..model.network import NetworkRecord
from ..model.service import ServiceRecord
from ..model.service_spec import ServiceSpec, TaskSpec
from ..state import ipam, keys
from ..state.codec import encode
from ..state.swarm_errors import invalid_argument_error
from ..state.transactions import taken_addresses
from ..state.view import View

NODE_NETWORKS = ("bridge", "host")
"""Node-local networks that a service may use. It refers to them by name, since their ids differ by node."""
NETWORKS_MAX = 40
"""Maximum number of networks per service, so that an update can replace all in one transaction."""


@dataclass(slots=True)
class VirtualIpReservation:
    """A service's virtual IPs, with the store conditions and writes that are needed to reserve them."""

    addresses: dict[str, str] = field(default_factory=dict)
    """Network id -> "10.0.1.2/24"."""
    compares: list[Compare] = field(default_factory=list)
    operations: list[Put | Delete] = field(default_factory=list)


def reserve_virtual_ips(
    view: View, service: ServiceRecord, before: ServiceRecord | None, rng: random.Random | None
) -> VirtualIpReservation:
    """Build the store changes that reserve a service's virtual IPs and release those it no longer needs.

    The changes also keep a network from being removed just as the service joins it. They always rewrite the
    network's last_address key, so a concurrent removal must retry, and then sees that the network is in use.
    Raises NodeError.
    """
    joined = _networks_of_service(view, service.spec)
    if len(joined) > NETWORKS_MAX:
        raise invalid_argument_error(
            f"a service can be in {NETWORKS_MAX} networks, and this one names {len(joined)}"
        )
    known = (
        {network.id for network in _networks_of_service(view, before.spec)} if before is not None else set()
    )
    held = before.virtual_addresses if before is not None else {}
    result = VirtualIpReservation()
    for network in joined:
        cursor = keys.LAST_ADDRESS + network.id
        last = view.last_address(network.id)
        if network.id in held and _uses_virtual_ip(service.spec):
            result.addresses[network.id] = held[network.id]
            continue
        pools = [network.id, *view.index.networks_sharing_subnet(network)]
        kept = partial(
            record_choice,
            rng,
            f"virtual address of service {service.id} in {network.id}, spec {service.specs}",
        )
        if _uses_virtual_ip(service.spec) and (address := _next_free_address(view, network, pools, kept)):
            subnet = ipam.subnet_of(network, address)
            assert subnet is not None, "an address was chosen outside all subnets"
            result.addresses[network.id] = ipam.with_prefix_length(address, subnet.subnet)
            result.compares += [absent(keys.address(pool, address)) for pool in pools]
            result.operations.append(Put(keys.address(network.id, address), service.id.encode()))
            last = ipam.update_last_allocated_addresses(network, last, address)
        elif network.id in known:
            continue
        key = keys.NETWORKS + network.id
        result.compares.append(Compare(key, view.revision_of_key(key)))
        result.operations.append(Put(cursor, last.encode()))
    result.operations += release_virtual_ips(view, service.id, held.keys() - result.addresses.keys(), held)
    return result


def _next_free_address(view: View, network: NetworkRecord, pools: list[str], kept: Keep[str]) -> str:
    """Choose the next free IP address in a network; "" if there is none."""
    if not network.has_ipv4_ipam:
        return ""
    last, serial, taken = (
        view.last_address(network.id),
        ipam.allocates_ips_sequentially(network),
        taken_addresses(view, pools),
    )
    try:
        return kept(
            ipam.choose_address(network, taken, last, serial=serial), lambda candidate: candidate not in taken
        )
    except Failed:
        return ""


def lacks_virtual_ip(view: View, service: ServiceRecord) -> bool:
    """Return whether a service needs a virtual IP that has not been allocated yet."""
    networks = networks_by_id(view, service.spec.task_template, ingress=service.spec.has_ingress_port)
    return _uses_virtual_ip(service.spec) and any(
        (network.has_ipv4_ipam or network.is_waiting_for_subnet)
        and network.id not in service.virtual_addresses
        for network in networks.values()
    )


def reserve_missing_virtual_ips(view: View, identity: str, rng: random.Random) -> Transaction:
    """Build the transaction that allocates the virtual IPs that a service still lacks.

    The transaction is empty if no address is free.
    """
    key, service = keys.SERVICES + identity, view.services.by_id.get(identity)
    if service is None or key in view.undecodable:
        return Transaction()
    try:
        reserved = reserve_virtual_ips(view, service, service, rng)
    except NotFound:  # somebody has deleted the record of a network by hand
        return Transaction()
    if reserved.addresses == service.virtual_addresses:
        return Transaction()
    record = encode(replace(service, virtual_addresses=reserved.addresses))
    return Transaction(
        (Compare(key, view.revision_of_key(key)), *reserved.compares),
        (Put(key, record), *reserved.operations),
    )


def release_virtual_ips(
    view: View, service: str, networks: Iterable[str], held: dict[str, str]
) -> list[Delete]:
    """Return the deletions that release a service's virtual IPs in the given networks."""
    deletions = []
    for network in sorted(networks):
        address = held[network].partition("/")[0]
        if view.allocated_addresses(network).get(address) == service:
            deletions.append(Delete(keys.address(network, address)))
    return deletions


def _uses_virtual_ip(spec: ServiceSpec) -> bool:
    """Return whether a service has a virtual IP, which is the case unless its endpoint mode is `dnsrr`."""
    return spec.endpoint_spec is None or spec.endpoint_spec.mode != "dnsrr"


def _networks_of_service(view: View, spec: ServiceSpec) -> list[NetworkRecord]:
    """Return the swarm's networks that a service is in, the ingress network first. Raises NotFound."""
    for attachment in spec.task_template.networks:
        if attachment.target not in NODE_NETWORKS and attachment.target not in view.networks:
            raise NotFound(f"network {attachment.target} not found")
    return list(networks_by_id(view, spec.task_template, ingress=spec.has_ingress_port).values())


def networks_by_id(view: View, spec: TaskSpec, *, ingress: bool) -> dict[str, NetworkRecord]:
    """Return the swarm networks that a task spec attaches to, keyed by network id.

    If ``ingress`` is set, the ingress network is added as the first entry.
    """
    networks = (
        {network.id: network for network in view.networks.values() if network.ingress} if ingress else {}
    )
    named = (view.networks.get(attachment.target) for attachment in spec.networks)
    return networks | {network.id: network for network in named if network is not None}
