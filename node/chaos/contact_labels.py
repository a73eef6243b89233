"""Spells the labels that lead to a container, and those that a packet asks for (model/contact_events.py)."""

from collections.abc import Iterator

from ..config import NodeConfig
from ..drivers.machine import LAN_INTERFACE
from ..model.address import format_ip, format_mac, is_in_subnet, parse_cidr
from ..model.contact_events import Label
from ..model.container import ContainerRecord, dns_names
from ..model.network import LAN_SUBNET6, EndpointRecord, NetworkRecord, lan_address6
from ..state.view import View
from .places import HOST, namespace_owner, network_contains

ROUTED = "routed"
"""The scope of the addresses that other hosts can reach over the LAN."""


def network_scope(network: NetworkRecord | None) -> str:
    """Return a name for the link of a network that is the same on all hosts. None stands for the LAN."""
    if network is None:
        return LAN_INTERFACE
    return network.options.get("parent") or network.id


def host_namespace(config: NodeConfig) -> str:
    """Return the name of the namespace that a node's containers with `--network host` share."""
    return f"{HOST} {config.name}"


def endpoint_labels(endpoint: EndpointRecord, network: NetworkRecord) -> Iterator[Label]:
    """Yield the addresses of an endpoint, in each scope in which they are unique."""
    scopes = [network_scope(network)]
    if endpoint.mac and network.driver != "ipvlan":  # ipvlan containers have the MAC address of their host
        yield "address", f"{scopes[0]} {endpoint.mac}"
    if network.driver == "bridge":
        scopes.append(endpoint.node)
    if "parent" in network.options or {"routed", "nat-unprotected"} & set(network.options.values()):
        scopes.append(ROUTED)
    for scope in scopes:
        for address in endpoint.ip_addresses:
            yield "address", f"{scope} {address}"


def container_labels(
    container: ContainerRecord, config: NodeConfig, own: View, swarm: View
) -> Iterator[Label]:
    """Yield all labels of a container but the addresses of its endpoints."""
    owner = namespace_owner(container, own.containers)
    yield "namespace", host_namespace(config) if owner == HOST else owner
    for address in (config.lan_address.partition("/")[0], lan_address6(config.lan_address)):
        if owner == HOST:
            yield from (("host", address), ("network", network_scope(None)))
        for published in container.state.ports:
            yield "port", f"{address} {published.host_port}/{published.protocol}"
    for mount in container.mounts:
        if mount.type != "tmpfs" and not mount.host_path:
            volume = own.volumes.get(mount.name)
            is_bind = mount.type == "bind" or (volume is not None and volume.is_bind)
            folder = mount.source if is_bind else f"{config.name} {mount.name}"
            yield "mounts", folder
            if not mount.read_only:
                yield "writes", folder
    task = swarm.services.tasks.get(container.spec.task)
    if task is not None and (service := swarm.services.by_id.get(task.service)) is not None:
        for network_id, address in service.virtual_addresses.items():
            yield "service", f"{network_id} {address.partition('/')[0]}"
        for port in service.ports:
            if port.publish_mode != "host":
                yield "port", f"{port.published_port}/{port.protocol or 'tcp'}"
    for network in (*own.networks.values(), *swarm.networks.values()):
        spec = container.networks.get(network.name)
        if spec is None or network.ingress or not network.has_interfaces:
            continue
        yield "network", network_scope(network)
        names = list(dns_names(container, spec))
        if task is not None:
            attached = (to for to in task.spec.networks if to.target in (network.id, network.swarm_id))
            for name in (task.service_name, *(alias for to in attached for alias in to.aliases)):
                names += name, f"tasks.{name}"
        for name in names:
            yield from (("name", name.lower()), ("name", f"{name}.{network.name}".lower()))


def destination_labels(
    config: NodeConfig, network: NetworkRecord | None, address: bytes, mac: bytes = b"", port: str = ""
) -> Iterator[Label]:
    """Yield the labels that a unicast packet from ``network`` may lead to, the most exact first.

    ``network`` is None for the host's namespace. ``mac`` is the next hop, and ``port`` is like "80/tcp".
    """
    scope, text = network_scope(network), format_ip(address)
    is_on_link = network_contains(network, address)
    if is_on_link:
        yield from (("service", f"{scope} {text}"), ("address", f"{scope} {text}"))
    if mac:  # of a router, or of a container that has given itself the address
        yield "address", f"{scope} {format_mac(mac)}"
    if not is_on_link:
        yield from (("address", f"{config.name} {text}"), ("address", f"{ROUTED} {text}"))
    is_on_lan = any(is_in_subnet(address, *parse_cidr(lan)) for lan in (config.lan_address, LAN_SUBNET6))
    if is_on_lan and (not is_on_link or scope == LAN_INTERFACE):
        yield from host_labels(text, port)


def host_labels(lan_address: str, port: str) -> tuple[Label, ...]:
    """Return what a host's port leads to: a published container, a service, or the host's own namespace."""
    return ("port", f"{lan_address} {port}"), ("port", port), ("host", lan_address)
