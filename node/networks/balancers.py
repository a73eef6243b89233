"""Attaches the node's load balancer sandboxes to the networks that have services.

Every node of a swarm has the load balancer `ingress-sbox`, which is in the ingress network and on
docker_gwbridge (at the first address after the gateway). A node also has a balancer `lb-NAME` in each overlay
NAME that has services, as long as it has containers there.

A balancer is a sandbox that belongs to no container, with an address of its own (moby: daemon/network.go,
setupIngress; libnetwork/network.go, createLoadBalancerSandbox). In the ingress network a node keeps its
address across restarts and crashes: it reuses the endpoint that is still in the store. If a network is full,
the node retries with exponential backoff.
"""

import asyncio
import random
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from ..errors import Forbidden, NodeError, NotFound
from ..interfaces import Clock, Telemetry
from ..model.address import parse_cidr
from ..model.causes import current_causes, joined
from ..model.member import NodeRecord
from ..model.network import (
    BALANCER_PREFIX,
    GATEWAY_BRIDGE,
    INGRESS_SANDBOX,
    EndpointRecord,
    NetworkRecord,
)
from ..model.service import ServiceRecord
from ..model.steps import Causes
from ..stack.balancing_sandbox import LoadBalancerSandbox
from ..state.store_cache import StoreCache
from ..state.view import Changes
from .endpoints import EndpointLifecycle
from .running_sandbox import RunningSandbox
from .service_directory import ServiceDiscoveryUpdater

RETRY_S, RETRY_MAX_S = 1.0, 60.0
"""Initial and maximum backoff after a failure to connect."""


@dataclass(eq=False, repr=False)
class BalancerSandboxManager:
    """Keeps one load balancer sandbox in each network where this node needs one."""

    _node: str
    _swarm: StoreCache
    _endpoints: EndpointLifecycle
    _services: ServiceDiscoveryUpdater
    _make_sandbox: Callable[[str], LoadBalancerSandbox]
    _rng: random.Random

    def __post_init__(self) -> None:
        self.running: dict[str, RunningSandbox] = {}
        """The sandboxes of the running load balancers, by network id."""
        self.attempted = asyncio.Event()
        """Set after the first attempt to connect to the ingress network, successful or not."""
        self._wakeup = asyncio.Event()
        self._pauses_s: dict[str, float] = {}
        """The latest backoff delay, by network id."""
        self._backing_off: set[str] = set()
        """Ids of the networks whose backoff has not expired yet."""
        self._forced_off: set[str] = set()
        """Ids of the networks from which the user has disconnected this node's balancer."""
        self._changing = asyncio.Lock()
        self._causes: dict[str, Causes] = self._swarm.recorder.new_table()
        """For a trace: the changes since the last round, by the network that they concern."""
        self._swarm.listeners.append(self._on_store_changes)

    @property
    def ingress_gwbridge_address(self) -> str:
        """The IP address of the ingress load balancer on docker_gwbridge; "" if it has none.

        The host forwards traffic for the published ports of services to this address.
        """
        for running in self.running.values():
            if (gateway := running.attachments.get(GATEWAY_BRIDGE)) is not None:
                return gateway.endpoint.address.partition("/")[0]
        return ""

    def _note_causes(self, changes: Changes) -> None:
        for change in changes:
            match change.after or change.before:
                case EndpointRecord(node=self._node, network=network) | NetworkRecord(id=network):
                    networks = [network]
                case ServiceRecord(spec=spec):
                    networks = [attached.target for attached in spec.task_template.networks]
                case _:
                    continue
            for network in networks:
                self._causes[network] = joined(self._causes.get(network, ()), current_causes())

    def _on_store_changes(self, changes: Changes) -> None:
        if self._swarm.recorder.is_on:
            self._note_causes(changes)
        if changes.of_record_types(NetworkRecord, NodeRecord, ServiceRecord):
            self._wakeup.set()
            return
        for change in changes.of_record_types(EndpointRecord):
            match change.after or change.before:
                case EndpointRecord(node=self._node):
                    self._wakeup.set()

    async def follow_swarm_changes(self, clock: Clock, telemetry: Telemetry) -> None:
        """Keep this node's load balancers attached to the networks that need them, until cancelled."""
        self.attempted.clear()
        self._backing_off.clear()
        while True:
            self._wakeup.clear()
            causes, recorder = dict(self._causes), self._swarm.recorder
            self._causes.clear()
            with recorder.working(f"{self._node} updates its balancers", joined(*causes.values())):
                async with self._changing:
                    failures = await self._sync_balancers(causes)
            for network, reason in failures.items():
                telemetry.emit("balancer.not_connected", node=self._node, reason=reason)
                self._delay_next_connect_attempt(network, clock)
            await self._wakeup.wait()

    def _delay_next_connect_attempt(self, network: str, clock: Clock) -> None:
        """Delay the next attempt to connect a load balancer to a network, with capped exponential backoff."""

        def end_backoff() -> None:
            self._backing_off.discard(network)
            self._wakeup.set()

        self._backing_off.add(network)
        pause_s = self._pauses_s[network] = min(2 * self._pauses_s.get(network, RETRY_S / 2), RETRY_MAX_S)
        clock.call_at(clock.now() + pause_s, end_backoff)

    async def _sync_balancers(self, causes: Mapping[str, Causes]) -> dict[str, str]:
        """Create this node's missing load balancers, and remove those that their network no longer needs.

        Return an error message, keyed by network id, for each load balancer that could not be connected.
        """
        wanted, reasons = self._networks_needing_balancer(), {}
        self._forced_off &= wanted.keys()
        for identity in self._pauses_s.keys() - wanted.keys():
            del self._pauses_s[identity]
        for identity in [network_id for network_id in self.running if network_id not in wanted]:
            self._swarm.recorder.adopt(causes.get(identity, ()))
            await self._disconnect_balancer_sandbox(identity)
        for network in wanted.values():
            if network.id not in self.running and network.id not in self._backing_off | self._forced_off:
                self._swarm.recorder.adopt(causes.get(network.id, ()))
                try:
                    await self._connect_balancer_sandbox(network)
                    self._pauses_s.pop(network.id, None)
                except NodeError as error:
                    reasons[network.id] = str(error)
            if network.ingress:
                self.attempted.set()
        return reasons

    async def force_off(self, network: NetworkRecord, name: str) -> None:
        """Remove a balancer's endpoint by its name, for `docker network disconnect -f`. Raises NodeError.

        As in Docker, it stays away until the node restarts, or needs the network anew (moby:
        daemon/container_operations.go, ForceEndpointDelete).
        """
        async with self._changing:
            for identity, running in self.running.items():
                attached = running.attachments.get(network.name)
                if attached is None or attached.endpoint.name != name:
                    continue
                if network.is_gateway_bridge:
                    raise Forbidden(f"endpoint {name} belongs to the ingress network: remove that network")
                self._forced_off.add(identity)
                await self._disconnect_balancer_sandbox(identity)
                return
        raise NotFound(f"endpoint {name} not found")

    async def disconnect_all(self) -> None:
        """Disconnect all balancers, because the node is leaving the swarm."""
        self._forced_off.clear()
        for identity in list(self.running):
            await self._disconnect_balancer_sandbox(identity)

    async def _disconnect_balancer_sandbox(self, identity: str) -> None:
        self._services.stop_balancing(identity)
        running = self.running.pop(identity)
        try:
            await self._endpoints.disconnect_all(running)
        finally:  # the node may stop while it waits for the store
            running.close()

    def _networks_needing_balancer(self) -> dict[str, NetworkRecord]:
        """Return the networks in which this node needs a load balancer, by id.

        An existing balancer stays as long as local containers are in its network.
        """
        view = self._swarm.view
        if self._node not in view.nodes:
            return {}
        served = {
            attached.target
            for service in view.services.by_id.values()
            for attached in service.spec.task_template.networks
        }
        served |= {
            network_id
            for network_id in self.running
            if network_id in view.networks and not view.networks[network_id].ingress
        }
        own, in_use = view.endpoints_on_node(self._node).values() if served else (), self._endpoints.in_use
        wanted = served & {
            endpoint.network for endpoint in own if not endpoint.is_balancer and endpoint.id in in_use
        }
        return {
            network.id: network
            for network in view.networks.values()
            if network.ingress or network.id in wanted
        }

    async def _connect_balancer_sandbox(self, network: NetworkRecord) -> None:
        name = INGRESS_SANDBOX if network.ingress else BALANCER_PREFIX + network.name
        former = self._endpoint_from_before_restart(network)
        sandbox = self._make_sandbox(name)
        running = RunningSandbox(sandbox, name, self._rng, shared=False)
        try:
            endpoint = await self._endpoints.connect_balancer(running, network, former)
        except NodeError:
            running.close()
            raise
        self.running[network.id] = running
        sandbox.balancer.own = parse_cidr(endpoint.address)[0]
        self._services.start_balancing(network.id, sandbox)

    def _endpoint_from_before_restart(self, network: NetworkRecord) -> EndpointRecord | None:
        """Return this node's endpoint in the ingress network from before its restart, if any."""
        for endpoint in self._swarm.view.endpoints_on_node(self._node).values():
            if endpoint.network == network.id and endpoint.container == INGRESS_SANDBOX:
                return endpoint
        return None

    def close(self) -> None:
        """Close the sandboxes of all load balancers when the node shuts down.

        The ingress load balancer's endpoint is left in the store, so that it keeps its address after a
        restart.
        """
        for running in self.running.values():
            running.close()
