"""Connects this node's sandboxes to networks, and disconnects them. An endpoint is one such connection.

Connecting takes these steps, and disconnecting reverses them:

1. Choose the interface's name (interfaces.py).
2. Allocate an address and write the endpoint's record, in one transaction. An IPAM plugin is called first.
3. Let the network driver create the interface in the sandbox (drivers/).
4. Update the sandbox's default route and DNS server (running_sandbox.py).
5. Connect the sandbox to docker_gwbridge if no network provides a gateway.

If a step fails, even through a bug, the earlier steps are rolled back.

The node marks an endpoint as in use from before step 2 until it is disconnected. reconciler.py later deletes
this node's records that lack the mark, so a container can be stopped even while the store is unreachable.
Plugin calls for an endpoint are undone once the mark is gone (node/plugins/compensations.py).
"""

import contextlib
import random
from collections import ChainMap
from collections.abc import Callable, Iterable, KeysView, Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

import msgspec

from shoal.kvstore.store import Transaction
from shoal.system.machine import timeouts

from ..dns.zones import DnsZoneRegistry
from ..drivers.base import Driver, NetworkJoinResult
from ..drivers.bridge import BridgeDriver
from ..errors import Forbidden, Unavailable
from ..model.choices import new_id, record_choice, recorded_choice, values_reserved_for_replay
from ..model.container import ContainerRecord, dns_names
from ..model.ids import random_local_object_id, short
from ..model.network import (
    BALANCER_PREFIX,
    DEFAULT_BRIDGE,
    GATEWAY_BRIDGE,
    INGRESS_SANDBOX,
    NO_OPTIONS,
    EndpointOptions,
    EndpointRecord,
    EndpointSpec,
    Family,
    NetworkRecord,
)
from ..plugins.compensations import PluginUndoLog
from ..state import transactions
from ..state.engine_events import EngineEventBus
from ..state.reservations import PendingAddressTracker
from ..state.store_cache import StoreCache
from ..state.view import View
from . import interfaces
from .ipam_drivers import IpamPluginManager
from .node_networks import NodeLocalNetworkManager
from .port_requests import exposed_ports, requested_ports
from .running_sandbox import RunningSandbox, SandboxNetworkAttachment

NO_SPEC = EndpointSpec()
RELEASE_S = 15.0
"""How long a replay waits for a recorded address: longer than a container takes to stop."""


@dataclass(eq=False, repr=False)
class EndpointLifecycle:
    """Connects sandboxes to networks and disconnects them, by creating and removing endpoints.

    ``_caches`` maps a network scope, "local" or "swarm", to the cache of the store that holds such networks.
    """

    _node: str
    _caches: Mapping[str, StoreCache]
    _drivers: Mapping[str, Driver]
    _ipam_drivers: IpamPluginManager
    _compensations: PluginUndoLog
    _zones: DnsZoneRegistry
    _events: EngineEventBus
    _rng: random.Random
    node_networks: NodeLocalNetworkManager

    def __post_init__(self) -> None:
        self._reservations = PendingAddressTracker(self._node)

    @property
    def in_use(self) -> KeysView[str]:
        """The ids of the endpoints that this node is creating or using.

        Any other endpoint record of this node is stale and can be deleted.
        """
        return self._compensations.in_use

    @property
    def unused_listeners(self) -> list[Callable[[], None]]:
        """Called when an id leaves ``in_use``."""
        return self._compensations.unused_listeners

    @property
    def in_swarm(self) -> bool:
        """Whether the node belongs to a swarm."""
        return self._caches["swarm"].is_present

    # -- connect ----------------------------------------------------------------------------------

    async def connect_container(
        self, running: RunningSandbox, container: ContainerRecord, network: NetworkRecord, spec: EndpointSpec
    ) -> None:
        """Connect a container to a network. Raises NodeError, leaving nothing behind."""
        if network.config_only:
            raise Forbidden("cannot create endpoint on configuration-only network")
        if network.name in running.attachments:
            raise Forbidden(f"endpoint with name {container.name} already exists in network {network.name}")
        async with self.node_networks.use_local_network(network) as local:
            draft = msgspec.structs.replace(
                self._new_endpoint_record(running, local, container.name),
                task=container.spec.task,
                mac=spec.mac,
                dns_names=dns_names(container, spec),
                interface=interfaces.choose_interface_name(running, local, spec, self._rng),
            )
            options = _endpoint_options(running, container, spec)
            pinned = {
                family: spec.ip_for_family(family)
                for family in interfaces.address_families(running, local, spec)
            }
            await self._attach_to_sandbox(
                running, local, await self._allocate_endpoint(local, draft, pinned), spec, options
            )
            await self._update_gwbridge_or_roll_back(running, local)

    async def connect_balancer(
        self, running: RunningSandbox, network: NetworkRecord, earlier: EndpointRecord | None
    ) -> EndpointRecord:
        """Connect one of this node's load balancers to a network, and return its endpoint.

        To reuse the endpoint that the load balancer had before the node restarted, pass it as ``earlier``. On
        failure, the changes are rolled back and NodeError is raised.
        """
        if earlier is None:
            endpoint = await self._allocate_endpoint(
                network, self._new_endpoint_record(running, network, f"{network.name}-endpoint")
            )
        else:
            endpoint = earlier
            self._compensations.mark_resource_in_use(endpoint.id)
        await self._attach_to_sandbox(running, network, endpoint)
        if network.ingress:  # external clients arrive through the gateway bridge
            await self._update_gwbridge_or_roll_back(running, network)
        return endpoint

    def _new_endpoint_record(
        self, running: RunningSandbox, network: NetworkRecord, name: str
    ) -> EndpointRecord:
        return EndpointRecord(
            id=new_id(
                self._rng,
                random_local_object_id,
                f"the endpoint of {running.container} in network {network.name}",
            ),
            network=network.id,
            node=self._node,
            name=name,
            container=running.container,
            interface=running.next_free_interface_name(),
        )

    async def _allocate_endpoint(
        self, network: NetworkRecord, draft: EndpointRecord, pinned: dict[Family, str] | None = None
    ) -> EndpointRecord:
        """Choose an endpoint's addresses and write its record. Raises NodeError, leaving nothing behind."""
        pinned = dict.fromkeys(network.address_families, "") if pinned is None else pinned
        driver, cache = self._drivers[network.driver], self._caches[network.scope]
        has_gateway = driver.gives_gateway and not network.internal
        await _wait_for_free_replay_addresses(self._rng, cache, draft)
        kept = partial(_choose_replayable_address, self._rng, draft, self._reservations)
        addressing = transactions.EndpointAddressPolicy(
            pinned=pinned,
            gives_gateway=has_gateway and not await driver.skips_gateway(network),
            choose_mac=lambda address: record_choice(
                self._rng, _address_replay_key("MAC", draft), driver.choose_mac(address)
            ),
            choose_address=lambda *seen: kept(cache.view, network, seen),
        )
        self._compensations.mark_resource_in_use(draft.id)
        try:
            draft = await self._ipam_drivers.request_address(network, draft, pinned.get(4, ""))
        except Exception:
            self._compensations.mark_resource_unused(draft.id)
            await self._compensations.run_undo_calls(draft.id)
            raise
        endpoint = draft

        def build_transaction(view: View) -> Transaction:
            nonlocal endpoint
            endpoint, transaction = transactions.create_endpoint(view, network, draft, addressing)
            return transaction

        try:
            await cache.commit_change(build_transaction, grouped=network.scope == "swarm")
        except Unavailable:
            self._compensations.mark_resource_unused(draft.id)
            raise  # outcome unknown: the reconciler and the compensations clean up later
        except Exception:
            self._compensations.mark_resource_unused(draft.id)
            await self._compensations.run_undo_calls(draft.id)
            raise
        finally:
            self._reservations.release(network.id, draft.id)
        return endpoint

    async def _attach_to_sandbox(
        self,
        running: RunningSandbox,
        network: NetworkRecord,
        endpoint: EndpointRecord,
        spec: EndpointSpec = NO_SPEC,
        options: EndpointOptions = NO_OPTIONS,
    ) -> None:
        """Create an endpoint's interface in the sandbox.

        On failure, release the endpoint and raise NodeError.
        """
        driver = self._drivers[network.driver]
        try:
            info = await driver.add_endpoint_interface(network, endpoint, running.sandbox, options)
        except Exception:
            await self._release_endpoint(network, endpoint)
            raise
        completed = _with_driver_join_result(endpoint, info)
        try:
            if completed != endpoint:
                cache = self._caches[network.scope]
                await cache.commit_change(
                    lambda view: transactions.save_endpoint_driver_values(view, endpoint, completed)
                )
        except Exception:
            await driver.remove_endpoint_interface(network, endpoint, running.sandbox)
            await self._release_endpoint(network, endpoint)
            raise
        interfaces.add_link_local_addresses(running, completed.interface, spec)
        interfaces.add_sysctls(running, completed.interface, spec)
        zone = self._zones.by_network.get(network.id)
        running.add_network_attachment(
            SandboxNetworkAttachment(
                network, completed, spec, zone, info.gateway_service, info.on_link, info.stands_for_bridge
            )
        )
        _emit_network_event(self._events, "connect", network, endpoint.container)

    # -- gateway bridge ---------------------------------------------------------------------------

    async def _update_gwbridge_or_roll_back(self, running: RunningSandbox, network: NetworkRecord) -> None:
        """Add or remove a sandbox's docker_gwbridge connection as needed, after it has joined ``network``.

        If that fails, disconnect the sandbox from ``network`` again.
        """
        try:
            await self.update_gwbridge_connection(running)
        except Exception:
            await self.disconnect_container(running, network)
            raise

    async def update_gwbridge_connection(self, running: RunningSandbox) -> None:
        """Connect a sandbox to docker_gwbridge if no other network gives it a gateway; else disconnect it."""
        if not running.needs_gateway_bridge:
            await self._leave_gateway_bridge(running)
        elif GATEWAY_BRIDGE not in running.attachments:
            bridge = self._caches["local"].view.index.named.get(GATEWAY_BRIDGE)
            if bridge is not None:
                draft = self._new_endpoint_record(running, bridge, f"gateway_{short(running.container)}")
                await self._attach_to_sandbox(running, bridge, await self._allocate_endpoint(bridge, draft))

    async def _leave_gateway_bridge(self, running: RunningSandbox) -> None:
        if (attachment := running.attachments.get(GATEWAY_BRIDGE)) is not None:
            await self.disconnect_container(running, attachment.network)

    # -- disconnect -------------------------------------------------------------------------------

    async def disconnect_container(self, running: RunningSandbox, network: NetworkRecord) -> None:
        """Disconnect a sandbox from a network. If the store is unreachable, the record is deleted later."""
        attachment = running.detach_network(network)
        network = attachment.network
        await self._drivers[network.driver].remove_endpoint_interface(
            network, attachment.endpoint, running.sandbox
        )
        await self._release_endpoint(network, attachment.endpoint)
        _emit_network_event(self._events, "disconnect", network, attachment.endpoint.container)
        if network.swarm_id:
            await self.node_networks.remove_unused()
        if not network.is_gateway_bridge and not running.needs_gateway_bridge:
            await self._leave_gateway_bridge(running)

    async def disconnect_all(self, running: RunningSandbox) -> None:
        """Disconnect a sandbox from all networks, the last one first."""
        for attachment in reversed(list(running.attachments.values())):
            if attachment.network.name in running.attachments:
                await self.disconnect_container(running, attachment.network)

    async def _release_endpoint(self, network: NetworkRecord, endpoint: EndpointRecord) -> None:
        """Delete the endpoint's record, and release its address."""
        self._compensations.mark_resource_unused(endpoint.id)
        cache = self._caches[network.scope]
        if not cache.connected:
            return  # the reconciler releases it when the store is back
        try:
            await cache.commit_change(lambda view: transactions.release_endpoint(view, endpoint))
        except Unavailable:
            return  # likewise
        await self._compensations.run_undo_calls(endpoint.id)

    # -- while the container runs -----------------------------------------------------------------

    async def rename_endpoints(self, running: RunningSandbox, container: ContainerRecord) -> None:
        """Give a container's endpoints its new name, also in DNS. Raises Unavailable."""
        for attachment in running.attachments_except_gwbridge:
            names = dns_names(container, attachment.spec)
            renamed = msgspec.structs.replace(attachment.endpoint, name=container.name, dns_names=names)
            cache = self._caches[attachment.network.scope]
            await cache.commit_change(lambda view, it=renamed: transactions.update_endpoint(view, it))  # type: ignore[misc]
            running.attachments[attachment.network.name] = replace(attachment, endpoint=renamed)

    def allow_linked_ports(
        self, running: RunningSandbox, target: EndpointRecord, ports: Iterable[tuple[int, str]]
    ) -> None:
        """Let a container reach ports of ``target`` on the default bridge, as `--link` does.

        This works even if inter-container communication is disabled.
        """
        self._default_bridge.allow_linked_ports(running.attachments[DEFAULT_BRIDGE].endpoint, target, ports)

    def revoke_link_access(self, running: RunningSandbox) -> None:
        """Revoke the access to other containers' ports that `--link` gave to a container."""
        if (own := running.attachments.get(DEFAULT_BRIDGE)) is not None:
            self._default_bridge.revoke_link_access(own.endpoint)

    @property
    def _default_bridge(self) -> BridgeDriver:
        driver = self._drivers["bridge"]
        assert isinstance(driver, BridgeDriver), "it is built in under this name"
        return driver


def _emit_network_event(events: EngineEventBus, action: str, network: NetworkRecord, container: str) -> None:
    if container == INGRESS_SANDBOX or container.startswith(BALANCER_PREFIX):
        return  # the engine emits events for containers only
    events.emit(
        "network",
        action,
        network.swarm_id or network.id,
        {"container": container, "name": network.name, "type": network.driver},
    )


def _address_replay_key(kind: str, endpoint: EndpointRecord) -> str:
    return f"{kind} address of {endpoint.name} (endpoint {endpoint.id})"


async def _wait_for_free_replay_addresses(
    rng: random.Random, cache: StoreCache, draft: EndpointRecord
) -> None:
    """When replaying a run, wait briefly for an endpoint's originally recorded IP addresses to be free."""
    if wanted := {recorded_choice(rng, _address_replay_key(kind, draft)) for kind in ("IPv4", "IPv6")} - {
        None
    }:
        with contextlib.suppress(TimeoutError):
            async with timeouts.timeout(RELEASE_S):
                await cache.wait_until(
                    lambda view: wanted.isdisjoint(view.allocated_addresses(draft.network))
                )


def _choose_replayable_address(
    rng: random.Random,
    draft: EndpointRecord,
    reservations: PendingAddressTracker,
    view: View,
    network: NetworkRecord,
    seen: tuple[Any, str, Family],
) -> str:
    """Choose an endpoint's IP address.

    When a recorded run is replayed, reuse the address that the endpoint had in that run, and avoid the
    addresses that other endpoints had.
    """
    taken, last, family = seen
    what = _address_replay_key(f"IPv{family}", draft)
    avoided = {} if recorded_choice(rng, what) else values_reserved_for_replay(rng)
    unavailable: Mapping[Any, Any] = ChainMap(avoided, taken) if avoided else taken
    address = reservations.reserve_address(view, network, draft.id, unavailable, last, family)
    return record_choice(rng, what, address, lambda candidate: candidate not in taken)


def _with_driver_join_result(endpoint: EndpointRecord, info: NetworkJoinResult) -> EndpointRecord:
    """Return the endpoint with the interface, gateways and addresses that the network driver reported."""
    return msgspec.structs.replace(
        endpoint,
        interface=info.interface,
        gateway=info.gateway,
        gateway6=info.gateway6,
        mac=info.mac or endpoint.mac,
        address=info.address or endpoint.address,
    )


def _endpoint_options(
    running: RunningSandbox, container: ContainerRecord, spec: EndpointSpec
) -> EndpointOptions:
    """Return the options that a network plugin receives for a new endpoint. Raises Failed."""
    outward = running.default_route_attachment()
    return EndpointOptions(
        driver_options=spec.driver_options,
        mac=spec.mac,
        dns_servers=container.spec.dns,
        exposed_ports=exposed_ports(container.spec),
        ports=requested_ports(container.spec),
        published_elsewhere=outward is not None and outward.network.driver == "bridge",
    )
