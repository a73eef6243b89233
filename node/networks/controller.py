"""Implements `docker network`: lists, finds, creates and removes local and swarm networks.

A network with a multi-host driver, such as overlay, is recorded in the swarm's store. A network with a local
driver, such as bridge, is recorded in the node's own store. With `--scope swarm`, a network with a local
driver is recorded in both stores (node_networks.py).
"""

import random
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

import msgspec

from ..drivers.base import Driver
from ..errors import Conflict, Forbidden, InvalidParameter, NetworkNotFound, NotFound, Unavailable
from ..interfaces import Clock
from ..model.choices import new_id
from ..model.ids import ALIAS_LABEL, random_local_object_id, random_swarm_object_id, short
from ..model.network import DEFAULT_IPAM, PREDEFINED_NAMES, EndpointRecord, NetworkRecord, NetworkSpec, Scope
from ..model.times import format_rfc3339
from ..state import transactions
from ..state.engine_events import EngineEventBus
from ..state.network_users import check_network_unused
from ..state.overlay_allocation import describe_subnet_overlap
from ..swarm.membership import Membership
from ..swarm.swarm import NO_SWARM, NOT_A_MANAGER
from .lifecycle import NetworkLifecycle
from .network_services import ServiceInNetwork, list_services_in_network
from .node_networks import local_network_for
from .validate_network import validate_network, validate_swarm_network

RESERVES_NOTHING = "A swarm ignores auxiliary addresses, as Docker's does: containers may get them"
NEEDS_CONFIGURATION = (
    "A swarm ignores the subnets and options of a local driver, as Docker's does: put them into a "
    "--config-only network on each host, and name it with --config-from"
)
NO_IPV6_SUBNETS = (
    "The IPv6 subnet is ignored: a swarm has no IPv6, and Docker's would never start a task here"
)
WORKER = (
    "Cannot create a multi-host network from a worker node. Please create the network from a manager node."
)


@dataclass(eq=False, repr=False)
class NetworkController:
    """The backend of `docker network`: lists, finds, creates and removes networks."""

    _node: str
    _lifecycle: NetworkLifecycle
    _events: EngineEventBus
    _clock: Clock
    _rng: random.Random
    _membership: Membership

    def __post_init__(self) -> None:
        self._caches = self._lifecycle.caches
        self._drivers = self._lifecycle.drivers

    # -- queries ----------------------------------------------------------------------------------

    def list(self) -> Sequence[NetworkRecord]:
        """Return the visible networks, the swarm's first (moby: network_routes.go, getNetworksList).

        A worker shows a network of the swarm only while one of its own containers has an endpoint there.
        So does a manager that a partition keeps from the majority.
        """
        swarm, own = (self._caches[scope].view.networks.values() for scope in ("swarm", "local"))
        as_worker = self._membership.lacks_majority
        return [one for one in (*swarm, *own) if self._is_visible_on_this_node(one, as_worker=as_worker)]

    def _is_visible_on_this_node(self, network: NetworkRecord, *, as_worker: bool = False) -> bool:
        if network.scope == "local":
            return network.swarm_id not in self._caches["swarm"].view.networks
        if (self._membership.is_manager and not as_worker) or network.ingress:
            return True
        if ALIAS_LABEL in network.labels:  # it stands for a bridge network, which Compose must find
            return True
        if network.node_local:
            return self.node_local_network_record(network) is not network
        own = self._caches["swarm"].view.endpoints_on_node(self._node).values()
        return any(endpoint.network == network.id for endpoint in own)

    def find(self, term: str, scope: str = "", *, hidden: bool = True) -> NetworkRecord:
        """Find a network by full id, name, alias, or else id prefix. Raises NotFound, InvalidParameter.

        On a worker, `docker network ls` omits the swarm networks that no local container uses. If ``hidden``
        is set, those are found too, so that containers can join them.
        """
        views = [cache.view for name, cache in self._caches.items() if scope in ("", name)]

        def filter_visible_networks(found: Iterable[NetworkRecord | None]) -> Sequence[NetworkRecord]:
            known = [network for network in found if network is not None]
            if hidden and len(known) == 1 and known[0].scope == "swarm":
                return known
            shown = [network for network in known if self._is_visible_on_this_node(network)]
            return shown or [network for network in known if hidden and network.scope == "swarm"]

        if exact := filter_visible_networks(view.networks.get(term) for view in views):
            return exact[0]
        named = filter_visible_networks(view.index.named.get(term) for view in views)
        if term and not named:
            networks = (network for view in views for network in view.networks.values())
            named = filter_visible_networks(
                network for network in networks if network.labels.get(ALIAS_LABEL) == term
            )
        if len(named) == 1:
            return named[0]
        if len(named) > 1:
            raise InvalidParameter(f"network {term} is ambiguous ({len(named)} matches found on name)")
        matching = filter_visible_networks(
            view.networks[key] for view in views for key in view.networks if term and key.startswith(term)
        )
        if len(matching) > 1:
            raise InvalidParameter(
                f"network {term} is ambiguous ({len(matching)} matches found based on ID prefix)"
            )
        if not matching:
            raise NetworkNotFound(f"network {term} not found")
        return matching[0]

    def node_local_network_record(self, network: NetworkRecord) -> NetworkRecord:
        """Return the record that holds a network's subnets and options on this node.

        For most networks this is ``network`` itself. A swarm-scoped network with a single-host driver, such
        as macvlan, has a separate record on each node that uses it, and this node's record is returned.
        """
        return (
            local_network_for(self._caches["local"].view, network) if network.node_local else None
        ) or network

    def network_endpoints(self, network: NetworkRecord) -> Sequence[EndpointRecord]:
        """Return a network's endpoints on all nodes, or only on this node if its driver is local."""
        network = self.node_local_network_record(network)
        return [*self._caches[network.scope].view.network_endpoints(network.id).values()]

    def local_endpoints(self, network: NetworkRecord) -> Sequence[EndpointRecord]:
        """Return a network's endpoints on this node, in order of creation."""
        return [e for e in self.network_endpoints(network) if e.node == self._node]

    def overlay_peer_nodes(self, network: NetworkRecord) -> Sequence[tuple[str, str]]:
        """List the running nodes that have an endpoint in an overlay network, as (name, LAN address) pairs.

        Each name has the node's short id appended to it.
        """
        if network.driver != "overlay":
            return []
        nodes = dict.fromkeys(endpoint.node for endpoint in self.network_endpoints(network))
        members = filter(None, map(self._membership.reachability.usable_member, nodes))
        return [(f"{member.name}-{short(member.id)}", member.lan_address) for member in members]

    def services_in_network(self, network: NetworkRecord) -> Sequence[ServiceInNetwork]:
        """Return the services with running tasks in a swarm network, sorted by name."""
        if network.scope != "swarm":
            return []
        return list_services_in_network(self._caches["swarm"].view, network, self._membership.reachability)

    # -- changes ----------------------------------------------------------------------------------

    async def create(self, spec: NetworkSpec) -> tuple[str, str]:
        """Create a network, and return its id and a warning ("" if none).

        The spec is validated in the same order as in Docker.
        """
        driver = await self._check_spec(spec)
        scope = self._choose_scope(spec, driver)
        node_local = scope != driver.data_scope
        spec, warnings = (
            _adapt_spec_for_swarm(spec, node_local=node_local) if scope == "swarm" else (spec, [])
        )
        identity = new_id(
            self._rng,
            random_swarm_object_id if scope == "swarm" else random_local_object_id,
            f"network {spec.name}",
        )
        skips_gateway = not node_local and await driver.skips_gateway(
            transactions.inherit_network_config(self._caches["local"].view, spec)
        )
        new = transactions.NewNetworkProperties(
            identity,
            format_rfc3339(self._clock.wall()),
            scope,
            skips_gateway=skips_gateway,
            node_local=node_local,
        )
        if scope == "swarm":
            await self._membership.confirm_quorum_by_probing()
        await self._lifecycle.create(spec, new)
        if (made := self._caches[scope].view.networks.get(identity)) is not None and made.waits_for:
            warnings.append(describe_subnet_overlap(made))
        if scope == "local":
            attributes = {"name": spec.name, "type": transactions.driver_of(spec)}
            self._events.emit("network", "create", identity, attributes)  # a swarm's: manager_events.py
        return identity, "; ".join(warnings)

    async def _check_spec(self, spec: NetworkSpec) -> Driver:
        if spec.name in PREDEFINED_NAMES:
            raise Forbidden(f"operation is not permitted on predefined {spec.name} network")
        named = (cache.view.index.named.get(spec.name) for cache in self._caches.values())
        if any(network is not None and self._is_visible_on_this_node(network) for network in named):
            raise Conflict(f"network with name {spec.name} already exists")
        validate_network(spec)
        driver = await self._drivers.find_and_activate(transactions.driver_of(spec))
        is_for_nodes = spec.scope == "swarm" and driver.data_scope == "local" and spec.config_from
        if not spec.config_only and not is_for_nodes:  # there, each node has its own configuration
            driver.validate_options(transactions.inherit_network_config(self._caches["local"].view, spec))
        return driver

    def _choose_scope(self, spec: NetworkSpec, driver: Driver) -> Scope:
        if driver.data_scope == "local":
            if spec.scope == "swarm" and not self._caches["swarm"].is_present:
                raise Forbidden("cannot create a swarm scoped network when swarm is not active")
            if spec.scope != "swarm":
                if spec.ingress:
                    raise Forbidden("Ingress network can only be global scope network")
                return "local"
        if spec.scope == "local":
            raise Forbidden(f"cannot downgrade network scope for {spec.driver} networks")
        if not self._caches["swarm"].is_present:
            raise Forbidden(NO_SWARM)
        if not self._membership.is_manager:
            raise Forbidden(WORKER)
        self._membership.check_quorum()
        validate_swarm_network(spec)
        return "swarm"

    async def remove_network(self, term: str) -> None:
        """Remove a network without endpoints. Raises NodeError."""
        network = self.find(term, hidden=False)
        if network.predefined:
            raise Forbidden(f"{network.name} is a pre-defined network and cannot be removed")
        if network.is_gateway_bridge:
            raise Forbidden(
                f"{network.name} is the gateway of this host's overlay networks and cannot be removed"
            )
        if network.scope == "swarm":
            if not self._membership.is_manager:
                raise Unavailable(NOT_A_MANAGER)
            await self._membership.confirm_quorum_by_probing()
        if network.node_local:
            check_network_unused(self._caches["swarm"].view, network, self.local_endpoints(network))
        await self._lifecycle.remove_network(network)
        if network.scope == "local" and not network.config_only:  # the engine emits no event for those
            attributes = {"name": network.name, "type": network.driver}
            self._events.emit("network", "destroy", network.id, attributes)

    async def prune_networks(self, wanted: Callable[[NetworkRecord], bool]) -> Sequence[str]:
        """Remove every unused network for which ``wanted`` is true; returns their names."""
        removed = []
        for network in self.list():
            kept = network.predefined or network.is_gateway_bridge or network.ingress or network.config_only
            is_used = any(not endpoint.is_balancer for endpoint in self.network_endpoints(network))
            if kept or is_used or not wanted(network):
                continue
            try:
                await self.remove_network(network.id)
            except Forbidden, InvalidParameter, NotFound:
                continue  # it is in use by now, or was removed concurrently
            removed.append(network.name)
        self._events.emit("network", "prune", "", {"reclaimed": "0"})
        return removed


def _adapt_spec_for_swarm(spec: NetworkSpec, *, node_local: bool) -> tuple[NetworkSpec, list[str]]:
    """Remove the options that swarm networks ignore from a network's spec.

    Return the new spec, and warnings about the removed options (moby: daemon/cluster/convert/network.go,
    BasicNetworkCreateToGRPC).
    """
    warnings = []
    has_ipam = spec.subnets or spec.subnets6 or spec.ipam_options or spec.ipam_driver != DEFAULT_IPAM
    if node_local and (has_ipam or spec.options):
        warnings.append(NEEDS_CONFIGURATION)
        spec = msgspec.structs.replace(
            spec, subnets=(), subnets6=(), options={}, ipam_driver=DEFAULT_IPAM, ipam_options=None
        )
    if spec.subnets6 and not spec.enable_ipv6:
        warnings.append(NO_IPV6_SUBNETS)
        spec = msgspec.structs.replace(spec, subnets6=())
    stands_for_bridge = ALIAS_LABEL in spec.labels
    if any(subnet.auxiliary for subnet in spec.subnets) and not stands_for_bridge:
        warnings.append(RESERVES_NOTHING)
        subnets = tuple(msgspec.structs.replace(subnet, auxiliary={}) for subnet in spec.subnets)
        spec = msgspec.structs.replace(spec, subnets=subnets)
    return spec, warnings
