"""The restricted Engine API that a container gets when it mounts its host's docker.sock.

Only the routes listed in this module are allowed. A container must not gain more access to the real machine
than it already has: docs/reference/cluster/containers.md explains this rule, and node/containers/access.py
checks it.
"""

import dataclasses
import re
from collections.abc import Callable, Mapping

import msgspec

from ..containers.access import PRIVILEGED, access_denied_error, check_image_within_access_limit
from ..images.transfers import ImageTransferManager
from ..interfaces import Clock
from ..model.advice import always_advise
from ..model.container import ContainerRecord
from ..model.mount import VolumeRecord
from ..services.access_limits import AccessLimitEnforcer
from .app import EngineApiApp
from .backend import EngineApiBackend
from .http import Answer, Request, Response, json_response
from .parse_container import parse_exec_spec
from .parse_network import parse_network_spec
from .routes.nodes import find_node
from .routes.volumes import parse_volume_spec

OPEN: Mapping[str, str] = {
    "HEAD": "/_ping",
    "GET": """
        /_ping /version /info /events /system/df /plugins /plugins/*/json /swarm /nodes /nodes/*
        /containers/json /containers/*/json /containers/*/logs /containers/*/top /containers/*/stats
        /containers/buildx_buildkit_*/json /exec/*/json /networks /networks/ /networks/* /volumes /volumes/*
        /images/json /images/search /images/*/json /images/*/history /images/get /images/*/get
        /distribution/*/json /services /services/* /services/*/logs /tasks /tasks/* /tasks/*/logs
        /secrets /secrets/* /configs /configs/*
    """,
    "POST": """
        /containers/create /containers/*/stop /containers/*/kill /containers/*/pause /containers/*/unpause
        /containers/*/rename /containers/*/wait /containers/prune
        /networks/*/connect /networks/*/disconnect /networks/prune /volumes/prune
        /images/create /images/load /images/*/tag /images/*/push /images/prune /auth /build
        /services/create /services/*/update
        /secrets/create /secrets/*/update /configs/create /configs/*/update
    """,
    "DELETE": "/containers/* /networks/* /volumes/* /images/* /services/* /secrets/* /configs/*",
}
"""Routes that touch only the emulated host, or whose handlers pass on the client's access limit."""
CONTROLLING: Mapping[str, str] = {
    "HEAD": "/containers/*/archive",
    "GET": "/containers/*/archive /containers/*/export /containers/*/changes /containers/*/attach/ws",
    "PUT": "/containers/*/archive",
    "POST": """
        /containers/*/start /containers/*/update /containers/*/attach /containers/*/resize /containers/*/exec
    """,
}
"""Routes that run, read or write the container in their path: it must be within the caller's limit."""
BUILT_IN_DRIVERS = ("bridge", "overlay", "macvlan", "ipvlan", "host", "null")
"""Other drivers are plugins: programs of the real machine, which act on the options that they are sent."""


def _route_names(table: Mapping[str, str]) -> frozenset[str]:
    return frozenset(f"{method} {path}" for method, paths in table.items() for path in paths.split())


_OPEN, _CONTROLLING = _route_names(OPEN), _route_names(CONTROLLING)


def route_name(method: str, pattern: re.Pattern[str]) -> str:
    """Format a route as its HTTP method and path, with * for each parameter, such as "GET /nodes/*"."""
    return f"{method} {pattern.pattern.replace('(.+)', '*')}"


def _backend_with_access_limit(backend: EngineApiBackend, limit: AccessLimitEnforcer) -> EngineApiBackend:
    """Return a copy of the API backend that enforces the access limit of a calling container.

    The copy shares its state with the original. The limit applies to containers, services and images.
    """
    content = backend.builder.content.restricted_for_container(
        lambda image: check_image_within_access_limit(image.root_filesystem_sources, limit.access)
    )
    transfers = ImageTransferManager(backend.images, content, limit.check_names)
    builder = dataclasses.replace(
        backend.builder,
        transfers=transfers,
        content=content,
        limit=limit.access,
        check_names=limit.check_names,
    )
    # The user does not see what a container is told, so that must not use up her advice.
    return dataclasses.replace(
        backend, transfers=transfers, builder=builder, limit=limit, claim_advice=always_advise
    )


class RestrictedEngineApi(EngineApiApp):
    """Serves the Engine API to one container through docker.sock, and enforces its access limit."""

    def __init__(
        self, backend: EngineApiBackend, clock: Clock, limit: AccessLimitEnforcer, caller: ContainerRecord
    ) -> None:
        super().__init__(_backend_with_access_limit(backend, limit), clock)
        self._backend, self._limit, self._rules = backend, limit.access, limit.rules
        self._caller = caller
        self.checks: Mapping[str, Callable[..., Request]] = {
            "POST /containers/*/exec": self._authorize_exec_create,
            "POST /containers/*/restart": self._authorize_container_restart,
            "POST /exec/*/start": self._authorize_existing_exec,
            "POST /exec/*/resize": self._authorize_existing_exec,
            "POST /commit": self._authorize_container_commit,
            "POST /volumes/create": self._authorize_volume_create,
            "POST /networks/create": self._authorize_network_create,
            "POST /nodes/*/update": self._authorize_node_update,
        }
        """Routes with a check of their own, which returns the request to carry out."""

    async def _dispatch_request(self, request: Request) -> Answer:
        found = self._router.find_route(request)
        if found is None:
            return await super()._dispatch_request(request)
        route, arguments = found
        name = route_name(route.method, route.pattern)
        if name not in _OPEN and name not in _CONTROLLING and name not in self.checks:
            raise access_denied_error(f"refused: {request.method} {request.path}")
        if name in _CONTROLLING:  # by id from here on: a name could pass to another container meanwhile
            path = name.partition(" ")[2].replace("*", self._controllable_container_id(arguments[0]))
            request = dataclasses.replace(request, path=path)
        if name in self.checks:
            request = self.checks[name](request, *arguments)
        answer = await super()._dispatch_request(request)
        if name == "GET /swarm" and isinstance(answer, Response):
            # A token is good for a certificate, with which a node writes to the store as it likes.
            return json_response(
                msgspec.json.decode(answer.body) | {"JoinTokens": {"Worker": "", "Manager": ""}}
            )
        return answer

    def _controllable_container_id(self, term: str) -> str:
        """Return the full id of the container named by ``term``, if the API client is allowed to control it.

        Raises NotFound if there is no such container, and Forbidden if it has more access to the real machine
        than the client does.
        """
        container = self._backend.containers.find(term)
        self._rules.check_may_control_container(container, self._limit)
        return container.id

    def _authorize_container_restart(self, request: Request, term: str) -> Request:
        container = self._backend.containers.find(term)
        self._rules.check_may_restart_container(container, self._caller, self._limit)
        return dataclasses.replace(request, path=f"/containers/{container.id}/restart")

    def _authorize_exec_create(self, request: Request, _term: str) -> Request:
        if parse_exec_spec(request.json_field_reader()).privileged and PRIVILEGED not in self._limit.rights:
            raise access_denied_error(f"refused: {PRIVILEGED}")
        return request

    def _authorize_existing_exec(self, request: Request, identity: str) -> Request:
        record = self._backend.execs.find(identity)
        self._controllable_container_id(record.container)
        if record.spec.privileged and PRIVILEGED not in self._limit.rights:
            raise access_denied_error(f"refused: {PRIVILEGED}")
        return request

    def _authorize_container_commit(self, request: Request) -> Request:
        identity = self._controllable_container_id(request.query_value("container"))
        return dataclasses.replace(request, query={**request.query, "container": identity})

    def _authorize_volume_create(self, request: Request) -> Request:
        spec = parse_volume_spec(request.json_field_reader())
        if VolumeRecord(name=spec.name, created="", mountpoint="", options=spec.options).is_bind:
            raise access_denied_error(
                f"the volume {spec.name} would be a name for {spec.options.get('device', 'a path')}"
            )
        return request

    def _authorize_network_create(self, request: Request) -> Request:
        spec = parse_network_spec(request.json_field_reader())
        if spec.driver not in BUILT_IN_DRIVERS or spec.ipam_driver not in ("default", "null"):
            raise access_denied_error(f"the network {spec.name} would use a plugin")
        return request

    def _authorize_node_update(self, request: Request, term: str) -> Request:
        node = find_node(self._backend.swarm.nodes(), term).record
        if request.json_field_reader().read_string("Role").lower() != node.role:
            raise access_denied_error(f"the host {node.name} would get another role")
        return request
