"""Finds the containers behind a port of the switchboard, or behind an address."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace

from ..model.address import is_in_subnet, parse_cidr, parse_ip
from ..model.container import ContainerRecord
from ..model.ids import short
from ..model.network import NetworkRecord
from ..state.store_cache import StoreCache

HOST = "host"
"""The network mode of containers that use the network namespace of their host."""
JOINED = "container:"


@dataclass(frozen=True, slots=True)
class ContainerLocation:
    """A container's network interface, as faults see it: container names, node and network."""

    names: tuple[str, ...]
    """All names of its containers. There are several if they share a network namespace."""
    node: str
    network: str = ""
    network_id: str = ""
    owner: str = ""
    """The id of the container that it belongs to, or HOST."""


NO_PLACE = ContainerLocation((), "")


def container_selector_names(container: str, *, is_task: bool) -> tuple[str, ...]:
    """Return the names by which a fault can select a container: web.1.ID also matches web.1 and web."""
    if not is_task:
        return (container,)
    service, _, rest = container.partition(".")
    slot = rest.partition(".")[0]
    return (container, f"{service}.{slot}", service) if slot.isdecimal() else (container, service)


def namespace_owner(container: ContainerRecord, containers: Mapping[str, ContainerRecord]) -> str:
    """Return the id of the container that owns the network namespace in which ``container`` runs.

    This is its own id, unless it uses `--network container:NAME`. For `--network host`, return HOST.
    """
    for _ in containers:  # bounded: containers can be created with a cycle, though they never start
        mode = container.spec.network_mode
        if not mode.startswith(JOINED):
            break
        term = mode.removeprefix(JOINED).removeprefix("/")
        matches = [record for record in containers.values() if record.name == term]
        matches += [record for record in containers.values() if record.id.startswith(term)]
        container = next(iter(matches), container)
    return HOST if container.spec.network_mode == HOST else container.id


class ContainerLocator:
    """Finds containers by switchboard port or IP address, using the node's cached copies of the store.

    The callback ``is_up`` says whether a local container's network namespace currently exists.
    """

    def __init__(
        self, node: str, caches: Mapping[str, StoreCache], is_up: Callable[[ContainerRecord], bool]
    ) -> None:
        self._node = node
        self._caches = caches
        self._is_up = is_up
        self._revisions: tuple[int, ...] = ()
        self._ports: dict[str, ContainerLocation] = {}
        self._addresses: dict[bytes, dict[str, ContainerLocation]] = {}
        """By address, then by the id of the network: two networks may have the same subnet."""
        self._networks: dict[str, NetworkRecord] = {}
        self._namespace_sharers: dict[str, list[ContainerRecord]] = {}
        """The containers that share another's network namespace, keyed by its owner."""

    def find_by_port(self, port: str) -> ContainerLocation | None:
        """Return the local containers behind a switchboard port; None if it is not a container's port."""
        self._rebuild_if_stale()
        place = self._ports.get(port)
        return None if place is None else self._with_containers_sharing_namespace(place)

    def find_by_owner(self, owner: str) -> ContainerLocation:
        """Return the local containers in the network namespace of the container with this id."""
        self._rebuild_if_stale()
        if (record := self._caches["local"].view.containers.get(owner)) is None:
            return NO_PLACE
        place = ContainerLocation(_selectable_container_names([record]), self._node, owner=owner)
        return self._with_containers_sharing_namespace(place)

    def find_host_network_containers(self) -> ContainerLocation:
        """Return one ContainerLocation that stands for all local containers with `--network host`.

        Its ``names`` field is empty if there are no such containers.
        """
        self._rebuild_if_stale()
        return self._with_containers_sharing_namespace(ContainerLocation((), self._node, HOST, owner=HOST))

    def find_by_address(self, address: bytes, seen_from: ContainerLocation) -> ContainerLocation:
        """Find the containers that have an IP address, preferring the network of ``seen_from``.

        Return the placeholder NO_PLACE if none is found.
        """
        self._rebuild_if_stale()
        holders = self._addresses.get(address)
        if holders is None:
            return NO_PLACE
        place = holders.get(seen_from.network_id)
        if place is None and not network_contains(self._networks.get(seen_from.network_id), address):
            place = next(iter(holders.values()))  # outside the own subnet, so reached through a router
        return NO_PLACE if place is None else self._with_containers_sharing_namespace(place)

    def has_exited(self, owner: str) -> bool:
        """Return whether the local container with this id has ended. Its ports remain a little longer."""
        record = self._caches["local"].view.containers.get(owner)
        return record is not None and not self._is_up(record)

    def container_names_by_port(self) -> dict[str, tuple[str, ...]]:
        """Map each switchboard port to the names of its containers, including those not yet started."""
        self._rebuild_if_stale()
        return {
            port: place.names + _selectable_container_names(self._namespace_sharers.get(place.owner, []))
            for port, place in self._ports.items()
        }

    def _with_containers_sharing_namespace(self, place: ContainerLocation) -> ContainerLocation:
        sharers = self._namespace_sharers.get(place.owner)
        if sharers is None:
            return place
        return replace(
            place,
            names=place.names
            + _selectable_container_names([record for record in sharers if self._is_up(record)]),
        )

    def _rebuild_if_stale(self) -> None:
        revisions = tuple(cache.view.revision for cache in self._caches.values())
        if revisions == self._revisions:
            return
        self._revisions = revisions
        self._ports, self._addresses, self._networks, self._namespace_sharers = {}, {}, {}, {}
        own = self._caches["local"].view.containers
        for container in own.values():
            if (owner := namespace_owner(container, own)) != container.id:
                self._namespace_sharers.setdefault(owner, []).append(container)
        for cache in self._caches.values():
            self._networks.update(cache.view.networks)
            for endpoint in cache.view.all_endpoints():
                if endpoint.is_balancer:
                    continue
                record, network = own.get(endpoint.container), cache.view.networks.get(endpoint.network)
                place = ContainerLocation(
                    _selectable_container_names([record])
                    if record
                    else container_selector_names(endpoint.name, is_task=bool(endpoint.task)),
                    endpoint.node,
                    network.name if network is not None else "",
                    endpoint.network,
                    endpoint.container,
                )
                if endpoint.node == self._node:
                    self._ports[f"{short(endpoint.container)}/{endpoint.interface}"] = place
                for address in endpoint.ip_addresses:
                    self._addresses.setdefault(parse_ip(address), {})[endpoint.network] = place


def _selectable_container_names(containers: list[ContainerRecord]) -> tuple[str, ...]:
    return tuple(
        name
        for record in containers
        for name in container_selector_names(record.name, is_task=bool(record.spec.task))
    )


def network_contains(network: NetworkRecord | None, address: bytes) -> bool:
    """Return whether an address is in a subnet of a network."""
    subnets = () if network is None else network.used_subnets
    return any(is_in_subnet(address, *parse_cidr(pool.subnet)) for pool in subnets)
