"""The DNS zones of a node, one for each network that has a name server."""

from collections.abc import Sequence

from ..model.ids import ALIAS_LABEL
from ..model.network import EndpointRecord, NetworkRecord
from .zone import Zone

_SERVICE, _IPV6 = "service of ", "IPv6 of "


class DnsZoneRegistry:
    """Holds a DNS zone for each of a node's networks, with the names of the network's endpoints."""

    def __init__(self) -> None:
        self.by_network: dict[str, Zone] = {}
        """All zones, by the id of their network."""

    def create_zone(self, network: NetworkRecord) -> None:
        """Create the DNS zone for a network.

        Networks without DNS, such as the default bridge, are skipped.
        """
        if network.has_interfaces and not network.config_only and not network.is_default_bridge:
            self.by_network[network.id] = Zone(network.name, network.labels.get(ALIAS_LABEL, ""))

    def close(self, network_id: str) -> None:
        """Remove the zone of a network; no error if it has none."""
        self.by_network.pop(network_id, None)

    def add_endpoint(self, endpoint: EndpointRecord, further_names: Sequence[str] = ()) -> None:
        """Register an endpoint's DNS names in its network's zone. Raises Unavailable if the zone is full.

        An endpoint without an IP address is skipped.
        """
        zone = self.by_network.get(endpoint.network)
        for key, address in (
            (endpoint.id, endpoint.ip_for_family(4)),
            (_IPV6 + endpoint.id, endpoint.ip_for_family(6)),
        ):
            if zone is not None and address:
                zone.add_endpoint(key, (*endpoint.dns_names, *further_names), address)

    def add_service(self, endpoint: EndpointRecord, names: Sequence[str], address: str) -> None:
        """Make a service's DNS names resolve to its virtual IP ``address``.

        The records belong to ``endpoint``, the endpoint of one of the service's tasks, and are removed with
        it. No reverse record is added (moby: libnetwork/service_common.go). Raises Unavailable if the zone is
        full.
        """
        if (zone := self.by_network.get(endpoint.network)) is not None:
            zone.add_endpoint(_SERVICE + endpoint.id, names, address, has_pointer_record=False)

    def remove_endpoint(self, endpoint: EndpointRecord) -> None:
        """Remove any DNS records that were registered for an endpoint, including those for its service."""
        zone = self.by_network.get(endpoint.network)
        if zone is not None:
            for prefix in ("", _IPV6, _SERVICE):
                zone.remove_endpoint(prefix + endpoint.id)
