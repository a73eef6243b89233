"""Handles requests about the engine: ping, version, info, events, disk usage."""

from collections.abc import AsyncGenerator, Sequence
from typing import Any

from ...errors import InvalidParameter
from ...interfaces import Clock
from ...model.event import EngineEvent
from ...model.times import NANOSECONDS, format_rfc3339
from .. import filters as by
from .. import select
from ..backend import ClosableAsyncStream, EngineApiBackend
from ..docker_json import images as image_json
from ..docker_json import swarm as swarm_json
from ..docker_json import system as system_json
from ..docker_json import volumes as volume_json
from ..filters import Filters
from ..http import JSON_TYPE, Answer, Request, Response, StreamingResponse, json_bytes, json_response
from ..inspector import ContainerInspector
from ..router import route
from ..timestamps import parse_timestamp


class SystemRoutes:
    """Routes for ping, version, info, disk usage and events."""

    def __init__(self, backend: EngineApiBackend, inspector: ContainerInspector, clock: Clock) -> None:
        self._backend = backend
        self._inspector = inspector
        self._clock = clock

    @route("HEAD", "/_ping")
    @route("GET", "/_ping")
    async def answer_ping(self, request: Request) -> Answer:
        """Answer /_ping, the unversioned request with which clients negotiate the API version."""
        headers = {
            "Cache-Control": "no-cache, no-store, must-revalidate",
            "Pragma": "no-cache",
            "Content-Type": "text/plain; charset=utf-8",
            "Builder-Version": "1",
            "Swarm": swarm_json.swarm_status_header(self._backend.swarm.state_for_docker_info()),
        }
        return Response(200, b"" if request.method == "HEAD" else b"OK", headers)

    @route("GET", "/version")
    async def engine_version(self, _request: Request) -> Answer:
        """Return the versions of the engine and its API."""
        return json_response(system_json.version_response(self._backend.system.node_info()))

    @route("GET", "/info")
    async def get_system_info(self, request: Request) -> Answer:
        """Return the data of `docker info`."""
        backend = self._backend
        changing = {
            "Images": len(backend.images.list()),
            "NEventsListener": backend.events.listeners,
            "SystemTime": format_rfc3339(self._clock.wall()),
            "Swarm": swarm_json.swarm_info(backend.swarm.state_for_docker_info()),
            **(system_json.FIREWALL if request.version >= system_json.FIREWALL_SINCE else {}),
        }
        return json_response(
            system_json.info_response(backend.system.node_info(), backend.containers.list(), changing)
        )

    @route("GET", "/system/df")
    async def disk_usage(self, _request: Request) -> Answer:
        """Return the data of `docker system df`."""
        images = self._backend.images.list()
        containers = self._backend.containers.list()
        used = [container.image_id for container in containers]
        shape = {
            **image_json.disk_usage(images, used, await self._backend.images.list_unused_layers()),
            "Containers": [self._inspector.list_entry(container) for container in containers],
            "Volumes": await self._volumes_with_usage(),
        }
        return json_response(shape)

    async def _volumes_with_usage(self) -> list[dict[str, Any]]:
        """List the volumes and their sizes for `docker system df`.

        Volumes with driver options, such as a bind to an existing directory, are omitted.
        """
        volumes = self._backend.volumes
        return [
            volume_json.disk_usage_entry(
                volume, len(volumes.containers_using(volume.name)), await volumes.size_in_bytes(volume)
            )
            for volume in volumes.list()
            if not volume.options
        ]

    @route("GET", "/events")
    async def events(self, request: Request) -> Answer:
        """Stream the events for `docker events`, in the time range given by `since` and `until`.

        Past events are included only if the request sets at least one of these parameters.
        """
        now = self._clock.wall()
        since = parse_timestamp(request.query_value("since"), now)
        until = parse_timestamp(request.query_value("until"), now) if request.query_value("until") else None
        if until is not None and until < since:
            raise InvalidParameter(
                f"`since` time ({request.query_value('since')}) cannot be after "
                f"`until` time ({request.query_value('until')})"
            )
        filters = by.parse(request.query_value("filters"))
        flow = self._backend.events.subscribe_to_events()
        asks_past = request.query_value("since") or until is not None
        past = self._backend.events.events_since(round(since * NANOSECONDS)) if asks_past else ()
        pieces = self._stream_events(past, flow, filters, until)
        return StreamingResponse(pieces, {"Content-Type": JSON_TYPE}, flow.close)

    async def _stream_events(
        self,
        past: Sequence[EngineEvent],
        flow: ClosableAsyncStream[EngineEvent],
        filters: Filters,
        until: float | None,
    ) -> AsyncGenerator[bytes]:
        for event in past:
            if select.event_matches(event, filters) and not (until and until * NANOSECONDS < event.time_ns):
                yield json_bytes(system_json.render_event(event))
        ending = None
        if until is not None:
            ending = self._clock.call_at(self._clock.now() + until - self._clock.wall(), flow.close)
        try:
            async for event in flow:
                if select.event_matches(event, filters):
                    yield json_bytes(system_json.render_event(event))
        finally:
            if ending is not None:
                ending.cancel()
