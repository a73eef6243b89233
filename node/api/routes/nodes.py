"""Handles requests about the nodes of the swarm."""

from collections.abc import Sequence

from ...errors import InvalidParameter
from ...model.facts import SwarmNodeWithStatus
from ...model.member import NodeSpec, Role
from ...services.lookup import find
from .. import filters as by
from .. import select
from ..backend import EngineApiBackend
from ..docker_json import swarm as swarm_json
from ..http import Answer, Request, Response, json_response
from ..parse_service import parse_version_parameter
from ..router import route

ROLES: dict[str, Role] = {"manager": "manager", "worker": "worker"}


class NodeRoutes:
    """Routes for `docker node`."""

    def __init__(self, backend: EngineApiBackend) -> None:
        self._swarm = backend.swarm
        self._system = backend.system

    @route("GET", "/nodes")
    async def list_nodes(self, request: Request) -> Answer:
        """Return the nodes that the filters select."""
        found = self._swarm.nodes()
        filters = by.parse(request.query_value("filters"), select.NODE_FILTERS)
        return json_response([self._node_json(seen) for seen in select.matching_nodes(found, filters)])

    @route("GET", "/nodes/{id}")
    async def inspect_node(self, _request: Request, term: str) -> Answer:
        """Return one node, by id, name or id prefix."""
        return json_response(self._node_json(find_node(self._swarm.nodes(), term)))

    def _node_json(self, seen: SwarmNodeWithStatus) -> dict[str, object]:
        return swarm_json.render_node(seen, self._system.node_info(), self._swarm.state_for_docker_info())

    @route("DELETE", "/nodes/{id}")
    async def remove_node(self, request: Request, term: str) -> Answer:
        """Handle `docker node rm`. Without `--force`, only a worker that is down can be removed."""
        seen = find_node(self._swarm.nodes(), term)
        await self._swarm.remove_node(seen.record.id, force=request.query_bool("force"))
        return Response(200)

    @route("POST", "/nodes/{id}/update")
    async def update_node(self, request: Request, term: str) -> Answer:
        """Change a node's role, availability and labels."""
        body = request.json_field_reader()
        version = parse_version_parameter(request, "node")
        role, availability = (
            ROLES.get(body.read_string("Role").lower()),
            body.read_string("Availability").lower(),
        )
        if role is None:
            raise InvalidParameter(f'invalid Role: "{body.read_string("Role")}"')
        if availability not in ("active", "pause", "drain"):
            raise InvalidParameter(f'invalid Availability: "{body.read_string("Availability")}"')
        seen = find_node(self._swarm.nodes(), term)
        spec = NodeSpec(role=role, availability=availability, labels=body.read_string_map("Labels"))
        await self._swarm.update_node(seen.record.id, version, spec)
        return Response(200)


def find_node(found: Sequence[SwarmNodeWithStatus], term: str) -> SwarmNodeWithStatus:
    """Find a node by id, name or id prefix. Raises NotFound, InvalidParameter."""
    record = find("node", [seen.record for seen in found], term, lambda record: record.name)
    return next(seen for seen in found if seen.record is record)
