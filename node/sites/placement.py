"""Puts a node into its site, by wrapping the interfaces through which it reaches other sites."""

from collections.abc import Callable

from msgspec.structs import force_setattr

from shoal.kvstore.store import Store

from ..chaos.kernel_effects import Effects
from ..config import NodeConfig
from ..errors import InvalidParameter
from ..interfaces import Channel, ControlRpcTransport, Underlay
from ..model.delays import LinkTraffic
from ..topology import Topology
from .control import DistantControlTransport
from .links import NodeParts, SiteLinks
from .machine_link import MachineLink
from .store import DistantStore
from .underlay import LinkedUnderlay

type DatagramReceiver = Callable[[Channel, str, bytes], None]


class SitePlacement:
    """Wraps a node's interfaces with its links. In a cluster without sites, it returns them as they are."""

    def __init__(self, config: NodeConfig, parts: NodeParts) -> None:
        self._links = None if config.topology is None else SiteLinks(config.topology, config.name, parts)
        self._underlay: LinkedUnderlay | None = None
        self._config = config
        self.on_links_changed: Callable[[], None] = lambda: None

    def change_links(self, topology: Topology) -> None:
        """Take the links of a topology with the same sites. Raises InvalidParameter and Conflict."""
        if self._links is None:
            raise InvalidParameter(f"{self._config.name} lies in no site, so it has no links to change")
        if problem := topology.problem_of_host(self._config.name, self._config.lease_s):
            raise InvalidParameter(problem)
        self._links.change_links(topology)
        force_setattr(self._config, "topology", topology)  # all parts of the node share this one object
        self.on_links_changed()

    def wrap_store(self, store: Store) -> Store:
        """Return the swarm's store at its distance from this node."""
        if self._links is None or self._links.site == self._links.topology.store_site:
            return store
        return DistantStore(store, self._links)

    def wrap_control(
        self, control: ControlRpcTransport, name_of: Callable[[str], str]
    ) -> ControlRpcTransport:
        """Return the calls to other nodes with their distances. ``name_of`` takes a control address."""
        return control if self._links is None else DistantControlTransport(control, self._links, name_of)

    def wrap_underlay(self, underlay: Underlay, name_of: Callable[[str], str]) -> Underlay:
        """Return the underlay with the links in it. ``name_of`` takes an underlay address."""
        if self._links is None:
            return underlay
        self._underlay = LinkedUnderlay(underlay, self._links, name_of)
        return self._underlay

    def wrap_receiver(self, receive: DatagramReceiver) -> DatagramReceiver:
        """Return a receiver that counts what arrives over the links. It belongs behind the node's faults."""
        if self._underlay is None:
            return receive
        count_arrival = self._underlay.count_arrival

        def count_and_receive(channel: Channel, source: str, datagram: bytes) -> None:
            count_arrival(channel, source, datagram)
            receive(channel, source, datagram)

        return count_and_receive

    def build_machine_link(self) -> MachineLink | None:
        """Return the link to the user's machine; None if the machine lies in this node's site."""
        if self._links is None or self._links.site == self._links.topology.machine_site:
            return None
        return MachineLink(self._links)

    def offload_link(self, underlay_address: str, header_bytes: int, mtu: int) -> Effects | None:
        """Return the effects of the link to the node at an address, as LinkDirection.offload() does."""
        return () if self._underlay is None else self._underlay.offload(underlay_address, header_bytes, mtu)

    @property
    def held(self) -> int:
        """The number of datagrams that are on their way to other nodes."""
        return 0 if self._underlay is None else self._underlay.held

    def list_traffic(self) -> tuple[LinkTraffic, ...]:
        """Return the counters of the links that this node has used."""
        return () if self._links is None else tuple(self._links.list_traffic())
