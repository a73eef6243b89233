"""Dispatches the Engine API requests of one node, without any socket I/O.

It checks the API version in a request's path, finds the route, and calls the route's handler. If the handler
raises a NodeError, the client gets a response with the matching HTTP status.
"""

import re
from collections.abc import Mapping
from dataclasses import replace

from .. import errors
from ..errors import InvalidParameter, NodeError
from ..interfaces import Clock
from ..model.facts import API_VERSION, API_VERSION_MIN, ENGINE_VERSION
from ..state.key_words import KeyWords
from .backend import EngineApiBackend
from .current_view import answer_from_current_view
from .docker_json.system import format_api_version
from .http import Answer, HijackResponse, Request, Response, json_response
from .inspector import ContainerInspector
from .recorded_requests import record_exchange
from .router import Router, collect_declared_routes
from .routes.absent import UnsupportedFeatureRoutes
from .routes.containers import ContainerRoutes
from .routes.execs import ExecRoutes
from .routes.files import ContainerFileRoutes
from .routes.forming import SwarmRoutes
from .routes.images import ImageRoutes
from .routes.networks import NetworkRoutes
from .routes.nodes import NodeRoutes
from .routes.programs import ContainerProcessRoutes
from .routes.service_logs import ServiceLogRoutes
from .routes.services import ServiceRoutes
from .routes.shared_files import SecretAndConfigRoutes
from .routes.system import SystemRoutes
from .routes.timed_requests import TimedRequestRoutes
from .routes.transfers import ImageTransferRoutes
from .routes.tunnels import TunnelRoutes
from .routes.volumes import VolumeRoutes

ENGINE_HEADERS: Mapping[str, str] = {
    "Api-Version": format_api_version(API_VERSION),
    "Docker-Experimental": "false",
    "Ostype": "linux",
    "Server": f"Docker/{ENGINE_VERSION} (linux)",
}
"""The engine's headers. The CLI reads the API version from them."""

_VERSIONED = re.compile(r"/v(\d{1,4})\.(\d{1,4})(/.*)")
_SWARM_OBJECTS = re.compile(r"/(services|secrets|configs|nodes)/|/swarm/update")
"""The paths at which a change needs a majority of the managers. For networks, that depends on the scope."""
STATUSES: dict[type[errors.NodeError], int] = {
    errors.InvalidParameter: 400,
    errors.NotFound: 404,
    errors.Conflict: 409,
    errors.Unauthorized: 401,
    errors.Forbidden: 403,
    errors.TimedOut: 504,
    errors.Unavailable: 503,
    errors.NotModified: 304,
    errors.NotImplemented: 501,
    errors.Failed: 500,
}
"""The HTTP status of each error (moby: api/server/httpstatus/status.go)."""


class EngineApiApp:
    """The Engine API application: routes each request to its handler, and maps errors to HTTP statuses."""

    def __init__(self, backend: EngineApiBackend, clock: Clock) -> None:
        self._swarm, self._caches = backend.swarm, backend.caches
        inspector = ContainerInspector(backend, clock)
        subjects = (
            SystemRoutes(backend, inspector, clock),
            NetworkRoutes(backend, clock),
            ContainerRoutes(backend, inspector, clock),
            ContainerProcessRoutes(backend, clock),
            ExecRoutes(backend),
            TunnelRoutes(backend),
            TimedRequestRoutes(backend),
            ContainerFileRoutes(backend),
            ImageRoutes(backend, clock),
            ImageTransferRoutes(backend),
            VolumeRoutes(backend),
            ServiceLogRoutes(backend, clock),
            ServiceRoutes(backend),
            SecretAndConfigRoutes(backend),
            SwarmRoutes(backend),
            NodeRoutes(backend),
            UnsupportedFeatureRoutes(),
        )
        self._router = Router(route for subject in subjects for route in collect_declared_routes(subject))

    def streams_request_body(self, request: Request) -> bool:
        """Return whether the request's route takes its body as a stream rather than buffered."""
        try:
            found = self._router.find_route(strip_version_prefix(request))
        except InvalidParameter:
            return False  # `handle` will report the error
        return found is not None and found[0].streams

    async def handle_request(self, request: Request) -> Answer:
        """Handle an API request and return the response. A NodeError becomes an error response.

        If the response is streamed or takes over the connection, the caller must close it.
        """
        if self._caches and (recorder := self._caches[0].recorder).is_on:
            path = match[3] if (match := _VERSIONED.fullmatch(request.path)) else request.path
            return await record_exchange(
                recorder, replace(request, path=path), self._name_of, lambda: self._answer(request)
            )
        return await self._answer(request)

    def _name_of(self, identity: str) -> str:
        return next(filter(None, (KeyWords(cache.view).name_of(identity) for cache in self._caches)), "")

    async def _answer(self, request: Request) -> Answer:
        try:
            answer = await self._dispatch_request(strip_version_prefix(request))
        except NodeError as error:
            answer = error_response(error)
        if isinstance(answer, HijackResponse):
            return answer
        return replace(answer, headers={**ENGINE_HEADERS, **answer.headers})

    async def _dispatch_request(self, request: Request) -> Answer:
        found = self._router.find_route(request)
        if found is None:
            return json_response({"message": "page not found"}, 404)
        chosen, path_arguments = found
        if request.method != "GET" and _SWARM_OBJECTS.match(request.path):
            await self._swarm.confirm_quorum_by_probing()
        return await answer_from_current_view(
            self._swarm, request, lambda: chosen.handler(request, *path_arguments)
        )


def strip_version_prefix(request: Request) -> Request:
    """Return the request with the API version prefix, such as "/v1.47", removed from its path.

    Raises InvalidParameter if that version is not supported.
    """
    match = _VERSIONED.fullmatch(request.path)
    if match is None:
        return request
    version = (int(match[1]), int(match[2]))
    if version < API_VERSION_MIN:
        raise InvalidParameter(
            f"client version {format_api_version(version)} is too old. Minimum supported API version is "
            f"{format_api_version(API_VERSION_MIN)}, please upgrade your client to a newer version"
        )
    if version > API_VERSION:
        raise InvalidParameter(
            f"client version {format_api_version(version)} is too new. Maximum supported API version is "
            f"{format_api_version(API_VERSION)}"
        )
    return replace(request, path=match[3], version=version)


def error_response(error: errors.NodeError) -> Response:
    """Build the HTTP error response for a NodeError."""
    status = next((status for kind, status in STATUSES.items() if isinstance(error, kind)), 500)
    if status == 304:
        return Response(status)
    return json_response({"message": str(error)}, status)
