"""Builds the store transactions that create, change and remove networks and endpoints.

Each function takes a view and returns one transaction, which fails if a key that it relied on has changed.
The caller then builds it again from a newer view.

Creating or removing a network checks and rewrites one shared guard key, which keeps names, subnets and VNIs
unique. Removal also checks the network's last_address key, to detect a new endpoint. Creating an endpoint
checks the network's record, the node's record in a swarm, and that the address is free. Releasing an endpoint
checks its record.
"""

from collections.abc import Callable, Container
from dataclasses import dataclass, field
from ipaddress import ip_network

import msgspec

from shoal.kvstore.store import OPERATIONS_MAX, Compare, Delete, Put, Transaction, absent

from ..errors import Conflict, Failed, Forbidden, InvalidParameter, NotFound, Unavailable
from ..model.choices import record_choice
from ..model.encryption import CURSOR_MARK, is_encrypted
from ..model.network import (
    ANY_SUBNET,
    FAMILIES,
    EndpointRecord,
    Family,
    NetworkRecord,
    NetworkSpec,
    Scope,
    Subnet,
    address_family_of,
)
from . import ipam, keys, swarm_errors
from .codec import encode
from .network_users import check_network_unused
from .overlay_allocation import choose_vnis, describe_subnet_overlap, must_wait_for_subnet
from .view import View

GATEWAY_HOLDER = "gateway"
AUXILIARY_HOLDER = "auxiliary"
UNALLOCATED = (
    "attaching to network failed, make sure your network options are correct and check manager logs: "
    "context deadline exceeded (network {} has no subnet yet: the swarm's address pools are exhausted)"
)


@dataclass(frozen=True, slots=True)
class NewNetworkProperties:
    """The properties of a new network that are decided before its transaction is built."""

    id: str
    created: str
    scope: Scope
    predefined: bool = False
    skips_gateway: bool = False
    """Whether the network's driver needs no gateway. Then a gateway is reserved only if the user gives it."""
    skips_gateway6: bool = False
    driver_state: dict[str, str] = field(default_factory=dict)
    node_local: bool = False
    swarm_id: str = ""
    """``node_local`` and ``swarm_id`` have the same meaning as in NetworkRecord."""


def create_network(
    view: View, spec: NetworkSpec, new: NewNetworkProperties, pools: ipam.DefaultSubnetPools
) -> tuple[NetworkRecord, Transaction]:
    """Return a new network's record, with subnets, VNIs and gateways, and the transaction that stores it.

    Raises Conflict, Forbidden, InvalidParameter, Unavailable.
    """
    view.require_decodable_records(keys.NETWORKS)
    if view.index.named.get(spec.name) is not None:
        raise Conflict(f"network with name {spec.name} already exists")
    if spec.ingress and (present := [network.id for network in view.networks.values() if network.ingress]):
        raise swarm_errors.already_exists_error(f"ingress network ({present[0]}) is already present")
    subnets, subnets6 = (_choose_subnets(view, spec, new, pools, family) for family in FAMILIES)
    record = NetworkRecord(
        id=new.id,
        name=spec.name,
        driver=driver_of(spec),
        scope=new.scope,
        created=new.created,
        subnets=subnets,
        subnets6=subnets6,
        waits_for=spec.subnets if must_wait_for_subnet(view, spec) else (),
        vnis=choose_vnis(view, spec, new.id, subnets, pools) if new.scope == "swarm" else (),
        ipam_driver=spec.ipam_driver,
        ipam_options=spec.ipam_options,
        internal=spec.internal,
        attachable=spec.attachable,
        ingress=spec.ingress,
        enable_ipv4=spec.enable_ipv4,
        enable_ipv6=spec.enable_ipv6,
        options=spec.options,
        driver_state=new.driver_state,
        labels=spec.labels,
        predefined=new.predefined,
        config_only=spec.config_only,
        config_from=spec.config_from,
        node_local=new.node_local,
        swarm_id=new.swarm_id,
    )
    last_vni = record.vnis[-1] if record.vnis else view.last_allocated_vni_or_port(keys.NETWORKS_GUARD)
    operations: list[Put | Delete] = [
        Put(keys.NETWORKS + record.id, encode(record)),
        Put(keys.NETWORKS_GUARD, str(last_vni).encode()),
    ]
    if not spec.config_only:
        operations += _reserved_address_writes(record)
    if is_encrypted(record):
        operations.append(Put(keys.LAST_ADDRESS + record.id, CURSOR_MARK.encode()))
    compares = [
        Compare(keys.NETWORKS_GUARD, view.revision_of_key(keys.NETWORKS_GUARD)),
        absent(keys.NETWORKS + record.id),
    ]
    for other in view.index.networks_sharing_subnet(record):
        # Rewrite that network, so that a concurrent endpoint creation there retries and sees our
        # reservations.
        key = keys.NETWORKS + other
        compares.append(Compare(key, view.revision_of_key(key)))
        operations.append(Put(key, encode(view.networks[other])))
    return record, Transaction(tuple(compares), tuple(operations))


def allocate_network(view: View, network_id: str, pools: ipam.DefaultSubnetPools) -> Transaction:
    """Build the transaction that gives a subnet to an overlay network that was created without one.

    The transaction is empty if no subnet is free yet.
    """
    network = view.networks.get(network_id)
    if network is None or not network.is_waiting_for_subnet:
        return Transaction()
    view.require_decodable_records(keys.NETWORKS)
    spec = NetworkSpec(
        name=network.name, driver=network.driver, options=network.options, subnets=network.waits_for
    )
    subnets = _choose_subnets(
        view, spec, NewNetworkProperties(network.id, network.created, "swarm"), pools, 4
    )
    if not subnets:
        return Transaction()
    vnis = choose_vnis(view, spec, network.id, subnets, pools)
    record = msgspec.structs.replace(network, subnets=subnets, vnis=vnis, waits_for=())
    guard = Put(keys.NETWORKS_GUARD, str(record.vnis[-1]).encode())
    return Transaction(
        (Compare(guard.key, view.revision_of_key(guard.key)),),
        (Put(keys.NETWORKS + record.id, encode(record)), guard, *_reserved_address_writes(record)),
    )


def _reserved_address_writes(network: NetworkRecord) -> list[Put]:
    """Return the writes that reserve a network's gateways and auxiliary addresses."""
    puts = []
    for subnet in network.used_subnets:
        if subnet.gateway:
            puts.append(Put(keys.address(network.id, subnet.gateway), GATEWAY_HOLDER.encode()))
        for name, address in subnet.auxiliary.items():
            puts.append(Put(keys.address(network.id, address), f"{AUXILIARY_HOLDER} {name}".encode()))
    return puts


def driver_of(spec: NetworkSpec) -> str:
    """Return a new network's driver name, which is "null" for `--config-only` (moby: NewNetwork)."""
    return "null" if spec.config_only else spec.driver


def inherit_network_config(view: View, spec: NetworkSpec) -> NetworkSpec:
    """Return a network's spec with the settings of its `--config-from` network, if any. Raises NotFound."""
    if not spec.config_from:
        return spec
    source = view.index.named.get(spec.config_from)
    if source is None or not source.config_only:
        raise NotFound(f'configuration network "{spec.config_from}" does not exist')
    return msgspec.structs.replace(
        spec,
        subnets=source.subnets,
        subnets6=source.subnets6,
        ipam_driver=source.ipam_driver,
        ipam_options=source.ipam_options,
        enable_ipv4=source.enable_ipv4,
        enable_ipv6=source.enable_ipv6,
        options=source.options,
        labels=source.labels,
    )


def _choose_subnets(
    view: View, spec: NetworkSpec, new: NewNetworkProperties, pools: ipam.DefaultSubnetPools, family: Family
) -> tuple[Subnet, ...]:
    """Return a new network's IPv4 or IPv6 subnets: those that the user gave, or one from the default pools.

    If the pools are exhausted, an overlay network gets no subnet for now; the swarm allocates it later.
    """
    listed, is_enabled, skips_gateway = (
        (spec.subnets, spec.enable_ipv4, new.skips_gateway)
        if family == 4
        else (spec.subnets6, spec.enable_ipv6, new.skips_gateway6)
    )
    if spec.config_only or new.node_local or not is_enabled:
        return listed
    if spec.driver in ("host", "null") or (family == 4 and must_wait_for_subnet(view, spec)):
        return ()
    requests = tuple(ipam.normalize_subnet(subnet) for subnet in listed if subnet.subnet)
    if not requests:
        try:
            block, taken = (
                str(pools.choose_free_subnet(new.scope, family, view.index)),
                view.index.pools[family],
            )
            what = f"IPv{family} subnet of network {new.id}"
            block = record_choice(
                pools.rng, what, block, lambda recorded: not taken.overlaps(ip_network(recorded))
            )
            requests = (Subnet(subnet=block, gateway_given=True),)
        except InvalidParameter:
            if spec.driver != "overlay":
                raise
    return _reserve_subnets(view, requests, needs_gateway=not skips_gateway)


def _reserve_subnets(view: View, requests: tuple[Subnet, ...], *, needs_gateway: bool) -> tuple[Subnet, ...]:
    """Check that the subnets are free, and return them with gateways. Raises Forbidden, Failed.

    Subnets from IPAM plugins are passed through unchanged.
    """
    chosen: list[Subnet] = []
    for request in requests:
        if request.pool or request.subnet == ANY_SUBNET:
            chosen.append(request)
            continue
        if request.given:
            ipam.check_no_subnet_overlap(request, view.index)
            if any(ip_network(request.subnet).overlaps(ip_network(other.subnet)) for other in chosen):
                raise Forbidden(ipam.OVERLAP)
        users = view.index.networks_with_subnet(request.subnet)
        chosen.append(
            ipam.reserve_fixed_addresses(request, taken_addresses(view, users), needs_gateway=needs_gateway)
        )
    return tuple(chosen)


def remove_network(view: View, network: NetworkRecord) -> Transaction:
    """Build the transaction that removes an unused network. Raises Forbidden, NotFound, InvalidParameter."""
    if network.id not in view.networks:
        raise NotFound(f"network {network.name} not found")
    if network.config_only and any(other.config_from == network.name for other in view.networks.values()):
        raise Forbidden(f'error while removing network: configuration network "{network.name}" is in use')
    check_network_unused(view, network)
    view.require_decodable_records(keys.endpoint(network.id, ""), keys.address(network.id, ""))
    cursor = keys.LAST_ADDRESS + network.id
    compares = (
        Compare(keys.NETWORKS_GUARD, view.revision_of_key(keys.NETWORKS_GUARD)),
        Compare(cursor, view.revision_of_key(cursor)),
    )
    operations: list[Put | Delete] = [
        Delete(keys.NETWORKS + network.id),
        Delete(cursor),
        Put(keys.NETWORKS_GUARD, str(view.last_allocated_vni_or_port(keys.NETWORKS_GUARD)).encode()),
    ]
    operations += _remaining_key_deletions(view, network.id)
    return Transaction(compares, tuple(operations[:OPERATIONS_MAX]))


def delete_remaining_network_keys(view: View, network_id: str) -> Transaction:
    """Build a transaction that deletes the endpoint and address keys that a removed network has left.

    Keys are left if there were too many for one transaction, as in the ingress network of a large swarm.
    """
    return Transaction((), tuple(_remaining_key_deletions(view, network_id)[:OPERATIONS_MAX]))


def _remaining_key_deletions(view: View, network_id: str) -> list[Delete]:
    """Return the operations that delete a network's endpoint and address keys.

    Addresses without an endpoint, such as gateways, come first, because no node would release them later.
    """
    taken = view.allocated_addresses(network_id)
    addresses = {e.id: e.ip_addresses for e in view.network_endpoints(network_id).values()}
    reserved = taken.keys() - {text for texts in addresses.values() for text in texts}
    deletions = [Delete(keys.address(network_id, text)) for text in taken if text in reserved]
    for identity, texts in addresses.items():
        deletions.append(Delete(keys.endpoint(network_id, identity)))
        deletions += [Delete(keys.address(network_id, text)) for text in texts if text in taken]
    return deletions


@dataclass(frozen=True, slots=True)
class EndpointAddressPolicy:
    """How a new endpoint gets its addresses and gateways."""

    pinned: dict[Family, str]
    """Maps each address family of the endpoint to the user's static address, or to "" for any address."""
    gives_gateway: bool
    choose_mac: Callable[[str], str]
    choose_address: Callable[[Container[str], str, Family], str]
    """Called with the taken addresses, the allocation cursors and the family; returns a free address."""


def create_endpoint(
    view: View, network: NetworkRecord, draft: EndpointRecord, addressing: EndpointAddressPolicy
) -> tuple[EndpointRecord, Transaction]:
    """Return a new endpoint's record, with its IP and MAC addresses, and the transaction that stores it.

    Raises NotFound, Forbidden, InvalidParameter, Failed.
    """
    key = keys.NETWORKS + network.id
    if not view.revision_of_key(key):
        raise NotFound(f"network {network.name} not found")
    if network.waits_for:
        raise Failed(describe_subnet_overlap(network))
    if network.is_waiting_for_subnet:
        raise Failed(UNALLOCATED.format(network.name))
    compares = [Compare(key, view.revision_of_key(key))]
    if network.scope == "swarm":
        compares.append(_require_node_in_swarm(view, draft.node))
    cursor = keys.LAST_ADDRESS + network.id
    last = view.last_address(network.id)
    record = draft
    operations: list[Put | Delete] = []
    pools = [network.id, *view.index.networks_sharing_subnet(network)]
    taken = taken_addresses(view, pools)
    for family, pinned in addressing.pinned.items():
        if draft.ip_for_family(family):
            address = ipam.check_address_free(draft.ip_for_family(family), taken)
        elif pinned:
            address = ipam.check_static_address(network, pinned, taken)
        else:
            address = addressing.choose_address(taken, last, family)
            if family == 4:  # only a swarm reads the cursors, and it has no IPv6
                last = ipam.update_last_allocated_addresses(network, last, address)
        record = _endpoint_with_address(record, network, address, gives_gateway=addressing.gives_gateway)
        compares += [absent(keys.address(pool, address)) for pool in pools]
        operations.append(Put(keys.address(network.id, address), record.id.encode()))
    if network.has_interfaces:
        record = msgspec.structs.replace(
            record, mac=draft.mac or addressing.choose_mac(record.ip_for_family(4))
        )
    operations += [Put(keys.endpoint(network.id, record.id), encode(record)), Put(cursor, last.encode())]
    return record, Transaction(tuple(compares), tuple(operations))


def _endpoint_with_address(
    endpoint: EndpointRecord, network: NetworkRecord, address: str, *, gives_gateway: bool
) -> EndpointRecord:
    """Return an endpoint with this address, and with the gateway of its subnet."""
    subnet = ipam.subnet_of(network, address)
    assert subnet is not None, "an address was chosen outside all subnets"
    text, gateway = ipam.with_prefix_length(address, subnet.subnet), subnet.gateway if gives_gateway else ""
    if address_family_of(address) == 4:
        return msgspec.structs.replace(endpoint, address=text, gateway=gateway)
    return msgspec.structs.replace(endpoint, address6=text, gateway6=gateway)


def _require_node_in_swarm(view: View, node: str) -> Compare:
    """Return a transaction condition that fails if the node is removed from the swarm meanwhile.

    Raises Unavailable if the node has been removed already.
    """
    view.require_decodable_records(keys.NODES + node)
    if node not in view.nodes:
        raise Unavailable(f"host {node} does not belong to the swarm: start it again, and it joins")
    return Compare(keys.NODES + node, view.revision_of_key(keys.NODES + node))


def update_endpoint(view: View, endpoint: EndpointRecord) -> Transaction:
    """Build the transaction that replaces an endpoint's record; it is empty if the endpoint is gone."""
    key = keys.endpoint(endpoint.network, endpoint.id)
    if not view.revision_of_key(key):
        return Transaction()
    return Transaction((Compare(key, view.revision_of_key(key)),), (Put(key, encode(endpoint)),))


def taken_addresses(view: View, pools: list[str]) -> Container[str]:
    """Return all IP addresses in use in a group of networks that share a subnet.

    ``pools`` lists the ids of those networks.
    """
    if len(pools) == 1:
        return view.allocated_addresses(pools[0])
    return {address for pool in pools for address in view.allocated_addresses(pool)}


def save_endpoint_driver_values(view: View, before: EndpointRecord, after: EndpointRecord) -> Transaction:
    """Build the transaction that saves the values that a network driver has added to an endpoint.

    Raises NotFound, Forbidden, InvalidParameter.
    """
    key = keys.endpoint(after.network, after.id)
    if not view.revision_of_key(key):
        raise NotFound(f"endpoint {after.name} has gone")
    compares = [Compare(key, view.revision_of_key(key))]
    operations: list[Put | Delete] = [Put(key, encode(after))]
    if after.address != before.address:
        network = view.networks[after.network]
        address = after.address.partition("/")[0]
        ipam.check_address_free(address, view.allocated_addresses(network.id))
        if ipam.subnet_of(network, address) is None:
            raise ipam.outside_subnets_error(address)
        compares.append(absent(keys.address(network.id, address)))
        operations.append(Put(keys.address(network.id, address), after.id.encode()))
    return Transaction(tuple(compares), tuple(operations))


def release_endpoint(view: View, endpoint: EndpointRecord) -> Transaction:
    """Build the transaction that deletes an endpoint and its addresses; empty if the endpoint is gone."""
    key = keys.endpoint(endpoint.network, endpoint.id)
    if not view.revision_of_key(key):
        return Transaction()
    operations: list[Put | Delete] = [Delete(key)]
    for address in endpoint.ip_addresses:
        if view.allocated_addresses(endpoint.network).get(address) == endpoint.id:
            operations.append(Delete(keys.address(endpoint.network, address)))
    return Transaction((Compare(key, view.revision_of_key(key)),), tuple(operations))
