"""Handles requests that create, list, change and remove containers."""

from msgspec.structs import replace

from ... import errors
from ...errors import Conflict, InvalidParameter, NotFound, NotModified
from ...interfaces import Clock
from ...model import times
from ...model.advice import without_seen_advice
from ...model.ids import short
from ...model.network import PREDEFINED_NAMES
from ...runtime.signals import parse_signal
from .. import filters as by
from .. import select, select_containers
from ..backend import EngineApiBackend
from ..docker_json import containers as container_json
from ..http import Answer, Request, Response, json_response
from ..inspector import ContainerInspector
from ..parse_container import ignored_port_warnings, parse_container_spec, restart_policy
from ..parse_image import NO_BUILDKIT
from ..router import route
from ..select_containers import CONTAINER_FILTERS, ListOptions
from ..shapes import RESOURCES, read_known_fields
from .networks import parse_until_filter

DNS_NAMES_APART_SINCE = (1, 45)
"""Older clients find a container's short id and hostname among its aliases."""
PORTS_STAY_INSIDE = "ports that a container publishes are open to emulated hosts and containers alone"


class ContainerRoutes:
    """Routes for the container lifecycle: list, inspect, create, start, stop, update, remove, prune."""

    def __init__(self, backend: EngineApiBackend, inspector: ContainerInspector, clock: Clock) -> None:
        self._backend = backend
        self._containers = backend.containers
        self._inspector = inspector
        self._clock = clock

    @route("GET", "/containers/json")
    async def list_containers(self, request: Request) -> Answer:
        """Return the containers for `docker ps`."""
        listing = ListOptions(
            filters=by.parse(request.query_value("filters"), CONTAINER_FILTERS),
            all=request.query_bool("all"),
            limit=request.query_int("limit") or 0,
        )
        found = self._inspector.inspect_all_containers()
        chosen = select_containers.matching_containers(found, listing, self._image_id)
        if not request.query_bool("size"):
            return json_response([container_json.render_container_list_entry(shown) for shown in chosen])
        measured = [await self._inspector.with_size(shown) for shown in chosen]
        return json_response(
            [container_json.render_container_list_entry(shown, with_size=True) for shown in measured]
        )

    def _image_id(self, term: str) -> str:
        try:
            return self._backend.images.find(term).id
        except NotFound, InvalidParameter:
            return ""

    @route("GET", "/containers/buildx_buildkit_{builder}/json")
    @route("POST", "/containers/buildx_buildkit_{builder}/exec")  # `docker builder prune` begins with this
    async def refuse_buildx(self, _request: Request, _builder: str) -> Answer:
        """Reject a request of `docker buildx` for its BuildKit container as not supported.

        A plain "not found" would make buildx pull the BuildKit image and run it as a privileged container.
        """
        raise errors.NotImplemented(NO_BUILDKIT)

    @route("GET", "/containers/{name}/json")
    async def inspect_container(self, request: Request, name: str) -> Answer:
        """Return all data of one container."""
        shown = self._inspector.details_of(await self._backend.programs.find_container_after_restart(name))
        execs = self._backend.execs.unfinished_ids(shown.container.id) if shown.is_running else ()
        shape = container_json.render_container_inspect(shown, execs)
        if request.version < DNS_NAMES_APART_SINCE:
            for network, settings in shape["NetworkSettings"]["Networks"].items():
                if network not in PREDEFINED_NAMES:
                    own = short(shown.container.id), shape["Config"]["Hostname"]
                    settings["Aliases"] = list(dict.fromkeys((*(settings["Aliases"] or ()), *own)))
        return json_response(shape)

    @route("POST", "/containers/create")
    async def create(self, request: Request) -> Answer:
        """Create a container. Return its id and warnings."""
        body = request.json_field_reader()
        spec = parse_container_spec(body)
        if wanted := request.query_value("platform"):
            description = self._backend.images.find(spec.image).parsed_oci_config
            if not description.base and not description.platform.runs_on_platform(wanted):
                raise NotFound(
                    f"image with reference {spec.image} was found but does not match the specified platform: "
                    f"wanted {wanted}, actual: {description.platform}"
                )
        if limit := self._backend.limit:
            spec = replace(spec, access_limit=limit.access)
        identity, warnings = await self._containers.create(request.query_value("name"), spec)
        if limit and (spec.port_bindings or spec.publish_all):
            warnings = [*warnings, PORTS_STAY_INSIDE]
        shown = without_seen_advice([*warnings, *ignored_port_warnings(spec)], self._backend.claim_advice)
        return json_response({"Id": identity, "Warnings": shown}, 201)

    @route("POST", "/containers/{name}/start")
    async def start(self, request: Request, name: str) -> Answer:
        """Start a container."""
        if len(request.body) > len('{"a":1}'):
            raise InvalidParameter(
                "starting container with non-empty request body was deprecated since API v1.22 "
                "and removed in v1.24"
            )
        await self._containers.start(name)
        return Response(204)

    @route("POST", "/containers/{name}/stop")
    async def stop(self, request: Request, name: str) -> Answer:
        """Stop a container: send its stop signal, and kill it after the timeout."""
        await self._containers.stop(name, timeout_s=request.query_int("t"), signal=_parse_signal(request))
        return Response(204)

    @route("POST", "/containers/{name}/restart")
    async def restart_container(self, request: Request, name: str) -> Answer:
        """Stop a container and start it again."""
        await self._containers.restart(name, timeout_s=request.query_int("t"), signal=_parse_signal(request))
        return Response(204)

    @route("POST", "/containers/{name}/kill")
    async def kill_container(self, request: Request, name: str) -> Answer:
        """Send a signal to a container."""
        try:
            await self._containers.kill(name, _parse_signal(request) or parse_signal("KILL"))
        except (InvalidParameter, NotFound, Conflict) as error:
            raise type(error)(f"cannot kill container: {name}: {error}") from None
        return Response(204)

    @route("POST", "/containers/{name}/pause")
    async def pause_container(self, _request: Request, name: str) -> Answer:
        """Pause a container."""
        await self._containers.pause(name)
        return Response(204)

    @route("POST", "/containers/{name}/unpause")
    async def unpause_container(self, _request: Request, name: str) -> Answer:
        """Unpause a container."""
        await self._containers.unpause(name)
        return Response(204)

    @route("POST", "/containers/{name}/rename")
    async def rename_container(self, request: Request, name: str) -> Answer:
        """Rename a container."""
        await self._containers.rename(name, request.query_value("name"))
        return Response(204)

    @route("POST", "/containers/{name}/update")
    async def update_container(self, request: Request, name: str) -> Answer:
        """Change a container's limits or restart policy."""
        body = request.json_field_reader()
        policy = body.read_object("RestartPolicy")
        restart = restart_policy(policy) if policy.read_string("Name") else None
        warnings = await self._containers.update(name, read_known_fields(body, RESOURCES), restart)
        return json_response({"Warnings": warnings or None})

    @route("DELETE", "/containers/{name}")
    async def remove_container(self, request: Request, name: str) -> Answer:
        """Handle `docker rm`: remove a container, or with `--link` only the named link between containers."""
        await self._containers.remove(
            name,
            force=request.query_bool("force"),
            volumes=request.query_bool("v"),
            link=request.query_bool("link"),
        )
        return Response(204)

    @route("POST", "/containers/prune")
    async def prune_containers(self, request: Request) -> Answer:
        """Remove the stopped containers that the filters select."""
        filters = by.parse(request.query_value("filters"), select.PRUNE_FILTERS)
        until = parse_until_filter(filters, self._clock.wall())
        removed: list[str] = []
        reclaimed = 0
        for container in self._containers.list():
            created = times.parse_rfc3339(container.created)
            running = self._inspector.details_of(container).is_running
            if running or not select.is_prunable(container.spec.labels, created, filters, until):
                continue
            size = await self._backend.programs.container_file_system(container.id).written_byte_count()
            try:
                await self._containers.remove(container.id, force=False)
            except Conflict, NotFound, NotModified:
                continue  # it was started or removed meanwhile
            removed.append(container.id)
            reclaimed += size
        return json_response({"ContainersDeleted": removed or None, "SpaceReclaimed": reclaimed})


def _parse_signal(request: Request) -> int | None:
    """Read the `signal` parameter, a name or number. Raises InvalidParameter."""
    text = request.query_value("signal")
    return parse_signal(text) if text else None
