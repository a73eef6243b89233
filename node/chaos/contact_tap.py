"""Reports whom the containers of a node try to reach, so that a judge knows whom a fault can affect.

It sets no timer and draws no random number, so it does not change a simulated run.
"""

from collections.abc import Callable
from typing import Protocol

from ..config import NodeConfig
from ..containers.sandbox_builder import SandboxBuilder
from ..datapath.attempts import AttemptDetector
from ..datapath.segment import Port
from ..datapath.watchers import add_watcher, remove_watcher
from ..drivers.machine import HostNetworkHardware
from ..model.address import format_ip
from ..model.contact_events import PROBE_COMMAND, Called, ContactEvent, Label, Labelled, Overflowed, Sought
from ..model.container import ContainerRecord
from ..model.event import EngineEvent
from ..model.ids import short
from ..model.network import EndpointRecord, NetworkRecord
from ..model.service import ServiceRecord
from ..state.engine_events import EngineEventBus
from ..state.store_cache import StoreCache
from ..state.view import Changes
from ..wire import ip, ipv4
from . import contact_labels
from .places import HOST
from .senders import FrameSenderTracker
from .transit import NatSenderTracker

CALLS_MAX = 65_536
"""The most calls and requests for neighbours that a node reports."""
PROBE_S = 4.0
"""For how long one ping makes a stack repeat its ARP request."""
_PROBE_STARTED = f"exec_start: {' '.join(PROBE_COMMAND)} "
_PROTOCOLS = {ipv4.PROTOCOL_TCP: "tcp", ipv4.PROTOCOL_UDP: "udp"}


class TappedNode(Protocol):
    """The parts of an Agent that a ContactTap uses."""

    config: NodeConfig
    own: StoreCache
    swarm_cache: StoreCache
    machine: HostNetworkHardware
    events: EngineEventBus
    sandboxes: SandboxBuilder


class ContactTap:
    """Passes the contact events of a node to ``report``, between start() and stop()."""

    def __init__(
        self, node: TappedNode, now: Callable[[], float], report: Callable[[ContactEvent], None]
    ) -> None:
        self._node, self._now, self._report = node, now, report
        self._detector = AttemptDetector(self._on_opened, self._on_sought)
        self._nat = NatSenderTracker(node.machine.host, node.machine.firewall, tuple, FrameSenderTracker())
        self._is_on = False
        self._count = 0
        self._labels: dict[str, set[Label]] = {}
        """The labels that have been reported, by container."""
        self._ports: dict[str, tuple[str, NetworkRecord]] = {}
        """The container and the network behind each port."""
        self._in_host_mode: dict[str, None] = {}
        self._calls: dict[str, set[tuple[str, tuple[Label, ...]]]] = {}
        """The calls that have been reported, by the address or name that was called."""
        self._unanswered: set[tuple[str, bytes]] = set()
        self._probes: dict[tuple[str, str], float] = {}
        """When Shoal has recently pinged, by container and address."""
        node.own.listeners.append(self._on_changes)
        node.swarm_cache.listeners.append(self._on_changes)
        node.events.taps.append(self._on_engine_event)
        node.sandboxes.on_lookup = self._on_lookup

    def start(self) -> None:
        """Begin to report. A further call reports everything anew, for a further reader."""
        node = self._node
        self._is_on, self._count = True, 0
        for table in (self._labels, self._ports, self._in_host_mode, self._calls, self._unanswered):
            table.clear()
        add_watcher(node.machine.switchboard, self._detector.observe)
        for container in node.own.view.containers.values():
            self._label_container(container)
        for endpoint in (*node.own.view.all_endpoints(), *node.swarm_cache.view.all_endpoints()):
            self._label_endpoint(endpoint)

    def stop(self) -> None:
        """Stop reporting, and stop looking at frames."""
        self._is_on = False
        remove_watcher(self._node.machine.switchboard, self._detector.observe)

    def _on_changes(self, changes: Changes) -> None:
        if not self._is_on:
            return
        for change in changes.of_record_types(ContainerRecord, EndpointRecord, ServiceRecord):
            match change.before, change.after:
                case _, EndpointRecord() as endpoint:
                    self._label_endpoint(endpoint)
                case _, ContainerRecord() as container:
                    self._label_container(container)
                case _, ServiceRecord() as service:
                    for container in self._node.own.view.containers.values():
                        if container.spec.labels.get("com.docker.swarm.service.id") == service.id:
                            self._label_container(container)
                case ContainerRecord(id=removed), None:
                    self._labels.pop(removed, None)
                    self._in_host_mode.pop(removed, None)
                    self._ports = {port: to for port, to in self._ports.items() if to[0] != removed}

    def _label_container(self, container: ContainerRecord) -> None:
        node, known = self._node, self._labels.setdefault(container.id, set())
        if container.spec.network_mode == HOST:
            self._in_host_mode[container.id] = None
        labels = contact_labels.container_labels(container, node.config, node.own.view, node.swarm_cache.view)
        if new := tuple(label for label in labels if label not in known):
            known.update(new)
            self._report(Labelled(container.id, self._now(), new))

    def _label_endpoint(self, endpoint: EndpointRecord) -> None:
        self._detector.forget_handled_flows()
        for address in endpoint.ip_addresses:
            self._calls.pop(address, None)  # the next call reaches the new holder
        own, swarm = self._node.own.view, self._node.swarm_cache.view
        network = own.networks.get(endpoint.network) or swarm.networks.get(endpoint.network)
        if network is not None and endpoint.container in own.containers:
            self._ports[f"{short(endpoint.container)}/{endpoint.interface}"] = endpoint.container, network
            labels = tuple(contact_labels.endpoint_labels(endpoint, network))
            self._report(Labelled(endpoint.container, self._now(), labels))

    def _on_engine_event(self, event: EngineEvent) -> None:
        if event.action.startswith(_PROBE_STARTED):
            now = self._now()
            self._probes = {probe: at for probe, at in self._probes.items() if now < at + PROBE_S}
            self._probes[event.actor, event.action.rpartition(" ")[2]] = now

    def _on_lookup(self, container: str, name: str) -> None:
        if self._is_on:
            self._report_call(container, name, (("name", name.lower()),))

    def _on_opened(self, port: Port, frame: bytes, head: ip.IpHeaderFields) -> None:
        config, host = self._node.config, self._node.machine.host
        address, number = head.destination, head.ports[1] if head.ports else 0
        network: NetworkRecord | None = None
        if port.name in self._ports:
            namespace, network = self._ports[port.name]
        elif (destination := self._destination_of_host_program(port, frame)) is not None:
            namespace, (address, number) = contact_labels.host_namespace(config), destination
        else:
            return
        service = f"{number}/{_PROTOCOLS[head.protocol]}" if head.ports else ""
        targets: tuple[Label, ...]
        if frame[0] & 1:
            targets = (("network", contact_labels.network_scope(network)),)
        elif (network is None or network.driver == "bridge") and host.stack.own.is_local(address):
            targets = contact_labels.host_labels(config.lan_address.partition("/")[0], service)
        else:
            targets = tuple(contact_labels.destination_labels(config, network, address, frame[:6], service))
        self._report_call(namespace, format_ip(address), targets)

    def _destination_of_host_program(self, port: Port, frame: bytes) -> tuple[bytes, int] | None:
        """Return a frame's address and port before NAT, if a container with `--network host` has sent it."""
        nat = self._nat
        if not self._in_host_mode or nat.router_owning_port(port.name) is None:
            return None
        piece = nat.flow_of_frame(frame)
        flow = None if piece is None else nat.original_flow(nat.host, piece.flow)
        return flow.destination if flow is not None and nat.is_from_host(flow) else None

    def _on_sought(self, port: Port, address: bytes, is_answered: bool) -> None:
        if port.name not in self._ports:
            return
        (container, network), now = self._ports[port.name], self._now()
        if is_answered != ((port.name, address) in self._unanswered):
            return
        if is_answered:
            self._unanswered.remove((port.name, address))
        else:
            probed = self._probes.get((container, format_ip(address)))
            if (probed is not None and now < probed + PROBE_S) or not self._count_call():
                return
            self._unanswered.add((port.name, address))
        targets = tuple(contact_labels.destination_labels(self._node.config, network, address))
        self._report(Sought(container, now, targets, is_answered))

    def _report_call(self, namespace: str, called: str, targets: tuple[Label, ...]) -> None:
        if (namespace, targets) not in self._calls.get(called, ()) and self._count_call():
            self._calls.setdefault(called, set()).add((namespace, targets))
            self._report(Called(namespace, self._now(), targets))

    def _count_call(self) -> bool:
        """Count a new call, and return whether it is within the limit."""
        self._count += 1
        if self._count == CALLS_MAX + 1:
            self._report(Overflowed())
        return self._count <= CALLS_MAX
