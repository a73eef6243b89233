"""Handles requests about networks: list, inspect, create, remove, connect, disconnect, prune."""

from ...errors import InvalidParameter, NotFound
from ...interfaces import Clock
from ...model import times
from ...model.network import NetworkRecord
from ...services.virtual_addresses import NODE_NETWORKS
from .. import filters as by
from .. import select
from ..backend import EngineApiBackend
from ..docker_json import networks as network_json
from ..http import Answer, Request, Response, json_response
from ..parse_network import parse_endpoint_spec, parse_network_spec
from ..router import route
from ..timestamps import parse_timestamp


class NetworkRoutes:
    """Routes for `docker network`."""

    def __init__(self, backend: EngineApiBackend, clock: Clock) -> None:
        self._networks = backend.networks
        self._container_networks = backend.container_networks
        self._clock = clock

    @route("GET", "/networks", "/networks/")
    async def list_networks(self, request: Request) -> Answer:
        """Return the networks that the filters select."""
        filters = by.parse(request.query_value("filters"), select.NETWORK_FILTERS)
        found = [(network, len(self._networks.local_endpoints(network))) for network in self._networks.list()]
        return json_response(
            [network_json.render_network_list_entry(n) for n in select.matching_networks(found, filters)]
        )

    @route("GET", "/networks/{name}")
    async def inspect_network(self, request: Request, name: str) -> Answer:
        """Handle `docker network inspect`: describe a network and its endpoints on this node.

        With `--verbose`, the response also lists the services on the network.
        """
        verbose = request.query_value("verbose").lower()
        if verbose not in ("", "0", "1", "f", "t", "false", "true"):
            raise InvalidParameter(f"invalid value for verbose: {request.query_value('verbose')}")
        scope = request.query_value("scope")
        try:
            network = self._networks.find(name, scope, hidden=scope == "swarm")
        except NotFound:
            if name not in NODE_NETWORKS:  # services may use these as if swarm-scoped
                raise
            network = self._networks.find(name)
        attached, peers = self._networks.local_endpoints(network), self._networks.overlay_peer_nodes(network)
        shape = network_json.render_network_inspect(
            self._networks.node_local_network_record(network), attached, peers
        )
        if (
            verbose in ("1", "t", "true")
            and attached
            and (found := self._networks.services_in_network(network))
        ):
            shape["Services"] = network_json.render_network_services(found)
        return json_response(shape)

    @route("POST", "/networks/create")
    async def create(self, request: Request) -> Answer:
        """Create a network. Return its id and a warning."""
        spec = parse_network_spec(request.json_field_reader(), request.version)
        identity, warning = await self._networks.create(spec)
        return json_response({"Id": identity, "Warning": warning}, 201)

    @route("DELETE", "/networks/{name}")
    async def remove_network(self, _request: Request, name: str) -> Answer:
        """Remove a network."""
        await self._networks.remove_network(name)
        return Response(204)

    @route("POST", "/networks/{name}/connect")
    async def connect(self, request: Request, name: str) -> Answer:
        """Connect a container to a network."""
        body = request.json_field_reader()
        spec = parse_endpoint_spec(body.read_object("EndpointConfig"))
        await self._container_networks.connect(name, body.read_string("Container"), spec)
        return Response(200)

    @route("POST", "/networks/{name}/disconnect")
    async def disconnect(self, request: Request, name: str) -> Answer:
        """Disconnect a container from a network."""
        body = request.json_field_reader()
        await self._container_networks.disconnect(
            name, body.read_string("Container"), force=body.read_bool("Force")
        )
        return Response(200)

    @route("POST", "/networks/prune")
    async def prune_networks(self, request: Request) -> Answer:
        """Remove the unused networks that the filters select."""
        filters = by.parse(request.query_value("filters"), select.PRUNE_FILTERS)
        until = parse_until_filter(filters, self._clock.wall())

        def should_prune(network: NetworkRecord) -> bool:
            return select.is_prunable(network.labels, times.parse_rfc3339(network.created), filters, until)

        removed = await self._networks.prune_networks(should_prune)
        return json_response({"NetworksDeleted": [*removed] or None})


def parse_until_filter(filters: by.Filters, now: float) -> float:
    """Return the cutoff time of a prune command's `until` filter, as a Unix timestamp.

    Returns infinity if the filter is not set. Raises InvalidParameter if it is invalid.
    """
    values = filters.get("until", ())
    if len(values) > 1:
        raise InvalidParameter("more than one until filter specified")
    return parse_timestamp(values[0], now) if values else float("inf")
