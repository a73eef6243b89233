"""Builds the sandbox of a container that starts, step by step, and removes it when the program exits.

1. Create a sandbox, or share that of the host or of another container, according to the network mode.
2. Add an endpoint for each network (networks/endpoints.py), and update the default route each time
   (networks/running_sandbox.py). Tasks join their networks in the listed order, other containers by name.
3. Publish ports through the network that provides the default route (networks/port_mapper.py).
4. Set up `--link` on the default bridge: open ports, hostnames and environment variables (links.py).
5. Write /etc/hostname, /etc/hosts and /etc/resolv.conf (dns/files.py).

If a step raises an error, the earlier steps are undone in reverse order. Otherwise, supervisor.py then starts
the container's program in the sandbox.
"""

import asyncio
import contextlib
import random
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial

from ..dns import files
from ..dns.failures import FailedLookupLog
from ..errors import Conflict, Failed, NetworkNotAttached, NodeError, NotFound
from ..model.container import ContainerRecord
from ..model.failpoint import Failpoint
from ..model.ids import short
from ..model.network import DEFAULT_BRIDGE, EndpointSpec, NetworkRecord, PublishedPort
from ..networks.endpoints import EndpointLifecycle
from ..networks.port_mapper import PortMapper
from ..networks.running_sandbox import RunningSandbox
from ..networks.sysctls import sysctls_allow_ipv6
from ..stack.sandbox import Sandbox
from .host_names import HostDnsSettings
from .instances import ContainerInstanceRegistry
from .links import links_of

JOINED_PREFIX = "container:"


@dataclass(eq=False, repr=False)
class SandboxBuilder:
    """Creates, updates and removes the network sandboxes of containers.

    The ``_find_network`` callback looks up a network by name or id, or raises NotFound. ``_name_failpoint``
    is a fault injection hook that can delay or drop the containers' DNS queries.
    """

    _host: Sandbox
    _find_network: Callable[[str], NetworkRecord]
    _instances: ContainerInstanceRegistry
    _endpoints: EndpointLifecycle
    _port_mapper: PortMapper
    _name_failpoint: Failpoint
    _rng: random.Random

    def __post_init__(self) -> None:
        self.host_names = HostDnsSettings()
        self.failed_lookups = FailedLookupLog()
        self.on_lookup: Callable[[str, str], None] = lambda container, name: None
        """Called with a container's id and each name that it looks up."""

    # -- when the container starts and ends -------------------------------------------------------

    async def build(self, container: ContainerRecord) -> RunningSandbox:
        """Build the sandbox for a container's program. Raises NodeError, leaving nothing behind."""
        if container.spec.network_mode.startswith(JOINED_PREFIX):
            joined = self._share_container_sandbox(container)
            await joined.apply_pending_changes()
            return joined
        running = self._sandbox_for(container)
        try:
            try:
                names = list(container.networks)
                if not container.spec.task:
                    names.sort()
                for name in names:
                    network = self._find_attachable_network(name, container)
                    await self._endpoints.connect_container(
                        running, container, network, container.networks[name]
                    )
                await self._port_mapper.publish_ports(container, running)
            except NodeError as error:
                raise type(error)(f"failed to set up container networking: {error}") from None
            self._set_up_links(container, running)
            self.write_files(container, running)
            try:
                await running.apply_pending_changes()
            except Failed as error:
                raise Failed(f"failed to set up container networking: {error}") from None
        except Exception:  # even after a bug, leave nothing behind
            await self.tear_down_sandbox(running)
            raise
        except asyncio.CancelledError:  # the node stops while it waits for the store
            running.close()
            raise
        return running

    async def tear_down_sandbox(self, running: RunningSandbox) -> None:
        """Tear down a container's sandbox: unpublish its ports, disconnect its networks, and close it."""
        await self._port_mapper.unpublish_ports(running.container)
        await self._endpoints.disconnect_all(running)
        if running.sandbox.is_shared and not running.shared:
            with contextlib.suppress(Failed):  # the network is gone, and so are its containers
                await running.apply_pending_changes()
        running.close()

    def _sandbox_for(self, container: ContainerRecord) -> RunningSandbox:
        """Create a container's network sandbox, not yet connected to any network.

        A container with `--network host` shares the host's sandbox instead.
        """
        if container.spec.network_mode == "host":
            host = self._instances.runtimes.for_container(container).host_sandbox(
                self._host, short(container.id)
            )
            host.expose = self._port_mapper.make_real_port_opener(container.id)
            return RunningSandbox(host, container.id, self._rng, shared=True)
        sandbox = self._instances.runtimes.for_container(container).new_sandbox(short(container.id))
        running = RunningSandbox(
            sandbox,
            container.id,
            self._rng,
            shared=False,
            name_failpoint=self._name_failpoint,
            host=self._host,
        )
        running.resolver.on_lookup = partial(self.on_lookup, container.id)
        running.resolver.on_failure = partial(self.failed_lookups.record, container.name)
        if not sysctls_allow_ipv6(container.spec):
            running.disable_ipv6()
        return running

    def _share_container_sandbox(self, container: ContainerRecord) -> RunningSandbox:
        """Join the sandbox of the container named in `--network container:NAME`, and copy its /etc files.

        Raises Conflict if that container is not running, and Failed if the name is invalid.
        """
        term = container.spec.network_mode.removeprefix(JOINED_PREFIX)
        try:
            other, instance = self._instances.find_record_and_instance(term)
        except NotFound:
            raise Failed(f"joining network namespace of container: No such container: {term}") from None
        if other.id == container.id:
            raise Failed("cannot join own network namespace")
        running = instance.running_sandbox
        if running is None:
            raise Conflict(
                f"cannot join network namespace of a non running container: "
                f"container {other.name} is {other.state.status}"
            )
        joined = RunningSandbox(
            running.sandbox.share_namespace(short(container.id)), container.id, self._rng, shared=True
        )
        joined.files = dict(running.files)
        joined.hostname = running.hostname
        return joined

    def _find_attachable_network(self, name: str, container: ContainerRecord) -> NetworkRecord:
        try:
            network = self._find_network(name)
        except NotFound:
            error = unknown_network_error(name, in_swarm=self._endpoints.in_swarm)
            if len(container.networks) > 1 and name == container.spec.network_mode:
                error = type(error)(f"could not find a network matching network mode {name}: {error}")
            raise error from None
        if network.scope == "swarm" and not (network.attachable or container.spec.task):
            raise not_attachable_error(network)
        if container.spec.task and network.scope == "local" and not network.predefined:
            raise Conflict(f"network with name {name} already exists")  # it hides the swarm's on a worker
        return network

    def _set_up_links(self, container: ContainerRecord, running: RunningSandbox) -> None:
        """Set up the container's legacy links. Raises Failed if a link's target is not running."""
        links = links_of(container, self._instances)
        for link in links:
            self._endpoints.allow_linked_ports(running, link.endpoint, link.exposed_ports)
        running.environment = tuple(line for link in links for line in link.environment_variables)
        running.link_hosts = tuple(link.etc_hosts_entry for link in links)

    def write_files(self, container: ContainerRecord, running: RunningSandbox) -> None:
        """Write /etc/hostname, /etc/hosts and /etc/resolv.conf for the networks that the container is in now.

        Raises InvalidParameter.
        """
        spec = container.spec
        in_host = spec.network_mode == "host"
        named_as_host = in_host or spec.uts_mode == "host"
        hostname = spec.hostname or (self._host.hostname if named_as_host else short(container.id))
        attachments = running.attachments_except_gwbridge
        addresses = [
            ip
            for attachment in attachments
            if not attachment.network.ingress
            for ip in attachment.endpoint.ip_addresses
        ]
        extra = [*running.link_hosts]
        extra += [
            self.host_names.parse_add_host_option(text, self._host_gateway()) for text in spec.extra_hosts
        ]
        mode = files.ResolverMode.LEGACY
        if in_host:
            mode = files.ResolverMode.HOST
        elif any(attachment.zone is not None for attachment in attachments):
            mode = files.ResolverMode.INTERNAL
        settings = files.DnsSettings(spec.dns, spec.dns_search, spec.dns_options)
        resolver = files.build_resolv_conf(self.host_names.resolver_file, mode, settings)
        running.resolver.upstream = resolver.upstream_servers if spec.dns else ()
        running.resolver.host_servers = partial(self.host_names.upstream_servers_for, running)
        running.resolver.ndots_given = any(option.startswith("ndots:") for option in spec.dns_options)
        hosts = (
            files.host_mode_hosts_file(self._host.files.get("/etc/hosts", ""), extra)
            if in_host
            else files.hosts_file(hostname, spec.domainname, addresses, extra, has_ipv6=running.has_ipv6)
        )
        running.hostname = hostname
        running.files.update(
            {
                "/etc/hostname": files.hostname_file(hostname),
                "/etc/hosts": hosts,
                "/etc/resolv.conf": resolver.text,
            }
        )

    def _host_gateway(self) -> str:
        """Return the IP address that `host-gateway` means in `--add-host`: the default bridge's gateway."""
        return self._find_network(DEFAULT_BRIDGE).subnets[0].gateway

    # -- while the container runs -----------------------------------------------------------------

    async def connect_network(
        self, container: ContainerRecord, running: RunningSandbox, network: NetworkRecord, spec: EndpointSpec
    ) -> None:
        """Connect a running container to another network. On NodeError, the change is rolled back."""
        if network.scope == "swarm" and not network.attachable:
            raise not_attachable_error(network)
        await self._endpoints.connect_container(running, container, network, spec)
        try:
            await self._port_mapper.publish_ports(container, running)
            self.write_files(container, running)
            await running.apply_pending_changes()
        except NodeError:
            await self.disconnect_network(container, running, network)
            raise

    async def disconnect_network(
        self, container: ContainerRecord, running: RunningSandbox, network: NetworkRecord
    ) -> None:
        """Disconnect a running container from a network, and republish its ports on the remaining networks.

        If the ports cannot be published, NodeError is raised, but the container stays disconnected.
        """
        await self._endpoints.disconnect_container(running, network)
        self.write_files(container, running)
        await self._endpoints.update_gwbridge_connection(running)
        await running.apply_pending_changes()
        await self._port_mapper.publish_ports(container, running)

    async def disable_links(self, container: ContainerRecord, running: RunningSandbox) -> None:
        """Disable every `--link` of a running container until its next start.

        Docker does this when any one of the container's links is removed.
        """
        running.link_hosts = ()
        self._endpoints.revoke_link_access(running)
        self.write_files(container, running)
        await running.apply_pending_changes()

    async def rename_endpoints(self, container: ContainerRecord, running: RunningSandbox) -> None:
        """Give the endpoints of a running container its new name."""
        await self._endpoints.rename_endpoints(running, container)

    # -- ports ------------------------------------------------------------------------------------

    def published_ports(self, container: ContainerRecord) -> tuple[PublishedPort, ...]:
        """Return the ports that a container currently publishes."""
        return self._port_mapper.published_ports(container)

    def port_warnings(self, container: ContainerRecord) -> Sequence[str]:
        """Return warnings about published ports that would be unreachable from the real machine."""
        try:
            network = self._find_network(next(iter(container.networks), ""))
            return self._port_mapper.unreachable_port_warnings(container.spec, network)
        except NodeError:
            return ()  # the start will report the error


def not_attachable_error(network: NetworkRecord) -> Failed:
    """Return Docker's error for attaching a container to a swarm network that is not attachable."""
    return Failed(
        f"Could not attach to network {network.name}: rpc error: code = PermissionDenied "
        f"desc = network {network.name} not manually attachable"
    )


def unknown_network_error(name: str, *, in_swarm: bool) -> NodeError:
    """Return Docker's error for a network that does not exist when a container starts."""
    if in_swarm:  # Docker then queries a manager, and relays its gRPC error
        return NetworkNotAttached(
            f"Could not attach to network {name}: rpc error: code = NotFound desc = network {name} not found"
        )
    return NotFound(f"network {name} not found")
