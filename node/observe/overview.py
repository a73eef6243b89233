"""Collects a node's data for the live page, from records and counters, without slowing down packets."""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass

from ..containers.instances import ContainerInstanceRegistry
from ..dns.failures import FailedLookupLog
from ..drivers.machine import LAN_INTERFACE
from ..model.container import ContainerRecord
from ..model.encryption import is_encrypted
from ..model.flows import CountingRequest, FlowCounts
from ..model.network import NetworkRecord, lan_address6
from ..model.overview import ContainerOverview, HostOverview, NetworkOverview, Overview, PortOverview
from ..stack.sandbox import Sandbox
from ..state.store_cache import StoreCache
from ..swarm.address_book import LAN
from .status import NodeStatusReader

SERVICE_LABEL = "com.docker.swarm.service.name"


@dataclass(frozen=True, slots=True)
class HostOverviewBuilder:
    """Builds a node's Overview for the live page: containers, networks, services and packet counts."""

    status: NodeStatusReader
    own: StoreCache
    instances: ContainerInstanceRegistry
    host: Sandbox
    failed_lookups: FailedLookupLog
    read_flows: Callable[[CountingRequest], FlowCounts]

    def read(self, counting: CountingRequest | None = None) -> Overview:
        """Return the node's current containers, networks, services and packet counts for the live page."""
        swarm, membership = self.status.swarm, self.status.membership
        membership.probes.note_look()
        sent = Counter({LAN: self.host.stack.interfaces[LAN_INTERFACE].sent.packets})
        containers = [
            self._container_overview(container, sent)
            for container in reversed(self.status.container_records.all_newest_first())
        ]
        networks = [*self.own.view.networks.values(), *swarm.view.networks.values()]
        modes = {service.spec.name: service.spec.mode for service in swarm.view.services.by_id.values()}
        host = HostOverview(
            role=membership.record.role if swarm.is_present else "",
            address=self.status.config.lan_address.partition("/")[0],
            address6=lan_address6(self.status.config.lan_address),
            has_store=swarm.connected or not swarm.is_present,
            is_behind=swarm.is_present and membership.probes.newest_announced > swarm.view.revision,
            silent_peers=tuple(
                name
                for name, health in membership.probes.health.items()
                if health.failures and name in swarm.view.members
            ),
            containers=tuple(
                container for container in containers if not container.service or container.status != "exited"
            ),
            networks={
                network.name: _network_overview(network)
                for network in networks
                if _should_show_network(network, sent)
            },
            virtual_addresses={
                address.partition("/")[0]: service.spec.name
                for service in swarm.view.services.by_id.values()
                for address in service.virtual_addresses.values()
            },
            services={
                name: mode.replicated.replicas if mode.replicated else None for name, mode in modes.items()
            },
            ports=self._published_ports(),
        )
        drops = tuple((drop.segment, drop.name, drop.count) for drop in self.status.drop_counts())
        others = (name for name in swarm.view.members if name != self.status.config.name)
        peers = tuple(filter(membership.reachability.usable_member, others))
        return Overview(
            host=host,
            sent=dict(sent),
            drops=drops,
            peers=peers,
            failed_lookups=self.failed_lookups.read(),
            topology=self.status.config.topology,
            recent_delays=self.status.recent_delays(),
            flows=None if counting is None else self.read_flows(counting),
        )

    def _published_ports(self) -> tuple[PortOverview, ...]:
        ports = [
            PortOverview(number=port.published_port, owner=service.spec.name, target=port.target_port)
            for service in self.status.swarm.view.services.by_id.values()
            for port in service.ports
            if port.published_port
        ]
        for container in self.status.container_records.all_newest_first():
            owner = _service_of(container) or container.name
            ports += (
                PortOverview(number=port.host_port, owner=owner, target=port.container_port)
                for port in container.state.ports
            )
        return tuple(dict.fromkeys(ports))

    def _container_overview(self, container: ContainerRecord, sent: Counter[str]) -> ContainerOverview:
        instance, addresses, addresses6 = self.instances.by_id.get(container.id), {}, {}
        if instance is not None and (running := instance.running_sandbox) is not None:
            for attachment in running.attachments_except_gwbridge:
                if attachment.endpoint.ip_addresses and (
                    interface := running.sandbox.stack.interfaces.get(attachment.endpoint.interface)
                ):
                    addresses[attachment.network.name] = attachment.endpoint.ip_addresses[0]
                    if attachment.endpoint.address6:
                        addresses6[attachment.network.name] = attachment.endpoint.ip_for_family(6)
                    sent[attachment.network.name] += interface.sent.packets
        is_unhealthy = (
            instance and instance.is_running and instance.health and instance.health.status == "unhealthy"
        )
        return ContainerOverview(
            name=container.name,
            image=container.spec.image.partition("@")[0],
            status="unhealthy" if is_unhealthy else container.state.status,
            is_simulated=container.runtime == "simulated",
            service=_service_of(container),
            addresses=addresses,
            addresses6=addresses6,
        )


def _service_of(container: ContainerRecord) -> str:
    return container.spec.labels.get(SERVICE_LABEL, "") if container.spec.task else ""


def _should_show_network(network: NetworkRecord, used: Counter[str]) -> bool:
    """Whether to show a network: Docker's built-in ones appear only while they are in use."""
    return network.name in used or not (network.predefined or network.ingress or network.is_gateway_bridge)


def _network_overview(network: NetworkRecord) -> NetworkOverview:
    subnets = ", ".join(subnet.subnet for subnet in network.used_subnets)
    vni = network.vnis[0] if network.vnis else 0
    return NetworkOverview(driver=network.driver, subnet=subnets, vni=vni, is_encrypted=is_encrypted(network))
